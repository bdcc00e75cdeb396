/** Counts the calls of clients by outcome, and counts faults. */
import { FAULT_EVENT } from './events.ts';
import type { Op } from './op.ts';

export class Tally {
  readonly #faults = new Set<number>();
  readonly counts = { ok: 0, fail: 0, info: 0 };

  get faults(): number {
    return this.#faults.size;
  }

  add(op: Op): void {
    if (FAULT_EVENT.is(op)) this.#faults.add(op.value.id);
    if (typeof op.process === 'number' && op.type !== 'invoke') this.counts[op.type] += 1;
  }
}
