/**
 * Decides which libp2p connections to admit, so that the node has at most one connection to each peer.
 *
 * Gossipsub, which broadcasts the node's records, keeps one stream per peer and direction, and forgets a peer when any
 * of its streams breaks. A second connection, or a dead connection beside a live one, therefore silently ends gossip
 * with that peer. libp2p consults this gate after each handshake, when the peer is authenticated but no other component
 * has seen the new connection. The rules are:
 *
 * - If there is no existing connection to the peer, the new connection is admitted.
 * - If the existing connection is recent and has carried nothing, both sides have dialled at the same time. The
 *   connection that was dialled by the node with the smaller id is kept.
 * - Otherwise, if this node dialled the new connection, it has only found another address of a connected peer. The new
 *   connection is refused.
 * - Otherwise the peer dialled, usually because it has lost the existing connection. The new connection replaces the
 *   existing one, unless data arrived from the peer very recently or during the new handshake.
 *
 * The gate also reports peers that fail the handshake, such as nodes that do not have the cluster key.
 */
import type { Clock } from '../../../ports.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { isHandshakeFailure, summarizeError } from '../libp2p/errors.ts';
import type { ConnectionGater, PeerId, RawConnection } from '../libp2p/types.ts';

export interface ConnectionGateDependencies {
  /** The id of this node. */
  readonly ownId: NodeId;
  readonly clock: Clock;
  /** Returns the monotonic time, in ms, at which data last arrived from the peer, or null if none has arrived. */
  readonly getLastSeenMs: (peer: NodeId) => number | null;
  /** Called when this node dialled an address and reached a peer that is already connected. */
  readonly onAlreadyConnected: (address: string, peer: NodeId) => void;
  /** Called when an inbound TCP connection has been accepted, before its handshake. */
  readonly onAccepted: (connection: RawConnection) => void;
  /** Called when the handshake of an inbound connection has ended. */
  readonly onHandshakeEnded: (connection: RawConnection) => void;
  /**
   * Returns whether the cluster's operator has revoked the peer or never admitted it. If this function is omitted,
   * every peer counts as a member.
   */
  readonly isNonMember?: (peer: NodeId) => boolean;
  /** Called when the handshake of an inbound connection fails, or when the peer turns out not to be a member. */
  readonly onHandshakeFailure: (address: string, reason: string) => void;
}

export interface ConnectionGateOptions {
  /** If a second connection arrives within this time of the first, the two sides may have dialled simultaneously. */
  readonly simultaneousDialWindowMs: number;
  /** A connection counts as alive if data has arrived from its peer within this time. */
  readonly aliveMs: number;
  /** Lengthens the two durations above while this node is overloaded. By default they stay unchanged. */
  readonly scaleDuration?: (ms: number) => number;
}

type Direction = 'inbound' | 'outbound';

interface AdmittedConnection {
  readonly connection: RawConnection;
  readonly direction: Direction;
  /** The monotonic time at which the gate admitted the connection. */
  readonly admittedAtMs: number;
}

/** Admits one connection per peer. Pass the result of `createHooks` to libp2p as its connection gater. */
export class ConnectionGate {
  readonly #dependencies: ConnectionGateDependencies;
  readonly #options: ConnectionGateOptions;
  readonly #admittedByPeer = new Map<NodeId, AdmittedConnection>();
  /** The monotonic time at which each inbound TCP connection was accepted, which is when its handshake began. */
  readonly #handshakeStartTimes = new WeakMap<RawConnection, number>();

  constructor(dependencies: ConnectionGateDependencies, options: ConnectionGateOptions) {
    this.#dependencies = dependencies;
    this.#options = options;
  }

  /**
   * Creates the hooks that libp2p calls. A hook returns true to refuse the connection. `denyInboundConnection` runs
   * before the handshake, and the hooks for "upgraded" connections run after it.
   */
  createHooks(): ConnectionGater {
    return {
      denyInboundConnection: (connection) => {
        this.#handshakeStartTimes.set(connection, this.#dependencies.clock.getMonotonicMs());
        this.#watchHandshake(connection);
        this.#dependencies.onAccepted(connection);
        return false;
      },
      denyInboundUpgradedConnection: (peer, connection) => {
        this.#dependencies.onHandshakeEnded(connection);
        return !this.#tryAdmit(peer, 'inbound', connection);
      },
      denyOutboundUpgradedConnection: (peer, connection) => !this.#tryAdmit(peer, 'outbound', connection),
    };
  }

  /** Applies the rules to a connection that has finished its handshake, and returns whether it was admitted. */
  #tryAdmit(peerId: PeerId, direction: Direction, connection: RawConnection): boolean {
    const peer = peerId.toString();
    if (!isNodeId(peer) || connection.status !== 'open') return false;
    if (this.#dependencies.isNonMember?.(peer) === true) {
      this.#dependencies.onHandshakeFailure(connection.remoteAddr.toString(), 'not_admitted');
      return false;
    }

    const existing = this.#admittedByPeer.get(peer);
    if (existing !== undefined && existing.connection.status === 'open') {
      if (!this.#shouldReplace(peer, existing, direction, connection)) {
        if (direction === 'outbound')
          this.#dependencies.onAlreadyConnected(connection.remoteAddr.toString(), peer);
        return false;
      }
      existing.connection.abort(new Error('replaced by a newer connection of the same peer'));
    }

    const admitted: AdmittedConnection = {
      connection,
      direction,
      admittedAtMs: this.#dependencies.clock.getMonotonicMs(),
    };
    this.#admittedByPeer.set(peer, admitted);
    connection.addEventListener('close', () => {
      if (this.#admittedByPeer.get(peer) === admitted) this.#admittedByPeer.delete(peer);
    });
    return true;
  }

  /** Returns whether a new connection should replace the existing connection to the same peer. */
  #shouldReplace(
    peer: NodeId,
    existing: AdmittedConnection,
    newDirection: Direction,
    newConnection: RawConnection,
  ): boolean {
    const now = this.#dependencies.clock.getMonotonicMs();
    const { simultaneousDialWindowMs, aliveMs, scaleDuration = (ms) => ms } = this.#options;
    const lastSeenAtMs = this.#dependencies.getLastSeenMs(peer);

    // A connection that already carries traffic is exempt from the rule for simultaneous dials. Replacing it would
    // make the P2P transport look unstable, and so delay the node's return from HTTP to P2P.
    const hasCarriedTraffic = lastSeenAtMs !== null && lastSeenAtMs >= existing.admittedAtMs;
    const isSimultaneousDial =
      !hasCarriedTraffic && now - existing.admittedAtMs < scaleDuration(simultaneousDialWindowMs);
    if (isSimultaneousDial) {
      // If the same side has dialled both connections, the ids cannot decide, and the existing connection stays.
      if (existing.direction === newDirection) return false;

      const hasSmallerId = this.#dependencies.ownId < peer;
      const winningDirection: Direction = hasSmallerId ? 'outbound' : 'inbound';
      return newDirection === winningDirection;
    }

    // This node has only found another address of a connected peer.
    if (newDirection === 'outbound') return false;
    // The peer has dialled. If no data has ever arrived from it, nothing shows that the existing connection is alive.
    if (lastSeenAtMs === null) return true;

    // A connected peer may dial merely to verify an address. It then repeats a heartbeat on the existing connection as
    // the handshake begins. That heartbeat must count even if the handshake takes longer than `aliveMs`.
    const wasSeenRecently = now - lastSeenAtMs <= scaleDuration(aliveMs);
    const handshakeStartedAtMs = this.#handshakeStartTimes.get(newConnection) ?? now;
    const wasSeenDuringHandshake = lastSeenAtMs > handshakeStartedAtMs;
    return !wasSeenRecently && !wasSeenDuringHandshake;
  }

  /**
   * Reports a failed handshake when the connection closes. Nothing is reported if the peer merely disconnects during
   * the handshake, or if this node has dialled its own address.
   */
  #watchHandshake(connection: RawConnection): void {
    connection.addEventListener('close', (event) => {
      if (isHandshakeFailure(event.error)) {
        this.#dependencies.onHandshakeFailure(connection.remoteAddr.toString(), summarizeError(event.error));
      }
    });
  }
}
