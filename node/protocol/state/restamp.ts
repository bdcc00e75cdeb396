/**
 * New stamps for own records that were written while the clock was far ahead. Their real write time is unknown, but it
 * is not before that of the records stored earlier. Each gets the lowest stamp consistent with that, so that a current,
 * concurrent write wins.
 */
import type { NodeId } from '../ids.ts';
import { observe, STAMP_ZERO, tick, type Stamp } from './clock.ts';
import { expiryStampAfter, isExpiry } from './expiry.ts';
import { RESTAMP_BYTES_MAX } from './knobs.ts';
import { isWhole } from './memory/bodies.ts';
import type { RecordStore } from './memory/record-store.ts';
import { contextOf } from './merge.ts';
import type { Dot, SignedRecord } from './record.ts';
import type { StoredRecord } from './write.ts';

interface Unread {
  readonly slot: number;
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
  for (const { slot, dot, stamp, read } of records.heads())
    if (dot.author === self && isAhead(stamp)) ahead.push({ slot, read });
  const first = readOldest(ahead, max);
  const before = first.at(-1)?.slot ?? 0;
  const credible: { readonly slot: number; readonly stamp: Stamp }[] = [];
  for (const head of records.heads()) if (head.slot < before && !isAhead(head.stamp)) credible.push(head);
  const stamps = leastStamps(first, credible, wallMs);
  return first.map(({ record }, i) => {
    const stamp = stamps[i] ?? STAMP_ZERO;
    return { record, stamp: isExpiry(record) ? expiryStampAfter(stamp) : stamp };
  });
}

/**
 * What the record replaced stays replaced, also for a peer that never accepted it. An expiry keeps its context as it
 * is.
 */
export function contextAgain(record: SignedRecord, live: readonly SignedRecord[]): readonly Dot[] {
  return isExpiry(record)
    ? record.context
    : contextOf([...live.filter(({ id }) => id !== record.id), record]);
}

function readOldest(unread: readonly Unread[], max: number): readonly StoredRecord[] {
  const oldest: StoredRecord[] = [];
  let bytes = 0;
  for (const { slot, read } of unread.toSorted((a, b) => a.slot - b.slot)) {
    if (oldest.length >= max || bytes >= RESTAMP_BYTES_MAX) break;
    const record = read();
    if (isWhole(record)) oldest.push({ slot, record });
    bytes += record.bytes.length;
  }
  return oldest;
}

/**
 * For each record the least stamp that it can have had: above the stamps that were stored before it, and above the
 * start of the process that wrote it, which follows from its sequence.
 *
 * @param written in the order of their slots
 * @param credible slots and stamps of other records that are not ahead, in any order
 * @param wallMs ms since the epoch
 */
function leastStamps(
  written: readonly StoredRecord[],
  credible: readonly { readonly slot: number; readonly stamp: Stamp }[],
  wallMs: number,
): readonly Stamp[] {
  const earlier = credible.toSorted((a, b) => a.slot - b.slot);
  let greatest = STAMP_ZERO;
  let at = 0;
  return written.map(({ slot, record }) => {
    for (let next = earlier[at]; next !== undefined && next.slot < slot; next = earlier[at]) {
      greatest = observe(greatest, next.stamp, 0);
      at += 1;
    }
    const startedMs = Math.floor(record.dot.sequence / 1_000);
    return tick(observe(greatest, STAMP_ZERO, startedMs <= wallMs ? startedMs : 0), 0);
  });
}
