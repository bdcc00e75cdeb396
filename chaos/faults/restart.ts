/**
 * Defines the fault `restart`, which stops or kills the selected nodes and starts them again at once. The fault ends by
 * itself, so healing has nothing to undo.
 */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodesSchema } from '../core/fault-spec.ts';
import { createProcessFault } from './parts/process-fault.ts';
import type { ProcessSteps } from './parts/process-fault.ts';

/** The schemas of the fault's options. */
const fields = {
  nodes: nodesSchema,
  how: z
    .enum(['sigterm', 'sigkill'])
    .describe('`sigterm` stops the node gracefully, and `sigkill` kills it.'),
};

export const restart: FaultKind<InferSpec<typeof fields>> = {
  name: 'restart',
  fields,
  effect: 'restarted',
  // These variants are tried when the lab generates random faults to search for bugs.
  exploreVariants: {
    restart: { fields: { how: 'sigterm' }, victims: ['one'], only: 'random' },
    'restart-killed': { fields: { how: 'sigkill' }, victims: ['one'], only: 'random' },
  },
  docs: {
    does: 'Sends SIGTERM or SIGKILL, and starts the node again.',
    proof: 'The node responds, and its process started after the fault was injected.',
  },
  createExamples: (layout) => ({
    asked: { nodes: [layout.nodes[0]], how: 'sigterm' },
    killed: { nodes: [layout.nodes[0]], how: 'sigkill' },
  }),
  create: (spec, cluster) => createProcessFault(spec.nodes, cluster, createRestartSteps(spec)),
};

function createRestartSteps({ how }: InferSpec<typeof fields>): ProcessSteps {
  return {
    kind: 'restart',
    descriptionPrefix: `${how === 'sigkill' ? 'SIGKILL' : 'SIGTERM'} and a restart of`,
    inject: async (node, time) => {
      const beganAt = time.getEpochMs();
      if (how === 'sigkill') await node.kill();
      else await node.stop();

      await node.start();
      return beganAt;
    },
    heal: async (node) => {
      // The node is already running, so `start` changes nothing and only returns when its process was launched.
      const { launchedAt } = await node.start();
      return launchedAt;
    },
    checkStatus: (nodeName, status, statusBefore) => {
      // Each start of a process has its own ID, which is null while the process does not run.
      const isRunning = status.incarnation !== null;
      const wasRunning = statusBefore.incarnation !== null;
      const isNewProcess = status.incarnation !== statusBefore.incarnation;
      return {
        claim: `${nodeName}: its process started after the fault`,
        holds: isRunning && wasRunning && isNewProcess,
      };
    },
    portProbe: { expectedReaction: 'answered' },
  };
}
