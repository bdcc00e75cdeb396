/**
 * Removes values whose time-to-live (TTL) has passed (see ADR 59 in docs/adr). To expire a value, one node writes a
 * tombstone, which is the record of a delete. The tombstone is replicated like any other write, so the nodes agree on
 * the state even if their clocks differ.
 *
 * Normally the author of a value expires it. In case the author fails to do so, the other members step in one after
 * another, in the order of their ids. They pick overdue values at random, so that they share a backlog instead of all
 * expiring the same values.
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
   * The monotonic time when this node became active, which means that it has values with a TTL and is able to expire
   * them. Null while it is not active.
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
      return 'no other member has confirmed this node’s clock since the node started';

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

    // This node expires another author's value only when the value is overdue by `turnDelayMs`. Right after becoming
    // active, it expires no such values for that long (the cutoff is -Infinity). Otherwise, after a restart of the
    // cluster, all members would expire the same overdue values at once.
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
      // A tombstone's `context` identifies the record that it replaces.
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
