/** Measures how long a target did not serve and how long it took to recover, and judges both by their budgets. */
import { judged, unknown } from '../../checkers/checker.ts';
import type { Finding } from '../../checkers/checker.ts';
import { say } from '../../kernel/messages/message.ts';
import type { Measurement } from '../../nemesis/stage.ts';
import type { Claims } from '../experiment.ts';
import { isService, linesOf } from '../history.ts';
import type { Line } from '../history.ts';

/** The longest time in which no node acknowledged a write or answered the probe. None if the run did not end. */
export function gapsOf(lines: readonly Line[], { availability = false }: Claims): readonly Measurement[] {
  const [steady, end] = linesOf(lines, 'mark');
  if (steady === undefined || end === undefined) return [];
  const served = linesOf(lines, 'operation')
    .filter(
      (operation) => isService(operation) && operation.endedAt > steady.at && operation.endedAt < end.at,
    )
    .map(({ endedAt }) => endedAt);
  let longest = { from: steady.at, ms: 0 };
  let from = steady.at;
  for (const to of [...served.toSorted((a, b) => a - b), end.at]) {
    if (to - from > longest.ms) longest = { from, ms: to - from };
    from = to;
  }
  return [
    { what: say('target.gap'), ...longest, budgetMs: availability === false ? null : availability, round: 0 },
  ];
}

export function recoveriesOf(lines: readonly Line[], { recovery = false }: Claims): readonly Measurement[] {
  // An outage ends the run, so it undoes the recovery from the last fault.
  const undone = linesOf(lines, 'outage').length > 0 ? linesOf(lines, 'fault').at(-1)?.id : null;
  return linesOf(lines, 'fault').map(({ id, liftedAt, recoveredAt }) => ({
    what: say('target.recovered', { id }),
    from: liftedAt,
    ms: recoveredAt === null || id === undone ? Infinity : recoveredAt - liftedAt,
    budgetMs: recovery === false ? null : recovery,
    round: 0,
  }));
}

export function withinBudget(measurements: readonly Measurement[]): Finding {
  if (measurements.length === 0) return unknown(say('budgets.none'));
  const late = measurements.filter(({ ms, budgetMs }) => ms > (budgetMs ?? Infinity));
  const violations = late.map(({ what, from, ms, budgetMs }) => {
    const budget = { what, budgetMs: budgetMs ?? 0 };
    const over =
      ms === Infinity ? say('budgets.never', budget) : say('budgets.over', { ...budget, ms: Math.round(ms) });
    return { what: over, at: from, node: null };
  });
  return judged(
    violations,
    say('budgets.met', { met: measurements.length - late.length, all: measurements.length }),
  );
}
