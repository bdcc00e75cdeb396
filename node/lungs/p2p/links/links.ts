/**
 * Tracks the connected peers, and decides when a connection is ready to carry data. A ready connection is called a
 * link, and a linked peer is "up". A peer is linked when all of the following are true:
 *
 * - The peer is subscribed to the cluster's gossip topic.
 * - Gossipsub, libp2p's broadcast protocol, has an outbound stream to the peer.
 * - Large messages pass on that connection. The MTU probe tests this (see mtu-probe.ts).
 *
 * If a peer takes too long to become linked, or loses its gossip stream, its connection is aborted so that a new
 * connection is dialled. Gossipsub would not reopen a stream on the old connection.
 *
 * The timeout is short at first, because waiting rarely helps. The usual cause is that the peer briefly had two
 * connections, and gossipsub lost track of the peer when one of them closed. The timeout grows with each failed
 * connection, because the peer's machine may merely be overloaded.
 *
 * The other files in this folder limit handshakes (handshake-limiter.ts), admit connections (connection-gate.ts) and
 * record when peers were last seen (last-seen-tracker.ts).
 */
import type { Clock } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { scaleDurationMs } from '../../overload.ts';
import type { HealthMultiplierSource } from '../../overload.ts';
import type { Connection, Libp2pStack } from '../libp2p/types.ts';

export interface LinksDependencies {
  readonly stack: Libp2pStack;
  readonly clock: Clock;
  readonly onUp: (peer: NodeId, address: string) => void;
  readonly onDown: (peer: NodeId, reason: string) => void;
  /** Called when the last connection to a peer has closed, whether or not the peer was linked. */
  readonly onDisconnected: (peer: NodeId) => void;
  /** Resolves when large messages have passed on the connection. Rejects if the connection closes first. */
  readonly probeMtu: (connection: Connection) => Promise<void>;
  /**
   * Called with the number of consecutive connections on which small messages passed but large messages did not. A
   * count of 0 means that large messages pass again.
   */
  readonly onMtuFailures: (peer: NodeId, failureCount: number) => void;
  /** Returns the factor by which this node lengthens its timeouts while it is overloaded. */
  readonly getHealthMultiplier: HealthMultiplierSource;
  /**
   * Returns whether the cluster's operator has revoked the peer or never admitted it. This was already checked when the
   * peer connected, but the operator may have revoked the peer since.
   */
  readonly isNonMember?: (peer: NodeId) => boolean;
}

export interface LinksOptions {
  readonly topic: string;
  /** How long a peer may take to become linked at its first attempt. Each failure doubles the timeout. */
  readonly minGossipTimeoutMs: number;
  /** The upper limit for that doubling. */
  readonly maxGossipTimeoutMs: number;
}

interface ConnectedPeer {
  readonly connections: Set<Connection>;
  /** The monotonic time at which the first connection opened. */
  readonly openedAtMs: number;
  /** The state of the MTU probe for each connection on which gossip works. `asked` means that it has not passed yet. */
  readonly mtuProbes: Map<Connection, 'asked' | 'passed'>;
  /** The monotonic time at which the current wait, either for gossip or for the MTU probe, began. */
  waitStartedAtMs: number;
  /** The lower limit for the timeout of the current wait. It is 0 until an MTU probe starts. */
  minTimeoutMs: number;
  isUp: boolean;
  /** Why this node aborted the connections, or null if it has not aborted them. */
  downReason: string | null;
}

interface FailureCounts {
  /** The number of consecutive connections that did not become a link. */
  readonly linkFailures: number;
  /** How many of those connections carried gossip, but did not pass large messages. */
  readonly mtuFailures: number;
}

/** The number of peers whose failures are remembered. A forgotten peer starts again with the shortest timeout. */
const MAX_FAILED_PEERS = 1024;

/**
 * How often to check the peers that are not linked yet. Polling is necessary because no event announces that this
 * node's outbound gossip stream has opened.
 */
const CHECK_INTERVAL_MS = 25;

/**
 * The MTU probe may take this many times as long as gossip took to start working. The factor is an estimate. The probe
 * takes two round trips, and the start of gossip takes several, so even a distant peer gets enough time.
 */
const MTU_TIMEOUT_FACTOR = 3;

const GOSSIP_PROTOCOL_PREFIX = '/meshsub/';

/** Tracks which peers are connected and which of them are linked. Call `start` before libp2p starts. */
export class Links {
  readonly #dependencies: LinksDependencies;
  readonly #options: LinksOptions;
  readonly #peers = new Map<NodeId, ConnectedPeer>();
  /** The failures of each peer, in the order of each peer's latest failure. The oldest comes first. */
  readonly #failures = new Map<NodeId, FailureCounts>();
  readonly #listenerRemovers: (() => void)[] = [];
  #cancelCheck: (() => void) | null = null;

  constructor(dependencies: LinksDependencies, options: LinksOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  start(): void {
    const { stack } = this.#dependencies;
    const { gossip } = stack.services;
    const onOpen = (event: CustomEvent<Connection>): void => this.#handleConnectionOpen(event.detail);
    const onClose = (event: CustomEvent<Connection>): void => this.#handleConnectionClose(event.detail);
    const onGossipEvent = (): void => this.#checkPeers();

    stack.addEventListener('connection:open', onOpen);
    stack.addEventListener('connection:close', onClose);
    gossip.addEventListener('subscription-change', onGossipEvent);
    gossip.addEventListener('gossipsub:heartbeat', onGossipEvent);

    this.#listenerRemovers.push(() => {
      stack.removeEventListener('connection:open', onOpen);
      stack.removeEventListener('connection:close', onClose);
      gossip.removeEventListener('subscription-change', onGossipEvent);
      gossip.removeEventListener('gossipsub:heartbeat', onGossipEvent);
    });
  }

  /** Stops tracking peers. No callback is called after this method returns. */
  stop(): void {
    for (const removeListeners of this.#listenerRemovers.splice(0)) removeListeners();
    this.#cancelCheck?.();
    this.#cancelCheck = null;
    this.#peers.clear();
  }

  /** Returns whether the peer is linked. */
  isUp(peer: NodeId): boolean {
    return this.#peers.get(peer)?.isUp ?? false;
  }

  /** The number of peers that are connected but not linked yet. */
  get pendingCount(): number {
    let count = 0;
    for (const { isUp } of this.#peers.values()) {
      if (!isUp) count += 1;
    }
    return count;
  }

  /** The number of linked peers. */
  get upCount(): number {
    return this.#peers.size - this.pendingCount;
  }

  isConnected(peer: NodeId): boolean {
    return this.#peers.has(peer);
  }

  /** Returns an open connection to the peer, or null if there is none. */
  findConnection(peer: NodeId): Connection | null {
    const connections = this.#peers.get(peer)?.connections ?? [];
    for (const connection of connections) {
      if (connection.status === 'open') return connection;
    }
    return null;
  }

  /**
   * Aborts all connections to the peer immediately. A graceful close would not finish if the network path is dead,
   * because its messages would be lost.
   */
  abort(peer: NodeId, reason: string): void {
    const state = this.#peers.get(peer);
    if (state === undefined) return;

    state.downReason ??= reason;
    for (const connection of state.connections) connection.abort(new Error(reason));
  }

  #handleConnectionOpen(connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer) || connection.status !== 'open') return;

    const state = this.#peers.get(peer);
    if (state === undefined) {
      const now = this.#dependencies.clock.getMonotonicMs();
      this.#peers.set(peer, {
        connections: new Set([connection]),
        mtuProbes: new Map(),
        openedAtMs: now,
        waitStartedAtMs: now,
        minTimeoutMs: 0,
        isUp: false,
        downReason: null,
      });
    } else {
      state.connections.add(connection);
    }

    this.#checkPeers();
  }

  #handleConnectionClose(connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer)) return;
    const state = this.#peers.get(peer);
    if (state === undefined) return;

    const wasTracked = state.connections.delete(connection);
    if (!wasTracked) return;
    state.mtuProbes.delete(connection);

    if (state.connections.size > 0) {
      // The wait starts again, because gossip may have been starting on the connection that has closed.
      state.waitStartedAtMs = this.#dependencies.clock.getMonotonicMs();
      return;
    }

    this.#peers.delete(peer);
    if (state.isUp) this.#dependencies.onDown(peer, state.downReason ?? 'connection closed');
    this.#dependencies.onDisconnected(peer);
  }

  /** Returns how long the peer may take to become linked. The timeout doubles with each consecutive failure. */
  #computeTimeoutMs(peer: NodeId): number {
    const { minGossipTimeoutMs, maxGossipTimeoutMs } = this.#options;
    const { linkFailures } = this.#getFailureCounts(peer);
    const timeoutMs = Math.min(minGossipTimeoutMs * 2 ** linkFailures, maxGossipTimeoutMs);
    return scaleDurationMs(timeoutMs, this.#dependencies.getHealthMultiplier());
  }

  #getFailureCounts(peer: NodeId): FailureCounts {
    return this.#failures.get(peer) ?? { linkFailures: 0, mtuFailures: 0 };
  }

  /** Checks every connected peer, and schedules another check if some peer is still waiting to become linked. */
  #checkPeers(): void {
    this.#cancelCheck?.();
    this.#cancelCheck = null;
    if (this.#peers.size === 0) return;

    const { stack, clock } = this.#dependencies;
    const now = clock.getMonotonicMs();
    const subscribers = stack.services.gossip.getSubscribers(this.#options.topic);
    const subscriberIds = new Set(subscribers.map((peer) => peer.toString()));

    let isAnyPeerWaiting = false;
    for (const [peer, state] of this.#peers) {
      const gossipConnection = subscriberIds.has(peer)
        ? [...state.connections].find(hasGossipStream)
        : undefined;
      if (state.isUp) {
        if (gossipConnection === undefined) this.abort(peer, 'gossip stream lost');
        continue;
      }

      const isWaiting = this.#checkUnlinkedPeer(peer, state, gossipConnection, now);
      if (isWaiting) isAnyPeerWaiting = true;
    }

    if (isAnyPeerWaiting) this.#cancelCheck = clock.setTimer(CHECK_INTERVAL_MS, () => this.#checkPeers());
  }

  /**
   * Takes the next step for a peer that is connected but not linked.
   *
   * @param gossipConnection the connection on which gossip with the peer works, if there is one
   * @returns true if the peer is still waiting, and false if it is now linked or has been disconnected
   */
  #checkUnlinkedPeer(
    peer: NodeId,
    state: ConnectedPeer,
    gossipConnection: Connection | undefined,
    now: number,
  ): boolean {
    if (this.#dependencies.isNonMember?.(peer) === true) {
      this.abort(peer, 'not admitted');
      return false;
    }

    const isGossipWorking = gossipConnection !== undefined;
    if (isGossipWorking && state.mtuProbes.get(gossipConnection) === 'passed') {
      this.#markLinked(peer, state, gossipConnection);
      return false;
    }
    if (isGossipWorking && !state.mtuProbes.has(gossipConnection)) {
      this.#startMtuProbe(state, gossipConnection);
      return true;
    }

    const timeoutMs = Math.max(this.#computeTimeoutMs(peer), state.minTimeoutMs);
    if (now > state.waitStartedAtMs + timeoutMs) {
      // If gossip works, the step that timed out must be the MTU probe.
      const isMtuFailure = isGossipWorking;
      this.#handleTimeout(peer, isMtuFailure);
      return false;
    }
    return true;
  }

  #markLinked(peer: NodeId, state: ConnectedPeer, connection: Connection): void {
    state.isUp = true;
    if (this.#getFailureCounts(peer).mtuFailures > 0) this.#dependencies.onMtuFailures(peer, 0);
    this.#failures.delete(peer);
    this.#dependencies.onUp(peer, connection.remoteAddr.toString());
  }

  /** Starts the test of whether large messages pass, and begins a new wait for its result. */
  #startMtuProbe(state: ConnectedPeer, connection: Connection): void {
    const now = this.#dependencies.clock.getMonotonicMs();
    state.waitStartedAtMs = now;
    state.minTimeoutMs = MTU_TIMEOUT_FACTOR * (now - state.openedAtMs);
    state.mtuProbes.set(connection, 'asked');

    const onProbePassed = (): void => {
      const hasConnectionClosed = !state.mtuProbes.has(connection);
      if (hasConnectionClosed) return;

      state.mtuProbes.set(connection, 'passed');
      this.#checkPeers();
    };
    // A failed probe needs no handling, because the timeout will abort the connection.
    this.#dependencies.probeMtu(connection).then(onProbePassed, () => undefined);
  }

  /** Counts a failure for a peer that did not become linked in time, and aborts its connections. */
  #handleTimeout(peer: NodeId, isMtuFailure: boolean): void {
    const { linkFailures, mtuFailures } = this.#getFailureCounts(peer);
    // Deleting the peer before adding it moves it to the end of the map.
    this.#failures.delete(peer);
    this.#failures.set(peer, {
      linkFailures: linkFailures + 1,
      mtuFailures: isMtuFailure ? mtuFailures + 1 : mtuFailures,
    });

    if (this.#failures.size > MAX_FAILED_PEERS) {
      const [oldestPeer] = this.#failures.keys();
      if (oldestPeer !== undefined) this.#failures.delete(oldestPeer);
    }

    if (isMtuFailure) this.#dependencies.onMtuFailures(peer, mtuFailures + 1);
    this.abort(peer, isMtuFailure ? 'large messages do not pass' : 'gossip did not come up');
  }
}

/** Returns whether the connection is open and has an open outbound gossipsub stream. */
function hasGossipStream(connection: Connection): boolean {
  if (connection.status !== 'open') return false;

  return connection.streams.some(
    (stream) =>
      stream.direction === 'outbound' &&
      stream.status === 'open' &&
      stream.protocol.startsWith(GOSSIP_PROTOCOL_PREFIX),
  );
}
