/** What must have happened in a history for several checkers to pass. */
import type { CoverageCondition } from '../../core/checker.ts';
import { isRead } from './adapter-lines.ts';
import type { Operation } from './adapter-lines.ts';
import type { Observed } from './observed.ts';

/** Whether a write was under way together with another operation, and both succeeded. */
export function overlap(operations: readonly Operation[]): boolean {
  const answered = operations.filter(({ outcome }) => outcome === 'ok');
  let [anyEndsAt, writeEndsAt] = [-Infinity, -Infinity];
  return answered
    .toSorted((a, b) => a.invokedAt - b.invokedAt)
    .some((one) => {
      if (one.invokedAt < (isRead(one) ? writeEndsAt : anyEndsAt)) return true;
      anyEndsAt = Math.max(anyEndsAt, one.endedAt);
      if (!isRead(one)) writeEndsAt = Math.max(writeEndsAt, one.endedAt);
      return false;
    });
}

/**
 * Each kind of operation that clients tried has succeeded after the last fault. Earlier ones cannot show what it broke.
 *
 * @param kinds default: all
 */
export function succeededLate(
  observed: Observed,
  kinds?: readonly Operation['f'][],
): readonly CoverageCondition[] {
  const healedAt = observed.healedAt ?? -Infinity;
  return [...Map.groupBy(observed.operations, ({ f }) => f)]
    .filter(([f]) => kinds?.includes(f) ?? true)
    .map(([f, all]) => [
      all.some(({ outcome, invokedAt }) => outcome === 'ok' && invokedAt >= healedAt),
      `no ${f} succeeded after the last fault`,
    ]);
}
