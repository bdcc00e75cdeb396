/**
 * Finds the slot up to which a member has everything stored here. Tombstones are collected up to that slot (ADR 6).
 *
 * Equal roots show it at once. Under steady writes the roots are never equal, and version vectors show it in two steps.
 * First the member has seen all that this node had at some slot. Then this node has seen all that the member had by
 * then. Without the second step, a value that lost against a tombstone could arrive after the collection, and win.
 *
 * @see Baquero, Almeida, Shoker, "Pure Operation-Based Replicated Data Types", 2017: causal stability
 */
import type { Replica } from '../state/replica.ts';
import type { VersionVector } from '../state/version-vector.ts';
import type { Settled } from './delta.ts';
import { STABILITY_OVERDUE_MS } from './knobs.ts';

interface Mark {
  readonly slot: number;
  /** what this node had seen at that slot */
  readonly own: VersionVector;
  /** what the member had seen once it had `own`; null: it lacks some of that */
  theirs: VersionVector | null;
  /** since when it waits without a session, ms monotonic; null: not looked at yet */
  since: number | null;
}

export class Stability {
  #slot = 0;
  #mark: Mark | null = null;

  /** 0: nothing is known */
  get slot(): number {
    return this.#slot;
  }

  /** Whether heartbeats are not enough: only a session settles holes, or brings a long vector. */
  isOverdue(now: number): boolean {
    return this.#mark !== null && now - (this.#mark.since ??= now) >= STABILITY_OVERDUE_MS;
  }

  /** A session with the member has ended, so the wait begins again. */
  noteSession(): void {
    if (this.#mark !== null) this.#mark.since = null;
  }

  /** The member has our root. */
  hearEqual(lastSlot: number): void {
    this.#slot = lastSlot;
    this.#mark = null;
  }

  /** The member has another root. */
  hearUnlike({ lastSlot, vector }: Pick<Replica, 'lastSlot' | 'vector'>, settled: Settled): void {
    const mark = (this.#mark ??= { slot: lastSlot, own: vector.clone(), theirs: null, since: null });
    if (settled.seen === null || settled.lackingThere(mark.own).count > 0) return;
    // A member that crashed or was restored may have lost records, and those never arrive.
    if (mark.theirs?.isWithin(settled.seen) !== true) mark.theirs = settled.seen.clone();
    if (!mark.theirs.without(settled.pulled).isWithin(vector)) return;
    this.#slot = mark.slot;
    this.#mark = null;
  }
}
