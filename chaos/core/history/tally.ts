/** Counts the faults and the completed client calls in the history of a run, for the summary in its results. */
import { FAULT_EVENT } from './events.ts';
import type { Op } from './op.ts';

export class Tally {
  /** A fault has one event for each of its phases, so faults are counted by their distinct ids. */
  readonly #faultIds = new Set<number>();
  /** How many calls have succeeded (`ok`), have failed (`fail`), or have ended with an unknown outcome (`info`). */
  readonly callCounts = { ok: 0, fail: 0, info: 0 };

  get faultCount(): number {
    return this.#faultIds.size;
  }

  add(op: Op): void {
    if (FAULT_EVENT.is(op)) this.#faultIds.add(op.value.id);

    // Each client has a number as its `process`. A call has two entries: `invoke` at its start, and later its outcome.
    const isClientOperation = typeof op.process === 'number';
    if (isClientOperation && op.type !== 'invoke') this.callCounts[op.type] += 1;
  }
}
