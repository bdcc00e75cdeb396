/**
 * Holds the records of a `RecordStore` in their compact, packed form (packed-record.ts), and keeps track of how much
 * space they take. Each record occupies one block of the allocator (block-allocator.ts), and is addressed by the
 * position of that block. A record becomes an object only when it is read.
 *
 * Two parts of a record are kept separately. Its seal, which is its signature and proof, is in seal-store.ts. The body
 * of a large record stays on disk (record-bodies.ts), so that only its metadata is packed.
 */
import { Blocks, type Position } from './blocks.ts';
import { isWhole, type Bodies } from './bodies.ts';
import { OriginTable } from './origin-table.ts';
import {
  isPacked,
  pack,
  isPackedTombstone,
  packedBytesMax,
  packedElsewhere,
  packedKeyBytes,
  packedKeyStart,
  packedSealLink,
  packedSerial,
  packSeal,
  unpack,
  unpackDot,
  unpackHead,
  type BodyOnDisk,
  type Packable,
  type PackedHead,
  type Shared,
} from './packed-record.ts';
import type { FormerRecord } from '../former-record.ts';
import { bufferOf, ID_AT, RECORD_AT, type KeptRecord } from '../kept-record.ts';
import { bodyBytesOf, type Dot, type SignedRecord } from '../record.ts';
import { isReserved } from '../reserved.ts';
import { Seals } from './seals.ts';
import type { StoredRecord } from '../write.ts';

/**
 * Returns an existing object for the record with this dot (author and sequence number), or null if there is none. The
 * simulator supplies this function, so that its many nodes can share one object for each record.
 */
export type FindShared = (dot: Dot) => SignedRecord | null;

/** The location of a key's UTF-8 bytes, which lie in `buffer` from `start` up to but excluding `end`. */
export interface KeyBytes {
  readonly memory: Buffer;
  readonly start: number;
  readonly end: number;
}

/** Identifies a record whose body is on disk. */
export interface LargeRecordReference extends BodyOnDisk {
  /** The record's position in the store on disk. */
  readonly serial: number;
}

/** The result of one step of `RecordStore.scanLargeRecords`. */
export interface LargeStep {
  /** The large records that this step found. The list is often empty. */
  readonly large: readonly LargeRecordReference[];
  /** The cursor to pass to the next step. */
  readonly next: number;
}

export interface MemoryUse {
  /** The number of records. */
  readonly records: number;
  /** The memory that is allocated for records and seals, including unused space. */
  readonly heldBytes: number;
  /** The part of `heldBytes` that is in use. */
  readonly liveBytes: number;
  /** The memory of the lookup tables. */
  readonly indexBytes: number;
}

/** An estimate of the space that tombstones (the records of deletes) take. */
export interface TombstoneUsage {
  readonly memory: number;
  readonly store: number;
}

/** The typical packed size of a large record, without its key and its context. */
const ESTIMATED_METADATA_BYTES = 64;
const ESTIMATED_CONTEXT_RANGE_BYTES = 7;
/** The size of the seal of a record that was signed on its own, minus the bytes that packing the record saves. */
const ESTIMATED_NET_SEAL_BYTES = 64;
/** An upper bound for the seal and the index entries of one record. */
const MAX_OVERHEAD_BYTES = 600;

export class PackedRecords {
  readonly #blocks: Blocks;
  readonly #origins = new OriginTable();
  readonly #seals = new Seals();
  readonly #packingDependencies: Shared = {
    origins: this.#origins,
    seals: this.#seals,
    bodyOf: (serial, id) => this.#bodies.read(serial, id),
  };
  /** With these dependencies, a large record is unpacked without reading its body. */
  readonly #stubDependencies: Shared = { ...this.#packingDependencies, bodyOf: () => null };
  readonly #findSharedRecord: FindShared | null;
  readonly #bodies: Bodies;
  /**
   * The total length of the bodies on disk. Their keys are left out, because the packed metadata already counts them.
   */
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
    onRecordMoved: (newPosition: Position, oldPosition: Position, dot: Dot) => void,
    findSharedRecord: FindShared | null,
    bodies: Bodies,
  ) {
    this.#bodies = bodies;
    this.#findSharedRecord = findSharedRecord;
    this.#blocks = new Blocks((newPosition, oldPosition) => {
      const dot = this.dotAt(newPosition);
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
  get storeBytes(): number {
    return this.liveBytes + this.#largeBodyBytes;
  }

  /**
   * Estimates the space that the tombstones take. Every record is assumed to have an equal share of the seals.
   *
   * @param totalRecordCount The number of all records, including those that are not tombstones.
   * @param indexBytesPerRecord The memory that each record takes in addition to its packed form.
   */
  tombstoneBytes(totalRecordCount: number, indexBytesPerRecord: number): TombstoneUsage {
    const { count, packedBytes } = this.#tombstoneTotals;
    if (count === 0) return { memory: 0, store: 0 };

    const sealShareBytes = (this.#seals.liveBytes * count) / totalRecordCount;
    const diskBytes = packedBytes + sealShareBytes;
    return { memory: diskBytes + count * indexBytesPerRecord, store: diskBytes };
  }

  /**
   * An upper bound for the space that the records of reserved keys take, both in memory and on disk. Reserved keys hold
   * the cluster's own data (reserved.ts).
   */
  get reservedBytes(): number {
    return this.#reservedKeyBytes;
  }

  /** Whether the body of at least one record is kept on disk. */
  get hasLarge(): boolean {
    return this.#largeBodyBytes > 0;
  }

  /**
   * Estimates the memory that a record would take here. The result must be the same before and after the record is
   * signed, so it does not depend on the actual seal.
   */
  sizeOf({ key, context, bytes }: SignedRecord): number {
    const isPackedCompletely = isWhole({ bytes }) && !this.#bodies.belongsOnDisk(bytes, 0);
    if (isPackedCompletely) return bodyBytesOf(bytes) + ESTIMATED_NET_SEAL_BYTES;

    return ESTIMATED_METADATA_BYTES + Buffer.byteLength(key) + context.length * ESTIMATED_CONTEXT_RANGE_BYTES;
  }

  /** Adds a record that is not on disk yet, and returns its position. */
  add(serial: number, record: SignedRecord): Position {
    // A record that arrived in a message already has a Buffer with its stored form, which ends with its canonical
    // bytes.
    const bytes = record.kept ?? bufferOf(record.bytes);
    const offset = record.kept === undefined ? 0 : RECORD_AT;

    const isLarge = this.#bodies.belongsOnDisk(bytes, offset);
    if (isLarge) this.#bodies.add(serial, record);

    const id = isLarge ? Buffer.from(record.id, 'hex') : null;
    return this.#packIntoNewBlock(serial, { bytes, from: offset, id });
  }

  /** Adds a record that was read from disk, and returns its position. */
  load(serial: number, storedForm: KeptRecord): Position {
    const { bytes } = storedForm;
    const isLarge = this.#bodies.belongsOnDisk(bytes, RECORD_AT);
    const id = isLarge ? bytes.subarray(ID_AT, RECORD_AT) : null;
    return this.#packIntoNewBlock(serial, { bytes, from: RECORD_AT, id });
  }

  /**
   * Stores the seal of a record that was added before it was signed.
   *
   * @param sealedBytes The record's canonical bytes, which now end with its seal.
   */
  seal(position: Position, sealedBytes: Uint8Array): void {
    const isLarge = this.elsewhere(position) !== null;
    if (isLarge) {
      this.#bodies.seal(this.serialOf(position), sealedBytes);
      return;
    }

    const sealOffset = bodyBytesOf(sealedBytes);
    const buffer = this.#blocks.bytesOf(position);
    packSeal(bufferOf(sealedBytes), sealOffset, this.#seals, buffer, this.#getEndOffset(position));
  }

  /** Removes a record and frees its memory. This may move other records. */
  release(position: Position): void {
    const bodyReference = this.elsewhere(position);
    if (bodyReference === null) {
      const sealLink = packedSealLink(this.#blocks.bytesOf(position), this.#getEndOffset(position));
      if (sealLink !== null) this.#seals.remove(sealLink);
    } else {
      this.#bodies.remove(this.serialOf(position));
      this.#largeBodyBytes -= bodyReference.bytes - this.#readKeyLength(position);
    }

    this.#updateTombstoneTotals(position, -1);
    this.#updateReservedKeyBytes(position, -1);
    this.#blocks.release(position);
  }

  /** Unpacks a record. If the record is large, this reads its body from disk. */
  read(position: Position): StoredRecord {
    const buffer = this.#blocks.bytesOf(position);
    const start = this.#blocks.startOf(position);
    const end = this.#getEndOffset(position);

    if (this.#findSharedRecord !== null) {
      const { serial, dot } = unpackHead(buffer, start, this.#origins);
      const record = this.#findSharedRecord(dot);
      const isIdentical = record !== null && isPacked(record, buffer, start, end, this.#packingDependencies);
      if (isIdentical) return { serial, record };
    }
    return unpack(buffer, start, end, this.#packingDependencies);
  }

  /**
   * Returns a stub for a large record, or null if the record is not large. A stub has all fields except the body, and a
   * function that reads the body later.
   */
  stub(position: Position): FormerRecord | null {
    if (!this.hasLarge) return null;

    const bodyReference = this.elsewhere(position);
    if (bodyReference === null) return null;

    const buffer = this.#blocks.bytesOf(position);
    const start = this.#blocks.startOf(position);
    const { serial, record } = unpack(buffer, start, this.#getEndOffset(position), this.#stubDependencies);
    return { ...record, body: this.#bodies.readerOf(serial, record.id), bodyBytes: bodyReference.bytes };
  }

  /**
   * Returns the id and the body length of a large record. Returns null for any other record, whose id is not stored and
   * can only be computed by unpacking the record.
   */
  elsewhere(position: Position): BodyOnDisk | null {
    const start = this.#blocks.startOf(position);
    return packedElsewhere(this.#blocks.bytesOf(position), start, this.#getEndOffset(position));
  }

  /** Returns whether the record at this position is identical to the given record, without unpacking it. */
  equals(position: Position, record: SignedRecord): boolean {
    const start = this.#blocks.startOf(position);
    const end = this.#getEndOffset(position);
    return isPacked(record, this.#blocks.bytesOf(position), start, end, this.#packingDependencies);
  }

  headOf(position: Position): PackedHead {
    return unpackHead(this.#blocks.bytesOf(position), this.#blocks.startOf(position), this.#origins);
  }

  isTombstone(position: Position): boolean {
    return isPackedTombstone(this.#blocks.bytesOf(position), this.#blocks.startOf(position));
  }

  dotAt(position: Position): Dot {
    return unpackDot(this.#blocks.bytesOf(position), this.#blocks.startOf(position), this.#origins);
  }

  nameOf(position: Position): Pick<SignedRecord, 'key' | 'dot'> {
    const { memory, start, end } = this.keyOf(position);
    return { key: memory.toString('utf8', start, end), dot: this.dotAt(position) };
  }

  serialOf(position: Position): number {
    return packedSerial(this.#blocks.bytesOf(position), this.#blocks.startOf(position));
  }

  /** Returns the location of the record's key, without copying the key. It is valid until the next `release`. */
  keyOf(position: Position): KeyBytes {
    const buffer = this.#blocks.bytesOf(position);
    const recordStart = this.#blocks.startOf(position);
    const keyStart = packedKeyStart(buffer, recordStart);
    return { memory: buffer, start: keyStart, end: keyStart + packedKeyBytes(buffer, recordStart) };
  }

  /** Returns a temporary buffer of at least this length. The next call, or adding a record, may overwrite it. */
  scratch(minLength: number): Buffer {
    if (minLength > this.#scratchBuffer.length) this.#scratchBuffer = Buffer.alloc(minLength);
    return this.#scratchBuffer;
  }

  #packIntoNewBlock(serial: number, record: Packable): Position {
    if (!Number.isSafeInteger(serial) || serial < 0) throw new RangeError(`serial ${serial}`);

    // The exact length is known only after packing, so the record is packed into a temporary buffer first.
    const canonicalLength = record.bytes.length - record.from;
    const packed = this.scratch(packedBytesMax(canonicalLength));
    const packedLength = pack(serial, record, this.#packingDependencies, packed);
    const position = this.#blocks.allocate(packedLength);
    packed.copy(this.#blocks.bytesOf(position), this.#blocks.startOf(position), 0, packedLength);

    const isLarge = record.id !== null;
    if (isLarge) this.#largeBodyBytes += bodyBytesOf(record.bytes, record.from) - packedKeyBytes(packed, 0);
    this.#updateTombstoneTotals(position, 1);
    this.#updateReservedKeyBytes(position, 1);
    return position;
  }

  /** @param sign Is 1 if the record is being added, and -1 if it is being removed. */
  #updateTombstoneTotals(position: Position, sign: 1 | -1): void {
    if (!this.isTombstone(position)) return;

    this.#tombstoneTotals.count += sign;
    this.#tombstoneTotals.packedBytes += sign * this.#blocks.lengthOf(position);
  }

  /** @param sign Is 1 if the record is being added, and -1 if it is being removed. */
  #updateReservedKeyBytes(position: Position, sign: 1 | -1): void {
    const { memory, start, end } = this.keyOf(position);
    // Every reserved key begins with a zero byte, so almost no other key has to be decoded.
    const isReservedKey = memory[start] === 0 && isReserved(memory.toString('utf8', start, end));
    if (!isReservedKey) return;

    const packedLength = this.#blocks.lengthOf(position);
    const lengthOnDisk = this.elsewhere(position)?.bytes ?? 0;
    this.#reservedKeyBytes += sign * (packedLength + lengthOnDisk + MAX_OVERHEAD_BYTES);
  }

  #readKeyLength(position: Position): number {
    return packedKeyBytes(this.#blocks.bytesOf(position), this.#blocks.startOf(position));
  }

  #getEndOffset(position: Position): number {
    return this.#blocks.startOf(position) + this.#blocks.lengthOf(position);
  }
}
