/**
 * Finds the serial up to which a member has everything stored here. Tombstones are collected up to it (ADR 36).
 *
 * Equal roots show it at once. Under steady writes the roots are never equal, and version vectors show it in two steps.
 * First the member has seen all that this node had at some serial. Then this node has seen all that the member had by
 * then. Without the second step, a value that lost against a tombstone could arrive after the collection, and win.
 *
 * A vector with many holes is too long to send. Three full comparisons in a row then show the same. The first two are
 * the two steps. The third shows that the records which the second missed were replaced, not withheld.
 *
 * @see Baquero, Almeida, Shoker, "Pure Operation-Based Replicated Data Types", 2017: causal stability
 */
import { always, sometimes } from '../assertions.ts';
import type { RecordId } from '../ids.ts';
import type { Replica } from '../state/replica.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { Exchanged } from './delta.ts';
import { STABILITY_OVERDUE_MS } from './options.ts';

interface Mark {
  readonly serial: number;
  /** what this node had seen at that serial */
  readonly own: VersionVector;
  /** what the member had seen once it had `own`; null: it lacks some of that */
  theirs: VersionVector | null;
  /** since when it waits without a session, ms monotonic */
  since: number;
}

/** A full comparison in which neither side refused a record. */
export interface Comparison {
  /** our last serial when it began */
  readonly serial: number;
  /** records that the member listed but did not send */
  readonly missed: ReadonlySet<RecordId>;
}

/** Tracks how much of our store one member certainly has. */
export class Stability {
  #serial = 0;
  #mark: Mark | null = null;
  /** the last comparison, and the serial of the one before it (0: none) */
  #compared: (Comparison & { readonly serialBefore: number }) | null = null;

  /** 0: nothing is known */
  get serial(): number {
    return this.#serial;
  }

  /** Whether heartbeats are not enough: only a session covers holes, or brings a long vector. */
  isOverdue(now: number): boolean {
    return this.#mark !== null && now - this.#mark.since >= STABILITY_OVERDUE_MS;
  }

  /** A session with the member has ended, so the wait begins again. */
  onSessionEnd(now: number): void {
    if (this.#mark !== null) this.#mark.since = now;
  }

  /** @param comparison null: it left something out */
  onComparison(comparison: Comparison | null): void {
    const last = this.#compared;
    const follows =
      last !== null && comparison !== null && ![...last.missed].some((id) => comparison.missed.has(id));
    if (follows) this.#serial = Math.max(this.#serial, last.serialBefore);
    this.#compared = comparison && { ...comparison, serialBefore: follows ? last.serial : 0 };
  }

  /** The member has our root. */
  onEqualRoots(lastSerial: number): void {
    always(lastSerial >= this.#serial, 'no member is taken to have more than is stored here');
    this.#serial = lastSerial;
    this.#compared = null;
    this.#mark = null;
  }

  /** The member has another root. */
  onDifferentRoots(
    replica: Pick<Replica, 'lastSerial' | 'vector' | 'liveDots'>,
    exchanged: Exchanged,
    now: number,
  ): void {
    const { lastSerial, vector } = replica;
    const mark = (this.#mark ??= { serial: lastSerial, own: vector.clone(), theirs: null, since: now });
    if (exchanged.seen === null || exchanged.lackingThere(mark.own).count > 0) return;
    // `pushed` may date from before a restore, so it only counts for records that were replaced.
    const [lacked] = replica.liveDots(mark.own.without(exchanged.seen), null);
    if (lacked !== undefined) return;
    // A member that crashed or was restored may have lost records, and those never arrive.
    if (mark.theirs?.isWithin(exchanged.seen) !== true) mark.theirs = exchanged.seen.clone();
    if (exchanged.outstanding(mark.theirs, vector).size > 0) return;
    sometimes(true, 'tombstones become stable although the roots differ');
    this.#serial = Math.max(this.#serial, mark.serial);
    this.#mark = null;
  }
}
