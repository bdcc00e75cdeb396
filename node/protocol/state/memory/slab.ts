/**
 * Numbered items of one size in few large pieces of memory, which the garbage collector does not walk.
 *
 * A million small objects need a million headers and slow down every collection; in a slab they take only their bytes.
 * A slab grows by whole chunks, so growing copies almost nothing and at most one chunk is unused. The first chunk
 * starts small. Freed items are reused before the slab grows.
 */
export interface Chunk {
  readonly bytes: Buffer;
  /** the same memory */
  readonly words: Uint32Array;
}

const FIRST_ITEMS = 8;

/** A pool of fixed-size items outside the heap, addressed by number. */
export class Slab {
  readonly #wordsPerItem: number;
  readonly #shift: number;
  readonly #mask: number;
  readonly #chunks: Chunk[] = [];
  /** number of items that fit, and of items ever allocated; number 0 stands for none */
  #capacity = 0;
  #used = 1;
  /** the last freed item; its first word is the number of the one freed before it */
  #freed = 0;

  /** @param chunkShift a chunk holds 2^chunkShift items */
  constructor(itemBytes: number, chunkShift: number) {
    this.#wordsPerItem = itemBytes / 4;
    this.#shift = chunkShift;
    this.#mask = (1 << chunkShift) - 1;
    if (!Number.isInteger(this.#wordsPerItem)) throw new RangeError(`items of ${itemBytes} bytes`);
  }

  /** Memory held, items in use or not. */
  get bytes(): number {
    return this.#capacity * this.#wordsPerItem * 4;
  }

  /** An item with undefined content. Chunks that were read before may be stale afterwards. */
  allocate(): number {
    const freed = this.#freed;
    if (freed !== 0) {
      this.#freed = this.chunk(freed).words[this.word(freed)] ?? 0;
      return freed;
    }
    if (this.#used >= this.#capacity) this.#grow();
    this.#used += 1;
    return this.#used - 1;
  }

  free(item: number): void {
    this.chunk(item).words[this.word(item)] = this.#freed;
    this.#freed = item;
  }

  /** The chunk that holds the item. */
  chunk(item: number): Chunk {
    const chunk = this.#chunks[item >>> this.#shift];
    if (chunk === undefined) throw new RangeError(`no item ${item}`);
    return chunk;
  }

  /** Index in `words` of the item's first word; its first byte is at four times that. */
  word(item: number): number {
    return (item & this.#mask) * this.#wordsPerItem;
  }

  #grow(): void {
    const chunkItems = this.#mask + 1;
    const last = this.#chunks.length - 1;
    if (last > 0 || this.#capacity >= chunkItems) {
      this.#chunks.push(this.#newChunk(chunkItems));
      this.#capacity += chunkItems;
      return;
    }
    const items = Math.min(chunkItems, Math.max(FIRST_ITEMS, this.#capacity * 2));
    const first = this.#newChunk(items);
    const before = this.#chunks[0];
    if (before !== undefined) first.words.set(before.words);
    this.#chunks[0] = first;
    this.#capacity = items;
  }

  #newChunk(items: number): Chunk {
    return newChunk(items * this.#wordsPerItem * 4);
  }
}

/** Zeros. */
export function newChunk(bytes: number): Chunk {
  const memory = new ArrayBuffer(bytes);
  return { bytes: Buffer.from(memory), words: new Uint32Array(memory) };
}

/** Frees the memory now, not at the next garbage collection. Views of the same memory may be freed twice. */
export function freeNow({ buffer }: Uint32Array<ArrayBuffer> | Buffer): void {
  if (buffer instanceof ArrayBuffer && !buffer.detached) buffer.transfer(0);
}
