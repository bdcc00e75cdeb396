/**
 * Decides whether there is proof that a record was replaced. The replica (replica.ts) and the synchronisation with
 * other members use this check. A member's unsigned claim is never a reason to refuse or drop a value (ADR 36). Only
 * two kinds of signed record count as proof:
 *
 * - A live record, which is a record that nothing has replaced yet.
 * - A collected tombstone. A tombstone is the record of a delete, and has the value null. A collected tombstone was
 *   removed from the replicated state, but this node keeps it until it is old enough to be forgotten
 *   (collected-tombstones.ts).
 *
 * After a tombstone has been forgotten, this node still knows that it once had the deleted value. It then signs a new
 * tombstone for whoever offers that value (see `drainUnprovenValues`).
 *
 * A record is identified by its dot (its author and sequence number). This file uses these terms:
 *
 * - A record *claims to replace* the dots that are listed in its context.
 * - A record is *covered* by a record that claims to replace it and has a greater timestamp.
 * - A record is *superseded* under a weaker condition, which needs no greater timestamp (see `isSuperseded`).
 * - A tombstone *hides* a live value if the key would have that value without the tombstone.
 */
import type { RecordId } from '../ids.ts';
import { isTooFarAhead } from './clock.ts';
import { MAX_TOMBSTONE_CONTEXT_RANGES } from './options.ts';
import type { LiveRecords } from './live-records.ts';
import { compareRecords, hidesValue, isCovered, claimsToReplace } from './merge.ts';
import type { SignedRecord } from './record.ts';
import { isReserved } from './reserved.ts';
import type { VersionVector } from './version-vector.ts';

/** What a replica knows about the deletes whose tombstones it has forgotten. */
export interface ReplicaHistory {
  /** The dots of all records that the replica has merged. A signed record has replaced each one that is not live. */
  readonly vector: VersionVector;
  /** The timestamp of the newest forgotten tombstone, in ms since the epoch. It is 0 if none was forgotten. */
  readonly newestForgottenWallMs: number;
}

/** Checks whether records were replaced, and makes collected tombstones live again when a member needs them. */
export class ReplacementChecker {
  readonly #live: LiveRecords;
  readonly #seenDots: Pick<VersionVector, 'add' | 'has'>;
  readonly #revivedTombstones: SignedRecord[] = [];
  readonly #unprovenValues = new Map<RecordId, SignedRecord>();

  /** @param seenDots The dots of all records that this node has ever merged. */
  constructor(live: LiveRecords, seenDots: Pick<VersionVector, 'add' | 'has'>) {
    this.#live = live;
    this.#seenDots = seenDots;
  }

  /**
   * Returns whether a received record, which is not live on this node, was replaced. This method handles the cases that
   * `mergeKey` (merge.ts) cannot detect from the key's live records alone.
   *
   * The check can make a collected tombstone live again (see `drainRevived`), in two cases:
   *
   * - The tombstone replaces the record. The record's sender evidently lacks the tombstone, and must receive it.
   * - The received record is the collected tombstone itself, and it hides a live value. It was collected too early.
   *
   * @param hasDuplicateDot Whether another live record has the same dot. If so, having seen the dot does not mean that
   *   this node has seen this record.
   */
  checkIfReplaced(record: SignedRecord, hasDuplicateDot: boolean): boolean {
    const { collectedTombstones, records } = this.#live;
    const wasSeenBefore = !hasDuplicateDot && this.#seenDots.has(record.dot);
    if (!wasSeenBefore && collectedTombstones.count === 0) return false;

    // For a record that was seen before, the weaker condition is enough, because its timestamp may come from a wrong
    // clock. `getLiveRecordsOrStubs` returns the live records without loading large values.
    if (wasSeenBefore && isSuperseded(record, records.getLiveRecordsOrStubs(record.key))) return true;

    const tombstone = this.#findCollectedProof(record, wasSeenBefore);
    if (tombstone === undefined) {
      // There is no proof now, but this node may have forgotten the tombstone that was the proof. A record that was
      // seen before and is old enough therefore counts as replaced, unless it is a tombstone that hides a live value.
      const wasReplaced =
        wasSeenBefore && this.#predatesForgottenTombstone(record) && !this.#hidesLiveValue(record);
      // Only its owner could sign a tombstone for a reserved key.
      const isClientValue = record.value !== null && !isReserved(record.key);
      if (wasReplaced && isClientValue) this.#unprovenValues.set(record.id, record);
      return wasReplaced;
    }

    const isTombstoneItself = tombstone.id === record.id;
    // A tombstone that was fetched as collected is not in the vector yet, and its sender would keep sending it.
    if (isTombstoneItself) this.#seenDots.add(record.dot);
    if (isTombstoneItself && !this.#hidesLiveValue(record)) return true;

    this.#restoreTombstone(tombstone);
    this.#revivedTombstones.push(tombstone);
    return true;
  }

  /** Finds a collected tombstone that replaces the record, or that is the record itself. */
  #findCollectedProof(record: SignedRecord, wasSeenBefore: boolean): SignedRecord | undefined {
    return this.#live.collectedTombstones.getByKey(record.key).find((tombstone) => {
      if (tombstone.id === record.id || isCovered(record, tombstone)) return true;
      return wasSeenBefore && claimsToReplace(tombstone, record);
    });
  }

  /** Returns whether this node has forgotten a collected tombstone that is at least as new as the record. */
  #predatesForgottenTombstone(record: SignedRecord): boolean {
    const { newestForgottenWallMs } = this.#live.collectedTombstones;
    // The time is 0 if no tombstone has been forgotten yet.
    return newestForgottenWallMs > 0 && record.stamp.wallMs <= newestForgottenWallMs;
  }

  /**
   * Makes the record live again if it is a collected tombstone that no live record replaces.
   *
   * @returns Whether the record was made live.
   */
  revive({ id, key }: SignedRecord): boolean {
    const tombstone = this.#live.collectedTombstones.getByKey(key).find((candidate) => candidate.id === id);
    if (tombstone === undefined || this.#isCoveredByLiveRecord(tombstone)) return false;

    this.#restoreTombstone(tombstone);
    return true;
  }

  /**
   * Makes a collected tombstone live again if it wins against all live records of its key. Call this after a merge.
   * A value that was written concurrently with a delete then loses, however late it arrives.
   *
   * A node that lacks the tombstone may also write the key after the delete, with a clock that is a little behind. The
   * value must therefore replace something that the tombstone replaces, or be older than any skew can explain.
   *
   * @param maxLeadMs How far a clock may be from the median of all clocks.
   */
  reviveWinningTombstone(merged: SignedRecord, wallMs: number, maxLeadMs: number): void {
    const { key } = merged;
    const [tombstone] = this.#live.collectedTombstones.getByKey(key);
    // A tombstone from a clock that was far ahead must not hide later writes.
    if (tombstone === undefined || isTooFarAhead(tombstone.stamp, wallMs, maxLeadMs)) return;

    const isClearlyOlder = tombstone.stamp.wallMs - merged.stamp.wallMs > 2 * maxLeadMs;
    if (!isClearlyOlder && !doContextsOverlap(merged, tombstone)) return;

    const winsAgainstAll = this.#live.records
      .getLiveRecordsOrStubs(key)
      .every((record) => compareRecords(tombstone, record) > 0 && !claimsToReplace(record, tombstone));
    if (!winsAgainstAll || !this.#hidesLiveValue(tombstone)) return;

    this.#restoreTombstone(tombstone);
    this.#revivedTombstones.push(tombstone);
  }

  /**
   * Handles a received record that does not become live because it is already covered. Always returns `covered`, which
   * the caller passes on as the outcome of the merge.
   *
   * A covered tombstone must still delete the values that it claims to replace. Otherwise a malicious member could sign
   * a record that replaces the tombstone but not the deleted value. The value would then stay on this node, while the
   * members that have collected the tombstone refuse the value.
   */
  handleCoveredRecord(record: SignedRecord): 'covered' {
    const isTombstone = record.value === null;
    if (isTombstone && this.#isCoveredByLiveRecord(record)) return this.#live.removeRecordsReplacedBy(record);
    return 'covered';
  }

  /** Returns the tombstones that merges have made live again since the last call. */
  drainRevived(): readonly SignedRecord[] {
    // Returning the empty list itself avoids an allocation in the usual case.
    if (this.#revivedTombstones.length === 0) return this.#revivedTombstones;
    return this.#revivedTombstones.splice(0);
  }

  /**
   * Returns the values that `checkIfReplaced` has refused since the last call although their tombstones are forgotten.
   * Their sender keeps them until it receives a signed record that replaces them.
   */
  drainUnprovenValues(): readonly SignedRecord[] {
    const values = [...this.#unprovenValues.values()];
    this.#unprovenValues.clear();
    return values;
  }

  /**
   * Handles a member's claim that this live record was replaced.
   *
   * A tombstone that hides no value is collected without proof. That is safe, because a collected tombstone is still
   * kept. Any other record is dropped only if a live record supersedes it.
   *
   * @returns Whether the record is no longer live.
   */
  handleReplacementClaim(id: RecordId): boolean {
    const { records } = this.#live;
    const record = records.findRecord(id);
    if (record === null) return true;

    const isCollectable = record.value === null && !this.#hidesLiveValue(record);
    const canDrop = isCollectable || isSuperseded(record, records.getLiveRecordsOrStubs(record.key));
    // mutation point: drop-replaced
    if (canDrop) this.#live.pruneReplaced(record);
    return canDrop;
  }

  /**
   * Lists the records that a local write of the key replaces. These are the key's live records, and its collected
   * tombstones except for those whose context is too long to be copied into the new record.
   */
  listRecordsToReplace(key: string, liveRecords: readonly SignedRecord[]): readonly SignedRecord[] {
    const tombstones = this.#live.collectedTombstones.getByKey(key);
    if (tombstones.length === 0) return liveRecords;

    const tombstonesToReplace = tombstones.filter(
      ({ context }) => context.length <= MAX_TOMBSTONE_CONTEXT_RANGES,
    );
    return [...liveRecords, ...tombstonesToReplace];
  }

  #isCoveredByLiveRecord(record: SignedRecord): boolean {
    const liveRecords = this.#live.records.getLiveRecordsOrStubs(record.key);
    return liveRecords.some((liveRecord) => isCovered(record, liveRecord));
  }

  #restoreTombstone(tombstone: SignedRecord): void {
    this.#live.restoreTombstone(tombstone);
    // The tombstone's dot may have been forgotten while the tombstone was not live (dead-ranges.ts).
    this.#seenDots.add(tombstone.dot);
  }

  #hidesLiveValue(record: SignedRecord): boolean {
    return record.value === null && hidesValue(record, this.#live.records.getLiveRecordsOrStubs(record.key));
  }
}

function doContextsOverlap(first: SignedRecord, second: SignedRecord): boolean {
  return first.context.some((a) =>
    second.context.some(
      (b) => a.author === b.author && (a.after ?? 0) < b.sequence && (b.after ?? 0) < a.sequence,
    ),
  );
}

/**
 * Returns whether one of the live records (the successor) replaces this record. A successor that covers the record
 * always does.
 *
 * A successor without a greater timestamp must meet a further condition: it must also claim to replace every live
 * record that this record claims to replace. An honest author's record always does so. Without the condition, a
 * malicious member could sign records that replace each other in a cycle. Members that hold different records of the
 * cycle would then never agree.
 */
function isSuperseded(record: SignedRecord, liveRecords: readonly SignedRecord[]): boolean {
  return liveRecords.some((successor) => {
    if (isCovered(record, successor)) return true;
    if (!claimsToReplace(successor, record)) return false;
    return liveRecords.every((other) => !claimsToReplace(record, other) || claimsToReplace(successor, other));
  });
}
