/**
 * Every time stays within its limit. A budget of DESIGN section 8 is a p99 on a quiet machine, and a run has only a few
 * samples. So the limit may be a multiple of the budget; a miss below it is counted, but fails nothing. Something that
 * never happened fails; something that could not be measured, or was late on an overloaded machine, leaves it open.
 */
import type { HistoryLine, LineOf } from '../history/line.ts';
import { say } from '../kernel/messages/message.ts';
import { unknown } from './checker.ts';
import type { Checker, Finding, Judge, Violation } from './checker.ts';
import { Stalls } from './stalls.ts';

export const budgets: Checker = {
  name: 'budgets',
  claim: say('claim.budgets'),
  begin: () => new Budgets(),
};

type Measured = LineOf<'measured'>;

class Budgets implements Judge {
  readonly #measured: (Measured & { readonly budgetMs: number })[] = [];
  readonly #unmeasured: LineOf<'unmeasured'>[] = [];
  readonly #stalls = new Stalls();

  take(line: HistoryLine): void {
    this.#stalls.take(line);
    if (line.type === 'unmeasured') this.#unmeasured.push(line);
    if (line.type === 'measured' && line.budgetMs !== null)
      this.#measured.push({ ...line, budgetMs: line.budgetMs });
  }

  verdict(): Finding {
    if (this.#measured.length === 0) return unknown(say('budgets.none'));
    const missed = this.#measured.filter(({ ms, budgetMs }) => ms === null || ms > budgetMs);
    const beyond = missed.filter((one) => one.ms === null || one.ms > limitOf(one));
    const lates = beyond.map((one) => ({
      violation: violation(one),
      from: one.from,
      to: one.ms === null ? one.at : one.from + one.ms,
      limitMs: limitOf(one),
    }));
    const finding = this.#stalls.judge(
      [],
      lates,
      say('budgets.met', { met: this.#measured.length - missed.length, all: this.#measured.length }),
      {
        lag_ms_max: this.#stalls.lagMsMax,
      },
    );
    if (finding.verdict !== 'pass' || this.#unmeasured.length === 0) return finding;
    const what = this.#unmeasured.map((one) =>
      say('budgets.unmeasured-one', { what: one.what, why: one.why }),
    );
    const detail = say('budgets.unmeasured', { detail: finding.detail, what });
    return { ...finding, verdict: 'unknown', detail };
  }
}

function limitOf({ budgetMs, tolerance = 1 }: Measured): number {
  return (budgetMs ?? 0) * tolerance;
}

function violation({ what, ms, budgetMs, from }: Measured): Violation {
  const budget = { what, budgetMs: budgetMs ?? 0 };
  const late =
    ms === null ? say('budgets.never', budget) : say('budgets.over', { ...budget, ms: Math.round(ms) });
  return { what: late, at: from, node: null };
}
