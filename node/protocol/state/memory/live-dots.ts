/**
 * Which dots have a live record, one bit for each. Most dots of a long history belong to records that were replaced.
 * The search for what a member lacks jumps over them, from one page of 512 dots to the next that exists.
 *
 * A bit may stay when its record is gone, which costs a look-up.
 */
import type { NodeId } from '../../ids.ts';
import type { Dot } from '../record.ts';
import type { VersionVector } from '../version-vector.ts';

const PAGE_DOTS = 512;
const WORD_DOTS = 32;
const PAGE_WORDS = PAGE_DOTS / WORD_DOTS;
const PAGES_MIN = 64;
const GROWTH = 1.25;
const NONE = -1;

/** Of one author. */
interface Pages {
  /** page of the author's first dot; page numbers count from it to stay small */
  readonly base: number;
  /** place of each page among the words, by its number from `base` on */
  readonly places: Map<number, number>;
  /** keys of `places`, ascending. Up to half are of removed pages, because removing each at once would move the rest */
  numbers: number[];
  count: number;
}

/** A sparse bitmap of the dots that have a live record. */
export class LiveDots {
  readonly #authors = new Map<NodeId, Pages>();
  /** pages, back to back */
  #words = new Uint32Array(PAGES_MIN * PAGE_WORDS);
  #pages = 0;
  readonly #free: number[] = [];
  /** the last page that was found: an author's dots come one after the other */
  #found = { author: '' as NodeId, page: NONE, place: NONE };

  get bytes(): number {
    return this.#words.byteLength;
  }

  /** Dots of this author with a live record. */
  countOf(author: NodeId): number {
    return this.#authors.get(author)?.count ?? 0;
  }

  add({ author, sequence }: Dot): void {
    const page = Math.floor(sequence / PAGE_DOTS);
    const pages = this.#pagesOf(author, page);
    let place = this.#placeOf(author, pages, page);
    if (place === NONE) {
      place = this.#allocate();
      pages.places.set(page - pages.base, place);
      insert(pages.numbers, page - pages.base);
      this.#found = { author, page, place };
    }
    const dot = sequence - page * PAGE_DOTS;
    const word = place + (dot >>> 5);
    const words = this.#words;
    const before = words[word] ?? 0;
    words[word] = before | (1 << (dot & 31));
    if (words[word] !== before) pages.count += 1;
  }

  remove({ author, sequence }: Dot): void {
    const page = Math.floor(sequence / PAGE_DOTS);
    const pages = this.#authors.get(author);
    const place = pages === undefined ? NONE : this.#placeOf(author, pages, page);
    if (pages === undefined || place === NONE) return;
    const dot = sequence - page * PAGE_DOTS;
    const word = place + (dot >>> 5);
    const words = this.#words;
    const before = words[word] ?? 0;
    words[word] = before & ~(1 << (dot & 31));
    if (words[word] === before) return;
    pages.count -= 1;
    if (words[word] !== 0 || !this.#isEmpty(place)) return;
    pages.places.delete(page - pages.base);
    if (pages.numbers.length > 2 * pages.places.size)
      pages.numbers = pages.numbers.filter((number) => pages.places.has(number));
    this.#free.push(place);
    this.#found.page = NONE;
    if (pages.count === 0) this.#authors.delete(author);
  }

  /** @returns the first live dot's sequence among these, both included; negative when there is none */
  first(author: NodeId, from: number, to: number): number {
    const pages = this.#authors.get(author);
    if (pages === undefined) return NONE;
    const last = Math.floor(to / PAGE_DOTS);
    let dot = from % PAGE_DOTS;
    for (let page = Math.floor(from / PAGE_DOTS); page <= last; page = pageAfter(pages, page)) {
      const place = this.#placeOf(author, pages, page);
      const found = place === NONE ? NONE : this.#firstIn(place, dot);
      if (found !== NONE) {
        const sequence = page * PAGE_DOTS + found;
        return sequence <= to ? sequence : NONE;
      }
      dot = 0;
    }
    return NONE;
  }

  /** Those of the vector's dots that are live, by author, then sequence. @param after continue after this dot */
  *among(vector: VersionVector, after: Dot | null): Generator<Dot, void, undefined> {
    for (const { author, from, to } of vector.ranges(after)) {
      for (
        let at = this.first(author, from, to);
        at !== NONE;
        at = at < to ? this.first(author, at + 1, to) : NONE
      )
        yield { author, sequence: at };
    }
  }

  #pagesOf(author: NodeId, page: number): Pages {
    const known = this.#authors.get(author);
    if (known !== undefined) return known;
    const pages = { base: page, places: new Map<number, number>(), numbers: [0], count: 0 };
    this.#authors.set(author, pages);
    return pages;
  }

  #placeOf(author: NodeId, { base, places }: Pages, page: number): number {
    const found = this.#found;
    if (found.page === page && found.author === author) return found.place;
    const place = places.get(page - base) ?? NONE;
    if (place !== NONE) this.#found = { author, page, place };
    return place;
  }

  #allocate(): number {
    const free = this.#free.pop();
    if (free !== undefined) return free;
    const place = this.#pages * PAGE_WORDS;
    this.#pages += 1;
    if (place + PAGE_WORDS > this.#words.length) {
      const grown = new Uint32Array(Math.ceil((this.#pages * GROWTH) / PAGES_MIN) * PAGES_MIN * PAGE_WORDS);
      grown.set(this.#words);
      this.#words = grown;
    }
    return place;
  }

  #isEmpty(place: number): boolean {
    for (let at = place; at < place + PAGE_WORDS; at += 1) if (this.#words[at] !== 0) return false;
    return true;
  }

  /** @param dot in the page, where to begin */
  #firstIn(place: number, dot: number): number {
    let at = dot >>> 5;
    let word = (this.#words[place + at] ?? 0) & (-1 << (dot & 31));
    while (word === 0) {
      at += 1;
      if (at === PAGE_WORDS) return NONE;
      word = this.#words[place + at] ?? 0;
    }
    return at * WORD_DOTS + 31 - Math.clz32(word & -word);
  }
}

function insert(ascending: number[], number: number): void {
  const at = countBelow(ascending, number);
  if (ascending[at] !== number) ascending.splice(at, 0, number);
}

/** @returns the next page that may exist; Infinity after the last */
function pageAfter({ base, numbers }: Pages, page: number): number {
  return base + (numbers[countBelow(numbers, page - base + 1)] ?? Infinity);
}

function countBelow(ascending: readonly number[], limit: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ascending[middle] ?? 0) < limit) low = middle + 1;
    else high = middle;
  }
  return low;
}
