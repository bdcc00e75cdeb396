/**
 * New stamps for own records that were written while the clock was far ahead. Their real write time is unknown, but it
 * is not before that of the records stored earlier. Each gets the lowest stamp consistent with that, so that a current,
 * concurrent write wins.
 */
import type { NodeId } from '../ids.ts';
import { firstIndex } from './binary-search.ts';
import { observe, STAMP_ZERO, tick, type Stamp } from './clock.ts';
import { expiryStampAfter, isExpiry } from './expiry.ts';
import { RESTAMP_BYTES_MAX } from './options.ts';
import { isWhole } from './memory/bodies.ts';
import type { RecordStore } from './memory/record-store.ts';
import type { SignedRecord } from './record.ts';
import type { StoredRecord } from './write.ts';

interface Unread {
  readonly serial: number;
  readonly read: () => SignedRecord;
}

/**
 * The oldest own records whose stamps are ahead, each with its new stamp: at most `max`, and about `RESTAMP_BYTES_MAX`.
 * A record whose bytes are lost cannot be written again, so it is left out.
 */
export function toRestamp(
  records: Pick<RecordStore, 'heads'>,
  self: NodeId,
  isAhead: (stamp: Stamp) => boolean,
  { wallMs, max }: { readonly wallMs: number; readonly max: number },
): readonly { readonly record: SignedRecord; readonly stamp: Stamp }[] {
  const ahead: Unread[] = [];
  for (const { serial, dot, stamp, read } of records.heads())
    if (dot.author === self && isAhead(stamp)) ahead.push({ serial, read });
  const first = readOldest(ahead, max);
  if (first.length === 0) return [];
  const stamps = leastStamps(first, greatestBefore(first, records.heads(), isAhead), wallMs);
  return first.map(({ record }, i) => {
    const stamp = stamps[i] ?? STAMP_ZERO;
    return { record, stamp: isExpiry(record) ? expiryStampAfter(stamp) : stamp };
  });
}

function readOldest(unread: readonly Unread[], max: number): readonly StoredRecord[] {
  const oldest: StoredRecord[] = [];
  let bytes = 0;
  for (const { serial, read } of unread.toSorted((a, b) => a.serial - b.serial)) {
    if (oldest.length >= max || bytes >= RESTAMP_BYTES_MAX) break;
    const record = read();
    if (isWhole(record)) oldest.push({ serial, record });
    bytes += record.bytes.length;
  }
  return oldest;
}

/** For each record, the greatest credible stamp since the record before it. @param written sorted by serial */
function greatestBefore(
  written: readonly StoredRecord[],
  heads: Iterable<{ readonly serial: number; readonly stamp: Stamp }>,
  isAhead: (stamp: Stamp) => boolean,
): readonly Stamp[] {
  const serials = written.map(({ serial }) => serial);
  const greatest = written.map(() => STAMP_ZERO);
  for (const { serial, stamp } of heads) {
    const at = firstIndex(0, serials.length, (i) => (serials[i] ?? 0) > serial);
    if (at < serials.length && !isAhead(stamp)) greatest[at] = observe(greatest[at] ?? STAMP_ZERO, stamp, 0);
  }
  return greatest;
}

/**
 * For each record the least stamp that it can have had: above the stamps that were stored before it, and above the
 * start of the process that wrote it, which follows from its sequence.
 *
 * @param written in the order of their serials
 * @param earlier see `greatestBefore`
 * @param wallMs ms since the epoch
 */
function leastStamps(
  written: readonly StoredRecord[],
  earlier: readonly Stamp[],
  wallMs: number,
): readonly Stamp[] {
  let greatest = STAMP_ZERO;
  return written.map(({ record }, at) => {
    greatest = observe(greatest, earlier[at] ?? STAMP_ZERO, 0);
    const startedMs = Math.floor(record.dot.sequence / 1_000);
    return tick(observe(greatest, STAMP_ZERO, startedMs <= wallMs ? startedMs : 0), 0);
  });
}
