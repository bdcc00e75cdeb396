/**
 * Drops packets at random, between nodes only. The lab's own requests come from another address and are not dropped.
 */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodes, ports } from '../core/fault-spec.ts';
import { offered } from './parts/offered.ts';

const fields = {
  nodes,
  percent: z.int().min(1).max(99).default(20).describe('of the packets that reach these nodes'),
  ports,
};

export const loss: FaultKind<InferSpec<typeof fields>> = {
  name: 'loss',
  label: 'packet loss',
  fields,
  needs: 'loss',
  exploreVariants: { loss: { rank: 13, fields: { percent: 25 }, victims: ['leader'] } },
  docs: {
    does: 'Drops packets at random.',
    proof: 'About as many packets are dropped as the fault demands (within 4 standard deviations).',
  },
  createExamples: ({ nodes: [first] }) => ({ '20 %': { nodes: [first], percent: 20 } }),
  create: (spec, { network }) => offered(network?.loss?.(spec)),
};
