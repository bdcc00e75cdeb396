/** Kills nodes the way the OOM killer would. The lab does not start them again: their restart policy must. */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import { offered } from './parts/offered.ts';
import { onProcesses } from './parts/process.ts';
import type { ProcessSteps } from './parts/process.ts';

const STEPS: ProcessSteps = {
  kind: 'crash',
  means: 'SIGKILL from outside the engine, so that the restart policy applies, to',
  inject: (node) => offered(node.crash?.()),
  heal: async () => Date.now(),
  check: (node, { life }, before) => ({
    claim: `${node}: its processes are gone`,
    holds: before.life !== null && life !== before.life,
  }),
};

export const crash: FaultKind<NodesSpec> = {
  name: 'crash',
  needs: 'crash',
  effect: 'restarted',
  isInstant: true,
  docs: {
    does: 'Sends SIGKILL from outside. Only the restart policy starts the node again.',
    proof: 'The process is gone, or has been replaced.',
  },
  createExamples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
  create: (spec, cluster) => onProcesses(spec.nodes, cluster, STEPS),
};
