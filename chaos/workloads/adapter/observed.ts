/** The checkers of an adapter's data compare operations with each other, so they judge when they have seen all. */
import type { Operation, Readback } from './adapter-lines.ts';
import type { Checker, Finding } from '../../core/checker.ts';
import type { Op, InferOp } from '../../core/history/op.ts';
import { CallTracker } from '../../core/history/call.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../../core/history/events.ts';
import { READBACK, operationOf } from './adapter-lines.ts';

export interface Observed {
  /** in the order of their ends */
  readonly operations: readonly Operation[];
  readonly finals: readonly Readback[];
  readonly measured: readonly InferOp<typeof LAB_EVENTS.measured>['value'][];
  /** when the last fault was healed; null: none was */
  readonly healedAt: number | null;
}

export function observing(check: (observed: Observed) => Finding): Checker['begin'] {
  return (_nodes, share) => {
    const observed = share(Observing);
    return { add: () => undefined, evaluate: () => check(observed) };
  };
}

class Observing implements Observed {
  readonly finals: Readback[] = [];
  readonly measured: Observed['measured'][number][] = [];
  healedAt: number | null = null;
  readonly #calls = new CallTracker();
  readonly #ended: Operation[] = [];

  get operations(): readonly Operation[] {
    this.#ended.push(...this.#calls.close().flatMap((call) => operationOf(call) ?? []));
    return this.#ended;
  }

  add(op: Op): void {
    const operation = operationOf(this.#calls.add(op));
    if (operation !== null) this.#ended.push(operation);
    if (READBACK.is(op)) this.finals.push({ ...op.value, node: op.node, at: op.time });
    if (LAB_EVENTS.measured.is(op)) this.measured.push(op.value);
    if (FAULT_EVENT.is(op) && op.value.phase === 'lifted')
      this.healedAt = Math.max(this.healedAt ?? 0, op.time);
  }
}
