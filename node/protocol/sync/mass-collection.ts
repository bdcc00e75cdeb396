/**
 * Detects that this node or one of its peers is garbage-collecting many tombstones (the records of deletes).
 *
 * Each node collects at its own speed, so their Merkle roots differ until both have finished. A comparison of the
 * Merkle tries would list and send tombstones that are about to be removed. The reconciler therefore uses only version
 * vectors while a mass collection is in progress.
 */
import type { Replica } from '../state/replica.ts';
import {
  MAX_MASS_COLLECTION_WAIT_MS,
  MASS_COLLECTION_WAIT_MS,
  MIN_MASS_COLLECTION_RECORDS,
} from './options.ts';

type RecordCounts = Pick<Replica, 'countRecords' | 'tombstoneCount'>;

/**
 * A drop in the record count starts a new collection only after this long without drops. The gap leaves enough time for
 * a session between two collections.
 */
const MIN_GAP_BETWEEN_COLLECTIONS_MS = 3 * MASS_COLLECTION_WAIT_MS;

/** Watches for large drops in the record counts of this node and one peer. Times are on the monotonic clock. */
export class MassCollectionDetector {
  #localRecordCount = 0;
  #peerRecordCount = 0;
  #collectionStartedAt = -Infinity;
  #lastDropAt = -Infinity;

  /** Call this whenever the peer reports how many records it has. */
  onPeerRecordCount(peerRecordCount: number, replica: RecordCounts, now: number): void {
    this.#observeLocalCount(replica, now);

    // If this node has not had many tombstones, the peer has lost records rather than collected them, and needs them
    // back at once.
    const hadManyTombstones =
      replica.tombstoneCount >= MIN_MASS_COLLECTION_RECORDS ||
      now - this.#lastDropAt < MASS_COLLECTION_WAIT_MS;
    if (hadManyTombstones) this.#recordDropIfLarge(this.#peerRecordCount - peerRecordCount, now);
    this.#peerRecordCount = peerRecordCount;
  }

  /** Whether either node is collecting. A collection that lasts longer than the limit is ignored. */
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
