/**
 * The table of the peers that this node is in contact with: one entry for each, with all that contact/ knows about it.
 * An entry is created and deleted here only, so no part of the module can keep a forgotten peer.
 *
 * Members that are out of contact have no entry. They are in members.ts, which survives a restart.
 */
import type { LinkState, LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { placesOf, type Placed } from './neighbours.ts';
import { STRANGERS_MAX } from './options.ts';

/** What was heard of a peer over one lung, and the verdict. Only the failure detector writes it. */
export interface Link {
  /** links are numbered in the order of their creation */
  readonly number: number;
  state: LinkState;
  heardAt: number | null;
  /** `LocalHealth.scaledNow` of the last evidence */
  heardScaledMs: number;
  /** the last measured round trip */
  rttMs: number | null;
  /** the last few over HTTP, newest last */
  recentRttMs: readonly number[];
  /** `LocalHealth.scaledNow` by which the oldest open question should have been answered; null: none is open */
  dueScaledMs: number | null;
  /** consecutive failed polls since the last evidence */
  failures: number;
  /** `LocalHealth.scaledNow` from which silence is judged, where that is later than the last evidence */
  judgedFromMs: number;
}

/** One peer. Each group of fields has one writer. Times are ms, monotonic. */
export interface Peer extends Placed {
  // Written by `Peers`.
  /** whether the lung has a connection or a URL for it, which says nothing about its health */
  readonly isUp: Record<LungName, boolean>;
  /** when its P2P link came up */
  p2pSince: number;
  /** last evidence over any lung */
  heardAt: number;

  // Written by the failure detector.
  /** null: nothing was sent or heard over this lung */
  readonly links: Record<LungName, Link | null>;
  /** it is a neighbour, and is heard with every heartbeat */
  isWatched: boolean;
  /** gossip does not reach it, so its HTTP evidence must be fresh */
  isEager: boolean;
  /** it says that its heartbeats are further apart */
  isResting: boolean;

  // Written by the neighbour selector.
  /** chosen by the rings */
  isChosen: boolean;
  /** a neighbour until then whatever the rings say: it owes us an answer, or it watches us */
  doubtedUntil: number;
  watchesUntil: number;
  /** it is in another zone or passive, and its last reported root differed from ours */
  isFarAndUnlike: boolean;
  /** when it was last watched for that */
  visitedAt: number;

  // Written by the polls.
  /** when the poll under way was sent; null: none is */
  polledAt: number | null;
  /** when the next warm poll is due; null: none is planned */
  warmAt: number | null;
}

/** The entries, in the order first met. Methods ignore unknown peers. Times are ms, monotonic. */
export class Peers {
  readonly #peers = new Map<NodeId, Peer>();
  /** peers without any link, least recently heard first */
  readonly #strangers = new Set<NodeId>();

  ids(): IterableIterator<NodeId> {
    return this.#peers.keys();
  }

  all(): IterableIterator<Peer> {
    return this.#peers.values();
  }

  get size(): number {
    return this.#peers.size;
  }

  has(id: NodeId): boolean {
    return this.#peers.has(id);
  }

  get(id: NodeId): Peer | undefined {
    return this.#peers.get(id);
  }

  meet(id: NodeId, now: number): void {
    this.#peers.set(id, {
      id,
      places: placesOf(id),
      isUp: { p2p: false, http: false },
      p2pSince: now,
      heardAt: now,
      links: { p2p: null, http: null },
      isWatched: true,
      isEager: false,
      isResting: false,
      isChosen: true,
      doubtedUntil: now,
      watchesUntil: now,
      isFarAndUnlike: false,
      visitedAt: -Infinity,
      polledAt: null,
      warmAt: null,
    });
    this.#strangers.add(id);
  }

  forget(id: NodeId): void {
    this.#peers.delete(id);
    this.#strangers.delete(id);
  }

  /** The peer to forget because there are too many strangers. */
  get surplus(): NodeId | null {
    if (this.#strangers.size <= STRANGERS_MAX) return null;
    const [longest = null] = this.#strangers;
    return longest;
  }

  up(id: NodeId, lung: LungName, now: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.isUp[lung] = true;
    this.#strangers.delete(id);
    if (lung === 'p2p') peer.p2pSince = now;
  }

  down(id: NodeId, lung: LungName): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.isUp[lung] = false;
    if (!peer.isUp.p2p && !peer.isUp.http) this.#strangers.add(id);
  }

  isUp(id: NodeId, lung: LungName): boolean {
    return this.#peers.get(id)?.isUp[lung] ?? false;
  }

  heard(id: NodeId, now: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    peer.heardAt = now;
    if (this.#strangers.delete(id)) this.#strangers.add(id);
  }

  /** How long the P2P link has been up. */
  p2pAgeMs(id: NodeId, now: number): number {
    return now - (this.#peers.get(id)?.p2pSince ?? now);
  }

  silentMs(id: NodeId, now: number): number {
    return now - (this.#peers.get(id)?.heardAt ?? now);
  }
}
