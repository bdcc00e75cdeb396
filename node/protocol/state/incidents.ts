/**
 * Incidents that an operator should know about: two records under one dot, and keys with too many siblings. Collected
 * during a step.
 */
import { INCIDENTS_MAX } from './knobs.ts';
import { isBlind } from './merge.ts';
import type { SignedRecord } from './record.ts';

export type Incident =
  /** its author signed twice. Both are kept, so that replicas still converge */
  | { readonly type: 'equivocation'; readonly one: SignedRecord; readonly other: SignedRecord }
  /** this many records of the key were replaced by one whose author may not have seen them */
  | { readonly type: 'crowded'; readonly key: string; readonly siblings: number };

export class Incidents {
  #found: Incident[] = [];

  get isEmpty(): boolean {
    return this.#found.length === 0;
  }

  /** Notes the second record of a dot. A third one proves nothing more. @param ofDot live records with this dot */
  look(record: SignedRecord, ofDot: readonly SignedRecord[]): void {
    const [one, ...more] = ofDot.filter(({ id }) => id !== record.id);
    if (one !== undefined && more.length === 0) this.note({ type: 'equivocation', one, other: record });
  }

  /** @param removed what the record replaces */
  lookAtRemoved(record: SignedRecord, removed: readonly SignedRecord[]): void {
    const siblings = removed.filter((one) => isBlind(record, one)).length;
    if (siblings > 0) this.note({ type: 'crowded', key: record.key, siblings });
  }

  note(incident: Incident): void {
    if (this.#found.length < INCIDENTS_MAX) this.#found.push(incident);
  }

  take(): readonly Incident[] {
    const found = this.#found;
    if (found.length > 0) this.#found = [];
    return found;
  }
}

/** Live records of one dot: an honest author has one, and one more for each copy of its state directory. */
const SAME_DOT_MAX = 8;

/**
 * The records of one dot that a node drops. It keeps those with the smallest ids, so that all nodes keep the same ones.
 */
export function surplusOf(ofDot: readonly SignedRecord[], record: SignedRecord): readonly SignedRecord[] {
  if (ofDot.length < SAME_DOT_MAX) return NONE;
  return [...ofDot, record].sort((a, b) => (a.id < b.id ? -1 : 1)).slice(SAME_DOT_MAX);
}

const NONE: readonly SignedRecord[] = [];
