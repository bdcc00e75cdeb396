/**
 * Keeps tombstones (the signed records of deletes) after they have been garbage-collected.
 *
 * A collected tombstone is no longer part of the replicated state: the Merkle root does not include it, and it is not
 * sent to other members. It is kept because a backup or a long-absent member may still have the deleted value. If a
 * member offers that value, this node puts the tombstone back into the replicated state. The member then receives the
 * tombstone as signed proof of the delete (ADR 36).
 *
 * If there are too many collected tombstones, in total or for one key, the oldest are forgotten for good.
 */
import type { NodeId, RecordId } from '../ids.ts';
import {
  FORGET_FRACTION,
  MAX_MEAN_TOMBSTONE_BYTES,
  TOMBSTONES_FORGOTTEN_PER_CALL,
  MAX_COLLECTED_TOMBSTONES,
  MAX_COLLECTED_PER_KEY,
} from './options.ts';
import { RecordStore } from './memory/record-store.ts';
import { TombstoneList } from './memory/tombstone-list.ts';
import type { Dot, SignedRecord } from './record.ts';
import { VersionVector } from './version-vector.ts';
import type { StoredRecord } from './write.ts';

const NO_TOMBSTONES: readonly SignedRecord[] = [];

/** A bounded store of collected tombstones. Each has a serial number, which is its position in the store on disk. */
export class CollectedTombstones {
  readonly #hashSecret: Uint8Array;
  readonly #maxCount: number;
  /** The store is created when the first tombstone is added. */
  #store: RecordStore | null = null;
  /** The same tombstones in the order of their serial numbers, which is oldest first. */
  readonly #list = new TombstoneList();
  /** For each author, the highest sequence number of a tombstone that was added. */
  readonly #lastSequenceByAuthor = new Map<NodeId, number>();
  /** The last serial number of the batch of old tombstones that is being forgotten. It is -1 before the first batch. */
  #batchEndSerial = -1;
  /** The timestamp of the newest tombstone that was forgotten, in ms since the epoch. It is 0 if none was forgotten. */
  newestForgottenWallMs = 0;

  /** @param hashSecret A secret of this node, which keeps others from causing collisions in the store's hash tables. */
  constructor(hashSecret: Uint8Array, maxCount: number = MAX_COLLECTED_TOMBSTONES) {
    this.#hashSecret = hashSecret;
    this.#maxCount = maxCount;
  }

  get count(): number {
    return this.#store?.count ?? 0;
  }

  /**
   * Returns the collected tombstones of a key, sorted by `compareRecords` in merge.ts with the winner first. The winner
   * is usually the newest.
   */
  getByKey(key: string): readonly SignedRecord[] {
    if (this.#store === null || this.#store.count === 0) return NO_TOMBSTONES;
    return this.#store.getLiveRecords(key);
  }

  /**
   * Lists up to `maxCount` tombstones, oldest first, each with its serial number.
   *
   * @param afterSerial The serial number after which to begin, or 0 to begin with the oldest tombstone.
   */
  listAfter(afterSerial: number, maxCount: number): readonly StoredRecord[] {
    const tombstones: StoredRecord[] = [];
    for (const listOffset of this.#list.iterateOffsets()) {
      if (tombstones.length === maxCount) break;

      const serial = this.#list.getSerial(listOffset);
      const record = serial > afterSerial ? this.#store?.findRecord(this.#list.getId(listOffset)) : null;
      if (record) tombstones.push({ serial, record });
    }
    return tombstones;
  }

  /**
   * Returns one range of dots for each author, which reaches from the author's first tombstone to its last. Once
   * tombstones have been forgotten, the ranges begin at 1, because there is no room for earlier tombstones.
   */
  computeDotSpan(): VersionVector {
    const span = new VersionVector();
    for (const [author, lastSequence] of this.#lastSequenceByAuthor) {
      const firstSequence = this.#store?.liveDots.findFirstSequence(author, 1, lastSequence) ?? -1;
      if (firstSequence < 0) {
        this.#lastSequenceByAuthor.delete(author);
        continue;
      }

      const from = this.newestForgottenWallMs > 0 ? 1 : firstSequence;
      span.join(VersionVector.fromRange(author, from, lastSequence));
    }
    return span;
  }

  /** Yields those dots of the vector that belong to a collected tombstone, beginning after the cursor. */
  iterateLiveDots(vector: VersionVector, cursor: Dot | null): Iterable<Dot> {
    return this.#store?.liveDots.iterateWithinVector(vector, cursor) ?? [];
  }

  getRecordsByDot(dot: Dot): readonly SignedRecord[] {
    return this.#store?.getRecordsByDot(dot) ?? NO_TOMBSTONES;
  }

  add(serial: number, tombstone: SignedRecord): void {
    this.#store ??= new RecordStore(this.#hashSecret);
    if (this.#store.has(tombstone.id)) return;

    this.#store.put(serial, tombstone);
    this.#list.add(serial, tombstone.stamp.wallMs, tombstone.id);

    const { author, sequence } = tombstone.dot;
    this.#lastSequenceByAuthor.set(author, Math.max(sequence, this.#lastSequenceByAuthor.get(author) ?? 0));
  }

  /** Removes a tombstone and returns its serial number, or returns null if the tombstone is not in this store. */
  remove(id: RecordId): number | null {
    const serial = this.#store?.remove(id) ?? null;
    if (serial !== null) this.#list.remove(serial);
    return serial;
  }

  /** Forgets the oldest tombstones of a key that has too many, and returns their serial numbers. */
  forgetExcessForKey(key: string): readonly number[] {
    const excessTombstones = this.getByKey(key).slice(MAX_COLLECTED_PER_KEY);

    const forgottenSerials: number[] = [];
    for (const tombstone of excessTombstones) {
      const serial = this.remove(tombstone.id);
      if (serial !== null) forgottenSerials.push(serial);
      this.newestForgottenWallMs = Math.max(this.newestForgottenWallMs, tombstone.stamp.wallMs);
    }
    return forgottenSerials;
  }

  /**
   * Forgets old tombstones, and returns their serial numbers.
   *
   * When the store exceeds its limit, the oldest tombstones are chosen as a batch to forget. Forgetting the whole batch
   * at once would take too long, so each call forgets `TOMBSTONES_FORGOTTEN_PER_CALL` of them. A call forgets more only
   * while the store still exceeds its limit.
   */
  forgetOldest(): readonly number[] {
    const store = this.#store;
    if (store === null) return [];

    const forgottenSerials: number[] = [];
    for (const listOffset of this.#list.iterateOffsets()) {
      const serial = this.#list.getSerial(listOffset);
      const isInBatch = serial <= this.#batchEndSerial;
      const continuesBatch = isInBatch && forgottenSerials.length < TOMBSTONES_FORGOTTEN_PER_CALL;
      if (!continuesBatch && !this.#exceedsLimit(store)) break;
      // The store exceeds its limit, and the previous batch is used up, so a new batch begins.
      if (!isInBatch) this.#batchEndSerial = this.#findEndOfNextBatch(store);

      forgottenSerials.push(serial);
      this.newestForgottenWallMs = Math.max(this.newestForgottenWallMs, this.#list.getWallMs(listOffset));
      this.remove(this.#list.getId(listOffset));
    }
    return forgottenSerials;
  }

  /** Returns the serial number up to which tombstones must be forgotten to free `FORGET_FRACTION` of the store. */
  #findEndOfNextBatch({ count }: RecordStore): number {
    const targetCount = Math.floor(Math.min(this.#maxCount, count) * (1 - FORGET_FRACTION));

    let remainingCount = count;
    for (const listOffset of this.#list.iterateOffsets()) {
      remainingCount -= 1;
      if (remainingCount <= targetCount) return this.#list.getSerial(listOffset);
    }
    return this.#batchEndSerial;
  }

  #exceedsLimit({ count, estimatedMemoryBytes }: RecordStore): boolean {
    if (count > this.#maxCount) return true;
    const maxBytes = this.#maxCount * MAX_MEAN_TOMBSTONE_BYTES;
    return count > 0 && estimatedMemoryBytes > maxBytes;
  }
}
