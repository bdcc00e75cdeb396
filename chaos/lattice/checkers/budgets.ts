/**
 * Every measured time stays within its limit. In the simulator, the limit is the budget of DESIGN section 8. On real
 * nodes it is generous, because a budget is a p99 on a quiet machine; a miss below the limit is only counted. With
 * strict timing, real nodes must also meet their budgets, over enough samples.
 */
import { judged, sometimes } from '../../checkers/checker.ts';
import type { Checker, Condition, Finding, Checking, Violation } from '../../checkers/checker.ts';
import type { HistoryLine, LineOf } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { limitMs } from '../budgets.ts';

export const budgets: Checker = {
  name: 'budgets',
  claim: say('claim.budgets'),
  begin: () => new Budgets(),
};

/**
 * Strict timing needs this many samples of each time, and allows one miss among them. A node that is exactly at its p99
 * then fails 1.7 % of runs, and one that misses a quarter of its samples fails 98 %.
 */
export const STRICT_SAMPLES = 20;

/** A scenario may name a budget of its own, beyond the limits of the table. Real nodes may take this multiple of it. */
const TOLERANCE = 3;

type Measured = LineOf<'measured'> & { readonly budgetMs: number };

class Budgets implements Checking {
  readonly #measured: Measured[] = [];
  readonly #unmeasured: LineOf<'unmeasured'>[] = [];
  #backend = 'simulated';

  take(line: HistoryLine): void {
    if (line.type === 'run') this.#backend = line.backend;
    if (line.type === 'unmeasured') this.#unmeasured.push(line);
    if (line.type === 'measured' && line.budgetMs !== null)
      this.#measured.push({ ...line, budgetMs: line.budgetMs });
  }

  verdict(): Finding {
    const all = this.#measured;
    const strict = all.filter(({ isStrict }) => isStrict === true && this.#backend !== 'simulated');
    const kinds = [...Map.groupBy(strict, codeOf).values()];
    const tooOften = kinds.flatMap((samples) => {
      const missed = samples.filter(isMissed);
      return missed.length > Math.max(1, samples.length / STRICT_SAMPLES) ? missed : [];
    });
    const late = all.filter((one) => (one.ms ?? Infinity) > this.#limitOf(one) || tooOften.includes(one));
    const met = all.length - all.filter(isMissed).length;
    return sometimes(
      judged(late.map(violation), say('budgets.met', { met, all: all.length })),
      [all.length > 0, say('budgets.none')],
      ...this.#unmeasured.map(({ what, why }): Condition => [
        false,
        say('budgets.unmeasured', { what, why }),
      ]),
      ...kinds.map(({ length: count, 0: first }): Condition => [
        count >= STRICT_SAMPLES,
        say('budgets.few', { what: first?.what ?? '', count, needed: STRICT_SAMPLES }),
      ]),
    );
  }

  #limitOf(measured: Measured): number {
    if (this.#backend === 'simulated') return measured.budgetMs;
    const what = codeOf(measured) === 'measured.recovered' ? 'recovery' : 'failover';
    return Math.max(limitMs(what, this.#backend), TOLERANCE * measured.budgetMs);
  }
}

function codeOf({ what }: Measured): string {
  return typeof what === 'string' ? what : what.code;
}

function isMissed({ ms, budgetMs }: Measured): boolean {
  return (ms ?? Infinity) > budgetMs;
}

function violation({ what, ms, budgetMs, from }: Measured): Violation {
  const late =
    ms === null
      ? say('budgets.never', { what, budgetMs })
      : say('budgets.over', { what, budgetMs, ms: Math.round(ms) });
  return { what: late, at: from, node: null };
}
