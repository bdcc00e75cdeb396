/**
 * Reports live values that a member claims to have replaced, without signed proof. The values stay. Usually the proof
 * is just still in transit. If the claim persists, the member lies, or this store is a backup from before tombstones
 * were kept. An operator must then investigate.
 */
import type { NodeId, RecordId } from '../ids.ts';
import type { Step } from '../step.ts';
import { DISPUTE_PATIENCE_MS, DISPUTED_MAX, KEYS_NAMED, REPORT_EVERY_MS } from './options.ts';

export interface Disputed {
  readonly id: RecordId;
  readonly key: string;
}

/** Emits `disputed` when a member keeps claiming without proof that a value was replaced. */
export class Disputes {
  readonly #step: Step;
  /** when each record was first disputed. Under steady overwrites, every session disputes some, but never the same */
  #since = new Map<RecordId, number>();
  #toldAt = -Infinity;

  constructor(step: Step) {
    this.#step = step;
  }

  /** @param values at the end of a session with this member */
  record(peer: NodeId, values: readonly Disputed[]): void {
    const { now } = this.#step;
    const before = this.#since;
    const old = values.filter(({ id }) => before.has(id));
    const oldFirst = [...old, ...values.filter(({ id }) => !before.has(id))].slice(0, DISPUTED_MAX);
    this.#since = new Map(oldFirst.map(({ id }) => [id, before.get(id) ?? now]));
    const persists = [...this.#since.values()].some((since) => now - since >= DISPUTE_PATIENCE_MS);
    if (!persists || now - this.#toldAt < REPORT_EVERY_MS) return;
    this.#toldAt = now;
    const keys = [...new Set(oldFirst.map(({ key }) => key))].slice(0, KEYS_NAMED);
    this.#step.emit({ type: 'disputed', peer, records: values.length, keys });
  }
}
