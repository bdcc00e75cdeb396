/** `kill` ends nodes with SIGKILL, and `stop` with SIGTERM. At the heal, they start again with the state they had. */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { ProcessSteps } from './parts/process.ts';
import { onProcesses } from './parts/process.ts';

export const kill = ending('kill', 'killed', 'SIGKILL', (node) => node.kill());

export const stop = ending('stop', 'stopped', 'SIGTERM', async (node, time) => {
  const at = time.epochMs();
  await node.stop();
  return at;
});

function ending(
  name: string,
  label: string,
  signal: string,
  inject: ProcessSteps['inject'],
): FaultKind<NodesSpec> {
  return {
    name,
    label,
    effect: 'stopped',
    docs: {
      does: `Sends ${signal}.`,
      proof: 'The process is gone. If the lab knows a request for it, that is refused.',
    },
    examples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
    make: (spec, cluster) =>
      onProcesses(spec.nodes, cluster, {
        kind: name,
        means: `${signal} to`,
        inject,
        heal: async (node) => (await node.start()).launchedAt,
        check: (node, { state }) => ({
          claim: `${node}: its processes are gone`,
          holds: state === 'stopped',
        }),
        port: { wanted: 'refused' },
      }),
  };
}
