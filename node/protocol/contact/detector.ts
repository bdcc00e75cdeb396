/**
 * Turns evidence into health: for each (peer, lung) `unknown → alive → suspect → dead`, by what was heard and when.
 *
 * It is the only module that judges silence on a link. Others ask it: which lung serves a member (reach.ts), which
 * connection to reset (contact.ts), and whom to accuse in a large cluster (members/suspicions.ts).
 *
 * Silence is measured on the clock of local-health.ts, so our own slowness never makes a peer suspect.
 *
 * @see Hayashibara et al. 2004 for accrual detectors, which fixed heartbeat intervals do not need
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

export interface Transition {
  readonly peer: NodeId;
  readonly lung: LungName;
  readonly from: LinkState;
  readonly to: LinkState;
  readonly reason: string;
}

/** The verdict on one peer over one lung. `rttMs` is null until a round trip was measured. */
export interface LinkHealth {
  readonly state: LinkState;
  /** caller's time of the last evidence, ms; null when never heard */
  readonly heardAt: number | null;
  readonly rttMs: number | null;
}

/** How much longer than a neighbour another member may be silent, in ms. */
export interface NonNeighbourGrace {
  readonly p2p: number;
  readonly http: number;
}

/** The detector's own options, and the pace of the heartbeats that it expects. */
type Options = DetectorOptions & Pick<ContactOptions, 'beatMs' | 'restBeatMs' | 'overdueBeats' | 'muteBeats'>;

const LUNGS = ['p2p', 'http'] as const;
const NEVER: LinkHealth = { state: 'unknown', heardAt: null, rttMs: null };

/** Judges each (peer, lung) as alive, suspect or dead. Methods return the transitions; times are ms. */
export class FailureDetector {
  readonly #options: Options;
  readonly #peers: Peers;
  readonly #local: LocalHealth;
  readonly #reached: Record<LungName, number> = { p2p: 0, http: 0 };
  #linkCount = 0;
  /** some member is or was not a neighbour, so `reached` must look at the age of evidence as well */
  #hasNonNeighbours = false;
  #grace: NonNeighbourGrace = { p2p: 0, http: 0 };

  /** @param peers evidence about a peer that is not in this table is ignored */
  constructor(peers: Peers, local: LocalHealth, options: Options) {
    this.#local = local;
    this.#peers = peers;
    // mutation point: suspicion-time
    this.#options = options;
  }

  /** Something from this peer arrived over this lung. */
  heard(id: NodeId, lung: LungName, now: number, rttMs: number | null): Transition | null {
    const peer = this.#peers.get(id);
    if (peer === undefined) return null;
    const link = this.#link(peer, lung);
    link.heardAt = now;
    link.heardScaledMs = this.#local.scaledNow;
    link.failures = 0;
    link.dueScaledMs = null;
    if (rttMs !== null) {
      link.rttMs = rttMs;
      if (lung === 'http') link.recentRttMs = [...link.recentRttMs.slice(1 - ROUND_TRIPS_KEPT), rttMs];
    }
    return this.#move(peer, lung, link, 'alive', 'heard');
  }

  /**
   * Notes an HTTP request to this peer; anything heard from the peer counts as the answer.
   *
   * A peer that gossip does not reach becomes suspect if it stays silent for as long as a P2P link stays suspect: so a
   * peer that is cut off on both lungs is given up on both at the same moment. A distant peer gets three round trips if
   * those are longer. The shortest of the recent ones counts, because a longer one may have waited for a disk or a lost
   * packet.
   *
   * @param heldMs how long the peer may hold the answer
   */
  asked(id: NodeId, heldMs: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    const link = this.#link(peer, 'http');
    const leastMs = this.#options.suspicionMs - this.#suspectMs(peer);
    const [first = 0, ...others] = link.recentRttMs;
    const answerMs = Math.max(leastMs, ROUND_TRIPS_FOR_AN_ANSWER * Math.min(first, ...others));
    link.dueScaledMs ??= this.#local.scaledNow + heldMs + answerMs;
  }

  /** A poll of this peer failed. One failure proves little and changes nothing; two in a row make the link dead. */
  failed(id: NodeId, lung: LungName, reason: string): Transition | null {
    const peer = this.#peers.get(id);
    if (peer === undefined) return null;
    const link = this.#link(peer, lung);
    link.failures += 1;
    return link.failures >= FAILURES_TO_DEAD ? this.#move(peer, lung, link, 'dead', reason) : null;
  }

  /** Polls that failed since the last evidence. */
  failures(id: NodeId, lung: LungName): number {
    return this.#peers.get(id)?.links[lung]?.failures ?? 0;
  }

  /** The transport reports that the connection is gone (closed, reset, aborted). */
  lost(id: NodeId, lung: LungName, reason: string): Transition | null {
    const peer = this.#peers.get(id);
    const link = peer?.links[lung];
    return peer && link ? this.#move(peer, lung, link, 'dead', reason) : null;
  }

  /** Ages the evidence. @returns every change, P2P first, and the oldest link first */
  sweep(): readonly Transition[] {
    return LUNGS.flatMap((lung) => {
      const changes: { readonly number: number; readonly change: Transition }[] = [];
      for (const peer of this.#peers.all()) {
        const link = peer.links[lung];
        if (link === null || !isJudged(link)) continue;
        const silentMs = this.#silentMs(link);
        const aged = this.#judge(peer, lung, link, silentMs);
        if (aged === link.state) continue;
        const change = this.#move(peer, lung, link, aged, `silent_${Math.round(silentMs)}ms`);
        if (change !== null) changes.push({ number: link.number, change });
      }
      return changes.sort((a, b) => a.number - b.number).map(({ change }) => change);
    });
  }

  /** In how many ms the next link becomes suspect or dead if nothing more is heard. */
  get nextDoubtMs(): number {
    let nextMs = Infinity;
    for (const peer of this.#peers.all()) {
      const { p2p, http } = peer.links;
      if (p2p !== null && isJudged(p2p)) nextMs = Math.min(nextMs, this.#doubtMs(peer, 'p2p', p2p));
      if (http !== null && isJudged(http)) nextMs = Math.min(nextMs, this.#doubtMs(peer, 'http', http));
    }
    return nextMs * this.#local.dilation;
  }

  /** Whether this peer's HTTP evidence must be fresh because gossip does not reach it. */
  setEager(id: NodeId, isEager: boolean): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isEager = isEager;
  }

  /**
   * Whether this peer is a neighbour, heard with every heartbeat, or one of the others, heard now and then. The silence
   * of a new neighbour counts from now on.
   */
  setWatched(id: NodeId, isWatched: boolean): void {
    const peer = this.#peers.get(id);
    if (peer === undefined || peer.isWatched === isWatched) return;
    peer.isWatched = isWatched;
    if (!isWatched) this.#hasNonNeighbours = true;
    else
      for (const link of Object.values(peer.links))
        if (link !== null) link.judgedFromMs = this.#local.scaledNow;
  }

  /** Whether this peer is a neighbour: true until `setWatched` says otherwise. */
  isWatched(id: NodeId): boolean {
    return this.#peers.get(id)?.isWatched ?? true;
  }

  /** Whether this peer says that it rests: its heartbeats are further apart. */
  setResting(id: NodeId, isResting: boolean): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined) peer.isResting = isResting;
  }

  setNonNeighbourGrace(grace: NonNeighbourGrace): void {
    this.#grace = grace;
  }

  /** Stops counting this peer as reached, and deletes its entry from the table. */
  forget(id: NodeId): void {
    for (const lung of LUNGS) if (isReaching(lung, this.health(id, lung).state)) this.#reached[lung] -= 1;
    this.#peers.forget(id);
  }

  health(id: NodeId, lung: LungName): LinkHealth {
    return this.#peers.get(id)?.links[lung] ?? NEVER;
  }

  /** Whether this member is alive or suspect on either lung. */
  isHeard(id: NodeId): boolean {
    return LUNGS.some((lung) => isJudged(this.health(id, lung)));
  }

  /** Whether this neighbour's heartbeat is late, although it may not be suspect yet. @param now ms, monotonic */
  isOverdue(id: NodeId, now: number): boolean {
    if (!this.isWatched(id)) return false;
    const { heardAt } = this.health(id, 'p2p');
    const { overdueBeats, restBeatMs, beatMs } = this.#options;
    const intervalMs = this.#peers.get(id)?.isResting === true ? restBeatMs : beatMs;
    return heardAt === null || now - heardAt > overdueBeats * intervalMs;
  }

  /**
   * Whether this neighbour's P2P connection has been open for `muteBeats` without carrying any message.
   *
   * @param now ms, monotonic
   */
  isMute(id: NodeId, now: number): boolean {
    if (!this.#peers.isUp(id, 'p2p') || !this.isWatched(id) || isJudged(this.health(id, 'p2p'))) return false;
    return (
      this.#peers.p2pAgeMs(id, now) > this.#options.muteBeats * this.#options.beatMs * this.#local.multiplier
    );
  }

  /**
   * How many members this lung reaches, by evidence; counting may stop at 2.
   *
   * A P2P suspect still counts, because it was heard within `suspicionMs`. An HTTP suspect does not: its evidence is
   * older than held polls promise. Members that are not neighbours, or have just become neighbours, count over P2P
   * while their evidence is as fresh as a neighbour's, and not over HTTP. This runs after every step, so the usual
   * case, in which all members are neighbours, only reads a counter.
   */
  reached(lung: LungName): number {
    if (!this.#hasNonNeighbours) return this.#reached[lung];
    let count = 0;
    for (const peer of this.#peers.all()) {
      const link = peer.links[lung];
      if (link !== null && isReaching(lung, link.state) && this.#isFresh(peer, lung, link)) count += 1;
      if (count === 2) break;
    }
    return count;
  }

  #isFresh(peer: Peer, lung: LungName, link: Link): boolean {
    const silentMs = this.#local.scaledNow - link.heardScaledMs;
    const { isWatched } = peer;
    switch (lung) {
      case 'p2p':
        return (isWatched && link.judgedFromMs === 0) || silentMs < this.#options.suspicionMs;
      case 'http':
        if (!isWatched) return false;
        return silentMs < (this.#isOnlyWarm(peer) ? this.#options.httpWarmMs : this.#options.httpFreshMs);
    }
  }

  /**
   * Whether gossip reaches this peer, so that HTTP is only kept warm. A new neighbour that gossip has not reached yet
   * counts over HTTP only if it was heard there lately.
   */
  #isOnlyWarm(peer: Peer): boolean {
    const link = peer.links.p2p;
    const isReached = link !== null && isReaching('p2p', link.state) && this.#isFresh(peer, 'p2p', link);
    return isReached && !peer.isEager;
  }

  #judge(peer: Peer, lung: LungName, link: Link, silentMs: number): LinkState {
    const graceMs = peer.isWatched ? 0 : this.#grace[lung];
    switch (lung) {
      case 'p2p':
        if (silentMs >= this.#options.suspicionMs + graceMs) return 'dead';
        return silentMs >= this.#suspectMs(peer) + graceMs ? 'suspect' : 'alive';
      case 'http':
        if (silentMs >= this.#options.httpWarmMs + graceMs) return 'dead';
        return peer.isEager && this.#isOpen(link, silentMs) ? 'suspect' : link.state;
    }
  }

  #suspectMs(peer: Peer): number {
    return peer.isResting ? this.#options.restingSuspectMs : this.#options.suspectMs;
  }

  /**
   * How long until silence makes this link worse. Infinity where no message is expected soon: HTTP links that are only
   * kept warm, and members that are not neighbours.
   */
  #doubtMs(peer: Peer, lung: LungName, link: Link): number {
    if (!peer.isWatched) return Infinity;
    const suspectMs = this.#suspectMs(peer);
    const silentMs = this.#silentMs(link);
    if (lung === 'p2p') return (silentMs < suspectMs ? suspectMs : this.#options.suspicionMs) - silentMs;
    if (!peer.isEager || link.state !== 'alive') return Infinity;
    return (link.dueScaledMs ?? Infinity) - this.#local.scaledNow;
  }

  #silentMs({ heardScaledMs, judgedFromMs }: Link): number {
    return this.#local.scaledNow - Math.max(heardScaledMs, judgedFromMs);
  }

  /** Whether an answer over HTTP is overdue, or the silence is longer than held polls allow. */
  #isOpen({ dueScaledMs }: Link, silentMs: number): boolean {
    if (silentMs >= this.#options.httpFreshMs) return true;
    return dueScaledMs !== null && this.#local.scaledNow >= dueScaledMs;
  }

  #link(peer: Peer, lung: LungName): Link {
    return (peer.links[lung] ??= {
      number: this.#linkCount++,
      state: 'unknown',
      heardAt: null,
      heardScaledMs: this.#local.scaledNow,
      rttMs: null,
      recentRttMs: [],
      dueScaledMs: null,
      failures: 0,
      judgedFromMs: 0,
    });
  }

  #move(peer: Peer, lung: LungName, link: Link, to: LinkState, reason: string): Transition | null {
    if (link.state === to) return null;
    const from = link.state;
    link.state = to;
    this.#reached[lung] += Number(isReaching(lung, to)) - Number(isReaching(lung, from));
    always(this.#reached[lung] >= Number(isReaching(lung, to)), 'a lung counts every member that it reaches');
    sometimes(from === 'suspect' && to === 'alive', 'a suspect is heard again');
    return { peer: peer.id, lung, from, to, reason };
  }
}

function isJudged({ state }: LinkHealth): boolean {
  return state === 'alive' || state === 'suspect';
}

/**
 * A P2P suspect still counts, it was heard within suspicionMs; an HTTP suspect does not, its evidence is older than the
 * window that eager polling promises.
 */
function isReaching(lung: LungName, state: LinkState): boolean {
  return state === 'alive' || (lung === 'p2p' && state === 'suspect');
}
