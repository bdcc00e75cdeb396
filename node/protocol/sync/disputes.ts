/**
 * Reports live values that a member claims to have replaced, without signed proof. The values stay. Usually the proof
 * is just still in transit. If the claim persists, the member lies, or this store is a backup from before tombstones
 * were kept. An operator must then investigate.
 */
import type { NodeId } from '../ids.ts';
import type { Step } from '../step.ts';
import { DISPUTE_PATIENCE_MS, KEYS_NAMED, REPORT_EVERY_MS } from './knobs.ts';

export class Disputes {
  readonly #step: Step;
  #since: number | null = null;
  #toldAt = -Infinity;

  constructor(step: Step) {
    this.#step = step;
  }

  /** @param keys of the values, at the end of a session with this member */
  hear(peer: NodeId, keys: readonly string[]): void {
    const { now } = this.#step;
    if (keys.length === 0) {
      this.#since = null;
      return;
    }
    this.#since ??= now;
    if (now - this.#since < DISPUTE_PATIENCE_MS || now - this.#toldAt < REPORT_EVERY_MS) return;
    this.#toldAt = now;
    this.#step.emit({ type: 'disputed', peer, records: keys.length, keys: keys.slice(0, KEYS_NAMED) });
  }
}
