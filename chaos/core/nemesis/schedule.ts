/**
 * What happens in a run, as plain data: which fault is injected when and for how long, and what must hold. A scenario
 * makes one from a seed. It is stored beside the history and can be replayed and shrunk.
 */
import { z } from 'zod';
import { FaultSpec, NODES_MAX } from '../fault-spec.ts';
import { RunClaims, Exceptions } from '../history/properties.ts';
import { Name } from '../util/files.ts';

/** A day. */
const MS_MAX = 86_400_000;
export const STEPS_MAX = 10_000;

const ms = z.number().min(0).max(MS_MAX);
const nodes = z.array(z.string().min(1).max(100)).min(1).max(NODES_MAX).readonly();
const fields = z.record(z.string().max(100), z.unknown()).readonly();

const when = {
  id: z.int().min(0),
  /** Each round ends with a recovery, and `at` counts from the steady state before it. Absent: the first. */
  round: z.int().min(1).optional(),
  /** the name of the chapter that it belongs to */
  chapter: Name.optional(),
  at: ms,
  holdMs: ms,
  /** The step is planned as if this node were the leader. At run time, it changes places with the real one. */
  leader: z.string().max(100).optional(),
};
export const ScheduledStep = z.discriminatedUnion('do', [
  z.strictObject({ ...when, do: z.literal('fault'), spec: FaultSpec }).readonly(),
  /** a step that the target's driver performs, such as a command of an operator */
  z.strictObject({ ...when, do: z.literal('action'), action: Name, nodes, fields }).readonly(),
]);
export type ScheduledStep = z.infer<typeof ScheduledStep>;
export type ScheduledFault = Extract<ScheduledStep, { readonly do: 'fault' }>;
export type ScheduledAction = Extract<ScheduledStep, { readonly do: 'action' }>;

/** A scenario that is played as a part of a longer history. */
export const Chapter = z.strictObject({
  name: Name,
  says: z.string().max(1_000),
  claims: RunClaims,
  settings: fields,
  /** why this cluster cannot play it */
  skipped: z.string().max(2_000).optional(),
});
export type Chapter = z.infer<typeof Chapter>;

export const Schedule = z
  .strictObject({
    version: z.literal(1),
    seed: z.int().min(0).max(0xffff_ffff),
    nodes,
    /** the target's own fields of the scenario, such as the pace of its clients */
    settings: fields,
    claims: RunClaims,
    exceptions: Exceptions,
    /** in their order; each step then names one */
    chapters: z.array(Chapter).max(1_000).readonly().optional(),
    /** by round and time */
    steps: z.array(ScheduledStep).max(STEPS_MAX).readonly(),
  })
  .readonly();
export type Schedule = z.infer<typeof Schedule>;

/** The steps of each round, in their order. A schedule without steps has one empty round. */
export function roundsOf({ steps }: Pick<Schedule, 'steps'>): readonly (readonly ScheduledStep[])[] {
  const rounds = [...Map.groupBy(steps, ({ round = 1 }) => round)].toSorted(([a], [b]) => a - b);
  return rounds.length === 0 ? [[]] : rounds.map(([, own]) => own);
}

export function endOf({ at, holdMs }: Pick<ScheduledStep, 'at' | 'holdMs'>): number {
  return at + holdMs;
}

export function specsOf({ steps }: Pick<Schedule, 'steps'>): readonly FaultSpec[] {
  return steps.flatMap((step) => (step.do === 'fault' ? [step.spec] : []));
}

/** The step after its planned leader and the real one have changed places. */
export function withLeader(step: ScheduledStep, leader: string): ScheduledStep {
  const planned = step.leader ?? leader;
  const swap = (node: string): string => (node === planned ? leader : node === leader ? planned : node);
  if (step.do === 'action') return { ...step, nodes: step.nodes.map(swap) };
  const { spec } = step;
  const grudges = Object.entries(spec.grudges ?? {}).map(
    ([node, others]) => [swap(node), others.map(swap)] as const,
  );
  const swapped = {
    ...(spec.nodes && { nodes: spec.nodes.map(swap) }),
    ...(spec.grudges && { grudges: Object.fromEntries(grudges) }),
    ...(spec.isolated && { isolated: spec.isolated.map(swap) }),
  };
  return { ...step, spec: { ...spec, ...swapped } };
}
