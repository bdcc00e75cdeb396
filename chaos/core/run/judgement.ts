/** Everything in results.json that follows from the history alone. A run and `verify` compute it in the same way. */
import { CheckerSet } from '../checker.ts';
import type { Checker, CheckerResult } from '../checker.ts';
import { limits } from '../limits.ts';
import { staysUp } from '../stays-up.ts';
import type { RunClaims, Properties } from '../history/properties.ts';
import { Tally } from '../history/tally.ts';
import type { Measurement } from '../lab.ts';
import type { TargetSchema } from '../scenario/target-schema.ts';
import type { PlayedChapter } from './results.ts';
import type { Op } from '../history/op.ts';
import { LAB_EVENTS } from '../history/events.ts';

/** The checkers of a run. No exception can switch off the last two. */
export function listCheckers(
  { workloads }: Pick<TargetSchema, 'workloads'>,
  { claims, exceptions }: Properties,
): readonly Checker[] {
  return [
    ...workloads
      .flatMap((workload) => workload.createCheckers(claims))
      .filter(({ name }) => !Object.hasOwn(exceptions, name)),
    limits,
    staysUp,
  ];
}

export class Judgement {
  readonly tally = new Tally();
  readonly measurements: Measurement[] = [];
  readonly chapters: PlayedChapter[] = [];
  readonly #checkersOf: (claims: RunClaims) => readonly Checker[];
  readonly #checking: CheckerSet;
  /** the chapter that has not ended */
  #open: PlayedChapter | null = null;

  constructor(target: Pick<TargetSchema, 'workloads'>, properties: Properties, nodes: readonly string[]) {
    this.#checkersOf = (claims) => listCheckers(target, { ...properties, claims });
    this.#checking = new CheckerSet(this.#checkersOf(properties.claims), nodes);
  }

  add(op: Op): void {
    if (this.#open !== null) this.#open.to = Math.max(this.#open.to, op.time);
    if (LAB_EVENTS.chapterEnd.is(op)) this.#open = null;
    if (LAB_EVENTS.chapter.is(op)) {
      const { claims, ...chapter } = op.value;
      this.chapters.push((this.#open = { ...chapter, from: op.time, to: op.time }));
      this.#checking.beginChapter(
        chapter.name,
        chapter.skipped === undefined ? this.#checkersOf(claims) : [],
      );
    }
    this.tally.add(op);
    this.#checking.add(op);
    if (!LAB_EVENTS.measured.is(op)) return;
    const { what, from, ms, budgetMs, round } = op.value;
    this.measurements.push({ what, from, ms: ms ?? Infinity, budgetMs, round });
  }

  /** Called once. @param isWhole false: the run ended early, so only failures count */
  checks(isWhole: boolean): readonly CheckerResult[] {
    return this.#checking.evaluate().filter((check) => isWhole || check.verdict === 'fail');
  }
}
