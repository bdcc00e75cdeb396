/**
 * Values that live here although a member says that it has replaced them, and nothing signed shows that. They stay. In
 * most cases the proof is only under way. If the member still says so later, it lies, or this store is a backup from
 * before tombstones were kept: somebody must look.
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
