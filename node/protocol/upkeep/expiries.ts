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
import { CLOCK_JUMP_MS, EXPIRED_MAX, EXPIRY_TURN_MS, EXPIRY_TURNS_MAX } from './options.ts';

export interface ExpiriesModules {
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  readonly replica: Pick<Replica, 'deadlines' | 'expire'>;
  /**
   * Returns the median of the members' clocks in milliseconds since the epoch. Returns null if there are other members,
   * but none of them has reported its clock yet.
   */
  readonly agreedMs: () => number | null;
  /** Returns the other members that are online. */
  readonly heard: () => readonly NodeId[];
  /** Whether this node accepts writes, and the other members accept its records. */
  readonly mayWrite: () => boolean;
}

/** Converts TTLs to expiry times, and writes the tombstones when those times have passed. */
export class Expiries {
  readonly #dependencies: ExpiriesModules;
  /**
   * Since when this node has been able to expire values, on the monotonic clock. Null if it is unable to, or if no
   * value has a TTL.
   */
  #activeSince: number | null = null;

  constructor(dependencies: ExpiriesModules) {
    this.#dependencies = dependencies;
  }

  /** Returns the entries of a write with each TTL replaced by an expiry time. */
  dated(entries: readonly WriteEntry[]): readonly WriteEntry[] {
    if (entries.every(({ ttlMs }) => ttlMs === undefined)) return entries;

    // The later of the two times is used, so that a local clock that is behind does not shorten the TTL.
    const { step, agreedMs } = this.#dependencies;
    const nowMs = Math.ceil(Math.max(step.wallMs, agreedMs() ?? 0));

    return entries.map(({ ttlMs, ...entry }) => {
      if (entry.value === null || ttlMs === undefined) return entry;
      return { ...entry, expiresAt: nowMs + ttlMs };
    });
  }

  /** Why this node currently does not expire values. Null if it does, or if no value has a TTL. */
  get suspension(): string | null {
    const { step, agreedMs, mayWrite, heard } = this.#dependencies;
    if (!this.#hasValuesWithTtl()) return null;
    if (!mayWrite()) return 'this node cannot accept writes at the moment';

    const clusterTimeMs = agreedMs();
    if (clusterTimeMs === null)
      return 'no other member has confirmed this node’s time since the node started';

    const isAheadAndAlone = step.wallMs - clusterTimeMs > CLOCK_JUMP_MS && heard().length === 0;
    return isAheadAndAlone
      ? 'this node’s clock is ahead of the time that the other members last confirmed'
      : null;
  }

  /**
   * Writes tombstones for a limited number of expired values. Call this in every tick.
   *
   * @returns The new tombstones, which the caller must replicate like other writes.
   */
  end(): readonly SignedRecord[] {
    const { step, replica, rng, agreedMs, mayWrite } = this.#dependencies;
    const clusterTimeMs = this.#hasValuesWithTtl() && mayWrite() ? agreedMs() : null;
    if (clusterTimeMs === null) {
      this.#activeSince = null;
      return [];
    }
    this.#activeSince ??= step.now;

    // The earlier of the two times is used, so that a local clock that is ahead does not expire values early.
    // mutation point: time-of-expiry
    const nowMs = Math.min(step.wallMs, clusterTimeMs);

    // This node also waits for its turn after it becomes active. After a start, many values may be overdue, and all
    // members would otherwise expire all of them at once.
    const turnDelayMs = this.#computeTurn() * EXPIRY_TURN_MS;
    const hasJustBecomeActive = step.now - this.#activeSince < turnDelayMs;
    const cutoffForOtherAuthorsMs = hasJustBecomeActive ? -Infinity : nowMs - turnDelayMs;

    const { deadlines } = replica;
    const tombstones: SignedRecord[] = [];
    for (let attempt = 0; attempt < EXPIRED_MAX; attempt++) {
      const deadline =
        deadlines.own.popDue(nowMs) ?? deadlines.others.popAnyDue(cutoffForOtherAuthorsMs, rng);
      if (deadline === null) break;
      always(
        deadline.atMs <= step.wallMs && deadline.atMs <= clusterTimeMs,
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
    const { self, heard } = this.#dependencies;
    const earlierMembers = heard().filter((id) => id < self);
    return Math.min(EXPIRY_TURNS_MAX, 1 + earlierMembers.length);
  }
}
