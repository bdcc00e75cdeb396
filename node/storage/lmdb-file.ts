/**
 * Reads an LMDB file page by page before LMDB opens it. On a damaged page lmdb 3.5 ends the process (a failed
 * assertion, SIGSEGV, or SIGBUS behind the end of a truncated file) or overwrites pages that are in use. Here the form
 * of every page in the newest snapshot is checked, so that damage can be reported and the rest saved. The content of
 * values is not checked; checksum.ts does that.
 *
 *   page     24 bytes: number (u64), transaction (u64), –, flags (u16), lower and upper (u16 each) or overflow pages
 *            (u32); from byte 24 on `lower` bytes of node offsets (u16 each); the nodes from `upper` on
 *   node     size or child (48 bits over 3 u16; a leaf has 32 bits of size and 16 of flags), key size (u16), key, data
 *   meta     pages 0 and 1, of which the greater transaction counts: magic, version, –, map size, two trees (free
 *            pages, records) with page size, flags, depth, 4 counts and root, last page, transaction
 *
 * All numbers are little-endian, as on every machine that lmdb has binaries for.
 *
 * @see lmdb dependencies/lmdb/libraries/liblmdb/mdb.c, MDB_page_header, MDB_node, MDB_meta; midl.c for lists of free
 *   pages
 */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

const MAGIC = 0xbeefc0de;
const VERSION = 2;
const HEADER = 24;
const META_BYTES = HEADER + 160;
const PAGE_SIZES = [512, 1024, 2048, 4096, 8192, 16_384, 32_768, 65_536];
const BRANCH = 1;
const LEAF = 2;
const OVERFLOW = 4;
const BIG_DATA = 1;
const NODE_BYTES = 8;
/** deeper than any tree of 2^48 bytes */
const DEPTH_MAX = 32;
/** Pages read at once, because neighbours in the tree are mostly neighbours in the file. */
const AHEAD = 16;

/**
 * A damaged page. `detail` continues a sentence that begins with "page n"; `between`: the keys around the gap, null
 * where there is none.
 */
export interface PageFault {
  readonly page: number;
  readonly detail: string;
  readonly between: readonly [Buffer | null, Buffer | null];
  /** The overflow pages of one value, if their header is what is damaged. Then `between` has its key twice. */
  readonly overflow?: { readonly first: number; readonly pages: number };
}

/** The form of a tree's keys, and their order. */
interface KeyRule {
  readonly isKey: (key: Buffer) => boolean;
  readonly isBefore: (one: Buffer, other: Buffer) => boolean;
}

/** Transactions whose pages are free: numbers in the machine's byte order. */
const TRANSACTIONS: KeyRule = {
  isKey: (key) => key.length === 8,
  isBefore: (one, other) => one.readBigUInt64LE() < other.readBigUInt64LE(),
};

/** The greatest key before a page, and the first key known after it. */
interface Around {
  previous: Buffer | null;
  readonly next: Buffer | null;
}

/** The bytes are valid until the next entry is read. */
export interface FileEntry {
  readonly key: Buffer;
  readonly value: () => Buffer;
}

interface Tree {
  readonly depth: number;
  readonly entries: number;
  readonly root: number;
}

interface Head {
  readonly pageSize: number;
  readonly transaction: number;
  readonly lastPage: number;
  readonly free: Tree;
  readonly main: Tree;
}

/** LMDB's file, read page by page without LMDB, which would crash on a damaged one. */
export class LmdbFile {
  readonly #descriptor: number;
  readonly #bytes: number;
  readonly #head: Head;
  readonly #window: Buffer;
  #windowFirst = -1;
  #windowPages = 0;
  #reached = new Uint8Array(0);

  private constructor(descriptor: number, bytes: number, head: Head) {
    this.#descriptor = descriptor;
    this.#bytes = bytes;
    this.#head = head;
    this.#window = Buffer.alloc(head.pageSize * AHEAD);
  }

  /** @returns null when there is no file or it is empty; a sentence when its meta pages are damaged */
  static open(file: string): LmdbFile | string | null {
    let descriptor: number;
    try {
      descriptor = openSync(file, 'r');
    } catch {
      // If it is missing, LMDB creates it. If it cannot be read, LMDB reports the error.
      return null;
    }
    const { size } = fstatSync(descriptor);
    const head = size === 0 ? null : readHead(descriptor, size);
    if (head !== null && typeof head !== 'string') return new LmdbFile(descriptor, size, head);
    closeSync(descriptor);
    return head;
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  /**
   * Every entry of the newest snapshot that can be reached, in key order unless something is damaged.
   *
   * @param fault called for each part that cannot be reached; reading continues behind it
   * @param isKey whether a key may be genuine
   */
  *entries(fault: (fault: PageFault) => void, isKey: (key: Buffer) => boolean): Iterable<FileEntry> {
    const { main, pageSize } = this.#head;
    this.#reached = new Uint8Array(Math.ceil(this.#bytes / pageSize));
    let found = 0;
    let isWhole = true;
    const overflows: NonNullable<PageFault['overflow']>[] = [];
    const noted = (one: PageFault): void => {
      // A damaged overflow header leaves the tree whole, so the other checks still apply.
      if (one.overflow === undefined) isWhole = false;
      else overflows.push(one.overflow);
      fault(one);
    };
    for (const entry of this.#walk(main, noted, { isKey, isBefore })) {
      found += 1;
      yield entry;
    }
    found += overflows.length;
    // Claimed last, so that a wrong reference cannot take a sound page from its owner.
    for (const { first, pages } of overflows) {
      const shared = this.#reachAll(first, pages);
      if (shared !== null) noted({ page: shared, detail: 'is in use twice', between: [null, null] });
    }
    if (isWhole && found !== main.entries) {
      noted({
        page: main.root,
        detail: `is the root of ${found} entries instead of ${main.entries}`,
        between: [null, null],
      });
    }
    if (isWhole) this.#checkFree(noted);
  }

  /** A page that is both free and in use would be overwritten by the next transaction. */
  #checkFree(fault: (fault: PageFault) => void): void {
    const { free } = this.#head;
    const inFree = ({ page, detail }: PageFault): void => bad(page, detail);
    const bad = (page: number, detail: string): void => fault({ page, detail, between: [null, null] });
    let lists = 0;
    for (const { value } of this.#walk(free, inFree, TRANSACTIONS)) {
      lists += 1;
      const list = value();
      const count = list.length < 8 ? -1 : Number(list.readBigUInt64LE(0));
      if (count < 0 || (count + 1) * 8 > list.length)
        return bad(free.root, 'has a truncated list of free pages');
      let run = 1;
      for (let i = 1; i <= count; i += 1) {
        const entry = Number(list.readBigInt64LE(i * 8));
        if (entry < 0) run = -entry;
        if (entry <= 0) continue;
        // free pages may lie behind the end of the file
        for (let page = entry; page < Math.min(entry + run, this.#reached.length); page += 1) {
          if (this.#reached[page] === 1) return bad(page, 'is in use, although it is listed as free');
        }
        run = 1;
      }
    }
    if (lists !== free.entries) bad(free.root, 'does not have all lists of free pages');
  }

  *#walk(tree: Tree, fault: (fault: PageFault) => void, rule: KeyRule): Iterable<FileEntry> {
    if (tree.root < 0) return;
    for (const leaf of this.#leaves(tree.root, tree.depth, { previous: null, next: null }, fault)) {
      const { number, page, around } = leaf;
      const count = page.readUInt16LE(20) >> 1;
      for (let i = 0; i < count; i += 1) {
        const node = nodeOf(page, i);
        const key = keyOf(page, node);
        const isKey = rule.isKey(key);
        if (!isKey || (around.previous !== null && !rule.isBefore(around.previous, key))) {
          fault({
            page: number,
            detail: 'has an invalid key',
            between: [copyOf(around.previous), around.next],
          });
          if (!isKey) continue;
        }
        const value = this.#valueOf(page, node);
        if (typeof value !== 'function') {
          const copy = Buffer.from(key);
          fault({ page: number, ...value, between: [copy, copy] });
          continue;
        }
        around.previous = key;
        yield { key, value };
      }
      // copied, because the next page overwrites the window in which the keys lie
      around.previous = copyOf(around.previous);
    }
  }

  /**
   * The leaves of a tree in key order.
   *
   * @param around the greatest key before this page, which is updated on the way, and the first known key after it
   */
  *#leaves(
    number: number,
    depth: number,
    around: Around,
    fault: (fault: PageFault) => void,
  ): Iterable<{ readonly number: number; readonly page: Buffer; readonly around: Around }> {
    const page = this.#sound(number, depth);
    if (typeof page === 'string') {
      fault({ page: number, detail: page, between: [around.previous, around.next] });
      return;
    }
    if (depth <= 1) {
      yield { number, page, around };
      return;
    }
    // read first, because the page's children overwrite the window
    const own = Buffer.from(page);
    const count = own.readUInt16LE(20) >> 1;
    for (let i = 0; i < count; i += 1) {
      const after = i + 1 < count ? keyOf(own, nodeOf(own, i + 1)) : around.next;
      const inside = { previous: around.previous, next: after };
      yield* this.#leaves(childOf(own, nodeOf(own, i)), depth - 1, inside, fault);
      around.previous = inside.previous;
    }
  }

  /** @returns what is wrong when the value lies outside the file or on pages of something else */
  #valueOf(page: Buffer, node: number): (() => Buffer) | Pick<PageFault, 'detail' | 'overflow'> {
    const size = page.readUInt16LE(node) + page.readUInt16LE(node + 2) * 65_536;
    const from = node + NODE_BYTES + page.readUInt16LE(node + 6);
    if ((page.readUInt16LE(node + 4) & BIG_DATA) === 0) {
      return () => page.subarray(from, from + size);
    }
    const first = Number(page.readBigUInt64LE(from));
    const pages = Math.floor((HEADER - 1 + size) / this.#head.pageSize) + 1;
    const head = Buffer.alloc(HEADER);
    const at = first * this.#head.pageSize;
    if (at + HEADER + size > this.#bytes || first + pages - 1 > this.#head.lastPage)
      return { detail: 'refers to a value beyond the end of the file' };
    readSync(this.#descriptor, head, 0, HEADER, at);
    const isOwn =
      Number(head.readBigUInt64LE(0)) === first &&
      (head.readUInt16LE(18) & OVERFLOW) !== 0 &&
      head.readUInt32LE(20) === pages;
    if (!isOwn) return { detail: `refers to page ${first}, which is damaged`, overflow: { first, pages } };
    const shared = this.#reachAll(first, pages);
    if (shared !== null) return { detail: `refers to page ${shared}, which is in use twice` };
    return () => {
      const value = Buffer.alloc(size);
      readSync(this.#descriptor, value, 0, size, at + HEADER);
      return value;
    };
  }

  /** @returns the page, or a sentence that says what is wrong with it */
  #sound(number: number, depth: number): Buffer | string {
    const { pageSize, lastPage } = this.#head;
    if (number < 2 || number > lastPage || (number + 1) * pageSize > this.#bytes)
      return 'lies beyond the end of the file';
    if (!this.#reach(number)) return 'is in use twice';
    const page = this.#page(number);
    return page === null ? 'cannot be read' : (faultOfPage(page, number, depth, this.#head) ?? page);
  }

  #page(number: number): Buffer | null {
    const { pageSize } = this.#head;
    const held = this.#windowHolds(number);
    if (held !== null) return held;
    const bytes = readSync(this.#descriptor, this.#window, 0, this.#window.length, number * pageSize);
    this.#windowFirst = number;
    this.#windowPages = Math.floor(bytes / pageSize);
    return this.#windowHolds(number);
  }

  #windowHolds(number: number): Buffer | null {
    const index = number - this.#windowFirst;
    if (this.#windowFirst < 0 || index < 0 || index >= this.#windowPages) return null;
    return this.#window.subarray(index * this.#head.pageSize, (index + 1) * this.#head.pageSize);
  }

  /** @returns the first of these pages that was reached before; null: none was */
  #reachAll(first: number, pages: number): number | null {
    for (let page = first; page < first + pages; page += 1) if (!this.#reach(page)) return page;
    return null;
  }

  #reach(number: number): boolean {
    if (this.#reached[number] !== 0) return false;
    this.#reached[number] = 1;
    return true;
  }
}

function readHead(descriptor: number, bytes: number): Head | string {
  const first = readMeta(descriptor, 0);
  if (first === null) return 'its first page is not a meta page of LMDB';
  const { pageSize } = first;
  if (!PAGE_SIZES.includes(pageSize) || bytes < 2 * pageSize) return 'it is truncated';
  const second = readMeta(descriptor, pageSize);
  if (second === null || second.pageSize !== pageSize) return 'its second page is not a meta page of LMDB';
  // even transactions write page 0, odd ones page 1
  const inTurn = first.transaction % 2 === 0 && (second.transaction % 2 === 1 || second.transaction === 0);
  if (!inTurn || Math.abs(first.transaction - second.transaction) > 1) {
    return `its two meta pages (transactions ${first.transaction} and ${second.transaction}) are not consecutive`;
  }
  const newest = first.transaction >= second.transaction ? first : second;
  if (newest.main.depth > DEPTH_MAX || newest.free.depth > DEPTH_MAX) return 'its header is damaged';
  return newest;
}

function readMeta(descriptor: number, position: number): Head | null {
  const page = Buffer.alloc(META_BYTES);
  if (readSync(descriptor, page, 0, META_BYTES, position) !== META_BYTES) return null;
  if (page.readUInt32LE(HEADER) !== MAGIC || (page.readUInt32LE(HEADER + 4) & 0xffff) !== VERSION)
    return null;
  const trees = HEADER + 24;
  const tree = (at: number): Tree => ({
    depth: page.readUInt16LE(at + 6),
    entries: Number(page.readBigUInt64LE(at + 32)),
    root: Number(page.readBigInt64LE(at + 40)),
  });
  return {
    pageSize: page.readUInt32LE(trees),
    free: tree(trees),
    main: tree(trees + 48),
    lastPage: Number(page.readBigUInt64LE(trees + 96)),
    transaction: Number(page.readBigUInt64LE(trees + 104)),
  };
}

function faultOfPage(page: Buffer, number: number, depth: number, head: Head): string | null {
  const kind = depth > 1 ? BRANCH : LEAF;
  const lower = page.readUInt16LE(20);
  const upper = page.readUInt16LE(22);
  const room = head.pageSize - HEADER;
  const isOwn =
    Number(page.readBigUInt64LE(0)) === number && Number(page.readBigUInt64LE(8)) <= head.transaction;
  if (!isOwn || page.readUInt16LE(18) !== kind) return 'is damaged';
  if (lower % 2 !== 0 || lower > upper || upper > room || lower === 0) return 'is damaged';
  for (let i = 0; i < lower >> 1; i += 1) {
    const offset = page.readUInt16LE(HEADER + 2 * i);
    if (offset < upper || offset + NODE_BYTES > room) return 'is damaged';
    if (nodeEnd(page, offset + HEADER, depth) > head.pageSize) return 'is damaged';
  }
  return null;
}

/** @returns where the node ends within its page; Infinity when it has flags that we never write */
function nodeEnd(page: Buffer, node: number, depth: number): number {
  const keyEnd = node + NODE_BYTES + page.readUInt16LE(node + 6);
  if (depth > 1) return keyEnd;
  const flags = page.readUInt16LE(node + 4);
  if (flags === BIG_DATA) return keyEnd + 8;
  return flags === 0 ? keyEnd + page.readUInt16LE(node) + page.readUInt16LE(node + 2) * 65_536 : Infinity;
}

/** Compares bytes. For keys of at most ten bytes, a loop is faster than `Buffer.compare`. */
function isBefore(one: Buffer, other: Buffer): boolean {
  const common = Math.min(one.length, other.length);
  for (let i = 0; i < common; i += 1) if (one[i] !== other[i]) return (one[i] ?? 0) < (other[i] ?? 0);
  return one.length < other.length;
}

function copyOf(key: Buffer | null): Buffer | null {
  return key === null ? null : Buffer.from(key);
}

function nodeOf(page: Buffer, index: number): number {
  return page.readUInt16LE(HEADER + 2 * index) + HEADER;
}

function keyOf(page: Buffer, node: number): Buffer {
  const from = node + NODE_BYTES;
  return page.subarray(from, from + page.readUInt16LE(node + 6));
}

function childOf(page: Buffer, node: number): number {
  return (
    page.readUInt16LE(node) + page.readUInt16LE(node + 2) * 2 ** 16 + page.readUInt16LE(node + 4) * 2 ** 32
  );
}
