/**
 * Defines the context of a run, and the errors that end a run early. The context is shared by the workloads, which are
 * the clients of the system under test, and by the nemesis, which injects and heals faults.
 */
import type { Cluster } from './cluster.ts';
import type { Injector } from './fault-kind.ts';
import type { Secrets } from './util/secrets.ts';
import type { Time } from './util/time.ts';
import type { Evidence } from './fault.ts';
import type { History } from './history/history.ts';

export interface RunContext {
  readonly cluster: Cluster;
  /** Creates faults for the cluster. */
  readonly faults: Injector;
  /** Records the operations, faults and observations of the run. */
  readonly history: History;
  readonly time: Time;
  /** Returns a number x with 0 ≤ x < 1, derived from the run's seed. Clients use it to decide what to do. */
  readonly random: () => number;
  /** This signal is aborted when the run is interrupted. */
  readonly signal: AbortSignal;
  /** The values that must be redacted in the files of the run. */
  readonly secrets: Secrets;
  /** Shows one line of progress to the user. */
  readonly reportProgress: (line: string) => void;
  readonly recordMeasurement: (measurement: Measurement) => void;
  /** Records the evidence for a statement about a fault, such as "fault 1, kill: in effect". */
  readonly recordProof: (statement: string, evidence: Evidence) => void;
}

/** A measured duration, such as the time of a recovery. Stored histories use these field names. */
export interface Measurement {
  /** The name of the measurement. */
  readonly what: string;
  /** When the measured period began, on the history's clock. */
  readonly from: number;
  /** The duration, or Infinity if the awaited event never happened. */
  readonly ms: number;
  /** The longest acceptable duration (see "Budgets" in docs/DESIGN.md), or null if there is no limit. */
  readonly budgetMs: number | null;
  /** The duration above which a check fails, if the target tolerates more than `budgetMs`. */
  readonly limitMs?: number | undefined;
  /** The number of the repetition to which the measurement belongs, if a run measures the same thing repeatedly. */
  readonly round: number;
}

/**
 * Thrown if a scenario cannot run in this backend or on this machine. Such a run proves nothing, but it is not a
 * failure either.
 */
export class ScenarioUnsupportedError extends Error {
  readonly code = 'scenario_unsupported';
  readonly reason: string;

  constructor(reason: string) {
    super(reason);
    this.name = 'ScenarioUnsupportedError';
    this.reason = reason;
  }
}

/**
 * Thrown if a step exceeds its hard time limit, so that the scenario cannot continue. This counts as a failure of the
 * system under test. The history stores the three fields under the same names.
 */
export class LimitExceededError extends Error {
  readonly code = 'limit_exceeded';
  /** The event for which the lab was waiting. */
  readonly what: string;
  readonly limitMs: number;
  /** What the lab last observed instead of that event. */
  readonly seen: string;

  constructor(awaitedEvent: string, limitMs: number, lastObservation: string) {
    super(`timed out after ${limitMs / 1000} s waiting for ${awaitedEvent}; ${lastObservation}`);
    this.name = 'LimitExceededError';
    this.what = awaitedEvent;
    this.limitMs = limitMs;
    this.seen = lastObservation;
  }
}

/**
 * Thrown if the system under test or its machine is not healthy enough for a test even without faults. Such a run shows
 * nothing about how the system handles faults.
 */
export class NotSteadyError extends Error {
  readonly code = 'not_steady';
  /** What does not work, without the message's advice, which assumes that no fault has been injected. */
  readonly symptom: string;

  constructor(message: string, symptom = message) {
    super(message);
    this.symptom = symptom;
  }
}
