/**
 * Reads the records of a damaged LMDB database file (`data.mdb`) without LMDB, for `aethel salvage`. The file is never
 * written.
 *
 * The database is a B+ tree whose keys are *serial numbers*, the positions of the records in this store. Reading has
 * two phases:
 *
 * 1. Follow the tree as far as it is intact. The records that this finds were certainly in the store. Each unreadable
 *    page leaves a *gap*, a range of serial numbers about which nothing is known.
 * 2. If there is a gap, search every byte of the file for records. These *stray* records may be out of date, because
 *    LMDB does not erase the pages that it frees. Recognising a record does not depend on LMDB's format.
 *
 * @see MDB_page, MDB_node and MDB_meta in LMDB's mdb.c
 */
import { fstatSync, openSync, readSync } from 'node:fs';
import { bufferToKeyValue } from 'lmdb';
import { getErrorCode } from '../errors.ts';
import { CodecError } from '../protocol/codec.ts';
import {
  viewAsBuffer,
  getCanonicalBytes,
  STORED_ID_OFFSET,
  StoredFormReader,
  STORED_RECORD_OFFSET,
} from '../protocol/state/stored-form.ts';
import { computeSealBytes } from '../protocol/state/log/commit.ts';
import { computeKeyPath } from '../protocol/state/merkle.ts';
import {
  computeBodyLength,
  decodeRecord,
  RECORD_VERSION,
  getSignedStatement,
  verifySignedStatement,
  type SignedRecord,
  type VerifiedRecord,
} from '../protocol/state/record.ts';
import { tryReadRecordKey } from '../protocol/state/record-key.ts';
import { CHECKSUM_BYTES, getVerifiedContent, getUnverifiedContent } from '../storage/checksum.ts';
import { HEADER_KEY } from '../storage/lmdb-environment.ts';
import { decodeHeader } from '../storage/store-meta.ts';
import { META_PAGE_LAYOUT } from '../storage/store-check.ts';

/** A record whose signature has been verified, and its position in the file. */
export interface LocatedRecord {
  readonly record: VerifiedRecord;
  /** The offset at which the stored form of the record begins. protocol/state/stored-form.ts defines that form. */
  readonly offset: number;
}

/** Describes what cannot be read of a store file. `aethel salvage --json` prints this object as it is. */
export interface StoreDamage {
  /** The numbers of the tree's pages that cannot be read. Pages 0 and 1 are LMDB's meta pages. */
  readonly pages: number[];
  /** The keys of the damaged records, as far as the keys are still readable. */
  readonly keys: string[];
  /** The number of the tree's entries that cannot be read, or null if that number is unknown. */
  entries: number | null;
}

/**
 * The fields of a meta page, which points to the root of the tree. LMDB has two meta pages and writes them in turn, so
 * they describe the last two transactions.
 */
interface MetaPage {
  readonly pageBytes: number;
  readonly transactionId: number;
  readonly rootPageNumber: number;
  readonly entryCount: number;
}

/** A leaf or a branch of the tree. */
interface TreePage {
  readonly isLeaf: boolean;
  readonly entries: readonly PageEntry[];
}

/** A value in a leaf page, or a pointer to a child in a branch page. LMDB calls this a node. */
interface PageEntry {
  /** The key of the entry. In a branch, it is the lowest serial number that the child may hold. */
  readonly serial: number;
  /** In a leaf, this is the offset of the value in the file. In a branch, it is the page number of the child. */
  readonly target: number;
  /** The size of the value. It has no meaning in a branch. */
  readonly valueBytes: number;
}

/** The serial numbers from `start` up to, but not including, `end`. */
interface SerialRange {
  readonly start: number;
  readonly end: number;
}

/** The layout of a page header (MDB_page). The header is followed by an index with the offset of each entry. */
const PAGE_LAYOUT = {
  flagsOffset: 18,
  indexSizeOffset: 20,
  headerBytes: 24,
  indexSlotBytes: 2,
  branchFlag: 1,
  leafFlag: 2,
} as const;

/** The layout of an entry (MDB_node). It starts with the value's size in a leaf, or with a page number in a branch. */
const ENTRY_LAYOUT = {
  childPageNumberBytes: 6,
  flagsOffset: 4,
  keySizeOffset: 6,
  headerBytes: 8,
  overflowFlag: 1,
} as const;

const POSSIBLE_PAGE_SIZES = [4_096, 8_192, 16_384, 32_768, 65_536];
/** The walk stops at this depth, because a damaged tree may have cycles. */
const MAX_TREE_DEPTH = 32;
/** No stored record is as large as this. */
const MAX_RECORD_BYTES = 131_072;
/** The search for stray records reads the file in windows of this size. */
const SCAN_WINDOW_BYTES = 4_194_304;
/** A disk with a bad sector fails to read a whole block of this size. */
const DISK_BLOCK_BYTES = 4_096;

/**
 * A store file that stays open for reading until the process ends. Iterate `readReachableRecords` to its end before
 * calling `scanForStrayRecords`, because the first phase finds the gaps that the second phase needs.
 */
export class StoreFile {
  readonly path: string;
  readonly sizeBytes: number;
  readonly damage: StoreDamage = { pages: [], keys: [], entries: null };
  readonly #descriptor: number;
  /** The page size. The initial value is a guess, which is replaced if a meta page can be read. */
  #pageBytes = DISK_BLOCK_BYTES;
  /** The ranges of serial numbers that the damage hides, in ascending order. */
  readonly #gaps: SerialRange[] = [];
  /**
   * The damage may also hide every serial number from some point on, which is called the final gap. This is where it
   * starts. 0 means that any record may be missing, and Infinity means that there is no final gap.
   */
  #finalGapStart = Infinity;
  #readableEntryCount = 0;
  /** The highest serial number of a record that phase 1 has found, or -1 if it has found none. */
  #highestSerial = -1;
  /**
   * The greatest time that the node had seen, according to the header. The header is the entry that describes the
   * store. The value is null until the header is found, and Infinity if the header is damaged.
   */
  #storedClockMs: number | null = null;

  constructor(path: string) {
    this.path = path;
    this.#descriptor = openSync(path, 'r');
    this.sizeBytes = fstatSync(this.#descriptor).size;
  }

  /** True if the file begins like an LMDB database. Otherwise it is a backup file, or both meta pages are damaged. */
  get hasMetaPage(): boolean {
    // The second meta page follows the first, so its offset is the page size.
    const possibleOffsets = [0, ...POSSIBLE_PAGE_SIZES];
    return possibleOffsets.some((offset) => this.#readMetaPage(offset) !== null);
  }

  /**
   * An upper bound on the timestamps of all records that the store has held, in ms since the epoch. Infinity means that
   * the damage hides this time. Iterate `readReachableRecords` to its end first.
   */
  get latestTimeMs(): number {
    if (this.#finalGapStart !== Infinity) return Infinity;
    if (this.#storedClockMs !== null) return this.#storedClockMs;
    // An intact store without a header has never been written to.
    return this.#gaps.length === 0 ? 0 : Infinity;
  }

  /** Phase 1: yields the records that can be reached from the root of the tree, and notes the damage. */
  *readReachableRecords(): Generator<LocatedRecord, void, undefined> {
    const [newestMeta, olderMeta] = this.#readMetaPagesNewestFirst();
    if (newestMeta === undefined) {
      this.#finalGapStart = 0;
      return;
    }

    this.#pageBytes = newestMeta.pageBytes;
    yield* this.#walkTree(newestMeta.rootPageNumber, -Infinity, Infinity, 0);

    const missingEntryCount = newestMeta.entryCount - this.#readableEntryCount;
    this.damage.entries = missingEntryCount >= 0 ? missingEntryCount : null;

    // If the other meta page holds the preceding transaction, the tree that was just read is the latest. Otherwise the
    // other page is damaged. It may have held a later transaction, whose records have higher serial numbers.
    const isLatestTransaction = olderMeta?.transactionId === newestMeta.transactionId - 1;
    if (!isLatestTransaction) this.#finalGapStart = this.#highestSerial + 1;

    // If the number of entries is wrong, but no gap explains that, then any record may be missing.
    const hasUnexplainedDamage = this.damage.entries !== 0 && this.#gaps.length === 0;
    if (hasUnexplainedDamage) this.#finalGapStart = 0;
  }

  /** Phase 2: searches the whole file for records that may belong in a gap, and yields one batch for each window. */
  *scanForStrayRecords(): Generator<readonly LocatedRecord[], void, undefined> {
    const hasGap = this.#gaps.length > 0 || this.#finalGapStart !== Infinity;
    if (!hasGap) return;

    const offsetsOutsideGaps = this.#findRecordOffsetsOutsideGaps();
    for (let windowStart = 0; windowStart < this.sizeBytes; windowStart += SCAN_WINDOW_BYTES) {
      yield this.#scanWindow(windowStart, offsetsOutsideGaps);
    }
  }

  /** Reads a range of the file. Bytes beyond the end of the file, and bytes that the disk cannot read, are zero. */
  read(offset: number, length: number): Buffer {
    const buffer = Buffer.alloc(length);
    let filledBytes = 0;
    while (filledBytes < length && offset + filledBytes < this.sizeBytes) {
      // Each read stays within one disk block, so that a bad block does not take its neighbours with it.
      const position = offset + filledBytes;
      const bytesToBlockEnd = DISK_BLOCK_BYTES - (position % DISK_BLOCK_BYTES);
      const bytesToRead = Math.min(bytesToBlockEnd, length - filledBytes);
      try {
        const bytesRead = readSync(this.#descriptor, buffer, filledBytes, bytesToRead, position);
        if (bytesRead === 0) break;
        filledBytes += bytesRead;
      } catch (error) {
        if (getErrorCode(error) !== 'EIO') throw error;
        filledBytes += bytesToBlockEnd;
      }
    }
    return buffer;
  }

  /** Returns the stray records that begin in one window of the file. */
  #scanWindow(windowStart: number, offsetsOutsideGaps: ReadonlySet<number>): readonly LocatedRecord[] {
    // The extra bytes hold the rest of a record that begins near the end of the window.
    const window = this.read(windowStart, SCAN_WINDOW_BYTES + MAX_RECORD_BYTES);
    const strayRecords: LocatedRecord[] = [];

    // Try each position as the start of a record. The version byte rules out most positions cheaply.
    let position = 0;
    while (position < SCAN_WINDOW_BYTES) {
      const hasVersionByte = window[position + STORED_RECORD_OFFSET] === RECORD_VERSION;
      const record = hasVersionByte ? parseStoredRecord(window.subarray(position)) : null;
      if (record === null) {
        position += 1;
        continue;
      }

      // A record outside the gaps is not lost, so it is skipped. Tombstones (the records of deletes) are always kept,
      // because they stop an outdated value that the scan finds from coming back.
      const offset = windowStart + position;
      const isTombstone = record.value === null;
      if (isTombstone || !offsetsOutsideGaps.has(offset)) strayRecords.push({ record, offset });
      position += STORED_RECORD_OFFSET + record.bytes.length;
    }
    return strayRecords;
  }

  /** Returns the readable meta pages, and notes the others as damaged. */
  #readMetaPagesNewestFirst(): readonly MetaPage[] {
    const firstMeta = this.#readMetaPage(0);
    // The offset of the second meta page is the page size, which is not known yet.
    const candidates = POSSIBLE_PAGE_SIZES.map((offset) => this.#readMetaPage(offset));
    const secondMeta = candidates.find((meta) => meta !== null) ?? null;

    if (firstMeta === null) this.damage.pages.push(0);
    if (secondMeta === null) this.damage.pages.push(1);

    const readableMetas = [firstMeta, secondMeta].filter((meta) => meta !== null);
    return readableMetas.toSorted((a, b) => b.transactionId - a.transactionId);
  }

  /** Returns null if there is no valid meta page at this offset. */
  #readMetaPage(offset: number): MetaPage | null {
    const page = this.read(offset, META_PAGE_LAYOUT.bytes);
    const pageBytes = page.readUInt32LE(META_PAGE_LAYOUT.pageSizeOffset);
    const hasMagicNumber = page.readUInt32LE(META_PAGE_LAYOUT.magicOffset) === META_PAGE_LAYOUT.magic;
    if (!hasMagicNumber || !POSSIBLE_PAGE_SIZES.includes(pageBytes)) return null;

    return {
      pageBytes,
      transactionId: readUint64(page, META_PAGE_LAYOUT.transactionIdOffset),
      rootPageNumber: readUint64(page, META_PAGE_LAYOUT.rootPageOffset),
      entryCount: readUint64(page, META_PAGE_LAYOUT.entryCountOffset),
    };
  }

  /** Yields the records of a subtree, which covers the serial numbers from `startSerial` up to `endSerial`. */
  *#walkTree(
    pageNumber: number,
    startSerial: number,
    endSerial: number,
    depth: number,
  ): Generator<LocatedRecord, void, undefined> {
    const page = depth < MAX_TREE_DEPTH ? this.#readTreePage(pageNumber, startSerial, endSerial) : null;
    if (page === null) {
      this.damage.pages.push(pageNumber);
      this.#gaps.push({ start: startSerial, end: endSerial });
      return;
    }

    for (const [index, entry] of page.entries.entries()) {
      if (page.isLeaf) {
        yield* this.#readLeafEntry(entry);
      } else {
        const childEndSerial = page.entries[index + 1]?.serial ?? endSerial;
        yield* this.#walkTree(entry.target, entry.serial, childEndSerial, depth + 1);
      }
    }
  }

  /** Yields the record in an entry of a leaf. Yields nothing if the entry is damaged or is not a record. */
  *#readLeafEntry(entry: PageEntry): Generator<LocatedRecord, void, undefined> {
    const { serial, target: valueOffset, valueBytes } = entry;
    if (serial === HEADER_KEY) {
      const header = getVerifiedContent(HEADER_KEY, this.read(valueOffset, valueBytes));
      this.#storedClockMs = header === null ? Infinity : decodeHeader(header).meta.wallMs;
    }

    // Entries with negative keys, such as the header, describe the store and are not records.
    if (serial < 0) {
      this.#readableEntryCount += 1;
      return;
    }

    // A value begins with a checksum, which is skipped here. The record's signature is verified instead.
    const storedBytes = getUnverifiedContent(this.read(valueOffset, valueBytes));
    const record = parseStoredRecord(storedBytes);
    if (record === null) {
      this.#gaps.push({ start: serial, end: serial + 1 });
      const damagedKey = tryReadRecordKey(getCanonicalBytes(storedBytes));
      if (damagedKey !== null) this.damage.keys.push(damagedKey);
      return;
    }

    this.#readableEntryCount += 1;
    this.#highestSerial = serial;
    yield { record, offset: valueOffset + CHECKSUM_BYTES };
  }

  /**
   * Looks at every leaf page in the file, including freed pages, and returns the offsets of the records whose serial
   * numbers are in no gap. Such a record is not lost: either phase 1 has found it, or the store has deleted it.
   */
  #findRecordOffsetsOutsideGaps(): ReadonlySet<number> {
    const offsets = new Set<number>();
    for (let pageNumber = 0; pageNumber * this.#pageBytes < this.sizeBytes; pageNumber += 1) {
      const page = this.#readTreePage(pageNumber, -Infinity, Infinity);
      if (page === null || !page.isLeaf) continue;

      for (const { serial, target: valueOffset, valueBytes } of page.entries) {
        if (this.#isInGap(serial)) continue;
        // A freed leaf may point to a page that has been reused, and the checksum reveals that.
        const hasValidChecksum = getVerifiedContent(serial, this.read(valueOffset, valueBytes)) !== null;
        if (hasValidChecksum) offsets.add(valueOffset + CHECKSUM_BYTES);
      }
    }
    return offsets;
  }

  /** Returns whether the damage hides this serial number. Uses a binary search, because the gaps are sorted. */
  #isInGap(serial: number): boolean {
    let low = 0;
    let high = this.#gaps.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const gap = this.#gaps[middle];
      if (gap === undefined) break;

      if (serial < gap.start) high = middle;
      else if (serial >= gap.end) low = middle + 1;
      else return true;
    }
    return serial >= this.#finalGapStart;
  }

  /**
   * Reads a leaf or a branch of the tree.
   *
   * @returns The page, or null unless it is a tree page whose keys ascend and lie between `startSerial` (inclusive) and
   *   `endSerial` (exclusive).
   */
  #readTreePage(pageNumber: number, startSerial: number, endSerial: number): TreePage | null {
    const pageOffset = pageNumber * this.#pageBytes;
    const page = this.read(pageOffset, this.#pageBytes);

    const flags = page[PAGE_LAYOUT.flagsOffset];
    const isLeaf = flags === PAGE_LAYOUT.leafFlag;
    const isBranch = flags === PAGE_LAYOUT.branchFlag;
    const storedPageNumber = readUint64(page, 0);
    if (storedPageNumber !== pageNumber || (!isLeaf && !isBranch)) return null;

    const entries: PageEntry[] = [];
    try {
      const indexBytes = page.readUInt16LE(PAGE_LAYOUT.indexSizeOffset);
      for (let slotOffset = 0; slotOffset < indexBytes; slotOffset += PAGE_LAYOUT.indexSlotBytes) {
        const entryOffset = PAGE_LAYOUT.headerBytes + page.readUInt16LE(PAGE_LAYOUT.headerBytes + slotOffset);
        const keyOffset = entryOffset + ENTRY_LAYOUT.headerBytes;
        const dataOffset = keyOffset + page.readUInt16LE(entryOffset + ENTRY_LAYOUT.keySizeOffset);

        // LMDB stores no key for the first child of a branch. That child begins where the branch begins.
        const hasKey = isLeaf || slotOffset > 0;
        const serial = hasKey
          ? bufferToKeyValue(Buffer.from(page.subarray(keyOffset, dataOffset)))
          : startSerial;
        if (typeof serial !== 'number') return null;

        const previousEntry = entries.at(-1);
        const isInRange = serial >= startSerial && serial < endSerial;
        const isAscending = previousEntry === undefined || serial > previousEntry.serial;
        if (!isInRange || !isAscending) return null;

        const target = isLeaf
          ? this.#findValueOffset(page, pageOffset, entryOffset, dataOffset)
          : page.readUIntLE(entryOffset, ENTRY_LAYOUT.childPageNumberBytes);
        const valueBytes = Math.min(page.readUInt32LE(entryOffset), MAX_RECORD_BYTES);
        entries.push({ serial, target, valueBytes });
      }
    } catch {
      // An offset points outside the page, or a key cannot be decoded.
      return null;
    }
    return entries.length === 0 ? null : { isLeaf, entries };
  }

  /**
   * Returns the offset in the file of the value of a leaf entry. A small value follows its key. A large value is on a
   * separate overflow page, and the number of that page follows the key.
   *
   * @param entryOffset The offset of the entry within the page.
   * @param dataOffset The offset within the page of the data that follows the entry's key.
   */
  #findValueOffset(page: Buffer, pageOffset: number, entryOffset: number, dataOffset: number): number {
    const isOnOverflowPage =
      page.readUInt16LE(entryOffset + ENTRY_LAYOUT.flagsOffset) === ENTRY_LAYOUT.overflowFlag;
    if (!isOnOverflowPage) return pageOffset + dataOffset;

    const overflowPageNumber = readUint64(page, dataOffset);
    return overflowPageNumber * this.#pageBytes + PAGE_LAYOUT.headerBytes;
  }
}

/**
 * Parses and verifies the record at the start of these bytes. The stored form of a record is the hash of its key, its
 * id, its body, and its seal (the signature, and the hashes that link the record to that signature). A tombstone that
 * the node has marked as garbage-collected is accepted too.
 *
 * @returns The record, or null if the bytes do not begin with a valid record.
 */
function parseStoredRecord(bytes: Uint8Array): VerifiedRecord | null {
  // The canonical bytes are the record itself, without the key hash and the id that precede it.
  const recordBytes = getCanonicalBytes(bytes);
  const key = tryReadRecordKey(recordBytes);
  const buffer = viewAsBuffer(bytes);
  const startsWithKeyHash =
    key !== null && computeKeyPath(key) === buffer.toString('hex', 0, STORED_ID_OFFSET);
  if (!startsWithKeyHash) return null;

  try {
    // The records that were signed together are the leaves of a hash tree. The seal begins with the number of leaves
    // and the index of this record, and these two fields determine the length of the seal.
    const sealOffset = STORED_RECORD_OFFSET + computeBodyLength(recordBytes);
    const leafCount = buffer.readUInt16BE(sealOffset);
    const leafIndex = buffer.readUInt16BE(sealOffset + 2);
    const endOffset = sealOffset + computeSealBytes(leafCount, leafIndex);

    const storedForm = new StoredFormReader(buffer.subarray(0, endOffset));
    const record = storedForm.collectedTombstone ?? decodeRecord(getCanonicalBytes(storedForm.bytes));
    return record.id === storedForm.id && hasValidSignature(record) ? record : null;
  } catch (error) {
    // Errors of Node.js, such as ERR_OUT_OF_RANGE, mean that a damaged length points outside the buffer.
    const isMalformed = error instanceof CodecError || getErrorCode(error).startsWith('ERR_');
    if (isMalformed) return null;
    throw error;
  }
}

/**
 * The message and the signature that were verified last. Records that were signed together share both, so only the
 * first of those records needs to be verified.
 */
let lastVerifiedBytes: Buffer = Buffer.alloc(0);

function hasValidSignature(record: SignedRecord): record is VerifiedRecord {
  const signedMessage = getSignedStatement(record);
  const bytes = Buffer.concat([signedMessage.message, signedMessage.signature]);
  const isValid = bytes.equals(lastVerifiedBytes) || verifySignedStatement(signedMessage);
  if (isValid) lastVerifiedBytes = bytes;
  return isValid;
}

function readUint64(bytes: Buffer, offset: number): number {
  return Number(bytes.readBigUInt64LE(offset));
}
