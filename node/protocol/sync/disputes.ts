/**
 * Reports disputes, which arise when two nodes compare their states in a session of anti-entropy. In a dispute, a peer
 * claims that one of this node's values has been replaced, but this node has no signed record that proves the claim.
 * The node keeps such a value.
 *
 * Usually the proof is still in transit, and the dispute ends by itself. If the dispute lasts, an operator must
 * investigate. Either the peer is malicious, or this node was restored from a very old backup. In the second case, the
 * value was deleted long ago, and the cluster has discarded the record of the delete.
 */
import type { NodeId, RecordId } from '../ids.ts';
import type { Step } from '../step.ts';
import {
  DISPUTE_REPORT_DELAY_MS,
  MAX_DISPUTED_RECORDS,
  MAX_REPORTED_DISPUTE_KEYS,
  DISPUTE_REPORT_INTERVAL_MS,
} from './options.ts';

/** A record that a peer claims to have replaced. */
export interface DisputedRecord {
  readonly id: RecordId;
  readonly key: string;
}

/** Emits a `disputed` event if one peer keeps claiming without proof that a value has been replaced. */
export class Disputes {
  /** The current step of the protocol's state machine, which supplies the time and collects the events. */
  readonly #step: Step;
  /**
   * When each record was first disputed. While clients keep overwriting keys, every session disputes some records, so
   * only a dispute about the same record counts as lasting.
   */
  #disputedSince = new Map<RecordId, number>();
  #lastReportedAt = -Infinity;

  constructor(step: Step) {
    this.#step = step;
  }

  /** Replaces the tracked disputes with those that remain at the end of a session, and reports them if they last. */
  update(peer: NodeId, disputedRecords: readonly DisputedRecord[]): void {
    const { now } = this.#step;
    const previouslyDisputedSince = this.#disputedSince;

    // If there are too many disputes to track, the older disputes take precedence.
    const olderDisputes = disputedRecords.filter(({ id }) => previouslyDisputedSince.has(id));
    const newDisputes = disputedRecords.filter(({ id }) => !previouslyDisputedSince.has(id));
    const trackedDisputes = [...olderDisputes, ...newDisputes].slice(0, MAX_DISPUTED_RECORDS);
    this.#disputedSince = new Map(
      trackedDisputes.map(({ id }) => [id, previouslyDisputedSince.get(id) ?? now]),
    );

    const startTimes = [...this.#disputedSince.values()];
    const hasLastingDispute = startTimes.some((startedAt) => now - startedAt >= DISPUTE_REPORT_DELAY_MS);
    const wasRecentlyReported = now - this.#lastReportedAt < DISPUTE_REPORT_INTERVAL_MS;
    if (!hasLastingDispute || wasRecentlyReported) return;

    this.#lastReportedAt = now;
    const distinctKeys = new Set(trackedDisputes.map(({ key }) => key));
    const keys = [...distinctKeys].slice(0, MAX_REPORTED_DISPUTE_KEYS);
    this.#step.emit({ type: 'disputed', peer, records: disputedRecords.length, keys });
  }
}
