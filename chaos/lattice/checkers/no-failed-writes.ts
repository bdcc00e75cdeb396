/** Every write of a client succeeds, on every node. For scenarios that must not disturb anybody. */
import type { HistoryLine } from '../../history/line.ts';
import { say } from '../../kernel/messages/message.ts';
import { judged, unknown } from '../../checkers/checker.ts';
import type { Checker, Finding, Judge, Violation } from '../../checkers/checker.ts';

export const noFailedWrites: Checker = {
  name: 'no-failed-writes',
  claim: say('claim.no-failed-writes'),
  begin: () => new NoFailedWrites(),
};

const WRITES_MIN = 10;

class NoFailedWrites implements Judge {
  /** node by operation */
  readonly #underWay = new Map<number, string>();
  readonly #failed: Violation[] = [];
  #succeeded = 0;

  take(line: HistoryLine): void {
    if (line.type === 'invoke') {
      if (line.f === 'write' || line.f === 'batch') this.#underWay.set(line.op, line.node);
      return;
    }
    if (line.type !== 'ok' && line.type !== 'fail' && line.type !== 'info') return;
    const node = this.#underWay.get(line.op);
    if (node === undefined) return;
    this.#underWay.delete(line.op);
    if (line.type === 'ok') this.#succeeded += 1;
    else
      this.#failed.push({
        what: say('no-failed-writes.failed', { node, reason: line.reason }),
        at: line.at,
        node,
      });
  }

  verdict(): Finding {
    const detail = say('no-failed-writes.succeeded', { count: this.#succeeded });
    return this.#succeeded < WRITES_MIN && this.#failed.length === 0
      ? unknown(detail)
      : judged(this.#failed, detail);
  }
}
