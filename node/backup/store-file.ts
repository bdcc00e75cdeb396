/**
 * Reads the records of a damaged `data.mdb` without LMDB, for `aethel salvage`. It never writes to the file.
 *
 * It first follows the tree as far as that is intact, which gives records that were certainly in the store. Each bad
 * page leaves a gap in the serials. If there is a gap, it searches all bytes of the file for records. Those *strays*
 * may be stale, because LMDB does not erase free pages. The search depends on nothing of LMDB's format.
 *
 * @see mdb.c: MDB_page, MDB_node and MDB_meta
 */
import { fstatSync, openSync, readSync } from 'node:fs';
import { bufferToKeyValue } from 'lmdb';
import { codeOf } from '../errors.ts';
import { CodecError } from '../protocol/codec.ts';
import { bufferOf, canonicalOf, ID_AT, KeptRecord, RECORD_AT } from '../protocol/state/kept-record.ts';
import { sealBytes } from '../protocol/state/log/commit.ts';
import { pathOf } from '../protocol/state/merkle.ts';
import {
  bodyBytesOf,
  decodeRecord,
  RECORD_VERSION,
  signedOf,
  verifySigned,
  type SignedRecord,
  type VerifiedRecord,
} from '../protocol/state/record.ts';
import { keyHint } from '../protocol/state/record-key.ts';
import { CHECKSUM_BYTES, checkedContent, contentOf } from '../storage/checksum.ts';
import { META_KEY } from '../storage/lmdb-environment.ts';
import { decodeHeader } from '../storage/store-meta.ts';
import { META } from '../storage/store-check.ts';

/** A record with its author's signature. */
export interface Found {
  readonly record: VerifiedRecord;
  /** where its `keptForm` begins in the file */
  readonly at: number;
}

/** What a file lacks. */
export interface Damage {
  /** the numbers of the tree's pages that cannot be read; 0 and 1 are the meta pages */
  readonly pages: number[];
  /** the keys of damaged records, as far as they can be read */
  readonly keys: string[];
  /** how many entries of the tree are unreadable; null: unknown */
  entries: number | null;
}

/** An entry of a leaf, or a child of a branch. */
interface PageNode {
  readonly key: number;
  /** of a branch: the child's page number. Of a leaf: where the value is in the file */
  readonly target: number;
  readonly bytes: number;
}

const PAGE = { flagsAt: 18, lowerAt: 20, headBytes: 24, branch: 1, leaf: 2 } as const;
const NODE = { flagsAt: 4, keyBytesAt: 6, headBytes: 8, overflow: 1 } as const;
const PAGE_SIZES = [4_096, 8_192, 16_384, 32_768, 65_536];
/** A garbled tree may have cycles. */
const DEPTH_MAX = 32;
/** More than any stored record. */
const RECORD_BYTES_MAX = 131_072;
const WINDOW_BYTES = 4_194_304;
/** What a disk refuses at once. */
const BLOCK_BYTES = 4_096;

/** One store file, open for reading until the process ends. Call `reachable` to its end before `strays`. */
export class StoreFile {
  readonly path: string;
  readonly bytes: number;
  readonly damage: Damage = { pages: [], keys: [], entries: null };
  readonly #descriptor: number;
  #pageBytes = BLOCK_BYTES;
  /** ascending ranges of serials, without their ends, about which the tree says nothing */
  readonly #gaps: (readonly [from: number, to: number])[] = [];
  /** nor does it say anything from this serial on */
  #knownUntil = Infinity;
  #entries = 0;
  #serialMax = -1;
  #clockMs: number | null = null;

  constructor(path: string) {
    this.path = path;
    this.#descriptor = openSync(path, 'r');
    this.bytes = fstatSync(this.#descriptor).size;
  }

  /** Whether the file begins as an LMDB database. If not, it is a backup, or both meta pages are damaged. */
  get hasMetaPage(): boolean {
    return [0, ...PAGE_SIZES].some((at) => this.#meta(at) !== null);
  }

  /**
   * The store has held no record with a later timestamp, in ms since the epoch. Infinity means that damage hides this
   * time. Call `reachable` to its end first.
   */
  get untilMs(): number {
    if (this.#knownUntil !== Infinity) return Infinity;
    return this.#clockMs ?? (this.#gaps.length === 0 ? 0 : Infinity);
  }

  /** The records that the tree leads to. */
  *reachable(): Generator<Found, void, undefined> {
    const metas = [
      this.#meta(0),
      PAGE_SIZES.map((at) => this.#meta(at)).find((meta) => meta !== null) ?? null,
    ];
    for (const [number, meta] of metas.entries()) if (meta === null) this.damage.pages.push(number);
    const [newest, older] = metas
      .filter((meta) => meta !== null)
      .toSorted((a, b) => b.transaction - a.transaction);
    if (newest === undefined) return void (this.#knownUntil = 0);
    this.#pageBytes = newest.pageBytes;
    yield* this.#walk(newest.root, -Infinity, Infinity, 0);
    this.damage.entries = newest.entries >= this.#entries ? newest.entries - this.#entries : null;
    // This tree may be the one before the last transaction.
    if (older?.transaction !== newest.transaction - 1) this.#knownUntil = this.#serialMax + 1;
    if (this.damage.entries !== 0 && this.#gaps.length === 0) this.#knownUntil = 0;
  }

  /** The records anywhere in the file that may belong into a gap, a window of the file at a time. */
  *strays(): Generator<readonly Found[], void, undefined> {
    if (this.#gaps.length === 0 && this.#knownUntil === Infinity) return;
    const outside = this.#outsideGaps();
    for (let start = 0; start < this.bytes; start += WINDOW_BYTES) {
      const window = this.read(start, WINDOW_BYTES + RECORD_BYTES_MAX);
      const found: Found[] = [];
      for (let at = 0; at < WINDOW_BYTES; at += 1) {
        const record = window[at + RECORD_AT] === RECORD_VERSION ? recordAt(window.subarray(at)) : null;
        if (record === null) continue;
        // A stale tombstone does no harm, and may cover a stale value.
        if (record.value === null || !outside.has(start + at)) found.push({ record, at: start + at });
        at += RECORD_AT + record.bytes.length - 1;
      }
      yield found;
    }
  }

  /** Has zeros where the file has ended, or the disk refuses. */
  read(at: number, length: number): Buffer {
    const bytes = Buffer.alloc(length);
    for (let done = 0; done < length && at + done < this.bytes;) {
      const toBlockEnd = BLOCK_BYTES - ((at + done) % BLOCK_BYTES);
      try {
        done +=
          readSync(this.#descriptor, bytes, done, Math.min(toBlockEnd, length - done), at + done) || length;
      } catch (error) {
        if (codeOf(error) !== 'EIO') throw error;
        done += toBlockEnd;
      }
    }
    return bytes;
  }

  #meta(at: number): Readonly<Record<'pageBytes' | 'transaction' | 'root' | 'entries', number>> | null {
    const page = this.read(at, META.bytes);
    const pageBytes = page.readUInt32LE(META.pageBytesAt);
    if (page.readUInt32LE(META.magicAt) !== META.magic || !PAGE_SIZES.includes(pageBytes)) return null;
    const [transaction, root, entries] = [
      u64(page, META.transactionAt),
      u64(page, META.rootAt),
      u64(page, META.entriesAt),
    ];
    return { pageBytes, transaction, root, entries };
  }

  *#walk(number: number, from: number, to: number, depth: number): Generator<Found, void, undefined> {
    const page = depth < DEPTH_MAX ? this.#page(number, from, to) : null;
    if (page === null) {
      this.damage.pages.push(number);
      return void this.#gaps.push([from, to]);
    }
    for (const [i, node] of page.nodes.entries()) {
      const { key, target } = node;
      if (page.isLeaf) yield* this.#entry(node);
      else yield* this.#walk(target, key, page.nodes[i + 1]?.key ?? to, depth + 1);
    }
  }

  *#entry({ key: serial, target, bytes }: PageNode): Generator<Found, void, undefined> {
    if (serial === META_KEY) {
      const header = checkedContent(META_KEY, this.read(target, bytes));
      this.#clockMs = header === null ? Infinity : decodeHeader(header).meta.wallMs;
    }
    // Negative keys describe the store.
    if (serial < 0) return void (this.#entries += 1);
    const kept = contentOf(this.read(target, bytes));
    const record = recordAt(kept);
    if (record === null) {
      this.#gaps.push([serial, serial + 1]);
      const key = keyHint(canonicalOf(kept));
      return void (key === null || this.damage.keys.push(key));
    }
    this.#entries += 1;
    this.#serialMax = serial;
    yield { record, at: target + CHECKSUM_BYTES };
  }

  /** Where records begin whose serials are in no gap: the tree has led to them already, or they were removed. */
  #outsideGaps(): ReadonlySet<number> {
    const places = new Set<number>();
    for (let number = 0; number * this.#pageBytes < this.bytes; number += 1) {
      const page = this.#page(number, -Infinity, Infinity);
      for (const { key, target, bytes } of page?.isLeaf === true ? page.nodes : []) {
        if (this.#isInGap(key)) continue;
        // A stale leaf may point to a page that has been used again.
        if (checkedContent(key, this.read(target, bytes)) !== null) places.add(target + CHECKSUM_BYTES);
      }
    }
    return places;
  }

  #isInGap(serial: number): boolean {
    let [low, high] = [0, this.#gaps.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const [from = 0, to = 0] = this.#gaps[middle] ?? [];
      if (serial < from) high = middle;
      else if (serial >= to) low = middle + 1;
      else return true;
    }
    return serial >= this.#knownUntil;
  }

  /** @returns null unless it is a page of a tree whose keys ascend within this range */
  #page(number: number, from: number, to: number): { isLeaf: boolean; nodes: readonly PageNode[] } | null {
    const start = number * this.#pageBytes;
    const page = this.read(start, this.#pageBytes);
    const kind = page[PAGE.flagsAt];
    if (u64(page, 0) !== number || (kind !== PAGE.leaf && kind !== PAGE.branch)) return null;
    const isLeaf = kind === PAGE.leaf;
    const nodes: PageNode[] = [];
    try {
      for (let slot = 0; slot < page.readUInt16LE(PAGE.lowerAt); slot += 2) {
        const at = PAGE.headBytes + page.readUInt16LE(PAGE.headBytes + slot);
        const dataAt = at + NODE.headBytes + page.readUInt16LE(at + NODE.keyBytesAt);
        const key =
          !isLeaf && slot === 0
            ? from
            : bufferToKeyValue(Buffer.from(page.subarray(at + NODE.headBytes, dataAt)));
        if (typeof key !== 'number' || !(key >= from && key < to) || key <= (nodes.at(-1)?.key ?? NaN))
          return null;
        const isOverflow = isLeaf && page.readUInt16LE(at + NODE.flagsAt) === NODE.overflow;
        const valueAt = isOverflow ? u64(page, dataAt) * this.#pageBytes + PAGE.headBytes : start + dataAt;
        const bytes = Math.min(page.readUInt32LE(at), RECORD_BYTES_MAX);
        nodes.push({ key, target: isLeaf ? valueAt : page.readUIntLE(at, 6), bytes });
      }
    } catch {
      // An offset leads out of the page, or a key is no key.
      return null;
    }
    return nodes.length === 0 ? null : { isLeaf, nodes };
  }
}

/** The record whose `keptForm` these bytes begin with; null: there is none. A collected tombstone counts too. */
function recordAt(bytes: Uint8Array): VerifiedRecord | null {
  const canonical = canonicalOf(bytes);
  const key = keyHint(canonical);
  const all = bufferOf(bytes);
  if (key === null || pathOf(key) !== all.toString('hex', 0, ID_AT)) return null;
  try {
    const sealAt = RECORD_AT + bodyBytesOf(canonical);
    const kept = new KeptRecord(
      all.subarray(0, sealAt + sealBytes(all.readUInt16BE(sealAt), all.readUInt16BE(sealAt + 2))),
    );
    const record = kept.collectedForm ?? decodeRecord(canonicalOf(kept.bytes));
    return record.id === kept.id && verifies(record) ? record : null;
  } catch (error) {
    if (error instanceof CodecError || codeOf(error).startsWith('ERR_')) return null;
    throw error;
  }
}

/** The signature that was verified last. The records of a commit share one. */
let verified: Buffer = Buffer.alloc(0);

function verifies(record: SignedRecord): record is VerifiedRecord {
  const signed = signedOf(record);
  const bytes = Buffer.concat([signed.message, signed.signature]);
  if (!bytes.equals(verified) && !verifySigned(signed)) return false;
  verified = bytes;
  return true;
}

function u64(bytes: Buffer, at: number): number {
  return Number(bytes.readBigUInt64LE(at));
}
