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
import { always } from '../assertions.ts';
import { ByteReader, CodecError, type ByteWriter } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES, publicKeyOf, type NodeId } from '../ids.ts';
import { firstTouching, insert, longestOf, NONE, type Ranges } from './ranges.ts';
import type { Dot } from './record.ts';
import {
  allOf,
  areEqual,
  copyOf,
  countFrom,
  covers,
  differenceOf,
  recentOf,
  sizeOf,
  startOf,
  touchesOld,
  type Sequences,
} from './sequences.ts';

const VECTOR_LIMITS = { authorsMax: 4_096, rangesMax: 24_576 } as const;

const EMPTY: ReadonlyMap<NodeId, Sequences> = new Map();

/**
 * A clone shares its memory with the original until one of the two changes: vectors are cloned for every message and
 * rarely changed.
 */
export class VersionVector {
  #ranges: ReadonlyMap<NodeId, Sequences> = EMPTY;
  /** the same map while no other vector shares it; null when it is shared and must not change */
  #changing: Map<NodeId, Sequences> | null = null;
  /** authors whose ranges no other vector shares; null: all of them */
  #own: Set<NodeId> | null = null;
  /** ranges of all authors */
  #size = 0;
  /** null: not counted yet */
  #count: number | null = null;
  /** keys of `#ranges`, sorted; null: not sorted yet */
  #authors: readonly NodeId[] | null = null;

  has({ author, sequence }: Dot): boolean {
    return this.hasAll(author, sequence, sequence);
  }

  /** Whether it has every sequence from `from` to `to`, both included. */
  hasAll(author: NodeId, from: number, to: number): boolean {
    const ranges = this.#ranges.get(author);
    return ranges !== undefined && covers(ranges, from, to);
  }

  add({ author, sequence }: Dot): void {
    this.#include(author, sequence, sequence);
  }

  static ofRange(author: NodeId, from: number, to: number): VersionVector {
    const vector = new VersionVector();
    if (from <= to) vector.#include(author, from, to);
    return vector;
  }

  /** The first sequence after the last hole before this dot. */
  startOfRange({ author, sequence }: Dot): number {
    return startOf(this.#of(author), sequence);
  }

  /** Adds all dots of the other vector. */
  join(other: VersionVector): void {
    if (other.#ranges === this.#ranges) return;
    for (const [author, sequences] of other.#ranges) {
      const ranges = allOf(sequences);
      for (let i = 0; i < ranges.length; i += 2) this.#include(author, ranges[i] ?? 0, ranges[i + 1] ?? 0);
    }
  }

  /** Greatest sequence seen of this author; 0 when none. */
  last(author: NodeId): number {
    return recentOf(this.#of(author)).at(-1) ?? 0;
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
    return sizeOf(this.#of(author));
  }

  /** Number of this author's dots. */
  countOf(author: NodeId): number {
    return countFrom(this.#of(author), 1);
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
      count += countFrom(ranges, least);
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
    const ranges = allOf(this.#of(author));
    const left: Ranges = [];
    let forgotten = 0;
    for (let i = 0; i < ranges.length; i += 2) {
      const [from = 0, to = 0] = [ranges[i], ranges[i + 1]];
      if (forgotten < max && i + 2 < ranges.length && mayGo(from, to)) forgotten += 1;
      else left.push(from, to);
    }
    if (forgotten === 0) return 0;
    always(left.at(-1) === ranges.at(-1), "a version vector never forgets an author's last sequence");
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
      const left = differenceOf(ranges, other.#of(author));
      if (left.length > 0) rest.#put(author, left);
    }
    return rest;
  }

  /** The dots that both vectors have. */
  intersection(other: VersionVector): VersionVector {
    return this.without(this.without(other));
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
    for (const [author, ranges] of this.#ranges) if (isWanted(author)) some.#put(author, copyOf(ranges));
    return some;
  }

  /** Whether the other vector has all dots of this one. */
  isWithin(other: VersionVector): boolean {
    if (other.#ranges === this.#ranges) return true;
    for (const [author, ranges] of this.#ranges)
      if (differenceOf(ranges, other.#of(author)).length > 0) return false;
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
      const ranges = allOf(this.#of(author));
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
    const ranges = allOf(this.#of(author));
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
    for (const [author, ranges] of this.#ranges) if (!areEqual(ranges, other.#of(author))) return false;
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
    const sizes = authors.map((author) => this.rangesOf(author));
    const most = fairShare(sizes, VECTOR_LIMITS.rangesMax);
    writer.varint(authors.length);
    for (const author of authors) {
      const ranges = longestOf(allOf(this.#of(author)), most);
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

  /** As `read`, for bytes that hold nothing else. @throws CodecError */
  static decode(bytes: Uint8Array): VersionVector {
    const reader = new ByteReader(bytes);
    const vector = VersionVector.read(reader);
    reader.end();
    return vector;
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
    const vector = new VersionVector();
    const authors = reader.varint();
    if (authors > VECTOR_LIMITS.authorsMax) throw new CodecError(`vector of ${authors} authors`);
    let room: number = VECTOR_LIMITS.rangesMax;
    let previous = '';
    for (let n = 0; n < authors; n += 1) {
      const author = nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES));
      if (author <= previous) throw new CodecError('vector not sorted by author, or an author twice');
      previous = author;
      const told = reader.varint();
      if (told === 0) throw new CodecError('vector with an author without ranges');
      room -= told;
      if (room < 0) throw new CodecError(`vector of more than ${VECTOR_LIMITS.rangesMax} ranges`);
      const ranges: Ranges = [];
      // A range begins at least two above the previous one's end; otherwise they would be one range.
      let least = 1;
      for (let i = 0; i < told; i += 1) {
        const from = (ranges.at(-1) ?? 0) + reader.varint();
        const to = from + reader.varint();
        if (from < least || !Number.isSafeInteger(to))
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
    if (known !== undefined && covers(known, from, to)) return;
    const all = this.#part();
    this.#count = null;
    if (known === undefined) {
      this.#put(author, [from, to]);
      this.#own?.add(author);
      this.#authors = null;
      return;
    }
    const own = this.#ownRanges(all, author, known);
    if (touchesOld(own, from)) {
      const ranges = allOf(own);
      all.set(author, ranges);
      this.#size += insert(ranges, from, to);
    } else this.#size += insert(recentOf(own), from, to);
    always(this.#size >= all.size, 'each author of a version vector has a range');
  }

  #of(author: NodeId): Sequences {
    return this.#ranges.get(author) ?? NONE;
  }

  /** Adds an author. */
  #put(author: NodeId, ranges: Sequences): void {
    always(!this.#ranges.has(author), 'a version vector has each author once');
    this.#part().set(author, ranges);
    this.#size += sizeOf(ranges);
  }

  /** Copies a shared map before this vector changes. @returns its own map */
  #part(): Map<NodeId, Sequences> {
    if (this.#changing !== null) return this.#changing;
    this.#own = this.#ranges.size === 0 ? null : new Set();
    this.#changing = new Map(this.#ranges);
    this.#ranges = this.#changing;
    return this.#changing;
  }

  #ownRanges(all: Map<NodeId, Sequences>, author: NodeId, known: Sequences): Sequences {
    if (this.#own === null || this.#own.has(author)) return known;
    const ranges = copyOf(known);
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
