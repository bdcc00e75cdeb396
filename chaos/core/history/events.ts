/**
 * Declares the events that the chaos lab itself records in the history of a run, such as the start of a fault. Checkers
 * and reports use these declarations to recognise the events. All field names are part of the stored format.
 *
 * `defineEvent` takes the source that records the event, the event's name, and the schema of its value.
 * `defineNodeEvent` does the same for an event that concerns one node.
 */
import { z } from 'zod';
import { FaultEffect, FaultSpec } from '../fault-spec.ts';
import { Chapter } from '../nemesis/schedule.ts';
import { defineEvent, LongText, defineNodeEvent, ShortText, Timestamp } from './op.ts';
import { RunClaims, Exceptions } from './properties.ts';

const NodeNames = z.array(ShortText).max(10_000).readonly();
const DurationMs = z.number().min(0).max(1e9);

/** The fields that the events `measured` and `unmeasured` have in common. */
const MEASUREMENT_FIELDS = {
  /** When the measured interval began. */
  from: Timestamp,
  /** The name of the measurement. */
  what: LongText,
  /** The number of the repetition that the measurement belongs to. */
  round: z.int().min(0),
};

/** The nemesis (the part of the lab that injects and heals faults) records this event for each phase of a fault. */
export const FAULT_EVENT = defineEvent(
  'nemesis',
  'fault',
  z.strictObject({
    /** The id of the step that injects the fault. */
    id: z.int().min(0),
    /**
     * - `begun`: The fault is active on at least one node.
     * - `complete`: The fault is active on all its nodes.
     * - `unproven`: The lab could not show that the fault took effect.
     * - `lifting`: The lab begins to remove the fault.
     * - `lifted`: The lab has removed the fault.
     * - `gone`: The lab has checked that the fault is gone.
     */
    phase: z.enum(['begun', 'complete', 'unproven', 'lifting', 'lifted', 'gone']),
    spec: FaultSpec,
    /** The name of the fault in reports. */
    label: z.string().max(200),
    effect: FaultEffect,
    /** Whether the affected nodes may lose data that they had flushed. */
    destroysState: z.boolean(),
    /** The nodes whose process, disk or clock the fault affects. The list is empty for a network partition. */
    nodes: NodeNames,
  }),
);

export const LAB_EVENTS = {
  /** Describes the run. This event is the first operation of every history. */
  run: defineEvent(
    'lab',
    'run',
    z.strictObject({
      version: z.literal(2),
      runId: ShortText,
      scenario: ShortText,
      backend: ShortText,
      seed: z.int().min(0),
      nodes: NodeNames,
      /** The guarantees that the run checks. */
      claims: RunClaims.optional(),
      /** The checkers that are switched off, each with the reason. */
      exceptions: Exceptions.optional(),
    }),
  ),
  /** A chapter (one of several scenarios that share a cluster and a history) begins, or is skipped. */
  chapter: defineEvent('lab', 'chapter', Chapter.omit({ settings: true })),
  chapterEnd: defineEvent('lab', 'chapter-end', z.null()),
  /**
   * The run has reached a milestone.
   *
   * - `steady`: The cluster is healthy, and the workloads are running.
   * - `healed`: The last active fault has been removed.
   * - `recovered`: The cluster serves its clients as it did before the faults.
   * - `converged`: The clients have stopped, and all nodes have the same state.
   */
  mark: defineEvent('lab', 'mark', z.enum(['steady', 'healed', 'recovered', 'converged'])),
  /** The lab has measured how long something took, such as a recovery. */
  measured: defineEvent(
    'lab',
    'measured',
    z.strictObject({
      ...MEASUREMENT_FIELDS,
      /** The measured duration, or null if the expected event never happened. */
      ms: DurationMs.nullable(),
      /** The longest duration that the scenario allows, or null if there is no budget. */
      budgetMs: DurationMs.nullable(),
      /** The duration above which a check fails, if the target tolerates more than `budgetMs`. */
      limitMs: DurationMs.optional(),
      /**
       * Set if `budgetMs` is the exact limit even for real nodes. Otherwise they get more time than simulated nodes.
       */
      isStrict: z.literal(true).optional(),
    }),
  ),
  /** The lab could not measure a duration that has a budget. The field `why` gives the reason. */
  unmeasured: defineEvent(
    'lab',
    'unmeasured',
    z.strictObject({ ...MEASUREMENT_FIELDS, why: LongText, budgetMs: DurationMs }),
  ),
  /** A running node has exited unexpectedly. */
  died: defineNodeEvent(
    'lab',
    'died',
    z.strictObject({
      /** The exit code, or null if a signal ended the process. */
      exitCode: z.int().nullable(),
      /** The last lines of the node's log. */
      said: LongText,
      /** Whether the system under test allows this node to exit and restart. */
      isExcused: z.literal(true).optional(),
    }),
  ),
  /** A step has exceeded its hard time limit, which ends the scenario. */
  limit: defineEvent(
    'lab',
    'limit',
    z.strictObject({
      /** What the lab was waiting for. */
      what: LongText,
      limitMs: DurationMs,
      /** What the lab observed instead. */
      seen: LongText,
    }),
  ),
};
