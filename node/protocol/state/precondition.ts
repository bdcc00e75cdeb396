/**
 * Whether a write may happen: HTTP's conditional requests, and deletes of keys that have no value.
 *
 * @see RFC 9110 sections 13.1.1, 13.1.2 and 13.2.2: If-Match first, then If-None-Match; `*` matches any version
 */
import { recalled } from './former-record.ts';
import { hasValue, summaryOf, versionOf } from './key-view.ts';
import type { SignedRecord } from './record.ts';
import {
  lastOfEach,
  type Mismatch,
  type Precondition,
  type RecordSummary,
  type WriteEntry,
} from './write.ts';

/**
 * Why the write must be rejected as a whole; null: it may proceed.
 *
 * @param precondition applies to the only entry
 * @param liveOf the live records of a key, greatest first
 */
export function mismatchOf(
  entries: readonly WriteEntry[],
  precondition: Precondition | null,
  liveOf: (key: string) => readonly SignedRecord[],
): Mismatch | null {
  for (const entry of lastOfEach(entries)) {
    const { key, value } = entry;
    if (value !== null) continue;
    const live = liveOf(key);
    if (!hasValue(live))
      return { ok: false, reason: 'not-found', key, index: entries.indexOf(entry), winner: winnerOf(live) };
  }
  const [first] = entries;
  if (precondition === null || first === undefined) return null;
  const live = liveOf(first.key);
  const version = versionOf(live);
  // mutation point: check-condition
  if (isFulfilled(precondition, version)) return null;
  return { ok: false, reason: 'precondition', version, winner: winnerOf(live) };
}

/** @param version the current one, null when there is none */
function isFulfilled({ ifMatch, ifNoneMatch }: Precondition, version: string | null): boolean {
  if (ifMatch !== undefined && !isAmong(version, ifMatch)) return false;
  return ifNoneMatch === undefined || !isAmong(version, ifNoneMatch);
}

function isAmong(version: string | null, versions: readonly string[] | '*'): boolean {
  return version !== null && (versions === '*' || versions.includes(version));
}

function winnerOf([winner]: readonly SignedRecord[]): RecordSummary | null {
  return winner === undefined ? null : summaryOf(recalled(winner));
}
