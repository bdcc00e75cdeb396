/**
 * Implements the version vector, which is the set of writes that a node has seen. A write is identified by its dot,
 * which is its author and the author's sequence number. Nodes exchange their vectors to find out which records the
 * other node lacks.
 *
 * For each author, the vector stores the sequence numbers as ranges. There are gaps between the ranges, because an
 * author skips numbers when it restarts, and because a record may be replaced before it is sent.
 *
 * A node adds a dot to its vector only when it receives the signed record, even if that record is already outdated.
 * Another member's word is not enough, because a node never fetches a record whose dot it has.
 *
 * So if a dot is in the vector but its record is absent, the record has been replaced. Such a record never comes back.
 *
 * @see Preguiça et al. 2010, dotted version vectors
 * @see Bieniusa et al. 2012, optimized conflict-free replicated set
 */
import { always } from '../assertions.ts';
import { ByteReader, CodecError, type ByteWriter } from '../codec.ts';
import { toNodeId, PUBLIC_KEY_BYTES, toPublicKey, type NodeId } from '../ids.ts';
import {
  findFirstTouchingIndex,
  insertRange,
  selectLongestRanges,
  NO_RANGES,
  type Ranges,
} from './ranges.ts';
import type { Dot } from './record.ts';
import {
  getAllRanges,
  areSequencesEqual,
  copySequences,
  countSequencesFrom,
  containsSequences,
  subtractSequences,
  getRecentRanges,
  countRanges,
  findRangeStart,
  touchesOldRanges,
  type SequenceSet,
} from './sequences.ts';

/** The limits of an encoded vector. A vector in memory may be larger. */
const MAX_ENCODED_AUTHORS = 4_096;
const MAX_ENCODED_RANGES = 24_576;

const EMPTY_MAP: ReadonlyMap<NodeId, SequenceSet> = new Map();

/** The dots of one author with the sequence numbers from `from` to `to`, inclusive. */
interface AuthorRange {
  readonly author: NodeId;
  readonly from: number;
  readonly to: number;
}

/**
 * A set of dots. Dots are ordered by author, and then by sequence number.
 *
 * Vectors are cloned for every message, and the clones rarely change. Cloning is therefore copy-on-write.
 * The first change after cloning copies the map of authors, and the first change to an author copies its ranges.
 *
 * A list of ranges is a flat array of the form `[from, to, from, to, …]` (ranges.ts). An author's `SequenceSet` is such
 * a list. A long list is split into old ranges and recent ranges (sequences.ts). Clones copy only the recent ranges.
 */
export class VersionVector {
  #sequencesByAuthor: ReadonlyMap<NodeId, SequenceSet> = EMPTY_MAP;
  /** The same map as `#sequencesByAuthor` if it may be modified. Null while another vector may share that map. */
  #writableMap: Map<NodeId, SequenceSet> | null = null;
  /**
   * The authors whose ranges may be modified in place, because no clone shares them. Null means all authors. This field
   * is valid only while there is a writable map.
   */
  #unsharedAuthors: Set<NodeId> | null = null;
  #rangeCount = 0;
  /** Null until the dots have been counted, and again after each change. */
  #cachedDotCount: number | null = null;
  /** Null until the authors have been sorted, and again after an author is added. */
  #cachedSortedAuthors: readonly NodeId[] | null = null;

  has({ author, sequence }: Dot): boolean {
    return this.hasAll(author, sequence, sequence);
  }

  /** Returns whether the vector contains all of the author's sequence numbers from `from` to `to`, inclusive. */
  hasAll(author: NodeId, from: number, to: number): boolean {
    const sequences = this.#sequencesByAuthor.get(author);
    return sequences !== undefined && containsSequences(sequences, from, to);
  }

  add({ author, sequence }: Dot): void {
    this.#addRange(author, sequence, sequence);
  }

  /** Creates a vector with the author's sequence numbers from `from` to `to`. It is empty if `from` exceeds `to`. */
  static fromRange(author: NodeId, from: number, to: number): VersionVector {
    const vector = new VersionVector();
    if (from <= to) vector.#addRange(author, from, to);
    return vector;
  }

  /** Returns the first sequence number of the range that contains the dot, or the dot's own number if no range does. */
  getRangeStart({ author, sequence }: Dot): number {
    return findRangeStart(this.#getSequences(author), sequence);
  }

  /** Adds all dots of the other vector to this vector. */
  join(other: VersionVector): void {
    if (other.#sequencesByAuthor === this.#sequencesByAuthor) return;

    for (const [author, sequences] of other.#sequencesByAuthor) {
      const ranges = getAllRanges(sequences);
      for (let index = 0; index < ranges.length; index += 2) {
        this.#addRange(author, ranges[index] ?? 0, ranges[index + 1] ?? 0);
      }
    }
  }

  /** Returns the author's greatest sequence number, or 0 if the vector has no dot of that author. */
  getLastSequence(author: NodeId): number {
    return getRecentRanges(this.#getSequences(author)).at(-1) ?? 0;
  }

  /** Returns the authors, sorted by id. */
  listAuthors(): readonly NodeId[] {
    this.#cachedSortedAuthors ??= [...this.#sequencesByAuthor.keys()].toSorted();
    return this.#cachedSortedAuthors;
  }

  get authorCount(): number {
    return this.#sequencesByAuthor.size;
  }

  /** The number of ranges of all authors together. Each range takes up to 16 bytes in a message. */
  get rangeCount(): number {
    return this.#rangeCount;
  }

  countAuthorRanges(author: NodeId): number {
    return countRanges(this.#getSequences(author));
  }

  countAuthorDots(author: NodeId): number {
    return countSequencesFrom(this.#getSequences(author), 1);
  }

  get dotCount(): number {
    this.#cachedDotCount ??= this.countDotsAfter(null);
    return this.#cachedDotCount;
  }

  /** Counts the dots that follow the cursor, or all dots if the cursor is null. */
  countDotsAfter(cursor: Dot | null): number {
    let dotCount = 0;
    for (const [author, sequences] of this.#sequencesByAuthor) {
      if (cursor !== null && author < cursor.author) continue;
      const minSequence = cursor?.author === author ? cursor.sequence + 1 : 1;
      dotCount += countSequencesFrom(sequences, minSequence);
    }
    return dotCount;
  }

  /**
   * Removes up to `maxRanges` of an author's ranges, oldest first. The author's last range is never removed.
   *
   * @param canForget Returns whether a range may be removed.
   * @returns The number of ranges that were removed.
   */
  forgetOldestRanges(
    author: NodeId,
    maxRanges: number,
    canForget: (from: number, to: number) => boolean,
  ): number {
    const ranges = getAllRanges(this.#getSequences(author));
    const remainingRanges: Ranges = [];
    let forgottenCount = 0;

    for (let index = 0; index < ranges.length; index += 2) {
      const from = ranges[index] ?? 0;
      const to = ranges[index + 1] ?? 0;
      const isLastRange = index + 2 >= ranges.length;
      if (forgottenCount < maxRanges && !isLastRange && canForget(from, to)) forgottenCount += 1;
      else remainingRanges.push(from, to);
    }
    if (forgottenCount === 0) return 0;

    always(
      remainingRanges.at(-1) === ranges.at(-1),
      "a version vector never forgets an author's last sequence",
    );
    this.#ensureWritableMap().set(author, remainingRanges);
    this.#unsharedAuthors?.add(author);
    this.#rangeCount -= forgottenCount;
    this.#cachedDotCount = null;
    return forgottenCount;
  }

  /** Returns a new vector with the dots that this vector has and the other vector lacks. */
  subtract(other: VersionVector): VersionVector {
    if (other.#sequencesByAuthor.size === 0) return this.clone();

    const difference = new VersionVector();
    if (other.#sequencesByAuthor === this.#sequencesByAuthor) return difference;

    for (const [author, sequences] of this.#sequencesByAuthor) {
      const remainingRanges = subtractSequences(sequences, other.#getSequences(author));
      if (remainingRanges.length > 0) difference.#addAuthor(author, remainingRanges);
    }
    return difference;
  }

  /** Returns a new vector with the dots that both vectors have. */
  intersect(other: VersionVector): VersionVector {
    const dotsOnlyInThis = this.subtract(other);
    return this.subtract(dotsOnlyInThis);
  }

  /** Returns a new vector with the first `maxRanges` ranges of this vector. */
  takeFirstRanges(maxRanges: number): VersionVector {
    const result = new VersionVector();
    for (const { author, from, to } of this.iterateRanges(null)) {
      if (result.rangeCount >= maxRanges) break;
      result.#addRange(author, from, to);
    }
    return result;
  }

  /** Returns a new vector with the dots of the authors that pass the filter. */
  filterAuthors(shouldInclude: (author: NodeId) => boolean): VersionVector {
    const result = new VersionVector();
    for (const [author, sequences] of this.#sequencesByAuthor) {
      if (shouldInclude(author)) result.#addAuthor(author, copySequences(sequences));
    }
    return result;
  }

  /** Returns whether the other vector has all dots of this vector. */
  isSubsetOf(other: VersionVector): boolean {
    if (other.#sequencesByAuthor === this.#sequencesByAuthor) return true;

    for (const [author, sequences] of this.#sequencesByAuthor) {
      const missingRanges = subtractSequences(sequences, other.#getSequences(author));
      if (missingRanges.length > 0) return false;
    }
    return true;
  }

  /**
   * Yields the dots in order.
   *
   * @param cursor The dot after which to begin, or null to begin with the first dot. The vector need not contain it.
   */
  *iterateDots(cursor: Dot | null): Generator<Dot, void, undefined> {
    for (const { author, from, to } of this.iterateRanges(cursor)) {
      for (let sequence = from; sequence <= to; sequence += 1) yield { author, sequence };
    }
  }

  /** Works like `iterateDots`, but yields consecutive dots as one range. */
  *iterateRanges(cursor: Dot | null): Generator<AuthorRange, void, undefined> {
    for (const author of this.listAuthors()) {
      if (cursor !== null && author < cursor.author) continue;

      const ranges = getAllRanges(this.#getSequences(author));
      const isCursorAuthor = cursor?.author === author;
      const minSequence = isCursorAuthor ? cursor.sequence + 1 : 1;
      // Skip the ranges that end before `minSequence`. `findFirstTouchingIndex(ranges, n)` finds the first range that
      // ends at `n - 1` or later.
      const startIndex = isCursorAuthor ? findFirstTouchingIndex(ranges, minSequence + 1) : 0;

      for (let index = startIndex; index < ranges.length; index += 2) {
        const from = Math.max(minSequence, ranges[index] ?? 0);
        const to = ranges[index + 1] ?? 0;
        if (from <= to) yield { author, from, to };
      }
    }
  }

  /** Returns the vector's last dot that precedes the given dot, or null if there is none. */
  findDotBefore({ author, sequence }: Dot): Dot | null {
    const ranges = getAllRanges(this.#getSequences(author));
    // Find the first range that ends at `sequence - 1` or later.
    const index = findFirstTouchingIndex(ranges, sequence);

    // The preceding dot is in the range that was found, if that range begins before the given dot.
    const rangeFrom = ranges[index] ?? Infinity;
    const rangeTo = ranges[index + 1] ?? 0;
    if (rangeFrom < sequence) return { author, sequence: Math.min(rangeTo, sequence - 1) };

    // Otherwise it is the end of the author's previous range, or else the last dot of the previous author.
    const previousRangeTo = ranges[index - 1];
    if (previousRangeTo !== undefined) return { author, sequence: previousRangeTo };

    const previousAuthor = this.listAuthors().findLast((otherAuthor) => otherAuthor < author);
    if (previousAuthor === undefined) return null;
    return { author: previousAuthor, sequence: this.getLastSequence(previousAuthor) };
  }

  equals(other: VersionVector): boolean {
    if (this.#sequencesByAuthor.size !== other.#sequencesByAuthor.size) return false;

    for (const [author, sequences] of this.#sequencesByAuthor) {
      if (!areSequencesEqual(sequences, other.#getSequences(author))) return false;
    }
    return true;
  }

  clone(): VersionVector {
    const copy = new VersionVector();
    copy.#sequencesByAuthor = this.#sequencesByAuthor;
    copy.#cachedSortedAuthors = this.#cachedSortedAuthors;
    copy.#cachedDotCount = this.#cachedDotCount;
    copy.#rangeCount = this.#rangeCount;

    // The map is shared from now on, so this vector must also copy it before the next change.
    this.#writableMap = null;
    return copy;
  }

  /**
   * Encodes the vector, which takes about 45 bytes for an author with one range, and about 3 for each further range:
   *
   *     varint      the number of authors, and then for each author, sorted by id:
   *       32 bytes    the author's public key
   *       varint      the number of ranges, and then for each range:
   *         varint      its first number minus the last number of the previous range (or minus 0)
   *         varint      its last number minus its first number
   *
   * Whatever exceeds the limits of the encoding is left out. That is safe, because a vector may claim fewer dots than
   * the node has seen, but never more.
   *
   * - If there are too many authors, `preferredAuthors` are kept, followed by the authors that were added first.
   *   Authors that an attacker invents therefore displace no existing author.
   * - If there are too many ranges, each author's longest ranges are kept, so that the fewest dots are left out.
   *
   * @param isAuthorRequired Filters the authors other than `preferredAuthors`. Null means no filter.
   * @returns The given writer.
   */
  write(
    writer: ByteWriter,
    preferredAuthors: Iterable<NodeId> = [],
    isAuthorRequired: ((author: NodeId) => boolean) | null = null,
  ): ByteWriter {
    const authors = this.#selectAuthorsToWrite(preferredAuthors, isAuthorRequired);
    const rangeCounts = authors.map((author) => this.countAuthorRanges(author));
    const maxRangesPerAuthor = computeFairShare(rangeCounts, MAX_ENCODED_RANGES);

    writer.writeVarint(authors.length);
    for (const author of authors) {
      const allRanges = getAllRanges(this.#getSequences(author));
      const ranges = selectLongestRanges(allRanges, maxRangesPerAuthor);
      writer.writeBytes(toPublicKey(author)).writeVarint(ranges.length / 2);
      writeRanges(writer, ranges);
    }
    return writer;
  }

  /**
   * Decodes bytes that contain exactly one vector.
   *
   * @throws CodecError if the vector is malformed, or is followed by further bytes.
   */
  static decode(bytes: Uint8Array): VersionVector {
    const reader = new ByteReader(bytes);
    const vector = VersionVector.read(reader);
    reader.expectEnd();
    return vector;
  }

  #selectAuthorsToWrite(
    preferredAuthors: Iterable<NodeId>,
    isAuthorRequired: ((author: NodeId) => boolean) | null,
  ): readonly NodeId[] {
    if (this.#sequencesByAuthor.size <= MAX_ENCODED_AUTHORS && isAuthorRequired === null)
      return this.listAuthors();

    const authorsByPriority = new Set<NodeId>();
    for (const author of preferredAuthors) {
      if (this.#sequencesByAuthor.has(author)) authorsByPriority.add(author);
    }
    for (const author of this.#sequencesByAuthor.keys()) {
      if (isAuthorRequired === null || isAuthorRequired(author)) authorsByPriority.add(author);
    }
    return [...authorsByPriority].slice(0, MAX_ENCODED_AUTHORS).toSorted();
  }

  /**
   * Reads a vector in the format of `write`.
   *
   * @throws CodecError unless the reader is at a complete vector in its canonical encoding.
   */
  static read(reader: ByteReader): VersionVector {
    const authorCount = reader.readVarint();
    if (authorCount > MAX_ENCODED_AUTHORS) throw new CodecError(`vector of ${authorCount} authors`);

    const vector = new VersionVector();
    let totalRangeCount = 0;
    let previousAuthor = '';
    for (let authorIndex = 0; authorIndex < authorCount; authorIndex += 1) {
      const author = toNodeId(reader.readBytes(PUBLIC_KEY_BYTES));
      if (author <= previousAuthor) throw new CodecError('vector not sorted by author, or an author twice');
      previousAuthor = author;

      const rangeCount = reader.readVarint();
      if (rangeCount === 0) throw new CodecError('vector with an author without ranges');
      totalRangeCount += rangeCount;
      if (totalRangeCount > MAX_ENCODED_RANGES) {
        throw new CodecError(`vector of more than ${MAX_ENCODED_RANGES} ranges`);
      }

      vector.#addAuthor(author, readRanges(reader, rangeCount));
    }
    return vector;
  }

  #addRange(author: NodeId, from: number, to: number): void {
    const existingSequences = this.#sequencesByAuthor.get(author);
    if (existingSequences !== undefined && containsSequences(existingSequences, from, to)) return;

    const writableMap = this.#ensureWritableMap();
    this.#cachedDotCount = null;

    if (existingSequences === undefined) {
      this.#addAuthor(author, [from, to]);
      this.#unsharedAuthors?.add(author);
      this.#cachedSortedAuthors = null;
      return;
    }

    const sequences = this.#ensureWritableSequences(writableMap, author, existingSequences);
    // `insertRange` modifies a list in place, and returns by how much the number of its ranges has changed.
    if (touchesOldRanges(sequences, from)) {
      // The old ranges are shared and must not be modified. They are merged with the recent ranges into a new list.
      const ranges = getAllRanges(sequences);
      writableMap.set(author, ranges);
      this.#rangeCount += insertRange(ranges, from, to);
    } else {
      this.#rangeCount += insertRange(getRecentRanges(sequences), from, to);
    }
    always(this.#rangeCount >= writableMap.size, 'each author of a version vector has a range');
  }

  #getSequences(author: NodeId): SequenceSet {
    return this.#sequencesByAuthor.get(author) ?? NO_RANGES;
  }

  #addAuthor(author: NodeId, sequences: SequenceSet): void {
    always(!this.#sequencesByAuthor.has(author), 'a version vector has each author once');
    this.#ensureWritableMap().set(author, sequences);
    this.#rangeCount += countRanges(sequences);
  }

  /** Returns this vector's map for modification, and copies the map first if another vector may share it. */
  #ensureWritableMap(): Map<NodeId, SequenceSet> {
    if (this.#writableMap !== null) return this.#writableMap;

    // The copy still shares the ranges of all existing authors. An empty map has no ranges to share.
    this.#unsharedAuthors = this.#sequencesByAuthor.size === 0 ? null : new Set();
    this.#writableMap = new Map(this.#sequencesByAuthor);
    this.#sequencesByAuthor = this.#writableMap;
    return this.#writableMap;
  }

  /** Returns an author's sequences for modification, and copies them first if another vector may share them. */
  #ensureWritableSequences(
    writableMap: Map<NodeId, SequenceSet>,
    author: NodeId,
    sequences: SequenceSet,
  ): SequenceSet {
    if (this.#unsharedAuthors === null || this.#unsharedAuthors.has(author)) return sequences;

    const copy = copySequences(sequences);
    writableMap.set(author, copy);
    this.#unsharedAuthors.add(author);
    return copy;
  }
}

function writeRanges(writer: ByteWriter, ranges: Ranges): void {
  let previousTo = 0;
  for (let index = 0; index < ranges.length; index += 2) {
    const from = ranges[index] ?? 0;
    const to = ranges[index + 1] ?? 0;
    writer.writeVarint(from - previousTo);
    writer.writeVarint(to - from);
    previousTo = to;
  }
}

function readRanges(reader: ByteReader, rangeCount: number): Ranges {
  const ranges: Ranges = [];
  let minFrom = 1;
  for (let rangeIndex = 0; rangeIndex < rangeCount; rangeIndex += 1) {
    const previousTo = ranges.at(-1) ?? 0;
    const from = previousTo + reader.readVarint();
    const to = from + reader.readVarint();
    if (from < minFrom || !Number.isSafeInteger(to)) throw new CodecError('vector with ranges out of order');

    ranges.push(from, to);
    // The next range must leave a gap of at least one number. Otherwise the two would be encoded as one range.
    minFrom = to + 2;
  }
  return ranges;
}

/**
 * Divides a capacity fairly. Returns the highest cap such that the demands, each limited to that cap, add up to at most
 * the capacity. If all demands fit, the result is the capacity itself.
 */
function computeFairShare(demands: readonly number[], capacity: number): number {
  let remainingCapacity = capacity;
  let remainingDemandCount = demands.length;
  for (const demand of demands.toSorted((a, b) => a - b)) {
    // If this demand exceeds an equal share of what remains, then so do all the larger demands.
    const exceedsEqualShare = demand * remainingDemandCount > remainingCapacity;
    if (exceedsEqualShare) return Math.floor(remainingCapacity / remainingDemandCount);

    remainingCapacity -= demand;
    remainingDemandCount -= 1;
  }
  return capacity;
}
