/**
 * The asker's half of anti-entropy: tries the strategies, cheapest first, until both roots are equal or it is clear
 * why not. One session with one peer over one lung; the state may change meanwhile.
 *
 *     delta ──▶ what the version vectors say, both ways, page by page (a snapshot, where that is most of the state)
 *       │ nothing moved, roots still differ: vectors do not explain it
 *     descent ▶ the Merkle tries, then a transfer
 *
 * Under steady writes the delta always moves something, so a full comparison descends regardless.
 *
 * A session may end with roots that differ: the caller compares them.
 */
import { always, sometimes } from '../assertions.ts';
import type { LungName, SyncStrategy } from '../events.ts';
import type { Digest, NodeId } from '../ids.ts';
import type { Dot, SignedRecord } from '../state/record.ts';
import type { Replica } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { Delta, type Exchanged, type Share } from './delta.ts';
import { Descent } from './descent.ts';
import type { TransferLimits } from './transfer-limits.ts';
import { ThroughputWindow } from './throughput-window.ts';
import { LEARNT_MAX, SUBTREE_BYTES, type SessionOptions } from './options.ts';
import type { SyncReply, SyncRequest } from './messages.ts';
import type { Comparison } from './stability.ts';
import { Transfers } from './transfers.ts';

/** What is known of the peer before the first question. */
export interface SessionStart {
  readonly peer: NodeId;
  readonly lung: LungName;
  /** ms, monotonic */
  readonly at: number;
  /** both roots at that moment; the peer's as it last said */
  readonly roots: { readonly local: Digest; readonly remote: Digest };
  readonly exchanged: Exchanged;
  readonly limits: TransferLimits;
  readonly share: Share;
  /** the last session moved nothing between the same two roots */
  readonly isStuck: boolean;
  /** A full comparison is due (full-comparison.ts). It skips the delta if gossip is bringing those records. */
  readonly full?: 'at_once' | 'after_delta';
  /** Whether either side is collecting many tombstones now (mass-collection.ts). Default: never. */
  readonly isMassCollecting?: () => boolean;
}

const NO_DOTS = new VersionVector();

/** A strategy taken, and why. */
interface Step {
  readonly strategy: SyncStrategy;
  readonly reason: string;
}

/** One run of anti-entropy. Send what `next` returns, and pass the reply to `onReply`. */
export class Session {
  readonly start: SessionStart;
  readonly transfers: Transfers;
  readonly throughput: ThroughputWindow;
  /** the records that were new here, if they are few */
  readonly learnt: SignedRecord[] = [];
  readonly #options: SessionOptions;
  readonly #delta: Delta;
  #descent: Descent | null = null;
  #step: Step = { strategy: 'equal', reason: 'roots_equal' };
  readonly #steps: Step[] = [];
  /** questions under way: one, and one asked ahead */
  #asked = 0;
  /** records of the page under way that were merged already */
  #arrived = 0;
  #learnt = 0;
  /** our last serial when the session began */
  #serial = 0;
  /** set when a descent has ended, and its transfers have left nothing out */
  comparison: Comparison | null = null;
  /** the peer cannot ask us, so one more question must show it that the roots have become equal */
  mustTellRoot = false;
  roundTrips = 0;
  /** when part of an answer last arrived, ms monotonic; null: nothing yet */
  heardAt: number | null = null;
  /** the peer's root as of its last reply */
  peerRoot: Digest | null = null;

  constructor(start: SessionStart, options: SessionOptions) {
    this.start = start;
    this.#options = options;
    this.#delta = new Delta(options, start.exchanged, start.limits, start.share);
    this.transfers = new Transfers(options, start.limits);
    this.throughput = new ThroughputWindow(start.share.vector);
  }

  /** The last strategy taken. */
  get strategy(): SyncStrategy {
    return this.#step.strategy;
  }

  get isAsking(): boolean {
    return this.#asked > 0;
  }

  /** A second answer is awaited besides the one being processed. */
  get isAhead(): boolean {
    return this.#asked > 1;
  }

  /** Dots of records that the question under way carries, so that nobody sends them twice. */
  onTheirWay(replica: Replica): VersionVector {
    return this.#delta.onTheirWay(replica);
  }

  /** Dots that the peer is bringing; null while we do not know what it has. */
  get coming(): VersionVector | null {
    return this.#descent === null ? this.#delta.coming : NO_DOTS;
  }

  /** Whether this session left records to other sessions, so that the roots may still differ. */
  hasLeft(replica: Replica): boolean {
    return this.#delta.hasLeft(replica);
  }

  /** The peer lacks many records, and this session did not push them. */
  get isLeftToPeer(): boolean {
    return this.#delta.isLeftToPeer;
  }

  /** The session reached a limit, so the peer may have records that it has not listed. */
  get isCutShort(): boolean {
    return this.roundTrips >= this.#options.roundTripsMax || this.#descent?.isCutShort === true;
  }

  /** Records that came. */
  get pulled(): number {
    return this.#delta.pulled + this.transfers.pulled;
  }

  /** Records that were sent. */
  get pushed(): number {
    return this.#delta.pushed + this.transfers.pushed;
  }

  /** A record was refused here. It may have replaced one that the peer no longer lists, so nothing is dropped. */
  markGap(): void {
    this.transfers.hasGaps = true;
    this.transfers.hasRefused = true;
    this.#delta.hasGaps = true;
  }

  /** Records that this session leaves out are wanted again, so they must not count as pulled when it ends. */
  markWantedAgain(): void {
    this.#delta.hasGaps = true;
  }

  /** Notes records that were new here. @param now ms, monotonic */
  learn(records: readonly SignedRecord[], now: number): void {
    this.throughput.add(records, now);
    this.#learnt += records.length;
    if (this.#learnt <= LEARNT_MAX) this.learnt.push(...records);
    else this.learnt.length = 0;
  }

  /** This many records of a page were merged before `onReply` gets the rest. */
  countArrived(count: number): void {
    this.#arrived += count;
    this.#delta.countArrived(count);
  }

  /** Strategies taken since the last call. */
  drainSteps(): readonly Step[] {
    return this.#steps.splice(0);
  }

  /** @returns the next question, or null when nothing is left to ask */
  next(replica: Replica): SyncRequest | null {
    if (this.roundTrips >= this.#options.roundTripsMax) return null;
    if (this.peerRoot === replica.root()) {
      if (!this.mustTellRoot) return null;
      this.mustTellRoot = false;
      this.#descend('telling_root');
    }
    const request = this.#nextRequest(replica);
    if (request !== null) this.#asked += 1;
    return request;
  }

  /**
   * Asks for the next page while the current one is being verified.
   *
   * @param after where the current page ends
   * @returns null if such a request is already pending, or if a different request must come next
   */
  nextAhead(after: Dot, replica: Replica): SyncRequest | null {
    const isPaging = this.#asked === 1 && this.#descent === null;
    if (!isPaging || this.roundTrips + 2 > this.#options.roundTripsMax) return null;
    const request = this.#delta.nextAhead(after, replica);
    if (request !== null) this.#asked += 1;
    return request;
  }

  /** The request for the next page failed. It is repeated after the current page. */
  forgetAhead(): void {
    always(this.isAhead, 'only a request that was sent ahead is forgotten');
    this.#asked -= 1;
  }

  /**
   * Takes the reply to the last question. Records in it must have been merged by the caller.
   * @returns why the session must end, or null to go on with `next`
   */
  onReply(reply: SyncReply, replica: Replica): string | null {
    if (this.#asked === 0) return 'unasked_reply';
    this.#asked -= 1;
    this.roundTrips += 1;
    always(this.#asked <= 1, 'a session asks at most one page ahead');
    always(this.roundTrips <= this.#options.roundTripsMax, 'a session has a limited number of round trips');
    if (reply.type === 'refused') return `refused_${reply.reason}`;
    this.peerRoot = reply.root;
    if (this.transfers.isAsking) return this.transfers.onReply(reply);
    if (this.#descent !== null) return this.#descent.onReply(reply, replica);
    if (reply.type === 'missing' && this.#step.strategy === 'delta') {
      const came = reply.records.length + this.#arrived;
      const lacking = came + reply.left;
      const own = replica.recordCount() - came;
      if (lacking > Math.max(this.#options.snapshotMin, own)) this.#choose('snapshot', 'far_behind');
    }
    return this.#delta.onReply(reply);
  }

  #nextRequest(replica: Replica): SyncRequest | null {
    if (this.#step.strategy === 'equal') this.#begin(replica);
    if (this.#descent === null) {
      const question = this.#delta.next(replica);
      if (question !== null) return question;
      if (this.start.isMassCollecting?.() === true) return null;
      // If the peer states no vector, a delta pushes nothing, and does not show what the peer has (stability.ts).
      const isFull = this.start.full !== undefined || this.start.exchanged.seen === null;
      if (this.#delta.isExhausted(replica)) this.#descend('vectors_do_not_explain');
      else if (isFull && !this.hasLeft(replica)) this.#descend('full_comparison');
      // Records moved and the roots still differ: most likely both sides wrote meanwhile.
      else return null;
    }
    const question = this.#descent?.next(replica) ?? this.transfers.next(replica);
    const { hasGaps, missed } = this.transfers;
    if (question === null && !hasGaps) this.comparison = { serial: this.#serial, missed };
    return question;
  }

  #begin(replica: Replica): void {
    this.#serial = replica.lastSerial;
    if (this.#delta.isComplete(replica) && this.start.isMassCollecting?.() !== true)
      this.#descend('vectors_settled');
    else if (this.#delta.isTooLong(replica)) this.#descend('vector_too_long');
    else if (this.start.full === 'at_once') this.#descend('full_comparison');
    else this.#choose('delta', 'roots_unlike');
  }

  #descend(reason: string): void {
    this.#choose('descent', reason);
    const fitting = Math.ceil(this.start.limits.pull / SUBTREE_BYTES);
    this.#descent = new Descent(this.transfers, Math.min(this.#options.subtreesMax, fitting));
  }

  #choose(strategy: SyncStrategy, reason: string): void {
    this.#step = { strategy, reason };
    sometimes(strategy === 'snapshot', 'a node fetches a snapshot');
    sometimes(
      reason === 'vectors_do_not_explain',
      'a descent of the tries finds what version vectors do not show',
    );
    sometimes(reason === 'full_comparison', 'a routine comparison descends the tries');
    this.#steps.push(this.#step);
  }
}
