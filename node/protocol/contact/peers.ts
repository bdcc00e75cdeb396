/**
 * The table of the peers that this node is currently in contact with. Each entry holds everything that the classes in
 * this folder know about one peer. Entries are created and deleted only here, so no class can keep data about a
 * forgotten peer.
 *
 * A member that is not in contact has no entry here. It is still listed in members.ts, whose table survives restarts.
 *
 * - A lung is one of the node's two transports, P2P or HTTP. A node regularly sends heartbeats over P2P, and polls over
 *   HTTP.
 * - A neighbour is a peer that gets every heartbeat (neighbour-selector.ts). The other peers get heartbeats in
 *   rotation.
 * - A spot check makes a peer a neighbour for a short time, so that the two nodes synchronise.
 * - The scaled clock runs slower while this node is overloaded (local-health.ts). Fields that end in `ScaledMs` use it.
 *   All other points in time are in ms on the monotonic clock.
 */
import type { LinkState, LungName } from '../events.ts';
import type { NodeId } from '../ids.ts';
import { computeRingPositions, type RingParticipant } from './neighbours.ts';
import { MAX_UNLINKED_PEERS } from './options.ts';

/** The health of one peer on one lung. Only the failure detector changes these fields. */
export interface PeerLink {
  /** Numbers the links in the order of their creation. */
  readonly creationIndex: number;
  state: LinkState;
  /** When the last message arrived, or null if no message has ever arrived. */
  lastSeenAt: number | null;
  /** When the last message arrived, on the scaled clock. */
  lastSeenScaledMs: number;
  /** The latest round-trip time, or null if none has been measured. */
  rttMs: number | null;
  /** The last few round-trip times, from the oldest to the newest. They are recorded only for HTTP. */
  recentRttsMs: readonly number[];
  /** The deadline for the response to the oldest pending poll, on the scaled clock, or null if no poll is pending. */
  responseDeadlineScaledMs: number | null;
  /** The number of polls that have failed since the last message. */
  failedPollCount: number;
  /**
   * When the peer last changed from a non-neighbour to a neighbour, on the scaled clock, or 0 if it never did. Silence
   * before that time is ignored.
   */
  neighbourSinceScaledMs: number;
}

/** The entry for one peer. Each group of fields is changed by only one class. */
export interface Peer extends RingParticipant {
  // These fields are changed by `PeerTable`.
  /** Whether this node has a link to the peer on each lung: a connection for P2P, or a known URL for HTTP. */
  readonly isUp: Record<LungName, boolean>;
  /** When the P2P link came up. */
  p2pUpSince: number;
  /** When the last message arrived over either lung. */
  lastSeenAt: number;

  // These fields are changed by the failure detector.
  /** The health of each link. It is null until a message has been sent or received over that lung. */
  readonly links: Record<LungName, PeerLink | null>;
  isNeighbour: boolean;
  /**
   * Whether the peer gets its data over HTTP, because P2P does not reach it. Its HTTP link then has a short timeout.
   */
  isServedByHttp: boolean;
  /** Whether the peer has reported that it sends heartbeats at the longer interval of an idle node. */
  isIdle: boolean;

  // These fields are changed by the neighbour selector.
  /** Whether the peer is a lasting neighbour. neighbours.ts selects these by their positions on hash rings. */
  isRegularNeighbour: boolean;
  /** The peer is a temporary neighbour until this time, because it failed to respond or is being spot-checked. */
  monitoredUntil: number;
  /** The peer is a temporary neighbour until this time, because it has reported that it monitors this node. */
  monitorsThisNodeUntil: number;
  /**
   * Whether the peer is a candidate for a spot check, because its last reported state differed from this node's. The
   * neighbour selector decides which peers are eligible.
   */
  needsSpotCheck: boolean;
  /** When the last spot check of the peer began, or -Infinity if there has been none. */
  lastSpotCheckAt: number;

  // These fields are changed by the poll scheduler.
  /** When the poll that is in flight was sent, or null if no poll is in flight. */
  pollSentAt: number | null;
  /** When to send the next keep-alive poll, or null if none is scheduled. */
  keepAlivePollDueAt: number | null;
}

/** Holds the peers in the order of first contact. The methods ignore ids that are not in the table. */
export class PeerTable {
  readonly #peers = new Map<NodeId, Peer>();
  /** The peers that have no link on either lung, starting with the peer that was seen least recently. */
  readonly #unlinkedPeers = new Set<NodeId>();

  listIds(): IterableIterator<NodeId> {
    return this.#peers.keys();
  }

  listPeers(): IterableIterator<Peer> {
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

  add(id: NodeId, now: number): void {
    this.#peers.set(id, {
      id,
      ringPositions: computeRingPositions(id),
      isUp: { p2p: false, http: false },
      p2pUpSince: now,
      lastSeenAt: now,
      links: { p2p: null, http: null },
      isNeighbour: true,
      isServedByHttp: false,
      isIdle: false,
      isRegularNeighbour: true,
      monitoredUntil: now,
      monitorsThisNodeUntil: now,
      needsSpotCheck: false,
      lastSpotCheckAt: -Infinity,
      pollSentAt: null,
      keepAlivePollDueAt: null,
    });
    this.#unlinkedPeers.add(id);
  }

  remove(id: NodeId): void {
    this.#peers.delete(id);
    this.#unlinkedPeers.delete(id);
  }

  /** The peer that should be forgotten because too many peers have no link, or null if the limit is not exceeded. */
  get peerToEvict(): NodeId | null {
    if (this.#unlinkedPeers.size <= MAX_UNLINKED_PEERS) return null;

    const [leastRecentlySeen] = this.#unlinkedPeers;
    return leastRecentlySeen ?? null;
  }

  markLinkUp(id: NodeId, lung: LungName, now: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    peer.isUp[lung] = true;
    this.#unlinkedPeers.delete(id);
    if (lung === 'p2p') peer.p2pUpSince = now;
  }

  markLinkDown(id: NodeId, lung: LungName): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    peer.isUp[lung] = false;
    if (!peer.isUp.p2p && !peer.isUp.http) this.#unlinkedPeers.add(id);
  }

  isUp(id: NodeId, lung: LungName): boolean {
    return this.#peers.get(id)?.isUp[lung] ?? false;
  }

  markSeen(id: NodeId, now: number): void {
    const peer = this.#peers.get(id);
    if (peer === undefined) return;

    peer.lastSeenAt = now;

    // Deleting an unlinked peer and adding it again moves it to the end of the set.
    const wasUnlinked = this.#unlinkedPeers.delete(id);
    if (wasUnlinked) this.#unlinkedPeers.add(id);
  }

  /** Returns how long ago the P2P link came up. */
  getP2pLinkAgeMs(id: NodeId, now: number): number {
    return now - (this.#peers.get(id)?.p2pUpSince ?? now);
  }

  getSilentMs(id: NodeId, now: number): number {
    return now - (this.#peers.get(id)?.lastSeenAt ?? now);
  }
}
