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
  // The scenario `random` picks from these variants, and restarts one random node. The command `explore` does not use
  // them. It runs several faults at once, and another fault could keep the lab from verifying the restart.
  exploreVariants: {
    restart: { fields: { how: 'sigterm' }, victims: ['one'], only: 'random' },
    'restart-killed': { fields: { how: 'sigkill' }, victims: ['one'], only: 'random' },
  },
  docs: {
    does: 'Sends SIGTERM or SIGKILL, and starts the node again.',
    proof: 'The node responds, and its process started after the fault was injected.',
  },
  createExamples: (layout) => ({
    // The keys name the examples. In `asked`, the node is asked to stop gracefully.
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
      // Healing must return the time since which the node has been running. The node is already running, so `start`
      // changes nothing and only reports that time.
      const { launchedAt } = await node.start();
      return launchedAt;
    },
    checkStatus: (nodeName, status, statusBefore) => {
      // `incarnation` is an ID that changes with each start of the process. It is null while the process does not run.
      const isRunning = status.incarnation !== null;
      const wasRunning = statusBefore.incarnation !== null;
      const isNewProcess = status.incarnation !== statusBefore.incarnation;
      return {
        claim: `${nodeName}: its process started after the fault`,
        holds: isRunning && wasRunning && isNewProcess,
      };
    },
    // After the restart, the node must respond on its port.
    portProbe: { expectedReaction: 'answered' },
  };
}
