/**
 * A compact list of tombstones, which are the records of deletes. The node uses it to find the oldest tombstones when
 * it removes them. The list is sorted by serial number, which is the order in which this node stored the records.
 *
 * The list must be compact, because it does not count towards the node's memory limit. A node at that limit may delete
 * all of its keys at once, and then needs an entry for each. An entry takes 48 bytes in a buffer outside the JavaScript
 * heap, and has these fields:
 *
 *     float64    the serial number
 *     float64    the wall-clock time of the tombstone's timestamp, in ms since the epoch
 *     32 bytes   the tombstone's id
 *
 * Removing an entry only marks it as a hole. Holes disappear when the list is rebuilt, in order to grow or to shrink.
 */
import type { RecordId } from '../../ids.ts';
import { findFirstIndex } from '../binary-search.ts';

const WALL_MS_OFFSET = 8;
const ID_OFFSET = 16;
const ENTRY_BYTES = 48;
/**
 * This value replaces the time of a removed entry. The hole keeps its serial number, so a binary search still works.
 */
const HOLE_MARKER = -1;

// After a rebuild, the capacity is the number of entries times this factor, plus the spare entries.
const GROWTH_FACTOR = 1.25;
const SPARE_ENTRIES = 16;
/** `trim` rebuilds the list if its capacity is more than this many times the capacity that a rebuild would give it. */
const SHRINK_THRESHOLD_FACTOR = 4;

export class TombstoneList {
  #buffer = Buffer.alloc(0);
  /** There are only holes before this offset. */
  #startOffset = 0;
  /** The offset after the last entry or hole. */
  #endOffset = 0;
  #count = 0;

  /** The number of entries, without the holes. */
  get count(): number {
    return this.#count;
  }

  /** The memory that the list takes, including unused space. */
  get heldBytes(): number {
    return this.#buffer.length;
  }

  /**
   * Adds a tombstone. This is cheap if its serial number is the highest, or if its hole still exists. Otherwise all
   * later entries have to be moved.
   */
  add(serial: number, wallMs: number, id: RecordId): void {
    const offset = this.#findLowerBound(serial);
    const needsNewSlot = !this.#hasSerialAt(offset, serial);

    const isBufferFull = this.#endOffset === this.#buffer.length;
    if (needsNewSlot && isBufferFull) {
      // Rebuilding changes the offsets, so the insertion starts again.
      this.#rebuild();
      this.add(serial, wallMs, id);
      return;
    }

    if (needsNewSlot) {
      this.#buffer.copyWithin(offset + ENTRY_BYTES, offset, this.#endOffset);
      this.#endOffset += ENTRY_BYTES;
    }
    if (needsNewSlot || this.#isHole(offset)) this.#count += 1;
    this.#startOffset = Math.min(this.#startOffset, offset);

    this.#buffer.writeDoubleLE(serial, offset);
    this.#buffer.writeDoubleLE(wallMs, offset + WALL_MS_OFFSET);
    this.#buffer.write(id, offset + ID_OFFSET, 'hex');
  }

  /** Removes the tombstone with this serial number, if the list has it. */
  remove(serial: number): void {
    const offset = this.#findLowerBound(serial);
    const isPresent = this.#hasSerialAt(offset, serial) && !this.#isHole(offset);
    if (!isPresent) return;

    this.#buffer.writeDoubleLE(HOLE_MARKER, offset + WALL_MS_OFFSET);
    this.#count -= 1;
    if (this.#count === 0) this.trim();
  }

  /** Shrinks the buffer if most of it is unused. */
  trim(): void {
    const isOversized = this.#buffer.length > SHRINK_THRESHOLD_FACTOR * this.#computeTargetCapacityBytes();
    if (isOversized) this.#rebuild();
  }

  /**
   * Yields the offset of each entry, starting with the lowest serial number. Pass an offset to `getSerial`, `getWallMs`
   * or `getId` to read the entry. During the iteration, entries may be removed, but they must not be added.
   */
  *iterateOffsets(): Generator<number, void, undefined> {
    for (let offset = this.#startOffset; offset < this.#endOffset; offset += ENTRY_BYTES) {
      if (!this.#isHole(offset)) {
        yield offset;
      } else if (offset === this.#startOffset) {
        // This lets the next iteration skip the holes at the front of the list.
        this.#startOffset += ENTRY_BYTES;
      }
    }
  }

  getSerial(offset: number): number {
    return this.#buffer.readDoubleLE(offset);
  }

  getWallMs(offset: number): number {
    return this.#buffer.readDoubleLE(offset + WALL_MS_OFFSET);
  }

  getId(offset: number): RecordId {
    return this.#buffer.toString('hex', offset + ID_OFFSET, offset + ENTRY_BYTES) as RecordId;
  }

  #isHole(offset: number): boolean {
    return this.getWallMs(offset) === HOLE_MARKER;
  }

  /** Returns whether there is an entry or a hole with this serial number at the offset. */
  #hasSerialAt(offset: number, serial: number): boolean {
    return offset !== this.#endOffset && this.getSerial(offset) === serial;
  }

  #computeTargetCapacityBytes(): number {
    const targetEntryCount = Math.ceil(GROWTH_FACTOR * this.#count) + SPARE_ENTRIES;
    return targetEntryCount * ENTRY_BYTES;
  }

  /** Returns the offset of the first entry or hole with at least this serial number, or the end of the list. */
  #findLowerBound(serial: number): number {
    const belongsAtEnd = this.#endOffset === 0 || this.getSerial(this.#endOffset - ENTRY_BYTES) < serial;
    if (belongsAtEnd) return this.#endOffset;

    const slotCount = this.#endOffset / ENTRY_BYTES;
    const slotIndex = findFirstIndex(0, slotCount, (index) => this.getSerial(index * ENTRY_BYTES) >= serial);
    return slotIndex * ENTRY_BYTES;
  }

  /** Copies the entries into a new buffer of the target capacity, and leaves out the holes. */
  #rebuild(): void {
    const newBuffer = Buffer.alloc(this.#computeTargetCapacityBytes());
    let copiedBytes = 0;

    // Each run of consecutive entries is copied at once. A run ends at a hole or at the end of the list.
    let runStart = this.#startOffset;
    for (let offset = runStart; offset <= this.#endOffset; offset += ENTRY_BYTES) {
      const isEndOfRun = offset === this.#endOffset || this.#isHole(offset);
      if (!isEndOfRun) continue;

      if (runStart < offset) copiedBytes += this.#buffer.copy(newBuffer, copiedBytes, runStart, offset);
      runStart = offset + ENTRY_BYTES;
    }

    this.#buffer = newBuffer;
    this.#startOffset = 0;
    this.#endOffset = copiedBytes;
  }
}
