/** One checker's finding on a made-up history. */
import { CheckerSet } from '../../core/checker.ts';
import type { Checker, Finding } from '../../core/checker.ts';
import type { Op } from '../../core/history/op.ts';

interface Told extends Pick<Finding, 'verdict' | 'numbers' | 'promises'> {
  readonly detail: string;
  readonly violations: readonly {
    readonly text: string;
    readonly at: number | null;
    readonly node: string | null;
  }[];
}

export function judge(
  checker: Checker,
  lines: readonly Op[],
  nodes: readonly string[] = ['a', 'b', 'c'],
): Told {
  const checking = new CheckerSet([checker], nodes);
  for (const op of lines) checking.add(op);
  const [finding] = checking.evaluate();
  if (finding === undefined) throw new Error(`${checker.name} gives no result`);
  const { verdict, detail, violations, numbers, promises } = finding;
  return {
    verdict,
    ...(numbers !== undefined && { numbers }),
    ...(promises !== undefined && { promises }),
    detail: detail,
    violations: violations.map(({ what, at, node }) => ({ text: what, at, node })),
  };
}
