/**
 * The bytes of large records. Memory holds only their heads (`packed-record.ts`); the bytes are read from the store
 * when somebody needs them. The bytes of the newest records stay here until the store can return them, and a little
 * longer.
 *
 * Bytes that the store does not return any more, or returns damaged, are lost. Their record stays live: its head says
 * what it replaces, and its id says which bytes are right (`isWhole`). A read or the scrub finds them
 * (`upkeep/scrub.ts`), and they are fetched from a member (`upkeep/repair.ts`).
 */
import type { RecordId } from '../../ids.ts';
import { canonicalOf, KeptRecord } from '../kept-record.ts';
import { bodyBytesOf, type SignedRecord } from '../record.ts';

/** Reads single records of the store. */
export interface BodyReader {
  /**
   * What the store keeps under this serial, see `keptForm`; valid until the next call. Null if the serial is empty, not
   * written yet, or damaged.
   *
   * @throws when the store's own structure is damaged
   */
  read(serial: number): Uint8Array | null;
}

export interface BodiesOptions {
  /**
   * Records of more bytes than this have their bodies in the store. The seal does not count, because an author adds it
   * later. Default 636: 1 KiB with the longest seal. A read from the store costs a few µs more. Raising it can make an
   * existing store too large for its memory.
   */
  readonly packedBytesMax: number;
  /**
   * This many bytes of the newest records stay in memory although the store has them. Default 2 MiB: new records are
   * read again soon, to be sent to members.
   */
  readonly youngBytesMax: number;
}

const BODIES_DEFAULTS: BodiesOptions = { packedBytesMax: 636, youngBytesMax: 2_097_152 };

const TOMBSTONE = 1;
/** Eviction stops after finding this many records that the store does not have yet. */
const MISSES_MAX = 4;
/**
 * The most lost records remembered: half of what a `Map` can hold. Others are found again when they are read. Each
 * takes at most 150 bytes, which is less than its head and indexes take.
 */
const LOST_MAX = 2 ** 23;

interface Young {
  readonly id: RecordId;
  readonly bytes: Uint8Array;
  /** the first pass of the scrub that did not find it in the store */
  missedIn?: number;
}

/** Reads large records from the store, caches the newest, and tracks the lost ones. */
export class Bodies {
  readonly #reader: BodyReader | null;
  readonly #options: BodiesOptions;
  /** by serial, oldest first */
  readonly #young = new Map<number, Young>();
  #youngBytes = 0;
  /** by serial; found by reading, and no more than `LOST_MAX` */
  readonly #lost = new Map<number, RecordId>();
  /** serials behind a damaged page of the store. They cannot be written either, so no member is asked for them */
  readonly #unreachable = new Set<number>();
  /** how many were found damaged since `drainFound` */
  #found = 0;

  /** @param reader null: all records are held in memory */
  constructor(reader: BodyReader | null, options: BodiesOptions = BODIES_DEFAULTS) {
    this.#reader = reader;
    this.#options = options;
  }

  /** Whether memory holds only the head of this record. @param bytes canonical, from `from` to their end */
  belongsOnDisk(bytes: Uint8Array, from: number): boolean {
    const isLarge = isWhole({ bytes }) && bodyBytesOf(bytes, from) > this.#options.packedBytesMax;
    return isLarge && this.#reader !== null && bytes[from + 1] !== TOMBSTONE;
  }

  /** Bytes held in memory. */
  get heldBytes(): number {
    return this.#youngBytes;
  }

  /** Adds a record that the store does not have yet. */
  add(serial: number, { id, bytes }: Pick<SignedRecord, 'id' | 'bytes'>): void {
    this.#young.set(serial, { id, bytes });
    this.#youngBytes += bytes.length;
    this.#pruneReplaced();
  }

  /** Forgets the oldest bytes that the store has. Records that are missing or damaged there are tried again later. */
  #pruneReplaced(): void {
    let misses = 0;
    for (const [serial, young] of this.#young) {
      if (this.#youngBytes <= this.#options.youngBytesMax || misses === MISSES_MAX) return;
      if (this.#stored(serial, young.id) !== null) this.remove(serial);
      else {
        misses += 1;
        this.#young.delete(serial);
        this.#young.set(serial, young);
      }
    }
  }

  /** Updates a local record once it is sealed. @param bytes including the seal */
  seal(serial: number, bytes: Uint8Array): void {
    const young = this.#young.get(serial);
    if (young === undefined) return;
    this.#young.set(serial, { id: young.id, bytes });
    this.#youngBytes += bytes.length - young.bytes.length;
  }

  remove(serial: number): void {
    this.#lost.delete(serial);
    const young = this.#young.get(serial);
    if (young === undefined) return;
    this.#young.delete(serial);
    this.#youngBytes -= young.bytes.length;
  }

  /** The canonical bytes of a record; null: they are lost. */
  read(serial: number, id: RecordId): Uint8Array | null {
    const young = this.#young.get(serial);
    if (young !== undefined) return young.bytes;
    const bytes = this.#copied(serial, id);
    if (bytes === null) this.#lose(serial, id);
    return bytes;
  }

  /**
   * Checks the store's copy of a record. The store may not have a new record yet, so one whose bytes are still here is
   * lost only if a later pass misses it too.
   */
  check(serial: number, id: RecordId, pass: number): void {
    if (this.#stored(serial, id) !== null) return void this.#lost.delete(serial);
    const young = this.#young.get(serial);
    if (young !== undefined) young.missedIn ??= pass;
    if (young?.missedIn !== pass) this.#lose(serial, id);
  }

  /** How many records were found damaged since the last call. */
  drainFound(): number {
    const found = this.#found;
    this.#found = 0;
    return found;
  }

  /**
   * Like `read`, for a record that may be removed here first. It works until the store removes the record too, and a
   * miss is no loss. Bytes that are in memory now are kept, because the store may not return them yet.
   */
  readerOf(serial: number, id: RecordId): () => Uint8Array | null {
    const young = this.#young.get(serial)?.bytes;
    return () => young ?? this.#copied(serial, id);
  }

  get unreachableCount(): number {
    return this.#unreachable.size;
  }

  get lostCount(): number {
    return this.#lost.size;
  }

  /** Records whose bytes were found to be lost, in that order. @param from how many to skip */
  lost(from = 0, count = Infinity): readonly RecordId[] {
    const ids: RecordId[] = [];
    let at = 0;
    for (const id of this.#lost.values()) {
      if (ids.length >= count) break;
      if (at >= from) ids.push(id);
      at += 1;
    }
    return ids;
  }

  /** Restores the bytes of a lost record. @returns whether it was lost; then it must be stored again */
  heal(serial: number, record: Pick<SignedRecord, 'id' | 'bytes'>): boolean {
    if (this.#lost.get(serial) !== record.id) return false;
    this.remove(serial);
    this.add(serial, record);
    return true;
  }

  #lose(serial: number, id: RecordId): void {
    if (this.#lost.has(serial) || this.#unreachable.has(serial) || this.#lost.size >= LOST_MAX) return;
    this.#lost.set(serial, id);
    this.#found += 1;
  }

  #copied(serial: number, id: RecordId): Uint8Array | null {
    const kept = this.#stored(serial, id);
    return kept === null ? null : new Uint8Array(canonicalOf(kept));
  }

  /** @returns null unless the store has this very record under the serial */
  #stored(serial: number, id: RecordId): Uint8Array | null {
    try {
      const kept = this.#reader?.read(serial) ?? null;
      this.#unreachable.delete(serial);
      return kept !== null && new KeptRecord(kept).id === id ? kept : null;
    } catch {
      if (this.#unreachable.has(serial) || this.#unreachable.size >= LOST_MAX) return null;
      this.#unreachable.add(serial);
      this.#found += 1;
      return null;
    }
  }
}

/**
 * Whether the bytes of a record are here. Without them its value is '', which is not JSON. Everything else is right, so
 * it can be compared and replaced, but neither shown nor sent.
 */
export function isWhole({ bytes }: Pick<SignedRecord, 'bytes'>): boolean {
  return bytes.length > 0;
}
