/** The checkers of an adapter's data compare operations with each other, so they judge when they have seen all. */
import type { Operation, Readback } from './adapter-lines.ts';
import { Operations } from './adapter-operations.ts';
import type { HistoryLine, LineOf } from '../../core/history/line.ts';
import type { Checker, Finding } from '../../core/checker.ts';

export interface Observed {
  /** in the order of their ends */
  readonly operations: readonly Operation[];
  readonly finals: readonly Readback[];
  readonly measured: readonly LineOf<'measured'>[];
  /** when the last fault was healed; null: none was */
  readonly healedAt: number | null;
}

export function observing(check: (observed: Observed) => Finding): Checker['begin'] {
  return (_nodes, share) => {
    const observed = share(Observing);
    return { take: () => undefined, verdict: () => check(observed) };
  };
}

class Observing implements Observed {
  readonly finals: Readback[] = [];
  readonly measured: LineOf<'measured'>[] = [];
  healedAt: number | null = null;
  readonly #joining = new Operations();
  readonly #ended: Operation[] = [];

  get operations(): readonly Operation[] {
    return [...this.#ended, ...this.#joining.unended()];
  }

  take(line: HistoryLine): void {
    const operation = this.#joining.take(line);
    if (operation !== null) this.#ended.push(operation);
    if (line.type === 'readback') this.finals.push(line);
    if (line.type === 'measured') this.measured.push(line);
    if (line.type === 'fault' && line.phase === 'lifted')
      this.healedAt = Math.max(this.healedAt ?? 0, line.at);
  }
}
