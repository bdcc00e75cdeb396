/**
 * Decides whether there is proof that a record was replaced. Only a signed record is proof: a live one, or a collected
 * tombstone that is still kept (collected-tombstones.ts). A member's claim is never enough to refuse or drop a value
 * (ADR 36).
 */
import type { RecordId } from '../ids.ts';
import { KNOWN_CONTEXT_MAX } from './options.ts';
import type { LiveRecords } from './live-records.ts';
import { hidesValue, isCovered, knows } from './merge.ts';
import type { SignedRecord } from './record.ts';
import type { VersionVector } from './version-vector.ts';

/** Checks claims that a record was replaced, and revives collected tombstones that a member needs. */
export class Evidence {
  readonly #live: LiveRecords;
  readonly #vector: Pick<VersionVector, 'add' | 'has'>;
  #revived: SignedRecord[] = [];

  /** @param vector every dot ever seen here */
  constructor(live: LiveRecords, vector: Pick<VersionVector, 'add' | 'has'>) {
    this.#live = live;
    this.#vector = vector;
  }

  /**
   * Whether a record that is not live here was replaced, in the cases that `mergeKey` cannot see. If the proof is a
   * collected tombstone, that tombstone becomes live again, because the record's sender needs it. So does a collected
   * tombstone that is offered again and hides a live value: it was collected too early.
   *
   * @param isTwin another record with the same dot is live, so the version vector says nothing about this one
   */
  isReplaced(record: SignedRecord, isTwin: boolean): boolean {
    const { collected, records } = this.#live;
    const wasHere = !isTwin && this.#vector.has(record.dot);
    if (!wasHere && collected.count === 0) return false;
    // Stamps are not compared for a record seen before: it may date from a time when clocks were wrong.
    if (wasHere && isOutdated(record, records.beforeChange(record.key))) return true;
    const tombstone = collected
      .of(record.key)
      .find((one) => one.id === record.id || isCovered(record, one) || (wasHere && knows(one, record)));
    if (tombstone === undefined) {
      const isForgotten =
        wasHere && collected.forgottenMs > 0 && record.stamp.wallMs <= collected.forgottenMs;
      return isForgotten && !this.#hidesValue(record);
    }
    if (tombstone.id === record.id && !this.#hidesValue(record)) return true;
    this.#restore(tombstone);
    this.#revived.push(tombstone);
    return true;
  }

  /** Makes this record live again if it is a collected tombstone that nothing replaces. @returns whether it did */
  revive({ id, key }: SignedRecord): boolean {
    const tombstone = this.#live.collected.of(key).find((one) => one.id === id);
    if (tombstone === undefined || this.#isCovered(tombstone)) return false;
    this.#restore(tombstone);
    return true;
  }

  /**
   * A tombstone that a live record replaces still deletes what it names. A liar's record may name the tombstone and not
   * the deleted value, which the members that have collected the tombstone refuse.
   */
  applyCovered(record: SignedRecord): 'covered' {
    return record.value === null && this.#isCovered(record) ? this.#live.passOver(record) : 'covered';
  }

  /** Tombstones that `isReplaced` has revived since the last call. */
  drainRevived(): readonly SignedRecord[] {
    return this.#revived.length === 0 ? this.#revived : this.#revived.splice(0);
  }

  /**
   * Handles a member's claim that it has replaced this live record. A tombstone is collected, which is safe because it
   * is still kept. A value, or a tombstone that hides one, is dropped only if a live record says that it replaces it.
   *
   * @returns whether the record is no longer live
   */
  concede(id: RecordId): boolean {
    const { records } = this.#live;
    const record = records.record(id);
    if (record === null) return true;
    const isCollectable = record.value === null && !this.#hidesValue(record);
    const isShown = isCollectable || isOutdated(record, records.beforeChange(record.key));
    // mutation point: drop-replaced
    if (isShown) this.#live.pruneReplaced(record);
    return isShown;
  }

  /** What a write replaces: the live records, and the collected tombstones except those with an overlong context. */
  withKnown(key: string, live: readonly SignedRecord[]): readonly SignedRecord[] {
    const collected = this.#live.collected.of(key);
    if (collected.length === 0) return live;
    return [...live, ...collected.filter(({ context }) => context.length <= KNOWN_CONTEXT_MAX)];
  }

  #isCovered(record: SignedRecord): boolean {
    return this.#live.records.beforeChange(record.key).some((by) => isCovered(record, by));
  }

  #restore(tombstone: SignedRecord): void {
    this.#live.restore(tombstone);
    // The vector may have forgotten its dot meanwhile (holes.ts).
    this.#vector.add(tombstone.dot);
  }

  #hidesValue(record: SignedRecord): boolean {
    return record.value === null && hidesValue(record, this.#live.records.beforeChange(record.key));
  }
}

/**
 * Whether another live record replaces this one, whatever the stamps. Without a greater stamp, it must also know each
 * live record that this one knows, as a closed context does. Otherwise a liar's records could refuse each other in a
 * circle, and members that hold different ones would never agree.
 */
function isOutdated(record: SignedRecord, live: readonly SignedRecord[]): boolean {
  return live.some(
    (by) =>
      isCovered(record, by) ||
      (knows(by, record) && live.every((one) => !knows(record, one) || knows(by, one))),
  );
}
