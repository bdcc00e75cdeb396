/**
 * Decides when a connected peer counts as a link: it is subscribed to our topic, our gossip has a stream to it, and
 * large messages pass on that connection (mtu-probe.ts). A peer that takes too long for this, or loses its gossip
 * stream, gets a fresh connection, because gossipsub does not reopen a stream on an old one.
 *
 * This happens when a peer has two connections for a moment. Gossipsub may have had its stream on the closed one, or it
 * learns that the old one ended after it knows the new one and forgets both. So the timeout is short at first. It grows
 * with each failed connection, because a starved machine is slow and not broken.
 */
import type { Clock } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { isNodeId } from '../../../protocol/ids.ts';
import { scaledMs } from '../../overload.ts';
import type { Health } from '../../overload.ts';
import type { Connection, Stack } from '../libp2p/types.ts';

export interface LinksModules {
  readonly stack: Stack;
  readonly clock: Clock;
  readonly onUp: (peer: NodeId, address: string) => void;
  readonly onDown: (peer: NodeId, reason: string) => void;
  /** the last connection of a peer has closed, whether it was a link or not */
  readonly onGone: (peer: NodeId) => void;
  /** resolves when large messages pass on this connection; rejects when it closes before */
  readonly probeMtu: (connection: Connection) => Promise<void>;
  /** number of connections in a row on which small messages pass and large ones do not; 0: large ones pass again */
  readonly onMtuFailures: (peer: NodeId, times: number) => void;
  readonly health: Health;
  /** see `GateModules`. The operator may revoke a peer after it has connected but before it becomes a link */
  readonly isOutsider?: (peer: NodeId) => boolean;
}

export interface LinksOptions {
  readonly topic: string;
  readonly gossipTimeoutMinMs: number;
  readonly gossipTimeoutMaxMs: number;
}

interface Member {
  readonly connections: Set<Connection>;
  readonly openedAt: number;
  /** connections on which gossip works, and whether large messages were seen to pass there */
  readonly mtuProbes: Map<Connection, 'asked' | 'passed'>;
  /** monotonic ms at which the present wait began */
  waitedSince: number;
  /** shortest timeout of that wait, ms */
  leastMs: number;
  up: boolean;
  downReason: string | null;
}

interface Failures {
  /** connections in a row that did not become a link */
  readonly unlinked: number;
  /** those of them on which gossip worked and large messages did not pass */
  readonly mtuFailures: number;
}

/** Peers whose failures are remembered. A guess: twice the address book. A forgotten peer gets the shortest timeout. */
const FAILED_PEERS_MAX = 1024;
/** Interval for checking connections that are not links yet. No event announces that our own gossip stream opened. */
const CHECK_MS = 25;
/**
 * Multiple of the time that gossip took. A guess: that time includes handshakes, which take more than one round trip.
 */
const MTU_TIMEOUT_FACTOR = 3;
const GOSSIP_PROTOCOLS = '/meshsub/';

/** The connected peers, and which of them are links. Start it before libp2p. */
export class Links {
  readonly #modules: LinksModules;
  readonly #options: LinksOptions;
  readonly #members = new Map<NodeId, Member>();
  /** the peer that failed longest ago comes first */
  readonly #failures = new Map<NodeId, Failures>();
  readonly #unlisten: (() => void)[] = [];
  #cancelCheck: (() => void) | null = null;

  constructor(modules: LinksModules, options: LinksOptions) {
    this.#modules = modules;
    this.#options = options;
  }

  start(): void {
    const { stack } = this.#modules;
    const { gossip } = stack.services;
    const onOpen = (event: CustomEvent<Connection>): void => this.#opened(event.detail);
    const onClose = (event: CustomEvent<Connection>): void => this.#closed(event.detail);
    const onGossip = (): void => this.#check();
    stack.addEventListener('connection:open', onOpen);
    stack.addEventListener('connection:close', onClose);
    gossip.addEventListener('subscription-change', onGossip);
    gossip.addEventListener('gossipsub:heartbeat', onGossip);
    this.#unlisten.push(() => {
      stack.removeEventListener('connection:open', onOpen);
      stack.removeEventListener('connection:close', onClose);
      gossip.removeEventListener('subscription-change', onGossip);
      gossip.removeEventListener('gossipsub:heartbeat', onGossip);
    });
  }

  /** No event is reported after this. */
  stop(): void {
    for (const unlisten of this.#unlisten.splice(0)) unlisten();
    this.#cancelCheck?.();
    this.#cancelCheck = null;
    this.#members.clear();
  }

  isUp(peer: NodeId): boolean {
    return this.#members.get(peer)?.up ?? false;
  }

  /** number of connected peers that are not links yet */
  get becoming(): number {
    let count = 0;
    for (const { up } of this.#members.values()) if (!up) count += 1;
    return count;
  }

  get upCount(): number {
    return this.#members.size - this.becoming;
  }

  isConnected(peer: NodeId): boolean {
    return this.#members.has(peer);
  }

  connectionTo(peer: NodeId): Connection | null {
    for (const connection of this.#members.get(peer)?.connections ?? []) {
      if (connection.status === 'open') return connection;
    }
    return null;
  }

  /** Closes all connections of this peer at once, without closing messages, which a dead path would swallow. */
  abort(peer: NodeId, reason: string): void {
    const member = this.#members.get(peer);
    if (member === undefined) return;
    member.downReason ??= reason;
    for (const connection of member.connections) connection.abort(new Error(reason));
  }

  #opened(connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer) || connection.status !== 'open') return;
    const member = this.#members.get(peer);
    if (member !== undefined) member.connections.add(connection);
    else {
      const openedAt = this.#modules.clock.monotonicMs();
      this.#members.set(peer, {
        connections: new Set([connection]),
        mtuProbes: new Map(),
        openedAt,
        waitedSince: openedAt,
        leastMs: 0,
        up: false,
        downReason: null,
      });
    }
    this.#check();
  }

  #closed(connection: Connection): void {
    const peer = connection.remotePeer.toString();
    if (!isNodeId(peer)) return;
    const member = this.#members.get(peer);
    if (member === undefined || !member.connections.delete(connection)) return;
    member.mtuProbes.delete(connection);
    if (member.connections.size > 0) {
      // Gossip must reopen its streams if they were on the closed connection.
      member.waitedSince = this.#modules.clock.monotonicMs();
      return;
    }
    this.#members.delete(peer);
    if (member.up) this.#modules.onDown(peer, member.downReason ?? 'connection closed');
    this.#modules.onGone(peer);
  }

  #timeoutMs(peer: NodeId): number {
    const { gossipTimeoutMinMs, gossipTimeoutMaxMs } = this.#options;
    const ms = Math.min(gossipTimeoutMinMs * 2 ** this.#failuresOf(peer).unlinked, gossipTimeoutMaxMs);
    return scaledMs(ms, this.#modules.health());
  }

  #failuresOf(peer: NodeId): Failures {
    return this.#failures.get(peer) ?? { unlinked: 0, mtuFailures: 0 };
  }

  /** Checks every connected peer, and again soon while one of them is not a link yet. */
  #check(): void {
    this.#cancelCheck?.();
    this.#cancelCheck = null;
    const { stack, clock } = this.#modules;
    if (this.#members.size === 0) return;
    const now = clock.monotonicMs();
    const subscribers = new Set(
      stack.services.gossip.getSubscribers(this.#options.topic).map((peer) => peer.toString()),
    );
    let waiting = false;
    for (const [peer, member] of this.#members) {
      const carrier = subscribers.has(peer) ? [...member.connections].find(carriesGossip) : undefined;
      if (member.up) {
        if (carrier === undefined) this.abort(peer, 'gossip stream lost');
      } else if (this.#modules.isOutsider?.(peer) === true) {
        this.abort(peer, 'not admitted');
      } else if (carrier !== undefined && member.mtuProbes.get(carrier) === 'passed') {
        this.#linked(peer, member, carrier);
      } else if (carrier !== undefined && !member.mtuProbes.has(carrier)) {
        this.#startMtuProbe(member, carrier);
        waiting = true;
      } else if (now > member.waitedSince + Math.max(this.#timeoutMs(peer), member.leastMs)) {
        this.#giveUp(peer, carrier !== undefined);
      } else {
        waiting = true;
      }
    }
    if (waiting) this.#cancelCheck = clock.after(CHECK_MS, () => this.#check());
  }

  #linked(peer: NodeId, member: Member, carrier: Connection): void {
    member.up = true;
    if (this.#failuresOf(peer).mtuFailures > 0) this.#modules.onMtuFailures(peer, 0);
    this.#failures.delete(peer);
    this.#modules.onUp(peer, carrier.remoteAddr.toString());
  }

  /**
   * Asks whether large messages pass. That takes two round trips, and gossip took several to come up. So the timeout is
   * at least three times as long as gossip took, which gives a distant member enough time.
   */
  #startMtuProbe(member: Member, carrier: Connection): void {
    const now = this.#modules.clock.monotonicMs();
    member.waitedSince = now;
    member.leastMs = MTU_TIMEOUT_FACTOR * (now - member.openedAt);
    member.mtuProbes.set(carrier, 'asked');
    this.#modules.probeMtu(carrier).then(
      () => {
        if (!member.mtuProbes.has(carrier)) return;
        member.mtuProbes.set(carrier, 'passed');
        this.#check();
      },
      // Large messages did not pass, so the timeout will end this connection.
      () => undefined,
    );
  }

  #giveUp(peer: NodeId, isMtuFailure: boolean): void {
    const { unlinked, mtuFailures } = this.#failuresOf(peer);
    this.#failures.delete(peer);
    this.#failures.set(peer, {
      unlinked: unlinked + 1,
      mtuFailures: isMtuFailure ? mtuFailures + 1 : mtuFailures,
    });
    const [oldest = peer] = this.#failures.keys();
    if (this.#failures.size > FAILED_PEERS_MAX) this.#failures.delete(oldest);
    if (isMtuFailure) this.#modules.onMtuFailures(peer, mtuFailures + 1);
    this.abort(peer, isMtuFailure ? 'large messages do not pass' : 'gossip did not come up');
  }
}

function carriesGossip(connection: Connection): boolean {
  return (
    connection.status === 'open' &&
    connection.streams.some(
      (stream) =>
        stream.direction === 'outbound' &&
        stream.status === 'open' &&
        stream.protocol.startsWith(GOSSIP_PROTOCOLS),
    )
  );
}
