/** Runs the checks of app/conditions.ts for whoever asks, and logs when a condition begins or ends. */
import { repeat } from '../system/timers.ts';
import type { Clock, Condition, Logger } from '../ports.ts';
import { guardObserver } from './guard.ts';

/** One health check, with the advice that an operator gets when it fails. */
export interface Check {
  /** the label in the metrics */
  readonly name: string;
  /** absent: a warning */
  readonly blocksReadiness?: true;
  /** how long it must last before it counts; absent: it counts at once */
  readonly afterMs?: number;
  /** another text starts `afterMs` anew, because it shows progress */
  readonly restartsOnChange?: true;
  /** What is wrong now, if anything. Every call of `/ready` runs it, so it must be cheap. */
  readonly find: () => string | false | null | undefined;
  readonly remedy: string | (() => string);
}

/** A condition that comes and goes is logged at most this often. A guess. */
const CHECK_EVERY_MS = 5_000;

/** Evaluates the health checks on demand, and every 5 s for the log. */
export class ConditionWatch {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly checks: readonly Check[];
  /** since when each check has found something, monotonic ms */
  readonly #since = new Map<Check, { readonly at: number; readonly text: string }>();
  #logged: readonly string[] = [];
  #cancel = (): void => undefined;

  constructor(modules: { readonly clock: Clock; readonly logger: Logger }, checks: readonly Check[]) {
    this.#clock = modules.clock;
    this.#logger = modules.logger;
    this.checks = checks;
  }

  start(): void {
    const log = guardObserver('condition log', this.#logger, () => this.#log());
    this.#cancel = repeat(this.#clock, CHECK_EVERY_MS, log);
  }

  stop(): void {
    this.#cancel();
  }

  current(): readonly Condition[] {
    const now = this.#clock.monotonicMs();
    return this.checks.flatMap((check) => {
      const { name, blocksReadiness = false, afterMs = 0, remedy } = check;
      const text = check.find();
      const last = this.#since.get(check);
      const at = last === undefined || (check.restartsOnChange && last.text !== text) ? now : last.at;
      if (text) this.#since.set(check, { at, text });
      else this.#since.delete(check);
      if (!text || now - at < afterMs) return [];
      return { name, blocksReadiness, text, remedy: typeof remedy === 'string' ? remedy : remedy() };
    });
  }

  #log(): void {
    const current = this.current();
    const names = current.map(({ name }) => name);
    for (const { name: condition, blocksReadiness, text: detail, remedy } of current)
      if (!this.#logged.includes(condition))
        this.#logger.warn(blocksReadiness ? 'Not ready' : 'Degraded', {
          tag: 'HEALTH',
          condition,
          detail,
          remedy,
        });
    for (const condition of this.#logged)
      if (!names.includes(condition)) this.#logger.info('Condition ended', { tag: 'HEALTH', condition });
    this.#logged = names;
  }
}
