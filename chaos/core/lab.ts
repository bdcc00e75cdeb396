/** What the nemesis and the workloads work with, and what they report. */
import type { Cluster } from './cluster.ts';
import type { Injector } from './fault-kind.ts';
import type { Secrets } from './util/secrets.ts';
import type { Time } from './util/time.ts';
import type { Evidence } from './fault.ts';
import type { History } from './history/history.ts';

export interface RunContext {
  readonly cluster: Cluster;
  readonly faults: Injector;
  readonly history: History;
  readonly time: Time;
  /** 0 ≤ x < 1, from the run's seed; decides what clients do */
  readonly random: () => number;
  /** aborted when the run is interrupted */
  readonly signal: AbortSignal;
  /** what the files of the run must not show */
  readonly secrets: Secrets;
  readonly progress: (line: string) => void;
  readonly recordMeasurement: (measurement: Measurement) => void;
  readonly recordProof: (what: string, evidence: Evidence) => void;
}

export interface Measurement {
  readonly what: string;
  /** when it began, on the history's clock */
  readonly from: number;
  /** Infinity: it never happened */
  readonly ms: number;
  /** DESIGN section 8; null where there is none */
  readonly budgetMs: number | null;
  readonly round: number;
}

/** This scenario cannot be played in this backend, or on this machine. It proves nothing, and is no failure either. */
export class ScenarioUnsupportedError extends Error {
  readonly code = 'scenario_unsupported';
  readonly why: string;

  constructor(why: string) {
    super(why);
    this.name = 'ScenarioUnsupportedError';
    this.why = why;
  }
}

/** A step exceeded its hard time limit, so the scenario cannot go on. This counts as a failure of the product. */
export class LimitExceededError extends Error {
  readonly code = 'limit_exceeded';
  readonly what: string;
  readonly limitMs: number;
  readonly seen: string;

  constructor(what: string, limitMs: number, seen: string) {
    super(`timed out after ${limitMs / 1000} s waiting for ${what}; ${seen}`);
    this.name = 'LimitExceededError';
    this.what = what;
    this.limitMs = limitMs;
    this.seen = seen;
  }
}

/** The system or its machine was not fit for a test, so the run says nothing about faults. */
export class NotSteadyError extends Error {
  readonly code = 'not_steady';
}
