/** One checker's finding on a made-up history, in English. */
import type { HistoryLine } from '../../../chaos/history/line.ts';
import { english } from '../../../chaos/kernel/messages/message.ts';
import type { Checker, Finding } from '../../../chaos/checkers/checker.ts';

interface Told extends Pick<Finding, 'verdict' | 'numbers'> {
  readonly detail: string;
  readonly violations: readonly {
    readonly text: string;
    readonly at: number | null;
    readonly node: string | null;
  }[];
}

export function judge(
  checker: Checker,
  lines: readonly HistoryLine[],
  nodes: readonly string[] = ['a', 'b', 'c'],
): Told {
  const one = checker.begin(nodes);
  for (const line of lines) one.take(line);
  const { detail, violations, ...rest } = one.verdict();
  return {
    ...rest,
    detail: english(detail),
    violations: violations.map(({ what, at, node }) => ({ text: english(what), at, node })),
  };
}
