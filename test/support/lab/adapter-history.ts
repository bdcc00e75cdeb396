/** Histories of a target file's clients, for tests of its checkers. */
import { adapterCheckersOf } from '../../../chaos/workloads/adapter/index.ts';
import type { CheckResult } from '../../../chaos/core/checker.ts';
import { CheckerSet } from '../../../chaos/core/checker.ts';
import type { Operation } from '../../../chaos/workloads/adapter/adapter-lines.ts';
import { endLine, invokeLine } from '../../../chaos/workloads/adapter/adapter-operations.ts';
import { HistoryLine } from '../../../chaos/core/history/line.ts';
import type { Claims } from '../../../chaos/core/history/properties.ts';

/** @param happened each operation stands for its two lines */
export function checked(
  claims: Claims,
  happened: readonly (HistoryLine | Operation)[],
): readonly CheckResult[] {
  const checking = new CheckerSet(adapterCheckersOf(claims), []);
  for (const [i, one] of happened.entries()) {
    const lines =
      'type' in one
        ? [one]
        : [
            { ...invokeLine(i + 1, one), at: one.invokedAt },
            { ...endLine(i + 1, one, one), at: one.endedAt },
          ];
    for (const line of lines) checking.take(HistoryLine.parse(line));
  }
  return checking.verdicts();
}
