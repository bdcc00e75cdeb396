/**
 * The failure detector. It marks each peer as `unknown`, `alive`, `suspect` or `dead`, depending on when the last
 * message from that peer arrived. It does so separately for each lung, which is one of the node's two transports: P2P
 * with its heartbeats, and HTTP with its polls.
 *
 * This is the only code that evaluates silence on a link. Its results decide which lung serves a peer
 * (reachability.ts), which connection is reset (contact.ts), and which member is reported as down in a large cluster
 * (members/suspicions.ts).
 *
 * The timeouts depend on the kind of peer. A neighbour sends every heartbeat to this node, whereas other peers send
 * heartbeats only occasionally. A peer is "served by HTTP" if P2P gossip does not reach it. Such a peer is polled
 * continuously with long polls, whereas other peers get only occasional keep-alive polls.
 *
 * Silence is measured on the scaled clock of local-health.ts, which runs slower while this node is overloaded. This
 * node's own slowness therefore never makes a peer suspect.
 *
 * @see Hayashibara et al. 2004 for accrual failure detectors, which are not needed with fixed heartbeat intervals
 */
import { always, sometimes } from '../assertions.ts';
import type { LinkState, LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { LocalHealth } from '../local-health.ts';
import {
  FAILURES_TO_DEAD,
  ROUND_TRIPS_FOR_AN_ANSWER,
  ROUND_TRIPS_KEPT,
  type ContactOptions,
  type DetectorOptions,
} from './options.ts';
import type { Link, Peer, Peers } from './peers.ts';

/** A change of a peer's health on one lung. */
export interface Transition {
  readonly peer: NodeId;
  readonly lung: LungName;
  readonly from: LinkState;
  readonly to: LinkState;
  readonly reason: string;
}

/** The health of one peer on one lung. */
export interface LinkHealth {
  readonly state: LinkState;
  /** When the last message arrived, in ms on the monotonic clock, or null if no message has ever arrived. */
  readonly heardAt: number | null;
  /** The latest round-trip time, or null if none has been measured. */
  readonly rttMs: number | null;
}

/** For each lung, how many ms longer than a neighbour a non-neighbour may be silent. */
export interface NonNeighbourGrace {
  readonly p2p: number;
  readonly http: number;
}

/** The detector's own options, together with the options that describe the expected heartbeats. */
type FailureDetectorOptions = DetectorOptions &
  Pick<ContactOptions, 'beatMs' | 'restBeatMs' | 'overdueBeats' | 'muteBeats'>;

const LUNGS = ['p2p', 'http'] as const;
const UNKNOWN_HEALTH: LinkHealth = { state: 'unknown', heardAt: null, rttMs: null };

/** Callers only need to know whether a lung reaches no peer, one peer or several peers. */
const MAX_REACHED_COUNT = 2;

/**
 * Decides whether each peer is alive, suspect or dead on each lung. The methods that record an event return the
 * resulting transition, or null if the health has not changed. The parameter `now` is in ms on the monotonic clock.
 */
export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  readonly #peers: Peers;
  readonly #localHealth: LocalHealth;
  /** For each lung, the number of peers for which `countsAsReached` is true. */
  readonly #reachedCounts: Record<LungName, number> = { p2p: 0, http: 0 };
  #createdLinkCount = 0;
  /** Whether any peer has ever been a non-neighbour. `#reachedCounts` may then include peers with old evidence. */
  #hasHadNonNeighbours = false;
  #nonNeighbourGraceMs: NonNeighbourGrace = { p2p: 0, http: 0 };

  /** @param peers The table of peers. Events about a peer that is not in this table are ignored. */
  constructor(peers: Peers, localHealth: LocalHealth, options: FailureDetectorOptions) {
    this.#localHealth = localHealth;
    this.#peers = peers;
    // mutation point: suspicion-time
    this.#options = options;
  }

  /**
   * Records that a message from this peer has arrived over this lung.
   *
   * @param rttMs The round-trip time, or null if none was measured.
   */
  heard(id: NodeId, lung: LungName, now: number, rttMs: number | null): Transition | null {
    const peer = this.#peers.get(id);
    if (peer === undefined) return null;

    const link = this.#getOrCreateLink(peer, lung);
    link.heardAt = now;
    link.heardScaledMs = this.#localHealth.scaledNow;
    link.failures = 0;
    link.dueScaledMs = null;

    if (rttMs !== null) {
      link.rttMs = rttMs;
      if (lung === 'http') link.recentRttMs = [...link.recentRttMs, rttMs].slice(-ROUND_TRIPS_KEPT);
    }

    return this.#setState(peer, lung, link, 'alive', 'heard');
  }

  /**
   * Records that an HTTP poll was sent to this peer, and sets a deadline for the response unless an earlier deadline is
   * pending. Any HTTP message from the peer counts as the response. A peer that is served by HTTP becomes suspect when
   * the deadline passes.
   *
   * @param longPollWaitMs How long the peer is allowed to delay its response.
   */
  asked(id: NodeId, longPollWaitMs: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    const link = this.#getOrCreateLink(peer, 'http');

    // A peer is polled as soon as its P2P link becomes suspect. The timeout equals the time from suspect to dead on
    // P2P, so a peer that is cut off on both lungs stops counting as reached on both at the same moment.
    const minTimeoutMs = this.#options.suspicionMs - this.#getP2pSuspectMs(peer);

    // A distant peer gets a multiple of its round-trip time, if that is longer. The shortest recent round trip is used,
    // because a longer round trip may have waited for a disk or for a lost packet.
    const shortestRttMs = link.recentRttMs.length === 0 ? 0 : Math.min(...link.recentRttMs);
    const timeoutMs = Math.max(minTimeoutMs, ROUND_TRIPS_FOR_AN_ANSWER * shortestRttMs);

    link.dueScaledMs ??= this.#localHealth.scaledNow + longPollWaitMs + timeoutMs;
  }

  /** Records a failed poll. A single failure proves little, but two consecutive failures make the link dead. */
  failed(id: NodeId, lung: LungName, reason: string): Transition | null {
    const peer = this.#peers.get(id);
    if (peer === undefined) return null;

    const link = this.#getOrCreateLink(peer, lung);
    link.failures += 1;
    if (link.failures < FAILURES_TO_DEAD) return null;
    return this.#setState(peer, lung, link, 'dead', reason);
  }

  /** Returns the number of polls that have failed since the last message from this peer on this lung. */
  failures(id: NodeId, lung: LungName): number {
    return this.#peers.get(id)?.links[lung]?.failures ?? 0;
  }

  /** Marks the link as dead, for example because its connection was closed, reset or aborted. */
  lost(id: NodeId, lung: LungName, reason: string): Transition | null {
    const peer = this.#peers.get(id);
    if (peer === undefined) return null;

    const link = peer.links[lung];
    if (link === null) return null;
    return this.#setState(peer, lung, link, 'dead', reason);
  }

  /**
   * Updates the state of all links according to their silence.
   *
   * @returns All transitions. Those of P2P come first, and the transitions of each lung begin with the oldest link.
   */
  sweep(): readonly Transition[] {
    return LUNGS.flatMap((lung) => this.#checkLungTimeouts(lung));
  }

  /** The real time until the next link becomes suspect or dead if no more messages arrive. It may be Infinity. */
  get nextDoubtMs(): number {
    let shortestScaledMs = Infinity;
    for (const peer of this.#peers.all()) {
      for (const lung of LUNGS) {
        const link = peer.links[lung];
        if (link === null || !isAliveOrSuspect(link)) continue;
        shortestScaledMs = Math.min(shortestScaledMs, this.#getScaledMsUntilTimeout(peer, lung, link));
      }
    }
    return shortestScaledMs * this.#localHealth.dilation;
  }

  /** Sets whether HTTP carries this peer's data. If it does, the peer's HTTP link has a short timeout. */
  setEager(id: NodeId, isServedByHttp: boolean): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isEager = isServedByHttp;
  }

  /** Sets whether this peer is a neighbour. The silence of a new neighbour is measured from now on. */
  setWatched(id: NodeId, isNeighbour: boolean): void {
    const peer = this.#peers.get(id);
    if (peer === undefined || peer.isWatched === isNeighbour) return;
    peer.isWatched = isNeighbour;

    if (!isNeighbour) {
      this.#hasHadNonNeighbours = true;
      return;
    }

    for (const link of Object.values(peer.links)) {
      if (link !== null) link.judgedFromMs = this.#localHealth.scaledNow;
    }
  }

  /** Returns whether this peer is a neighbour. Every peer is a neighbour until `setNeighbour` changes that. */
  isWatched(id: NodeId): boolean {
    return this.#peers.get(id)?.isWatched ?? true;
  }

  /** Sets whether this peer has reported that it sends heartbeats at the longer interval of an idle node. */
  setResting(id: NodeId, isIdle: boolean): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isResting = isIdle;
  }

  setNonNeighbourGrace(graceMs: NonNeighbourGrace): void {
    this.#nonNeighbourGraceMs = graceMs;
  }

  /** Stops counting this peer as reached, and deletes its entry from the peer table. */
  forget(id: NodeId): void {
    for (const lung of LUNGS) {
      const { state } = this.health(id, lung);
      if (countsAsReached(lung, state)) this.#reachedCounts[lung] -= 1;
    }
    this.#peers.forget(id);
  }

  health(id: NodeId, lung: LungName): LinkHealth {
    return this.#peers.get(id)?.links[lung] ?? UNKNOWN_HEALTH;
  }

  /** Returns whether this peer is alive or suspect on either lung. */
  isHeard(id: NodeId): boolean {
    return LUNGS.some((lung) => isAliveOrSuspect(this.health(id, lung)));
  }

  /** Returns whether this peer is a neighbour whose heartbeat is late. The peer need not be suspect yet. */
  isOverdue(id: NodeId, now: number): boolean {
    if (!this.isWatched(id)) return false;

    const { heardAt } = this.health(id, 'p2p');
    if (heardAt === null) return true;

    const { overdueBeats, restBeatMs, beatMs } = this.#options;
    const isPeerIdle = this.#peers.get(id)?.isResting === true;
    const heartbeatIntervalMs = isPeerIdle ? restBeatMs : beatMs;
    return now - heardAt > overdueBeats * heartbeatIntervalMs;
  }

  /** Returns whether this peer is a neighbour whose P2P connection has been open for too long without any message. */
  isMute(id: NodeId, now: number): boolean {
    if (!this.#peers.isUp(id, 'p2p') || !this.isWatched(id)) return false;
    if (isAliveOrSuspect(this.health(id, 'p2p'))) return false;

    const { muteBeats, beatMs } = this.#options;
    const maxSilentMs = muteBeats * beatMs * this.#localHealth.multiplier;
    return this.#peers.p2pAgeMs(id, now) > maxSilentMs;
  }

  /** Counts the peers from which messages have recently arrived over this lung. The result may be capped at 2. */
  reached(lung: LungName): number {
    // This method runs after every step. In the usual case, in which all peers are neighbours, it only reads a counter.
    if (!this.#hasHadNonNeighbours) return this.#reachedCounts[lung];

    let reachedCount = 0;
    for (const peer of this.#peers.all()) {
      if (this.#isRecentlyReached(peer, lung)) reachedCount += 1;
      if (reachedCount === MAX_REACHED_COUNT) break;
    }
    return reachedCount;
  }

  /**
   * Returns whether the link's state counts as reached and is based on a recent message. The state alone is not enough,
   * because a non-neighbour, or a peer that has just become a neighbour, can be `alive` despite a long silence.
   */
  #isRecentlyReached(peer: Peer, lung: LungName): boolean {
    const link = peer.links[lung];
    if (link === null || !countsAsReached(lung, link.state)) return false;

    const silentMs = this.#localHealth.scaledNow - link.heardScaledMs;
    switch (lung) {
      case 'p2p': {
        const hasAlwaysBeenNeighbour = peer.isWatched && link.judgedFromMs === 0;
        return hasAlwaysBeenNeighbour || silentMs < this.#options.suspicionMs;
      }
      case 'http': {
        if (!peer.isWatched) return false;

        // The long limit applies only while P2P reaches the peer. A new neighbour that P2P has not reached yet
        // therefore needs a recent HTTP message.
        const getsOnlyKeepAlivePolls = this.#isRecentlyReached(peer, 'p2p') && !peer.isEager;
        const maxSilentMs = getsOnlyKeepAlivePolls ? this.#options.httpWarmMs : this.#options.httpFreshMs;
        return silentMs < maxSilentMs;
      }
    }
  }

  #checkLungTimeouts(lung: LungName): readonly Transition[] {
    const changes: { readonly link: Link; readonly transition: Transition }[] = [];
    for (const peer of this.#peers.all()) {
      const link = peer.links[lung];
      if (link === null || !isAliveOrSuspect(link)) continue;

      const silentMs = this.#getSilentMs(link);
      const newState = this.#computeStateAfterSilence(peer, lung, link, silentMs);
      if (newState === link.state) continue;

      const transition = this.#setState(peer, lung, link, newState, `silent_${Math.round(silentMs)}ms`);
      if (transition !== null) changes.push({ link, transition });
    }

    changes.sort((a, b) => a.link.number - b.link.number);
    return changes.map(({ transition }) => transition);
  }

  #computeStateAfterSilence(peer: Peer, lung: LungName, link: Link, silentMs: number): LinkState {
    const graceMs = peer.isWatched ? 0 : this.#nonNeighbourGraceMs[lung];
    switch (lung) {
      case 'p2p':
        if (silentMs >= this.#options.suspicionMs + graceMs) return 'dead';
        if (silentMs >= this.#getP2pSuspectMs(peer) + graceMs) return 'suspect';
        return 'alive';
      case 'http':
        if (silentMs >= this.#options.httpWarmMs + graceMs) return 'dead';
        if (peer.isEager && this.#isHttpResponseOverdue(link, silentMs)) return 'suspect';
        return link.state;
    }
  }

  /** Returns the silence after which this peer's P2P link is suspect. */
  #getP2pSuspectMs(peer: Peer): number {
    return peer.isResting ? this.#options.restingSuspectMs : this.#options.suspectMs;
  }

  /**
   * Returns the time on the scaled clock until silence makes this link suspect or dead. The result is Infinity if no
   * message is expected soon, as for non-neighbours and for HTTP links that get only keep-alive polls.
   */
  #getScaledMsUntilTimeout(peer: Peer, lung: LungName, link: Link): number {
    if (!peer.isWatched) return Infinity;

    if (lung === 'p2p') {
      const silentMs = this.#getSilentMs(link);
      const suspectAfterMs = this.#getP2pSuspectMs(peer);
      const nextLimitMs = silentMs < suspectAfterMs ? suspectAfterMs : this.#options.suspicionMs;
      return nextLimitMs - silentMs;
    }

    if (!peer.isEager || link.state !== 'alive' || link.dueScaledMs === null) return Infinity;
    return link.dueScaledMs - this.#localHealth.scaledNow;
  }

  /** Returns the time on the scaled clock since the last message, or since the peer became a neighbour if later. */
  #getSilentMs(link: Link): number {
    return this.#localHealth.scaledNow - Math.max(link.heardScaledMs, link.judgedFromMs);
  }

  /** Returns whether a poll has missed its deadline, or the silence is longer than long polls can explain. */
  #isHttpResponseOverdue(link: Link, silentMs: number): boolean {
    if (silentMs >= this.#options.httpFreshMs) return true;
    return link.dueScaledMs !== null && this.#localHealth.scaledNow >= link.dueScaledMs;
  }

  #getOrCreateLink(peer: Peer, lung: LungName): Link {
    const existingLink = peer.links[lung];
    if (existingLink !== null) return existingLink;

    const link: Link = {
      number: this.#createdLinkCount,
      state: 'unknown',
      heardAt: null,
      heardScaledMs: this.#localHealth.scaledNow,
      rttMs: null,
      recentRttMs: [],
      dueScaledMs: null,
      failures: 0,
      judgedFromMs: 0,
    };
    this.#createdLinkCount += 1;
    peer.links[lung] = link;
    return link;
  }

  #setState(peer: Peer, lung: LungName, link: Link, newState: LinkState, reason: string): Transition | null {
    const oldState = link.state;
    if (oldState === newState) return null;
    link.state = newState;

    const oldContribution = countsAsReached(lung, oldState) ? 1 : 0;
    const newContribution = countsAsReached(lung, newState) ? 1 : 0;
    this.#reachedCounts[lung] += newContribution - oldContribution;
    always(this.#reachedCounts[lung] >= newContribution, 'a lung counts every member that it reaches');

    sometimes(oldState === 'suspect' && newState === 'alive', 'a suspect is heard again');
    return { peer: peer.id, lung, from: oldState, to: newState, reason };
  }
}

function isAliveOrSuspect({ state }: LinkHealth): boolean {
  return state === 'alive' || state === 'suspect';
}

/**
 * Returns whether a peer in this state counts as reached by the lung. A suspect P2P link still counts, because a
 * message arrived within `suspicionMs`. A suspect HTTP link does not, because its response is already overdue.
 */
function countsAsReached(lung: LungName, state: LinkState): boolean {
  return state === 'alive' || (lung === 'p2p' && state === 'suspect');
}
