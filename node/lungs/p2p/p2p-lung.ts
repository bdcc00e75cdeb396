/**
 * The first lung: gossip over gossipsub, heartbeats and exchanges over direct streams, all on one authenticated TCP
 * connection per peer inside the cluster's private network.
 *
 *   libp2p/, internals/   assemble libp2p, and guard it
 *   private-network/      encrypts each connection under the cluster's key
 *   peers/                know where members may be, and dial them, also after a cut
 *   links/                admit one connection per peer, and tell when gossip and large messages pass on it
 *   streams/              carry fresh records, acknowledgements, heartbeats and anti-entropy
 *
 * This file starts and stops them together and turns their reports into events.
 */
import type {
  Clock,
  CountBytes,
  Identity,
  Logger,
  Lung,
  LungEffect,
  LungEvent,
  LungSink,
  ToldMember,
  TrafficKind,
} from '../../ports.ts';
import { MESSAGE_BYTES_MAX } from '../../ports.ts';
import { isNodeId, type NodeId } from '../../protocol/ids.ts';
import { HandshakeLimiter } from './links/handshake-limiter.ts';
import { AddressBook, type Address, type AddressOrigin } from './peers/address-book.ts';
import { Heartbeats } from './streams/heartbeats.ts';
import { dialOnce, type DialModules } from './peers/dial.ts';
import { Dialer } from './peers/dialer.ts';
import { P2pStartError } from '../../errors.ts';
import { reasonOf } from './libp2p/errors.ts';
import { Exchanges, type Answer } from './streams/exchanges.ts';
import { Gate } from './links/gate.ts';
import { Gossip } from './streams/gossip.ts';
import { LastSeen } from './links/last-seen.ts';
import { Links } from './links/links.ts';
import { atOnce, scaledMs, type Health } from '../overload.ts';
import type { P2pTuning, P2pOptions, P2pSettings } from './options.ts';
import { HANDSHAKE_TURN_MS, P2P_DEFAULTS } from './options.ts';
import { answerMtuProbes, logMtuFailures, probeMtu } from './links/mtu-probe.ts';
import { dialableEndpoints, hostOf, parseAddress } from './peers/multiaddrs.ts';
import { goesSecond } from './peers/dial-order.ts';
import { assembleStack, startStack } from './libp2p/stack.ts';
import { HandshakeFailures } from './links/handshake-failures.ts';
import { PeerExchange, type HttpListen } from './peers/peer-exchange.ts';
import type { Stack } from './libp2p/types.ts';
import { ActiveView } from './peers/active-view.ts';

export interface P2pModules {
  readonly identity: Identity;
  readonly logger: Logger;
  readonly clock: Clock;
  /** absent: always 1 */
  readonly health?: Health;
  /** in [0, 1) */
  readonly rng: () => number;
  /**
   * Counts payload, without framing and encryption. A gossip message counts once per receiver when it is published, and
   * once when it first arrives. Messages that gossipsub relays, duplicates and control messages are not counted.
   */
  readonly onBytes?: CountBytes;
  /** where this node answers HTTP, for members that ask; null or absent: nowhere */
  readonly httpListen?: () => HttpListen | null;
  /** the members that this node knows, for members that ask; absent: none */
  readonly listMembers?: () => readonly ToldMember[];
  /** see `GateModules` */
  readonly isOutsider?: (peer: NodeId) => boolean;
  /** false while this node does not know who the outsiders are. Default: always true */
  readonly hasMemberList?: () => boolean;
  /** see `ActiveViewModules` */
  readonly onWanted?: (peer: NodeId) => void;
}

const TAG = 'LATTICE_P2P';
/** libp2p asks the kernel for all interfaces on each call, and every status and every due address needs the list. */
const OWN_ADDRESSES_CACHED_MS = 1_000;

interface Running {
  readonly stack: Stack;
  readonly gossip: Gossip;
  readonly links: Links;
  readonly beats: Heartbeats;
  readonly exchanges: Exchanges;
  readonly peerExchange: PeerExchange;
  readonly dialer: Dialer;
}

/** Performs every effect but `poll`. It starts once; after a failed start, make a new one. */
export class P2pLung implements Lung {
  readonly name = 'p2p';
  readonly #modules: P2pModules;
  readonly #health: Health;
  readonly #options: P2pOptions;
  readonly #book: AddressBook;
  readonly #view: ActiveView;
  readonly #gate: Gate;
  readonly #stop = new AbortController();
  readonly #lastSeen: LastSeen;
  readonly #handshakeFailures: HandshakeFailures;
  readonly #handshakes: HandshakeLimiter;
  #sink: LungSink | null = null;
  /** set before the rest runs, because peers may connect while libp2p starts */
  #links: Links | null = null;
  #running: Running | null = null;
  #own: { readonly addresses: readonly string[]; readonly readAt: number } | null = null;
  #starting: Promise<void> | null = null;
  #stopping: Promise<void> | null = null;

  constructor(modules: P2pModules, options: P2pSettings & Partial<P2pTuning>) {
    this.#modules = modules;
    this.#health = modules.health ?? (() => 1);
    this.#options = { ...P2P_DEFAULTS, ...options };
    const emit = (event: LungEvent): void => this.#emit(event);
    this.#handshakeFailures = new HandshakeFailures(modules.clock, emit);
    this.#lastSeen = new LastSeen({
      clock: modules.clock,
      emit,
      isLink: (peer) => this.#links?.isUp(peer) ?? false,
      isConnected: (peer) => this.#links?.isConnected(peer) ?? false,
    });
    const { identity, clock, rng, onWanted = () => undefined } = modules;
    this.#view = new ActiveView({ clock, health: this.#health, onWanted });
    const ownEndpoints = (): readonly string[] =>
      this.listenMultiaddrs().flatMap((address) => parseAddress(address)?.endpoint ?? []);
    this.#book = new AddressBook(
      identity.id,
      rng,
      this.#options,
      (endpoint) => goesSecond(ownEndpoints(), endpoint),
      (peer) => this.#view.has(peer),
    );
    for (const address of this.#options.bootstrap) this.#add(address, 'configured');
    this.#handshakes = new HandshakeLimiter({
      clock: modules.clock,
      atOnce: () => atOnce(this.#options.dialsMax, this.#health()),
      turnMs: () => scaledMs(HANDSHAKE_TURN_MS, this.#health()),
      silentMax: this.#options.connectionsMax,
    });
    this.#gate = new Gate(
      {
        own: modules.identity.id,
        clock: modules.clock,
        lastHeardMs: (peer) => this.#lastSeen.lastHeardMs(peer),
        onOccupied: (address, peer) => this.#running?.dialer.occupied(address, peer),
        onAccepted: (raw) => this.#handshakes.accept(raw, hostOf(raw.remoteAddr.toString())),
        onHandshakeEnded: (raw) => this.#handshakes.leave(raw),
        onHandshakeFailure: (address, reason) => this.#handshakeFailures.seen(address, reason),
        isOutsider: (peer) => modules.isOutsider?.(peer) ?? false,
      },
      {
        raceMs: this.#options.dialTimeoutsMs[0] * 2,
        aliveMs: this.#options.aliveMs,
        stretched: (ms) => scaledMs(ms, this.#health()),
      },
    );
  }

  /** Rejects with P2pStartError, and then leaves nothing running. */
  async start(sink: LungSink): Promise<void> {
    if (this.#starting !== null) throw new P2pStartError('p2p_start_failed', 'started twice');
    this.#sink = sink;
    const opening = this.#open();
    this.#starting = opening.then(
      () => undefined,
      () => undefined,
    );
    let cancel = (): void => undefined;
    const timeout = new Promise<never>((_resolve, reject) => {
      const { startTimeoutMs } = this.#options;
      cancel = this.#modules.clock.after(startTimeoutMs, () => {
        reject(new P2pStartError('p2p_start_timeout', `not started within ${startTimeoutMs} ms`));
      });
    });
    try {
      await Promise.race([opening, timeout]);
    } catch (error) {
      this.#quiet();
      opening.catch(() => undefined);
      throw error instanceof P2pStartError
        ? error
        : new P2pStartError('p2p_start_failed', reasonOf(error), error);
    } finally {
      cancel();
    }
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#close();
    return this.#stopping;
  }

  perform(effect: LungEffect): void {
    const running = this.#running;
    switch (effect.type) {
      case 'publish':
        return this.#publish(running, effect.bytes);
      case 'acknowledge':
        return running?.gossip.acknowledge(effect.peer, effect.bytes);
      case 'beat':
        running?.beats.beat(effect.peer, effect.beacon);
        return;
      case 'send-request':
        if (running === null) {
          const { peer, exchange } = effect;
          this.#later(() => this.#emit({ type: 'request-failed', peer, exchange, reason: 'not started' }));
        } else {
          this.#count('out', 'exchange', effect.bytes.length);
          void running.exchanges.ask({
            ...effect,
            timeoutMs: scaledMs(effect.timeoutMs, this.#health()),
          });
        }
        return;
      case 'poll':
        this.#later(() =>
          this.#emit({ type: 'silent', peer: effect.peer, reason: 'the p2p lung does not poll' }),
        );
        return;
      case 'view':
        return this.#view.set(effect.peers);
      case 'reset':
        // aborting a connection reports its end synchronously
        this.#later(() => this.#reset(effect.peer));
        return;
    }
  }

  addAddress(address: string, isTold = false, source?: NodeId): void {
    this.#add(address, isTold ? 'told' : 'found', source);
    this.#running?.dialer.wake();
  }

  /** Includes this node's id, so that others can dial the addresses; empty until started. */
  listenMultiaddrs(): readonly string[] {
    if (this.#running === null) return [];
    const now = this.#modules.clock.monotonicMs();
    if (this.#own === null || now - this.#own.readAt >= OWN_ADDRESSES_CACHED_MS)
      this.#own = { addresses: this.#running.stack.getMultiaddrs().map(String), readAt: now };
    return this.#own.addresses;
  }

  /**
   * Asks a linked member where it answers HTTP.
   * @returns a base URL; an empty list when it has none for us; null when it did not answer
   */
  async httpUrlsOf(peer: NodeId): Promise<readonly string[] | null> {
    return (await this.#running?.peerExchange.httpUrlsOf(peer)) ?? null;
  }

  /**
   * Asks a linked member which members it knows. @returns those that can be reached from here; null when it did not
   * answer
   */
  async membersOf(peer: NodeId): Promise<readonly ToldMember[] | null> {
    return (await this.#running?.peerExchange.membersOf(peer)) ?? null;
  }

  /** A path to this member (null: to any) works again, so others may too: dials without the long delays. */
  healed(peer: NodeId | null): void {
    this.#hurry(peer);
    if (peer !== null) this.#book.yieldTo(peer, this.#modules.clock.monotonicMs());
    this.#running?.dialer.healed();
  }

  /** Addresses that this member named, or at which it answered. */
  addressesOf(peer: NodeId): readonly string[] {
    return this.#book.addressesOf(peer);
  }

  /** See `AddressBook.ownEndpointsOf`. */
  ownEndpointsOf(peer: NodeId): readonly string[] {
    return this.#book.ownEndpointsOf(peer);
  }

  /** Peers that gossip reaches, inside or outside the mesh. */
  meshPeers(): readonly NodeId[] {
    return this.#running?.gossip.peers() ?? [];
  }

  /** Whether this member is dialled. */
  wants(peer: NodeId): boolean {
    return this.#view.has(peer);
  }

  knownAddresses(): readonly Address[] {
    return this.#book.list();
  }

  async #open(): Promise<void> {
    const { identity, clock } = this.#modules;
    const onRefusedMessage = (peer: string, reason: string): void => this.#refused(peer, reason);
    const stack = await assembleStack(
      { identity, clock, gater: this.#gate.hooks(), handshakes: this.#handshakes, onRefusedMessage },
      this.#options,
    );
    this.#stop.signal.throwIfAborted();
    const links = new Links(
      {
        stack,
        clock,
        onUp: (peer, address) => this.#up(peer, address),
        onDown: (peer, reason) => this.#emit({ type: 'link', peer, state: 'down', reason }),
        onGone: (peer) => this.#gone(peer),
        probeMtu,
        onMtuFailures: (peer, times) => logMtuFailures(this.#modules.logger, peer, times),
        health: this.#health,
        isOutsider: (peer) => this.#modules.isOutsider?.(peer) ?? false,
      },
      this.#options,
    );
    this.#links = links;
    const connectionTo = links.connectionTo.bind(links);
    const beats = new Heartbeats(
      {
        stack,
        clock,
        connectionTo,
        onBytes: (direction, bytes) => this.#count(direction, 'beat', bytes),
        onHeard: (peer, rttMs, beacon) => {
          gossip.setLazy(peer, beacon.isLazy ?? false);
          this.#lastSeen.heartbeat(peer, rttMs, beacon);
        },
        onRefused: onRefusedMessage,
      },
      this.#options,
    );
    const exchanges = new Exchanges(
      {
        stack,
        clock,
        connectionTo,
        onAsked: (peer, bytes, answer, isAwaited) => {
          this.#received(peer, 'exchange', bytes);
          this.#asked(peer, bytes, answer, isAwaited);
        },
        onAnswered: (peer, exchange, bytes, rttMs) => {
          this.#received(peer, 'exchange', bytes);
          this.#emit({ type: 'response-received', peer, exchange, bytes, rttMs });
        },
        onUnanswered: (peer, exchange, reason) =>
          this.#emit({ type: 'request-failed', peer, exchange, reason }),
        onRefused: onRefusedMessage,
        onProgress: (peer) => this.#lastSeen.traffic(peer),
      },
      this.#options,
    );
    const { httpListen = () => null, listMembers = () => [] } = this.#modules;
    const peerExchange = new PeerExchange(
      { stack, connectionTo, members: listMembers, httpListen },
      this.#options,
    );
    const dialling: DialModules = {
      stack,
      clock,
      stop: this.#stop.signal,
      onHandshake: ({ peer }) => beats.repeat(peer),
      handshakeFailures: this.#handshakeFailures,
      health: this.#health,
    };
    const dialer = new Dialer(
      {
        clock,
        logger: this.#modules.logger,
        book: this.#book,
        dial: (...dial) => dialOnce(dialling, this.#options, ...dial),
        connected: (peer) => links.isConnected(peer),
        becoming: () => links.becoming + this.#handshakes.underWay,
        links: () => links.upCount,
        health: this.#health,
      },
      this.#options,
    );
    const gossip = new Gossip(
      {
        stack,
        logger: this.#modules.logger,
        connectionTo,
        onRefused: onRefusedMessage,
        onAcknowledged: (peer, bytes) => this.#emit({ type: 'acknowledged', peer, bytes }),
        onMessage: (peer, bytes) => {
          this.#received(peer, 'gossip', bytes);
          this.#emit({ type: 'gossip', peer, bytes });
        },
        mayForward: () => this.#modules.hasMemberList?.() ?? true,
        isBounded: () => !this.#view.has(null),
        onSent: (bytes) => this.#count('out', 'gossip', bytes),
      },
      this.#options,
    );
    this.#learnAddresses(stack);
    await gossip.start();
    await beats.start();
    await exchanges.start();
    await peerExchange.start();
    await answerMtuProbes(stack);
    links.start();
    try {
      await startStack(stack);
      this.#stop.signal.throwIfAborted();
    } catch (error) {
      links.stop();
      await stack.stop();
      throw error;
    }
    gossip.subscribe();
    this.#running = { stack, gossip, links, beats, exchanges, peerExchange, dialer };
    dialer.start();
    this.#view.start({ stack, links, book: this.#book, dialer });
    this.#modules.logger.info('p2p lung listens', { tag: TAG, addresses: this.listenMultiaddrs() });
  }

  #add(address: string, origin: AddressOrigin, source: NodeId | null = null): void {
    const { clock, logger } = this.#modules;
    const outcome = this.#book.add(address, origin, clock.monotonicMs(), source);
    if (origin === 'told' || (outcome !== 'malformed' && outcome !== 'full')) return;
    logger.warn('address not used', { tag: TAG, address: address.slice(0, 200), why: outcome });
  }

  /** Members say where they listen when they connect. */
  #learnAddresses(stack: Stack): void {
    stack.addEventListener('peer:identify', ({ detail: { peerId, listenAddrs, connection } }) => {
      const peer = peerId.toString();
      if (!isNodeId(peer)) return;
      const seenAt = connection.remoteAddr.toString();
      const endpoints = dialableEndpoints(listenAddrs, seenAt, this.#options.addressesPerPeerMax);
      this.#book.announced(peer, endpoints, this.#modules.clock.monotonicMs());
    });
  }

  /** The network may have healed. Dials this peer soon, or all peers with null. */
  #hurry(peer: NodeId | null): void {
    this.#book.hurry(peer, this.#modules.clock.monotonicMs(), this.#health());
  }

  #publish(running: Running | null, bytes: Uint8Array): void {
    if (bytes.length <= MESSAGE_BYTES_MAX) return running?.gossip.publish(bytes);
    const reason = `publish of ${bytes.length} bytes is too large`;
    this.#later(() => this.#emit({ type: 'refused', peer: null, what: 'message', reason }));
  }

  #reset(peer: NodeId): void {
    this.#running?.links.abort(peer, 'reset');
    this.#hurry(peer);
    this.#running?.dialer.wake();
  }

  #asked(peer: NodeId, bytes: Uint8Array, answer: Answer, isAwaited: () => boolean): void {
    let answered = false;
    const asked = { type: 'request-received', peer, bytes, isAwaited } as const;
    this.#emit({
      ...asked,
      answer: (reply, taken) => {
        if (answered) return;
        answered = true;
        this.#count('out', 'exchange', reply?.length ?? 0);
        answer(reply, taken);
      },
    });
  }

  #up(peer: NodeId, address: string): void {
    this.#emit({ type: 'link', peer, state: 'up', address });
    this.#lastSeen.linked(peer);
    this.healed(null);
  }

  #gone(peer: NodeId): void {
    this.#lastSeen.forget(peer);
    this.#running?.beats.forget(peer);
    this.#running?.gossip.setLazy(peer, false);
    this.#hurry(peer);
    this.#running?.dialer.wake();
  }

  #received(peer: NodeId, kind: TrafficKind, bytes: Uint8Array): void {
    this.#count('in', kind, bytes.length);
    this.#lastSeen.traffic(peer);
  }

  #refused(peer: string, reason: string): void {
    this.#emit({ type: 'refused', peer: isNodeId(peer) ? peer : null, what: 'message', reason });
  }

  #count(direction: 'in' | 'out', kind: TrafficKind, bytes: number): void {
    if (bytes > 0) this.#modules.onBytes?.(direction, kind, bytes);
  }

  /** Runs in a later turn, unless the lung stops first. */
  #later(run: () => void): void {
    setImmediate(() => {
      if (this.#sink !== null) run();
    });
  }

  #emit(event: LungEvent): void {
    this.#sink?.(event);
  }

  /** After this the lung reports no events and starts nothing new. */
  #quiet(): void {
    this.#sink = null;
    this.#stop.abort(new P2pStartError('p2p_stopped', 'stopped before it had started'));
  }

  async #close(): Promise<void> {
    this.#quiet();
    await this.#starting;
    const running = this.#running;
    this.#running = null;
    if (running === null) return;
    this.#view.stop();
    running.dialer.stop();
    running.exchanges.stop();
    running.links.stop();
    const { stack } = running;
    await Promise.all(
      stack.getConnections().map(async (connection) => {
        try {
          await connection.close({ signal: AbortSignal.timeout(this.#options.closeTimeoutMs) });
        } catch (error) {
          connection.abort(error instanceof Error ? error : new Error('stopping'));
        }
      }),
    );
    await stack.stop();
  }
}
