/** What must have happened in a history for several checkers to pass. */
import type { Condition } from '../../checkers/checker.ts';
import { say } from '../../kernel/messages/message.ts';
import { isRead, linesOf } from '../history.ts';
import type { Line, Operation } from '../history.ts';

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
  lines: readonly Line[],
  kinds?: readonly Operation['f'][],
): readonly Condition[] {
  const liftedAt = linesOf(lines, 'fault').at(-1)?.liftedAt ?? -Infinity;
  return [...Map.groupBy(linesOf(lines, 'operation'), ({ f }) => f)]
    .filter(([f]) => kinds?.includes(f) ?? true)
    .map(([f, all]) => [
      all.some(({ outcome, invokedAt }) => outcome === 'ok' && invokedAt >= liftedAt),
      say('target.no-late', { f }),
    ]);
}
