/**
 * Defines the fault `loss`, which drops a random share of the packets that the selected nodes receive from other nodes.
 * The lab's own requests come from another address and are not dropped. The cluster's network implements the fault.
 */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodesSchema, portsSchema } from '../core/fault-spec.ts';
import { requireCapability } from './parts/required-capability.ts';

/** The schemas of the fault's options. */
const fields = {
  nodes: nodesSchema,
  percent: z
    .int()
    .min(1)
    .max(99)
    .default(20)
    .describe('This percentage of the packets that reach the selected nodes is dropped.'),
  ports: portsSchema,
};

export const loss: FaultKind<InferSpec<typeof fields>> = {
  name: 'loss',
  label: 'packet loss',
  fields,
  needs: 'loss',
  // The lab's automatic search for bugs tries this fault as 25 % loss on the leader. `rank` is the position in the
  // search order of all faults, lowest first.
  exploreVariants: { loss: { rank: 13, fields: { percent: 25 }, victims: ['leader'] } },
  docs: {
    does: 'Drops packets at random.',
    proof: 'The share of dropped packets matches the requested percentage, within 4 standard deviations.',
  },
  createExamples: (layout) => ({ '20 %': { nodes: [layout.nodes[0]], percent: 20 } }),
  // `requireCapability` throws if the cluster's network does not implement this fault.
  create: (spec, { network }) => requireCapability(network?.loss?.(spec)),
};
