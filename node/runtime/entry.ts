/** What readers see of a key: its value with version, author and siblings. */
import { NodeHealingError } from '../errors.ts';
import type { ReadEntry } from '../ports.ts';
import { contenders, summaryOf } from '../protocol/state/key-view.ts';
import { isWhole } from '../protocol/state/memory/bodies.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { seenOf, type Seen } from './durable-view.ts';

/** Entries of records without siblings: they never change, so each is made once for all readers. */
const entries = new WeakMap<SignedRecord, ReadEntry>();

/** As `entryOf`, faster for a record without siblings that was read before. */
export function entryIn(key: string, live: readonly SignedRecord[]): ReadEntry | null {
  const known = live.length === 1 && live[0] !== undefined ? entries.get(live[0]) : undefined;
  return known ?? entryOf(seenOf(key, live));
}

/** A key as a client sees it; null: it has nothing to show. */
export function entryOf({ view, version }: Seen): ReadEntry | null {
  if (view === null) return null;
  const { winner } = view;
  const siblings = contenders(view.siblings);
  assertWhole(winner);
  siblings.forEach(assertWhole);
  if (siblings.length === 0) {
    // A tombstone without siblings leaves nothing to show.
    if (winner.value === null) return null;
    const known = entries.get(winner);
    if (known !== undefined) return known;
  }
  const { key, value, expiresAt, id, dot, stamp } = winner;
  const entry: ReadEntry = {
    key,
    value,
    version: version ?? id,
    author: dot.author,
    timestamp: stamp.wallMs,
    siblings: siblings.map(summaryOf),
    ...(expiresAt !== undefined && { expiresAt }),
  };
  if (siblings.length === 0) entries.set(winner, entry);
  return entry;
}

/** @throws NodeHealingError where the store lost the value of this record */
export function assertWhole(record: SignedRecord): void {
  if (isWhole(record)) return;
  const key = JSON.stringify(record.key.slice(0, KEY_CHARS_MAX));
  throw new NodeHealingError(
    `the value of the key ${key} is damaged in the store; waiting for a member that has it`,
  );
}

/** Characters of a key in an error. */
const KEY_CHARS_MAX = 80;
