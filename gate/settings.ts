/** The fields that a scenario of the lattice may have besides its steps. */
import { z } from 'zod';
import { durationSchema } from 'aethel-chaos/plugin';

const everyMs = z.number().min(10).max(86_400_000);
const pace = z.strictObject({ writeEveryMs: everyMs, readEveryMs: everyMs }).readonly();

/** The clients' pace. By default five nodes get about 20 writes a second: a third of what two slow cores carry. */
const Pace = z.strictObject({
  /** on every node; the time between two reads of a key is the error of short visibility times */
  facts: pace.default({ writeEveryMs: 600, readEveryMs: 40 }),
  /** between the starts of two scripts, in the whole cluster */
  scriptEveryMs: everyMs.default(800),
  /** between two generated operations, in the whole cluster */
  operationEveryMs: everyMs.default(80),
  /** the ledger's payers wait this many times as long as usual */
  payersSlowdown: z.number().min(1).max(5).default(1),
  /** batches of new keys on every node, which make the state large; absent: none */
  bulk: z
    .strictObject({ everyMs, size: z.int().min(1).max(1_000) })
    .readonly()
    .optional(),
});
export type Pace = z.infer<typeof Pace>;

export const Settings = z.strictObject({
  /** `bank`: an operator, tokens with roles, TLS and closed reads (cluster/bank.ts) */
  setup: z.enum(['default', 'bank']).default('default'),
  clients: Pace.prefault({}),
  /** Polling every 40 ms cost the lab and five nodes 0.7 of a slow core. Slower polls only lengthen measured times. */
  'status-every': durationSchema.refine((ms) => ms >= 10, 'must be at least 10ms').default(200),
  /** `small`: the nodes draw their page sizes, queue lengths and long timers from the seed of the run */
  limits: z.enum(['default', 'small']).default('default'),
  /** Multiplies the checkers' time limits, for a scenario that leaves the machine no idle time. The report says so. */
  'time-limit-factor': z.int().min(1).max(5).default(1),
});

/** The claim of a checker that needs something that only some scenarios do. */
export const Claim = z.literal(true, 'must be true; only `except` switches a checker off').optional();
