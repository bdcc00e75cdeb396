/**
 * Logs every record that was ever on a simulated disk, and computes which of those records the nodes must still have.
 * checks.ts uses the log to check that no acknowledged write and no conflicting write is lost. The log is deliberately
 * simple, and shares no code with the node's merging.
 *
 * Terms:
 * - A host is a simulated machine that runs one node.
 * - A record is a signed write of one key. Its timestamp is the field `stamp`.
 * - A dot identifies a record by its author and sequence number.
 * - A record's context lists the dots of the records that it replaces.
 * - A tombstone is a record that marks a key as deleted or expired.
 * - Record B covers record A if B has A's dot in its context and has a greater timestamp.
 *
 * A record must survive until another record covers it. Three kinds of record are allowed to disappear earlier:
 * - Records that existed only on disks that were then restored from older backups.
 * - Records whose author has signed two different records with the same dot.
 * - Records with a timestamp far in the future.
 */
import type { RecordId } from '../node/protocol/ids.ts';
import { ALL_AUTHORS } from '../node/protocol/state/context.ts';
import { isExpiryTombstone } from '../node/protocol/state/expiry.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';

/** A reason why a record is allowed to disappear. */
type Exemption = 'signed-twice' | 'from-the-future';

export interface RecordLogEntry {
  readonly record: SignedRecord;
  /** The numbers of the hosts that have had the record on disk, and have not lost it in a restore. */
  readonly hostNumbers: Set<number>;
  /** Whether every disk that had the record was restored from an older backup. */
  isLostInRestore: boolean;
  /** Any other reason why the record is allowed to disappear, or null if there is none. */
  exemption: Exemption | null;
}

/** A timestamp further than this ahead of the true time may be accepted by some hosts and refused by others. */
const MAX_TIMESTAMP_LEAD_MS = 40_000;

export class RecordLog {
  readonly #entryById = new Map<RecordId, RecordLogEntry>();
  readonly #entriesByKey = new Map<string, RecordLogEntry[]>();
  readonly #latestEntryByDot = new Map<string, RecordLogEntry>();

  get keys(): Iterable<string> {
    return this.#entriesByKey.keys();
  }

  listEntries(key: string): readonly RecordLogEntry[] {
    return this.#entriesByKey.get(key) ?? [];
  }

  find(id: RecordId): RecordLogEntry | null {
    return this.#entryById.get(id) ?? null;
  }

  /**
   * Logs that a record is on a host's disk, and detects whether its dot has been used before.
   *
   * @param trueTimeMs The time of the simulation without any host's clock error, in ms since the epoch.
   * @returns An earlier, different record with the same dot, or null if there is none. The same content with another
   *   signature also counts as a different record.
   */
  add(record: SignedRecord, hostNumber: number, trueTimeMs: number): SignedRecord | null {
    const existingEntry = this.#entryById.get(record.id);
    if (existingEntry !== undefined) {
      existingEntry.hostNumbers.add(hostNumber);
      existingEntry.isLostInRestore = false;
      // The id does not depend on the signature, so two records with the same id can differ in their bytes.
      const hasSameBytes = Buffer.compare(existingEntry.record.bytes, record.bytes) === 0;
      return hasSameBytes ? null : existingEntry.record;
    }

    const isFromFuture = record.stamp.wallMs > trueTimeMs + MAX_TIMESTAMP_LEAD_MS;
    const entry: RecordLogEntry = {
      record,
      hostNumbers: new Set([hostNumber]),
      isLostInRestore: false,
      exemption: isFromFuture ? 'from-the-future' : null,
    };
    this.#entryById.set(record.id, entry);

    const entriesOfKey = this.#entriesByKey.get(record.key);
    if (entriesOfKey === undefined) this.#entriesByKey.set(record.key, [entry]);
    else entriesOfKey.push(entry);

    const dot = `${record.dot.author} ${record.dot.sequence}`;
    const earlierEntry = this.#latestEntryByDot.get(dot);
    this.#latestEntryByDot.set(dot, entry);

    // A dot may be used again if restores have removed its earlier record from all disks.
    if (earlierEntry === undefined || earlierEntry.isLostInRestore) return null;
    return earlierEntry.record;
  }

  /**
   * Logs that a host's disk is restored from a backup. If the backup lacks a record that only this host had, the record
   * is lost. Such a loss is not a violation.
   */
  handleRestore(hostNumber: number, idsInBackup: ReadonlySet<RecordId>): void {
    for (const [id, entry] of this.#entryById) {
      if (idsInBackup.has(id)) continue;

      const wasOnHost = entry.hostNumbers.delete(hostNumber);
      if (wasOnHost && entry.hostNumbers.size === 0) entry.isLostInRestore = true;
    }
  }

  /** Allows the record to disappear for the given reason. Null withdraws that permission. */
  exempt(id: RecordId, exemption: Exemption | null): void {
    const entry = this.#entryById.get(id);
    if (entry !== undefined) entry.exemption = exemption;
  }

  /**
   * Returns whether another record replaces this record, either by covering it or by correcting its timestamp. Records
   * that were lost in a restore replace nothing.
   */
  isCovered(record: SignedRecord): boolean {
    return this.listEntries(record.key).some((entry) => {
      if (entry.isLostInRestore || entry.record.id === record.id) return false;
      return doesCover(entry.record, record) || isRewrittenBy(record, entry.record);
    });
  }

  /**
   * Lists the records of the key that every node must have. Tombstones are special, because nodes garbage-collect them:
   *
   * - The tombstone of a delete is listed, but a node may lack it if the key has no current value.
   * - The tombstone of an expiry is never listed, because a node may lack it even while the key has a value (ADR 59).
   */
  listRequiredRecords(key: string): readonly SignedRecord[] {
    const requiredEntries = this.listEntries(key).filter(
      (entry) => mustSurvive(entry) && !isExpiryTombstone(entry.record) && !this.isCovered(entry.record),
    );
    return requiredEntries.map((entry) => entry.record);
  }
}

/** Returns whether the record must survive until another record covers it. */
export function mustSurvive(entry: RecordLogEntry): boolean {
  return !entry.isLostInRestore && entry.exemption === null;
}

/** Returns whether `successor` replaces `record`, by having it in its context and having a greater timestamp. */
export function doesCover(successor: SignedRecord, record: SignedRecord): boolean {
  return compareTimestamps(successor, record) > 0 && hasInContext(successor, record);
}

/**
 * Returns whether `successor` corrects the timestamp of `record`. An author that finds a wrong timestamp on its own
 * record writes the same value again, with the old record in the context. This rewrite replaces the old record even if
 * its timestamp is earlier.
 */
export function isRewrittenBy(record: SignedRecord, successor: SignedRecord): boolean {
  const hasSameAuthor = successor.dot.author === record.dot.author;
  return hasSameAuthor && successor.value === record.value && hasInContext(successor, record);
}

/** Returns whether the context of `successor` includes `record`. */
export function hasInContext(successor: SignedRecord, record: SignedRecord): boolean {
  return successor.context.some((range) => {
    // An `ALL_AUTHORS` range matches every record up to a certain time. Its `sequence` field holds that time in ms.
    if (range.author === ALL_AUTHORS) return range.sequence >= record.stamp.wallMs;

    // Any other range holds one author's sequence numbers, from just above `after` up to and including `sequence`.
    const { author, sequence } = record.dot;
    const exclusiveStart = range.after ?? 0;
    return range.author === author && exclusiveStart < sequence && sequence <= range.sequence;
  });
}

/**
 * Compares two conflicting records of one key. The result is positive if `first` wins, and negative if `second` wins.
 * The tombstone of an expiry loses against all other records. Otherwise the greater timestamp wins, then the greater
 * author, and then the greater id.
 */
export function compareConflictingRecords(first: SignedRecord, second: SignedRecord): number {
  const isFirstExpiry = isExpiryTombstone(first);
  if (isFirstExpiry !== isExpiryTombstone(second)) return isFirstExpiry ? -1 : 1;

  const timestampOrder = compareTimestamps(first, second);
  if (timestampOrder !== 0) return timestampOrder;

  const authorOrder = compareStrings(first.dot.author, second.dot.author);
  if (authorOrder !== 0) return authorOrder;

  return compareStrings(first.id, second.id);
}

function compareTimestamps(first: SignedRecord, second: SignedRecord): number {
  const wallClockOrder = first.stamp.wallMs - second.stamp.wallMs;
  if (wallClockOrder !== 0) return wallClockOrder;

  return first.stamp.counter - second.stamp.counter;
}

function compareStrings(first: string, second: string): number {
  if (first < second) return -1;
  if (first > second) return 1;
  return 0;
}
