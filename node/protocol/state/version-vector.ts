/**
 * Which dots a node has seen: per author a set of sequences, stored as ranges. An author leaves holes when it restarts,
 * or when a record is replaced before it is sent.
 *
 * A dot enters the vector when its record, with the author's signature, is merged here, even if its successor came
 * first. Members' claims alone add nothing, because a lie could keep records out. So a dot in the vector without a live
 * record was replaced, and its record never comes back.
 *
 * @see Preguiça et al. 2010, dotted version vectors; Bieniusa et al. 2012, optimized conflict-free replicated set
 */
import type { ByteReader, ByteWriter } from '../codec.ts';
import { CodecError } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../ids.ts';
import type { Dot } from './record.ts';

/** Sorted, disjoint, not adjacent: from, to, from, to, …, both inclusive. */
type Ranges = number[];

const VECTOR_LIMITS = { authorsMax: 4_096, rangesMax: 24_576 } as const;

const EMPTY: ReadonlyMap<NodeId, Ranges> = new Map();

/**
 * A clone shares its memory with the original until one of the two changes: vectors are cloned for every message and
 * rarely changed.
 */
export class VersionVector {
  #ranges: ReadonlyMap<NodeId, Ranges> = EMPTY;
  /** the same map while no other vector shares it; null when it is shared and must not change */
  #changing: Map<NodeId, Ranges> | null = null;
  /** authors whose ranges no other vector shares; null: all of them */
  #own: Set<NodeId> | null = null;
  /** ranges of all authors */
  #size = 0;
  /** null: not counted yet */
  #count: number | null = null;
  /** keys of `#ranges`, sorted; null: not sorted yet */
  #authors: readonly NodeId[] | null = null;

  has({ author, sequence }: Dot): boolean {
    const ranges = this.#ranges.get(author);
    return ranges !== undefined && isIn(ranges, sequence);
  }

  add({ author, sequence }: Dot): void {
    this.#include(author, sequence, sequence);
  }

  /** Adds all dots of the other vector. */
  join(other: VersionVector): void {
    if (other.#ranges === this.#ranges) return;
    for (const [author, ranges] of other.#ranges) {
      for (let i = 0; i < ranges.length; i += 2) this.#include(author, ranges[i] ?? 0, ranges[i + 1] ?? 0);
    }
  }

  /** Greatest sequence seen of this author; 0 when none. */
  last(author: NodeId): number {
    return this.#ranges.get(author)?.at(-1) ?? 0;
  }

  /** Sorted by name. */
  authors(): readonly NodeId[] {
    return (this.#authors ??= [...this.#ranges.keys()].toSorted());
  }

  get authorCount(): number {
    return this.#ranges.size;
  }

  /** Number of ranges of all authors; each takes 16 bytes in a message. */
  get size(): number {
    return this.#size;
  }

  rangesOf(author: NodeId): number {
    return (this.#ranges.get(author)?.length ?? 0) / 2;
  }

  /** Number of this author's dots. */
  countOf(author: NodeId): number {
    const ranges = this.#ranges.get(author) ?? NONE;
    let count = 0;
    for (let i = 0; i < ranges.length; i += 2) count += (ranges[i + 1] ?? 0) - (ranges[i] ?? 0) + 1;
    return count;
  }

  /** Number of dots. */
  get count(): number {
    return (this.#count ??= this.countAfter(null));
  }

  /** Number of dots after this one, in the order of `dots`; null counts all. */
  countAfter(after: Dot | null): number {
    let count = 0;
    for (const [author, ranges] of this.#ranges) {
      if (after !== null && author < after.author) continue;
      const least = after?.author === author ? after.sequence + 1 : 1;
      for (let i = 0; i < ranges.length; i += 2)
        count += Math.max(0, (ranges[i + 1] ?? 0) - Math.max(least, ranges[i] ?? 0) + 1);
    }
    return count;
  }

  /**
   * Forgets an author's oldest ranges, but never the last one.
   *
   * @param max the most ranges to forget
   * @param mayGo whether a range may be forgotten
   * @returns how many were forgotten
   */
  forgetOldest(author: NodeId, max: number, mayGo: (from: number, to: number) => boolean): number {
    const ranges = this.#ranges.get(author) ?? NONE;
    const left: Ranges = [];
    let forgotten = 0;
    for (let i = 0; i < ranges.length; i += 2) {
      const [from = 0, to = 0] = [ranges[i], ranges[i + 1]];
      if (forgotten < max && i + 2 < ranges.length && mayGo(from, to)) forgotten += 1;
      else left.push(from, to);
    }
    if (forgotten === 0) return 0;
    this.#part().set(author, left);
    this.#own?.add(author);
    this.#size -= forgotten;
    this.#count = null;
    return forgotten;
  }

  /** The dots that the other vector lacks. */
  without(other: VersionVector): VersionVector {
    if (other.#ranges.size === 0) return this.clone();
    const rest = new VersionVector();
    if (other.#ranges === this.#ranges) return rest;
    for (const [author, ranges] of this.#ranges) {
      const theirs = other.#ranges.get(author) ?? NONE;
      if (areWithin(ranges, theirs)) continue;
      const left = cutOut(ranges, theirs);
      if (left.length > 0) rest.#put(author, left);
    }
    return rest;
  }

  /** The dots that both vectors have. */
  intersection(other: VersionVector): VersionVector {
    return this.without(this.without(other));
  }

  /** All dots up to the last one of each author. */
  withoutHoles(): VersionVector {
    const whole = new VersionVector();
    for (const author of this.#ranges.keys()) whole.#put(author, [1, this.last(author)]);
    return whole;
  }

  /** The first `count` ranges, in the order of `ranges`. */
  firstRanges(count: number): VersionVector {
    const first = new VersionVector();
    for (const { author, from, to } of this.ranges(null)) {
      if (first.size >= count) break;
      first.#include(author, from, to);
    }
    return first;
  }

  /** The dots of some authors. */
  ofAuthors(isWanted: (author: NodeId) => boolean): VersionVector {
    const some = new VersionVector();
    for (const [author, ranges] of this.#ranges) if (isWanted(author)) some.#put(author, [...ranges]);
    return some;
  }

  /** Whether the other vector has all dots of this one. */
  isWithin(other: VersionVector): boolean {
    if (other.#ranges === this.#ranges) return true;
    for (const [author, ranges] of this.#ranges) {
      const theirs = other.#ranges.get(author) ?? NONE;
      if (!areWithin(ranges, theirs) && cutOut(ranges, theirs).length > 0) return false;
    }
    return true;
  }

  /** All dots by author, then sequence. @param after continue after this dot, whether or not the vector has it */
  *dots(after: Dot | null): Generator<Dot, void, undefined> {
    for (const { author, from, to } of this.ranges(after))
      for (let sequence = from; sequence <= to; sequence += 1) yield { author, sequence };
  }

  /** Like `dots`, but yields consecutive dots as one range. Both ends are included. */
  *ranges(
    after: Dot | null,
  ): Generator<{ readonly author: NodeId; readonly from: number; readonly to: number }, void, undefined> {
    for (const author of this.authors()) {
      if (after !== null && author < after.author) continue;
      const least = after?.author === author ? after.sequence + 1 : 1;
      const ranges = this.#ranges.get(author) ?? [];
      for (
        let i = after?.author === author ? firstTouching(ranges, least + 1) : 0;
        i < ranges.length;
        i += 2
      ) {
        const from = Math.max(least, ranges[i] ?? 0);
        const to = ranges[i + 1] ?? 0;
        if (from <= to) yield { author, from, to };
      }
    }
  }

  /** The dot before this one, in the order of `dots`; null when there is none. */
  before({ author, sequence }: Dot): Dot | null {
    const ranges = this.#ranges.get(author) ?? NONE;
    const at = firstTouching(ranges, sequence);
    if ((ranges[at] ?? Infinity) < sequence)
      return { author, sequence: Math.min(ranges[at + 1] ?? 0, sequence - 1) };
    const end = ranges[at - 1];
    if (end !== undefined) return { author, sequence: end };
    const previous = this.authors().findLast((other) => other < author);
    return previous === undefined ? null : { author: previous, sequence: this.last(previous) };
  }

  equals(other: VersionVector): boolean {
    if (this.#ranges.size !== other.#ranges.size) return false;
    for (const [author, ranges] of this.#ranges) {
      const theirs = other.#ranges.get(author);
      if (theirs?.length !== ranges.length || ranges.some((bound, i) => theirs[i] !== bound)) return false;
    }
    return true;
  }

  clone(): VersionVector {
    const copy = new VersionVector();
    copy.#ranges = this.#ranges;
    copy.#authors = this.#authors;
    copy.#count = this.#count;
    copy.#size = this.#size;
    this.#changing = null;
    return copy;
  }

  /**
   * varint authors × (32 key, varint ranges × (varint distance from the end of the range before, varint length - 1)),
   * sorted by author. About 45 bytes for an author without holes, and some three for each further range.
   *
   * What exceeds the limits is left out: a vector may claim less than the truth, never more. If there are too many
   * authors, the preferred ones are kept, then the earliest. So authors that an attacker invents displace nobody. If
   * there are too many ranges, each author's longest are kept, so that the fewest dots are left out.
   *
   * @param isNeeded whether to write an author who is not preferred; default: everybody
   */
  write(
    writer: ByteWriter,
    preferred: Iterable<NodeId> = [],
    isNeeded: ((author: NodeId) => boolean) | null = null,
  ): ByteWriter {
    const authors = this.#firstAuthors(preferred, isNeeded);
    const sizes = authors.map((author) => (this.#ranges.get(author)?.length ?? 0) / 2);
    const most = fairShare(sizes, VECTOR_LIMITS.rangesMax);
    writer.varint(authors.length);
    for (const author of authors) {
      const ranges = longestOf(this.#ranges.get(author) ?? NONE, most);
      writer.bytes(publicKeyOf(author)).varint(ranges.length / 2);
      let end = 0;
      for (let i = 0; i < ranges.length; i += 2) {
        const from = ranges[i] ?? 0;
        writer.varint(from - end);
        end = ranges[i + 1] ?? 0;
        writer.varint(end - from);
      }
    }
    return writer;
  }

  #firstAuthors(
    preferred: Iterable<NodeId>,
    isNeeded: ((author: NodeId) => boolean) | null,
  ): readonly NodeId[] {
    const { authorsMax } = VECTOR_LIMITS;
    if (this.#ranges.size <= authorsMax && isNeeded === null) return this.authors();
    const first = new Set<NodeId>();
    for (const id of preferred) if (this.#ranges.has(id)) first.add(id);
    for (const id of this.#ranges.keys()) if (isNeeded === null || isNeeded(id)) first.add(id);
    return [...first].slice(0, authorsMax).toSorted();
  }

  /** @throws CodecError on anything but one whole vector in its one encoding */
  static read(reader: ByteReader): VersionVector {
    const next = (end: number): readonly [number, number] => {
      const from = end + reader.varint();
      return [from, from + reader.varint()];
    };
    return VersionVector.#read(reader, () => reader.varint(), next);
  }

  /**
   * Reads the form that stores had before version 5 of knowledge.ts:
   *
   *     u16 authors × (32 key, u16 ranges × (u64 from, u64 to))
   *
   * @throws CodecError on anything else
   */
  static readLong(reader: ByteReader): VersionVector {
    return VersionVector.#read(
      reader,
      () => reader.u16(),
      () => [reader.u64(), reader.u64()],
    );
  }

  /** @param next reads a range, given the end of the one before */
  static #read(
    reader: ByteReader,
    count: () => number,
    next: (end: number) => readonly [number, number],
  ): VersionVector {
    const vector = new VersionVector();
    const authors = count();
    if (authors > VECTOR_LIMITS.authorsMax) throw new CodecError(`vector of ${authors} authors`);
    let room: number = VECTOR_LIMITS.rangesMax;
    let previous = '';
    for (let n = 0; n < authors; n += 1) {
      const author = nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES));
      if (author <= previous) throw new CodecError('vector not sorted by author, or an author twice');
      previous = author;
      const told = count();
      if (told === 0) throw new CodecError('vector with an author without ranges');
      room -= told;
      if (room < 0) throw new CodecError(`vector of more than ${VECTOR_LIMITS.rangesMax} ranges`);
      const ranges: Ranges = [];
      // A range begins at least two above the previous one's end; otherwise they would be one range.
      let least = 1;
      for (let i = 0; i < told; i += 1) {
        const [from, to] = next(ranges.at(-1) ?? 0);
        if (from < least || to < from || !Number.isSafeInteger(to))
          throw new CodecError('vector with ranges out of order');
        ranges.push(from, to);
        least = to + 2;
      }
      vector.#put(author, ranges);
    }
    return vector;
  }

  #include(author: NodeId, from: number, to: number): void {
    const known = this.#ranges.get(author);
    if (known !== undefined && holds(known, from, to)) return;
    const all = this.#part();
    this.#count = null;
    if (known === undefined) {
      this.#put(author, [from, to]);
      this.#own?.add(author);
      this.#authors = null;
      return;
    }
    const ranges = this.#ownRanges(all, author, known);
    const last = ranges.length - 1;
    // The usual case: the author's next sequence.
    if (from === (ranges[last] ?? 0) + 1) {
      ranges[last] = to;
      return;
    }
    // The ranges that touch [from, to], adjacent ones included, become one with it.
    const first = firstTouching(ranges, from);
    let end = first;
    let low = from;
    let high = to;
    while (end < ranges.length && (ranges[end] ?? 0) <= to + 1) {
      low = Math.min(low, ranges[end] ?? low);
      high = Math.max(high, ranges[end + 1] ?? high);
      end += 2;
    }
    ranges.splice(first, end - first, low, high);
    this.#size += 1 - (end - first) / 2;
  }

  /** Adds an author. */
  #put(author: NodeId, ranges: Ranges): void {
    this.#part().set(author, ranges);
    this.#size += ranges.length / 2;
  }

  /** Copies a shared map before this vector changes. @returns its own map */
  #part(): Map<NodeId, Ranges> {
    if (this.#changing !== null) return this.#changing;
    this.#own = this.#ranges.size === 0 ? null : new Set();
    this.#changing = new Map(this.#ranges);
    this.#ranges = this.#changing;
    return this.#changing;
  }

  #ownRanges(all: Map<NodeId, Ranges>, author: NodeId, known: Ranges): Ranges {
    if (this.#own === null || this.#own.has(author)) return known;
    const ranges = [...known];
    all.set(author, ranges);
    this.#own.add(author);
    return ranges;
  }
}

/** The greatest limit on each size with which all of them together are at most `total`. */
function fairShare(sizes: readonly number[], total: number): number {
  let left = total;
  let others = sizes.length;
  for (const size of sizes.toSorted((a, b) => a - b)) {
    if (size * others > left) return Math.floor(left / others);
    left -= size;
    others -= 1;
  }
  return total;
}

/** The `max` longest ranges, in their order. Among equally long ones, the earliest are kept. */
function longestOf(ranges: Ranges, max: number): Ranges {
  if (ranges.length <= 2 * max) return ranges;
  const spanAt = (i: number): number => (ranges[i + 1] ?? 0) - (ranges[i] ?? 0);
  const spans = new Float64Array(ranges.length / 2).map((_, n) => spanAt(2 * n));
  const longest = spans.sort().subarray(spans.length - max);
  const least = longest[0] ?? Infinity;
  let ties = longest.lastIndexOf(least) + 1;
  const kept: Ranges = [];
  for (let i = 0; i < ranges.length; i += 2) {
    const isTie = ties > 0 && spanAt(i) === least;
    if (isTie) ties -= 1;
    if (isTie || spanAt(i) > least) kept.push(ranges[i] ?? 0, ranges[i + 1] ?? 0);
  }
  return kept;
}

const NONE: Ranges = [];

/** A quick check; false proves nothing. */
function areWithin(ranges: Ranges, others: Ranges): boolean {
  if (ranges === others) return true;
  return ranges.length === 2 && holds(others, ranges[0] ?? 0, ranges[1] ?? 0);
}

/** Whether one range covers all of `from` to `to`. */
function holds(ranges: Ranges, from: number, to: number): boolean {
  const first = firstTouching(ranges, from);
  for (let i = first; i < ranges.length && (ranges[i] ?? 0) <= from; i += 2)
    if ((ranges[i + 1] ?? 0) >= to) return true;
  return false;
}

/** @returns the even index of the first range that ends at `from - 1` or later */
function firstTouching(ranges: Ranges, from: number): number {
  let low = 0;
  let high = ranges.length / 2;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[2 * middle + 1] ?? 0) < from - 1) low = middle + 1;
    else high = middle;
  }
  return 2 * low;
}

/** @returns the parts of the ranges that the others do not cover */
function cutOut(ranges: Ranges, others: Ranges): Ranges {
  const left: Ranges = [];
  let at = 0;
  for (let i = 0; i < ranges.length; i += 2) {
    let from = ranges[i] ?? 0;
    const to = ranges[i + 1] ?? 0;
    while (at < others.length && (others[at + 1] ?? 0) < from) at += 2;
    for (let j = at; from <= to && j < others.length && (others[j] ?? 0) <= to; j += 2) {
      if ((others[j] ?? 0) > from) left.push(from, (others[j] ?? 0) - 1);
      from = (others[j + 1] ?? 0) + 1;
    }
    if (from <= to) left.push(from, to);
  }
  return left;
}

function isIn(ranges: Ranges, sequence: number): boolean {
  let low = 0;
  let high = ranges.length / 2;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[2 * middle + 1] ?? 0) < sequence) low = middle + 1;
    else high = middle;
  }
  return low < ranges.length / 2 && (ranges[2 * low] ?? 0) <= sequence;
}
