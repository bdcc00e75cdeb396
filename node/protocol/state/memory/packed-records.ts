/** The packed records, each in a block of memory. A record becomes an object when somebody reads it. */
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

/** @returns the record with that dot if it already exists as an object, or null */
export type FindShared = (dot: Dot) => SignedRecord | null;

/** The location of a key's UTF-8 bytes. */
export interface KeyBytes {
  readonly memory: Buffer;
  readonly start: number;
  readonly end: number;
}

/** One step of a walk over all keys. */
export interface LargeStep {
  /** the records of this step whose bodies are in the store; often none */
  readonly large: readonly (BodyOnDisk & { readonly serial: number })[];
  /** where the walk goes on */
  readonly next: number;
}

export interface MemoryUse {
  readonly records: number;
  /** slabs, waste included */
  readonly heldBytes: number;
  /** packed records in their frames */
  readonly liveBytes: number;
  /** tables and cells */
  readonly indexBytes: number;
}

/** Packed size, without the key, of a record whose body is in the store. */
const HEAD_BYTES = 64;
const CONTEXT_ENTRY_BYTES = 7;
/** The seal of a record that was written alone, less what packing saves. */
const SEAL_SHARE_BYTES = 64;
/** The longest seal and the indexes of one record, rounded up. */
const OVERHEAD_BYTES_MAX = 600;

/** Packs records into blocks, and unpacks them by position. */
export class PackedRecords {
  readonly #blocks: Blocks;
  readonly #origins = new OriginTable();
  readonly #seals = new Seals();
  readonly #shared: Shared = {
    origins: this.#origins,
    seals: this.#seals,
    bodyOf: (serial, id) => this.#bodies.read(serial, id),
  };
  readonly #sharedByStubs: Shared = { ...this.#shared, bodyOf: () => null };
  readonly #sharedRecords: FindShared | null;
  readonly #bodies: Bodies;
  /** of the records whose bodies are in the store, without the keys: their heads count those */
  #elsewhereBytes = 0;
  readonly #tombstones = { count: 0, bytes: 0 };
  #reservedBytes = 0;
  #scratch = Buffer.alloc(0);

  /**
   * @param moved a record is now at `to`; called by `release`
   * @param sharedRecords records that exist as objects anyway: one that equals the packed bytes is returned instead of
   *   a new object
   */
  constructor(
    moved: (to: Position, from: Position, dot: Dot) => void,
    sharedRecords: FindShared | null,
    bodies: Bodies,
  ) {
    this.#bodies = bodies;
    this.#blocks = new Blocks((to, from) => moved(to, from, this.dotAt(to)));
    this.#sharedRecords = sharedRecords;
  }

  /** Memory held, waste included. */
  get heldBytes(): number {
    return this.#blocks.heldBytes + this.#seals.heldBytes;
  }

  get liveBytes(): number {
    return this.#blocks.liveBytes + this.#seals.liveBytes;
  }

  /** About what the records take in the store. */
  get storeBytes(): number {
    return this.liveBytes + this.#elsewhereBytes;
  }

  /**
   * About what the tombstones take. Seals are divided evenly among all records.
   *
   * @param records how many there are in all
   * @param indexBytes what each takes in memory besides
   */
  tombstoneBytes(records: number, indexBytes: number): { readonly memory: number; readonly store: number } {
    const { count, bytes } = this.#tombstones;
    const store = count === 0 ? 0 : bytes + (this.#seals.liveBytes * count) / records;
    return { memory: store + count * indexBytes, store };
  }

  /** The most that the records of reserved keys take, in memory or in the store. */
  get reservedBytes(): number {
    return this.#reservedBytes;
  }

  /** Whether the body of any record is in the store. */
  get hasLarge(): boolean {
    return this.#elsewhereBytes > 0;
  }

  /** About how many bytes a record takes here. It must not depend on the seal, which a draft lacks. */
  sizeOf({ key, context, bytes }: SignedRecord): number {
    if (isWhole({ bytes }) && !this.#bodies.belongsOnDisk(bytes, 0))
      return bodyBytesOf(bytes) + SEAL_SHARE_BYTES;
    return HEAD_BYTES + Buffer.byteLength(key) + context.length * CONTEXT_ENTRY_BYTES;
  }

  /** Adds a record that the store does not have yet. */
  add(serial: number, record: SignedRecord): Position {
    const [bytes, from] = record.kept === undefined ? [bufferOf(record.bytes), 0] : [record.kept, RECORD_AT];
    if (!this.#bodies.belongsOnDisk(bytes, from)) return this.#add(serial, { bytes, from, id: null });
    this.#bodies.add(serial, record);
    return this.#add(serial, { bytes, from, id: Buffer.from(record.id, 'hex') });
  }

  /** Adds a record that the store has. */
  load(serial: number, { bytes }: KeptRecord): Position {
    const id = this.#bodies.belongsOnDisk(bytes, RECORD_AT) ? bytes.subarray(ID_AT, RECORD_AT) : null;
    return this.#add(serial, { bytes, from: RECORD_AT, id });
  }

  /** Adds the seal to a record that was a draft. @param bytes of the record, canonical */
  seal(position: Position, bytes: Uint8Array): void {
    if (this.elsewhere(position) !== null) return this.#bodies.seal(this.serialOf(position), bytes);
    const canonical = bufferOf(bytes);
    packSeal(
      canonical,
      bodyBytesOf(bytes),
      this.#seals,
      this.#blocks.bytesOf(position),
      this.#endOf(position),
    );
  }

  /** Frees a record. Other records may move. */
  release(position: Position): void {
    const elsewhere = this.elsewhere(position);
    if (elsewhere !== null) {
      this.#bodies.remove(this.serialOf(position));
      this.#elsewhereBytes -= elsewhere.bytes - this.#keyBytesOf(position);
    } else {
      const link = packedSealLink(this.#blocks.bytesOf(position), this.#endOf(position));
      if (link !== null) this.#seals.remove(link);
    }
    this.#countTombstone(position, -1);
    this.#countReserved(position, -1);
    this.#blocks.release(position);
  }

  read(position: Position): StoredRecord {
    const start = this.#blocks.startOf(position);
    const end = start + this.#blocks.lengthOf(position);
    const memory = this.#blocks.bytesOf(position);
    if (this.#sharedRecords !== null) {
      const { serial, dot } = unpackHead(memory, start, this.#origins);
      const record = this.#sharedRecords(dot);
      if (record !== null && isPacked(record, memory, start, end, this.#shared)) return { serial, record };
    }
    return unpack(memory, start, end, this.#shared);
  }

  /** A large record without its body; null: the record is small. */
  stub(position: Position): FormerRecord | null {
    const elsewhere = this.hasLarge ? this.elsewhere(position) : null;
    if (elsewhere === null) return null;
    const [memory, start] = [this.#blocks.bytesOf(position), this.#blocks.startOf(position)];
    const { serial, record } = unpack(memory, start, this.#endOf(position), this.#sharedByStubs);
    return { ...record, body: this.#bodies.readerOf(serial, record.id), bodyBytes: elsewhere.bytes };
  }

  /** Id and length of a record whose body is in the store; null: it is packed, and its id must be hashed. */
  elsewhere(position: Position): BodyOnDisk | null {
    const start = this.#blocks.startOf(position);
    return packedElsewhere(this.#blocks.bytesOf(position), start, start + this.#blocks.lengthOf(position));
  }

  /** Whether the record at this position is this one, byte by byte. */
  equals(position: Position, record: SignedRecord): boolean {
    const start = this.#blocks.startOf(position);
    const end = start + this.#blocks.lengthOf(position);
    return isPacked(record, this.#blocks.bytesOf(position), start, end, this.#shared);
  }

  headOf(position: Position): PackedHead {
    return unpackHead(this.#blocks.bytesOf(position), this.#blocks.startOf(position), this.#origins);
  }

  isTombstone(position: Position): boolean {
    return isPackedTombstone(this.#blocks.bytesOf(position), this.#blocks.startOf(position));
  }

  nameOf(position: Position): Pick<SignedRecord, 'key' | 'dot'> {
    const { memory, start, end } = this.keyOf(position);
    return { key: memory.toString('utf8', start, end), dot: this.dotAt(position) };
  }

  serialOf(position: Position): number {
    return packedSerial(this.#blocks.bytesOf(position), this.#blocks.startOf(position));
  }

  keyOf(position: Position): KeyBytes {
    const memory = this.#blocks.bytesOf(position);
    const at = this.#blocks.startOf(position);
    const start = packedKeyStart(memory, at);
    return { memory, start, end: start + packedKeyBytes(memory, at) };
  }

  /** Memory that is valid until the next call. */
  scratch(length: number): Buffer {
    if (length > this.#scratch.length) this.#scratch = Buffer.alloc(length);
    return this.#scratch;
  }

  #add(serial: number, record: Packable): Position {
    if (!Number.isSafeInteger(serial) || serial < 0) throw new RangeError(`serial ${serial}`);
    const packed = this.scratch(packedBytesMax(record.bytes.length - record.from));
    const length = pack(serial, record, this.#shared, packed);
    const position = this.#blocks.allocate(length);
    if (record.id !== null)
      this.#elsewhereBytes += bodyBytesOf(record.bytes, record.from) - packedKeyBytes(packed, 0);
    packed.copy(this.#blocks.bytesOf(position), this.#blocks.startOf(position), 0, length);
    this.#countTombstone(position, 1);
    this.#countReserved(position, 1);
    return position;
  }

  #countTombstone(position: Position, change: 1 | -1): void {
    if (!this.isTombstone(position)) return;
    this.#tombstones.count += change;
    this.#tombstones.bytes += change * this.#blocks.lengthOf(position);
  }

  #countReserved(position: Position, change: 1 | -1): void {
    const { memory, start, end } = this.keyOf(position);
    if (memory[start] !== 0 || !isReserved(memory.toString('utf8', start, end))) return;
    const bytes = this.#blocks.lengthOf(position) + (this.elsewhere(position)?.bytes ?? 0);
    this.#reservedBytes += change * (bytes + OVERHEAD_BYTES_MAX);
  }

  #keyBytesOf(position: Position): number {
    return packedKeyBytes(this.#blocks.bytesOf(position), this.#blocks.startOf(position));
  }

  #endOf(position: Position): number {
    return this.#blocks.startOf(position) + this.#blocks.lengthOf(position);
  }

  dotAt(position: Position): Dot {
    return unpackDot(this.#blocks.bytesOf(position), this.#blocks.startOf(position), this.#origins);
  }
}
