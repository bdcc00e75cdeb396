/**
 * Collects the operations of the chaos lab's built-in clients from a run's history, which is the log of everything that
 * happened in the run.
 *
 * The checkers for these clients need all operations at once. They therefore share one collector, and evaluate its
 * observations at the end of the run.
 */
import type { AdapterOperation, Readback } from './operations.ts';
import type { Checker, Finding } from '../../core/checker.ts';
import type { Op, InferOp } from '../../core/history/op.ts';
import { CallTracker } from '../../core/history/call.ts';
import type { Call } from '../../core/history/call.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../../core/history/events.ts';
import { READBACK_EVENT, toAdapterOperation } from './operations.ts';

export interface Observations {
  /** The clients' operations in the order in which they ended. Operations that never ended come last. */
  readonly operations: readonly AdapterOperation[];
  /** The data that each node returned at the end of the run. */
  readonly readbacks: readonly Readback[];
  /** The durations that the lab has measured, such as the time of a recovery. */
  readonly measurements: readonly InferOp<typeof LAB_EVENTS.measured>['value'][];
  /** When the last fault was healed, or null if no fault was healed. */
  readonly lastHealedAt: number | null;
}

/**
 * Adapts `check` to the `Checker` interface, and returns the checker's `begin` function. `check` is called once, with
 * the observations of the whole run.
 */
export function deferCheck(check: (observations: Observations) => Finding): Checker['begin'] {
  return (_nodes, getSharedState) => {
    // `getSharedState` gives every checker the same collector. The lab passes the history's entries directly to that
    // collector, so the checker's own `add` has nothing to do.
    const collector = getSharedState(ObservationCollector);
    return { add: () => undefined, evaluate: () => check(collector) };
  };
}

class ObservationCollector implements Observations {
  readonly readbacks: Readback[] = [];
  readonly measurements: InferOp<typeof LAB_EVENTS.measured>['value'][] = [];
  lastHealedAt: number | null = null;
  /** Pairs the history's entries for the start and the end of each call. */
  readonly #tracker = new CallTracker();
  readonly #operations: AdapterOperation[] = [];

  /** Read this property only at the end of the run. Reading it ends all unfinished calls with an unknown outcome. */
  get operations(): readonly AdapterOperation[] {
    const unfinishedCalls = this.#tracker.close();
    for (const call of unfinishedCalls) this.#addCall(call);
    return this.#operations;
  }

  /** Takes the next entry of the history. */
  add(op: Op): void {
    const completedCall = this.#tracker.add(op);
    if (completedCall !== null) this.#addCall(completedCall);

    if (READBACK_EVENT.is(op)) this.readbacks.push({ ...op.value, node: op.node, at: op.time });
    if (LAB_EVENTS.measured.is(op)) this.measurements.push(op.value);

    // `lifted` is the history's name for the moment at which a fault has been healed.
    const isFaultHealed = FAULT_EVENT.is(op) && op.value.phase === 'lifted';
    if (isFaultHealed) this.lastHealedAt = Math.max(this.lastHealedAt ?? 0, op.time);
  }

  /** Stores the call if a built-in client has made it, and ignores any other call. */
  #addCall(call: Call): void {
    const operation = toAdapterOperation(call);
    if (operation !== null) this.#operations.push(operation);
  }
}
