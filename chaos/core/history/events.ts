/** The events that the lab itself records in the history of every run. */
import { z } from 'zod';
import { FaultEffect, FaultSpec } from '../fault-spec.ts';
import { Chapter } from '../nemesis/schedule.ts';
import { defineEvent, LongText, defineNodeEvent, ShortText, Timestamp } from './op.ts';
import { RunClaims, Exceptions } from './properties.ts';

const nodes = z.array(ShortText).max(10_000).readonly();
const ms = z.number().min(0).max(1e9);
/** `from`: when it began */
const measurement = { from: Timestamp, what: LongText, round: z.int().min(0) };

/**
 * A phase of a fault. begun: in force somewhere · complete: in force everywhere · lifting · lifted · gone: checked to
 * be gone · unproven: it may not have been in force. `nodes`: the nodes whose process, disk or clock it affects; empty
 * for a partition.
 */
export const FAULT_EVENT = defineEvent(
  'nemesis',
  'fault',
  z.strictObject({
    id: z.int().min(0),
    phase: z.enum(['begun', 'complete', 'unproven', 'lifting', 'lifted', 'gone']),
    spec: FaultSpec,
    label: z.string().max(200),
    effect: FaultEffect,
    destroysState: z.boolean(),
    nodes,
  }),
);

export const LAB_EVENTS = {
  /** the first operation */
  run: defineEvent(
    'lab',
    'run',
    z.strictObject({
      version: z.literal(2),
      runId: ShortText,
      scenario: ShortText,
      backend: ShortText,
      seed: z.int().min(0),
      nodes,
      claims: RunClaims.optional(),
      exceptions: Exceptions.optional(),
    }),
  ),
  /** A chapter begins, or is skipped. */
  chapter: defineEvent('lab', 'chapter', Chapter.omit({ settings: true })),
  chapterEnd: defineEvent('lab', 'chapter-end', z.null()),
  /**
   * steady: the cluster is healthy and the workloads run · healed: the last fault is lifted · recovered: it serves as
   * before · converged: the clients have stopped, and all nodes have one state
   */
  mark: defineEvent('lab', 'mark', z.enum(['steady', 'healed', 'recovered', 'converged'])),
  /** `ms` null: it never happened. `isStrict`: real nodes must meet this budget, and not only its generous limit */
  measured: defineEvent(
    'lab',
    'measured',
    z.strictObject({
      ...measurement,
      ms: ms.nullable(),
      budgetMs: ms.nullable(),
      isStrict: z.literal(true).optional(),
    }),
  ),
  /** something that has a budget but could not be measured, and why */
  unmeasured: defineEvent(
    'lab',
    'unmeasured',
    z.strictObject({ ...measurement, why: LongText, budgetMs: ms }),
  ),
  /** a serving node exited unexpectedly; `said`: the end of its log; `exitCode` null: ended by a signal */
  died: defineNodeEvent(
    'lab',
    'died',
    z.strictObject({ exitCode: z.int().nullable(), said: LongText, isExcused: z.literal(true).optional() }),
  ),
  /** a step exceeded its hard time limit, and the scenario ended here */
  limit: defineEvent('lab', 'limit', z.strictObject({ what: LongText, limitMs: ms, seen: LongText })),
};
