/**
 * Detects that this node or one of its peers is garbage-collecting many tombstones (the records of deletes).
 *
 * Each node collects at its own speed, so the hashes of their states differ until both have finished. Normally the
 * reconciler (reconciler.ts) would then compare their Merkle tries to repair the difference. That comparison would list
 * and send tombstones that are about to be removed. During a mass collection, the reconciler therefore compares only
 * version vectors, which list the writes that a node has seen.
 */
import type { Replica } from '../state/replica.ts';
import {
  MAX_MASS_COLLECTION_WAIT_MS,
  MASS_COLLECTION_WAIT_MS,
  MIN_MASS_COLLECTION_RECORDS,
} from './options.ts';

type RecordCounts = Pick<Replica, 'countRecords' | 'tombstoneCount'>;

/**
 * A drop in the record count starts a new collection only if there was no drop for this long. A collection ends
 * `MASS_COLLECTION_WAIT_MS` after its last drop, so this longer gap leaves time to compare the tries in between.
 */
const MIN_GAP_BETWEEN_COLLECTIONS_MS = 3 * MASS_COLLECTION_WAIT_MS;

/** Watches for large drops in the record counts of this node and one peer. Times are on the monotonic clock. */
export class MassCollectionDetector {
  #localRecordCount = 0;
  #peerRecordCount = 0;
  // -Infinity means that this has never happened.
  #collectionStartedAt = -Infinity;
  #lastDropAt = -Infinity;

  /** Call this whenever the peer reports how many records it has. */
  onPeerRecordCount(peerRecordCount: number, replica: RecordCounts, now: number): void {
    this.#observeLocalCount(replica, now);

    // A drop in the peer's count can also mean that the peer has lost records, and needs them back at once. It counts
    // as a collection only if this node has many tombstones too, or if there was another drop just before.
    const hadManyTombstones =
      replica.tombstoneCount >= MIN_MASS_COLLECTION_RECORDS ||
      now - this.#lastDropAt < MASS_COLLECTION_WAIT_MS;
    if (hadManyTombstones) this.#recordDropIfLarge(this.#peerRecordCount - peerRecordCount, now);
    this.#peerRecordCount = peerRecordCount;
  }

  /** Whether either node is collecting. A collection no longer counts after `MAX_MASS_COLLECTION_WAIT_MS`. */
  isInProgress(replica: RecordCounts, now: number): boolean {
    this.#observeLocalCount(replica, now);

    const hasRecentDrop = now - this.#lastDropAt < MASS_COLLECTION_WAIT_MS;
    return hasRecentDrop && now - this.#collectionStartedAt < MAX_MASS_COLLECTION_WAIT_MS;
  }

  #observeLocalCount(replica: RecordCounts, now: number): void {
    this.#recordDropIfLarge(this.#localRecordCount - replica.countRecords(), now);
    this.#localRecordCount = replica.countRecords();
  }

  #recordDropIfLarge(removedCount: number, now: number): void {
    if (removedCount < MIN_MASS_COLLECTION_RECORDS) return;

    if (now - this.#lastDropAt >= MIN_GAP_BETWEEN_COLLECTIONS_MS) this.#collectionStartedAt = now;
    this.#lastDropAt = now;
  }
}
