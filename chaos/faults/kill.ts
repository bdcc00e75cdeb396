/** `kill` ends nodes with SIGKILL, and `stop` with SIGTERM. At the heal, they start again with the state they had. */
import { z } from 'zod';
import type { Process } from '../backends/lab-node.ts';
import type { Breaking } from './kind.ts';
import { onProcesses } from './parts/process.ts';
import type { ProcessSteps } from './parts/process.ts';
import { byTurn, hostsOf } from '../lattice/cluster/simulated/network.ts';
import { nodes } from './schema.ts';

export const kill = ending('kill', 'SIGKILL', (node) => node.kill());

export const stop = ending('stop', 'SIGTERM', async (node) => {
  const at = Date.now();
  await node.stop();
  return at;
});

/** @param end returns when the signal was sent, ms since the epoch */
function ending<Kind extends string>(kind: Kind, signal: string, end: (node: Process) => Promise<number>) {
  const steps: ProcessSteps = {
    kind,
    means: `${signal} to`,
    inject: end,
    heal: async (node) => (await node.start()).launchedAt,
    check: (node, { state }) => ({
      claim: `${node}: its processes are gone`,
      holds: state === 'stopped',
    }),
    port: { wanted: 'refused' },
  };
  const by = `The lab sends ${signal}.`;
  const breaking: Breaking<{ readonly kind: Kind; readonly nodes: readonly string[] }> = {
    effect: 'stopped',
    proof: 'The process is gone. In the lattice, its port also refuses connections.',
    trials: ([first = '']) => [{ name: kind, spec: { kind, nodes: [first] } }],
    backends: {
      containers: { by, anyProject: true, make: (spec, site) => onProcesses(spec.nodes, site.nodes, steps) },
      processes: { by, make: (spec, site) => onProcesses(spec.nodes, site.nodes, steps) },
      simulated: byTurn({
        turn: (spec, site) => {
          const struck = hostsOf(site, spec.nodes);
          return {
            begin: () => {
              for (const host of struck) host.kill();
              return () => {
                for (const host of struck) if (!host.isUp) host.start();
              };
            },
            checks: (isOn) => [
              {
                claim: isOn ? 'the nodes are down' : 'the nodes are up',
                holds: struck.every(({ isUp }) => isUp !== isOn),
              },
            ],
          };
        },
      }),
    },
  };
  return { ...breaking, schema: z.strictObject({ kind: z.literal(kind), nodes }) };
}
