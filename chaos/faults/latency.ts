/**
 * Defines the fault `latency`, which delays the network traffic of the selected nodes by a fixed time, plus or minus a
 * random jitter. The data still arrives in order. The cluster's network implements the fault.
 */
import { z } from 'zod';
import type { FaultKind } from '../core/fault-kind.ts';
import type { InferSpec } from '../core/fault-spec.ts';
import { nodesSchema, portsSchema } from '../core/fault-spec.ts';
import { createFaultVerb } from '../core/scenario/verb.ts';
import { Duration } from '../core/util/files.ts';
import { requireCapability } from './parts/required-capability.ts';

/** The schemas of the fault's options. */
const fields = {
  nodes: nodesSchema,
  ms: z
    .int()
    .min(1)
    .max(10_000)
    .default(100)
    .describe('Traffic into and out of the selected nodes is delayed by this many milliseconds.'),
  jitterMs: z
    .int()
    .min(0)
    .max(10_000)
    .default(0)
    .describe('The delay deviates from `ms` by at most this many milliseconds. Data stays in order.'),
  ports: portsSchema,
};

const DelayDuration = Duration.refine(
  (ms) => Number.isInteger(ms) && ms <= 10_000,
  'must be a whole number of milliseconds, and at most 10s',
);

export const latency: FaultKind<InferSpec<typeof fields>> = {
  name: 'latency',
  fields,
  // The cluster must have the capability to delay traffic.
  needs: 'delay',
  verbs: {
    // In a scenario file, the delay and the jitter are durations named `by` and `jitter`, such as `by: 200ms`. This
    // verb (a keyword of scenario files) converts them to the fields `ms` and `jitterMs`.
    latency: createFaultVerb(
      {
        ports: portsSchema,
        by: DelayDuration.refine((ms) => ms >= 1, 'must be at least 1ms').default(100),
        jitter: DelayDuration.default(0),
      },
      (nodeNames, { by, jitter, ...portSelection }) => ({
        kind: 'latency',
        nodes: nodeNames,
        ms: by,
        jitterMs: jitter,
        ...portSelection,
      }),
    ),
  },
  // The lab's random search for bugs uses this variant, which delays the traffic of the cluster's leader. The search
  // tries the variants of all faults in ascending order of `rank`, and this one comes last.
  exploreVariants: { latency: { rank: 14, fields: { by: '200ms' }, victims: ['leader'] } },
  docs: {
    does: 'Delays what the nodes send and receive.',
    proof:
      "The nodes' traffic was delayed. If the lab can probe the nodes, " +
      'the first byte of the response is delayed too.',
  },
  createExamples: (layout) => ({ '100 ± 20 ms': { nodes: [layout.nodes[0]], ms: 100, jitterMs: 20 } }),
  create: (spec, { network }) => requireCapability(network?.delay?.(spec)),
};
