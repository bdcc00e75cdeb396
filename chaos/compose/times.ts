/** Judges how long a target did not serve, and how long it took to recover. Its own budgets apply exactly. */
import { LONGEST_GAP, recoveryFrom, getSeriesName } from '../core/history/measures.ts';
import { createFinding, requireCoverage } from '../core/checker.ts';
import type { Checker, Finding } from '../core/checker.ts';
import { succeededLate } from '../workloads/adapter/conditions.ts';
import { observing } from '../workloads/adapter/observed.ts';
import type { Observed } from '../workloads/adapter/observed.ts';

export function availability(budgetMs: number): Checker {
  const begin = observing((observed) => withinBudget(observed, LONGEST_GAP, budgetMs));
  return { name: 'availability', category: 'timing', claim: 'no outage is longer than its budget', begin };
}

/** After each fault, all nodes serve as before. @param budgetMs null: within the lab's limit */
export function recovery(budgetMs: number | null): Checker {
  const begin = observing((observed) => {
    const finding = withinBudget(observed, recoveryFrom(0), budgetMs ?? Infinity);
    const has4xx = observed.operations.some(({ f, value }) => f === 'probe' && value === '4xx');
    const detail = has4xx
      ? `${finding.detail}; warning: the steady probe got 4xx even before the faults; ask for a page that works`
      : finding.detail;
    return requireCoverage({ ...finding, detail }, ...succeededLate(observed));
  });
  return {
    name: 'recovery',
    category: 'timing',
    claim: 'after each fault, all nodes serve as before in time',
    begin,
  };
}

function withinBudget({ measured }: Observed, name: string, budgetMs: number): Finding {
  const times = measured.filter(({ what }) => getSeriesName(what) === getSeriesName(name));
  const violations = times.flatMap(({ what, from: at, ms }) => {
    if (ms === null) return { what: `${what}: never`, at, node: null };
    return ms > budgetMs
      ? { what: `${what}: ${Math.round(ms)} ms, budget ${budgetMs} ms`, at, node: null }
      : [];
  });
  const detail = `${times.length - violations.length} of ${times.length} in time`;
  return requireCoverage(createFinding(violations, detail), [times.length > 0, 'nothing was measured']);
}
