/**
 * Holds the records of a `RecordStore` in their compact, packed form (packed-record.ts), and keeps track of how much
 * space they take. Each record occupies one block of the allocator (block-allocator.ts), and is addressed by the
 * position of that block. A record becomes an object only when it is read.
 *
 * Two parts of a record are kept separately. Its seal, which is its signature and proof, is in seal-store.ts. The body
 * of a large record stays on disk (record-bodies.ts), so that only its metadata is packed.
 */
import { BlockAllocator, type BlockPosition } from './block-allocator.ts';
import { isBodyAvailable, type RecordBodies } from './record-bodies.ts';
import { OriginTable } from './origin-table.ts';
import {
  matchesPackedRecord,
  packRecord,
  isPackedTombstone,
  computeMaxPackedBytes,
  readBodyReference,
  readPackedKeyLength,
  getPackedKeyOffset,
  readPackedSealLink,
  readPackedSerial,
  packSeal,
  unpackRecord,
  unpackDot,
  unpackSummary,
  type BodyReference,
  type PackableRecord,
  type PackedRecordSummary,
  type PackingDependencies,
} from './packed-record.ts';
import type { FormerRecord } from '../former-record.ts';
import {
  viewAsBuffer,
  STORED_ID_OFFSET,
  STORED_RECORD_OFFSET,
  type StoredFormReader,
} from '../stored-form.ts';
import { computeBodyLength, type Dot, type SignedRecord } from '../record.ts';
import { isReserved } from '../reserved.ts';
import { SealStore } from './seal-store.ts';
import type { StoredRecord } from '../write.ts';

/**
 * Returns an existing object for the record with this dot (author and sequence number), or null if there is none. The
 * simulator supplies this function, so that its many nodes can share one object for each record.
 */
export type SharedRecordLookup = (dot: Dot) => SignedRecord | null;

/** The location of a key's UTF-8 bytes, which lie in `buffer` from `start` up to but excluding `end`. */
export interface KeyBytes {
  readonly buffer: Buffer;
  readonly start: number;
  readonly end: number;
}

/** Identifies a record whose body is on disk. */
export interface LargeRecordReference extends BodyReference {
  /** The record's position in the store on disk. */
  readonly serial: number;
}

/** The result of one step of `RecordStore.scanLargeRecords`. */
export interface LargeRecordScanStep {
  /** The large records that this step found. The list is often empty. */
  readonly largeRecords: readonly LargeRecordReference[];
  /** The cursor to pass to the next step. */
  readonly nextCursor: number;
}

export interface MemoryUse {
  /** The number of records. */
  readonly recordCount: number;
  /** The memory that is allocated for records and seals, including unused space. */
  readonly heldBytes: number;
  /** The part of `heldBytes` that is in use. */
  readonly liveBytes: number;
  /** The memory of the lookup tables. */
  readonly indexBytes: number;
}

/** An estimate of the space that tombstones (the records of deletes) take. */
export interface TombstoneUsage {
  readonly memoryBytes: number;
  readonly diskBytes: number;
}

/**
 * The typical packed size of a large record, without its key and its context (the list of records that it replaces).
 */
const ESTIMATED_METADATA_BYTES = 64;
/** The typical packed size of one element of a record's context. */
const ESTIMATED_CONTEXT_RANGE_BYTES = 7;
/** What the seal adds to a record's size, after subtracting what packing saves. It assumes an unshared signature. */
const ESTIMATED_NET_SEAL_BYTES = 64;
/** An upper bound for the seal and the index entries of one record. */
const MAX_OVERHEAD_BYTES = 600;

export class PackedRecords {
  readonly #blocks: BlockAllocator;
  /** Gives short numbers to authors and their base sequence numbers, so that a packed dot takes only a few bytes. */
  readonly #origins = new OriginTable();
  readonly #seals = new SealStore();
  readonly #packingDependencies: PackingDependencies = {
    origins: this.#origins,
    seals: this.#seals,
    readBody: (serial, id) => this.#bodies.read(serial, id),
  };
  /** With these dependencies, a large record is unpacked without reading its body. */
  readonly #stubDependencies: PackingDependencies = { ...this.#packingDependencies, readBody: () => null };
  readonly #findSharedRecord: SharedRecordLookup | null;
  readonly #bodies: RecordBodies;
  /** The total length of the bodies on disk, without their keys. The keys are counted in the packed metadata. */
  #largeBodyBytes = 0;
  readonly #tombstoneTotals = { count: 0, packedBytes: 0 };
  #reservedKeyBytes = 0;
  #scratchBuffer = Buffer.alloc(0);

  /**
   * @param onRecordMoved Is called during `release` for each record that the allocator moves.
   * @param findSharedRecord If this function finds an object that is identical to a packed record, `read` returns that
   *   object instead of creating another. Pass null to always create objects.
   */
  constructor(
    onRecordMoved: (newPosition: BlockPosition, oldPosition: BlockPosition, dot: Dot) => void,
    findSharedRecord: SharedRecordLookup | null,
    bodies: RecordBodies,
  ) {
    this.#bodies = bodies;
    this.#findSharedRecord = findSharedRecord;
    this.#blocks = new BlockAllocator((newPosition, oldPosition) => {
      const dot = this.readDot(newPosition);
      onRecordMoved(newPosition, oldPosition, dot);
    });
  }

  /** The memory that is allocated for records and seals, including unused space. */
  get heldBytes(): number {
    return this.#blocks.heldBytes + this.#seals.heldBytes;
  }

  /** The part of `heldBytes` that is in use. */
  get liveBytes(): number {
    return this.#blocks.liveBytes + this.#seals.liveBytes;
  }

  /** An estimate of the space that the records take on disk. */
  get estimatedDiskBytes(): number {
    return this.liveBytes + this.#largeBodyBytes;
  }

  /**
   * Estimates the space that the tombstones take. Every record is assumed to have an equal share of the seals.
   *
   * @param totalRecordCount The number of all records, including those that are not tombstones.
   * @param indexBytesPerRecord The memory that each record takes in addition to its packed form.
   */
  estimateTombstoneUsage(totalRecordCount: number, indexBytesPerRecord: number): TombstoneUsage {
    const { count, packedBytes } = this.#tombstoneTotals;
    if (count === 0) return { memoryBytes: 0, diskBytes: 0 };

    const sealShareBytes = (this.#seals.liveBytes * count) / totalRecordCount;
    const diskBytes = packedBytes + sealShareBytes;
    return { memoryBytes: diskBytes + count * indexBytesPerRecord, diskBytes };
  }

  /**
   * An upper bound for the space that the records of reserved keys take, both in memory and on disk. Reserved keys hold
   * the cluster's own data (reserved.ts).
   */
  get reservedKeyBytes(): number {
    return this.#reservedKeyBytes;
  }

  /** Whether the body of at least one record is kept on disk. */
  get hasLargeRecords(): boolean {
    return this.#largeBodyBytes > 0;
  }

  /**
   * Estimates the memory that a record would take here. The result must be the same before and after the record is
   * signed, so it does not depend on the actual seal.
   */
  estimateRecordBytes({ key, context, bytes }: SignedRecord): number {
    const isPackedCompletely = isBodyAvailable({ bytes }) && !this.#bodies.isBodyKeptOnDisk(bytes, 0);
    if (isPackedCompletely) return computeBodyLength(bytes) + ESTIMATED_NET_SEAL_BYTES;

    return ESTIMATED_METADATA_BYTES + Buffer.byteLength(key) + context.length * ESTIMATED_CONTEXT_RANGE_BYTES;
  }

  /**
   * Adds a record that is not on disk yet, and returns its position.
   *
   * @param serial The number under which the store on disk keeps the record.
   */
  add(serial: number, record: SignedRecord): BlockPosition {
    // `record.bytes` is the record's encoding, also called its canonical bytes. A received record also has a
    // `storedForm`, in which two hashes precede that encoding. The stored form is preferred, because it is already a
    // Buffer.
    const bytes = record.storedForm ?? viewAsBuffer(record.bytes);
    const offset = record.storedForm === undefined ? 0 : STORED_RECORD_OFFSET;

    const isLarge = this.#bodies.isBodyKeptOnDisk(bytes, offset);
    if (isLarge) this.#bodies.add(serial, record);

    // Passing the id makes `packRecord` pack only the metadata. With null, it packs the whole record.
    const id = isLarge ? Buffer.from(record.id, 'hex') : null;
    return this.#packIntoNewBlock(serial, { bytes, offset, id });
  }

  /** Adds a record that was read from disk, and returns its position. */
  load(serial: number, storedForm: StoredFormReader): BlockPosition {
    const { bytes } = storedForm;
    const isLarge = this.#bodies.isBodyKeptOnDisk(bytes, STORED_RECORD_OFFSET);
    const id = isLarge ? bytes.subarray(STORED_ID_OFFSET, STORED_RECORD_OFFSET) : null;
    return this.#packIntoNewBlock(serial, { bytes, offset: STORED_RECORD_OFFSET, id });
  }

  /**
   * Stores the seal of a record that was added before it was signed.
   *
   * @param sealedBytes The record's canonical bytes, which now end with its seal.
   */
  attachSeal(position: BlockPosition, sealedBytes: Uint8Array): void {
    const isLarge = this.findBodyReference(position) !== null;
    if (isLarge) {
      this.#bodies.updateAfterSealing(this.readSerial(position), sealedBytes);
      return;
    }

    const sealOffset = computeBodyLength(sealedBytes);
    const buffer = this.#blocks.getBuffer(position);
    packSeal(viewAsBuffer(sealedBytes), sealOffset, this.#seals, buffer, this.#getEndOffset(position));
  }

  /** Removes a record and frees its memory. This may move other records. */
  release(position: BlockPosition): void {
    const bodyReference = this.findBodyReference(position);
    if (bodyReference === null) {
      // The record is not large, so it has a link to its seal in the seal store, unless it is not signed yet.
      const sealLink = readPackedSealLink(this.#blocks.getBuffer(position), this.#getEndOffset(position));
      if (sealLink !== null) this.#seals.remove(sealLink);
    } else {
      this.#bodies.remove(this.readSerial(position));
      this.#largeBodyBytes -= bodyReference.bodyBytes - this.#readKeyLength(position);
    }

    this.#updateTombstoneTotals(position, -1);
    this.#updateReservedKeyBytes(position, -1);
    this.#blocks.release(position);
  }

  /** Unpacks a record. If the record is large, this reads its body from disk. */
  read(position: BlockPosition): StoredRecord {
    const buffer = this.#blocks.getBuffer(position);
    const start = this.#blocks.getStartOffset(position);
    const end = this.#getEndOffset(position);

    if (this.#findSharedRecord !== null) {
      const { serial, dot } = unpackSummary(buffer, start, this.#origins);
      const record = this.#findSharedRecord(dot);
      const isIdentical =
        record !== null && matchesPackedRecord(record, buffer, start, end, this.#packingDependencies);
      if (isIdentical) return { serial, record };
    }
    return unpackRecord(buffer, start, end, this.#packingDependencies);
  }

  /**
   * Returns a stub for a large record, or null if the record is not large. A stub (the type `FormerRecord`) has all
   * fields except the body, and a function that reads the body later.
   */
  readStub(position: BlockPosition): FormerRecord | null {
    if (!this.hasLargeRecords) return null;

    const bodyReference = this.findBodyReference(position);
    if (bodyReference === null) return null;

    const buffer = this.#blocks.getBuffer(position);
    const start = this.#blocks.getStartOffset(position);
    const { serial, record } = unpackRecord(
      buffer,
      start,
      this.#getEndOffset(position),
      this.#stubDependencies,
    );
    return {
      ...record,
      readBody: this.#bodies.createDeferredReader(serial, record.id),
      bodyBytes: bodyReference.bodyBytes,
    };
  }

  /**
   * Returns the id and the body length of a large record. Returns null for any other record, whose id is not stored and
   * can only be computed by unpacking the record.
   */
  findBodyReference(position: BlockPosition): BodyReference | null {
    const start = this.#blocks.getStartOffset(position);
    return readBodyReference(this.#blocks.getBuffer(position), start, this.#getEndOffset(position));
  }

  /** Returns whether the record at this position is identical to the given record, without unpacking it. */
  isIdenticalTo(position: BlockPosition, record: SignedRecord): boolean {
    const start = this.#blocks.getStartOffset(position);
    const end = this.#getEndOffset(position);
    return matchesPackedRecord(
      record,
      this.#blocks.getBuffer(position),
      start,
      end,
      this.#packingDependencies,
    );
  }

  readSummary(position: BlockPosition): PackedRecordSummary {
    return unpackSummary(
      this.#blocks.getBuffer(position),
      this.#blocks.getStartOffset(position),
      this.#origins,
    );
  }

  isTombstone(position: BlockPosition): boolean {
    return isPackedTombstone(this.#blocks.getBuffer(position), this.#blocks.getStartOffset(position));
  }

  readDot(position: BlockPosition): Dot {
    return unpackDot(this.#blocks.getBuffer(position), this.#blocks.getStartOffset(position), this.#origins);
  }

  readKeyAndDot(position: BlockPosition): Pick<SignedRecord, 'key' | 'dot'> {
    const { buffer, start, end } = this.getKeyBytes(position);
    return { key: buffer.toString('utf8', start, end), dot: this.readDot(position) };
  }

  readSerial(position: BlockPosition): number {
    return readPackedSerial(this.#blocks.getBuffer(position), this.#blocks.getStartOffset(position));
  }

  /** Returns the location of the record's key, without copying the key. It is valid until the next `release`. */
  getKeyBytes(position: BlockPosition): KeyBytes {
    const buffer = this.#blocks.getBuffer(position);
    const recordStart = this.#blocks.getStartOffset(position);
    const keyStart = getPackedKeyOffset(buffer, recordStart);
    return { buffer, start: keyStart, end: keyStart + readPackedKeyLength(buffer, recordStart) };
  }

  /** Returns a temporary buffer of at least this length. The next call, or adding a record, may overwrite it. */
  getScratchBuffer(minLength: number): Buffer {
    if (minLength > this.#scratchBuffer.length) this.#scratchBuffer = Buffer.alloc(minLength);
    return this.#scratchBuffer;
  }

  #packIntoNewBlock(serial: number, record: PackableRecord): BlockPosition {
    if (!Number.isSafeInteger(serial) || serial < 0) throw new RangeError(`serial ${serial}`);

    // The exact length is known only after packing, so the record is packed into a temporary buffer first.
    const canonicalLength = record.bytes.length - record.offset;
    const packed = this.getScratchBuffer(computeMaxPackedBytes(canonicalLength));
    const packedLength = packRecord(serial, record, this.#packingDependencies, packed);
    const position = this.#blocks.allocate(packedLength);
    packed.copy(this.#blocks.getBuffer(position), this.#blocks.getStartOffset(position), 0, packedLength);

    const isLarge = record.id !== null;
    if (isLarge)
      this.#largeBodyBytes += computeBodyLength(record.bytes, record.offset) - readPackedKeyLength(packed, 0);
    this.#updateTombstoneTotals(position, 1);
    this.#updateReservedKeyBytes(position, 1);
    return position;
  }

  /** @param sign Is 1 if the record is being added, and -1 if it is being removed. */
  #updateTombstoneTotals(position: BlockPosition, sign: 1 | -1): void {
    if (!this.isTombstone(position)) return;

    this.#tombstoneTotals.count += sign;
    this.#tombstoneTotals.packedBytes += sign * this.#blocks.getLength(position);
  }

  /** @param sign Is 1 if the record is being added, and -1 if it is being removed. */
  #updateReservedKeyBytes(position: BlockPosition, sign: 1 | -1): void {
    const { buffer, start, end } = this.getKeyBytes(position);
    // Every reserved key begins with a zero byte, so almost no other key has to be decoded.
    const isReservedKey = buffer[start] === 0 && isReserved(buffer.toString('utf8', start, end));
    if (!isReservedKey) return;

    const packedLength = this.#blocks.getLength(position);
    const lengthOnDisk = this.findBodyReference(position)?.bodyBytes ?? 0;
    this.#reservedKeyBytes += sign * (packedLength + lengthOnDisk + MAX_OVERHEAD_BYTES);
  }

  #readKeyLength(position: BlockPosition): number {
    return readPackedKeyLength(this.#blocks.getBuffer(position), this.#blocks.getStartOffset(position));
  }

  #getEndOffset(position: BlockPosition): number {
    return this.#blocks.getStartOffset(position) + this.#blocks.getLength(position);
  }
}
