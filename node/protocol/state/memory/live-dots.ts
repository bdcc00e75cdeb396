/**
 * A sparse bitmap that records which dots belong to a live record. A dot is a record's author and sequence number, and
 * a record is live until another record replaces it.
 *
 * A node uses the bitmap to find the records that another member lacks. In a long history, most dots belong to records
 * that were replaced, and the bitmap lets the search skip them. Each author's sequence numbers are divided into pages
 * of 512 bits, and a page exists only while at least one of its bits is set.
 *
 * In rare cases a bit stays set after its record is gone (see `RecordIndex.remove`). That only costs a useless lookup.
 */
import type { NodeId } from '../../ids.ts';
import type { Dot } from '../record.ts';
import type { VersionVector } from '../version-vector.ts';

const BITS_PER_PAGE = 512;
const BITS_PER_WORD = 32;
const WORDS_PER_PAGE = BITS_PER_PAGE / BITS_PER_WORD;
/** Memory is always allocated for a multiple of this many pages. */
const ALLOCATION_UNIT_PAGES = 64;
const GROWTH_FACTOR = 1.25;
const NOT_FOUND = -1;

/**
 * The pages of one author. A page's number is its first sequence number divided by 512. Page numbers can be very large,
 * so the fields below store them relative to `basePageNumber`.
 */
interface AuthorPages {
  /** The page number of the first dot that was added for this author. */
  readonly basePageNumber: number;
  /** Maps each relative page number to the offset at which the page begins in `LiveDots.#words`. */
  readonly pageOffsets: Map<number, number>;
  /**
   * The relative page numbers in ascending order. The number of a removed page stays in the array for a while, because
   * deleting it at once would shift the rest of the array. `#freePage` cleans up when most of the numbers are stale.
   */
  sortedRelativeNumbers: number[];
  /** The number of bits that are set. */
  dotCount: number;
}

export class LiveDots {
  readonly #pagesByAuthor = new Map<NodeId, AuthorPages>();
  /** Holds the pages of all authors, one after another. */
  #words = new Uint32Array(ALLOCATION_UNIT_PAGES * WORDS_PER_PAGE);
  /** The number of pages in `#words` that have ever been used. */
  #allocatedPageCount = 0;
  readonly #freePageOffsets: number[] = [];
  /**
   * Caches the last page that was looked up, because consecutive calls usually concern neighbouring dots. The page
   * number `NOT_FOUND` means that the cache is empty.
   */
  #lastPage = { author: '' as NodeId, pageNumber: NOT_FOUND, offset: NOT_FOUND };

  /** The memory that the pages take. */
  get heldBytes(): number {
    return this.#words.byteLength;
  }

  /** Returns the number of live dots that this author has. */
  countByAuthor(author: NodeId): number {
    return this.#pagesByAuthor.get(author)?.dotCount ?? 0;
  }

  add({ author, sequence }: Dot): void {
    const pageNumber = getPageNumber(sequence);
    const pages = this.#getOrCreateAuthorPages(author, pageNumber);
    let pageOffset = this.#findPageOffset(author, pages, pageNumber);
    if (pageOffset === NOT_FOUND) pageOffset = this.#createPage(author, pages, pageNumber);

    const bitInPage = sequence - pageNumber * BITS_PER_PAGE;
    const wordOffset = pageOffset + getWordIndex(bitInPage);
    const bitMask = getBitMask(bitInPage);
    const oldWord = this.#words[wordOffset] ?? 0;
    const isAlreadySet = (oldWord & bitMask) !== 0;
    if (isAlreadySet) return;

    this.#words[wordOffset] = oldWord | bitMask;
    pages.dotCount += 1;
  }

  remove({ author, sequence }: Dot): void {
    const pages = this.#pagesByAuthor.get(author);
    if (pages === undefined) return;

    const pageNumber = getPageNumber(sequence);
    const pageOffset = this.#findPageOffset(author, pages, pageNumber);
    if (pageOffset === NOT_FOUND) return;

    const bitInPage = sequence - pageNumber * BITS_PER_PAGE;
    const wordOffset = pageOffset + getWordIndex(bitInPage);
    const bitMask = getBitMask(bitInPage);
    const oldWord = this.#words[wordOffset] ?? 0;
    const isSet = (oldWord & bitMask) !== 0;
    if (!isSet) return;

    const newWord = oldWord & ~bitMask;
    this.#words[wordOffset] = newWord;
    pages.dotCount -= 1;

    if (newWord === 0 && this.#isPageEmpty(pageOffset)) {
      this.#freePage(pages, pageNumber, pageOffset);
      if (pages.dotCount === 0) this.#pagesByAuthor.delete(author);
    }
  }

  /**
   * Returns the author's lowest live sequence number from `minSequence` up to and including `maxSequence`, or -1 if
   * there is none.
   */
  findFirstSequence(author: NodeId, minSequence: number, maxSequence: number): number {
    const pages = this.#pagesByAuthor.get(author);
    if (pages === undefined) return NOT_FOUND;

    const lastPageNumber = getPageNumber(maxSequence);
    let pageNumber = getPageNumber(minSequence);
    let startBit = minSequence % BITS_PER_PAGE;

    while (pageNumber <= lastPageNumber) {
      const pageOffset = this.#findPageOffset(author, pages, pageNumber);
      const bitInPage = pageOffset === NOT_FOUND ? NOT_FOUND : this.#findFirstSetBit(pageOffset, startBit);
      if (bitInPage !== NOT_FOUND) {
        const sequence = pageNumber * BITS_PER_PAGE + bitInPage;
        return sequence <= maxSequence ? sequence : NOT_FOUND;
      }

      pageNumber = findNextPageNumber(pages, pageNumber);
      startBit = 0;
    }
    return NOT_FOUND;
  }

  /**
   * Yields the live dots that the version vector (a set of dots) contains, sorted by author and then by sequence
   * number.
   *
   * @param afterDot The iteration resumes after this dot. Pass null to start at the beginning.
   */
  *iterateWithinVector(vector: VersionVector, afterDot: Dot | null): Generator<Dot, void, undefined> {
    for (const range of vector.iterateRanges(afterDot)) {
      const { author } = range;
      let sequence = this.findFirstSequence(author, range.from, range.to);

      while (sequence !== NOT_FOUND) {
        yield { author, sequence };
        if (sequence >= range.to) break;
        sequence = this.findFirstSequence(author, sequence + 1, range.to);
      }
    }
  }

  #getOrCreateAuthorPages(author: NodeId, pageNumber: number): AuthorPages {
    const existingPages = this.#pagesByAuthor.get(author);
    if (existingPages !== undefined) return existingPages;

    const pages: AuthorPages = {
      basePageNumber: pageNumber,
      pageOffsets: new Map(),
      // The caller is about to create the base page, whose relative number is 0.
      sortedRelativeNumbers: [0],
      dotCount: 0,
    };
    this.#pagesByAuthor.set(author, pages);
    return pages;
  }

  /** Returns the offset of a page in `#words`, or `NOT_FOUND` if the page does not exist. */
  #findPageOffset(author: NodeId, pages: AuthorPages, pageNumber: number): number {
    const lastPage = this.#lastPage;
    if (lastPage.pageNumber === pageNumber && lastPage.author === author) return lastPage.offset;

    const offset = pages.pageOffsets.get(pageNumber - pages.basePageNumber) ?? NOT_FOUND;
    if (offset !== NOT_FOUND) this.#lastPage = { author, pageNumber, offset };
    return offset;
  }

  /** Creates an empty page for an author, and returns its offset. */
  #createPage(author: NodeId, pages: AuthorPages, pageNumber: number): number {
    const offset = this.#allocatePage();
    const relativeNumber = pageNumber - pages.basePageNumber;
    pages.pageOffsets.set(relativeNumber, offset);
    insertIfMissing(pages.sortedRelativeNumbers, relativeNumber);

    this.#lastPage = { author, pageNumber, offset };
    return offset;
  }

  #freePage(pages: AuthorPages, pageNumber: number, pageOffset: number): void {
    pages.pageOffsets.delete(pageNumber - pages.basePageNumber);

    const areMostNumbersStale = pages.sortedRelativeNumbers.length > 2 * pages.pageOffsets.size;
    if (areMostNumbersStale) {
      pages.sortedRelativeNumbers = pages.sortedRelativeNumbers.filter((relativeNumber) =>
        pages.pageOffsets.has(relativeNumber),
      );
    }

    this.#freePageOffsets.push(pageOffset);
    this.#lastPage.pageNumber = NOT_FOUND;
  }

  /** Returns the offset of an unused page, and grows `#words` if necessary. All bits of the page are zero. */
  #allocatePage(): number {
    const freeOffset = this.#freePageOffsets.pop();
    if (freeOffset !== undefined) return freeOffset;

    const offset = this.#allocatedPageCount * WORDS_PER_PAGE;
    this.#allocatedPageCount += 1;

    if (offset + WORDS_PER_PAGE > this.#words.length) {
      const unitCount = Math.ceil((this.#allocatedPageCount * GROWTH_FACTOR) / ALLOCATION_UNIT_PAGES);
      const largerWords = new Uint32Array(unitCount * ALLOCATION_UNIT_PAGES * WORDS_PER_PAGE);
      largerWords.set(this.#words);
      this.#words = largerWords;
    }
    return offset;
  }

  #isPageEmpty(pageOffset: number): boolean {
    for (let wordIndex = 0; wordIndex < WORDS_PER_PAGE; wordIndex += 1) {
      if (this.#words[pageOffset + wordIndex] !== 0) return false;
    }
    return true;
  }

  /** Returns the index of the page's first set bit at or after `startBit`, or `NOT_FOUND` if there is none. */
  #findFirstSetBit(pageOffset: number, startBit: number): number {
    let wordIndex = getWordIndex(startBit);
    // All bits of -1 are set, so this mask clears the bits below `startBit` in the first word.
    const startMask = -1 << (startBit % BITS_PER_WORD);
    let word = (this.#words[pageOffset + wordIndex] ?? 0) & startMask;

    while (word === 0) {
      wordIndex += 1;
      if (wordIndex === WORDS_PER_PAGE) return NOT_FOUND;
      word = this.#words[pageOffset + wordIndex] ?? 0;
    }
    return wordIndex * BITS_PER_WORD + countTrailingZeros(word);
  }
}

function getPageNumber(sequence: number): number {
  return Math.floor(sequence / BITS_PER_PAGE);
}

/** Returns the index of the word of a page that contains this bit. The shift divides by 32. */
function getWordIndex(bitInPage: number): number {
  return bitInPage >>> 5;
}

/** Returns the mask that selects this bit within its word. */
function getBitMask(bitInPage: number): number {
  return 1 << (bitInPage & (BITS_PER_WORD - 1));
}

/** Returns the index of the lowest set bit of a word that is not zero. */
function countTrailingZeros(word: number): number {
  // In two's complement, this clears all bits except the lowest set bit.
  const lowestSetBit = word & -word;
  return BITS_PER_WORD - 1 - Math.clz32(lowestSetBit);
}

/** Returns the number of the author's next page, or Infinity if there is none. That page may have been freed since. */
function findNextPageNumber(pages: AuthorPages, pageNumber: number): number {
  const relativeNumber = pageNumber - pages.basePageNumber;
  const nextIndex = findLowerBound(pages.sortedRelativeNumbers, relativeNumber + 1);
  const nextRelativeNumber = pages.sortedRelativeNumbers[nextIndex] ?? Infinity;
  return pages.basePageNumber + nextRelativeNumber;
}

function insertIfMissing(sortedValues: number[], value: number): void {
  const index = findLowerBound(sortedValues, value);
  if (sortedValues[index] !== value) sortedValues.splice(index, 0, value);
}

/** Returns the index of the first value that is at least `minValue`, or the length of the array if there is none. */
function findLowerBound(sortedValues: readonly number[], minValue: number): number {
  let low = 0;
  let high = sortedValues.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sortedValues[middle] ?? 0) < minValue) low = middle + 1;
    else high = middle;
  }
  return low;
}
