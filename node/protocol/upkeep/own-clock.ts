/**
 * Decides whether this node's wall clock is good enough to timestamp writes. If it is not, the node refuses writes.
 * There are two conditions:
 *
 * - The clock agrees with the clocks of the peers (see `evaluateClock`). The peers then "confirm" the clock.
 * - The timestamps that the node issues are not far ahead of the clock.
 *
 * Timestamps come from a logical clock, which follows the wall clock but normally never goes back. If a fast wall clock
 * is corrected, the logical clock is left in the future. The node then resets the logical clock. It also rewrites its
 * own records that have future timestamps, so that new members accept them. The rewrite waits until the peers confirm
 * the clock, and until newer records for the same keys have had time to arrive.
 *
 * In a tie, exactly half of the known clocks are far ahead of this node's clock, so either half may be wrong. The node
 * still accepts writes, except those with a time-to-live. It does not repair future timestamps.
 *
 * If the wall clock jumps, the node cannot tell a mistake from a correction or a wake-up from sleep. Reports that peers
 * sent before the jump can therefore confirm the clock, but never count against it.
 */
import type { NodeId } from '../ids.ts';
import type { ClockReport } from '../read-view.ts';
import { isTooFarAhead } from '../state/clock.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import type { Step } from '../step.ts';
import { CLOCK_JUMP_THRESHOLD_MS, STALE_CLOCK_REPORT_WINDOW_MS, type UpkeepOptions } from './options.ts';

export interface OwnClockDependencies {
  /** Provides the current monotonic time (`now`) and wall-clock time (`wallMs`), and emits events. */
  readonly step: Step;
  /** This node's records, together with the logical clock that issues their timestamps. */
  readonly replica: Replica;
  /** Whether this node has met other members, even if they are offline now. */
  readonly hasMembers: () => boolean;
  /** The number of members, including this node. */
  readonly countMembers: () => number;
  /** Whether this peer's clock counts when the local clock is evaluated. */
  readonly canVote: (id: NodeId) => boolean;
  /** Whether this node accepts no writes, for a reason other than its clock. */
  readonly areWritesStopped: () => boolean;
}

/** Whether the median has included the clock of a peer and, if so, how many of the members agreed with it. */
export type ClockComparison = 'none' | 'minority' | 'majority';

/** A reading of a wall clock, in a form that stays valid as time passes. */
interface ClockReading {
  /** The wall clock minus the local monotonic clock. Adding the current monotonic time gives the current wall time. */
  readonly monotonicOffsetMs: number;
  readonly observedAt: number;
}

/**
 * Compares this node's clock with the clocks of its peers, and repairs future timestamps. Points in time are
 * milliseconds on the monotonic clock unless stated otherwise.
 */
export class OwnClock {
  readonly #dependencies: OwnClockDependencies;
  readonly #options: UpkeepOptions;
  readonly #maxSkewMs: number;
  readonly #peerClocks = new Map<NodeId, ClockReading>();
  #verdict: ClockVerdict = { isSane: true, offsetMs: 0 };
  /**
   * The offset is that of the local wall clock after its last jump, and `observedAt` is the time of the last check for
   * a jump. Null before the first check.
   */
  #localClock: ClockReading | null = null;
  /** Reports that arrived before this time may have been sent before the last jump. */
  #reportsReliableSince = -Infinity;
  /** The last median of all clocks minus the local monotonic clock, or null if no median has been computed yet. */
  #clusterTimeOffsetMs: number | null = null;
  /** The time at which the timestamps were first found ahead of an unconfirmed clock, or null if they are not ahead. */
  #timestampsAheadSince: number | null = null;
  /** When this node rewrites its own records that have future timestamps, or null if there are none. */
  #rewriteDueAt: number | null = null;
  #isTied = false;
  #comparison: ClockComparison = 'none';

  /** @param maxSkewMs How far clocks may differ. A node refuses a timestamp that is further ahead of its clock. */
  constructor(dependencies: OwnClockDependencies, options: UpkeepOptions, maxSkewMs: number) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#maxSkewMs = maxSkewMs;
  }

  forget(id: NodeId): void {
    this.#peerClocks.delete(id);
  }

  /** Stores the time that a peer has reported, in milliseconds since the epoch. */
  onPeerTime(id: NodeId, peerWallMs: number): void {
    const { now } = this.#dependencies.step;
    this.#detectJump();
    this.#peerClocks.set(id, { monotonicOffsetMs: peerWallMs - now, observedAt: now });
  }

  /** Whether the peer would accept the record's timestamp. Returns true if the peer has never reported its clock. */
  isAcceptedByPeer(id: NodeId, { stamp }: SignedRecord): boolean {
    const peerClock = this.#peerClocks.get(id);
    const peerWallMs =
      peerClock === undefined ? Infinity : peerClock.monotonicOffsetMs + this.#dependencies.step.now;
    return !isTooFarAhead(stamp, peerWallMs, this.#maxSkewMs);
  }

  /** Whether the peer's clock agrees with the local clock, or null if the peer has never reported its clock. */
  isInSyncWithPeer(id: NodeId): boolean | null {
    const peerClock = this.#peerClocks.get(id);
    if (peerClock === undefined) return null;
    return Math.abs(this.#computeOffsetFromLocalMs(peerClock)) <= this.#maxSkewMs;
  }

  /**
   * Returns the result of the comparison with the peers. If that result is good, but the timestamps are too far ahead
   * of the clock, the report describes that problem instead. `against` names what the clock was compared with.
   */
  getReport(): ClockReport {
    const timestampLeadMs = this.#getTimestampLeadMs();
    if (!this.#verdict.isSane || timestampLeadMs <= this.#maxSkewMs)
      return { ...this.#verdict, against: 'peers' };
    return { isSane: false, offsetMs: -timestampLeadMs, against: 'stamps' };
  }

  /**
   * Evaluates the local clock against the recent reports of the peers, and repairs future timestamps.
   *
   * @returns The records that this node has rewritten, which the caller must replicate like other writes.
   */
  evaluate(): readonly SignedRecord[] {
    const { step, hasMembers } = this.#dependencies;
    this.#detectJump();

    // Reports from before a jump count only if they help to confirm the clock.
    const { allOffsetsMs, offsetsSinceJumpMs } = this.#collectPeerOffsets();
    const isConfirmed = evaluateClock(allOffsetsMs, this.#maxSkewMs).isSane;
    const peerOffsetsMs = isConfirmed ? allOffsetsMs : offsetsSinceJumpMs;

    const aheadCount = peerOffsetsMs.filter((offsetMs) => offsetMs > this.#maxSkewMs).length;
    const clockCountIncludingLocal = peerOffsetsMs.length + 1;
    this.#isTied = 2 * aheadCount === clockCountIncludingLocal;

    // While no peer reports its clock, the last verdict stays in force, but the clock counts as unconfirmed.
    if (peerOffsetsMs.length === 0 && hasMembers()) return this.#repairTimestamps(false);

    this.#setVerdict(evaluateClock(peerOffsetsMs, this.#maxSkewMs));
    const medianWallMs = step.wallMs - this.#verdict.offsetMs;
    this.#clusterTimeOffsetMs = medianWallMs - step.now;
    if (peerOffsetsMs.length > 0 && !this.#isTied) this.#recordComparison(peerOffsetsMs);
    return this.#repairTimestamps(isConfirmed);
  }

  /** Whether exactly half of the known clocks, including the local clock, are far ahead of the local clock. */
  get isTied(): boolean {
    return this.#isTied;
  }

  /** The best comparison since this node's start. A tie does not count. */
  get comparison(): ClockComparison {
    return this.#comparison;
  }

  /**
   * Returns the median of all clocks, in milliseconds since the epoch. While no peer reports its clock, the last median
   * advances with the monotonic clock, so a jump of the local wall clock has no effect.
   *
   * @returns Null if there are other members, but none of them has reported its clock since this node started.
   */
  getClusterTimeMs(): number | null {
    if (this.#clusterTimeOffsetMs === null) return null;
    return this.#clusterTimeOffsetMs + this.#dependencies.step.now;
  }

  /**
   * Call this before a write. It calls `evaluate` at once if there is a tie or the timestamps are too far ahead,
   * because the local clock may have been set since the last periodic evaluation.
   *
   * @returns The records that this node has rewritten.
   */
  evaluateIfNeeded(): readonly SignedRecord[] {
    const mayHaveChanged = this.#isTied || this.#getTimestampLeadMs() > this.#maxSkewMs;
    return mayHaveChanged ? this.evaluate() : [];
  }

  #recordComparison(peerOffsetsMs: readonly number[]): void {
    if (this.#comparison === 'majority') return;

    const agreesWithMedian = (offsetMs: number): boolean =>
      Math.abs(offsetMs + this.#verdict.offsetMs) <= CLOCK_JUMP_THRESHOLD_MS;
    const agreeingCount = [0, ...peerOffsetsMs].filter(agreesWithMedian).length;
    this.#comparison = 2 * agreeingCount > this.#dependencies.countMembers() ? 'majority' : 'minority';
  }

  /** Returns how far each peer's clock is ahead of the local clock, for the peers that have reported recently. */
  #collectPeerOffsets(): { allOffsetsMs: number[]; offsetsSinceJumpMs: number[] } {
    const { step, canVote } = this.#dependencies;
    const allOffsetsMs: number[] = [];
    const offsetsSinceJumpMs: number[] = [];
    for (const [id, peerClock] of this.#peerClocks) {
      if (step.now - peerClock.observedAt >= this.#options.maxClockReportAgeMs) continue;
      // mutation point: clock-votes
      if (!canVote(id)) continue;

      const offsetMs = this.#computeOffsetFromLocalMs(peerClock);
      allOffsetsMs.push(offsetMs);
      if (peerClock.observedAt >= this.#reportsReliableSince) offsetsSinceJumpMs.push(offsetMs);
    }
    return { allOffsetsMs, offsetsSinceJumpMs };
  }

  #computeOffsetFromLocalMs(peerClock: ClockReading): number {
    const { now, wallMs } = this.#dependencies.step;
    const peerWallMs = peerClock.monotonicOffsetMs + now;
    return peerWallMs - wallMs;
  }

  /** Resets the verdict if the local wall clock has jumped since the last check. */
  #detectJump(): void {
    const { now, wallMs } = this.#dependencies.step;
    const currentOffsetMs = wallMs - now;
    const previous = this.#localClock ?? { monotonicOffsetMs: currentOffsetMs, observedAt: now };

    const hasOffsetChanged = Math.abs(currentOffsetMs - previous.monotonicOffsetMs) > CLOCK_JUMP_THRESHOLD_MS;
    // A long pause, such as a frozen process, counts as a jump too. It needs its own check, because both clocks keep
    // running and their offset stays the same.
    const hasPausedLong = now - previous.observedAt > this.#options.maxClockReportAgeMs;
    if (!hasOffsetChanged && !hasPausedLong) {
      this.#localClock = { monotonicOffsetMs: previous.monotonicOffsetMs, observedAt: now };
      return;
    }

    this.#localClock = { monotonicOffsetMs: currentOffsetMs, observedAt: now };
    this.#reportsReliableSince = now + STALE_CLOCK_REPORT_WINDOW_MS;
    this.#setVerdict({ isSane: true, offsetMs: 0 });
  }

  #setVerdict(verdict: ClockVerdict): void {
    if (verdict.isSane !== this.#verdict.isSane) this.#dependencies.step.emit({ type: 'clock', ...verdict });
    this.#verdict = verdict;
  }

  /**
   * Brings future timestamps back in line with the wall clock, as the comment at the top of this file describes.
   *
   * @param isClockConfirmed True if the peers confirm the local clock.
   * @returns The records that have been rewritten.
   */
  #repairTimestamps(isClockConfirmed: boolean): readonly SignedRecord[] {
    const { step, replica, areWritesStopped } = this.#dependencies;
    if (!this.#verdict.isSane || this.#isTied || areWritesStopped()) return [];

    this.#resetLogicalClockIfAhead(isClockConfirmed);

    const isRewriteDue = this.#rewriteDueAt !== null && step.now >= this.#rewriteDueAt;
    if (!isRewriteDue || !isClockConfirmed) return [];

    const rewrittenRecords = replica.correctTimestamps(
      step.wallMs,
      this.#options.maxTimestampRewritesPerTick,
    );
    if (rewrittenRecords.length === 0) this.#rewriteDueAt = null;
    return rewrittenRecords;
  }

  #resetLogicalClockIfAhead(isClockConfirmed: boolean): void {
    const { step, replica } = this.#dependencies;
    const { trustUnconfirmedClockAfterMs, timestampRewriteDelayMs } = this.#options;
    const leadMs = this.#getTimestampLeadMs();
    if (leadMs <= this.#maxSkewMs) {
      this.#timestampsAheadSince = null;
      return;
    }

    if (!isClockConfirmed) {
      this.#timestampsAheadSince ??= step.now;
      if (step.now - this.#timestampsAheadSince < trustUnconfirmedClockAfterMs) return;
    }

    const ownFutureRecordCount = replica.resetClock(step.wallMs);
    step.emit({ type: 'stamps', leadMs, own: ownFutureRecordCount });
    this.#timestampsAheadSince = null;
    if (ownFutureRecordCount > 0) this.#rewriteDueAt = step.now + timestampRewriteDelayMs;
  }

  /** Returns how far the logical clock, which issues the timestamps, is ahead of the wall clock. */
  #getTimestampLeadMs(): number {
    const { step, replica } = this.#dependencies;
    return replica.clockMs - step.wallMs;
  }
}

/** The message for a client whose write with a time-to-live is refused because of a tie. */
export const TIED_CLOCKS_MESSAGE =
  "half of the members' clocks are ahead of this node's, so a time-to-live could end too early";

/** Describes for an operator what is wrong with the clock. */
export function describeClockProblem({ offsetMs, against }: ClockReport): string {
  const seconds = Math.round(Math.abs(offsetMs) / 1_000);
  const direction = offsetMs < 0 ? 'behind' : 'ahead of';
  return against === 'peers'
    ? `this node's clock is ${seconds} s ${direction} its peers'`
    : `this node's clock is ${seconds} s behind the timestamps of its records, and the other members have not ` +
        'confirmed its time';
}

/** The result of comparing the local clock with the median of all clocks. */
export interface ClockVerdict {
  /** True if the local clock is close enough to the median. */
  readonly isSane: boolean;
  /** The local clock minus the median. */
  readonly offsetMs: number;
}

/**
 * Compares the local clock with the clocks of the peers. The median of all clocks, including the local clock, counts as
 * the true time. If fewer than half of the clocks are wrong, the median lies between two correct clocks.
 *
 * With an even number of clocks, the lower of the two middle values is used, so that the node that is ahead counts as
 * wrong. A fast clock does more harm than a slow one, because its writes win every conflict.
 *
 * @param peerOffsetsMs Each peer's clock minus the local clock.
 * @param maxSkewMs How far the local clock may be from the median.
 * @see Lamport and Melliar-Smith, 1985
 */
export function evaluateClock(peerOffsetsMs: readonly number[], maxSkewMs: number): ClockVerdict {
  // The local clock has the offset 0.
  const sortedOffsetsMs = [0, ...peerOffsetsMs].toSorted((a, b) => a - b);
  const lowerMiddleIndex = Math.floor((sortedOffsetsMs.length - 1) / 2);
  const medianMs = sortedOffsetsMs[lowerMiddleIndex] ?? 0;

  // The special case avoids a result of -0.
  const offsetMs = medianMs === 0 ? 0 : -medianMs;
  return { isSane: Math.abs(medianMs) <= maxSkewMs, offsetMs };
}
