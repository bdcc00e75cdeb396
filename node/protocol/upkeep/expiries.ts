/**
 * Removes values whose time-to-live (TTL) has passed (see ADR 59 in docs/adr). To expire a value, one node writes a
 * tombstone, which is the record of a delete. The tombstone is replicated like any other write, so the nodes agree on
 * the state even if their clocks differ.
 *
 * Normally the author of a value expires it. In case the author fails to do so, the other members step in one after
 * another, in the order of their ids. They pick overdue values at random, so that they share a backlog instead of all
 * expiring the same values.
 *
 * Three clocks must agree that a value's time is over: the local wall clock, the median of the members' clocks, and
 * the monotonic clock, which measures how long the value has been on this node. The monotonic clock protects a sole
 * member, and a cluster whose clocks all jump together.
 *
 * A node that has not yet compared its clock with a majority accepts a TTL, but the expiry time is provisional. If a
 * comparison shows that the clock was behind, the node writes the value again with a later expiry time.
 */
import { always, sometimes } from '../assertions.ts';
import type { NodeId, RecordId } from '../ids.ts';
import { DeadlineHeap, type ClockReading, type Deadline } from '../state/deadline-heap.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { WriteEntry } from '../state/write.ts';
import type { Step } from '../step.ts';
import {
  CLOCK_JUMP_THRESHOLD_MS,
  EXPIRY_CORRECTION_WAIT_MS,
  MAX_EXPIRIES_PER_TICK,
  MAX_UNCORRECTED_LAG_MS,
  EXPIRY_TURN_MS,
  MAX_EXPIRY_TURNS,
} from './options.ts';
import type { ClockComparison } from './own-clock.ts';

export interface ExpiriesDependencies {
  /** The current step of the protocol. `step.wallMs` is the wall-clock time, and `step.now` is the monotonic time. */
  readonly step: Step;
  readonly self: NodeId;
  readonly rng: () => number;
  /** How far the wall clock is known to have jumped ahead before this node's start. */
  readonly clockJumpMs: number;
  readonly replica: Pick<Replica, 'deadlines' | 'expire' | 'findRecord' | 'postponeExpiry'>;
  /**
   * Returns the median of the members' clocks in milliseconds since the epoch. Returns null if there are other members,
   * but none of them has reported its clock yet.
   */
  readonly getClusterTimeMs: () => number | null;
  /** How well `getClusterTimeMs` has been confirmed since this node's start. */
  readonly getClockComparison: () => ClockComparison;
  /** Returns the other members that are online. */
  readonly listOnlineMembers: () => readonly NodeId[];
  /** Whether this node accepts writes, and the other members accept its records. */
  readonly canWrite: () => boolean;
  /** Like `canWrite`, but also true while this node's clock is wrong. */
  readonly canSign: () => boolean;
}

interface Correction {
  readonly id: RecordId;
  readonly delayMs: number;
}

/** A deadline that the wall clocks have passed too early. Its own `expiresAtMs` is a time on the monotonic clock. */
interface DeferredDeadline extends Deadline {
  readonly original: Deadline;
  readonly heap: DeadlineHeap;
}

/** Converts TTLs to expiry times, and writes the tombstones when those times have passed. */
export class Expiries {
  readonly #dependencies: ExpiriesDependencies;
  /**
   * The monotonic time when this node became active, which means that it has values with a TTL and is able to expire
   * them. Null while it is not active.
   */
  #activeSince: number | null = null;
  /** The time that had certainly come at this node's start. Null before the start. */
  #startReading: ClockReading | null = null;
  #lastReading: ClockReading | null = null;
  readonly #deferredDeadlines = new DeadlineHeap<DeferredDeadline>();
  /** The deadlines that come from a TTL and a clock that was not yet compared. They vanish with their records. */
  readonly #provisionalDeadlines = new WeakSet<Deadline>();
  /** The corrections that remain to be written, with the most urgent last. */
  #pendingCorrections: Correction[] = [];
  /** The cluster's time minus the monotonic time when the corrections were last planned. */
  #plannedOffsetMs = -Infinity;
  /** True once a majority has confirmed the cluster's time. No expiry time is provisional after that. */
  #isTimeConfirmed = false;
  /** This node's stored records up to this sequence number were on a majority before the start. */
  #confirmedSequence = 0;

  constructor(dependencies: ExpiriesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Call this once, after the store has been loaded. */
  start(confirmedSequence: number): void {
    this.#confirmedSequence = confirmedSequence;
    const { step, clockJumpMs } = this.#dependencies;
    this.#startReading = { wallMs: step.wallMs - clockJumpMs, monotonicMs: step.now };
  }

  /** Returns the time of the current step, or undefined before the start. */
  readClocks(): ClockReading | undefined {
    if (this.#startReading === null) return undefined;

    const wallMs = this.#getLatestTimeMs();
    const monotonicMs = this.#dependencies.step.now;
    if (this.#lastReading?.monotonicMs !== monotonicMs || this.#lastReading.wallMs !== wallMs)
      this.#lastReading = { wallMs, monotonicMs };
    return this.#lastReading;
  }

  /** Returns the entries of a write with each TTL replaced by an expiry time. */
  applyTtls(entries: readonly WriteEntry[]): readonly WriteEntry[] {
    if (entries.every(({ ttlMs }) => ttlMs === undefined)) return entries;

    const nowMs = this.#getLatestTimeMs();
    return entries.map(({ ttlMs, ...entry }) => {
      if (entry.value === null || ttlMs === undefined) return entry;
      return { ...entry, expiresAt: nowMs + ttlMs };
    });
  }

  /** Call this after a client's write, with its original entries and its new records. */
  onWritten(entries: readonly WriteEntry[], records: readonly SignedRecord[]): void {
    if (this.#isTimeConfirmed) return;

    const ttlByKey = new Map(entries.map(({ key, ttlMs }) => [key, ttlMs]));
    for (const { id, key } of records) {
      const deadline = this.#dependencies.replica.deadlines.own.find(id);
      if (deadline !== undefined && ttlByKey.get(key) !== undefined) this.#provisionalDeadlines.add(deadline);
    }
  }

  /**
   * Corrects a limited number of provisional expiry times. Call this in every tick, before `expireDueValues`.
   *
   * @returns The rewritten values, which the caller must replicate like other writes.
   */
  correctProvisionalExpiries(): readonly SignedRecord[] {
    const { step, replica, getClockComparison, getClusterTimeMs, canSign } = this.#dependencies;
    const comparison = getClockComparison();
    if (comparison === 'none' || !canSign()) return [];

    const offsetMs = (getClusterTimeMs() ?? 0) - step.now;
    if (!this.#isTimeConfirmed && offsetMs > this.#plannedOffsetMs + MAX_UNCORRECTED_LAG_MS) {
      this.#plannedOffsetMs = offsetMs;
      this.#pendingCorrections = this.#planCorrections(offsetMs);
    }
    this.#isTimeConfirmed = comparison === 'majority';

    return this.#pendingCorrections
      .splice(-MAX_EXPIRIES_PER_TICK)
      .flatMap(({ id, delayMs }) => replica.postponeExpiry(id, delayMs, step.wallMs) ?? []);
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
    this.#releaseDeferredDeadlines();
    const tombstones: SignedRecord[] = [];
    for (let attempt = 0; attempt < MAX_EXPIRIES_PER_TICK; attempt++) {
      const ownDeadline = deadlines.own.popEarliestDue(nowMs);
      const deadline = ownDeadline ?? deadlines.others.popRandomDue(cutoffForOtherAuthorsMs, rng);
      if (deadline === null) break;

      const heap = ownDeadline === null ? deadlines.others : deadlines.own;
      // mutation point: monotonic-expiry
      const dueAt = this.#computeMonotonicDueTime(deadline, ownDeadline === null ? turnDelayMs : null);
      sometimes(dueAt > step.now, 'the monotonic clock defers an expiry');
      if (dueAt > step.now) {
        this.#deferredDeadlines.add({ id: deadline.id, expiresAtMs: dueAt, original: deadline, heap });
        continue;
      }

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

  /** Returns the later of the local time and the cluster's, so that a clock that is behind does not shorten a TTL. */
  #getLatestTimeMs(): number {
    const { step, getClusterTimeMs } = this.#dependencies;
    return Math.ceil(Math.max(step.wallMs, getClusterTimeMs() ?? 0));
  }

  /**
   * Returns when the value may expire according to the monotonic clock.
   *
   * @param turnDelayMs How long this node waits for the value's author, or null if this node is the author.
   */
  #computeMonotonicDueTime({ id, expiresAtMs, arrival }: Deadline, turnDelayMs: number | null): number {
    const isOwnValue = turnDelayMs === null;
    if (isOwnValue && arrival !== undefined) return arrival.monotonicMs + expiresAtMs - arrival.wallMs;

    // Any other value may be older than a jump of the clocks. Its arrival is therefore dated by the time of this node's
    // start, which follows no jump. That time may be far behind, but no value arrives before it was written.
    const start = this.#startReading ?? { wallMs: Infinity, monotonicMs: 0 };
    const { wallMs, monotonicMs } = arrival ?? start;
    const earliestArrivalMs = Math.min(wallMs, start.wallMs + monotonicMs - start.monotonicMs);
    const writtenAtMs = this.#dependencies.replica.findRecord(id, 'stub')?.stamp.wallMs ?? 0;
    const remainingMs = expiresAtMs - Math.max(earliestArrivalMs, writtenAtMs);

    if (isOwnValue) return monotonicMs + remainingMs;
    return monotonicMs + Math.max(remainingMs + turnDelayMs, EXPIRY_CORRECTION_WAIT_MS);
  }

  /** Returns the deferred deadlines whose time has come to their heaps. */
  #releaseDeferredDeadlines(): void {
    const { step, replica } = this.#dependencies;
    for (let count = 0; count < MAX_EXPIRIES_PER_TICK; count++) {
      const deferred = this.#deferredDeadlines.popEarliestDue(step.now);
      if (deferred === null) return;
      if (replica.findRecord(deferred.id, 'stub') !== null) deferred.heap.add(deferred.original);
    }
  }

  /**
   * Lists the provisional deadlines that come from a clock that was behind, with the earliest deadline last.
   *
   * @param clusterOffsetMs The cluster's time minus the monotonic time.
   */
  #planCorrections(clusterOffsetMs: number): Correction[] {
    const { replica } = this.#dependencies;
    const deferredDeadlines = Array.from(this.#deferredDeadlines, ({ original }) => original);

    return [...replica.deadlines.own, ...deferredDeadlines]
      .flatMap((deadline) => {
        const delayMs = Math.ceil(this.#computeLagMs(deadline, clusterOffsetMs));
        return delayMs > MAX_UNCORRECTED_LAG_MS ? [{ ...deadline, delayMs }] : [];
      })
      .toSorted((a, b) => b.expiresAtMs - a.expiresAtMs);
  }

  /** Returns by how much a provisional expiry time is too early, or 0 if the expiry time is not provisional. */
  #computeLagMs(deadline: Deadline, clusterOffsetMs: number): number {
    const { self, replica } = this.#dependencies;
    const reading = deadline.arrival ?? this.#startReading;
    if (reading === null) return 0;

    const trueTimeMs = clusterOffsetMs + reading.monotonicMs;
    const lagMs = trueTimeMs - reading.wallMs;
    if (lagMs <= MAX_UNCORRECTED_LAG_MS) return 0;
    if (deadline.arrival !== undefined) return this.#provisionalDeadlines.has(deadline) ? lagMs : 0;

    // A stored value that has reached no majority is assumed to come from the same wrong clock as this node's start. If
    // that is not so, the value still gets no more than its whole lifetime from the start.
    const record = replica.findRecord(deadline.id, 'stub');
    const isUnconfirmed = record?.dot.author === self && record.dot.sequence > this.#confirmedSequence;
    return isUnconfirmed ? Math.min(lagMs, trueTimeMs - record.stamp.wallMs) : 0;
  }

  #hasValuesWithTtl(): boolean {
    const { deadlines } = this.#dependencies.replica;
    return deadlines.own.count + deadlines.others.count + this.#deferredDeadlines.count > 0;
  }

  /** Returns this node's position, counted from 1, among the online members sorted by id. */
  #computeTurn(): number {
    const { self, listOnlineMembers } = this.#dependencies;
    const earlierMembers = listOnlineMembers().filter((id) => id < self);
    return Math.min(MAX_EXPIRY_TURNS, 1 + earlierMembers.length);
  }
}
