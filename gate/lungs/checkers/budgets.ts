/**
 * Every measured time stays within its limit. In the simulator, the limit is the budget of DESIGN section 8. On real
 * nodes it is three times that, on the unstarved clock; a miss below the limit is only counted. With
 * strict timing, real nodes must also meet their budgets, over enough samples.
 */
import { createFinding, LAB_EVENTS, getSeriesName, requireCoverage } from 'aethel-chaos/plugin';
import type {
  Checker,
  CheckerState,
  CoverageCondition,
  Finding,
  Op,
  InferOp,
  Violation,
} from 'aethel-chaos/plugin';
import { RECOVERY_MEASUREMENT } from '../../budgets.ts';
import { Reachability } from '../../reachability.ts';
import { UnstarvedClock } from '../../unstarved-clock.ts';

export const budgets: Checker = {
  name: 'budgets',
  claim: 'no time is far beyond its budget',
  begin: (nodes, share) => new Budgets(nodes, share(Reachability)),
};

/**
 * Strict timing needs this many samples of each time, and allows one miss among them. A node that is exactly at its p99
 * then fails 1.7 % of runs, and one that misses a quarter of its samples fails 98 %.
 */
export const STRICT_SAMPLES = 20;

type Measured = InferOp<typeof LAB_EVENTS.measured>['value'] & {
  readonly budgetMs: number;
  readonly at: number;
};

class Budgets implements CheckerState {
  readonly #measured: Measured[] = [];
  readonly #unmeasured: InferOp<typeof LAB_EVENTS.unmeasured>['value'][] = [];
  readonly #clock = new UnstarvedClock();
  readonly #nodes: readonly string[];
  readonly #reachability: Reachability;

  constructor(nodes: readonly string[], reachability: Reachability) {
    this.#nodes = nodes;
    this.#reachability = reachability;
  }

  add(op: Op): void {
    this.#clock.add(op);
    if (LAB_EVENTS.unmeasured.is(op)) this.#unmeasured.push(op.value);
    if (LAB_EVENTS.measured.is(op) && op.value.budgetMs !== null)
      this.#measured.push({ ...op.value, budgetMs: op.value.budgetMs, at: op.time });
  }

  evaluate(): Finding {
    const all = this.#measured;
    const strict = all.filter(({ isStrict }) => isStrict === true && !this.#reachability.isSimulated);
    const kinds = [...Map.groupBy(strict, ({ what }) => getSeriesName(what)).values()];
    const tooOften = kinds.flatMap((samples) => {
      const missed = samples.filter(isMissed);
      return missed.length > Math.max(1, samples.length / STRICT_SAMPLES) ? missed : [];
    });
    const late = all.filter((one) => this.#isLate(one) || tooOften.includes(one));
    const met = all.length - all.filter(isMissed).length;
    const finding = requireCoverage(
      createFinding(late.map(violation), `${met} of ${all.length} budgets met`),
      [all.length > 0, 'nothing with a budget was measured'],
      ...this.#unmeasured.map(({ what, why }): CoverageCondition => [
        false,
        `not measured: ${what} (${why})`,
      ]),
      ...kinds.map(({ length: count, 0: first }): CoverageCondition => [
        count >= STRICT_SAMPLES,
        `${first?.what ?? ''}: ${count} samples, and strict timing needs ${STRICT_SAMPLES}`,
      ]),
    );
    return this.#clock.annotateFinding(finding);
  }

  #isLate({ what, from, ms, budgetMs, at }: Measured): boolean {
    const reachability = this.#reachability;
    if (reachability.isSimulated) return (ms ?? Infinity) > budgetMs;
    if (ms === null)
      return this.#clock.exceedsLimit(from, at, budgetMs) || !this.#clock.isTooStarved(from, at);
    const dampings =
      what === RECOVERY_MEASUREMENT
        ? this.#nodes.map((node) => reachability.computeExtraFailbackDelayMs(node, from))
        : [];
    return this.#clock.exceedsLimit(
      from,
      from + ms,
      reachability.computeLimitMs(budgetMs) + Math.max(0, ...dampings),
    );
  }
}

function isMissed({ ms, budgetMs }: Measured): boolean {
  return (ms ?? Infinity) > budgetMs;
}

function violation({ what, ms, budgetMs, from }: Measured): Violation {
  const late =
    ms === null
      ? `${what}: never, budget ${budgetMs} ms`
      : `${what}: ${Math.round(ms)} ms, budget ${budgetMs} ms`;
  return { what: late, at: from, node: null };
}
