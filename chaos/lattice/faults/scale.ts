/** Changes the number of nodes: new ones start, or the last ones stop. Lifting it restores the number. */
import { z } from 'zod';
import type { ClusterNode } from '../../core/cluster.ts';
import type { Check } from '../../core/fault.ts';
import { answers } from '../cluster/ask-node.ts';
import type { FaultKind } from '../../faults/kind.ts';
import { StepFault } from '../../faults/parts/steps.ts';
import { NODES_MAX } from '../../faults/schema.ts';

const schema = z.strictObject({
  kind: z.literal('scale'),
  to: z.int().min(1).max(NODES_MAX).describe('the new number of nodes; the last ones start or stop'),
});

export const scale: FaultKind<typeof schema> = {
  schema,
  effect: 'stopped',
  proof: 'As many nodes answer as there should be.',
  trials: (names) => [
    { name: 'scale: one more', spec: { kind: 'scale', to: names.length + 1 } },
    { name: 'scale: one fewer', spec: { kind: 'scale', to: names.length - 1 } },
  ],
  strikes: ({ to }, names) => names.slice(to),
  backends: {
    containers: { by: 'New nodes start, or some nodes stop.', make: (spec, site) => scaled(spec.to, site) },
    processes: { by: 'New nodes start, or some nodes stop.', make: (spec, site) => scaled(spec.to, site) },
    simulated: null,
  },
};

interface Scalable {
  readonly nodes: readonly ClusterNode[];
  grow(): Promise<unknown>;
  shrink(): Promise<void>;
}

function scaled(to: number, cluster: Scalable): StepFault {
  const from = cluster.nodes.length;
  const leaving = cluster.nodes.slice(to);
  const counted = async (wanted: number): Promise<readonly Check[]> => {
    const running = await Promise.all(
      cluster.nodes.map(async (node) => node.state === 'running' && (await answers(node.url))),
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
    inForce: () => counted(to),
    lift: async () => {
      for (let count = from; count < to; count += 1) await cluster.shrink();
      for (const node of leaving) await node.start();
    },
    healed: () => counted(from),
  });
}
