/** Judges how long a target did not serve, and how long it took to recover. Its own budgets apply exactly. */
import { say } from '../../kernel/messages/message.ts';
import { judged, sometimes } from '../checker.ts';
import type { Checker, Finding } from '../checker.ts';
import { succeededLate } from './conditions.ts';
import { observing } from './observed.ts';
import type { Observed } from './observed.ts';

export function availability(budgetMs: number): Checker {
  const begin = observing((observed) => withinBudget(observed, 'target.gap', budgetMs));
  return { name: 'availability', claim: say('claim.serves'), begin };
}

/** After each fault, all nodes serve as before. @param budgetMs null: within the driver's limit */
export function recovery(budgetMs: number | null): Checker {
  const begin = observing((observed) => {
    const finding = withinBudget(observed, 'target.recovered', budgetMs ?? Infinity);
    const has4xx = observed.operations.some(({ f, value }) => f === 'probe' && value === '4xx');
    const detail = has4xx ? say('target.4xx', { detail: finding.detail }) : finding.detail;
    return sometimes({ ...finding, detail }, ...succeededLate(observed));
  });
  return { name: 'recovery', claim: say('claim.recovers'), begin };
}

function withinBudget({ measured }: Observed, code: string, budgetMs: number): Finding {
  const times = measured.filter(({ what }) => typeof what !== 'string' && what.code === code);
  const violations = times.flatMap(({ what, from: at, ms }) => {
    if (ms === null) return { what: say('target.never', { what }), at, node: null };
    return ms > budgetMs
      ? { what: say('budgets.over', { what, ms: Math.round(ms), budgetMs }), at, node: null }
      : [];
  });
  const detail = say('target.in-time', { met: times.length - violations.length, all: times.length });
  return sometimes(judged(violations, detail), [times.length > 0, say('target.unmeasured')]);
}
