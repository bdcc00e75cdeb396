/**
 * Every measured time stays within its limit. In the simulator, the limit is the budget of DESIGN section 8. On real
 * nodes it is generous, because a budget is a p99 on a quiet machine; a miss below the limit is only counted. With
 * strict timing, real nodes must also meet their budgets, over enough samples.
 */
import { judged, LAB, seriesOf, sometimes } from '../../../plugin.ts';
import type { Checker, Checking, Condition, Finding, Op, OpOf, Violation } from '../../../plugin.ts';
import { limitMs, RECOVERY } from '../../budgets.ts';

export const budgets: Checker = {
  name: 'budgets',
  claim: 'no time is far beyond its budget',
  begin: () => new Budgets(),
};

/**
 * Strict timing needs this many samples of each time, and allows one miss among them. A node that is exactly at its p99
 * then fails 1.7 % of runs, and one that misses a quarter of its samples fails 98 %.
 */
export const STRICT_SAMPLES = 20;

/** A scenario may name a budget of its own, beyond the limits of the table. Real nodes may take this multiple of it. */
const TOLERANCE = 3;

type Measured = OpOf<typeof LAB.measured>['value'] & { readonly budgetMs: number };

class Budgets implements Checking {
  readonly #measured: Measured[] = [];
  readonly #unmeasured: OpOf<typeof LAB.unmeasured>['value'][] = [];
  #backend = 'simulated';

  add(op: Op): void {
    if (LAB.run.is(op)) this.#backend = op.value.backend;
    if (LAB.unmeasured.is(op)) this.#unmeasured.push(op.value);
    if (LAB.measured.is(op) && op.value.budgetMs !== null)
      this.#measured.push({ ...op.value, budgetMs: op.value.budgetMs });
  }

  verdict(): Finding {
    const all = this.#measured;
    const strict = all.filter(({ isStrict }) => isStrict === true && this.#backend !== 'simulated');
    const kinds = [...Map.groupBy(strict, ({ what }) => seriesOf(what)).values()];
    const tooOften = kinds.flatMap((samples) => {
      const missed = samples.filter(isMissed);
      return missed.length > Math.max(1, samples.length / STRICT_SAMPLES) ? missed : [];
    });
    const late = all.filter((one) => (one.ms ?? Infinity) > this.#limitOf(one) || tooOften.includes(one));
    const met = all.length - all.filter(isMissed).length;
    return sometimes(
      judged(late.map(violation), `${met} of ${all.length} budgets met`),
      [all.length > 0, 'nothing with a budget was measured'],
      ...this.#unmeasured.map(({ what, why }): Condition => [false, `not measured: ${what} (${why})`]),
      ...kinds.map(({ length: count, 0: first }): Condition => [
        count >= STRICT_SAMPLES,
        `${first?.what ?? ''}: ${count} samples, and strict timing needs ${STRICT_SAMPLES}`,
      ]),
    );
  }

  #limitOf(measured: Measured): number {
    if (this.#backend === 'simulated') return measured.budgetMs;
    const what = measured.what === RECOVERY ? 'recovery' : 'failover';
    return Math.max(limitMs(what, this.#backend), TOLERANCE * measured.budgetMs);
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
