/**
 * Every record that was ever on a disk, and which of them must live: the oracle of P1 and P5. It is deliberately simple
 * and shares no code with the merge that it judges.
 *
 * A record lives until another one covers it: one whose context has the record's dot and whose stamp is greater. Three
 * kinds of record need not live: those that only a replaced disk had, those whose dot was signed twice, and those with
 * a future stamp.
 */
import type { RecordId } from '../node/protocol/ids.ts';
import { ANYBODY } from '../node/protocol/state/context.ts';
import { isExpiry } from '../node/protocol/state/expiry.ts';
import type { SignedRecord } from '../node/protocol/state/record.ts';

export interface Logged {
  readonly record: SignedRecord;
  /** hosts that have had it on disk, and have not lost it in a restore */
  readonly hosts: Set<number>;
  /** every disk that had it was restored from an older backup */
  isWiped: boolean;
  /** any other reason why it need not live, or null */
  excuse: 'signed-twice' | 'from-the-future' | null;
}

/** Every record that was written in a run, as an oracle for the checks. */
export class RecordLog {
  readonly #byId = new Map<RecordId, Logged>();
  readonly #byKey = new Map<string, Logged[]>();
  readonly #byDot = new Map<string, Logged>();

  get keys(): Iterable<string> {
    return this.#byKey.keys();
  }

  of(key: string): readonly Logged[] {
    return this.#byKey.get(key) ?? [];
  }

  find(id: RecordId): Logged | null {
    return this.#byId.get(id) ?? null;
  }

  /**
   * Notes that a record is on a host's disk.
   *
   * @param trueMs the true time, ms since the epoch
   * @returns an earlier record with the same dot, unless it was wiped. This includes the same record with another
   *   signature.
   */
  add(record: SignedRecord, host: number, trueMs: number): SignedRecord | null {
    const known = this.#byId.get(record.id);
    if (known !== undefined) {
      known.hosts.add(host);
      known.isWiped = false;
      return Buffer.compare(known.record.bytes, record.bytes) === 0 ? null : known.record;
    }
    const excuse = record.stamp.wallMs > trueMs + FUTURE_MS ? 'from-the-future' : null;
    const logged: Logged = { record, hosts: new Set([host]), isWiped: false, excuse };
    this.#byId.set(record.id, logged);
    const ofKey = this.#byKey.get(record.key);
    if (ofKey === undefined) this.#byKey.set(record.key, [logged]);
    else ofKey.push(logged);
    const dot = `${record.dot.author} ${record.dot.sequence}`;
    const other = this.#byDot.get(dot);
    this.#byDot.set(dot, logged);
    // A dot that nobody has any more may be used again.
    if (other === undefined || other.isWiped) return null;
    return other.record;
  }

  /** Notes a restore. Records that only this host had and that the backup lacks are lost, which is not a violation. */
  wipe(host: number, kept: ReadonlySet<RecordId>): void {
    for (const [id, logged] of this.#byId) {
      if (kept.has(id) || !logged.hosts.delete(host)) continue;
      if (logged.hosts.size === 0) logged.isWiped = true;
    }
  }

  excuse(id: RecordId, excuse: Logged['excuse']): void {
    const logged = this.#byId.get(id);
    if (logged !== undefined) logged.excuse = excuse;
  }

  /** Whether a record that was not wiped covers it, or its author rewrote it to correct its stamp. */
  isCovered(record: SignedRecord): boolean {
    return this.of(record.key).some(
      ({ record: other, isWiped }) =>
        !isWiped && other.id !== record.id && (covers(other, record) || isWrittenAnew(record, other)),
    );
  }

  /**
   * Records of this key that must live on every node; tombstones among them may be collected if the key has no live
   * value. The tombstone of an expiry may be collected beside a value too, so it is left out (ADR 59).
   */
  expected(key: string): readonly SignedRecord[] {
    return this.of(key)
      .filter((logged) => mustLive(logged) && !isExpiry(logged.record) && !this.isCovered(logged.record))
      .map(({ record }) => record);
  }
}

/** A stamp this far ahead of true time may be refused by some hosts and accepted by those with fast clocks, in ms. */
const FUTURE_MS = 40_000;

/** Whether it must live somewhere until it is covered. */
export function mustLive({ isWiped, excuse }: Logged): boolean {
  return !isWiped && excuse === null;
}

/** Whether `by` replaces `record`. */
export function covers(by: SignedRecord, record: SignedRecord): boolean {
  return compareStamps(by, record) > 0 && knows(by, record);
}

/**
 * An author rewrites a record that has a wrong stamp, with the old one in its context. In that case an earlier stamp
 * replaces a later one.
 */
export function isWrittenAnew(record: SignedRecord, by: SignedRecord): boolean {
  return by.dot.author === record.dot.author && by.value === record.value && knows(by, record);
}

export function knows(by: SignedRecord, record: SignedRecord): boolean {
  return by.context.some(({ author, sequence, after = 0 }) =>
    author === ANYBODY
      ? sequence >= record.stamp.wallMs
      : author === record.dot.author && after < record.dot.sequence && sequence >= record.dot.sequence,
  );
}

/** The greater record wins: by stamp, then author, then id. The tombstone of an expiry loses against all others. */
export function compareShown(a: SignedRecord, b: SignedRecord): number {
  const byExpiry = Number(isExpiry(b)) - Number(isExpiry(a));
  return (
    byExpiry || compareStamps(a, b) || compareTexts(a.dot.author, b.dot.author) || compareTexts(a.id, b.id)
  );
}

function compareStamps(a: SignedRecord, b: SignedRecord): number {
  return a.stamp.wallMs - b.stamp.wallMs || a.stamp.counter - b.stamp.counter;
}

function compareTexts(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
