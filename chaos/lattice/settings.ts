/** The fields that a scenario of the lattice may have besides its steps and claims. */
import { z } from 'zod';
import { Duration } from '../kernel/files.ts';

const everyMs = z.number().min(10).max(86_400_000);
const pace = z.strictObject({ writeEveryMs: everyMs, readEveryMs: everyMs }).readonly();

/**
 * Which workloads run on every node, and how often. An absent one does not run. The default is 20 facts and 5 register
 * writes a second on five nodes: a third of what two slow cores carry beside the lab.
 */
export const Workloads = z.strictObject({
  facts: pace.default({ writeEveryMs: 250, readEveryMs: 40 }),
  registers: pace.default({ writeEveryMs: 1_000, readEveryMs: 250 }),
  bank: z.strictObject({ everyMs }).readonly().optional(),
  shared: z.strictObject({ everyMs }).readonly().optional(),
  bulk: z
    .strictObject({ everyMs, size: z.int().min(1).max(1_000) })
    .readonly()
    .optional(),
});
export type Workloads = z.infer<typeof Workloads>;

export const Settings = z.strictObject({
  clients: Workloads.prefault({}),
  /** Polling every 40 ms cost the lab and five nodes 0.7 of a slow core. Slower polls only lengthen measured times. */
  'status-every': Duration.refine((ms) => ms >= 10, 'must be at least 10ms').default(100),
});
