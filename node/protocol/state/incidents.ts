/**
 * Incidents that an operator should know about: a sequence that was signed twice, and keys with too many siblings.
 * Collected during a step.
 */
import { evidenceOf } from './log/contradiction.ts';
import { ACCUSED_DOTS_MAX, INCIDENTS_MAX } from './options.ts';
import { isBlind, mergeKey, SIBLINGS_MAX } from './merge.ts';
import { RecentCommits, type Overlap } from './log/recent-commits.ts';
import type { Dot, SignedRecord, VerifiedRecord } from './record.ts';
import { isReserved } from './reserved.ts';

export type Incident =
  /** its author signed twice. Both are kept, so that replicas still converge */
  | ({ readonly type: 'equivocation'; readonly author: Dot['author'] } & Overlap)
  /** this many records of the key were replaced by one whose author may not have seen them */
  | { readonly type: 'crowded'; readonly key: string; readonly siblings: number };

/** Finds equivocations among merged records, and holds the incidents until the step ends. */
export class Incidents {
  /** Evaluated in `drain`, because a local record gets its seal only at the end of its step. */
  readonly #found: (() => Incident)[] = [];
  readonly #commits = new RecentCommits();
  /** dots that were reported, oldest first */
  readonly #accused = new Set<string>();

  get isEmpty(): boolean {
    return this.#found.length === 0;
  }

  /** Notes that a dot has several records, once. @param ofDot live records with this dot */
  look(record: SignedRecord, ofDot: readonly SignedRecord[]): void {
    const one = ofDot.find(({ id }) => id !== record.id);
    if (one === undefined) return;
    this.#accuse(record.dot, () => [evidenceOf(one), evidenceOf(record)]);
  }

  /** Compares the commit of a record that came in a message with the recent ones of its author. */
  lookAtCommit({ dot: { author }, signed }: VerifiedRecord): void {
    const overlap = signed === undefined ? null : this.#commits.add(author, signed);
    if (overlap !== null) this.#accuse({ author, sequence: overlap.sequence }, () => overlap.evidence);
  }

  /** @param removed what the record replaces */
  lookAtRemoved(record: SignedRecord, removed: readonly SignedRecord[]): void {
    const siblings = removed.filter((one) => isBlind(record, one)).length;
    if (siblings > 0) this.add({ type: 'crowded', key: record.key, siblings });
  }

  add(incident: Incident): void {
    if (this.#found.length < INCIDENTS_MAX) this.#found.push(() => incident);
  }

  drain(): readonly Incident[] {
    return this.#found.splice(0).map((make) => make());
  }

  #accuse({ author, sequence }: Dot, evidence: () => Overlap['evidence']): void {
    const dot = `${author} ${sequence}`;
    if (this.#accused.has(dot) || this.#found.length >= INCIDENTS_MAX) return;
    const [oldest = ''] = this.#accused;
    if (this.#accused.size >= ACCUSED_DOTS_MAX) this.#accused.delete(oldest);
    this.#accused.add(dot);
    this.#found.push(() => ({ type: 'equivocation', author, sequence, evidence: evidence() }));
  }
}

/** Live records of one dot: an honest author has one, and one more for each copy of its state directory. */
const SAME_DOT_MAX = 8;

/**
 * The records that a node drops when this one comes, possibly including it. The choice does not depend on the order of
 * arrival, so all nodes keep the same ones:
 *
 *   - of one dot, those with the least ids;
 *   - of one reserved key, the greatest. Only its owner may write it, so no other node can resolve its conflict.
 *
 * @param ofDot live records with the dot of this record
 * @param ofKey live records with its key
 */
export function surplusOf(
  record: SignedRecord,
  ofDot: readonly SignedRecord[],
  ofKey: readonly SignedRecord[],
): readonly SignedRecord[] {
  const isKeyFull = ofKey.length >= SIBLINGS_MAX && isReserved(record.key);
  if (ofDot.length < SAME_DOT_MAX && !isKeyFull) return NONE;
  return [
    ...[...ofDot, record].sort((a, b) => (a.id < b.id ? -1 : 1)).slice(SAME_DOT_MAX),
    ...(isKeyFull ? mergeKey(ofKey, record).live.slice(SIBLINGS_MAX) : NONE),
  ];
}

const NONE: readonly SignedRecord[] = [];
