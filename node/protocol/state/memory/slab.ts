/**
 * A slab allocator, which keeps many items of the same size in a few large chunks of memory. The garbage collector does
 * not have to scan these chunks. A million small objects would need a million object headers and would slow down every
 * collection, whereas items in a slab take only their own bytes.
 *
 * Items are identified by numbers that start at 1, so that callers can use 0 to mean "no item". Freed items are reused
 * before the slab grows. The first chunk starts small, and doubles until it has the full size. After that, the slab
 * grows by whole chunks, so growing copies almost nothing and at most one chunk is unused.
 */
import { WORD_BYTES } from './digest-buffers.ts';

/** A piece of memory. The two fields are views of the same bytes. */
export interface MemoryChunk {
  readonly bytes: Buffer;
  readonly words: Uint32Array;
}

const NO_ITEM = 0;
const INITIAL_CAPACITY = 8;
/** The freed items form a linked list. This word of a freed item holds the number of the next freed item. */
const NEXT_FREE_ITEM_WORD = 0;

export class Slab {
  readonly #wordsPerItem: number;
  /**
   * A full chunk holds 2 to the power of this many items. With the value 10, for example, the low 10 bits of an item's
   * number are its index within the chunk, and the remaining bits select the chunk.
   */
  readonly #itemsPerChunkLog2: number;
  /** Extracts an item's index within its chunk from the item's number. */
  readonly #indexInChunkMask: number;
  readonly #chunks: MemoryChunk[] = [];
  /** The number of items that fit into the existing chunks. */
  #capacity = 0;
  /** The lowest item number that has never been allocated. */
  #nextUnusedItem = 1;
  #firstFreeItem = NO_ITEM;

  /**
   * @param itemBytes The size of an item, which must be a multiple of 4.
   * @param itemsPerChunkLog2 A full chunk holds 2 to the power of this many items.
   */
  constructor(itemBytes: number, itemsPerChunkLog2: number) {
    this.#wordsPerItem = itemBytes / WORD_BYTES;
    this.#itemsPerChunkLog2 = itemsPerChunkLog2;
    this.#indexInChunkMask = (1 << itemsPerChunkLog2) - 1;
    if (!Number.isInteger(this.#wordsPerItem)) throw new RangeError(`items of ${itemBytes} bytes`);
  }

  /** The memory that the chunks take, including the items that are not in use. */
  get heldBytes(): number {
    return this.#capacity * this.#wordsPerItem * WORD_BYTES;
  }

  /**
   * Allocates an item and returns its number. The item's content is not initialised. This may replace the first chunk,
   * so a chunk that `getChunk` returned earlier must not be used afterwards.
   */
  allocate(): number {
    const freeItem = this.#firstFreeItem;
    if (freeItem !== NO_ITEM) {
      this.#firstFreeItem = this.readWord(freeItem, NEXT_FREE_ITEM_WORD);
      return freeItem;
    }

    const newItem = this.#nextUnusedItem;
    if (newItem >= this.#capacity) this.#grow();
    this.#nextUnusedItem += 1;
    return newItem;
  }

  free(item: number): void {
    this.writeWord(item, NEXT_FREE_ITEM_WORD, this.#firstFreeItem);
    this.#firstFreeItem = item;
  }

  /** Returns the chunk that contains the item. */
  getChunk(item: number): MemoryChunk {
    const chunk = this.#chunks[item >>> this.#itemsPerChunkLog2];
    if (chunk === undefined) throw new RangeError(`no item ${item}`);
    return chunk;
  }

  /** Returns the index at which the item begins in the `words` of its chunk. */
  getWordOffset(item: number): number {
    const indexInChunk = item & this.#indexInChunkMask;
    return indexInChunk * this.#wordsPerItem;
  }

  /** Returns the index at which the item begins in the `bytes` of its chunk. */
  getByteOffset(item: number): number {
    return this.getWordOffset(item) * WORD_BYTES;
  }

  /** Reads one 32-bit word of an item. */
  readWord(item: number, wordInItem: number): number {
    const { words } = this.getChunk(item);
    return words[this.getWordOffset(item) + wordInItem] ?? 0;
  }

  /** Writes one 32-bit word of an item. */
  writeWord(item: number, wordInItem: number, value: number): void {
    const { words } = this.getChunk(item);
    words[this.getWordOffset(item) + wordInItem] = value;
  }

  #grow(): void {
    const itemsPerChunk = 1 << this.#itemsPerChunkLog2;
    const hasFullSizeChunk = this.#capacity >= itemsPerChunk;
    if (hasFullSizeChunk) {
      this.#chunks.push(this.#createChunk(itemsPerChunk));
      this.#capacity += itemsPerChunk;
      return;
    }

    // The first chunk is replaced by a larger copy.
    const doubledCapacity = Math.max(INITIAL_CAPACITY, this.#capacity * 2);
    const newCapacity = Math.min(itemsPerChunk, doubledCapacity);
    const largerChunk = this.#createChunk(newCapacity);
    const oldChunk = this.#chunks[0];
    if (oldChunk !== undefined) largerChunk.words.set(oldChunk.words);
    this.#chunks[0] = largerChunk;
    this.#capacity = newCapacity;
  }

  #createChunk(itemCount: number): MemoryChunk {
    return createMemoryChunk(itemCount * this.#wordsPerItem * WORD_BYTES);
  }
}

/** Creates a chunk that is filled with zeros. */
export function createMemoryChunk(byteLength: number): MemoryChunk {
  const memory = new ArrayBuffer(byteLength);
  return { bytes: Buffer.from(memory), words: new Uint32Array(memory) };
}

/**
 * Frees the memory behind a view immediately, instead of at the next garbage collection. All views of that memory
 * become empty. Calling this again for the same memory does nothing.
 */
export function freeMemoryNow(view: Uint32Array<ArrayBuffer> | Buffer): void {
  const { buffer } = view;
  // Transferring the content to a new buffer of length 0 detaches the old buffer and releases its memory.
  if (buffer instanceof ArrayBuffer && !buffer.detached) buffer.transfer(0);
}
