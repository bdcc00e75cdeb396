/**
 * Defines the fault `restart-elsewhere`, which kills the selected nodes and restarts them at another address. The other
 * nodes know only the old address, so they must discover the new address.
 */
import { RESPONSE_LIMIT_MS } from '../core/cluster.ts';
import type { ClusterNode } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { requireCapability } from './parts/required-capability.ts';
import { StepFault } from './parts/step-fault.ts';
import { createFaultPerNode } from './parts/composite-fault.ts';

export const restartElsewhere: FaultKind<NodesSpec> = {
  name: 'restart-elsewhere',
  label: 'restart at another address',
  // The nodes of the cluster must have this optional method.
  needs: 'startElsewhere',
  effect: 'restarted',
  // The command `random`, which injects random faults, may apply this fault to one node. `explore` does not use it.
  exploreVariants: { 'restart-elsewhere': { victims: ['one'], only: 'random' } },
  // A sweep repeats a run many times, with one fault each time. It tries this fault once for each service.
  sweepVariants: {
    move: {
      // Faults with a lower rank are tried first.
      rank: 6,
      point: 'service',
      needs: 'dependency',
      description: 'the service restarts at another IP address',
      // If the system fails, the sweep also tries a plain `kill`, to see whether the new address is the cause.
      contrast: 'kill',
    },
  },
  docs: {
    does: 'Restarts the node with another IP address, or other ports.',
    proof:
      "The node's address has changed. If the lab can probe the node, the node responds at the new address.",
  },
  createExamples: (layout) => ({ 'one node': { nodes: [layout.nodes[0]] } }),
  create: (spec, cluster) => createFaultPerNode(spec.nodes, cluster.nodes, createAddressChangeFault),
};

function createAddressChangeFault(node: ClusterNode): StepFault {
  // Both addresses are empty until the node has been restarted.
  let addresses = { from: '', to: '' };

  const checkRunsAtNewAddress = async (): Promise<EvidenceCheck> => {
    const portReaction = (await node.probe?.(RESPONSE_LIMIT_MS)) ?? null;
    if (portReaction === null) {
      // The lab cannot probe this node, so the restart alone proves the fault.
      return { claim: `${node.name} was started again`, holds: addresses.to !== '' };
    }
    return { claim: `${node.name} responds at its new address`, holds: portReaction === 'answered' };
  };

  return new StepFault({
    name: 'restart-elsewhere',
    // Describes for the report how the fault is produced.
    means: `SIGKILL to ${node.name}, and a restart at another address`,
    inject: async () => {
      addresses = await requireCapability(node.startElsewhere?.());
    },
    checkActive: async () => {
      const addressCheck = {
        claim: `${node.name} moved from ${addresses.from} to ${addresses.to}`,
        holds: addresses.from !== addresses.to,
      };
      return [addressCheck, await checkRunsAtNewAddress()];
    },
    // `lift` ends a fault. The node keeps its new address, so there is nothing to undo.
    lift: async () => undefined,
    checkHealed: async () => [await checkRunsAtNewAddress()],
  });
}
