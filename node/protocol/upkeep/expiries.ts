/**
 * Removes values whose time-to-live (TTL) has passed (ADR 59). One node writes a tombstone (the record of a delete)
 * that replaces exactly the expired record. The tombstone is replicated like any other write, so the replicated state
 * never depends on a node's clock.
 *
 * The author of a value expires it on time. The other members take turns in the order of their ids, and usually find
 * that the value is already gone. If values are still overdue, each member picks among them at random, so that the
 * members share the backlog instead of all expiring the same values.
 */
import { always, sometimes } from '../assertions.ts';
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { WriteEntry } from '../state/write.ts';
import type { Step } from '../step.ts';
import {
  CLOCK_JUMP_THRESHOLD_MS,
  MAX_EXPIRIES_PER_TICK,
  EXPIRY_TURN_MS,
  MAX_EXPIRY_TURNS,
} from './options.ts';

export interface ExpiriesDependencies {
  /** The current step of the protocol. `step.wallMs` is the wall-clock time, and `step.now` is the monotonic time. */
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  readonly replica: Pick<Replica, 'deadlines' | 'expire'>;
  /**
   * Returns the median of the members' clocks in milliseconds since the epoch. Returns null if there are other members,
   * but none of them has reported its clock yet.
   */
  readonly getClusterTimeMs: () => number | null;
  /** Returns the other members that are online. */
  readonly listOnlineMembers: () => readonly NodeId[];
  /** Whether this node accepts writes, and the other members accept its records. */
  readonly canWrite: () => boolean;
}

/** Converts TTLs to expiry times, and writes the tombstones when those times have passed. */
export class Expiries {
  readonly #dependencies: ExpiriesDependencies;
  /**
   * Since when this node has been able to expire values, on the monotonic clock. Null if it is unable to, or if no
   * value has a TTL.
   */
  #activeSince: number | null = null;

  constructor(dependencies: ExpiriesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Returns the entries of a write with each TTL replaced by an expiry time. */
  applyTtls(entries: readonly WriteEntry[]): readonly WriteEntry[] {
    if (entries.every(({ ttlMs }) => ttlMs === undefined)) return entries;

    // The later of the two times is used, so that a local clock that is behind does not shorten the TTL.
    const { step, getClusterTimeMs } = this.#dependencies;
    const nowMs = Math.ceil(Math.max(step.wallMs, getClusterTimeMs() ?? 0));

    return entries.map(({ ttlMs, ...entry }) => {
      if (entry.value === null || ttlMs === undefined) return entry;
      return { ...entry, expiresAt: nowMs + ttlMs };
    });
  }

  /** Why this node currently does not expire values. Null if it does, or if no value has a TTL. */
  get suspensionReason(): string | null {
    const { step, getClusterTimeMs, canWrite, listOnlineMembers } = this.#dependencies;
    if (!this.#hasValuesWithTtl()) return null;
    if (!canWrite()) return 'this node cannot accept writes at the moment';

    const clusterTimeMs = getClusterTimeMs();
    if (clusterTimeMs === null)
      return 'no other member has confirmed this node’s time since the node started';

    const isAheadAndAlone =
      step.wallMs - clusterTimeMs > CLOCK_JUMP_THRESHOLD_MS && listOnlineMembers().length === 0;
    return isAheadAndAlone
      ? 'this node’s clock is ahead of the time that the other members last confirmed'
      : null;
  }

  /**
   * Writes tombstones for a limited number of expired values. Call this in every tick.
   *
   * @returns The new tombstones, which the caller must replicate like other writes.
   */
  expireDueValues(): readonly SignedRecord[] {
    const { step, replica, rng, getClusterTimeMs, canWrite } = this.#dependencies;
    const clusterTimeMs = this.#hasValuesWithTtl() && canWrite() ? getClusterTimeMs() : null;
    if (clusterTimeMs === null) {
      this.#activeSince = null;
      return [];
    }
    this.#activeSince ??= step.now;

    // The earlier of the two times is used, so that a local clock that is ahead does not expire values early.
    // mutation point: time-of-expiry
    const nowMs = Math.min(step.wallMs, clusterTimeMs);

    // A value of another author is expired only when it is overdue by this node's delay. The node also waits for that
    // delay after it becomes active. After a start, many values may be overdue, and all members would otherwise expire
    // all of them at once. With the cutoff -Infinity, no value is due.
    const turnDelayMs = this.#computeTurn() * EXPIRY_TURN_MS;
    const hasJustBecomeActive = step.now - this.#activeSince < turnDelayMs;
    const cutoffForOtherAuthorsMs = hasJustBecomeActive ? -Infinity : nowMs - turnDelayMs;

    // `deadlines` holds the expiry times, separately for this node's own values and for those of other authors.
    const { deadlines } = replica;
    const tombstones: SignedRecord[] = [];
    for (let attempt = 0; attempt < MAX_EXPIRIES_PER_TICK; attempt++) {
      const deadline =
        deadlines.own.popEarliestDue(nowMs) ?? deadlines.others.popRandomDue(cutoffForOtherAuthorsMs, rng);
      if (deadline === null) break;
      // `always` asserts an invariant. `sometimes` marks a rare case for the coverage report, and has no other effect.
      always(
        deadline.expiresAtMs <= step.wallMs && deadline.expiresAtMs <= clusterTimeMs,
        'no value expires before its time',
      );

      const tombstone = replica.expire(deadline, step.wallMs);
      sometimes(
        tombstone !== null && tombstone.context.some(({ author }) => author !== this.#dependencies.self),
        'a node expires the value of another member',
      );
      if (tombstone !== null) tombstones.push(tombstone);
    }
    return tombstones;
  }

  #hasValuesWithTtl(): boolean {
    const { deadlines } = this.#dependencies.replica;
    return deadlines.own.count + deadlines.others.count > 0;
  }

  /** Returns this node's position, counted from 1, among the online members sorted by id. */
  #computeTurn(): number {
    const { self, listOnlineMembers } = this.#dependencies;
    const earlierMembers = listOnlineMembers().filter((id) => id < self);
    return Math.min(MAX_EXPIRY_TURNS, 1 + earlierMembers.length);
  }
}
