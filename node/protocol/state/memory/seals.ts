/**
 * The seals of live records in memory. Records of one commit share its head and the hashes of its tree, so a seal takes
 * about as much as one signature: 68 bytes and a part of the head.
 *
 *     head   32 previous, 64 signature, u32 leaves
 *     pair   two hashes of siblings, u32 link to what is above; its top bits say which sides are in use
 *     link   4 × number, + 1 from the right side, + 2 when what is above is the head
 *
 * A record has the link of its leaf. In a pair, one side's hash is valid only while the other side is in use. Pairs
 * that no record needs any more are freed, so a commit shrinks to what its live records need.
 *
 * A record shares these with records of the same commit that were added just before it. Usually they arrive together. A
 * record that arrives alone gets its own pairs and head.
 */
import { HASH_BYTES, LEAVES_MAX } from '../log/commit-tree.ts';
import { SEAL_BYTES_MAX, SEAL_HEAD_BYTES } from '../log/commit.ts';
import { areEqual, copyDigest } from './hash-words.ts';
import { Slab } from './slab.ts';

/** At least 4. */
export type SealLink = number;

const HEAD_FROM = 4;
const HEAD_BYTES = SEAL_HEAD_BYTES - HEAD_FROM;
const PAIR_BYTES = 2 * HASH_BYTES;
const TO_HEAD = 2;
const SIDES_SHIFT = 30;
const LINK_MASK = 2 ** SIDES_SHIFT - 1;
/** Half a MiB, and a little more. */
const CHUNK_SHIFT = 13;

/** Stores the seals of records, and shares the parts that one commit has in common. */
export class Seals {
  readonly #heads = new Slab(HEAD_BYTES + 4, CHUNK_SHIFT);
  readonly #pairs = new Slab(PAIR_BYTES + 4, CHUNK_SHIFT);
  #live = 0;
  /** the commit of the record that came last: its head, and its pairs level by level; 0: not there */
  readonly #last = Buffer.alloc(HEAD_BYTES);
  #leaves = 0;
  readonly #places = new Uint32Array(LEAVES_MAX);
  readonly #scratch = Buffer.alloc(SEAL_BYTES_MAX);

  /** Memory held, waste included. */
  get heldBytes(): number {
    return this.#heads.bytes + this.#pairs.bytes;
  }

  get liveBytes(): number {
    return this.#live;
  }

  /** @param bytes with a seal of a genuine record from `from` to their end */
  add(bytes: Buffer, from: number): SealLink {
    const leaves = bytes.readUInt16BE(from);
    const index = bytes.readUInt16BE(from + 2);
    this.#begin(leaves, bytes, from + HEAD_FROM);
    let link = 0;
    let below = 0;
    let pathAt = from + SEAL_HEAD_BYTES;
    let place = 0;
    for (
      let width = leaves, node = index;
      width > 1;
      place += width >> 1, width = (width + 1) >> 1, node >>= 1
    ) {
      if ((node ^ 1) >= width) continue;
      const side = node & 1;
      const shared = this.#shared(place + (node >> 1), side);
      const pair = shared === 0 ? this.#newPair(place + (node >> 1)) : shared;
      const { bytes: memory, words } = this.#pairs.chunk(pair);
      const word = this.#pairs.word(pair);
      copyDigest(bytes, pathAt, memory, word * 4 + (1 - side) * HASH_BYTES);
      pathAt += HASH_BYTES;
      words[word + PAIR_BYTES / 4] =
        ((words[word + PAIR_BYTES / 4] ?? 0) | (1 << (SIDES_SHIFT + side))) >>> 0;
      if (below === 0) link = 4 * pair + side;
      else this.#tie(below, 4 * pair + side);
      if (shared !== 0) return link;
      below = pair;
    }
    const head = 4 * this.#newHead(leaves) + TO_HEAD;
    if (below === 0) return head;
    this.#tie(below, head);
    return link;
  }

  remove(link: SealLink): void {
    let up = link;
    while ((up & TO_HEAD) === 0) {
      const pair = up >>> 2;
      const { words } = this.#pairs.chunk(pair);
      const at = this.#pairs.word(pair) + PAIR_BYTES / 4;
      const left = ((words[at] ?? 0) & ~(1 << (SIDES_SHIFT + (up & 1)))) >>> 0;
      words[at] = left;
      if (left > LINK_MASK) return;
      const place = this.#places.lastIndexOf(pair, this.#leaves);
      if (place >= 0) this.#places[place] = 0;
      this.#pairs.free(pair);
      this.#live -= PAIR_BYTES + 4;
      up = left;
    }
    this.#heads.free(up >>> 2);
    this.#live -= HEAD_BYTES + 4;
  }

  /** @param index of the record in its commit. @returns its seal, valid until the next call */
  read(link: SealLink, index: number): Buffer {
    const seal = this.#scratch;
    let end = SEAL_HEAD_BYTES;
    let up = link;
    while ((up & TO_HEAD) === 0) {
      const pair = up >>> 2;
      const { bytes, words } = this.#pairs.chunk(pair);
      const word = this.#pairs.word(pair);
      const from = word * 4 + (1 - (up & 1)) * HASH_BYTES;
      copyDigest(bytes, from, seal, end);
      end += HASH_BYTES;
      up = (words[word + PAIR_BYTES / 4] ?? 0) & LINK_MASK;
    }
    const { bytes, words } = this.#heads.chunk(up >>> 2);
    const word = this.#heads.word(up >>> 2);
    bytes.copy(seal, HEAD_FROM, word * 4, word * 4 + HEAD_BYTES);
    seal.writeUInt16BE(words[word + HEAD_BYTES / 4] ?? 0, 0);
    seal.writeUInt16BE(index, 2);
    return seal.subarray(0, end);
  }

  /** Forgets the last commit unless this is its head. */
  #begin(leaves: number, bytes: Buffer, headAt: number): void {
    if (leaves === this.#leaves && areEqual(this.#last, 0, bytes, headAt, HEAD_BYTES)) return;
    this.#leaves = leaves;
    bytes.copy(this.#last, 0, headAt, headAt + HEAD_BYTES);
    this.#places.fill(0);
  }

  /** The pair at this place if its side is free; else 0: the same seal is here already. */
  #shared(place: number, side: number): number {
    const pair = this.#places[place] ?? 0;
    if (pair === 0) return 0;
    const word = this.#pairs.chunk(pair).words[this.#pairs.word(pair) + PAIR_BYTES / 4] ?? 0;
    return ((word >>> (SIDES_SHIFT + side)) & 1) === 0 ? pair : 0;
  }

  #newPair(place: number): number {
    const pair = this.#pairs.allocate();
    this.#pairs.chunk(pair).words[this.#pairs.word(pair) + PAIR_BYTES / 4] = 0;
    this.#places[place] = pair;
    this.#live += PAIR_BYTES + 4;
    return pair;
  }

  #newHead(leaves: number): number {
    const head = this.#heads.allocate();
    const { bytes, words } = this.#heads.chunk(head);
    this.#last.copy(bytes, this.#heads.word(head) * 4);
    words[this.#heads.word(head) + HEAD_BYTES / 4] = leaves;
    this.#live += HEAD_BYTES + 4;
    return head;
  }

  /** Sets the link of a pair that is in use. */
  #tie(pair: number, link: SealLink): void {
    const { words } = this.#pairs.chunk(pair);
    const at = this.#pairs.word(pair) + PAIR_BYTES / 4;
    words[at] = (((words[at] ?? 0) & ~LINK_MASK) | link) >>> 0;
  }
}
