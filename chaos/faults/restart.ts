/** Stops or kills nodes and starts them again at once, so there is nothing to lift. */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodes } from '../core/fault-spec.ts';
import { onProcesses } from './parts/process.ts';
import type { ProcessSteps } from './parts/process.ts';

const fields = {
  nodes,
  how: z.enum(['sigterm', 'sigkill']).describe('asked to end, or killed'),
};

export const restart: FaultKind<InferSpec<typeof fields>> = {
  name: 'restart',
  fields,
  effect: 'restarted',
  exploreVariants: {
    restart: { fields: { how: 'sigterm' }, victims: ['one'], only: 'random' },
    'restart-killed': { fields: { how: 'sigkill' }, victims: ['one'], only: 'random' },
  },
  docs: {
    does: 'Sends SIGTERM or SIGKILL, and starts the node again.',
    proof: 'The node answers, and its process is newer than the fault.',
  },
  createExamples: ({ nodes: [first] }) => ({
    asked: { nodes: [first], how: 'sigterm' },
    killed: { nodes: [first], how: 'sigkill' },
  }),
  create: (spec, cluster) => onProcesses(spec.nodes, cluster, stepsOf(spec)),
};

function stepsOf({ how }: InferSpec<typeof fields>): ProcessSteps {
  return {
    kind: 'restart',
    means: `${how === 'sigkill' ? 'SIGKILL' : 'SIGTERM'} and a restart of`,
    inject: async (node, time) => {
      const at = time.epochMs();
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
