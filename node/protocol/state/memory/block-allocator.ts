/**
 * A compacting allocator for many small blocks of bytes. It keeps them in a few large buffers, called slabs, outside
 * the JavaScript heap. packed-records.ts stores each record in one block.
 *
 * In its slab, each block is wrapped in a frame:
 *
 *     u32    the length of the block, with the top bit set once the block has been released
 *     ...    the block
 *     ...    padding up to a multiple of 4 bytes
 *
 * New frames are appended to the current slab. Releasing a block only marks its frame, which then counts as waste. When
 * more than a twelfth of all memory is waste, the allocator compacts the most wasteful slab. It moves that slab's live
 * blocks to the current slab, reports their new positions through a callback, and frees the slab. This limits the
 * memory as follows:
 *
 *     heldBytes ≤ 12/11 × liveBytes + 1.5 × slabBytes
 *
 * Here `heldBytes` is the size of all slabs, `liveBytes` is the size of the frames in use, and `slabBytes` is the size
 * of one slab.
 *
 * If a block does not fit into the current slab, the rest of that slab becomes waste too. Blocks larger than a twelfth
 * of a slab get a slab of their own, so this rest is small. A compaction therefore removes more waste than it creates.
 *
 * Compaction is expensive: it copies up to eleven bytes to free one byte. To avoid it, a new block reuses a released
 * frame of the same size where possible.
 */

/**
 * The address of a block, in units of 4 bytes across all slabs. It is less than 2^32. An address is valid only until
 * the next call of `release`, which may move blocks.
 */
export type BlockPosition = number;

export interface BlockAllocatorOptions {
  /**
   * The size of a slab, which must be a power of two. The default is 1 MiB, so that the largest record takes less than
   * a twelfth of a slab. Compacting a slab of that size blocks the thread for about 3 ms, and larger slabs take longer.
   * The first slabs are smaller than this size, so that an empty store needs almost no memory.
   */
  readonly slabBytes: number;
}

const DEFAULT_OPTIONS: BlockAllocatorOptions = { slabBytes: 1_048_576 };

/** The fraction of the memory that may be waste. A smaller fraction causes more copying. */
const MAX_WASTE_FRACTION = 1 / 12;
const MIN_SLAB_BYTES = 4_096;
const FRAME_HEADER_BYTES = 4;
const POSITION_UNIT_BYTES = 4;
const POSITION_LIMIT = 2 ** 32;
/** The top bit of a frame's header, which is set when the block is released. */
const RELEASED_FLAG = 0x8000_0000;
const NO_SLAB = -1;

// Only small released frames are remembered for reuse, and only a limited number of each size. The lists of these
// frames then take less than 0.5 MiB.
const MAX_REUSABLE_FRAME_BYTES = 2_048;
const MAX_REUSABLE_FRAMES_PER_SIZE = 128;

interface Slab {
  readonly buffer: Buffer;
  /** The offset at which the next frame is appended. */
  usedBytes: number;
  /** The total size of the frames that have not been released. */
  liveBytes: number;
}

export class BlockAllocator {
  readonly #onBlockMoved: (newPosition: BlockPosition, oldPosition: BlockPosition) => void;
  readonly #slabBytes: number;
  readonly #positionsPerSlab: number;
  /** An element is null if its slab was freed. Its index is then in `#freeSlabIndexes`, to be reused. */
  readonly #slabs: (Slab | null)[] = [];
  readonly #freeSlabIndexes: number[] = [];
  /** The positions of released frames that new blocks may reuse. */
  readonly #reusableFramesBySize = new Map<number, BlockPosition[]>();
  /** The slab to which new frames are appended. */
  #currentSlabIndex = NO_SLAB;
  #heldBytes = 0;
  #liveBytes = 0;

  /** @param onBlockMoved Is called after compaction has moved a block. It must not allocate or release blocks. */
  constructor(
    onBlockMoved: (newPosition: BlockPosition, oldPosition: BlockPosition) => void,
    options: BlockAllocatorOptions = DEFAULT_OPTIONS,
  ) {
    this.#onBlockMoved = onBlockMoved;
    this.#slabBytes = options.slabBytes;
    this.#positionsPerSlab = options.slabBytes / POSITION_UNIT_BYTES;
  }

  /** The total size of all slabs. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** The total size of the blocks that have not been released, including their frames. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  /** Allocates a block of this many bytes. The memory is not initialised, so the caller must fill it immediately. */
  allocate(length: number): BlockPosition {
    const frameBytes = computeFrameBytes(length);
    const reusedPosition = this.#reusableFramesBySize.get(frameBytes)?.pop();
    const position = reusedPosition ?? this.#appendFrame(frameBytes);

    const slab = this.#getSlabAtPosition(position);
    slab.buffer.writeUInt32LE(length, this.#getFrameOffset(position));
    slab.liveBytes += frameBytes;
    this.#liveBytes += frameBytes;
    return position;
  }

  /** Returns the buffer that contains the block, among other blocks. */
  getBuffer(position: BlockPosition): Buffer {
    return this.#getSlabAtPosition(position).buffer;
  }

  /** Returns the offset at which the block begins in the buffer that `getBuffer` returns. */
  getStartOffset(position: BlockPosition): number {
    return this.#getFrameOffset(position) + FRAME_HEADER_BYTES;
  }

  /** Returns the length of the block in bytes. */
  getLength(position: BlockPosition): number {
    return this.getBuffer(position).readUInt32LE(this.#getFrameOffset(position));
  }

  /** Frees a block. This may start a compaction, which moves other blocks. */
  release(position: BlockPosition): void {
    const slab = this.#getSlabAtPosition(position);
    const frameOffset = this.#getFrameOffset(position);
    const length = slab.buffer.readUInt32LE(frameOffset);
    const wasReleased = length >= RELEASED_FLAG;
    if (wasReleased) throw new RangeError(`block ${position} was released before`);

    const frameBytes = computeFrameBytes(length);
    slab.buffer.writeUInt32LE(length + RELEASED_FLAG, frameOffset);
    slab.liveBytes -= frameBytes;
    this.#liveBytes -= frameBytes;
    this.#rememberReusableFrame(position, frameBytes);

    while (this.#computeWastedBytes() > this.#heldBytes * MAX_WASTE_FRACTION) {
      this.#compactSlab(this.#findMostWastefulSlabIndex());
    }
  }

  /** Reserves a frame at the end of the current slab, or in a new slab if the frame does not fit. */
  #appendFrame(frameBytes: number): BlockPosition {
    const fitsInCurrentSlab = frameBytes <= this.#getFreeBytesInCurrentSlab();
    const slabIndex = fitsInCurrentSlab ? this.#currentSlabIndex : this.#createSlab(frameBytes);

    const slab = this.#getSlab(slabIndex);
    const frameOffset = slab.usedBytes;
    slab.usedBytes += frameBytes;
    return this.#toPosition(slabIndex, frameOffset);
  }

  #rememberReusableFrame(position: BlockPosition, frameBytes: number): void {
    if (frameBytes > MAX_REUSABLE_FRAME_BYTES) return;

    const positions = this.#reusableFramesBySize.get(frameBytes);
    if (positions === undefined) this.#reusableFramesBySize.set(frameBytes, [position]);
    else if (positions.length < MAX_REUSABLE_FRAMES_PER_SIZE) positions.push(position);
  }

  #toPosition(slabIndex: number, frameOffset: number): BlockPosition {
    return slabIndex * this.#positionsPerSlab + frameOffset / POSITION_UNIT_BYTES;
  }

  #getFrameOffset(position: BlockPosition): number {
    return (position % this.#positionsPerSlab) * POSITION_UNIT_BYTES;
  }

  #getSlabAtPosition(position: BlockPosition): Slab {
    return this.#getSlab(Math.floor(position / this.#positionsPerSlab));
  }

  #getSlab(slabIndex: number): Slab {
    const slab = this.#slabs[slabIndex];
    if (!slab) throw new RangeError(`no slab ${slabIndex}`);
    return slab;
  }

  #getFreeBytesInCurrentSlab(): number {
    const currentSlab = this.#slabs[this.#currentSlabIndex];
    return currentSlab ? currentSlab.buffer.length - currentSlab.usedBytes : 0;
  }

  #computeWastedBytes(): number {
    return this.#heldBytes - this.#liveBytes - this.#getFreeBytesInCurrentSlab();
  }

  /**
   * Creates a slab with room for a frame of this size, and returns the slab's index. The new slab normally becomes the
   * current slab. A large frame gets a dedicated slab instead, so that no slab ends with much unusable memory.
   */
  #createSlab(frameBytes: number): number {
    // A new slab is about as large as all existing slabs together, up to the configured size.
    const proportionalBytes = Math.max(MIN_SLAB_BYTES, roundUpToPowerOfTwo(this.#heldBytes));
    const regularSlabBytes = Math.min(this.#slabBytes, proportionalBytes);
    const isDedicated = frameBytes > regularSlabBytes * MAX_WASTE_FRACTION;
    const buffer = Buffer.allocUnsafeSlow(isDedicated ? frameBytes : regularSlabBytes);

    const slabIndex = this.#freeSlabIndexes.pop() ?? this.#slabs.length;
    const endPosition = (slabIndex + 1) * this.#positionsPerSlab;
    if (endPosition > POSITION_LIMIT) throw new RangeError(`more than ${slabIndex} slabs`);

    this.#slabs[slabIndex] = { buffer, usedBytes: 0, liveBytes: 0 };
    this.#heldBytes += buffer.length;
    if (!isDedicated) this.#currentSlabIndex = slabIndex;
    return slabIndex;
  }

  #findMostWastefulSlabIndex(): number {
    let mostWastefulIndex = NO_SLAB;
    let highestWasteFraction = 0;

    for (const [slabIndex, slab] of this.#slabs.entries()) {
      if (slab === null) continue;

      // The unused end of a slab is waste, except in the current slab, where new frames can still use it.
      const consumedBytes = slabIndex === this.#currentSlabIndex ? slab.usedBytes : slab.buffer.length;
      const wasteFraction = (consumedBytes - slab.liveBytes) / slab.buffer.length;
      if (wasteFraction > highestWasteFraction) {
        mostWastefulIndex = slabIndex;
        highestWasteFraction = wasteFraction;
      }
    }
    return mostWastefulIndex;
  }

  /** Moves the live blocks out of a slab, and then frees the slab. */
  #compactSlab(slabIndex: number): void {
    const slab = this.#getSlab(slabIndex);
    if (slabIndex === this.#currentSlabIndex) this.#currentSlabIndex = NO_SLAB;
    // Some of the reusable frames are in this slab, and must not be used any more. For simplicity all of them are
    // forgotten, so the frames in other slabs remain waste until those slabs are compacted.
    this.#reusableFramesBySize.clear();

    let frameOffset = 0;
    while (frameOffset < slab.usedBytes && slab.liveBytes > 0) {
      const header = slab.buffer.readUInt32LE(frameOffset);
      const isLive = header < RELEASED_FLAG;
      const length = isLive ? header : header - RELEASED_FLAG;
      const frameBytes = computeFrameBytes(length);

      if (isLive) {
        // `allocate` counts the block as live a second time, so the old copy is subtracted below.
        const newPosition = this.allocate(length);
        const blockOffset = frameOffset + FRAME_HEADER_BYTES;
        const frameEnd = frameOffset + frameBytes;
        slab.buffer.copy(
          this.getBuffer(newPosition),
          this.getStartOffset(newPosition),
          blockOffset,
          frameEnd,
        );
        slab.liveBytes -= frameBytes;
        this.#liveBytes -= frameBytes;
        this.#onBlockMoved(newPosition, this.#toPosition(slabIndex, frameOffset));
      }
      frameOffset += frameBytes;
    }

    this.#slabs[slabIndex] = null;
    this.#freeSlabIndexes.push(slabIndex);
    this.#heldBytes -= slab.buffer.length;
  }
}

/** Returns the size of the frame for a block of this length, including the header and the padding. */
function computeFrameBytes(blockLength: number): number {
  return Math.ceil((FRAME_HEADER_BYTES + blockLength) / POSITION_UNIT_BYTES) * POSITION_UNIT_BYTES;
}

function roundUpToPowerOfTwo(value: number): number {
  const exponent = Math.ceil(Math.log2(Math.max(1, value)));
  return 2 ** exponent;
}
