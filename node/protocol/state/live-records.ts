/**
 * Holds the live records of the replica, which are the records that nothing has replaced. The replica (replica.ts)
 * decides which records are live. This file keeps the indexes over them consistent: the Merkle trie, the number of
 * keys, the tombstones (records of deletes), the expiry times, and the changes that are not yet on disk.
 *
 * The file uses these terms:
 *
 * - A record's *serial number* identifies it on disk. Serial numbers start at 1.
 * - A record's *stored form* is its encoding on disk.
 * - A record's *dot* is its author and the author's sequence number.
 * - *Siblings* are the live records of a key that was written concurrently.
 * - An old tombstone is *collected*: it stops being live, but is kept as proof of the delete.
 * - *Reserved keys* hold the cluster's own data. Each of them is owned by one node, which alone may write it.
 * - A *stub* stands in for a large record without holding its body in memory.
 */
import { always, sometimes } from '../assertions.ts';
import type { CooperativeTask } from '../cooperative-task.ts';
import type { Digest, NodeId, RecordId } from '../ids.ts';
import { DeadlineHeap, type ClockReading } from './deadline-heap.ts';
import { isExpiryTombstone } from './expiry.ts';
import { createRecordStub } from './former-record.ts';
import { CollectedTombstones } from './collected-tombstones.ts';
import { findSurplusRecords } from './incidents.ts';
import { toCollectedForm, StoredFormReader, STORED_PATH_OFFSET } from './stored-form.ts';
import { hasValue } from './key-view.ts';
import { RECORDS_PER_LOAD_BATCH } from './options.ts';
import type { RecordBodies } from './memory/record-bodies.ts';
import { MerkleTrie } from './memory/merkle-trie.ts';
import type { SharedRecordLookup } from './memory/packed-records.ts';
import { RecordStore } from './memory/record-store.ts';
import { TrieLoader } from './memory/trie-loader.ts';
import { replacesRecordAndContext, hidesValue, isCovered, MAX_SIBLINGS } from './merge.ts';
import type { TrieView } from './merkle.ts';
import { PendingChanges, type RecordChanges } from './pending-changes.ts';
import type { ReceivedRecord } from './received-record.ts';
import type { DraftRecord, SignedRecord } from './record.ts';
import { isReserved, ReservedKeys } from './reserved.ts';
import { TombstoneIndex, type CollectionLimits } from './tombstone-index.ts';
import type { StoredDraft, StoredRecord } from './write.ts';

/** A record that was read from disk at startup. */
export interface LoadedRecord {
  readonly serial: number;
  /** The record's stored form. The bytes are valid only until the next record is read. */
  readonly bytes: Uint8Array;
}

export interface LiveRecordsDependencies {
  readonly self: NodeId;
  /** A secret of this node, which keeps others from causing collisions in the hash tables of the records. */
  readonly hashSecret: Uint8Array;
  /** Lets many replicas in one process, as in the simulator, share record objects. Null if nothing is shared. */
  readonly findSharedRecord: SharedRecordLookup | null;
  /** Gives access to the bodies of large records, which are kept on disk and not in memory. */
  readonly bodies: RecordBodies;
  /** The maximum number of collected tombstones to keep. The default is `MAX_COLLECTED_TOMBSTONES`. */
  readonly maxCollectedTombstones?: number;
  /** Returns the current time for the deadline of a new record, or undefined while the store is being loaded. */
  readonly readClocks?: (() => ClockReading | undefined) | undefined;
}

const NO_RECORDS: readonly SignedRecord[] = [];

/** The read-only part of `RecordStore`. */
type RecordStoreView = Pick<
  RecordStore,
  | 'getLiveRecordsOrStubs'
  | 'estimatedMemoryBytes'
  | 'estimateMemoryCost'
  | 'count'
  | 'liveDots'
  | 'has'
  | 'hasLargeRecords'
  | 'hasValue'
  | 'iterateSummaries'
  | 'hasRecord'
  | 'keyCount'
  | 'iterateKeys'
  | 'scanLargeRecords'
  | 'getLiveRecords'
  | 'getRecordsByDot'
  | 'findRecord'
  | 'findRecordOrStub'
  | 'reservedKeyBytes'
  | 'findSerial'
  | 'estimatedDiskBytes'
  | 'tombstoneUsage'
>;

export class LiveRecords {
  readonly #self: NodeId;
  readonly #bodies: RecordBodies;
  readonly #readClocks: LiveRecordsDependencies['readClocks'];
  /** The live records in memory. */
  readonly #store: RecordStore;
  readonly #trie = new MerkleTrie();
  readonly #tombstones = new TombstoneIndex();
  readonly #changes = new PendingChanges();
  readonly #isLarge = ({ bytes }: SignedRecord): boolean => this.#bodies.isBodyKeptOnDisk(bytes, 0);
  readonly collectedTombstones: CollectedTombstones;
  readonly reservedKeys = new ReservedKeys();
  /** The expiry times of the records that this node wrote, and of the records that other nodes wrote. */
  readonly deadlines = { own: new DeadlineHeap(), others: new DeadlineHeap() } as const;
  /** The number of keys that have a value, including the cluster's reserved keys. */
  #keysWithValueCount = 0;
  #lastSerial = 0;

  constructor(dependencies: LiveRecordsDependencies) {
    const { self, hashSecret, findSharedRecord, bodies, maxCollectedTombstones } = dependencies;
    this.#self = self;
    this.#bodies = bodies;
    this.#readClocks = dependencies.readClocks;
    this.#store = new RecordStore(hashSecret, findSharedRecord, bodies);
    this.collectedTombstones = new CollectedTombstones(hashSecret, maxCollectedTombstones);
  }

  get records(): RecordStoreView {
    return this.#store;
  }

  get trie(): TrieView {
    return this.#trie;
  }

  /** Computes the Merkle root that the state would have without these records. */
  computeRootWithout(records: readonly SignedRecord[]): Digest {
    // The records are taken out of the trie temporarily, and are put back after the root has been read.
    const omittedIds = new Set(records.map(({ id }) => id));
    const root = this.#rewriteTrieEntries(records, (id) => !omittedIds.has(id));
    this.#rewriteTrieEntries(records, () => true);
    return root;
  }

  /**
   * Rewrites the trie entry of each record's key, so that it lists only the live records that pass `shouldInclude`.
   * Returns the new root.
   */
  #rewriteTrieEntries(records: readonly SignedRecord[], shouldInclude: (id: RecordId) => boolean): Digest {
    for (const { key } of records) {
      const liveIds = this.#store.getLiveRecordsOrStubs(key).map(({ id }) => id);
      this.#trie.set(this.#store.getKeyPath(key), liveIds.filter(shouldInclude));
    }
    return this.#trie.getRoot();
  }

  get tombstoneCount(): number {
    return this.#tombstones.count;
  }

  /** The number of keys that have a value, not including the cluster's reserved keys. */
  get keyCount(): number {
    return this.#keysWithValueCount - this.reservedKeys.size;
  }

  /** The serial number of the newest record. */
  get lastSerial(): number {
    return this.#lastSerial;
  }

  /** Whether `drainChanges` would return a record to write or to remove. */
  get hasChanged(): boolean {
    return !this.#changes.isEmpty;
  }

  /** Returns the changes since the last call, which the caller must write to disk. */
  drainChanges(): RecordChanges {
    this.#assertIndexesAgree();
    return this.#changes.drain();
  }

  #assertIndexesAgree(): void {
    const recordCount = this.#store.count;
    const storedKeyCount = this.#store.keyCount;
    // `always` asserts an invariant.
    always(
      this.#trie.size === storedKeyCount,
      'the Merkle trie has one entry for each key with live records',
    );
    always(storedKeyCount <= recordCount, 'every indexed key has a live record');
    always(
      this.keyCount >= 0 && this.#keysWithValueCount <= storedKeyCount,
      'only keys with live records count as having a value',
    );

    const valueCount = recordCount - this.#tombstones.count;
    const deadlineCount = this.deadlines.own.count + this.deadlines.others.count;
    always(this.#keysWithValueCount <= valueCount, 'the index of tombstones has only live tombstones');
    always(deadlineCount <= valueCount, 'only live values have a deadline');
  }

  /** Adds a record that is not yet live, and removes the records that it replaces. */
  add(record: SignedRecord, replacedRecords: readonly SignedRecord[]): void {
    this.#insertAndPersist({ serial: this.#lastSerial + 1, record }, replacedRecords, null);
  }

  /**
   * Returns true if the record's key certainly has no live record yet. This quick check works only for records that
   * arrived in a message, because it reads the hash of the key from their `storedForm`. For other records, it returns
   * false.
   */
  isFirstOfKey(record: SignedRecord): record is ReceivedRecord {
    return (
      record.storedForm !== undefined &&
      this.#store.isKeyCertainlyAbsent(record.storedForm, STORED_PATH_OFFSET)
    );
  }

  /** Adds a record for which `isFirstOfKey` returned true. Unlike `add`, this needs no lookups and no hashing. */
  addFirstOfKey(record: ReceivedRecord): void {
    const { storedForm, key, value } = record;
    this.#lastSerial += 1;
    const serial = this.#lastSerial;

    this.#changes.savePreviousState(key, NO_RECORDS);
    this.#dropCollectedTombstonesReplacedBy(record);
    this.#store.putFirstOfKey(serial, record);

    // The stored form begins with the key's path in the trie, which is the hash of the key.
    this.#trie.setFromBytes(storedForm, STORED_PATH_OFFSET);
    if (value === null) this.#tombstones.add(serial, record);
    else this.#trackDeadline(record);
    const reservedKey = isReserved(key) ? key : null;
    this.#updateKeyCounts(reservedKey, false, value !== null);

    this.#changes.put({ serial, record });
  }

  /** Works like `add` for a draft, which is a record that this node has just written and has not signed yet. */
  addDraft(record: DraftRecord, replacedRecords: readonly SignedRecord[]): void {
    const draft: StoredDraft = { serial: this.#lastSerial + 1, record };
    this.#insertAndPersist(draft, replacedRecords, draft);
  }

  /** Writes a live record to disk again if its body was lost there. The given record supplies the intact bytes. */
  repairIfLost(record: SignedRecord): void {
    // This method runs for every known record that a member sends, so the usual case must not cost a lookup.
    if (this.#bodies.lostCount === 0) return;

    const serial = this.#store.findSerial(record.id);
    if (serial === null) return;

    const wasRepaired = this.#bodies.restoreIfLost(serial, record);
    if (wasRepaired) this.#changes.put({ serial, record, isRepair: true });
  }

  remove(record: SignedRecord): void {
    const previousRecords = this.#store.getLiveRecordsOrStubs(record.key);
    this.#savePreviousRecords(record.key, previousRecords);
    this.#removeById(record.id);
    this.#reindexKey(record.key, previousRecords);
  }

  /**
   * Handles an incoming record that is not kept. The live records that it replaces are still removed, because other
   * nodes may have removed them already.
   *
   * @returns Always `covered`, the merge outcome that means "superseded by other records".
   */
  removeRecordsReplacedBy(record: SignedRecord): 'covered' {
    for (const liveRecord of this.#store.getLiveRecordsOrStubs(record.key)) {
      // `isCovered(a, b)` means that `b` replaces `a`.
      if (isCovered(liveRecord, record)) this.remove(liveRecord);
    }
    return 'covered';
  }

  /**
   * Moves a live tombstone to the collected tombstones. If there are then too many for its key or in total, some are
   * forgotten.
   */
  markCollected(tombstone: SignedRecord): void {
    always(tombstone.value === null, 'only tombstones are collected');
    this.remove(tombstone);
    this.addCollected(tombstone);
  }

  /** Works like `markCollected` for a tombstone that is neither live nor collected on this node. */
  addCollected(tombstone: SignedRecord): void {
    this.#lastSerial += 1;
    this.collectedTombstones.add(this.#lastSerial, tombstone);
    this.#changes.put({ serial: this.#lastSerial, record: toCollectedForm(tombstone) });

    for (const serial of this.collectedTombstones.forgetExcessForKey(tombstone.key))
      this.#changes.remove(serial);
    for (const serial of this.collectedTombstones.forgetOldest()) this.#changes.remove(serial);
  }

  /** Drops a record that was replaced on another node. A tombstone is collected instead of being discarded. */
  pruneReplaced(record: SignedRecord): void {
    if (record.value === null) this.markCollected(record);
    else this.remove(record);
  }

  /** Makes a collected tombstone live again, because a member still has the value that the tombstone deleted. */
  restoreTombstone(tombstone: SignedRecord): void {
    // `sometimes` marks a rare case for the coverage report of the tests, and has no other effect.
    sometimes(true, 'a collected tombstone is revived');
    this.#dropCollectedTombstone(tombstone);

    // Only a limited number of records may share one dot. If the tombstone exceeds that limit, other records make room.
    const surplusRecords = findSurplusRecords(
      tombstone,
      this.#store.getRecordsByDot(tombstone.dot),
      NO_RECORDS,
    );
    this.add(tombstone, []);
    for (const record of surplusRecords) {
      if (record !== tombstone) this.remove(record);
    }
    this.#limitSiblingsOfReservedKey(tombstone.key);
  }

  /**
   * Limits a reserved key to its `MAX_SIBLINGS` highest-ranking records. Call this after adding a record directly,
   * because only the replica's merge enforces the limit by itself.
   */
  #limitSiblingsOfReservedKey(key: string): void {
    if (!isReserved(key)) return;

    const surplusRecords = this.#store.getLiveRecords(key).slice(MAX_SIBLINGS);
    for (const record of surplusRecords) this.remove(record);
  }

  /**
   * Drops each collected tombstone that is no longer needed as proof, because the record replaces both the tombstone
   * and everything that the tombstone replaced.
   */
  #dropCollectedTombstonesReplacedBy(record: SignedRecord): void {
    for (const tombstone of this.collectedTombstones.getByKey(record.key)) {
      if (replacesRecordAndContext(record, tombstone)) this.#dropCollectedTombstone(tombstone);
    }
  }

  #dropCollectedTombstone({ id }: SignedRecord): void {
    const serial = this.collectedTombstones.remove(id);
    if (serial !== null) this.#changes.remove(serial);
  }

  /** Collects the tombstones that the limits allow, and returns how many were collected. */
  collectTombstones(limits: CollectionLimits): number {
    const collectTombstonesOfKey = (id: RecordId): number =>
      this.#collectTombstonesOfKey(id, limits.stableSerial);
    return this.#tombstones.collect(limits, this.#lastSerial, collectTombstonesOfKey);
  }

  /**
   * Collects the eligible tombstones that have the same key as the given tombstone, and returns their number.
   *
   * @param stableSerial Every member has the records up to this serial number. Those records are called stable.
   */
  #collectTombstonesOfKey(tombstoneId: RecordId, stableSerial: number): number {
    const tombstone = this.#store.findRecord(tombstoneId);
    const liveRecords = tombstone === null ? [] : this.#store.getLiveRecordsOrStubs(tombstone.key);
    const isStable = ({ id }: SignedRecord): boolean =>
      (this.#store.findSerial(id) ?? Infinity) <= stableSerial;

    // Normally, tombstones are collected only if their key has nothing but stable tombstones. The tombstone of an
    // expired value may also be collected alone, unless it wins a conflict against a live value. That value would
    // become visible again.
    const canCollectAlone = (record: SignedRecord): boolean =>
      isExpiryTombstone(record) && !hidesValue(record, liveRecords);

    const hasOnlyStableTombstones = liveRecords.every((record) => record.value === null && isStable(record));
    const tombstonesToCollect = hasOnlyStableTombstones
      ? liveRecords
      : liveRecords.filter((record) => canCollectAlone(record) && isStable(record));

    const hasLiveValue = liveRecords.some(({ value }) => value !== null);
    const wouldUncoverValue = tombstonesToCollect.some((record) => hidesValue(record, liveRecords));
    always(!wouldUncoverValue, 'a tombstone that hides a value is not collected');
    sometimes(tombstonesToCollect.length > 0, 'a tombstone is collected');
    sometimes(hasLiveValue, 'a tombstone that is due conflicts with a value');

    for (const record of tombstonesToCollect) this.markCollected(record);

    // A tombstone that conflicts with a value is put on hold until its key changes. The tombstone is still live and has
    // a serial number, so `?? 0` only satisfies the type checker.
    const isBlockedByValue = tombstone !== null && !canCollectAlone(tombstone) && hasLiveValue;
    if (isBlockedByValue) this.#tombstones.hold(this.#store.findSerial(tombstoneId) ?? 0);
    return tombstonesToCollect.length;
  }

  /** Must be called after all records that were added with `addDraft` have been sealed, which means signed. */
  onDraftsSealed(): void {
    this.#store.onDraftsSealed();
  }

  /**
   * Loads the records from disk. This must be the first operation. The task yields after each batch of records, so that
   * other work can run.
   *
   * For speed, the first pass loads every record as if it were the only record of its key. The second pass then merges
   * the records that turn out to share a key with another record.
   *
   * @param onRecordLoaded Is called for each record. The reader is valid only during the call.
   * @param mergeSibling Is called in the second pass. It returns the live records that the given record replaces, or
   *   null if the given record is itself replaced.
   */
  *load(
    records: Iterable<LoadedRecord>,
    onRecordLoaded: (reader: StoredFormReader, isLive: boolean) => void,
    mergeSibling: (record: SignedRecord) => readonly SignedRecord[] | null,
  ): CooperativeTask<void> {
    const trieLoader = new TrieLoader(this.#trie);
    let processedCount = 0;

    for (const { serial, bytes } of records) {
      const reader = new StoredFormReader(bytes);
      const collectedTombstone = reader.collectedTombstone;
      if (collectedTombstone === null) this.#loadLiveRecord(serial, reader, trieLoader);
      else this.#loadCollectedTombstone(serial, collectedTombstone);
      onRecordLoaded(reader, collectedTombstone === null);

      processedCount += 1;
      if (processedCount % RECORDS_PER_LOAD_BATCH === 0) yield;
    }

    const siblings = yield* this.#store.finishLoading();
    yield* trieLoader.finish();

    for (const sibling of siblings) {
      const replacedRecords = mergeSibling(sibling.record);
      this.#reloadAsSibling(sibling, replacedRecords);
      // A merge saves the key's previous records for readers. While loading, nobody needs them.
      this.#changes.discardPreviousStates();

      processedCount += 1;
      if (processedCount % RECORDS_PER_LOAD_BATCH === 0) yield;
    }
  }

  /**
   * Undoes the indexing of a record that was loaded as the only record of its key, and adds the record properly.
   *
   * @param replacedRecords The live records that this record replaces, or null if the record is itself replaced.
   */
  #reloadAsSibling(storedRecord: StoredRecord, replacedRecords: readonly SignedRecord[] | null): void {
    const { serial, record } = storedRecord;
    this.#tombstones.onRecordRemoved(serial);
    this.#dropDeadline(record.id);
    if (record.value !== null) this.#keysWithValueCount -= 1;

    if (replacedRecords === null) {
      this.#changes.remove(serial);
      return;
    }
    this.#insert(storedRecord, replacedRecords, null);
    this.#limitSiblingsOfReservedKey(record.key);
  }

  #loadCollectedTombstone(serial: number, tombstone: SignedRecord): void {
    this.#lastSerial = Math.max(this.#lastSerial, serial);
    this.collectedTombstones.add(serial, tombstone);
  }

  #loadLiveRecord(serial: number, reader: StoredFormReader, trieLoader: TrieLoader): void {
    this.#lastSerial = Math.max(this.#lastSerial, serial);
    if (reader.isTombstone) this.#tombstones.add(serial, reader);
    else this.#trackDeadline(reader);

    this.#updateKeyCounts(reader.reservedKey, false, !reader.isTombstone);
    trieLoader.add(reader.bytes, STORED_PATH_OFFSET);
    this.#store.load(serial, reader);
  }

  /** Works like `#insert`, and also queues the record to be written to disk. */
  #insertAndPersist(
    storedRecord: StoredRecord,
    replacedRecords: readonly SignedRecord[],
    draft: StoredDraft | null,
  ): void {
    const { serial, record } = storedRecord;
    this.#insert(storedRecord, replacedRecords, draft);
    // mutation point: write-record
    this.#changes.put({ serial, record });
  }

  /**
   * Makes a record live, removes the records that it replaces, and updates all indexes.
   *
   * @param draft The same object as `storedRecord` if the record is not signed yet, and otherwise null.
   */
  #insert(
    storedRecord: StoredRecord,
    replacedRecords: readonly SignedRecord[],
    draft: StoredDraft | null,
  ): void {
    const { serial, record } = storedRecord;
    const previousRecords = this.#store.getLiveRecordsOrStubs(record.key);
    this.#savePreviousRecords(record.key, previousRecords);
    this.#lastSerial = Math.max(this.#lastSerial, serial);

    // Overwriting the only record of a key is the usual case, so the store can do that in one faster operation.
    const overwrittenRecord = previousRecords.length === 1 ? replacedRecords[0] : undefined;
    const isSimpleOverwrite = overwrittenRecord !== undefined;
    if (isSimpleOverwrite) {
      const overwrittenSerial = this.#store.replace(overwrittenRecord, storedRecord);
      this.#onRecordRemoved(overwrittenRecord.id, overwrittenSerial);
    } else {
      this.#store.put(serial, record);
    }

    if (draft !== null) this.#store.markDraft(draft);
    if (record.value === null) this.#tombstones.add(serial, record);
    else this.#trackDeadline(record);

    const recordsToRemove = isSimpleOverwrite ? NO_RECORDS : replacedRecords;
    // mutation point: remove-replaced
    for (const { id } of recordsToRemove) this.#removeById(id);
    this.#dropCollectedTombstonesReplacedBy(record);
    this.#reindexKey(record.key, previousRecords);
  }

  /**
   * Saves the live records of a key that is about to change, because readers must see them until the change is on disk.
   * Large records are saved as stubs without their bodies (former-record.ts).
   */
  #savePreviousRecords(key: string, liveRecords: readonly SignedRecord[]): void {
    if (!liveRecords.some(this.#isLarge)) {
      this.#changes.savePreviousState(key, liveRecords);
      return;
    }

    const recordsOrStubs = liveRecords.map((record) => {
      const serial = this.#isLarge(record) ? this.#store.findSerial(record.id) : null;
      return serial === null ? record : createRecordStub(record, serial, this.#bodies);
    });
    this.#changes.savePreviousState(key, recordsOrStubs);
  }

  /** Removes a record. The caller must call `#reindexKey` afterwards. */
  #removeById(id: RecordId): void {
    const serial = this.#store.remove(id);
    if (serial !== null) this.#onRecordRemoved(id, serial);
  }

  /** Updates the indexes and the pending changes after a record has left the `RecordStore`. */
  #onRecordRemoved(id: RecordId, serial: number): void {
    this.#tombstones.onRecordRemoved(serial);
    this.#dropDeadline(id);
    this.#changes.remove(serial);
  }

  /** Schedules the record's expiry, if the record has an expiry time. */
  #trackDeadline(record: Pick<SignedRecord, 'id' | 'key' | 'dot' | 'stamp' | 'expiresAt'>): void {
    const { expiresAt } = record;
    if (expiresAt === undefined) return;

    const { id, key, dot } = record;
    // A reserved key never expires, because only its owner could write the tombstone.
    if (isReserved(key)) return;

    // The tombstone's timestamp must be later than the record's, but not in the future. So the expiry waits until the
    // record's timestamp has passed.
    const dueAtMs = Math.max(expiresAt, record.stamp.wallMs + 1);
    const deadlines = dot.author === this.#self ? this.deadlines.own : this.deadlines.others;
    deadlines.add({ id, expiresAtMs: dueAtMs, arrival: this.#readClocks?.() });
  }

  #dropDeadline(id: RecordId): void {
    this.deadlines.own.remove(id);
    this.deadlines.others.remove(id);
  }

  /** Updates the trie and the numbers of keys after the live records of a key have changed. */
  #reindexKey(key: string, previousRecords: readonly SignedRecord[]): void {
    const liveRecords = this.#store.getLiveRecordsOrStubs(key);
    sometimes(liveRecords.length > 2, 'three writes to one key conflict');

    // Tombstones that were held back because of a conflict may have become collectable.
    const wasInConflict = previousRecords.length > 1;
    if (wasInConflict) {
      for (const { id, value } of liveRecords) {
        if (value === null) this.#tombstones.release(this.#store.findSerial(id) ?? 0);
      }
    }

    const liveIds = liveRecords.map(({ id }) => id);
    this.#trie.set(this.#store.getKeyPath(key), liveIds);

    const reservedKey = isReserved(key) ? key : null;
    this.#updateKeyCounts(reservedKey, hasValue(previousRecords), hasValue(liveRecords));
  }

  /** @param reservedKey The key that has changed if it is a reserved key, and otherwise null. */
  #updateKeyCounts(reservedKey: string | null, hadValue: boolean, hasValueNow: boolean): void {
    if (hadValue) this.#keysWithValueCount -= 1;
    if (hasValueNow) this.#keysWithValueCount += 1;
    if (reservedKey !== null) this.reservedKeys.markChanged(reservedKey, hasValueNow);
  }
}
