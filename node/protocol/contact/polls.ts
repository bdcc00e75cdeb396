/**
 * HTTP polls: one under way per member. A member that gossip reaches is polled now and then, to keep the lung warm. Any
 * other member gets long polls, which it holds until its root changes.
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
  readonly root: () => Digest;
  /** added to the gap between two polls of a member that gossip does not reach, in ms */
  readonly delayMs: () => number;
}

/** Schedules the HTTP polls, one at a time per member. */
export class Polls {
  readonly #modules: PollsModules;
  readonly #options: ContactOptions;

  constructor(modules: PollsModules, options: ContactOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  /** Cancels the next poll. */
  forget(id: NodeId): void {
    this.#modules.step.setTimer(`poll:${id}`, null);
  }

  isUnderWay(id: NodeId): boolean {
    return (this.#modules.peers.get(id)?.polledAt ?? null) !== null;
  }

  /** @param mayHold false: the member answers at once, whatever its root is */
  poll(id: NodeId, mayHold = true): void {
    const { step, peers, detector, reach, root } = this.#modules;
    const peer = this.#modules.peers.get(id);
    // mutation point: may-poll
    if (peer === undefined || !peers.isUp(id, 'http')) return;
    peer.polledAt = step.now;
    peer.warmAt = null;
    const { eagerWaitMs } = this.#options;
    const { state, heardAt } = detector.health(id, 'http');
    // A member that was silent lately must answer at once: we need to know whether it answers at all.
    const isFresh = heardAt !== null && step.now - heardAt < 2 * eagerWaitMs;
    const isHeld = mayHold && isFresh && state === 'alive' && reach.isAssisted(id);
    // The gap plus the hold take no longer than usual, so silence is noticed just as fast.
    const waitMs = isHeld ? eagerWaitMs - this.#modules.delayMs() : 0;
    step.setTimer(`poll:${id}`, null);
    detector.asked(id, waitMs);
    step.output({ type: 'poll', peer: id, root: root(), waitMs });
  }

  /** The poll under way was answered, or failed: the next one is planned. */
  ended(id: NodeId): void {
    const peer = this.#modules.peers.get(id);
    if (peer === undefined) return;
    peer.polledAt = null;
    const failures = this.#modules.detector.failures(id, 'http');
    this.plan(id, failures, failures === 0 && this.#isOnlyWarm(id) ? OTHERS_TURN : 1);
  }

  /** This member asked or answered over HTTP, which counts as a poll. */
  heard(id: NodeId): void {
    if (!this.isUnderWay(id) && this.#isOnlyWarm(id)) this.plan(id);
  }

  /**
   * @param failures polls of this member that failed in a row
   * @param turns how many times the usual interval to wait, where HTTP is only kept warm
   */
  plan(id: NodeId, failures = 0, turns = 1): void {
    const { step, rng, detector, reach, watch } = this.#modules;
    const peer = this.#modules.peers.get(id);
    if (peer === undefined) return;
    const { warmPollMs, eagerGapMs, retryMinMs, retryMaxMs } = this.#options;
    let delayMs: number;
    peer.warmAt = null;
    if (watch.isGuest(id)) return step.setTimer(`poll:${id}`, null);
    if (!detector.isWatched(id)) delayMs = jitter(turns * this.nonNeighbourPollMs, NON_NEIGHBOUR_JITTER, rng);
    else if (!reach.isAssisted(id)) {
      delayMs = jitter(turns * warmPollMs, WARM_JITTER, rng);
      peer.warmAt = step.now + delayMs;
    } else if (failures === 0) {
      delayMs = Math.min(step.scaledMs(eagerGapMs + this.#modules.delayMs()), retryMaxMs);
    } else {
      const retryMs = retryMinMs * 2 ** Math.min(failures - 1, DOUBLINGS_MAX);
      delayMs = jitter(Math.min(retryMs, retryMaxMs), RETRY_JITTER, rng);
    }
    step.setTimer(`poll:${id}`, delayMs);
  }

  /** Polls again if the driver has lost the poll under way. */
  replaceLost(id: NodeId): void {
    const peer = this.#modules.peers.get(id);
    const { eagerWaitMs, pollLostMs } = this.#options;
    const isLost = this.#modules.step.now - (peer?.polledAt ?? Infinity) > eagerWaitMs + pollLostMs;
    if (peer === undefined || !isLost) return;
    peer.polledAt = null;
    this.poll(id);
  }

  /**
   * If a warm poll is due before the next heartbeat, sends it now, together with all others that are due within the
   * jitter range. So one wake-up serves them all.
   *
   * @param beatMs until the next heartbeat
   */
  pollTogether(beatMs: number): void {
    const { now } = this.#modules.step;
    const leftMs = (id: NodeId): number => (this.#modules.peers.get(id)?.warmAt ?? Infinity) - now;
    const linked = [...this.#modules.peers.ids()].filter((id) => this.#modules.peers.isUp(id, 'http'));
    if (!linked.some((id) => leftMs(id) <= beatMs)) return;
    const spreadMs = 2 * WARM_JITTER * OTHERS_TURN * this.#options.warmPollMs;
    for (const id of linked) if (leftMs(id) <= beatMs + spreadMs) this.poll(id);
  }

  /** Gossip reaches this member, and it has an HTTP link. */
  #isOnlyWarm(id: NodeId): boolean {
    const { peers, detector, reach } = this.#modules;
    return peers.isUp(id, 'http') && detector.health(id, 'p2p').state === 'alive' && !reach.isAssisted(id);
  }

  /** Non-neighbours are polled rarely enough that all of them together cost a quarter of what the neighbours cost. */
  get nonNeighbourPollMs(): number {
    const { warmPollMs, nonNeighbourPollShare } = this.#options;
    return (
      warmPollMs *
      Math.max(1, (nonNeighbourPollShare * this.#modules.watch.nonNeighbourCount) / NEIGHBOURS_MAX)
    );
  }
}
