/**
 * Detects two kinds of incident that an operator should know about, while the replica (replica.ts) merges records:
 *
 * - An equivocation: an author has signed two different records with the same dot. A dot is a record's author and
 *   sequence number.
 * - A crowded key: the key had so many siblings (concurrent, conflicting records) that a write has replaced even
 *   siblings that the writer may never have seen.
 *
 * This file also limits how many records the replica keeps for one dot, and for one reserved key. Reserved keys hold
 * the cluster's own data.
 */
import { formatCommitEvidence } from './log/contradiction.ts';
import { MAX_REMEMBERED_EQUIVOCATIONS, MAX_INCIDENTS_PER_STEP } from './options.ts';
import { isBlindReplacement, mergeKey, MAX_SIBLINGS } from './merge.ts';
import { RecentCommits, type CommitOverlap } from './log/recent-commits.ts';
import type { Dot, SignedRecord, VerifiedRecord } from './record.ts';
import { isReserved } from './reserved.ts';

export type Incident =
  /** The author has signed two records with one sequence number. Both are kept, so that replicas still converge. */
  | ({ readonly type: 'equivocation'; readonly author: Dot['author'] } & CommitOverlap)
  /** A record has replaced `siblings` records of the key that its author may not have seen. */
  | { readonly type: 'crowded'; readonly key: string; readonly siblings: number };

/** Collects the incidents that occur while the protocol core processes one input, which is called a step. */
export class IncidentCollector {
  /**
   * The incidents are created only in `drain`, because their evidence includes signatures, and a local record is signed
   * only at the end of its step.
   */
  readonly #incidentFactories: (() => Incident)[] = [];
  readonly #recentCommits = new RecentCommits();
  /** The dots for which an equivocation was already reported, oldest first. */
  readonly #reportedDots = new Set<string>();

  get isEmpty(): boolean {
    return this.#incidentFactories.length === 0;
  }

  /**
   * Reports an equivocation if a different record has the same dot as this record.
   *
   * @param recordsWithSameDot The replica's current records that have this record's dot.
   */
  checkForDuplicateDot(record: SignedRecord, recordsWithSameDot: readonly SignedRecord[]): void {
    const otherRecord = recordsWithSameDot.find(({ id }) => id !== record.id);
    if (otherRecord === undefined) return;
    this.#reportEquivocation(record.dot, () => [
      formatCommitEvidence(otherRecord),
      formatCommitEvidence(record),
    ]);
  }

  /**
   * Reports an equivocation if the record's commit overlaps another recent commit of its author. A commit is a group of
   * records that were signed together. Only records that arrived in a message are checked, because only they have a
   * `signedStatement`.
   */
  checkCommit(record: VerifiedRecord): void {
    if (record.signedStatement === undefined) return;

    const { author } = record.dot;
    const overlap = this.#recentCommits.add(author, record.signedStatement);
    if (overlap === null) return;
    this.#reportEquivocation({ author, sequence: overlap.sequence }, () => overlap.evidence);
  }

  /** Reports a crowded key if the record replaces records that its author may not have seen. */
  checkReplacedRecords(record: SignedRecord, replacedRecords: readonly SignedRecord[]): void {
    const unseenCount = replacedRecords.filter((replacedRecord) =>
      isBlindReplacement(record, replacedRecord),
    ).length;
    if (unseenCount > 0) this.add({ type: 'crowded', key: record.key, siblings: unseenCount });
  }

  /** Adds an incident, unless this step has already reached the limit. */
  add(incident: Incident): void {
    if (this.#incidentFactories.length < MAX_INCIDENTS_PER_STEP) this.#incidentFactories.push(() => incident);
  }

  /** Returns the incidents since the last call. */
  drain(): readonly Incident[] {
    const factories = this.#incidentFactories.splice(0);
    return factories.map((createIncident) => createIncident());
  }

  /** Adds an equivocation, unless one was recently reported for this dot. */
  #reportEquivocation({ author, sequence }: Dot, createEvidence: () => CommitOverlap['evidence']): void {
    const dotKey = `${author} ${sequence}`;
    if (this.#reportedDots.has(dotKey) || this.#incidentFactories.length >= MAX_INCIDENTS_PER_STEP) return;

    if (this.#reportedDots.size >= MAX_REMEMBERED_EQUIVOCATIONS) {
      const [oldestDotKey = ''] = this.#reportedDots;
      this.#reportedDots.delete(oldestDotKey);
    }
    this.#reportedDots.add(dotKey);
    this.#incidentFactories.push(() => ({
      type: 'equivocation',
      author,
      sequence,
      evidence: createEvidence(),
    }));
  }
}

/**
 * The most records that the replica keeps for one dot. An honest author signs one record for each dot, and at most one
 * more for each copy that was made of its state directory.
 */
const MAX_RECORDS_PER_DOT = 8;

const NO_RECORDS: readonly SignedRecord[] = [];

/**
 * Returns the records that must be dropped because the new record exceeds a limit. They may include the new record. The
 * choice does not depend on the order of arrival, so all nodes keep the same records:
 *
 * - Among the records with one dot, those with the smallest ids are kept.
 * - Among the records of one reserved key, those that rank highest in a conflict are kept.
 *
 * An ordinary key needs no limit, because any node can replace its siblings by writing the key. Only its owner may
 * write a reserved key.
 *
 * @param recordsWithSameDot The replica's current records that have the new record's dot.
 * @param recordsWithSameKey The replica's current records that have the new record's key.
 */
export function findSurplusRecords(
  newRecord: SignedRecord,
  recordsWithSameDot: readonly SignedRecord[],
  recordsWithSameKey: readonly SignedRecord[],
): readonly SignedRecord[] {
  const isDotFull = recordsWithSameDot.length >= MAX_RECORDS_PER_DOT;
  const isReservedKeyFull = recordsWithSameKey.length >= MAX_SIBLINGS && isReserved(newRecord.key);
  if (!isDotFull && !isReservedKeyFull) return NO_RECORDS;

  const recordsSortedById = [...recordsWithSameDot, newRecord].sort((a, b) => (a.id < b.id ? -1 : 1));
  const surplusForDot = recordsSortedById.slice(MAX_RECORDS_PER_DOT);
  if (!isReservedKeyFull) return surplusForDot;

  // `live` lists the key's records that remain after the merge, with the highest rank first.
  const rankedRecords = mergeKey(recordsWithSameKey, newRecord).live;
  const surplusForKey = rankedRecords.slice(MAX_SIBLINGS);
  return [...surplusForDot, ...surplusForKey];
}
