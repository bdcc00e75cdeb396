/** Delays links: everything arrives later, in order, by a fixed time plus or minus a jitter. */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodes, ports } from '../core/fault-spec.ts';
import { faultVerb } from '../core/scenario/verb.ts';
import { Duration } from '../core/util/files.ts';
import { offered } from './parts/offered.ts';

const fields = {
  nodes,
  ms: z.int().min(1).max(10_000).default(100).describe('added to traffic into and out of these nodes'),
  jitterMs: z.int().min(0).max(10_000).default(0).describe('maximum deviation from ms; data stays in order'),
  ports,
};

const Delay = Duration.refine((ms) => Number.isInteger(ms) && ms <= 10_000, 'must be whole ms, up to 10s');

export const latency: FaultKind<InferSpec<typeof fields>> = {
  name: 'latency',
  fields,
  needs: 'delay',
  verbs: {
    latency: faultVerb(
      {
        ports,
        by: Delay.refine((ms) => ms >= 1, 'must be at least 1ms').default(100),
        jitter: Delay.default(0),
      },
      (names, { by, jitter, ...on }) => ({ kind: 'latency', nodes: names, ms: by, jitterMs: jitter, ...on }),
    ),
  },
  exploreVariants: { latency: { rank: 14, fields: { by: '200ms' }, victims: ['leader'] } },
  docs: {
    does: 'Delays what the nodes send and receive.',
    proof:
      'Data of the nodes was delayed. If the lab knows a request for them, its first byte also comes late.',
  },
  createExamples: ({ nodes: [first] }) => ({ '100 ± 20 ms': { nodes: [first], ms: 100, jitterMs: 20 } }),
  create: (spec, { network }) => offered(network?.delay?.(spec)),
};
