/**
 * Holds a node's live records in memory, and finds them by key, by id or by dot. A record is live until another record
 * replaces it, and its dot is its author and sequence number. A key usually has one live record, but it has several
 * after conflicting writes. The caller, live-records.ts, decides which records replace which.
 *
 * This folder keeps millions of records in little memory, mostly outside the JavaScript heap. As objects, the records
 * would have ten times as much overhead. The other main file of the folder is merkle-trie.ts.
 *
 * A lookup passes through these parts:
 *
 * - record-index.ts maps a fingerprint (a 32-bit hash) of a key, an id or a dot to a cell number. Several entries may
 *   share a fingerprint, and a cursor steps through them.
 * - key-cells.ts has one cell for each key, which lists the memory positions of the key's records.
 * - packed-records.ts holds the records at those positions in a compact encoding, and unpacks them into objects.
 * - live-record-cache.ts keeps the unpacked records of the most recently used key, and of keys with conflicts.
 *
 * A large record keeps its body on disk (record-bodies.ts). A stub is such a record whose body has not been read.
 */
import type { RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import type { RecordForm } from '../former-record.ts';
import { DIGEST_BYTES, STORED_ID_OFFSET, STORED_PATH_OFFSET, type StoredFormReader } from '../stored-form.ts';
import { ALL_KEYS, type KeyRange } from '../key-range.ts';
import { hasValue } from '../key-view.ts';
import { RECORDS_PER_LOAD_BATCH } from '../options.ts';
import { compareWinnerFirst } from '../merge.ts';
import { computeKeyPath } from '../merkle.ts';
import type { ReceivedRecord } from '../received-record.ts';
import type { Dot, SignedRecord } from '../record.ts';
import type { StoredDraft, StoredRecord } from '../write.ts';
import type { BlockPosition } from './block-allocator.ts';
import { RecordBodies, isBodyAvailable } from './record-bodies.ts';
import { NO_CURSOR } from './fingerprint-map.ts';
import { KeyCells } from './key-cells.ts';
import { KeyOrder } from './key-order.ts';
import { LiveRecordCache } from './live-record-cache.ts';
import type { LiveDots } from './live-dots.ts';
import type { PackedRecordSummary } from './packed-record.ts';
import {
  PackedRecords,
  type SharedRecordLookup,
  type KeyBytes,
  type LargeRecordReference,
  type LargeRecordScanStep,
  type MemoryUse,
  type TombstoneUsage,
} from './packed-records.ts';
import { RecordIndex } from './record-index.ts';
import { UnsealedRecords } from './unsealed-records.ts';

/** No cell has this number. */
const NO_CELL = 0;
/** The measured memory that one record takes outside its packed bytes: in the indexes, its cell and the Merkle trie. */
const INDEX_BYTES_PER_RECORD = 134;
/** One UTF-16 code unit of a string takes at most this many bytes in UTF-8. */
const MAX_UTF8_BYTES_PER_CODE_UNIT = 3;

/** The fields of a record that are needed to remove it from the indexes. */
type IndexedFields = Pick<SignedRecord, 'key' | 'id' | 'dot'>;

/** The result of a search by id. */
interface RecordLocation {
  readonly cell: number;
  readonly position: BlockPosition;
  /** The unpacked record, or null if it is a large record that the search did not have to unpack. */
  readonly record: SignedRecord | null;
}

/** The intermediate results of looking up a key. */
interface KeyLookup {
  readonly key: string;
  /** The hash of the key, in hex. It is called a path, because it locates the key in the Merkle trie. */
  readonly path: string;
  readonly pathFingerprint: number;
  /** The key's cell, or `NO_CELL` if no search has found it yet. */
  cell: number;
}

export class RecordStore {
  readonly #packedRecords: PackedRecords;
  readonly #index: RecordIndex;
  readonly #cells = new KeyCells();
  readonly #keyOrder: KeyOrder;
  readonly #unsealedRecords = new UnsealedRecords();
  readonly #cache = new LiveRecordCache();
  /** Caches the record that was added or unpacked last, because it is often needed again immediately. */
  #lastRecord: (StoredRecord & { readonly position: BlockPosition }) | null = null;
  /** Caches the lookup of the last key, because several consecutive calls often concern the same key. */
  #lastKeyLookup: KeyLookup | null = null;

  /**
   * @param secret Makes the fingerprints unpredictable, and must be known only to this node. See `Fingerprinter`.
   * @param findSharedRecord Lets the simulator share record objects between nodes. See `PackedRecords`.
   * @param bodies Provides the bodies of large records. By default, all records are held completely in memory.
   */
  constructor(
    secret: Uint8Array,
    findSharedRecord: SharedRecordLookup | null = null,
    bodies: RecordBodies = new RecordBodies(null),
  ) {
    this.#packedRecords = new PackedRecords(
      (newPosition, oldPosition, dot) => this.#handleRecordMoved(newPosition, oldPosition, dot),
      findSharedRecord,
      bodies,
    );
    this.#index = new RecordIndex(secret);
    this.#keyOrder = new KeyOrder({
      listCells: () => this.#index.byPath.listValues(),
      getKeyBytes: (cell) => this.#getKeyBytes(cell),
      onCellReleased: (cell) => this.#cells.free(cell),
    });
  }

  /** The number of records. A key with a conflict counts once for each of its records. */
  get count(): number {
    return this.#index.byId.size;
  }

  get keyCount(): number {
    return this.#index.byPath.size;
  }

  /** Estimates the memory that a record would take, including its index entries. */
  estimateMemoryCost(record: SignedRecord): number {
    return this.#packedRecords.estimateRecordBytes(record) + INDEX_BYTES_PER_RECORD;
  }

  /** An estimate of the memory that all records take, including the indexes. Bodies on disk do not count. */
  get estimatedMemoryBytes(): number {
    return this.#packedRecords.liveBytes + this.count * INDEX_BYTES_PER_RECORD;
  }

  /** An estimate of the space that all records take on disk. */
  get estimatedDiskBytes(): number {
    return this.#packedRecords.estimatedDiskBytes;
  }

  /** An upper bound for how much the cluster's own keys (reserved.ts) contribute to each of the two estimates above. */
  get reservedKeyBytes(): number {
    return this.#packedRecords.reservedKeyBytes;
  }

  /** An estimate of the memory and the disk space that tombstones (the records of deletes) take. */
  get tombstoneUsage(): TombstoneUsage {
    return this.#packedRecords.estimateTombstoneUsage(this.count, INDEX_BYTES_PER_RECORD);
  }

  /** Returns the actual sizes of the store's buffers. */
  getMemoryUse(): MemoryUse {
    const { heldBytes, liveBytes } = this.#packedRecords;
    const indexBytes = this.#index.heldBytes + this.#cells.heldBytes;
    return { recordCount: this.count, heldBytes, liveBytes, indexBytes };
  }

  /**
   * Adds a record that the store does not have yet. Any other records of its key remain.
   *
   * @param serial The record's serial number, which is its position in the store on disk.
   */
  put(serial: number, record: SignedRecord): void {
    const { key } = record;
    const cachedRecords = this.#cache.findIfLastKey(key);
    const lookup = this.#getKeyLookup(key);
    // The cache may already show that the key has no records, which saves the search.
    const isNewKey = cachedRecords?.length === 0 || this.#findCell(key) === NO_CELL;

    const position = this.#packedRecords.add(serial, record);
    if (isNewKey) {
      lookup.cell = this.#cells.create(position);
      this.#index.byPath.add(lookup.pathFingerprint, lookup.cell);
      this.#keyOrder.add(lookup.cell);
    } else {
      // `#findCell` has set `lookup.cell`.
      const existingPositions = this.#cells.listPositions(lookup.cell);
      this.#cells.setPositions(lookup.cell, [...existingPositions, position]);
    }
    this.#index.add(record, lookup.cell);
    this.#lastRecord = { position, serial, record };

    // The key's new list of records is cached only if it is known without unpacking anything.
    let updatedRecords: SignedRecord[] | null = null;
    if (isNewKey) updatedRecords = [record];
    else if (cachedRecords !== null) updatedRecords = [record, ...cachedRecords].sort(compareWinnerFirst);
    this.#cache.onKeyChanged(key, updatedRecords);
  }

  /**
   * Quickly checks that a key has no records. A result of false proves nothing, because another key may have the same
   * fingerprint.
   *
   * @param bytes Contains the 32 bytes of the key's path (its hash) at `pathOffset`.
   */
  isKeyCertainlyAbsent(bytes: Buffer, pathOffset: number): boolean {
    const pathFingerprint = this.#index.computeDigestFingerprint(bytes, pathOffset);
    return this.#index.byPath.first(pathFingerprint) === NO_CURSOR;
  }

  /**
   * A faster form of `put` that performs no lookups. Use it only if `isKeyCertainlyAbsent` is true for the record's
   * key.
   */
  putFirstOfKey(serial: number, record: ReceivedRecord): void {
    const position = this.#packedRecords.add(serial, record);
    const cell = this.#cells.create(position);

    const pathFingerprint = this.#index.computeDigestFingerprint(record.storedForm, STORED_PATH_OFFSET);
    const idFingerprint = this.#index.computeDigestFingerprint(record.storedForm, STORED_ID_OFFSET);
    this.#index.byPath.add(pathFingerprint, cell);
    this.#index.byId.add(idFingerprint, cell);
    this.#index.addDot(record.dot, cell);

    this.#keyOrder.add(cell);
    this.#cache.remember(record.key, [record]);
  }

  /**
   * Overwrites the only record of a key. This is faster than calling `put` and `remove`.
   *
   * @returns The serial number of the old record.
   */
  replace(oldRecord: SignedRecord, replacement: StoredRecord): number {
    const { serial, record } = replacement;
    const cell = this.#findCell(record.key);
    const oldPosition = this.#cells.getFirstPosition(cell);
    const oldSerial = this.#packedRecords.readSerial(oldPosition);

    const position = this.#packedRecords.add(serial, record);
    this.#cells.replacePosition(cell, oldPosition, position);
    this.#index.add(record, cell);
    this.#index.remove(oldRecord, cell);
    this.#unsealedRecords.remove(oldSerial);
    this.#lastRecord = { position, serial, record };

    // Releasing may move other records, which requires the cells and the indexes to be up to date.
    this.#packedRecords.release(oldPosition);
    this.#cache.onKeyChanged(record.key, [record]);
    return oldSerial;
  }

  /**
   * Notes that a record in the store is a draft, which this node has written but not signed yet. Lookups return this
   * very object until `onDraftsSealed` is called. The signature is later added to the object, so every caller sees it.
   */
  markDraft({ serial, record }: StoredDraft): void {
    this.#unsealedRecords.add({ serial, record, cell: this.#findCell(record.key) });
  }

  /** Stores the seal (the signature data) of each draft. Call this after all drafts have been signed. */
  onDraftsSealed(): void {
    for (const { serial, cell, record } of this.#unsealedRecords.drain()) {
      for (const position of this.#cells.listPositions(cell)) {
        const isDraftPosition = this.#packedRecords.readSerial(position) === serial;
        if (isDraftPosition) this.#packedRecords.attachSeal(position, record.bytes);
      }
    }
  }

  /**
   * Adds a record from disk at startup, before any call of `put`. This is twice as fast as `put`, because it gives
   * every record a cell of its own without looking up the key. Lookups find the record only after `finishLoading`.
   */
  load(serial: number, storedForm: StoredFormReader): void {
    const position = this.#packedRecords.load(serial, storedForm);
    const cell = this.#cells.create(position);
    this.#index.load(storedForm, cell);
  }

  /**
   * Builds the indexes for the records that were added with `load`, and regularly lets other work run.
   *
   * @returns The duplicates, oldest first. A duplicate has the same key as an earlier record. Iterating removes each
   *   duplicate from the store, one at a time to save memory. The caller must iterate to the end, and add back those
   *   that are still live. The store is inconsistent until then.
   */
  *finishLoading(): CooperativeTask<Iterable<StoredRecord>> {
    const possibleDuplicateCells = yield* this.#index.finishLoading();

    const duplicateCells: number[] = [];
    for (const cell of possibleDuplicateCells) {
      if (this.#isFirstCellOfKey(cell)) continue;

      duplicateCells.push(cell);
      if (duplicateCells.length % RECORDS_PER_LOAD_BATCH === 0) yield;
    }

    const readCellSerial = (cell: number): number =>
      this.#packedRecords.readSerial(this.#cells.getFirstPosition(cell));
    duplicateCells.sort((cellA, cellB) => readCellSerial(cellA) - readCellSerial(cellB));
    return this.#extractRecords(duplicateCells);
  }

  /** Returns whether no earlier cell has the same key. Only loading can create several cells for one key. */
  #isFirstCellOfKey(cell: number): boolean {
    const { key } = this.#packedRecords.readKeyAndDot(this.#cells.getFirstPosition(cell));
    const { pathFingerprint } = this.#getKeyLookup(key);

    // After loading, entries with equal fingerprints are sorted by cell, so the search finds the key's first cell.
    const firstCursor = this.#index.byPath.first(pathFingerprint);
    return this.#findCellWithKey(firstCursor, this.#getKeyBytes(cell)) === cell;
  }

  /** Removes the single record of each of these cells, and yields it. */
  *#extractRecords(cells: readonly number[]): Generator<StoredRecord, void, undefined> {
    for (const cell of cells) {
      const position = this.#cells.getFirstPosition(cell);
      const storedRecord = this.#readRecord(position);
      this.#removeAt(cell, position, storedRecord.record);
      this.#cache.onKeyChanged(storedRecord.record.key, null);
      yield storedRecord;
    }
  }

  /** Removes a record and returns its serial number. Returns null if the store has no record with this id. */
  remove(id: RecordId): number | null {
    const location = this.#locate(id);
    if (location === null) return null;

    const { cell, position } = location;
    const serial = this.#packedRecords.readSerial(position);
    this.#unsealedRecords.remove(serial);

    // A large record has not been unpacked, so only the fields that the indexes need are read.
    const indexedFields = location.record ?? { id, ...this.#packedRecords.readKeyAndDot(position) };
    this.#removeAt(cell, position, indexedFields);
    return serial;
  }

  /** Returns the records of a key, sorted by precedence with the winning record first. */
  getLiveRecords(key: string): readonly SignedRecord[] {
    return this.#cache.findIfLastKey(key) ?? this.#readKeyRecords(key, 'whole');
  }

  /**
   * Works like `getLiveRecords`, but may return stubs for large records, so that their bodies need not be read.
   *
   * @param storedForm The bytes of any record of this key, in the format on disk. They contain the key's hash, which
   *   saves computing it.
   */
  getLiveRecordsOrStubs(key: string, storedForm?: Buffer): readonly SignedRecord[] {
    if (storedForm !== undefined) {
      // This call puts the path into the lookup cache, where the search below finds it.
      const path = storedForm.toString('hex', STORED_PATH_OFFSET, STORED_PATH_OFFSET + DIGEST_BYTES);
      this.#getKeyLookup(key, path);
    }
    return this.#cache.findIfLastKey(key) ?? this.#readKeyRecords(key, 'stub');
  }

  /** Returns the key's path in the Merkle trie, which is its hash. The result for the last key is cached. */
  getKeyPath(key: string): string {
    return this.#getKeyLookup(key).path;
  }

  /** Returns whether the key has any record, even if that record is a tombstone. */
  hasKey(key: string): boolean {
    return this.#findCell(key) !== NO_CELL;
  }

  /** Returns whether the key's winning record is a value and not a tombstone. */
  hasValue(key: string): boolean {
    const cell = this.#findCell(key);
    if (cell === NO_CELL) return false;

    const hasConflict = this.#cells.listPositions(cell).length > 1;
    if (hasConflict) return hasValue(this.getLiveRecordsOrStubs(key));
    return !this.#packedRecords.isTombstone(this.#cells.getFirstPosition(cell));
  }

  /** Returns the record with this id, or null if there is no such record or if its body on disk is lost. */
  findRecord(id: RecordId): SignedRecord | null {
    const record = this.findRecordOrStub(id, 'whole');
    if (record === null || !isBodyAvailable(record)) return null;
    return record;
  }

  /**
   * Works like `findRecord`, but also returns a record whose body is lost.
   *
   * @param form Selects whether a large record is returned with its body or as a stub.
   */
  findRecordOrStub(id: RecordId, form: RecordForm): SignedRecord | null {
    const location = this.#locate(id);
    if (location === null) return null;
    return location.record ?? this.#readRecordAs(form, location.position);
  }

  has(id: RecordId): boolean {
    return this.#locate(id) !== null;
  }

  /** Returns the same result as `has(record.id)`. It is faster if the store has a byte-identical copy of the record. */
  hasRecord(record: SignedRecord): boolean {
    const { byId } = this.#index;
    const idFingerprint = this.#index.computeIdFingerprint(record.id);
    for (let cursor = byId.first(idFingerprint); cursor !== NO_CURSOR; cursor = byId.findNext(cursor)) {
      for (const position of this.#cells.listPositions(byId.getValue(cursor))) {
        if (this.#packedRecords.isIdenticalTo(position, record)) return true;
      }
    }

    // No copy is identical. A record with the same id may still exist, with another seal or with none.
    return this.has(record.id);
  }

  /**
   * Returns the records with this dot. There are several only if their author has signed conflicting records with the
   * same sequence number.
   *
   * @param form Selects whether large records are returned with their bodies or as stubs.
   */
  getRecordsByDot(dot: Dot, form: RecordForm = 'whole'): readonly SignedRecord[] {
    const records: SignedRecord[] = [];
    for (const cell of this.#listCandidateCellsForDot(dot)) {
      for (const position of this.#cells.listPositions(cell)) {
        // A key may have many records, and reading only the dot is faster than unpacking a record.
        const { author, sequence } = this.#packedRecords.readDot(position);
        const hasSameDot = author === dot.author && sequence === dot.sequence;
        if (hasSameDot) records.push(this.#readRecordAs(form, position));
      }
    }
    return records;
  }

  /** Lists, without duplicates, the cells that the index has for the fingerprint of this dot. */
  #listCandidateCellsForDot(dot: Dot): readonly number[] {
    const { byDot } = this.#index;
    const dotFingerprint = this.#index.computeDotFingerprint(dot);

    const cells: number[] = [];
    for (let cursor = byDot.first(dotFingerprint); cursor !== NO_CURSOR; cursor = byDot.findNext(cursor)) {
      const cell = byDot.getValue(cursor);
      if (!cells.includes(cell)) cells.push(cell);
    }
    return cells;
  }

  /** A read-only view of the dots of all records. */
  get liveDots(): Pick<LiveDots, 'iterateWithinVector' | 'countByAuthor' | 'findFirstSequence'> {
    return this.#index.liveDots;
  }

  /** Returns the serial number of the record with this id, or null if there is no such record. */
  findSerial(id: RecordId): number | null {
    const location = this.#locate(id);
    return location === null ? null : this.#packedRecords.readSerial(location.position);
  }

  /**
   * Yields a summary of every record, in no particular order. The `read` function of a summary unpacks the whole
   * record. The iteration must not be continued after the store has changed.
   */
  *iterateSummaries(): Generator<
    PackedRecordSummary & { readonly read: () => SignedRecord },
    void,
    undefined
  > {
    for (const cell of this.#index.byPath.listValues()) {
      for (const position of this.#cells.listPositions(cell)) {
        const summary = this.#packedRecords.readSummary(position);
        yield Object.assign(summary, { read: () => this.#readRecord(position).record });
      }
    }
  }

  /** Whether the body of at least one record is kept on disk. */
  get hasLargeRecords(): boolean {
    return this.#packedRecords.hasLargeRecords;
  }

  /**
   * Performs one step of a scan over all keys, and returns the large records that the step finds. Each step covers one
   * fingerprint, in ascending order. The store may change between steps. A key that exists during the whole scan is
   * visited exactly once.
   *
   * @param scanCursor Pass 0 to start a scan, and then the `nextCursor` of the previous step.
   * @returns null if the scan is complete.
   */
  scanLargeRecords(scanCursor: number): LargeRecordScanStep | null {
    const { byPath } = this.#index;
    const pathFingerprint = byPath.findFingerprintAtOrAbove(scanCursor);
    if (pathFingerprint === null) return null;

    const largeRecords: LargeRecordReference[] = [];
    for (let cursor = byPath.first(pathFingerprint); cursor !== NO_CURSOR; cursor = byPath.findNext(cursor)) {
      for (const position of this.#cells.listPositions(byPath.getValue(cursor))) {
        const bodyReference = this.#packedRecords.findBodyReference(position);
        if (bodyReference === null) continue;
        largeRecords.push({ ...bodyReference, serial: this.#packedRecords.readSerial(position) });
      }
    }
    return { largeRecords, nextCursor: pathFingerprint + 1 };
  }

  /**
   * Yields the keys in the range, in the order of their UTF-8 bytes. The iteration must not be continued after the
   * store has changed.
   *
   * @param isReverse Whether to begin with the last key.
   * @param shouldSkipDeleted Whether to leave out the keys that have only tombstones.
   */
  *iterateKeys(range: KeyRange = ALL_KEYS, isReverse = false, shouldSkipDeleted = false): Iterable<string> {
    for (const cell of this.#keyOrder.iterateRange(range, isReverse)) {
      if (shouldSkipDeleted && this.#hasOnlyTombstones(cell)) continue;

      const { buffer, start, end } = this.#getKeyBytes(cell);
      yield buffer.toString('utf8', start, end);
    }
  }

  #hasOnlyTombstones(cell: number): boolean {
    return this.#cells.listPositions(cell).every((position) => this.#packedRecords.isTombstone(position));
  }

  /** Reads the records of a key and caches them. The winning record comes first. */
  #readKeyRecords(key: string, form: RecordForm): readonly SignedRecord[] {
    const cell = this.#findCell(key);
    if (cell === NO_CELL) return this.#cache.remember(key, []);

    const positions = this.#cells.listPositions(cell);
    const hasConflict = positions.length > 1;
    const cachedConflict = hasConflict ? this.#cache.findConflict(key) : null;
    if (cachedConflict !== null) return this.#cache.remember(key, cachedConflict);

    const records = positions.map((position) => this.#readRecordAs(form, position));
    if (hasConflict) records.sort(compareWinnerFirst);

    // A record without its body is not cached, because the body may be available on the next read.
    if (records.every(isBodyAvailable)) this.#cache.remember(key, records);
    return records;
  }

  /** Removes the record at this position, and also removes its key if the key has no other record. */
  #removeAt(cell: number, position: BlockPosition, record: IndexedFields): void {
    this.#index.remove(record, cell);
    const remainingPositions = this.#cells
      .listPositions(cell)
      .filter((otherPosition) => otherPosition !== position);
    this.#cells.setPositions(cell, remainingPositions);
    if (this.#lastRecord?.position === position) this.#lastRecord = null;
    this.#packedRecords.release(position);

    if (remainingPositions.length === 0) {
      const lookup = this.#getKeyLookup(record.key);
      lookup.cell = NO_CELL;
      this.#index.byPath.remove(lookup.pathFingerprint, cell);
      // `KeyOrder` frees the cell, either now or later.
      this.#keyOrder.remove(cell);
    }

    const cachedRecords = this.#cache.findIfLastKey(record.key);
    const remainingRecords = cachedRecords?.filter(({ id }) => id !== record.id) ?? null;
    this.#cache.onKeyChanged(record.key, remainingRecords);
  }

  /** Finds the record with this id, and returns null if there is none. */
  #locate(id: RecordId): RecordLocation | null {
    const { byId } = this.#index;
    const cachedRecord = this.#cache.lastKeyRecords.find((record) => record.id === id);
    const idFingerprint = this.#index.computeIdFingerprint(id);

    for (let cursor = byId.first(idFingerprint); cursor !== NO_CURSOR; cursor = byId.findNext(cursor)) {
      const location = this.#locateInCell(byId.getValue(cursor), id, cachedRecord);
      if (location !== null) return location;
    }
    return null;
  }

  /** @param cachedRecord The record with this id if the cache has it, and otherwise undefined. */
  #locateInCell(cell: number, id: RecordId, cachedRecord: SignedRecord | undefined): RecordLocation | null {
    const positions = this.#cells.listPositions(cell);

    // If the key has several records, comparing their bytes with the cached record is faster than unpacking them all.
    if (cachedRecord !== undefined && positions.length > 1) {
      for (const position of positions) {
        if (this.#packedRecords.isIdenticalTo(position, cachedRecord))
          return { cell, position, record: cachedRecord };
      }
    }

    // Only a large record stores its id. Any other record has to be unpacked, which computes the id.
    for (const position of positions) {
      const bodyReference = this.#packedRecords.findBodyReference(position);
      if (bodyReference === null) {
        const { record } = this.#readRecord(position);
        if (record.id === id) return { cell, position, record };
      } else if (bodyReference.id === id) {
        return { cell, position, record: null };
      }
    }
    return null;
  }

  /** Returns a stub if that form is requested and the record is large, and otherwise the complete record. */
  #readRecordAs(form: RecordForm, position: BlockPosition): SignedRecord {
    const stub = form === 'stub' ? this.#packedRecords.readStub(position) : null;
    return stub ?? this.#readRecord(position).record;
  }

  #readRecord(position: BlockPosition): StoredRecord {
    if (this.#lastRecord?.position === position) return this.#lastRecord;

    const storedRecord = this.#findDraft(position) ?? this.#packedRecords.read(position);
    const { serial, record } = storedRecord;
    if (isBodyAvailable(record)) this.#lastRecord = { position, serial, record };
    return storedRecord;
  }

  /** Returns the original object of the record at this position if the record is not signed yet. */
  #findDraft(position: BlockPosition): StoredDraft | undefined {
    if (this.#unsealedRecords.isEmpty) return undefined;
    return this.#unsealedRecords.find(this.#packedRecords.readSerial(position));
  }

  /** @param knownPath The key's hash, if the caller already has it. */
  #getKeyLookup(key: string, knownPath?: string): KeyLookup {
    if (this.#lastKeyLookup?.key === key) return this.#lastKeyLookup;

    const path = knownPath ?? computeKeyPath(key);
    this.#lastKeyLookup = {
      key,
      path,
      pathFingerprint: this.#index.computePathFingerprint(path),
      cell: NO_CELL,
    };
    return this.#lastKeyLookup;
  }

  /** Returns the cell of a key, or `NO_CELL` if the key has no records. */
  #findCell(key: string): number {
    const lookup = this.#getKeyLookup(key);
    if (lookup.cell !== NO_CELL) return lookup.cell;

    // UTF-8 encodes a lone surrogate as the replacement character, so such a string could match a different key.
    if (!key.isWellFormed()) return NO_CELL;

    const firstCursor = this.#index.byPath.first(lookup.pathFingerprint);
    if (firstCursor === NO_CURSOR) return NO_CELL;

    const keyBuffer = this.#packedRecords.getScratchBuffer(key.length * MAX_UTF8_BYTES_PER_CODE_UNIT);
    const keyLength = keyBuffer.write(key, 0, 'utf8');
    lookup.cell = this.#findCellWithKey(firstCursor, { buffer: keyBuffer, start: 0, end: keyLength });
    return lookup.cell;
  }

  /**
   * Searches the cells that have the key's fingerprint, and returns the first that has exactly this key, or `NO_CELL`.
   *
   * @param firstCursor Points to the first entry of `byPath` that has the key's fingerprint.
   */
  #findCellWithKey(firstCursor: number, key: KeyBytes): number {
    const { byPath } = this.#index;
    for (let cursor = firstCursor; cursor !== NO_CURSOR; cursor = byPath.findNext(cursor)) {
      const cell = byPath.getValue(cursor);
      const cellKey = this.#getKeyBytes(cell);
      // `Buffer.compare` takes the bounds within its argument first, and then the bounds within the buffer itself.
      const isSameKey =
        cellKey.buffer.compare(key.buffer, key.start, key.end, cellKey.start, cellKey.end) === 0;
      if (isSameKey) return cell;
    }
    return NO_CELL;
  }

  #getKeyBytes(cell: number): KeyBytes {
    return this.#packedRecords.getKeyBytes(this.#cells.getFirstPosition(cell));
  }

  /**
   * Updates a record's cell after the allocator has moved the record. A packed record does not contain the number of
   * its cell, so the cell is found through the record's dot.
   */
  #handleRecordMoved(newPosition: BlockPosition, oldPosition: BlockPosition, dot: Dot): void {
    this.#lastRecord = null;

    const { byDot } = this.#index;
    const dotFingerprint = this.#index.computeDotFingerprint(dot);
    for (let cursor = byDot.first(dotFingerprint); cursor !== NO_CURSOR; cursor = byDot.findNext(cursor)) {
      const wasUpdated = this.#cells.replacePosition(byDot.getValue(cursor), oldPosition, newPosition);
      if (wasUpdated) return;
    }
    throw new Error(`no record lies at ${newPosition}`);
  }
}
