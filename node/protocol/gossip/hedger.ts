/**
 * Decides when this node's gossiped writes are also sent to a member directly, which is called hedging. The direct copy
 * normally travels over HTTP, so a write does not wait for the failure detector when P2P fails silently. gossip.ts
 * sends the copies.
 *
 * Members respond to every numbered batch (see batch.ts). If a member's response takes clearly longer than usual, that
 * member gets the records that it has not confirmed. It also gets further records at once, until its next response
 * shows that gossip reaches it.
 *
 * A response is also late if the member is merely busy, and two limits keep that case cheap:
 * - Hedging begins with very few records. As in TCP's slow start, the limit grows whenever the member responds to a
 *   direct request. A busy member responds to the gossip first, and that ends the hedging.
 * - A budget stops hedges that keep turning out to be unnecessary (hedge-budget.ts).
 *
 * @see Dean, Barroso: The Tail at Scale, Communications of the ACM 56(2), 2013, "hedged requests"
 */
import { sometimes } from '../assertions.ts';
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import type { Step } from '../step.ts';
import { HedgeBudget } from './hedge-budget.ts';
import { LatencyEstimator } from './latency-estimator.ts';
import type { HedgeOptions } from './options.ts';

export interface HedgerDependencies {
  /** Provides the current time, and lengthens delays while this node is overloaded. */
  readonly step: Step;
  /** Returns whether gossip alone is expected to deliver this node's writes to the member. */
  readonly isServedByGossip: (id: NodeId) => boolean;
  /** Returns the round-trip time of the member's P2P link, or 0 if none has been measured. */
  readonly getRttMs: (id: NodeId) => number;
  /** Returns whether the cluster has so many writes that gossip pauses between its batches. */
  readonly isClusterBusy: () => boolean;
}

/** Records that must be sent to a member directly. */
export interface Hedge {
  readonly member: NodeId;
  readonly records: readonly SignedRecord[];
}

/** A published batch whose arrival one member has not confirmed. */
interface UnconfirmedBatch {
  /** The batch number, or null if members do not respond to this batch. */
  readonly number: number | null;
  /** When the batch was published, in ms on the monotonic clock. */
  readonly publishedAt: number;
  readonly recordCount: number;
  unhedgedRecords: readonly SignedRecord[];
}

/** The time from an overdue response until the member's next response to gossip. */
interface HedgingPeriod {
  hedgedCount: number;
  /** The upper limit of `hedgedCount`. */
  maxHedgedCount: number;
}

interface MemberState {
  readonly latency: LatencyEstimator;
  readonly budget: HedgeBudget;
  /** The oldest batch comes first. */
  unconfirmedBatches: UnconfirmedBatch[];
  /** This is null while the member responds in time. */
  hedging: HedgingPeriod | null;
}

/** Tracks which batches each member has confirmed, and how long that usually takes. */
export class Hedger {
  readonly #dependencies: HedgerDependencies;
  readonly #options: HedgeOptions;
  readonly #statesByMember = new Map<NodeId, MemberState>();

  constructor(dependencies: HedgerDependencies, options: HedgeOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * Starts to wait for the member's confirmation of a batch that is being published.
   *
   * @param batchNumber The number with which the member will respond, or null if the batch requests no response. The
   *   response to the next numbered batch then confirms this batch too.
   */
  trackBatch(member: NodeId, batchNumber: number | null, records: readonly SignedRecord[]): void {
    const { now } = this.#dependencies.step;
    const { budget, unconfirmedBatches } = this.#getOrCreateState(member);

    budget.addGossiped(records.length, now);
    unconfirmedBatches.push({
      number: batchNumber,
      publishedAt: now,
      recordCount: records.length,
      unhedgedRecords: records,
    });
    if (unconfirmedBatches.length > this.#options.maxUnconfirmedBatches) unconfirmedBatches.shift();
  }

  /**
   * Records that the member has responded to a batch. The response need not be verified, because a false response only
   * deprives its sender of copies.
   */
  handleResponse(member: NodeId, batchNumber: number): void {
    const { now } = this.#dependencies.step;
    const state = this.#statesByMember.get(member);
    if (state === undefined) return;
    state.hedging = null;

    const batches = state.unconfirmedBatches;
    const index = batches.findIndex((batch) => batch.number === batchNumber);
    const respondedBatch = batches[index];
    if (respondedBatch === undefined) return;
    state.latency.addSample(now - respondedBatch.publishedAt);

    // An earlier numbered batch stays unconfirmed, because its own response may be missing for a reason.
    const previousNumberedIndex = batches.slice(0, index).findLastIndex((batch) => batch.number !== null);
    const confirmedBatches = batches.splice(previousNumberedIndex + 1, index - previousNumberedIndex);
    for (const { recordCount, unhedgedRecords } of confirmedBatches)
      state.budget.addWasted(recordCount - unhedgedRecords.length, now);
  }

  /** Records that the member has responded to a direct request, which shows that hedges reach it. */
  handleDirectResponse(member: NodeId): void {
    const hedging = this.#statesByMember.get(member)?.hedging ?? null;
    if (hedging !== null) hedging.maxHedgedCount *= this.#options.growthFactor;
  }

  /** Returns the records that must be sent directly now. Each record is returned at most once for each member. */
  takeDueHedges(): readonly Hedge[] {
    const { step, isServedByGossip } = this.#dependencies;

    const hedges: Hedge[] = [];
    for (const [member, state] of this.#statesByMember) {
      if (state.unconfirmedBatches.length === 0) continue;

      // The failure detector has moved this member to HTTP, so the member gets its records without hedges.
      if (!isServedByGossip(member)) {
        state.unconfirmedBatches = [];
        state.hedging = null;
        continue;
      }

      if (this.#computeDueAt(member, state) <= step.now)
        state.hedging = { hedgedCount: 0, maxHedgedCount: this.#getFirstHedgeSize() };
      const { hedging, unconfirmedBatches } = state;
      if (hedging === null) continue;

      const records = takeUnhedgedRecords(unconfirmedBatches, hedging.maxHedgedCount - hedging.hedgedCount);
      hedging.hedgedCount += records.length;
      if (records.length > 0) hedges.push({ member, records });
    }
    return hedges;
  }

  /** The time until the next response is overdue, or Infinity if no hedge is pending. */
  get timeUntilDueMs(): number {
    let earliestDueAt = Infinity;
    for (const [member, state] of this.#statesByMember)
      earliestDueAt = Math.min(earliestDueAt, this.#computeDueAt(member, state));
    return Math.max(0, earliestDueAt - this.#dependencies.step.now);
  }

  forget(member: NodeId): void {
    this.#statesByMember.delete(member);
  }

  /** Returns how many records a member may get before it has responded to a hedge. */
  #getFirstHedgeSize(): number {
    // In a busy cluster most hedges are wasted, so the first hedge has a single record.
    return this.#dependencies.isClusterBusy() ? 1 : this.#options.quietFirstHedgeSize;
  }

  /** Returns when the member's oldest missing response is overdue, or Infinity if that would not begin the hedging. */
  #computeDueAt(member: NodeId, state: MemberState): number {
    const { step, getRttMs } = this.#dependencies;
    if (state.hedging !== null) return Infinity;

    const oldestBatch = state.unconfirmedBatches.find(
      (batch) => batch.number !== null && batch.unhedgedRecords.length > 0,
    );
    if (oldestBatch === undefined) return Infinity;

    const isBudgetExhausted = state.budget.isExhausted(step.now);
    // `sometimes` only marks a case that the tests should reach, for a coverage report.
    sometimes(isBudgetExhausted, 'the budget for hedges is exhausted');
    if (isBudgetExhausted) return Infinity;

    const { minMarginMs, initialMarginMs } = this.#options;
    const delayMs = state.latency.findLimitMs(minMarginMs) ?? getRttMs(member) + initialMarginMs;
    return oldestBatch.publishedAt + step.scaleByLoad(delayMs);
  }

  #getOrCreateState(member: NodeId): MemberState {
    const existingState = this.#statesByMember.get(member);
    if (existingState !== undefined) return existingState;

    const state: MemberState = {
      latency: new LatencyEstimator(),
      budget: new HedgeBudget(this.#options.budget),
      unconfirmedBatches: [],
      hedging: null,
    };
    this.#statesByMember.set(member, state);
    return state;
  }
}

/** Removes the oldest records that have not been hedged yet from the batches, and returns those records. */
function takeUnhedgedRecords(
  batches: readonly UnconfirmedBatch[],
  maxCount: number,
): readonly SignedRecord[] {
  let takenRecords: readonly SignedRecord[] = [];
  for (const batch of batches) {
    const count = Math.min(batch.unhedgedRecords.length, maxCount - takenRecords.length);
    if (count === 0) continue;

    takenRecords = takenRecords.concat(batch.unhedgedRecords.slice(0, count));
    batch.unhedgedRecords = batch.unhedgedRecords.slice(count);
  }
  return takenRecords;
}
