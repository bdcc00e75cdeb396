/**
 * Stores the seals of the records in memory, so that records share their common parts.
 *
 * An author signs records in groups called *commits*. A record's *seal* consists of the commit's signature, and of the
 * path from the record to the root of the commit's Merkle tree. The paths of one commit overlap, so this file stores
 * the tree instead of the separate paths. A record then needs about 68 bytes.
 *
 * There are two kinds of items:
 *
 *     header   the hash of the previous commit (32 bytes), the signature (64 bytes), the number of records (u32)
 *     pair     the hashes of two sibling nodes (32 bytes each), a state word (u32)
 *
 * A *link* is a number that points to a header or to one side of a pair. Each record holds a link to its own leaf. A
 * pair's state word holds the link to its parent node, or to the header if the parent is the root. A seal is read by
 * following these links upwards, and collecting the hash on the opposite side of each pair.
 *
 * A side of a pair is *in use* if a record's path passes through it. The top two bits of the state word record this. A
 * path through the left side supplies and needs only the right hash, and vice versa. A pair is freed when neither side
 * is in use.
 *
 * Records of a commit share items only if they are added directly after each other, which is the usual case.
 */
import {
  getParentIndex,
  getParentLevelWidth,
  HASH_BYTES,
  hasSibling,
  MAX_COMMIT_RECORDS,
} from '../log/commit-tree.ts';
import {
  MAX_SEAL_BYTES,
  SEAL_HEADER_BYTES,
  SEAL_INDEX_OFFSET,
  SEAL_PREVIOUS_HASH_OFFSET,
} from '../log/commit.ts';
import { areByteRangesEqual, copyDigest, WORD_BYTES } from './digest-buffers.ts';
import { Slab } from './slab.ts';

/**
 * Points to a header or to one side of a pair. Bit 0 is the side, which is 0 for left and 1 for right. Bit 1 is set if
 * the item is a header. The remaining bits are the item's number. Numbers start at 1, so a link is never less than 4.
 */
export type SealLink = number;

const LINK_SIDE_MASK = 1;
const LINK_HEADER_FLAG = 2;
const LINK_ITEM_SHIFT = 2;
const NO_LINK = 0;
const NO_PAIR = 0;

/** The length of the previous hash and the signature together. They are adjacent in a seal and in a header item. */
const HASH_AND_SIGNATURE_BYTES = SEAL_HEADER_BYTES - SEAL_PREVIOUS_HASH_OFFSET;
/** The index of the 32-bit word in a header item that holds the number of records, which are the tree's leaves. */
const HEADER_LEAF_COUNT_WORD = HASH_AND_SIGNATURE_BYTES / WORD_BYTES;
const HEADER_ITEM_BYTES = HASH_AND_SIGNATURE_BYTES + WORD_BYTES;

/** The index of the state word among the 32-bit words of a pair. */
const PAIR_STATE_WORD = (2 * HASH_BYTES) / WORD_BYTES;
const PAIR_ITEM_BYTES = 2 * HASH_BYTES + WORD_BYTES;
/** In a state word, this bit is set if the left side is in use. The next bit is set if the right side is in use. */
const LEFT_IN_USE_BIT = 30;
const PARENT_LINK_MASK = 2 ** LEFT_IN_USE_BIT - 1;

/** Items are allocated in chunks of 2^13, which take between 0.5 and 0.8 MiB. */
const ITEMS_PER_CHUNK_LOG2 = 13;

export class SealStore {
  readonly #headers = new Slab(HEADER_ITEM_BYTES, ITEMS_PER_CHUNK_LOG2);
  readonly #pairs = new Slab(PAIR_ITEM_BYTES, ITEMS_PER_CHUNK_LOG2);
  #liveBytes = 0;

  // The current commit is the commit of the seal that was added last. These two fields identify it.
  readonly #currentHashAndSignature = Buffer.alloc(HASH_AND_SIGNATURE_BYTES);
  #currentLeafCount = 0;
  /**
   * The pairs of the current commit by their position in its tree, or `NO_PAIR` where there is none. The positions are
   * numbered level by level, starting at the leaves.
   */
  readonly #currentPairsByTreePosition = new Uint32Array(MAX_COMMIT_RECORDS);

  /** The reused buffer in which `read` builds its result. */
  readonly #resultBuffer = Buffer.alloc(MAX_SEAL_BYTES);

  /** The memory that is allocated, including unused space. */
  get heldBytes(): number {
    return this.#headers.heldBytes + this.#pairs.heldBytes;
  }

  /** The part of `heldBytes` that is in use. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  /**
   * Stores a seal, and returns the link with which it can be read or removed.
   *
   * @param bytes Contains the seal of a verified record, from `sealOffset` to the end.
   */
  add(bytes: Buffer, sealOffset: number): SealLink {
    // A seal consists of the leaf count, the record's index, the previous hash, the signature, and the path.
    const leafCount = bytes.readUInt16BE(sealOffset);
    let indexInLevel = bytes.readUInt16BE(sealOffset + SEAL_INDEX_OFFSET);
    this.#selectCommit(leafCount, bytes, sealOffset + SEAL_PREVIOUS_HASH_OFFSET);

    let leafLink = NO_LINK;
    let childPair = NO_PAIR;
    let siblingHashOffset = sealOffset + SEAL_HEADER_BYTES;
    let levelStartPosition = 0;

    // Walk from the leaf to the root, and store each hash of the path in a pair.
    for (let levelWidth = leafCount; levelWidth > 1; levelWidth = getParentLevelWidth(levelWidth)) {
      // The last node of a level with an odd width has no sibling, so the path has no hash for that level.
      if (hasSibling(indexInLevel, levelWidth)) {
        const side = indexInLevel & 1;
        const treePosition = levelStartPosition + getParentIndex(indexInLevel);
        const sharedPair = this.#findShareablePair(treePosition, side);
        const pair = sharedPair === NO_PAIR ? this.#createPair(treePosition) : sharedPair;
        this.#occupySide(pair, side, bytes, siblingHashOffset);
        siblingHashOffset += HASH_BYTES;

        const link = createPairLink(pair, side);
        if (childPair === NO_PAIR) leafLink = link;
        else this.#setParentLink(childPair, link);

        // A shared pair is already linked to the rest of the path and to the header.
        if (sharedPair !== NO_PAIR) return leafLink;
        childPair = pair;
      }

      const pairsInLevel = levelWidth >> 1;
      levelStartPosition += pairsInLevel;
      indexInLevel = getParentIndex(indexInLevel);
    }

    const headerLink = createHeaderLink(this.#createHeader(leafCount));
    // The only record of a commit has an empty path, so it links directly to the header.
    if (childPair === NO_PAIR) return headerLink;

    this.#setParentLink(childPair, headerLink);
    return leafLink;
  }

  /** Removes a seal, and frees the items that no other seal uses. */
  remove(leafLink: SealLink): void {
    let link = leafLink;
    while (!isHeaderLink(link)) {
      const pair = getLinkedItem(link);
      const oldState = this.#pairs.readWord(pair, PAIR_STATE_WORD);
      // `>>> 0` makes the result unsigned again, because bit operators return signed numbers.
      const newState = (oldState & ~getInUseFlag(getLinkedSide(link))) >>> 0;
      this.#pairs.writeWord(pair, PAIR_STATE_WORD, newState);

      const isOtherSideInUse = (newState & ~PARENT_LINK_MASK) !== 0;
      if (isOtherSideInUse) return;

      this.#freePair(pair);
      link = newState & PARENT_LINK_MASK;
    }

    this.#headers.free(getLinkedItem(link));
    this.#liveBytes -= HEADER_ITEM_BYTES;
  }

  /**
   * Rebuilds the bytes of a seal. The next call overwrites the result.
   *
   * @param indexInCommit The record's position in its commit, which is part of the seal but is not stored here.
   */
  read(leafLink: SealLink, indexInCommit: number): Buffer {
    const seal = this.#resultBuffer;
    let sealLength = SEAL_HEADER_BYTES;

    // Append the path.
    let link = leafLink;
    while (!isHeaderLink(link)) {
      const pair = getLinkedItem(link);
      const siblingHashOffset = this.#getSiblingHashOffset(pair, getLinkedSide(link));
      copyDigest(this.#pairs.getChunk(pair).bytes, siblingHashOffset, seal, sealLength);
      sealLength += HASH_BYTES;
      link = this.#pairs.readWord(pair, PAIR_STATE_WORD) & PARENT_LINK_MASK;
    }

    // Fill in the fields before the path.
    const header = getLinkedItem(link);
    const headerBytes = this.#headers.getChunk(header).bytes;
    const headerOffset = this.#headers.getByteOffset(header);
    headerBytes.copy(seal, SEAL_PREVIOUS_HASH_OFFSET, headerOffset, headerOffset + HASH_AND_SIGNATURE_BYTES);
    seal.writeUInt16BE(this.#headers.readWord(header, HEADER_LEAF_COUNT_WORD), 0);
    seal.writeUInt16BE(indexInCommit, SEAL_INDEX_OFFSET);
    return seal.subarray(0, sealLength);
  }

  /**
   * Makes a commit the current commit. If it differs from the previous commit, the pairs of the previous commit can no
   * longer be shared.
   *
   * @param bytes Contains the commit's previous hash and signature at `offset`.
   */
  #selectCommit(leafCount: number, bytes: Buffer, offset: number): void {
    const isCurrentCommit =
      leafCount === this.#currentLeafCount &&
      areByteRangesEqual(this.#currentHashAndSignature, 0, bytes, offset, HASH_AND_SIGNATURE_BYTES);
    if (isCurrentCommit) return;

    this.#currentLeafCount = leafCount;
    bytes.copy(this.#currentHashAndSignature, 0, offset, offset + HASH_AND_SIGNATURE_BYTES);
    this.#currentPairsByTreePosition.fill(NO_PAIR);
  }

  /**
   * Returns the current commit's pair at this position if the given side is free, and otherwise `NO_PAIR`. The side is
   * already in use if the same seal is added twice.
   */
  #findShareablePair(treePosition: number, side: number): number {
    const pair = this.#currentPairsByTreePosition[treePosition] ?? NO_PAIR;
    if (pair === NO_PAIR) return NO_PAIR;

    const state = this.#pairs.readWord(pair, PAIR_STATE_WORD);
    const isSideFree = (state & getInUseFlag(side)) === 0;
    return isSideFree ? pair : NO_PAIR;
  }

  /** Marks one side of a pair as in use, and copies the hash for the opposite side from `source`. */
  #occupySide(pair: number, side: number, source: Buffer, sourceOffset: number): void {
    copyDigest(
      source,
      sourceOffset,
      this.#pairs.getChunk(pair).bytes,
      this.#getSiblingHashOffset(pair, side),
    );

    const state = this.#pairs.readWord(pair, PAIR_STATE_WORD);
    this.#pairs.writeWord(pair, PAIR_STATE_WORD, (state | getInUseFlag(side)) >>> 0);
  }

  /** Returns the offset in the pair's chunk of the hash that is opposite to this side. */
  #getSiblingHashOffset(pair: number, side: number): number {
    const oppositeSide = 1 - side;
    return this.#pairs.getByteOffset(pair) + oppositeSide * HASH_BYTES;
  }

  #setParentLink(pair: number, parentLink: SealLink): void {
    const inUseFlags = this.#pairs.readWord(pair, PAIR_STATE_WORD) & ~PARENT_LINK_MASK;
    this.#pairs.writeWord(pair, PAIR_STATE_WORD, (inUseFlags | parentLink) >>> 0);
  }

  #createPair(treePosition: number): number {
    const pair = this.#pairs.allocate();
    this.#pairs.writeWord(pair, PAIR_STATE_WORD, 0);
    this.#currentPairsByTreePosition[treePosition] = pair;
    this.#liveBytes += PAIR_ITEM_BYTES;
    return pair;
  }

  #freePair(pair: number): void {
    // If the pair belongs to the current commit, later seals must not share it. A tree has fewer pairs than leaves, so
    // the backward search can begin at the leaf count instead of at the end of the array.
    const treePosition = this.#currentPairsByTreePosition.lastIndexOf(pair, this.#currentLeafCount);
    if (treePosition >= 0) this.#currentPairsByTreePosition[treePosition] = NO_PAIR;

    this.#pairs.free(pair);
    this.#liveBytes -= PAIR_ITEM_BYTES;
  }

  /** Creates a header item for the current commit. */
  #createHeader(leafCount: number): number {
    const header = this.#headers.allocate();
    this.#currentHashAndSignature.copy(
      this.#headers.getChunk(header).bytes,
      this.#headers.getByteOffset(header),
    );
    this.#headers.writeWord(header, HEADER_LEAF_COUNT_WORD, leafCount);
    this.#liveBytes += HEADER_ITEM_BYTES;
    return header;
  }
}

function createPairLink(pair: number, side: number): SealLink {
  return (pair << LINK_ITEM_SHIFT) + side;
}

function createHeaderLink(header: number): SealLink {
  return (header << LINK_ITEM_SHIFT) + LINK_HEADER_FLAG;
}

function isHeaderLink(link: SealLink): boolean {
  return (link & LINK_HEADER_FLAG) !== 0;
}

function getLinkedItem(link: SealLink): number {
  return link >>> LINK_ITEM_SHIFT;
}

function getLinkedSide(link: SealLink): number {
  return link & LINK_SIDE_MASK;
}

/** Returns the bit of a state word that shows that this side is in use. */
function getInUseFlag(side: number): number {
  return 1 << (LEFT_IN_USE_BIT + side);
}
