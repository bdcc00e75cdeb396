/** Restarts nodes at another address. The other nodes only know the old one and must find them again. */
import { ANSWER_LIMIT_MS } from '../core/cluster.ts';
import type { ClusterNode } from '../core/cluster.ts';
import type { FaultKind } from '../core/fault-kind.ts';
import type { NodesSpec } from '../core/fault-spec.ts';
import type { EvidenceCheck } from '../core/fault.ts';
import { offered } from './parts/offered.ts';
import { StepFault } from './parts/steps.ts';
import { createFaultPerNode } from './parts/together.ts';

export const restartElsewhere: FaultKind<NodesSpec> = {
  name: 'restart-elsewhere',
  label: 'restart at another address',
  needs: 'startElsewhere',
  effect: 'restarted',
  exploreVariants: { 'restart-elsewhere': { victims: ['one'], only: 'random' } },
  sweepVariants: {
    move: { rank: 4, point: 'service', description: 'it comes back at another address', contrast: 'kill' },
  },
  docs: {
    does: 'Restarts the node with another IP address, or other ports.',
    proof: 'The address of the node has changed, and the node answers there if the lab knows a request.',
  },
  createExamples: ({ nodes: [first] }) => ({ 'one node': { nodes: [first] } }),
  create: (spec, cluster) => createFaultPerNode(spec.nodes, cluster.nodes, startElsewhere),
};

function startElsewhere(node: ClusterNode): StepFault {
  let moved = { from: '', to: '' };
  // Whether a node without a known request gets ready there is a finding, and no evidence.
  const isThere = async (): Promise<readonly EvidenceCheck[]> => {
    const answer = (await node.probe?.(ANSWER_LIMIT_MS)) ?? null;
    return answer === null
      ? [{ claim: `${node.name} was started again`, holds: moved.to !== '' }]
      : [{ claim: `${node.name} answers at its new address`, holds: answer === 'answered' }];
  };
  return new StepFault({
    name: 'restart-elsewhere',
    means: `SIGKILL to ${node.name}, and a restart at another address`,
    inject: async () => {
      moved = await offered(node.startElsewhere?.());
    },
    checkActive: async () => [
      {
        claim: `${node.name} moved from ${moved.from} to ${moved.to}`,
        holds: moved.from !== moved.to,
      },
      ...(await isThere()),
    ],
    lift: async () => undefined,
    checkHealed: isThere,
  });
}
