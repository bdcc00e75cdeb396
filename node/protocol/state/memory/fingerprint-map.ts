/**
 * A compact hash table that maps fingerprints (32-bit hashes) to integers. One fingerprint may have several values.
 * record-index.ts uses these tables to find records. A growing table takes 9 to 10 bytes for each entry, plus at most
 * 32 KiB.
 *
 * The table uses open addressing with linear probing, and keeps its entries sorted by fingerprint. The home slot of a
 * fingerprint is the slot that it would have if all fingerprints were spread evenly over the table. Each entry is in
 * its home slot, or as soon after it as possible. Because of this order, the table can be resized in one pass, and a
 * search can stop at the first greater fingerprint. A few overflow slots after the last home slot take the entries that
 * are pushed beyond it.
 *
 * A slot consists of two 32-bit words. The first word is the value plus one, so that 0 can mark an empty slot. The
 * second word is the fingerprint. In this file, the offset of a slot is the index of its first word.
 *
 * The fingerprints must be evenly distributed, even if an attacker chooses the data (see `Fingerprinter`). Otherwise
 * the table is slow, although it remains correct.
 */
import { freeMemoryNow } from './slab.ts';

/** The cursor that `first` and `findNext` return if there is no matching entry. */
export const NO_CURSOR = -1;

const WORDS_PER_SLOT = 2;
/** The first word of an empty slot. */
const EMPTY = 0;
/** All fingerprints are below this number. */
const FINGERPRINT_LIMIT = 2 ** 32;

/**
 * The table grows when it has more entries than this fraction of its home slots, because a fuller table is slower. At
 * 0.9, finding an existing entry takes about 5 steps, and inserting an entry moves about 50 others.
 */
const MAX_LOAD_FACTOR = 0.9;
/** A large table grows by an eighth. That saves memory, but over time it copies each entry about nine times. */
const GROWTH_FACTOR = 1.125;
/** To avoid that copying, a small table doubles instead, but by no more than this many slots (32 KiB). */
const MAX_DOUBLING_SLOTS = 4_096;
/** After removals, the table shrinks once it is this many times larger than its entries need. */
const SHRINK_THRESHOLD_FACTOR = 1.75;
const MIN_HOME_SLOTS = 16;
const MIN_OVERFLOW_SLOTS = 16;

export class FingerprintMap {
  #table = new Uint32Array(WORDS_PER_SLOT * (MIN_HOME_SLOTS + MIN_OVERFLOW_SLOTS));
  #homeSlotCount = MIN_HOME_SLOTS;
  #size = 0;

  /** The number of entries. */
  get size(): number {
    return this.#size;
  }

  /** The memory that the table takes. */
  get heldBytes(): number {
    return this.#table.byteLength;
  }

  /** @param value An integer from 0 to 2^32 - 2. */
  add(fingerprint: number, value: number): void {
    this.#makeRoomForEntry();

    const table = this.#table;
    const offset = this.#findLowerBound(fingerprint);
    let emptyOffset = offset;
    while (table[emptyOffset] !== EMPTY) emptyOffset += WORDS_PER_SLOT;

    // The entries up to the next empty slot move one slot to the right.
    if (emptyOffset > offset) table.copyWithin(offset + WORDS_PER_SLOT, offset, emptyOffset);
    writeSlot(table, offset, fingerprint, value);
    this.#size += 1;
  }

  /** Moves all entries of the list into this map, which must be empty. */
  loadFromList(list: FingerprintList): void {
    this.#size = list.size;
    // The sorted list has the same layout as a table without empty slots, so `#rebuild` can spread it out.
    this.#table = list.drainSorted();
    this.#rebuild(computeMinHomeSlots(this.#size), MIN_OVERFLOW_SLOTS);
  }

  /** Removes the entry with this fingerprint and this value, and returns whether there was such an entry. */
  remove(fingerprint: number, value: number): boolean {
    let cursor = this.first(fingerprint);
    while (cursor !== NO_CURSOR && this.getValue(cursor) !== value) cursor = this.findNext(cursor);
    if (cursor === NO_CURSOR) return false;

    this.#deleteSlot(cursor);
    this.#size -= 1;

    // The target size leaves room for more entries, so that the table does not have to grow again soon.
    const targetHomeSlots = computeGrownHomeSlots(computeMinHomeSlots(this.#size));
    const isOversized = this.#homeSlotCount > targetHomeSlots * SHRINK_THRESHOLD_FACTOR;
    if (isOversized) this.#rebuild(targetHomeSlots, MIN_OVERFLOW_SLOTS);
    return true;
  }

  /**
   * Returns a cursor that points to the first entry with this fingerprint, or `NO_CURSOR` if there is none. A cursor is
   * valid until the map changes.
   */
  first(fingerprint: number): number {
    const offset = this.#findLowerBound(fingerprint);
    return hasFingerprintAt(this.#table, offset, fingerprint) ? offset : NO_CURSOR;
  }

  /** Returns a cursor that points to the next entry with the same fingerprint, or `NO_CURSOR` if there is none. */
  findNext(cursor: number): number {
    const fingerprint = readFingerprint(this.#table, cursor);
    const nextOffset = cursor + WORDS_PER_SLOT;
    return hasFingerprintAt(this.#table, nextOffset, fingerprint) ? nextOffset : NO_CURSOR;
  }

  /** Returns the value of the entry to which the cursor points. */
  getValue(cursor: number): number {
    return readValue(this.#table, cursor);
  }

  /** Returns the smallest fingerprint in the map that is at least `minFingerprint`, or null if there is none. */
  findFingerprintAtOrAbove(minFingerprint: number): number | null {
    if (minFingerprint >= FINGERPRINT_LIMIT) return null;

    const table = this.#table;
    let offset = this.#findLowerBound(minFingerprint);
    // The loop also stops at the end of the table, where the element is undefined.
    while (table[offset] === EMPTY) offset += WORDS_PER_SLOT;
    return offset < table.length ? readFingerprint(table, offset) : null;
  }

  /** Returns all values, in no particular order. */
  listValues(): Uint32Array {
    const values = new Uint32Array(this.#size);
    let valueCount = 0;
    for (let offset = 0; offset < this.#table.length; offset += WORDS_PER_SLOT) {
      if (this.#table[offset] === EMPTY) continue;
      values[valueCount] = readValue(this.#table, offset);
      valueCount += 1;
    }
    return values;
  }

  /**
   * Grows the table if it is too full, and ensures that its last slot is empty, so that an insertion can shift entries.
   */
  #makeRoomForEntry(): void {
    const wouldBeTooFull = this.#size + 1 > this.#homeSlotCount * MAX_LOAD_FACTOR;
    if (wouldBeTooFull) this.#rebuild(computeGrownHomeSlots(this.#homeSlotCount), MIN_OVERFLOW_SLOTS);

    const table = this.#table;
    const isLastSlotUsed = table[table.length - WORDS_PER_SLOT] !== EMPTY;
    if (isLastSlotUsed) {
      const overflowSlotCount = table.length / WORDS_PER_SLOT - this.#homeSlotCount;
      this.#rebuild(this.#homeSlotCount, 2 * overflowSlotCount);
    }
  }

  /** Deletes an entry. The entries directly after it that are not in their home slots move one slot to the left. */
  #deleteSlot(offset: number): void {
    const table = this.#table;
    const shiftStart = offset + WORDS_PER_SLOT;
    let shiftEnd = shiftStart;
    while (this.#isAfterHomeSlot(shiftEnd)) shiftEnd += WORDS_PER_SLOT;
    if (shiftEnd > shiftStart) table.copyWithin(offset, shiftStart, shiftEnd);

    const vacatedOffset = shiftEnd - WORDS_PER_SLOT;
    table[vacatedOffset] = EMPTY;
    table[vacatedOffset + 1] = 0;
  }

  /** Returns whether this offset has an entry that was pushed to the right of its home slot. */
  #isAfterHomeSlot(offset: number): boolean {
    const table = this.#table;
    if (!isOccupied(table, offset)) return false;
    return computeHomeOffset(readFingerprint(table, offset), this.#homeSlotCount) < offset;
  }

  /** Returns the offset of the first entry with this fingerprint, or the offset at which such an entry would belong. */
  #findLowerBound(fingerprint: number): number {
    const table = this.#table;
    let offset = computeHomeOffset(fingerprint, this.#homeSlotCount);
    while (isOccupied(table, offset) && readFingerprint(table, offset) < fingerprint)
      offset += WORDS_PER_SLOT;
    return offset;
  }

  /** Moves all entries into a new table. */
  #rebuild(homeSlotCount: number, overflowSlotCount: number): void {
    const oldTable = this.#table;
    this.#homeSlotCount = homeSlotCount;
    let newTable = new Uint32Array(WORDS_PER_SLOT * (homeSlotCount + overflowSlotCount));
    const endOffset = distributeEntries(oldTable, newTable, homeSlotCount);

    // All entries must fit, and `add` needs the last slot to be empty. If the new table is too short for that, the
    // entries are copied again into a longer table.
    if (endOffset >= newTable.length) {
      newTable = new Uint32Array(endOffset + WORDS_PER_SLOT * overflowSlotCount);
      distributeEntries(oldTable, newTable, homeSlotCount);
    }

    this.#table = newTable;
    freeMemoryNow(oldTable);
  }
}

/**
 * Collects the entries for a new `FingerprintMap`. Adding many entries to a map one by one is slow, because it accesses
 * memory at random. This list appends them instead, and sorts them at the end.
 */
export class FingerprintList {
  /** The entries have the same layout as the slots of a map. They are followed by room for more entries. */
  #slots = new Uint32Array(WORDS_PER_SLOT * MIN_HOME_SLOTS);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(fingerprint: number, value: number): void {
    const offset = WORDS_PER_SLOT * this.#size;
    if (offset === this.#slots.length) this.#grow();

    writeSlot(this.#slots, offset, fingerprint, value);
    this.#size += 1;
  }

  /** Sorts the list. For each fingerprint that occurs more than once, yields all of its values except the lowest. */
  *iterateDuplicates(): Generator<number, void, undefined> {
    this.#sort();
    for (let offset = WORDS_PER_SLOT; offset < WORDS_PER_SLOT * this.#size; offset += WORDS_PER_SLOT) {
      const previousFingerprint = readFingerprint(this.#slots, offset - WORDS_PER_SLOT);
      const isDuplicate = readFingerprint(this.#slots, offset) === previousFingerprint;
      if (isDuplicate) yield readValue(this.#slots, offset);
    }
  }

  /** Empties the list, and returns its slots, sorted by fingerprint and then by value. */
  drainSorted(): Uint32Array<ArrayBuffer> {
    this.#sort();
    const sortedSlots = this.#slots.subarray(0, WORDS_PER_SLOT * this.#size);

    this.#slots = new Uint32Array(0);
    this.#size = 0;
    return sortedSlots;
  }

  #sort(): void {
    // Each slot is sorted as one 64-bit number. On a little-endian processor, the fingerprint is its more significant
    // half. All processors that Node.js supports are little-endian, except for s390x.
    new BigUint64Array(this.#slots.buffer, 0, this.#size).sort();
  }

  #grow(): void {
    const largerSlots = new Uint32Array(2 * this.#slots.length);
    largerSlots.set(this.#slots);
    freeMemoryNow(this.#slots);
    this.#slots = largerSlots;
  }
}

function isOccupied(slots: Uint32Array, offset: number): boolean {
  return offset < slots.length && slots[offset] !== EMPTY;
}

function readValue(slots: Uint32Array, offset: number): number {
  return (slots[offset] ?? 0) - 1;
}

function readFingerprint(slots: Uint32Array, offset: number): number {
  return slots[offset + 1] ?? 0;
}

function writeSlot(slots: Uint32Array, offset: number, fingerprint: number, value: number): void {
  slots[offset] = value + 1;
  slots[offset + 1] = fingerprint;
}

function hasFingerprintAt(slots: Uint32Array, offset: number, fingerprint: number): boolean {
  return isOccupied(slots, offset) && readFingerprint(slots, offset) === fingerprint;
}

function computeHomeOffset(fingerprint: number, homeSlotCount: number): number {
  const homeSlot = Math.floor((fingerprint / FINGERPRINT_LIMIT) * homeSlotCount);
  return WORDS_PER_SLOT * homeSlot;
}

/**
 * Copies sorted entries into an empty table. Each entry goes to its home slot, or directly after the previous entry if
 * that is further to the right. Entries that would lie beyond the end of the table are left out.
 *
 * @returns The offset after the last entry, as if the table had been long enough.
 */
function distributeEntries(source: Uint32Array, target: Uint32Array, homeSlotCount: number): number {
  let targetOffset = 0;
  for (let sourceOffset = 0; sourceOffset < source.length; sourceOffset += WORDS_PER_SLOT) {
    if (source[sourceOffset] === EMPTY) continue;

    const fingerprint = readFingerprint(source, sourceOffset);
    targetOffset = Math.max(targetOffset, computeHomeOffset(fingerprint, homeSlotCount));
    if (targetOffset < target.length)
      writeSlot(target, targetOffset, fingerprint, readValue(source, sourceOffset));
    targetOffset += WORDS_PER_SLOT;
  }
  return targetOffset;
}

/** Returns the smallest number of home slots that can hold this many entries. */
function computeMinHomeSlots(entryCount: number): number {
  return Math.max(MIN_HOME_SLOTS, Math.ceil(entryCount / MAX_LOAD_FACTOR));
}

/** Returns the number of home slots that a table has after growing once. */
function computeGrownHomeSlots(homeSlotCount: number): number {
  const countAfterScaling = Math.ceil(homeSlotCount * GROWTH_FACTOR);
  const countAfterDoubling = homeSlotCount + Math.min(homeSlotCount, MAX_DOUBLING_SLOTS);
  return Math.max(countAfterScaling, countAfterDoubling);
}
