/**
 * Chooses new timestamps for the records that this node wrote while its clock was far ahead. Other members refuse such
 * records, so the replica (replica.ts) writes them again once the clock is correct.
 *
 * The true time of such a write is unknown, but the write happened after all records that were stored before it. A
 * record's serial number, which is its position in the store, gives this order. Each record gets the lowest timestamp
 * that is consistent with the order. In a conflict the greater timestamp wins, so the corrected record does not win
 * against a more recent write.
 */
import type { NodeId } from '../ids.ts';
import { findFirstIndex } from './binary-search.ts';
import { advanceClock, ZERO_TIMESTAMP, computeNextTimestamp, type Timestamp } from './clock.ts';
import { computeExpiryTimestamp, isExpiryTombstone } from './expiry.ts';
import { MAX_RESTAMP_BYTES } from './options.ts';
import { isBodyAvailable } from './memory/record-bodies.ts';
import type { RecordStore } from './memory/record-store.ts';
import type { SignedRecord } from './record.ts';
import type { StoredRecord } from './write.ts';

/** A stored record that is read only when it is needed, because its value may be on disk. */
interface LazyRecord {
  readonly serial: number;
  readonly read: () => SignedRecord;
}

/** A record that must be written again, with its new timestamp. */
interface TimestampCorrection {
  readonly record: SignedRecord;
  readonly timestamp: Timestamp;
}

/**
 * Converts a record's sequence number (`dot.sequence`) to a time. At each start, a node sets its sequence counter to
 * the current time in microseconds. A sequence number therefore reveals roughly when the writing process started.
 */
const SEQUENCES_PER_MS = 1_000;

/** The functions of clock.ts take the current time as their last argument. Passing 0 makes them ignore it. */
const IGNORE_WALL_CLOCK = 0;

/**
 * Selects the oldest of this node's records whose timestamps are too far ahead, and computes their new timestamps. The
 * selection ends at `maxRecords` records, or at about `MAX_RESTAMP_BYTES`. It leaves out records whose content can no
 * longer be read.
 *
 * @param wallMs The correct current time, in ms since the epoch.
 */
export function planTimestampCorrections(
  store: Pick<RecordStore, 'iterateSummaries'>,
  self: NodeId,
  isTooFarAhead: (timestamp: Timestamp) => boolean,
  { wallMs, maxRecords }: { readonly wallMs: number; readonly maxRecords: number },
): readonly TimestampCorrection[] {
  const candidates: LazyRecord[] = [];
  for (const { serial, dot, stamp: timestamp, read } of store.iterateSummaries()) {
    if (dot.author === self && isTooFarAhead(timestamp)) candidates.push({ serial, read });
  }

  const selectedRecords = readOldestRecords(candidates, maxRecords);
  if (selectedRecords.length === 0) return [];

  const precedingTimestamps = findPrecedingTimestamps(
    selectedRecords,
    store.iterateSummaries(),
    isTooFarAhead,
  );
  const earliestTimestamps = computeEarliestTimestamps(selectedRecords, precedingTimestamps, wallMs);
  return selectedRecords.map(({ record }, index) => {
    const earliestTimestamp = earliestTimestamps[index] ?? ZERO_TIMESTAMP;
    // An expiry tombstone deletes an expired value. A special form of timestamp identifies it, so the new timestamp
    // must have that form too.
    const timestamp = isExpiryTombstone(record)
      ? computeExpiryTimestamp(earliestTimestamp)
      : earliestTimestamp;
    return { record, timestamp };
  });
}

/** Reads the candidates in the order of their serial numbers, until one of the limits is reached. */
function readOldestRecords(candidates: readonly LazyRecord[], maxRecords: number): readonly StoredRecord[] {
  const records: StoredRecord[] = [];
  let totalBytes = 0;
  for (const { serial, read } of candidates.toSorted((a, b) => a.serial - b.serial)) {
    if (records.length >= maxRecords || totalBytes >= MAX_RESTAMP_BYTES) break;

    const record = read();
    if (isBodyAvailable(record)) records.push({ serial, record });
    totalBytes += record.bytes.length;
  }
  return records;
}

/**
 * For each selected record, finds the greatest timestamp among the records that were stored between the previous
 * selected record and this one. Timestamps that are too far ahead are ignored.
 *
 * @param selectedRecords Must be sorted by serial number.
 */
function findPrecedingTimestamps(
  selectedRecords: readonly StoredRecord[],
  allRecords: Iterable<{ readonly serial: number; readonly stamp: Timestamp }>,
  isTooFarAhead: (timestamp: Timestamp) => boolean,
): readonly Timestamp[] {
  const selectedSerials = selectedRecords.map(({ serial }) => serial);
  const greatestTimestamps = selectedRecords.map(() => ZERO_TIMESTAMP);

  for (const { serial, stamp: timestamp } of allRecords) {
    // Find the first selected record that was stored after this record.
    const isStoredLater = (index: number): boolean => (selectedSerials[index] ?? 0) > serial;
    const nextIndex = findFirstIndex(0, selectedSerials.length, isStoredLater);
    if (nextIndex >= selectedSerials.length || isTooFarAhead(timestamp)) continue;

    // `advanceClock` returns the greatest of its arguments.
    greatestTimestamps[nextIndex] = advanceClock(
      greatestTimestamps[nextIndex] ?? ZERO_TIMESTAMP,
      timestamp,
      IGNORE_WALL_CLOCK,
    );
  }
  return greatestTimestamps;
}

/**
 * Computes the earliest timestamp that each selected record can truly have had. It is after the timestamps of all
 * records that were stored earlier, and after the start of the process that wrote the record.
 *
 * @param selectedRecords Must be sorted by serial number.
 * @param precedingTimestamps The result of `findPrecedingTimestamps`.
 */
function computeEarliestTimestamps(
  selectedRecords: readonly StoredRecord[],
  precedingTimestamps: readonly Timestamp[],
  wallMs: number,
): readonly Timestamp[] {
  const earliestTimestamps: Timestamp[] = [];
  let greatestSoFar = ZERO_TIMESTAMP;

  for (const [index, { record }] of selectedRecords.entries()) {
    const precedingTimestamp = precedingTimestamps[index] ?? ZERO_TIMESTAMP;
    greatestSoFar = advanceClock(greatestSoFar, precedingTimestamp, IGNORE_WALL_CLOCK);

    // A start time in the future means that the clock was already wrong at the start, so that time is ignored.
    const processStartMs = Math.floor(record.dot.sequence / SEQUENCES_PER_MS);
    const credibleStartMs = processStartMs <= wallMs ? processStartMs : IGNORE_WALL_CLOCK;

    // The lower bound is the later of `greatestSoFar` and the start time. The record comes directly after it.
    const lowerBound = advanceClock(greatestSoFar, ZERO_TIMESTAMP, credibleStartMs);
    earliestTimestamps.push(computeNextTimestamp(lowerBound, IGNORE_WALL_CLOCK));
  }
  return earliestTimestamps;
}
