/**
 * Defines the fault `crash`, which kills nodes as the kernel's out-of-memory killer would. The lab does not restart the
 * nodes. That is left to the restart policy of their containers.
 */
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import { requireCapability } from './parts/required-capability.ts';
import { createProcessFault } from './parts/process-fault.ts';
import type { ProcessSteps } from './parts/process-fault.ts';

const CRASH_STEPS: ProcessSteps = {
  kind: 'crash',
  descriptionPrefix: 'SIGKILL (bypassing the container engine, so that the restart policy applies) to',
  // `node.crash` is optional, but `needs: 'crash'` below restricts this fault to clusters that provide it.
  inject: (node) => requireCapability(node.crash?.()),
  // The restart policy restarts the node, so `heal` only returns the time of the recovery.
  heal: async () => Date.now(),
  checkStatus: (nodeName, status, statusBefore) => {
    // `incarnation` is an ID that changes with each start of the process. It is null while the process does not run.
    const wasRunning = statusBefore.incarnation !== null;
    const isGoneOrReplaced = status.incarnation !== statusBefore.incarnation;
    return { claim: `${nodeName}: its processes are gone`, holds: wasRunning && isGoneOrReplaced };
  },
};

export const crash: FaultKind<NodesSpec> = {
  name: 'crash',
  needs: 'crash',
  effect: 'restarted',
  isInstant: true,
  docs: {
    does: 'Sends SIGKILL, bypassing the container engine. Only the restart policy starts the node again.',
    proof: 'The process is gone, or has been replaced.',
  },
  createExamples: (layout) => ({ 'one node': { nodes: [layout.nodes[0]] } }),
  create: (spec, cluster) => createProcessFault(spec.nodes, cluster, CRASH_STEPS),
};
