/**
 * The serials, stamps and ids of tombstones, sorted by serial. An entry takes 48 bytes outside V8's heap. The size
 * matters because no quota counts this list, and a full node may delete all its keys at once.
 *
 * A removed entry leaves a hole. Holes go when the list grows or is trimmed.
 */
import type { RecordId } from '../../ids.ts';
import { firstIndex } from '../binary-search.ts';

const WALL_MS_AT = 8;
const ID_AT = 16;
const ENTRY_BYTES = 48;
/** In place of a stamp. */
const HOLE = -1;
/** Capacity after a rebuild, as a multiple of the count. */
const GROWTH = 1.25;
const SPARE_ENTRIES = 16;
/** `trim` rebuilds the list when its capacity is this many times too large. */
const OVERSIZE = 4;

/** A packed list of tombstones in the order in which they were stored. */
export class TombstoneList {
  #bytes = Buffer.alloc(0);
  #start = 0;
  #end = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  get heldBytes(): number {
    return this.#bytes.length;
  }

  /** Cheap for the greatest serial, and for one whose hole still exists. Any other moves the entries behind it. */
  add(serial: number, wallMs: number, id: RecordId): void {
    const at = this.#placeOf(serial);
    const isNew = at === this.#end || this.serialAt(at) !== serial;
    if (isNew && this.#end === this.#bytes.length) {
      this.#rebuild();
      return this.add(serial, wallMs, id);
    }
    if (isNew) {
      this.#bytes.copyWithin(at + ENTRY_BYTES, at, this.#end);
      this.#end += ENTRY_BYTES;
    }
    if (isNew || this.wallMsAt(at) === HOLE) this.#count += 1;
    this.#start = Math.min(this.#start, at);
    this.#bytes.writeDoubleLE(serial, at);
    this.#bytes.writeDoubleLE(wallMs, at + WALL_MS_AT);
    this.#bytes.write(id, at + ID_AT, 'hex');
  }

  /** Does nothing for a serial that is not here. */
  remove(serial: number): void {
    const at = this.#placeOf(serial);
    if (at === this.#end || this.serialAt(at) !== serial || this.wallMsAt(at) === HOLE) return;
    this.#bytes.writeDoubleLE(HOLE, at + WALL_MS_AT);
    this.#count -= 1;
    if (this.#count === 0) this.trim();
  }

  /** Frees memory if most of it is unused. */
  trim(): void {
    if (this.#bytes.length > OVERSIZE * this.#wantedBytes) this.#rebuild();
  }

  /** The places of all entries, lowest serial first. During the walk, entries may be removed but not added. */
  *places(): Generator<number, void, undefined> {
    for (let at = this.#start; at < this.#end; at += ENTRY_BYTES) {
      if (this.wallMsAt(at) !== HOLE) yield at;
      // The next walk skips the holes at the front.
      else if (at === this.#start) this.#start += ENTRY_BYTES;
    }
  }

  serialAt(at: number): number {
    return this.#bytes.readDoubleLE(at);
  }

  wallMsAt(at: number): number {
    return this.#bytes.readDoubleLE(at + WALL_MS_AT);
  }

  idAt(at: number): RecordId {
    return this.#bytes.toString('hex', at + ID_AT, at + ENTRY_BYTES) as RecordId;
  }

  get #wantedBytes(): number {
    return (Math.ceil(GROWTH * this.#count) + SPARE_ENTRIES) * ENTRY_BYTES;
  }

  /** The first entry or hole whose serial is not lower. */
  #placeOf(serial: number): number {
    if (this.#end === 0 || this.serialAt(this.#end - ENTRY_BYTES) < serial) return this.#end;
    return (
      ENTRY_BYTES * firstIndex(0, this.#end / ENTRY_BYTES, (i) => this.serialAt(i * ENTRY_BYTES) >= serial)
    );
  }

  #rebuild(): void {
    const bytes = Buffer.alloc(this.#wantedBytes);
    let end = 0;
    let from = this.#start;
    for (let at = from; at <= this.#end; at += ENTRY_BYTES) {
      if (at < this.#end && this.wallMsAt(at) !== HOLE) continue;
      if (from < at) end += this.#bytes.copy(bytes, end, from, at);
      from = at + ENTRY_BYTES;
    }
    this.#bytes = bytes;
    this.#start = 0;
    this.#end = end;
  }
}
