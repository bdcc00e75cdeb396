/** Changes the number of nodes: new ones start, or the last ones stop. Lifting it restores the number. */
import { z } from 'zod';
import { MAX_NODES, StepFault } from 'aethel-chaos/plugin';
import type { EvidenceCheck, FaultKind, InferSpec } from 'aethel-chaos/plugin';
import { respondsToHealthCheck } from '../cluster/node-requests.ts';
import type { OwnCluster } from './own-cluster.ts';
import { whyNotOwn } from './own-cluster.ts';

const fields = {
  to: z.int().min(1).max(MAX_NODES).describe('the new number of nodes; the last ones start or stop'),
};

export const scale: FaultKind<InferSpec<typeof fields>, OwnCluster> = {
  name: 'scale',
  label: 'scaling',
  fields,
  effect: 'stopped',
  listAffectedNodes: ({ to }, names) => names.slice(to),
  docs: { does: 'New nodes start, or some nodes stop.', proof: 'As many nodes answer as there should be.' },
  createExamples: ({ nodes }) => ({
    'one more': { to: nodes.length + 1 },
    'one fewer': { to: nodes.length - 1 },
  }),
  findUnsupportedReason: whyNotOwn,
  create: (spec, cluster) => scaled(spec.to, cluster),
};

function scaled(to: number, cluster: OwnCluster): StepFault {
  const from = cluster.nodes.length;
  const leaving = cluster.nodes.slice(to);
  const counted = async (wanted: number): Promise<readonly EvidenceCheck[]> => {
    const running = await Promise.all(
      cluster.nodes.map(async (node) => node.state === 'running' && (await respondsToHealthCheck(node.url))),
    );
    const count = running.filter(Boolean).length;
    return [{ claim: `${count} nodes answer (${wanted} wanted)`, holds: count === wanted }];
  };
  return new StepFault({
    name: 'scale',
    means: `${to} nodes instead of ${from}: ${to > from ? 'new ones start' : 'the last ones stop'}`,
    inject: async () => {
      for (let count = from; count < to; count += 1) await cluster.grow();
      for (const node of leaving) await node.stop();
    },
    checkActive: () => counted(to),
    lift: async () => {
      for (let count = from; count < to; count += 1) await cluster.shrink();
      for (const node of leaving) await node.start();
    },
    checkHealed: () => counted(from),
  });
}
