/**
 * Admits one connection per peer.
 *
 * Gossipsub keeps one stream per peer and direction, and forgets a peer when any of its streams breaks. So a second
 * connection, or a dead one beside a live one, silently ends gossip with that peer. libp2p asks this gate after each
 * handshake, when the peer is authenticated and no other part has seen the connection:
 *
 *   there is no other                            → admit
 *   the other is new, and nothing came over it   → both sides dialled at once: keep the one dialled by the smaller id
 *   the other is older, and we dialled this one  → the address belongs to a connected member: refuse
 *   the other is older, and the peer dialled     → members dial only when they have no connection, so the peer has lost
 *                                                  the other: replace it, unless something was heard just now
 *                                                  or during this handshake
 *
 * The gate also reports peers that fail the handshake: strangers without the cluster's key.
 */
import type { Clock } from '../../../ports.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { isHandshakeFailure, reasonOf } from '../libp2p/errors.ts';
import type { Gater, PeerId, RawConnection } from '../libp2p/types.ts';

export interface GateModules {
  readonly own: NodeId;
  readonly clock: Clock;
  /** monotonic ms when anything from this peer was last heard; null: never */
  readonly lastHeardMs: (peer: NodeId) => number | null;
  /** we dialled this address and reached a member that is already connected */
  readonly onOccupied: (address: string, peer: NodeId) => void;
  /** an inbound connection was accepted */
  readonly onAccepted: (raw: RawConnection) => void;
  /** the handshake of an inbound connection has ended */
  readonly onHandshakeEnded: (raw: RawConnection) => void;
  /** whether the operator has revoked this peer or never admitted it; absent: there are no outsiders */
  readonly isOutsider?: (peer: NodeId) => boolean;
  /** an inbound connection failed in its handshake */
  readonly onHandshakeFailure: (address: string, reason: string) => void;
}

export interface GateOptions {
  readonly raceMs: number;
  readonly aliveMs: number;
  /** lengthens these times when this node is overloaded; default: unchanged */
  readonly stretched?: (ms: number) => number;
}

type Direction = 'inbound' | 'outbound';

interface Accepted {
  readonly raw: RawConnection;
  readonly direction: Direction;
  readonly sinceMs: number;
}

/** Pass its `hooks` to libp2p as the connection gater. */
export class Gate {
  readonly #modules: GateModules;
  readonly #options: GateOptions;
  readonly #accepted = new Map<NodeId, Accepted>();
  /** monotonic ms when each inbound connection was accepted */
  readonly #acceptedMs = new WeakMap<RawConnection, number>();

  constructor(modules: GateModules, options: GateOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  hooks(): Gater {
    return {
      denyInboundConnection: (raw) => {
        this.#acceptedMs.set(raw, this.#modules.clock.monotonicMs());
        this.#watchHandshake(raw);
        this.#modules.onAccepted(raw);
        return false;
      },
      denyInboundUpgradedConnection: (peer, raw) => {
        this.#modules.onHandshakeEnded(raw);
        return this.#denies(peer, 'inbound', raw);
      },
      denyOutboundUpgradedConnection: (peer, raw) => this.#denies(peer, 'outbound', raw),
    };
  }

  #denies(peerId: PeerId, direction: Direction, raw: RawConnection): boolean {
    const peer = peerId.toString();
    if (!isNodeId(peer) || raw.status !== 'open') return true;
    if (this.#modules.isOutsider?.(peer) === true) {
      this.#modules.onHandshakeFailure(raw.remoteAddr.toString(), 'not_admitted');
      return true;
    }
    const current = this.#accepted.get(peer);
    if (current !== undefined && current.raw.status === 'open') {
      if (!this.#replaces(peer, current, direction, raw)) {
        if (direction === 'outbound') this.#modules.onOccupied(raw.remoteAddr.toString(), peer);
        return true;
      }
      current.raw.abort(new Error('replaced by a newer connection of the same peer'));
    }
    const taken: Accepted = { raw, direction, sinceMs: this.#modules.clock.monotonicMs() };
    this.#accepted.set(peer, taken);
    raw.addEventListener('close', () => {
      if (this.#accepted.get(peer) === taken) this.#accepted.delete(peer);
    });
    return false;
  }

  #replaces(peer: NodeId, current: Accepted, direction: Direction, raw: RawConnection): boolean {
    const now = this.#modules.clock.monotonicMs();
    const { raceMs, aliveMs, stretched = (ms) => ms } = this.#options;
    const heardMs = this.#modules.lastHeardMs(peer);
    // Replacing a connection that already carries traffic would look like flapping and delay the failback.
    const hasCarried = heardMs !== null && heardMs >= current.sinceMs;
    if (!hasCarried && now - current.sinceMs < stretched(raceMs)) {
      if (current.direction === direction) return false;
      const isOurs = direction === 'outbound';
      const oursWins = this.#modules.own < peer;
      return isOurs === oursWins;
    }
    if (direction === 'outbound') return false;
    if (heardMs === null) return true;
    // A peer that checks an address repeats a heartbeat as the handshake begins. The handshake may outlast `aliveMs`.
    return now - heardMs > stretched(aliveMs) && heardMs <= (this.#acceptedMs.get(raw) ?? now);
  }

  /** Ignores peers that disconnect during the handshake, and dials of our own address. */
  #watchHandshake(raw: RawConnection): void {
    raw.addEventListener('close', (event) => {
      if (isHandshakeFailure(event.error))
        this.#modules.onHandshakeFailure(raw.remoteAddr.toString(), reasonOf(event.error));
    });
  }
}
