/**
 * The failure detector. It marks each peer as `unknown`, `alive`, `suspect` or `dead`, depending on when the last
 * message from that peer arrived.
 *
 * A node has two transports, called lungs: P2P, which carries heartbeats, and HTTP, which carries polls. A link is the
 * contact with one peer over one lung, and each link has its own state. A lung "reaches" a peer while the peer's
 * messages keep arriving over it.
 *
 * The timeouts depend on the kind of peer:
 *
 * - A neighbour sends every heartbeat to this node. Other peers send heartbeats only occasionally.
 * - A peer is "served by HTTP" if P2P does not reach it. Such a peer is polled continuously with long polls. Other
 *   peers get only occasional keep-alive polls.
 *
 * A silent P2P link becomes suspect after the option `suspectMs`, and dead after the longer option `suspicionMs`.
 *
 * Silence is measured on the "scaled clock" of local-health.ts, which runs slower while this node is overloaded. This
 * node's own slowness therefore never makes a peer suspect.
 *
 * @see Hayashibara et al. 2004 for accrual failure detectors, which are not needed with fixed heartbeat intervals
 */
import { always, sometimes } from '../assertions.ts';
import type { LinkState, LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import type { LocalHealth } from '../local-health.ts';
import {
  POLL_FAILURES_UNTIL_DEAD,
  RESPONSE_TIMEOUT_RTT_FACTOR,
  RTT_HISTORY_LENGTH,
  type ContactOptions,
  type DetectorOptions,
} from './options.ts';
import type { PeerLink, Peer, PeerTable } from './peers.ts';

/** A change of a peer's health on one lung. */
export interface HealthTransition {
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
  readonly lastSeenAt: number | null;
  /** The latest round-trip time, or null if none has been measured. */
  readonly rttMs: number | null;
}

/** The additional silence that is tolerated from a peer that is not a neighbour, in ms for each lung. */
export interface NonNeighbourGrace {
  readonly p2p: number;
  readonly http: number;
}

/** The detector's own options, together with the options that describe the expected heartbeats. */
type FailureDetectorOptions = DetectorOptions &
  Pick<
    ContactOptions,
    'beatMs' | 'idleHeartbeatMs' | 'overdueAfterHeartbeats' | 'resetSilentLinkAfterHeartbeats'
  >;

const LUNGS = ['p2p', 'http'] as const;
const UNKNOWN_HEALTH: LinkHealth = { state: 'unknown', lastSeenAt: null, rttMs: null };

/** Callers only need to know whether a lung reaches no peer, one peer or several peers. */
const MAX_REACHED_COUNT = 2;

/**
 * Decides whether each peer is alive, suspect or dead on each lung. The methods that record an event return the
 * resulting transition, or null if the health has not changed. The parameter `now` is in ms on the monotonic clock.
 */
export class FailureDetector {
  readonly #options: FailureDetectorOptions;
  readonly #peers: PeerTable;
  readonly #localHealth: LocalHealth;
  /** For each lung, the number of peers for which `countsAsReached` is true. */
  readonly #reachedCounts: Record<LungName, number> = { p2p: 0, http: 0 };
  #createdLinkCount = 0;
  /**
   * Whether any peer has ever been a non-neighbour. If so, `#reachedCounts` may be too high, because a non-neighbour
   * stays `alive` during a long silence.
   */
  #hasHadNonNeighbours = false;
  #nonNeighbourGraceMs: NonNeighbourGrace = { p2p: 0, http: 0 };

  /** @param peers The table of peers. Events about a peer that is not in this table are ignored. */
  constructor(peers: PeerTable, localHealth: LocalHealth, options: FailureDetectorOptions) {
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
  recordMessage(id: NodeId, lung: LungName, now: number, rttMs: number | null): HealthTransition | null {
    const peer = this.#peers.get(id);
    if (peer === undefined) return null;

    const link = this.#getOrCreateLink(peer, lung);
    link.lastSeenAt = now;
    link.lastSeenScaledMs = this.#localHealth.scaledNow;
    link.failedPollCount = 0;
    link.responseDeadlineScaledMs = null;

    if (rttMs !== null) {
      link.rttMs = rttMs;
      if (lung === 'http') link.recentRttsMs = [...link.recentRttsMs, rttMs].slice(-RTT_HISTORY_LENGTH);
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
  recordPollSent(id: NodeId, longPollWaitMs: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    const link = this.#getOrCreateLink(peer, 'http');

    // A peer is polled as soon as its P2P link becomes suspect, and this timeout ends when that link becomes dead. If
    // the peer is cut off completely, both lungs therefore stop reaching it at the same moment.
    const minTimeoutMs = this.#options.suspicionMs - this.#getP2pSuspectMs(peer);

    // A distant peer gets a multiple of its round-trip time, if that is longer. The shortest recent round trip is used,
    // because a longer round trip may have waited for a disk or for a lost packet.
    const shortestRttMs = link.recentRttsMs.length === 0 ? 0 : Math.min(...link.recentRttsMs);
    const timeoutMs = Math.max(minTimeoutMs, RESPONSE_TIMEOUT_RTT_FACTOR * shortestRttMs);

    link.responseDeadlineScaledMs ??= this.#localHealth.scaledNow + longPollWaitMs + timeoutMs;
  }

  /** Records a failed poll. A single failure proves little, but two consecutive failures make the link dead. */
  recordPollFailure(id: NodeId, lung: LungName, reason: string): HealthTransition | null {
    const peer = this.#peers.get(id);
    if (peer === undefined) return null;

    const link = this.#getOrCreateLink(peer, lung);
    link.failedPollCount += 1;
    if (link.failedPollCount < POLL_FAILURES_UNTIL_DEAD) return null;
    return this.#setState(peer, lung, link, 'dead', reason);
  }

  /** Returns the number of polls that have failed since the last message from this peer on this lung. */
  getFailureCount(id: NodeId, lung: LungName): number {
    return this.#peers.get(id)?.links[lung]?.failedPollCount ?? 0;
  }

  /** Marks the link as dead, for example because its connection was closed, reset or aborted. */
  recordLinkLost(id: NodeId, lung: LungName, reason: string): HealthTransition | null {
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
  checkTimeouts(): readonly HealthTransition[] {
    return LUNGS.flatMap((lung) => this.#checkLungTimeouts(lung));
  }

  /** The real time until the next link becomes suspect or dead if no more messages arrive. It may be Infinity. */
  get timeUntilNextTimeoutMs(): number {
    let shortestScaledMs = Infinity;
    for (const peer of this.#peers.listPeers()) {
      for (const lung of LUNGS) {
        const link = peer.links[lung];
        if (link === null || !isAliveOrSuspect(link)) continue;
        shortestScaledMs = Math.min(shortestScaledMs, this.#getScaledMsUntilTimeout(peer, lung, link));
      }
    }
    // The factor converts the scaled time to real time.
    return shortestScaledMs * this.#localHealth.slowdownFactor;
  }

  /** Sets whether HTTP carries this peer's data. If it does, the peer's HTTP link has a short timeout. */
  setServedByHttp(id: NodeId, isServedByHttp: boolean): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isServedByHttp = isServedByHttp;
  }

  /** Sets whether this peer is a neighbour. The silence of a new neighbour is measured from now on. */
  setNeighbour(id: NodeId, isNeighbour: boolean): void {
    const peer = this.#peers.get(id);
    if (peer === undefined || peer.isNeighbour === isNeighbour) return;
    peer.isNeighbour = isNeighbour;

    if (!isNeighbour) {
      this.#hasHadNonNeighbours = true;
      return;
    }

    for (const link of Object.values(peer.links)) {
      if (link !== null) link.neighbourSinceScaledMs = this.#localHealth.scaledNow;
    }
  }

  /** Returns whether this peer is a neighbour. Every peer is a neighbour until `setNeighbour` changes that. */
  isNeighbour(id: NodeId): boolean {
    return this.#peers.get(id)?.isNeighbour ?? true;
  }

  /** Sets whether this peer has reported that it sends heartbeats at the longer interval of an idle node. */
  setIdle(id: NodeId, isIdle: boolean): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isIdle = isIdle;
  }

  setNonNeighbourGrace(graceMs: NonNeighbourGrace): void {
    this.#nonNeighbourGraceMs = graceMs;
  }

  /** Stops counting this peer as reached, and deletes its entry from the peer table. */
  forget(id: NodeId): void {
    for (const lung of LUNGS) {
      const { state } = this.getLinkHealth(id, lung);
      if (countsAsReached(lung, state)) this.#reachedCounts[lung] -= 1;
    }
    this.#peers.remove(id);
  }

  getLinkHealth(id: NodeId, lung: LungName): LinkHealth {
    return this.#peers.get(id)?.links[lung] ?? UNKNOWN_HEALTH;
  }

  /** Returns whether this peer is alive or suspect on either lung. */
  wasSeenRecently(id: NodeId): boolean {
    return LUNGS.some((lung) => isAliveOrSuspect(this.getLinkHealth(id, lung)));
  }

  /** Returns whether this peer is a neighbour whose heartbeat is late. The peer need not be suspect yet. */
  isHeartbeatOverdue(id: NodeId, now: number): boolean {
    if (!this.isNeighbour(id)) return false;

    const { lastSeenAt } = this.getLinkHealth(id, 'p2p');
    if (lastSeenAt === null) return true;

    const { overdueAfterHeartbeats, idleHeartbeatMs, beatMs: normalHeartbeatMs } = this.#options;
    const isPeerIdle = this.#peers.get(id)?.isIdle === true;
    const heartbeatIntervalMs = isPeerIdle ? idleHeartbeatMs : normalHeartbeatMs;
    return now - lastSeenAt > overdueAfterHeartbeats * heartbeatIntervalMs;
  }

  /** Returns whether this peer is a neighbour whose P2P connection has been open for too long without any message. */
  isConnectedButSilent(id: NodeId, now: number): boolean {
    if (!this.#peers.isUp(id, 'p2p') || !this.isNeighbour(id)) return false;
    if (isAliveOrSuspect(this.getLinkHealth(id, 'p2p'))) return false;

    const { resetSilentLinkAfterHeartbeats, beatMs } = this.#options;
    // The multiplier lengthens the limit while this node is overloaded.
    const maxSilentMs = resetSilentLinkAfterHeartbeats * beatMs * this.#localHealth.multiplier;
    return this.#peers.getP2pLinkAgeMs(id, now) > maxSilentMs;
  }

  /** Counts the peers from which messages have recently arrived over this lung. The result may be capped at 2. */
  countReachedPeers(lung: LungName): number {
    // This method is called very often. In the usual case, all peers are neighbours, and it only reads a counter.
    if (!this.#hasHadNonNeighbours) return this.#reachedCounts[lung];

    let reachedCount = 0;
    for (const peer of this.#peers.listPeers()) {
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

    const silentMs = this.#localHealth.scaledNow - link.lastSeenScaledMs;
    switch (lung) {
      case 'p2p': {
        // `neighbourSinceScaledMs` stays 0 until a non-neighbour becomes a neighbour. For a peer that has always been a
        // neighbour, the state already proves that a message arrived recently.
        const hasAlwaysBeenNeighbour = peer.isNeighbour && link.neighbourSinceScaledMs === 0;
        return hasAlwaysBeenNeighbour || silentMs < this.#options.suspicionMs;
      }
      case 'http': {
        if (!peer.isNeighbour) return false;

        // A long silence on HTTP is normal for a peer that gets only keep-alive polls, so that peer has the longer
        // limit.
        const getsOnlyKeepAlivePolls = this.#isRecentlyReached(peer, 'p2p') && !peer.isServedByHttp;
        const maxSilentMs = getsOnlyKeepAlivePolls ? this.#options.httpDeadMs : this.#options.httpSuspectMs;
        return silentMs < maxSilentMs;
      }
    }
  }

  #checkLungTimeouts(lung: LungName): readonly HealthTransition[] {
    const changes: { readonly link: PeerLink; readonly transition: HealthTransition }[] = [];
    for (const peer of this.#peers.listPeers()) {
      const link = peer.links[lung];
      if (link === null || !isAliveOrSuspect(link)) continue;

      const silentMs = this.#getSilentMs(link);
      const newState = this.#computeStateAfterSilence(peer, lung, link, silentMs);
      if (newState === link.state) continue;

      const transition = this.#setState(peer, lung, link, newState, `silent_${Math.round(silentMs)}ms`);
      if (transition !== null) changes.push({ link, transition });
    }

    changes.sort((a, b) => a.link.creationIndex - b.link.creationIndex);
    return changes.map(({ transition }) => transition);
  }

  #computeStateAfterSilence(peer: Peer, lung: LungName, link: PeerLink, silentMs: number): LinkState {
    const graceMs = peer.isNeighbour ? 0 : this.#nonNeighbourGraceMs[lung];
    switch (lung) {
      case 'p2p':
        if (silentMs >= this.#options.suspicionMs + graceMs) return 'dead';
        if (silentMs >= this.#getP2pSuspectMs(peer) + graceMs) return 'suspect';
        return 'alive';
      case 'http':
        if (silentMs >= this.#options.httpDeadMs + graceMs) return 'dead';
        if (peer.isServedByHttp && this.#isHttpResponseOverdue(link, silentMs)) return 'suspect';
        return link.state;
    }
  }

  /** Returns the silence after which this peer's P2P link is suspect. */
  #getP2pSuspectMs(peer: Peer): number {
    return peer.isIdle ? this.#options.idleSuspectMs : this.#options.suspectMs;
  }

  /**
   * Returns the time on the scaled clock until silence makes this link suspect or dead. The result is Infinity if no
   * message is expected soon, as for non-neighbours and for HTTP links that get only keep-alive polls.
   */
  #getScaledMsUntilTimeout(peer: Peer, lung: LungName, link: PeerLink): number {
    if (!peer.isNeighbour) return Infinity;

    if (lung === 'p2p') {
      const silentMs = this.#getSilentMs(link);
      const suspectAfterMs = this.#getP2pSuspectMs(peer);
      const nextLimitMs = silentMs < suspectAfterMs ? suspectAfterMs : this.#options.suspicionMs;
      return nextLimitMs - silentMs;
    }

    if (!peer.isServedByHttp || link.state !== 'alive' || link.responseDeadlineScaledMs === null)
      return Infinity;
    return link.responseDeadlineScaledMs - this.#localHealth.scaledNow;
  }

  /**
   * Returns for how long the link has been silent, on the scaled clock. Silence from before the peer became a neighbour
   * does not count.
   */
  #getSilentMs(link: PeerLink): number {
    return this.#localHealth.scaledNow - Math.max(link.lastSeenScaledMs, link.neighbourSinceScaledMs);
  }

  /** Returns whether a poll has missed its deadline, or the silence is longer than long polls can explain. */
  #isHttpResponseOverdue(link: PeerLink, silentMs: number): boolean {
    if (silentMs >= this.#options.httpSuspectMs) return true;
    return (
      link.responseDeadlineScaledMs !== null && this.#localHealth.scaledNow >= link.responseDeadlineScaledMs
    );
  }

  #getOrCreateLink(peer: Peer, lung: LungName): PeerLink {
    const existingLink = peer.links[lung];
    if (existingLink !== null) return existingLink;

    const link: PeerLink = {
      creationIndex: this.#createdLinkCount,
      state: 'unknown',
      lastSeenAt: null,
      lastSeenScaledMs: this.#localHealth.scaledNow,
      rttMs: null,
      recentRttsMs: [],
      responseDeadlineScaledMs: null,
      failedPollCount: 0,
      neighbourSinceScaledMs: 0,
    };
    this.#createdLinkCount += 1;
    peer.links[lung] = link;
    return link;
  }

  #setState(
    peer: Peer,
    lung: LungName,
    link: PeerLink,
    newState: LinkState,
    reason: string,
  ): HealthTransition | null {
    const oldState = link.state;
    if (oldState === newState) return null;
    link.state = newState;

    const oldContribution = countsAsReached(lung, oldState) ? 1 : 0;
    const newContribution = countsAsReached(lung, newState) ? 1 : 0;
    this.#reachedCounts[lung] += newContribution - oldContribution;
    // `always` asserts an invariant. `sometimes` only marks a case that the tests should reach, for a coverage report.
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
