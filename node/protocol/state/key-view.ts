/** What readers and writers see of a key: its winner, the siblings that lost, and a version. */
import { hash } from 'node:crypto';
import { isExpiry } from './expiry.ts';
import { recalled } from './former-record.ts';
import { REPLACED_CHARS_MAX } from './options.ts';
import type { SignedRecord } from './record.ts';
import type { RecordSummary } from './write.ts';

/** A key with its live records; the winner may be a tombstone. */
export interface KeyView {
  readonly key: string;
  readonly winner: SignedRecord;
  /** concurrent records that lost, greatest first */
  readonly siblings: readonly SignedRecord[];
}

const NO_RECORDS: readonly SignedRecord[] = [];

/** Null when nothing is known of the key. @param live of the key, greatest first */
export function viewOf(key: string, live: readonly SignedRecord[]): KeyView | null {
  const [winner] = live;
  if (winner === undefined) return null;
  return { key, winner, siblings: live.length === 1 ? NO_RECORDS : live.slice(1) };
}

/** The records that are in conflict. The tombstone of an expiry is not a client's write, so it is left out. */
export function contenders(live: readonly SignedRecord[]): readonly SignedRecord[] {
  return live.some(isExpiry) ? live.filter((record) => !isExpiry(record)) : live;
}

/**
 * The version of a key: the id of its one live record. In a conflict it is a hash over all of them, so that a reader's
 * version becomes stale when a sibling arrives. Null when the key has no value.
 *
 * @param live of one key, greatest first
 */
export function versionOf(live: readonly SignedRecord[]): string | null {
  const [winner] = live;
  if (winner === undefined || winner.value === null) return null;
  const all = contenders(live);
  if (all.length === 1) return winner.id;
  const ids = all.map((record) => record.id).sort();
  return hash('sha256', `aethel/version/v1\0${ids.join('')}`, 'hex');
}

/** Whether the winner is a value and not a tombstone. */
export function hasValue([winner]: readonly SignedRecord[]): boolean {
  return winner !== undefined && winner.value !== null;
}

/** The summary of a record that a writer gets. */
export function summaryOf({ id, dot, stamp, value }: SignedRecord): RecordSummary {
  return { version: id, author: dot.author, timestamp: stamp.wallMs, value };
}

const NO_SUMMARIES: readonly RecordSummary[] = [];

/** The replaced records that one write reports to its writer. Values beyond `REPLACED_CHARS_MAX` are left out. */
export class ConflictReport {
  #chars = 0;

  /** All siblings if the key was in conflict, otherwise none. */
  of(live: readonly SignedRecord[]): readonly RecordSummary[] {
    const all = contenders(live);
    if (all.length <= 1) return NO_SUMMARIES;
    return all.map((stub) => {
      const record = this.#chars > REPLACED_CHARS_MAX ? stub : recalled(stub);
      this.#chars += record.value?.length ?? 0;
      const isShown = record.value === null || this.#chars <= REPLACED_CHARS_MAX;
      return isShown ? summaryOf(record) : { ...summaryOf(record), value: '' };
    });
  }
}
