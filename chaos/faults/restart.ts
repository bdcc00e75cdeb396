/** Stops or kills nodes and starts them again at once, so there is nothing to lift. */
import { z } from 'zod';
import type { FaultKind } from './kind.ts';
import { onProcesses } from './parts/process.ts';
import type { ProcessSteps } from './parts/process.ts';
import { byTurn, hostsOf } from '../lattice/cluster/simulated/network.ts';
import { nodes } from './schema.ts';

const schema = z.strictObject({
  kind: z.literal('restart'),
  nodes,
  how: z.enum(['sigterm', 'sigkill']).describe('asked to end, or killed'),
});

export const restart: FaultKind<typeof schema> = {
  schema,
  effect: 'restarted',
  proof: 'The node answers, and its process is newer than the fault.',
  trials: ([first = '']) => [
    { name: 'restart: asked', spec: { kind: 'restart', nodes: [first], how: 'sigterm' } },
    { name: 'restart: killed', spec: { kind: 'restart', nodes: [first], how: 'sigkill' } },
  ],
  backends: {
    containers: {
      by: 'The lab sends SIGTERM or SIGKILL and starts the node again.',
      anyProject: true,
      make: (spec, site) => onProcesses(spec.nodes, site.nodes, stepsOf(spec)),
    },
    processes: {
      by: 'The lab sends SIGTERM or SIGKILL and starts the node again.',
      make: (spec, site) => onProcesses(spec.nodes, site.nodes, stepsOf(spec)),
    },
    simulated: byTurn({
      turn: (spec, site) => {
        const struck = hostsOf(site, spec.nodes);
        return {
          begin: () => {
            for (const host of struck) {
              host.kill();
              host.start();
            }
            return () => {};
          },
          checks: () => [
            { claim: 'the nodes have restarted', holds: struck.every(({ isUp, life }) => isUp && life > 1) },
          ],
        };
      },
    }),
  },
};

function stepsOf({ how }: z.infer<typeof schema>): ProcessSteps {
  return {
    kind: 'restart',
    means: `${how === 'sigkill' ? 'SIGKILL' : 'SIGTERM'} and a restart of`,
    inject: async (node) => {
      const at = Date.now();
      await (how === 'sigkill' ? node.kill() : node.stop());
      await node.start();
      return at;
    },
    // Starting a node that runs only tells since when.
    heal: async (node) => (await node.start()).launchedAt,
    check: (node, { life }, before) => ({
      claim: `${node}: its process started after the fault`,
      holds: life !== null && before.life !== null && life !== before.life,
    }),
    port: { wanted: 'answered' },
  };
}
