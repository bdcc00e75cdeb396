/**
 * Evaluates the history of a run: it feeds the operations to the checkers, and collects the counts, the measurements
 * and the chapters. These are the parts of results.json that follow from the history alone. A live run and the `verify`
 * command, which checks a stored run again, both use this code and therefore get the same results.
 */
import { CheckerSet } from '../checker.ts';
import type { Checker, CheckerResult } from '../checker.ts';
import { limitsChecker } from '../limits-checker.ts';
import { staysUpChecker } from '../stays-up-checker.ts';
import type { RunClaims, RunProperties } from '../history/properties.ts';
import { Tally } from '../history/tally.ts';
import type { Measurement } from '../run-context.ts';
import type { TargetSchema } from '../scenario/target-schema.ts';
import type { RecordedChapter } from './results.ts';
import type { InferOp, Op } from '../history/op.ts';
import { LAB_EVENTS } from '../history/events.ts';

/**
 * Returns the checkers of a run. A scenario may switch off the checkers of the target's workloads by naming them in
 * its exceptions. It cannot switch off the lab's own two checkers, which detect timeouts and crashed nodes.
 */
export function listCheckers(
  { workloads }: Pick<TargetSchema, 'workloads'>,
  { claims, exceptions }: RunProperties,
): readonly Checker[] {
  const workloadCheckers = workloads.flatMap((workload) => workload.createCheckers(claims));
  const enabledCheckers = workloadCheckers.filter(({ name }) => !Object.hasOwn(exceptions, name));
  return [...enabledCheckers, limitsChecker, staysUpChecker];
}

export class HistoryEvaluator {
  /** Counts the faults and the calls of clients. */
  readonly tally = new Tally();
  readonly measurements: Measurement[] = [];
  /** The chapters so far. A chapter is one of several scenarios that share a cluster and a history. */
  readonly chapters: RecordedChapter[] = [];
  readonly #createCheckers: (claims: RunClaims) => readonly Checker[];
  readonly #checkers: CheckerSet;
  /** The chapter that has begun and not yet ended, or null if there is none. */
  #currentChapter: RecordedChapter | null = null;

  constructor(target: Pick<TargetSchema, 'workloads'>, properties: RunProperties, nodes: readonly string[]) {
    this.#createCheckers = (claims) => listCheckers(target, { ...properties, claims });
    this.#checkers = new CheckerSet(this.#createCheckers(properties.claims), nodes);
  }

  /** Reads the next operation of the history. */
  add(op: Op): void {
    // Every operation extends the current chapter, so a chapter has an end time even if the run stops within it.
    if (this.#currentChapter !== null) this.#currentChapter.to = Math.max(this.#currentChapter.to, op.time);
    if (LAB_EVENTS.chapterEnd.is(op)) this.#currentChapter = null;
    if (LAB_EVENTS.chapter.is(op)) this.#beginChapter(op);

    this.tally.add(op);
    this.#checkers.add(op);

    if (LAB_EVENTS.measured.is(op)) {
      // A history stores an infinite duration as null, because JSON has no Infinity.
      const { ms, isStrict: _isStrict, ...otherFields } = op.value;
      this.measurements.push({ ...otherFields, ms: ms ?? Infinity });
    }
  }

  /**
   * Returns the results of the checkers. Call this method once, after the last operation.
   *
   * @param isRunComplete false if the run ended early. Only failures are returned then, because a pass proves nothing.
   */
  evaluate(isRunComplete: boolean): readonly CheckerResult[] {
    return this.#checkers.evaluate().filter((result) => isRunComplete || result.verdict === 'fail');
  }

  #beginChapter(event: InferOp<typeof LAB_EVENTS.chapter>): void {
    const { claims, ...chapter } = event.value;
    this.#currentChapter = { ...chapter, from: event.time, to: event.time };
    this.chapters.push(this.#currentChapter);

    // A chapter that was skipped has nothing to check.
    const chapterCheckers = chapter.skipped === undefined ? this.#createCheckers(claims) : [];
    this.#checkers.beginChapter(chapter.name, chapterCheckers);
  }
}
