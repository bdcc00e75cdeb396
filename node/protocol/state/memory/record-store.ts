/**
 * The live records, packed: about 130 bytes for a record with a key of 20 bytes, beyond its value, where objects take
 * ten times that.
 *
 * Each key has a cell (`key-cells.ts`), which leads to its records. Three tables of fingerprints lead to cells
 * (`record-index.ts`). Some records are also cached as objects (`live-cache.ts`).
 */
import type { RecordId } from '../../ids.ts';
import type { CooperativeTask } from '../../cooperative-task.ts';
import type { Form } from '../former-record.ts';
import { DIGEST_BYTES, ID_AT, PATH_AT, type KeptRecord } from '../kept-record.ts';
import { ALL_KEYS, type KeyRange } from '../key-range.ts';
import { hasValue } from '../key-view.ts';
import { LOADED_PIECE_RECORDS } from '../options.ts';
import { greatestFirst } from '../merge.ts';
import { pathOf } from '../merkle.ts';
import type { ReceivedRecord } from '../received-record.ts';
import type { Dot, SignedRecord } from '../record.ts';
import type { StoredDraft, StoredRecord } from '../write.ts';
import type { Position } from './blocks.ts';
import { Bodies, isWhole } from './bodies.ts';
import { KeyCells } from './key-cells.ts';
import { KeyOrder } from './key-order.ts';
import { LiveCache } from './live-cache.ts';
import type { LiveDots } from './live-dots.ts';
import type { PackedHead } from './packed-record.ts';
import {
  PackedRecords,
  type FindShared,
  type KeyBytes,
  type LargeStep,
  type MemoryUse,
} from './packed-records.ts';
import { RecordIndex } from './record-index.ts';
import { UnsealedRecords } from './unsealed-records.ts';

/** No cell. */
const NONE = 0;
/** Overhead per record: tables and cells, its trie entry, and V8's share. Measured. */
const INDEX_BYTES = 134;

/** What the indexes need of a record. */
type Indexed = Pick<SignedRecord, 'key' | 'id' | 'dot'>;

interface Found {
  readonly cell: number;
  readonly position: Position;
  /** null: its body is in the store and was not read */
  readonly record: SignedRecord | null;
}

/** How a key is found. */
interface KeyLookup {
  readonly key: string;
  readonly path: string;
  readonly print: number;
  /** `NONE` until a search has found it */
  cell: number;
}

/** Holds records outside the heap, and finds them by key, id or dot. It applies no merge rules. */
export class RecordStore {
  readonly #packed: PackedRecords;
  readonly #index: RecordIndex;
  readonly #cells = new KeyCells();
  readonly #order: KeyOrder;
  readonly #unsealed = new UnsealedRecords();
  readonly #cache = new LiveCache();
  /** the record that was put or unpacked last, which is often asked for again at once */
  #latest: (StoredRecord & { readonly position: Position }) | null = null;
  /** of the last key whose path was asked for */
  #lookup: KeyLookup | null = null;

  /**
   * @param secret known only to this node; see `Fingerprinter`
   * @param sharedRecords see `PackedRecords`
   * @param bodies of large records; by default all are packed
   */
  constructor(
    secret: Uint8Array,
    sharedRecords: FindShared | null = null,
    bodies: Bodies = new Bodies(null),
  ) {
    this.#packed = new PackedRecords((to, from, dot) => this.#moved(to, from, dot), sharedRecords, bodies);
    this.#index = new RecordIndex(secret);
    this.#order = new KeyOrder({
      cells: () => this.#index.byPath.numbers(),
      keyOf: (cell) => this.#keyOf(cell),
      released: (cell) => this.#cells.free(cell),
    });
  }

  /** Number of records, siblings included. */
  get count(): number {
    return this.#index.byId.size;
  }

  get keyCount(): number {
    return this.#index.byPath.size;
  }

  /** About what a record takes in memory, tables included. */
  costOf(record: SignedRecord): number {
    return this.#packed.sizeOf(record) + INDEX_BYTES;
  }

  /** About what all records take in memory, tables included. Bodies in the store do not count. */
  get bytes(): number {
    return this.#packed.liveBytes + this.count * INDEX_BYTES;
  }

  /** About what they take in the store. */
  get storeBytes(): number {
    return this.#packed.storeBytes;
  }

  /** The most that reserved keys take of `bytes`, and of `storeBytes`. */
  get reservedBytes(): number {
    return this.#packed.reservedBytes;
  }

  /** About how much of `bytes` and `storeBytes` the tombstones take. */
  get tombstoneBytes(): { readonly memory: number; readonly store: number } {
    return this.#packed.tombstoneBytes(this.count, INDEX_BYTES);
  }

  memory(): MemoryUse {
    const { heldBytes, liveBytes } = this.#packed;
    return { records: this.count, heldBytes, liveBytes, indexBytes: this.#index.bytes + this.#cells.bytes };
  }

  /**
   * Adds a record alongside the live records of its key.
   *
   * @param serial its number in the store
   * @param record not here yet
   */
  put(serial: number, record: SignedRecord): void {
    const { key } = record;
    const before = this.#cache.ofLast(key);
    const lookup = this.#lookupOf(key);
    const isFirst = before?.length === 0 || this.#cellOfKey(key) === NONE;
    const position = this.#packed.add(serial, record);
    if (isFirst) {
      lookup.cell = this.#cells.add(position);
      this.#index.byPath.add(lookup.print, lookup.cell);
      this.#order.add(lookup.cell);
    } else this.#cells.set(lookup.cell, [...this.#cells.all(lookup.cell), position]);
    this.#index.add(record, lookup.cell);
    this.#latest = { position, serial, record };
    this.#cache.changed(key, isFirst ? [record] : before && [record, ...before].sort(greatestFirst));
  }

  /** Whether this key certainly has no record here. @param path its 32 bytes, at `at` */
  lacks(path: Buffer, at: number): boolean {
    return this.#index.byPath.first(this.#index.ofDigestIn(path, at)) < 0;
  }

  /** Like `put`, for a record whose key passed `lacks`: nothing is looked up. */
  putFirst(serial: number, record: ReceivedRecord): void {
    const cell = this.#cells.add(this.#packed.add(serial, record));
    this.#index.byPath.add(this.#index.ofDigestIn(record.kept, PATH_AT), cell);
    this.#index.byId.add(this.#index.ofDigestIn(record.kept, ID_AT), cell);
    this.#index.addDot(record.dot, cell);
    this.#order.add(cell);
    this.#cache.keep(record.key, [record]);
  }

  /** Like `put` and `remove`, for the usual overwrite. @param former the key's only record. @returns its serial */
  replace(former: SignedRecord, { serial, record }: StoredRecord): number {
    const cell = this.#cellOfKey(record.key);
    const formerAt = this.#cells.first(cell);
    const formerSerial = this.#packed.serialOf(formerAt);
    const position = this.#packed.add(serial, record);
    this.#cells.replace(cell, formerAt, position);
    this.#index.add(record, cell);
    this.#index.remove(former, cell);
    this.#unsealed.remove(formerSerial);
    this.#latest = { position, serial, record };
    this.#packed.release(formerAt);
    this.#cache.changed(record.key, [record]);
    return formerSerial;
  }

  /** Says that a record here has no seal yet. `live` and others return this very object until `sealed`. */
  markDraft({ serial, record }: StoredDraft): void {
    this.#unsealed.add({ serial, record, cell: this.#cellOfKey(record.key) });
  }

  /**
   * Adds a record from the local store, twice as fast as `put`. Call it before any `put`. Lookups find the record only
   * after `loaded`.
   */
  load(serial: number, kept: KeptRecord): void {
    const cell = this.#cells.add(this.#packed.load(serial, kept));
    this.#index.load(kept, cell);
  }

  /**
   * Makes everything that was loaded findable, in pieces.
   *
   * @returns records beyond the first of their key, oldest first. Each is read and removed only when the walk reaches
   *   it, because all of them may not fit in memory. The store is sound only after that walk
   */
  *loaded(): CooperativeTask<Iterable<StoredRecord>> {
    const left: number[] = [];
    for (const cell of yield* this.#index.loaded()) {
      const { print } = this.#lookupOf(this.#packed.nameOf(this.#cells.first(cell)).key);
      // Equal fingerprints are in the order of their cells, so the first cell of a key is found first.
      if (this.#cellOf(this.#index.byPath.first(print), this.#keyOf(cell)) === cell) continue;
      if (left.push(cell) % LOADED_PIECE_RECORDS === 0) yield;
    }
    const serialOf = (cell: number): number => this.#packed.serialOf(this.#cells.first(cell));
    return this.#extract(left.sort((a, b) => serialOf(a) - serialOf(b)));
  }

  *#extract(cells: readonly number[]): Generator<StoredRecord, void, undefined> {
    for (const cell of cells) {
      const stored = this.#read(this.#cells.first(cell));
      this.#drop(cell, this.#cells.first(cell), stored.record);
      this.#cache.changed(stored.record.key, null);
      yield stored;
    }
  }

  /** All drafts have their seals now. */
  sealed(): void {
    for (const { serial, cell, record } of this.#unsealed.drain())
      for (const position of this.#cells.all(cell))
        if (this.#packed.serialOf(position) === serial) this.#packed.seal(position, record.bytes);
  }

  /** @returns the record's serial, or null when it is not here */
  remove(id: RecordId): number | null {
    const found = this.#find(id);
    if (found === null) return null;
    const { cell, position, record } = found;
    const serial = this.#packed.serialOf(position);
    this.#unsealed.remove(serial);
    this.#drop(cell, position, record ?? { id, ...this.#packed.nameOf(position) });
    return serial;
  }

  /** The records of a key, greatest first. */
  live(key: string): readonly SignedRecord[] {
    return this.#cache.ofLast(key) ?? this.#unpackKey(key, 'whole');
  }

  /** Like `live`, but may return stubs. @param kept a stored form with the key's path */
  beforeChange(key: string, kept?: Buffer): readonly SignedRecord[] {
    if (kept !== undefined) this.#lookupOf(key, kept.toString('hex', PATH_AT, PATH_AT + DIGEST_BYTES));
    return this.#cache.ofLast(key) ?? this.#unpackKey(key, 'stub');
  }

  /** Like `pathOf`, but caches the last hash, because several callers in a row ask for the same key. */
  path(key: string): string {
    return this.#lookupOf(key).path;
  }

  hasKey(key: string): boolean {
    return this.#cellOfKey(key) !== NONE;
  }

  /** Whether the winner is a value. Unpacks nothing if the key has only one record. */
  hasValue(key: string): boolean {
    const cell = this.#cellOfKey(key);
    if (cell === NONE) return false;
    if (this.#cells.all(cell).length > 1) return hasValue(this.beforeChange(key));
    return !this.#packed.isTombstone(this.#cells.first(cell));
  }

  /** Null also when its bytes are lost. */
  record(id: RecordId): SignedRecord | null {
    const record = this.recordOrStub(id, 'whole');
    return record !== null && isWhole(record) ? record : null;
  }

  /** Like `record`, but also returns one whose bytes are lost. */
  recordOrStub(id: RecordId, form: Form): SignedRecord | null {
    const found = this.#find(id);
    return found === null ? null : (found.record ?? this.#readAs(form, found.position));
  }

  has(id: RecordId): boolean {
    return this.#find(id) !== null;
  }

  /** Like `has(record.id)`, but faster if these very bytes are here. */
  holds(record: SignedRecord): boolean {
    const { byId } = this.#index;
    const print = this.#index.ofId(record.id);
    for (let at = byId.first(print); at >= 0; at = byId.next(at))
      for (const position of this.#cells.all(byId.at(at)))
        if (this.#packed.equals(position, record)) return true;
    // The same fact may be here with another seal, or as a draft.
    return this.has(record.id);
  }

  /** The records of this dot: several only when their author signed it twice. */
  ofDot(dot: Dot, form: Form = 'whole'): readonly SignedRecord[] {
    const { byDot } = this.#index;
    const cells: number[] = [];
    for (let at = byDot.first(this.#index.ofDot(dot)); at >= 0; at = byDot.next(at))
      if (!cells.includes(byDot.at(at))) cells.push(byDot.at(at));
    const records: SignedRecord[] = [];
    for (const cell of cells) {
      for (const position of this.#cells.all(cell)) {
        // Making a record takes longer than looking at its dot, and a key may have many.
        const { author, sequence } = this.#packed.dotAt(position);
        if (author === dot.author && sequence === dot.sequence) records.push(this.#readAs(form, position));
      }
    }
    return records;
  }

  /** See `LiveDots`. */
  get dots(): Pick<LiveDots, 'among' | 'countOf' | 'first'> {
    return this.#index.dots;
  }

  serialOf(id: RecordId): number | null {
    const found = this.#find(id);
    return found === null ? null : this.#packed.serialOf(found.position);
  }

  /** All records, in no particular order. A change ends a walk under way. */
  *heads(): Generator<PackedHead & { readonly read: () => SignedRecord }, void, undefined> {
    for (const cell of this.#index.byPath.numbers())
      for (const position of this.#cells.all(cell))
        yield Object.assign(this.#packed.headOf(position), { read: () => this.#read(position).record });
  }

  get hasLarge(): boolean {
    return this.#packed.hasLarge;
  }

  /**
   * Looks at the next key, in the order of their fingerprints. The store may change between two steps: a walk still
   * meets each key that stays, once.
   *
   * @param from 0, then `next` of the step before. @returns null after the last key
   */
  largeFrom(from: number): LargeStep | null {
    const { byPath } = this.#index;
    const print = byPath.ceiling(from);
    if (print === null) return null;
    const large: LargeStep['large'][number][] = [];
    for (let at = byPath.first(print); at >= 0; at = byPath.next(at)) {
      for (const position of this.#cells.all(byPath.at(at))) {
        const elsewhere = this.#packed.elsewhere(position);
        if (elsewhere !== null) large.push({ ...elsewhere, serial: this.#packed.serialOf(position) });
      }
    }
    return { large, next: print + 1 };
  }

  /** Keys in the order of their UTF-8 bytes, or in the opposite one. A change ends a walk under way. */
  *keysIn(range: KeyRange = ALL_KEYS, isReverse = false, skipsDeleted = false): Iterable<string> {
    for (const cell of this.#order.within(range, isReverse)) {
      if (skipsDeleted && this.#cells.all(cell).every((at) => this.#packed.isTombstone(at))) continue;
      const { memory, start, end } = this.#keyOf(cell);
      yield memory.toString('utf8', start, end);
    }
  }

  #unpackKey(key: string, form: Form): readonly SignedRecord[] {
    const cell = this.#cellOfKey(key);
    if (cell === NONE) return this.#cache.keep(key, []);
    const positions = this.#cells.all(cell);
    const known = positions.length > 1 ? this.#cache.ofConflict(key) : null;
    if (known !== null) return this.#cache.keep(key, known);
    const live = positions.map((position) => this.#readAs(form, position));
    if (live.length > 1) live.sort(greatestFirst);
    // Lost bytes may come back.
    if (live.every(isWhole)) this.#cache.keep(key, live);
    return live;
  }

  #drop(cell: number, position: Position, record: Indexed): void {
    this.#index.remove(record, cell);
    const left = this.#cells.all(cell).filter((other) => other !== position);
    this.#cells.set(cell, left);
    if (this.#latest?.position === position) this.#latest = null;
    this.#packed.release(position);
    if (left.length === 0) {
      const lookup = this.#lookupOf(record.key);
      lookup.cell = NONE;
      this.#index.byPath.remove(lookup.print, cell);
      this.#order.remove(cell);
    }
    const before = this.#cache.ofLast(record.key);
    this.#cache.changed(record.key, before?.filter(({ id }) => id !== record.id) ?? null);
  }

  #find(id: RecordId): Found | null {
    const { byId } = this.#index;
    const asked = this.#cache.last.find((record) => record.id === id);
    for (let at = byId.first(this.#index.ofId(id)); at >= 0; at = byId.next(at)) {
      const cell = byId.at(at);
      const positions = this.#cells.all(cell);
      // Among many siblings, comparing bytes is faster than making records of them.
      if (asked !== undefined && positions.length > 1)
        for (const position of positions)
          if (this.#packed.equals(position, asked)) return { cell, position, record: asked };
      for (const position of positions) {
        const elsewhere = this.#packed.elsewhere(position);
        const record = elsewhere === null ? this.#read(position).record : null;
        if ((record?.id ?? elsewhere?.id) === id) return { cell, position, record };
      }
    }
    return null;
  }

  #readAs(form: Form, position: Position): SignedRecord {
    return (form === 'stub' ? this.#packed.stub(position) : null) ?? this.#read(position).record;
  }

  #read(position: Position): StoredRecord {
    if (this.#latest?.position === position) return this.#latest;
    const draft = this.#unsealed.isEmpty ? undefined : this.#unsealed.find(this.#packed.serialOf(position));
    const stored = draft ?? this.#packed.read(position);
    if (isWhole(stored.record)) this.#latest = { position, serial: stored.serial, record: stored.record };
    return stored;
  }

  #lookupOf(key: string, knownPath?: string): KeyLookup {
    if (this.#lookup?.key === key) return this.#lookup;
    const path = knownPath ?? pathOf(key);
    this.#lookup = { key, path, print: this.#index.ofPath(path), cell: NONE };
    return this.#lookup;
  }

  #cellOfKey(key: string): number {
    const lookup = this.#lookupOf(key);
    // A lone surrogate would be encoded as another character, and find that one's key.
    if (lookup.cell !== NONE || !key.isWellFormed()) return lookup.cell;
    const first = this.#index.byPath.first(lookup.print);
    if (first < 0) return NONE;
    const memory = this.#packed.scratch(key.length * 3);
    lookup.cell = this.#cellOf(first, { memory, start: 0, end: memory.write(key, 0, 'utf8') });
    return lookup.cell;
  }

  /** @param first the first entry of `byPath` with the key's fingerprint */
  #cellOf(first: number, { memory, start, end }: KeyBytes): number {
    const { byPath } = this.#index;
    for (let at = first; at >= 0; at = byPath.next(at)) {
      const cell = byPath.at(at);
      const found = this.#keyOf(cell);
      if (found.memory.compare(memory, start, end, found.start, found.end) === 0) return cell;
    }
    return NONE;
  }

  #keyOf(cell: number): KeyBytes {
    return this.#packed.keyOf(this.#cells.first(cell));
  }

  /** A record has moved. A block does not name its cell, so the cell is found by the record's dot. */
  #moved(to: Position, from: Position, dot: Dot): void {
    this.#latest = null;
    const { byDot } = this.#index;
    for (let at = byDot.first(this.#index.ofDot(dot)); at >= 0; at = byDot.next(at))
      if (this.#cells.replace(byDot.at(at), from, to)) return;
    throw new Error(`no record lies at ${to}`);
  }
}
