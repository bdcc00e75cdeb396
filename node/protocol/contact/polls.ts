/**
 * Schedules the HTTP polls by which this node checks a peer's health and learns the Merkle root of its state. At most
 * one poll per peer is in flight. contact.ts uses this class.
 *
 * A peer that P2P gossip reaches gets an occasional keep-alive poll, which keeps HTTP ready for a failover. A neighbour
 * (a closely monitored peer) that gossip does not reach is "served by HTTP", and gets long polls. The peer delays its
 * response to a long poll until its root changes or a time limit passes.
 */
import type { Digest, NodeId } from '../ids.ts';
import { jitter, type Step } from '../step.ts';
import type { FailureDetector } from './detector.ts';
import {
  DOUBLINGS_MAX,
  OTHERS_TURN,
  RETRY_JITTER,
  NON_NEIGHBOUR_JITTER,
  WARM_JITTER,
  type ContactOptions,
} from './options.ts';
import type { Peers } from './peers.ts';
import { NEIGHBOURS_MAX } from './neighbours.ts';
import type { Reachability } from './reach.ts';
import type { NeighbourSelector } from './neighbour-selector.ts';

export interface PollsModules {
  readonly step: Step;
  readonly rng: () => number;
  readonly peers: Peers;
  readonly detector: FailureDetector;
  readonly watch: NeighbourSelector;
  readonly reach: Reachability;
  /** Returns the Merkle root of this node's state. */
  readonly root: () => Digest;
  /** Returns the time that is currently added to the pause between two long polls. */
  readonly delayMs: () => number;
}

/** Sends the HTTP polls, and sets the timer for each peer's next poll. */
export class Polls {
  readonly #dependencies: PollsModules;
  readonly #options: ContactOptions;

  constructor(dependencies: PollsModules, options: ContactOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  forget(id: NodeId): void {
    this.#dependencies.step.setTimer(`poll:${id}`, null);
  }

  isUnderWay(id: NodeId): boolean {
    const peer = this.#dependencies.peers.get(id);
    return peer !== undefined && peer.polledAt !== null;
  }

  /** Polls the peer now. If `allowLongPoll` is false, the peer must respond at once even if its root is unchanged. */
  poll(id: NodeId, { allowLongPoll = true } = {}): void {
    const { step, peers, detector, root } = this.#dependencies;
    const peer = peers.get(id);
    // mutation point: may-poll
    if (peer === undefined || !peers.isUp(id, 'http')) return;

    peer.polledAt = step.now;
    peer.warmAt = null;

    // The wait is shortened by the extra pause between long polls, so that silence is detected just as fast.
    const isLongPoll = allowLongPoll && this.#qualifiesForLongPoll(id);
    const waitMs = isLongPoll ? this.#options.eagerWaitMs - this.#dependencies.delayMs() : 0;

    step.setTimer(`poll:${id}`, null);
    detector.asked(id, waitMs);
    step.output({ type: 'poll', peer: id, root: root(), waitMs });
  }

  /** Schedules the next poll after the poll in flight has succeeded or failed. */
  ended(id: NodeId): void {
    const { peers, detector } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;
    peer.polledAt = null;

    // Two peers take turns with keep-alive polls. After its own poll, a node waits longer so that the peer polls next.
    const failureCount = detector.failures(id, 'http');
    const isPeersTurn = failureCount === 0 && this.#getsOnlyKeepAlivePolls(id);
    this.plan(id, failureCount, isPeersTurn ? OTHERS_TURN : 1);
  }

  /** Postpones the next keep-alive poll, because any HTTP request or response from the peer serves the same purpose. */
  heard(id: NodeId): void {
    if (!this.isUnderWay(id) && this.#getsOnlyKeepAlivePolls(id)) this.plan(id);
  }

  /**
   * Sets the timer for the peer's next poll.
   *
   * @param failureCount The number of consecutive polls of this peer that have failed.
   * @param intervalFactor The factor by which the interval is lengthened, unless the peer is served by HTTP.
   */
  plan(id: NodeId, failureCount = 0, intervalFactor = 1): void {
    const { step, rng, peers, detector, reach, watch } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;
    peer.warmAt = null;

    // A member of a large cluster that is only briefly in contact is not polled again.
    if (watch.isGuest(id)) {
      step.setTimer(`poll:${id}`, null);
      return;
    }

    let pollDelayMs: number;
    if (!detector.isWatched(id)) {
      pollDelayMs = jitter(intervalFactor * this.nonNeighbourPollMs, NON_NEIGHBOUR_JITTER, rng);
    } else if (reach.isAssisted(id)) {
      pollDelayMs = failureCount === 0 ? this.#getLongPollPauseMs() : this.#pickRetryDelayMs(failureCount);
    } else {
      pollDelayMs = jitter(intervalFactor * this.#options.warmPollMs, WARM_JITTER, rng);
      peer.warmAt = step.now + pollDelayMs;
    }
    step.setTimer(`poll:${id}`, pollDelayMs);
  }

  /** Polls the peer again if the poll in flight has had no result for so long that it must have been lost. */
  replaceLost(id: NodeId): void {
    const { step, peers } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined || peer.polledAt === null) return;

    const { eagerWaitMs, pollLostMs } = this.#options;
    const isLost = step.now - peer.polledAt > eagerWaitMs + pollLostMs;
    if (!isLost) return;

    peer.polledAt = null;
    this.poll(id);
  }

  /**
   * If any keep-alive poll is due before the next heartbeat, sends that poll now. It also sends all other keep-alive
   * polls that are due within the range of the jitter, so that the node wakes up only once for all of them.
   */
  pollTogether(timeUntilHeartbeatMs: number): void {
    const { step, peers } = this.#dependencies;
    const isPollDueWithin = (id: NodeId, durationMs: number): boolean => {
      const dueAt = peers.get(id)?.warmAt ?? Infinity;
      return dueAt - step.now <= durationMs;
    };

    const httpPeers = [...peers.ids()].filter((id) => peers.isUp(id, 'http'));
    const isAnyPollDue = httpPeers.some((id) => isPollDueWithin(id, timeUntilHeartbeatMs));
    if (!isAnyPollDue) return;

    const jitterRangeMs = 2 * WARM_JITTER * OTHERS_TURN * this.#options.warmPollMs;
    for (const id of httpPeers) {
      if (isPollDueWithin(id, timeUntilHeartbeatMs + jitterRangeMs)) this.poll(id);
    }
  }

  /**
   * The interval between two polls of one non-neighbour. It grows with the number of non-neighbours, so that by default
   * all of them together cost a quarter of what the neighbours cost.
   */
  get nonNeighbourPollMs(): number {
    const { warmPollMs, nonNeighbourPollShare } = this.#options;
    const { nonNeighbourCount } = this.#dependencies.watch;
    const intervalFactor = (nonNeighbourPollShare * nonNeighbourCount) / NEIGHBOURS_MAX;
    return warmPollMs * Math.max(1, intervalFactor);
  }

  /** A peer that has been silent gets no long poll, because this node must quickly learn whether it responds at all. */
  #qualifiesForLongPoll(id: NodeId): boolean {
    const { step, detector, reach } = this.#dependencies;
    const { state, heardAt } = detector.health(id, 'http');
    const hasRespondedRecently = heardAt !== null && step.now - heardAt < 2 * this.#options.eagerWaitMs;
    return hasRespondedRecently && state === 'alive' && reach.isAssisted(id);
  }

  /** Returns whether the peer has an HTTP link that is not needed for data, because gossip reaches the peer. */
  #getsOnlyKeepAlivePolls(id: NodeId): boolean {
    const { peers, detector, reach } = this.#dependencies;
    return peers.isUp(id, 'http') && detector.health(id, 'p2p').state === 'alive' && !reach.isAssisted(id);
  }

  #getLongPollPauseMs(): number {
    const { eagerGapMs, retryMaxMs } = this.#options;
    const pauseMs = eagerGapMs + this.#dependencies.delayMs();
    return Math.min(this.#dependencies.step.scaledMs(pauseMs), retryMaxMs);
  }

  /** Computes an exponential backoff with jitter. */
  #pickRetryDelayMs(failureCount: number): number {
    const { retryMinMs, retryMaxMs } = this.#options;
    const doublingCount = Math.min(failureCount - 1, DOUBLINGS_MAX);
    const backoffMs = Math.min(retryMinMs * 2 ** doublingCount, retryMaxMs);
    return jitter(backoffMs, RETRY_JITTER, this.#dependencies.rng);
  }
}
