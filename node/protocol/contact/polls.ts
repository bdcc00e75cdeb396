/**
 * Schedules the HTTP polls by which this node checks a peer's health and learns the Merkle root of its state. At most
 * one poll per peer is in flight. How a peer is polled depends on whether it is a neighbour, a peer that this node
 * monitors closely:
 *
 * - A neighbour that P2P gossip reaches gets an occasional keep-alive poll, which keeps HTTP ready for a failover.
 * - A neighbour that gossip does not reach is "served by HTTP", and gets long polls. The peer delays its response to a
 *   long poll until its root changes or a time limit passes.
 * - A non-neighbour is polled rarely.
 */
import type { Digest, NodeId } from '../ids.ts';
import { addJitter, type Step } from '../step.ts';
import type { FailureDetector } from './detector.ts';
import {
  MAX_POLL_RETRY_DOUBLINGS,
  INTERVALS_AFTER_OWN_POLL,
  RETRY_JITTER,
  NON_NEIGHBOUR_JITTER,
  KEEP_ALIVE_JITTER,
  type ContactOptions,
} from './options.ts';
import type { PeerTable } from './peers.ts';
import { MAX_RING_NEIGHBOURS } from './neighbours.ts';
import type { Reachability } from './reachability.ts';
import type { NeighbourSelector } from './neighbour-selector.ts';

export interface PollSchedulerDependencies {
  /** The current step of the protocol core. It provides the time, sets timers and collects the effects to perform. */
  readonly step: Step;
  readonly rng: () => number;
  readonly peers: PeerTable;
  readonly detector: FailureDetector;
  readonly neighbourSelector: NeighbourSelector;
  readonly reachability: Reachability;
  /** Returns the Merkle root of this node's state. */
  readonly getRoot: () => Digest;
  /** Returns the time that is currently added to the pause between two long polls. */
  readonly getExtraLongPollPauseMs: () => number;
}

/** Sends the HTTP polls, and sets the timer for each peer's next poll. */
export class PollScheduler {
  readonly #dependencies: PollSchedulerDependencies;
  readonly #options: ContactOptions;

  constructor(dependencies: PollSchedulerDependencies, options: ContactOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  cancelNextPoll(id: NodeId): void {
    this.#dependencies.step.setTimer(`poll:${id}`, null);
  }

  isPollInFlight(id: NodeId): boolean {
    const peer = this.#dependencies.peers.get(id);
    return peer !== undefined && peer.pollSentAt !== null;
  }

  /** Polls the peer now. If `allowLongPoll` is false, the peer must respond at once even if its root is unchanged. */
  sendPoll(id: NodeId, { allowLongPoll = true } = {}): void {
    const { step, peers, detector, getRoot } = this.#dependencies;
    const peer = peers.get(id);
    // mutation point: may-poll
    if (peer === undefined || !peers.isUp(id, 'http')) return;

    peer.pollSentAt = step.now;
    peer.keepAlivePollDueAt = null;

    // `waitMs` is how long the peer may delay its response. An extra pause between long polls shortens it by the same
    // amount, so that a silent peer is still detected in the usual time.
    const isLongPoll = allowLongPoll && this.#qualifiesForLongPoll(id);
    const waitMs = isLongPoll
      ? this.#options.longPollWaitMs - this.#dependencies.getExtraLongPollPauseMs()
      : 0;

    step.setTimer(`poll:${id}`, null);
    detector.recordPollSent(id, waitMs);
    step.addEffect({ type: 'poll', peer: id, root: getRoot(), waitMs });
  }

  /** Schedules the next poll after the poll in flight has succeeded or failed. */
  handlePollEnded(id: NodeId): void {
    const { peers, detector } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;
    peer.pollSentAt = null;

    // Two peers take turns with keep-alive polls. After its own poll, a node waits longer so that the peer polls next.
    const failureCount = detector.getFailureCount(id, 'http');
    const isPeersTurn = failureCount === 0 && this.#getsOnlyKeepAlivePolls(id);
    this.scheduleNextPoll(id, failureCount, isPeersTurn ? INTERVALS_AFTER_OWN_POLL : 1);
  }

  /** Postpones the next keep-alive poll, because any HTTP request or response from the peer serves the same purpose. */
  handleHttpMessage(id: NodeId): void {
    if (!this.isPollInFlight(id) && this.#getsOnlyKeepAlivePolls(id)) this.scheduleNextPoll(id);
  }

  /**
   * Sets the timer for the peer's next poll.
   *
   * @param failureCount The number of consecutive polls of this peer that have failed.
   * @param intervalFactor Multiplies the interval. It is ignored for a neighbour that is served by HTTP.
   */
  scheduleNextPoll(id: NodeId, failureCount = 0, intervalFactor = 1): void {
    const { step, rng, peers, detector, reachability, neighbourSelector } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined) return;
    peer.keepAlivePollDueAt = null;

    // In a large cluster, this node contacts some members only temporarily. They get no regular polls.
    if (neighbourSelector.isTemporaryContact(id)) {
      step.setTimer(`poll:${id}`, null);
      return;
    }

    let pollDelayMs: number;
    if (!detector.isNeighbour(id)) {
      pollDelayMs = addJitter(intervalFactor * this.nonNeighbourPollIntervalMs, NON_NEIGHBOUR_JITTER, rng);
    } else if (reachability.isServedByHttp(id)) {
      pollDelayMs = failureCount === 0 ? this.#getLongPollPauseMs() : this.#pickRetryDelayMs(failureCount);
    } else {
      pollDelayMs = addJitter(intervalFactor * this.#options.keepAlivePollMs, KEEP_ALIVE_JITTER, rng);
      peer.keepAlivePollDueAt = step.now + pollDelayMs;
    }
    step.setTimer(`poll:${id}`, pollDelayMs);
  }

  /** Polls the peer again if the poll in flight has had no result for so long that it must have been lost. */
  resendIfLost(id: NodeId): void {
    const { step, peers } = this.#dependencies;
    const peer = peers.get(id);
    if (peer === undefined || peer.pollSentAt === null) return;

    const { longPollWaitMs, lostPollTimeoutMs } = this.#options;
    const isLost = step.now - peer.pollSentAt > longPollWaitMs + lostPollTimeoutMs;
    if (!isLost) return;

    peer.pollSentAt = null;
    this.sendPoll(id);
  }

  /**
   * Lets keep-alive polls share one wake-up of the node. If any such poll is due before the next heartbeat, this method
   * sends it now, together with the polls that are due shortly afterwards.
   */
  sendUpcomingKeepAlivePolls(timeUntilHeartbeatMs: number): void {
    const { step, peers } = this.#dependencies;
    const isPollDueWithin = (id: NodeId, durationMs: number): boolean => {
      const dueAt = peers.get(id)?.keepAlivePollDueAt ?? Infinity;
      return dueAt - step.now <= durationMs;
    };

    const httpPeers = [...peers.listIds()].filter((id) => peers.isUp(id, 'http'));
    const isAnyPollDue = httpPeers.some((id) => isPollDueWithin(id, timeUntilHeartbeatMs));
    if (!isAnyPollDue) return;

    // A poll may be sent early by the full range of its jitter. The factor 2 covers both directions of the jitter.
    const jitterRangeMs = 2 * KEEP_ALIVE_JITTER * INTERVALS_AFTER_OWN_POLL * this.#options.keepAlivePollMs;
    for (const id of httpPeers) {
      if (isPollDueWithin(id, timeUntilHeartbeatMs + jitterRangeMs)) this.sendPoll(id);
    }
  }

  /**
   * The interval between two polls of one non-neighbour. It grows with the number of non-neighbours, so that their
   * total rate of polls is limited. The neighbours together are polled `neighbourPollRatio` times as often as the
   * non-neighbours together.
   */
  get nonNeighbourPollIntervalMs(): number {
    const { keepAlivePollMs, neighbourPollRatio } = this.#options;
    const { nonNeighbourCount } = this.#dependencies.neighbourSelector;
    const intervalFactor = (neighbourPollRatio * nonNeighbourCount) / MAX_RING_NEIGHBOURS;
    return keepAlivePollMs * Math.max(1, intervalFactor);
  }

  /** A peer that has been silent gets no long poll, because this node must quickly learn whether it responds at all. */
  #qualifiesForLongPoll(id: NodeId): boolean {
    const { step, detector, reachability } = this.#dependencies;
    const { state, lastSeenAt } = detector.getLinkHealth(id, 'http');
    const hasRespondedRecently =
      lastSeenAt !== null && step.now - lastSeenAt < 2 * this.#options.longPollWaitMs;
    return hasRespondedRecently && state === 'alive' && reachability.isServedByHttp(id);
  }

  /** Returns whether the peer has an HTTP link that is not needed for data, because gossip reaches the peer. */
  #getsOnlyKeepAlivePolls(id: NodeId): boolean {
    const { peers, detector, reachability } = this.#dependencies;
    return (
      peers.isUp(id, 'http') &&
      detector.getLinkHealth(id, 'p2p').state === 'alive' &&
      !reachability.isServedByHttp(id)
    );
  }

  #getLongPollPauseMs(): number {
    const { longPollPauseMs, maxPollRetryDelayMs } = this.#options;
    const pauseMs = longPollPauseMs + this.#dependencies.getExtraLongPollPauseMs();
    return Math.min(this.#dependencies.step.scaleByLoad(pauseMs), maxPollRetryDelayMs);
  }

  /** Computes an exponential backoff with jitter. */
  #pickRetryDelayMs(failureCount: number): number {
    const { minPollRetryDelayMs, maxPollRetryDelayMs } = this.#options;
    const doublingCount = Math.min(failureCount - 1, MAX_POLL_RETRY_DOUBLINGS);
    const backoffMs = Math.min(minPollRetryDelayMs * 2 ** doublingCount, maxPollRetryDelayMs);
    return addJitter(backoffMs, RETRY_JITTER, this.#dependencies.rng);
  }
}
