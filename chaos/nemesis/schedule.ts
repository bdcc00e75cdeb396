/**
 * What happens in a run, as plain data: which clients run at what pace, and which fault strikes when and for how long.
 * A scenario makes one from a seed. It is stored beside the history and can be replayed and shrunk. Times are ms since
 * the steady state.
 */
import { z } from 'zod';
import { FaultSpec } from '../faults/registry.ts';

/** A day. */
const MS_MAX = 86_400_000;
export const STEPS_MAX = 10_000;
const ROUNDS_MAX = 100;
const NODES_MAX = 20;

const ms = z.number().min(0).max(MS_MAX);
const everyMs = z.number().min(10).max(MS_MAX);
const node = z.string().min(1).max(63);

const when = {
  id: z.int().min(0).max(STEPS_MAX),
  /** Each round ends with a recovery, and times count from the steady state before it. Absent: the first. */
  round: z.int().min(1).max(ROUNDS_MAX).optional(),
  at: ms,
  holdMs: ms,
};
export const Step = z.discriminatedUnion('do', [
  z.strictObject({ ...when, do: z.literal('fault'), spec: FaultSpec }).readonly(),
  /** the operator forces this lung on a node, then returns to automatic */
  z.strictObject({ ...when, do: z.literal('force'), node, mode: z.enum(['P2P', 'HTTP']) }).readonly(),
  /** an intruder without the cluster's key sends forged requests to this node */
  z.strictObject({ ...when, do: z.literal('intrude'), node }).readonly(),
]);
export type Step = z.infer<typeof Step>;

/** Which workloads run on every node, and how often. An absent one does not run. */
export const Workloads = z
  .strictObject({
    /** always runs, because it shows when the cluster has recovered */
    facts: z.strictObject({ writeEveryMs: everyMs, readEveryMs: everyMs }).readonly(),
    registers: z.strictObject({ writeEveryMs: everyMs, readEveryMs: everyMs }).readonly().optional(),
    bank: z.strictObject({ everyMs }).readonly().optional(),
    shared: z.strictObject({ everyMs }).readonly().optional(),
    bulk: z
      .strictObject({ everyMs, size: z.int().min(1).max(1_000) })
      .readonly()
      .optional(),
  })
  .readonly();
export type Workloads = z.infer<typeof Workloads>;

export const Schedule = z
  .strictObject({
    version: z.literal(1),
    seed: z.int().min(0).max(0xffff_ffff),
    nodes: z.array(node).min(2).max(NODES_MAX).readonly(),
    workloads: Workloads,
    /** how often every node is asked for its status */
    statusEveryMs: everyMs,
    /** from the last heal to P2P everywhere and equal roots; null: no budget */
    recoveryBudgetMs: ms.nullable(),
    /** by time */
    steps: z.array(Step).max(STEPS_MAX).readonly(),
  })
  .readonly();
export type Schedule = z.infer<typeof Schedule>;

/** When the last step ends. */
export function endOf({ steps }: Pick<Schedule, 'steps'>): number {
  return Math.max(0, ...steps.map(({ at, holdMs }) => at + holdMs));
}

/** The schedule of each round, in their order. */
export function roundsOf(schedule: Schedule): readonly Schedule[] {
  const rounds = [...new Set(schedule.steps.map(({ round = 1 }) => round))].toSorted((a, b) => a - b);
  if (rounds.length < 2) return [schedule];
  return rounds.map((wanted) => ({
    ...schedule,
    steps: schedule.steps.filter(({ round = 1 }) => round === wanted),
  }));
}
