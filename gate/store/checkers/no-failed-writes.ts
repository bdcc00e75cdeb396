/**
 * Every write of a client succeeds, on every node. For scenarios that must not disturb anybody. Refusals that the model
 * judges do not count, nor writes that need other members, nor those of other callers who lack the right.
 */
import { CallTracker, createFinding, createUnknownFinding } from 'aethel-chaos/plugin';
import type { Checker, CheckerState, Finding, Op, Violation } from 'aethel-chaos/plugin';
import { writesOf } from '../writes.ts';

export const noFailedWrites: Checker = {
  name: 'no-failed-writes',
  claim: 'no write fails',
  begin: () => new NoFailedWrites(),
};

const WRITES_MIN = 10;

class NoFailedWrites implements CheckerState {
  readonly #calls = new CallTracker();
  readonly #failed: Violation[] = [];
  #succeeded = 0;

  add(op: Op): void {
    const [write] = writesOf(this.#calls.add(op));
    if (write === undefined) return;
    const { node, outcome, call } = write;
    const refusals = [404, 412, ...(call.caller === undefined ? [] : [401, 403])];
    if (outcome === 'ok') this.#succeeded += 1;
    else if (call.w === undefined && !refusals.includes(call.status ?? 0))
      this.#failed.push({
        what: `a write on ${node} failed: ${op.error ?? ''}`,
        at: op.time,
        node,
      });
  }

  evaluate(): Finding {
    const detail = `${this.#succeeded} writes succeeded`;
    return this.#succeeded < WRITES_MIN && this.#failed.length === 0
      ? createUnknownFinding(detail)
      : createFinding(this.#failed, detail);
  }
}
