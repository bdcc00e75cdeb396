/** Histories of a target file's clients, for tests of its checkers. */
import { adapterCheckersOf } from '../../../chaos/checkers/adapter/index.ts';
import type { CheckResult } from '../../../chaos/checkers/checker.ts';
import { CheckerSet } from '../../../chaos/checkers/checker.ts';
import type { Operation } from '../../../chaos/history/adapter-lines.ts';
import { endLine, invokeLine } from '../../../chaos/history/adapter-operations.ts';
import { HistoryLine } from '../../../chaos/history/line.ts';
import type { Claims } from '../../../chaos/history/properties.ts';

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
