/**
 * Runs the node's health checks, which app/conditions.ts defines. A problem that a check finds is called a condition.
 * The readiness endpoint and the metrics read the current conditions from here, and the log gets a line when a
 * condition begins or ends.
 */
import { repeat } from '../system/timers.ts';
import type { Clock, Condition, Logger } from '../ports.ts';
import { guardObserver } from './guard.ts';

/** One health check, with the advice that an operator gets when the check finds a problem. */
export interface HealthCheck {
  /** The name of the condition, which is also its label in the metrics. */
  readonly name: string;
  /** If set, the node is not ready while it has the condition. Otherwise the condition is only a warning. */
  readonly blocksReadiness?: true;
  /** How long the problem must last before it is reported. By default it is reported immediately. */
  readonly minDurationMs?: number;
  /** If set, `minDurationMs` starts again whenever the problem's description changes, because that shows progress. */
  readonly restartsOnChange?: true;
  /**
   * Returns a description of the current problem, or a falsy value if there is none. Every request to `/ready` runs
   * this function, so it must be cheap.
   */
  readonly findProblem: () => string | false | null | undefined;
  /** Advice on how to fix the problem. */
  readonly remedy: string | (() => string);
}

interface OngoingProblem {
  /** The monotonic time at which the problem was first found. */
  readonly sinceMs: number;
  readonly text: string;
}

/**
 * How often the checks run in order to log changes. A condition that comes and goes is thus logged at most once in this
 * interval.
 */
const LOG_INTERVAL_MS = 5_000;

/** Evaluates the health checks on demand, and also every 5 s in order to log changes. */
export class ConditionWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly checks: readonly HealthCheck[];
  readonly #ongoingProblems = new Map<HealthCheck, OngoingProblem>();
  /** The names of the conditions that have been logged and have not ended yet. */
  #loggedNames: readonly string[] = [];
  #cancelTimer = (): void => undefined;

  constructor(
    dependencies: { readonly clock: Clock; readonly logger: Logger },
    checks: readonly HealthCheck[],
  ) {
    this.#clock = dependencies.clock;
    this.#logger = dependencies.logger;
    this.checks = checks;
  }

  start(): void {
    // `guardObserver` logs any error of the function, so that a faulty check cannot crash the node.
    const logChanges = guardObserver('condition log', this.#logger, () => this.#logChanges());
    this.#cancelTimer = repeat(this.#clock, LOG_INTERVAL_MS, logChanges);
  }

  stop(): void {
    this.#cancelTimer();
  }

  /** Runs all checks, and returns the conditions that the node has now. */
  evaluate(): readonly Condition[] {
    const now = this.#clock.getMonotonicMs();
    const conditions: Condition[] = [];
    for (const check of this.checks) {
      const condition = this.#runCheck(check, now);
      if (condition !== null) conditions.push(condition);
    }
    return conditions;
  }

  /** Returns the check's condition, or null if the check finds no problem that has lasted long enough. */
  #runCheck(check: HealthCheck, now: number): Condition | null {
    const { name, blocksReadiness = false, minDurationMs = 0, restartsOnChange = false, remedy } = check;
    const text = check.findProblem();
    if (!text) {
      this.#ongoingProblems.delete(check);
      return null;
    }

    const previous = this.#ongoingProblems.get(check);
    const isNewProblem = previous === undefined || (restartsOnChange && previous.text !== text);
    const sinceMs = isNewProblem ? now : previous.sinceMs;
    this.#ongoingProblems.set(check, { sinceMs, text });
    if (now - sinceMs < minDurationMs) return null;

    const remedyText = typeof remedy === 'string' ? remedy : remedy();
    return { name, blocksReadiness, text, remedy: remedyText };
  }

  #logChanges(): void {
    const conditions = this.evaluate();
    const currentNames = conditions.map(({ name }) => name);

    for (const { name, blocksReadiness, text, remedy } of conditions) {
      if (this.#loggedNames.includes(name)) continue;
      const message = blocksReadiness ? 'Not ready' : 'Degraded';
      this.#logger.warn(message, { tag: 'HEALTH', condition: name, detail: text, remedy });
    }

    const endedNames = this.#loggedNames.filter((name) => !currentNames.includes(name));
    for (const name of endedNames) this.#logger.info('Condition ended', { tag: 'HEALTH', condition: name });

    this.#loggedNames = currentNames;
  }
}
