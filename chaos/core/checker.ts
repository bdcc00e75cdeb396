/**
 * A checker judges one claim from a history alone. It reads one operation at a time, so it can follow a running lab or
 * read a file of any size. Its verdict is `unknown` when it has seen too little: a run without writes has lost nothing
 * and proves nothing.
 */

import type { Op, InferOp } from './history/op.ts';
import { LAB_EVENTS } from './history/events.ts';

export interface Checker {
  /** kebab-case, for files and tables */
  readonly name: string;
  readonly claim: string;
  /** Default: `safety`. */
  readonly category?: CheckerCategory;
  /** the ids of the target's promises that a pass supports, and a failure breaks */
  readonly promises?: readonly string[];
  /** it judges what simulated nodes do not have, and gives no result there */
  readonly needsRealNodes?: boolean;
  begin(nodes: readonly string[], share: SharedStateProvider): CheckerState;
}

/**
 * What a failure of a checker means. `explore` and `sweep` examine failures in this order.
 *
 * - `safety`: the system has lost data or given a wrong response. One failure proves a bug.
 * - `calls`: clients' calls hung or failed. That ranks with `safety`, but a busy machine can cause it too.
 * - `crash`: a process has ended. One failure proves a bug, but may hide a failure of safety.
 * - `timing`: something took too long. A busy machine can cause that, so the failure must be reproduced.
 */
export type CheckerCategory = 'safety' | 'calls' | 'crash' | 'timing';

/** Returns the one object of this class that all checkers of a run use. It gets every operation before they do. */
type SharedStateProvider = <T extends Pick<CheckerState, 'add'>>(
  kind: new (nodes: readonly string[]) => T,
) => T;

export interface CheckerState {
  add(op: Op): void;
  /** Called once, after the last operation, unless the checker says that it may be asked earlier. */
  evaluate(): Finding;
  /** false: the history has no occasion for the claim, so the checker gives no result instead of an empty pass */
  isApplicable?(): boolean;
}

export interface Finding {
  readonly verdict: 'pass' | 'fail' | 'unknown';
  /** what the checker saw, in one line */
  readonly detail: string;
  /** the first few */
  readonly violations: readonly Violation[];
  /** counts and times by name; the name ends in the unit */
  readonly numbers?: Readonly<Record<string, number>>;
  /** replaces the checker's promises, if this run has tested fewer or more */
  readonly promises?: readonly string[];
}

/** Something that contradicts the claim, with the time and the node to look at. */
export interface Violation {
  readonly what: string;
  /** on the history's clock; null: no particular time */
  readonly at: number | null;
  readonly node: string | null;
}

export interface CheckerResult extends Finding {
  readonly checker: string;
  readonly claim: string;
}

const VIOLATIONS_SHOWN = 10;

export function createFinding(
  violations: readonly Violation[],
  detail: string,
  numbers: Readonly<Record<string, number>> = {},
): Finding {
  return {
    verdict: violations.length === 0 ? 'pass' : 'fail',
    detail: violations.length === 0 ? detail : `violations: ${violations.length}; ${detail}`,
    violations: violations.slice(0, VIOLATIONS_SHOWN),
    numbers,
  };
}

export function createUnknownFinding(reason: string): Finding {
  return { verdict: 'unknown', detail: reason, violations: [] };
}

/** Whether something has happened, and what to say if it has not. */
export type CoverageCondition = readonly [hasHappened: boolean, missing: string];

/**
 * States what must have happened at least once for a pass to mean anything. A failure stands in any case.
 *
 * @see https://antithesis.com/docs/best_practices/sometimes_assertions/
 */
export function requireCoverage(finding: Finding, ...conditions: readonly CoverageCondition[]): Finding {
  const missing = conditions.flatMap(([hasHappened, what]) => (hasHappened ? [] : [what]));
  if (finding.verdict !== 'pass' || missing.length === 0) return finding;
  return { ...finding, verdict: 'unknown', detail: `too little was tested: ${missing.join('; ')}` };
}

interface Running {
  readonly checker: Checker;
  readonly checking: CheckerState;
  /** the only one that it judges; absent: the whole history */
  readonly chapter?: string;
}

/** Gives every operation to several checkers, and collects their findings. */
export class CheckerSet {
  readonly #nodes: readonly string[];
  readonly #running: Running[];
  readonly #shared = new Map<unknown, Pick<CheckerState, 'add'>>();
  #run: InferOp<typeof LAB_EVENTS.run> | null = null;
  #chapter = '';

  constructor(checkers: readonly Checker[], nodes: readonly string[]) {
    this.#nodes = nodes;
    this.#running = checkers.map((checker) => this.#begin(checker));
  }

  /** Until the chapter ends, these checkers judge too. They get the run's first operation, and those from now on. */
  beginChapter(chapter: string, checkers: readonly Checker[]): void {
    this.#chapter = chapter;
    const isNew = ({ name }: Checker): boolean =>
      !this.#running.some((one) => one.chapter === undefined && one.checker.name === name);
    this.#running.push(...checkers.filter(isNew).map((checker) => ({ ...this.#begin(checker), chapter })));
  }

  add(op: Op): void {
    if (LAB_EVENTS.run.is(op)) this.#run = op;
    if (LAB_EVENTS.chapterEnd.is(op)) this.#chapter = '';
    for (const shared of this.#shared.values()) shared.add(op);
    for (const { checking, chapter = this.#chapter } of this.#running)
      if (chapter === this.#chapter) checking.add(op);
  }

  /** One for each checker, also if it has judged several chapters. */
  evaluate(): readonly CheckerResult[] {
    const isSimulated = this.#run?.value.backend === 'simulated';
    const able = this.#running
      .filter(({ checker }) => !isSimulated || checker.needsRealNodes !== true)
      .filter(({ checking }) => checking.isApplicable?.() ?? true);
    return Array.from(Map.groupBy(able, ({ checker }) => checker.name).values(), (all) =>
      all.map(resultOf).reduce(together),
    );
  }

  #begin(checker: Checker): Running {
    const told = <T extends Pick<CheckerState, 'add'>>(reader: T): T => {
      if (this.#run !== null) reader.add(this.#run);
      return reader;
    };
    const share: SharedStateProvider = (kind) => {
      if (!this.#shared.has(kind)) this.#shared.set(kind, told(new kind(this.#nodes)));
      return this.#shared.get(kind) as InstanceType<typeof kind>;
    };
    return { checker, checking: told(checker.begin(this.#nodes, share)) };
  }
}

function resultOf({ checker: { name, claim, promises }, checking, chapter }: Running): CheckerResult {
  const finding = checking.evaluate();
  const detail = chapter === undefined ? finding.detail : `${chapter}: ${finding.detail}`;
  return { checker: name, claim, ...(promises !== undefined && { promises }), ...finding, detail };
}

/** The worse of two results. Of two equal ones, both details count. */
function together(one: CheckerResult, other: CheckerResult): CheckerResult {
  if (one.verdict !== other.verdict) return one.verdict === 'fail' || other.verdict === 'pass' ? one : other;
  const violations = [...one.violations, ...other.violations].slice(0, VIOLATIONS_SHOWN);
  return { ...one, detail: `${one.detail}; ${other.detail}`, violations };
}
