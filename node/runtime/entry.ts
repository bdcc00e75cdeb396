/**
 * Converts the records of a key into the entry that clients read: the value with its version, author and siblings.
 * Single reads, listings and watches all use this file.
 *
 * A key has several live (not yet replaced) records if it was written concurrently. One of them is the winner, and the
 * others are its siblings. A record whose value is null is a tombstone, which marks a delete.
 */
import { NodeHealingError } from '../errors.ts';
import type { ReadEntry } from '../ports.ts';
import { listCompetingRecords, toRecordSummary } from '../protocol/state/key-view.ts';
import { isBodyAvailable } from '../protocol/state/memory/record-bodies.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { createKeySnapshot, type KeySnapshot } from './durable-view.ts';

/** An error message shows at most this many characters of a key. */
const MAX_KEY_CHARS_IN_ERROR = 80;

/** The entries of records without siblings. Such an entry never changes, so all readers share one object. */
const entryCache = new WeakMap<SignedRecord, ReadEntry>();

/**
 * Returns the entry for a key's live records. The result is the same as that of `toReadEntry`, but this function is
 * faster for a record without siblings that has been read before.
 */
export function getEntryFromRecords(key: string, liveRecords: readonly SignedRecord[]): ReadEntry | null {
  const onlyRecord = liveRecords.length === 1 ? liveRecords[0] : undefined;
  const cachedEntry = onlyRecord === undefined ? undefined : entryCache.get(onlyRecord);
  return cachedEntry ?? toReadEntry(createKeySnapshot(key, liveRecords));
}

/**
 * Returns the entry that a client sees for a key, or null if the key has neither a value nor a conflict.
 *
 * @throws NodeHealingError if the store has lost one of the key's values
 */
export function toReadEntry({ view, version }: KeySnapshot): ReadEntry | null {
  if (view === null) return null;

  const { winner } = view;
  // This leaves out the tombstones of expired values, which no client has written.
  const siblings = listCompetingRecords(view.siblings);
  assertValueIsIntact(winner);
  siblings.forEach(assertValueIsIntact);

  if (siblings.length === 0) {
    // A tombstone without siblings leaves nothing to show.
    if (winner.value === null) return null;
    const cachedEntry = entryCache.get(winner);
    if (cachedEntry !== undefined) return cachedEntry;
  }

  const { key, value, expiresAt, id, dot, stamp } = winner;
  const entry: ReadEntry = {
    key,
    value,
    // A deleted key has no version. If it is shown because of its siblings, the id of the tombstone is used.
    version: version ?? id,
    author: dot.author,
    timestamp: stamp.wallMs,
    siblings: siblings.map(toRecordSummary),
    ...(expiresAt === undefined ? undefined : { expiresAt }),
  };
  if (siblings.length === 0) entryCache.set(winner, entry);
  return entry;
}

/** Throws a `NodeHealingError` if the store has lost the value of this record. */
export function assertValueIsIntact(record: SignedRecord): void {
  if (isBodyAvailable(record)) return;

  const quotedKey = JSON.stringify(record.key.slice(0, MAX_KEY_CHARS_IN_ERROR));
  throw new NodeHealingError(
    `The value of the key ${quotedKey} is damaged in this node’s store, and the node is waiting to fetch a ` +
      'copy from another member',
  );
}
