/**
 * An allocator for many small blocks of bytes, in few large slabs outside the JavaScript heap.
 *
 * Blocks are appended to the current slab. A released block is only marked. When more than a twelfth of the memory is
 * waste, the live blocks of the most wasteful slab move to the current one, and their owner is told the new positions.
 * With `live` as the bytes of the live blocks in their frames, this bounds the memory:
 *
 *     held ≤ 12/11 × live + 1.5 × slabBytes
 *
 * Compaction terminates, because each move gains memory: the most wasteful slab wastes more than a twelfth of itself,
 * and blocks larger than a twelfth of a slab have slabs of their own. At worst eleven bytes are copied for each byte
 * gained, under random churn about five. So a new block first takes a released frame of its size, if one is remembered.
 * Overwrites with values of similar sizes then move almost nothing.
 *
 *     frame   u32 length of the block, top bit set when released; the block; zeros up to a multiple of 4
 */
/** A position is valid until the next `release`, which may move blocks. In units of 4 bytes; below 2^32. */
export type Position = number;

export interface BlocksOptions {
  /**
   * Size of a slab, a power of two. Default 1 MiB: the largest record is smaller than a twelfth of it, and emptying a
   * slab blocks the thread for about 3 ms, longer for larger slabs. The first slabs are smaller, so that an empty store
   * costs almost nothing.
   */
  readonly slabBytes: number;
}

const BLOCKS_DEFAULTS: BlocksOptions = { slabBytes: 1_048_576 };

/** the share of memory that may be waste; a smaller one means more copying */
const WASTE_MAX = 1 / 12;
const SLAB_BYTES_MIN = 4_096;
const FRAME_BYTES = 4;
const UNIT_BYTES = 4;
const POSITIONS = 2 ** 32;
const RELEASED = 0x8000_0000;
/** Released frames are remembered up to this size, and this many of each size: 0.5 MiB at most. Guesses. */
const HOLE_BYTES_MAX = 2_048;
const HOLES_MAX = 128;

interface Slab {
  readonly bytes: Buffer;
  /** where the next frame goes */
  used: number;
  /** bytes of frames that are not released */
  live: number;
}

/** A compacting allocator outside the heap. It tells its owner when a block moves. */
export class Blocks {
  readonly #moved: (to: Position, from: Position) => void;
  readonly #slabBytes: number;
  readonly #slabUnits: number;
  /** null: the slab was freed, and its number will be reused */
  readonly #slabs: (Slab | null)[] = [];
  readonly #vacant: number[] = [];
  /** released frames by their size */
  readonly #holes = new Map<number, Position[]>();
  #current = -1;
  #held = 0;
  #live = 0;

  /** @param moved called with the new position of a live block; must not allocate or release */
  constructor(moved: (to: Position, from: Position) => void, options: BlocksOptions = BLOCKS_DEFAULTS) {
    this.#moved = moved;
    this.#slabBytes = options.slabBytes;
    this.#slabUnits = options.slabBytes / UNIT_BYTES;
  }

  /** Bytes of all slabs. */
  get heldBytes(): number {
    return this.#held;
  }

  /** Bytes of the live blocks, frames included. */
  get liveBytes(): number {
    return this.#live;
  }

  /** Memory for a block. The caller must fill it at once; before that its content is undefined. */
  allocate(length: number): Position {
    const size = frameBytes(length);
    const position = this.#holes.get(size)?.pop() ?? this.#append(size);
    const slab = this.#slab(Math.floor(position / this.#slabUnits));
    slab.bytes.writeUInt32LE(length, this.startOf(position) - FRAME_BYTES);
    slab.live += size;
    this.#live += size;
    return position;
  }

  /** The buffer that holds the block. */
  bytesOf(position: Position): Buffer {
    return this.#slab(Math.floor(position / this.#slabUnits)).bytes;
  }

  /** Where in `bytesOf` the block begins. */
  startOf(position: Position): number {
    return (position % this.#slabUnits) * UNIT_BYTES + FRAME_BYTES;
  }

  lengthOf(position: Position): number {
    return this.bytesOf(position).readUInt32LE(this.startOf(position) - FRAME_BYTES);
  }

  /** Frees a block. Other blocks may move. */
  release(position: Position): void {
    const slab = this.#slab(Math.floor(position / this.#slabUnits));
    const at = this.startOf(position) - FRAME_BYTES;
    const length = slab.bytes.readUInt32LE(at);
    if (length >= RELEASED) throw new RangeError(`block ${position} was released before`);
    slab.bytes.writeUInt32LE(length + RELEASED, at);
    slab.live -= frameBytes(length);
    this.#live -= frameBytes(length);
    this.#recordHole(position, frameBytes(length));
    while (this.#wastedBytes() > this.#held * WASTE_MAX) this.#empty(this.#worst());
  }

  #append(size: number): Position {
    const current = this.#slabs[this.#current];
    const number = current && current.bytes.length - current.used >= size ? this.#current : this.#open(size);
    const slab = this.#slab(number);
    slab.used += size;
    return number * this.#slabUnits + (slab.used - size) / UNIT_BYTES;
  }

  #recordHole(position: Position, size: number): void {
    if (size > HOLE_BYTES_MAX) return;
    const holes = this.#holes.get(size);
    if (holes === undefined) this.#holes.set(size, [position]);
    else if (holes.length < HOLES_MAX) holes.push(position);
  }

  #slab(number: number): Slab {
    const slab = this.#slabs[number];
    if (!slab) throw new RangeError(`no slab ${number}`);
    return slab;
  }

  #wastedBytes(): number {
    const current = this.#slabs[this.#current];
    const free = current ? current.bytes.length - current.used : 0;
    return this.#held - this.#live - free;
  }

  /** A new slab. A large block gets its own, so that no slab ends with much unusable memory. */
  #open(size: number): number {
    const usual = Math.min(this.#slabBytes, Math.max(SLAB_BYTES_MIN, powerOfTwoFrom(this.#held)));
    const isOwn = size > usual * WASTE_MAX;
    const slab: Slab = { bytes: Buffer.allocUnsafeSlow(isOwn ? size : usual), used: 0, live: 0 };
    const number = this.#vacant.pop() ?? this.#slabs.length;
    if ((number + 1) * this.#slabUnits > POSITIONS) throw new RangeError(`more than ${number} slabs`);
    this.#slabs[number] = slab;
    this.#held += slab.bytes.length;
    if (!isOwn) this.#current = number;
    return number;
  }

  #worst(): number {
    let worst = -1;
    let most = 0;
    for (const [number, slab] of this.#slabs.entries()) {
      if (slab === null) continue;
      const end = number === this.#current ? slab.used : slab.bytes.length;
      const share = (end - slab.live) / slab.bytes.length;
      if (share > most) [worst, most] = [number, share];
    }
    return worst;
  }

  /** Moves the live blocks out of a slab and frees it. */
  #empty(number: number): void {
    const slab = this.#slab(number);
    if (number === this.#current) this.#current = -1;
    // Some holes are in this slab. The others stay waste until their slabs are emptied.
    this.#holes.clear();
    for (let at = 0; at < slab.used && slab.live > 0;) {
      const word = slab.bytes.readUInt32LE(at);
      const isLive = word < RELEASED;
      const size = frameBytes(isLive ? word : word - RELEASED);
      if (isLive) {
        const to = this.allocate(word);
        slab.bytes.copy(this.bytesOf(to), this.startOf(to), at + FRAME_BYTES, at + size);
        slab.live -= size;
        this.#live -= size;
        this.#moved(to, number * this.#slabUnits + at / UNIT_BYTES);
      }
      at += size;
    }
    this.#slabs[number] = null;
    this.#vacant.push(number);
    this.#held -= slab.bytes.length;
  }
}

function frameBytes(length: number): number {
  return Math.ceil((FRAME_BYTES + length) / UNIT_BYTES) * UNIT_BYTES;
}

function powerOfTwoFrom(bytes: number): number {
  return 2 ** Math.ceil(Math.log2(Math.max(1, bytes)));
}
