/**
 * The P2P lung. A lung is one of the node's two transports to the other members of its cluster. This lung uses libp2p,
 * and the other lung uses HTTP. The node's runtime passes commands ("effects") to a lung, and the lung reports what
 * happens as events.
 *
 * The lung keeps one authenticated TCP connection to each peer. The connection carries gossip (the broadcast of new
 * records over gossipsub), heartbeats, and exchanges (the requests and responses with which two nodes repair
 * differences between their states). A connection on which gossip works in both directions is called a link.
 *
 * This file starts and stops the components in the subfolders, and converts their callbacks to events:
 *
 * - libp2p/ assembles the libp2p stack, and internals/ adds safeguards that need undocumented parts of libp2p.
 * - private-network/ encrypts each connection with the cluster key.
 * - peers/ tracks the addresses of members and dials them, also after a network outage.
 * - links/ admits one connection per peer, and checks that gossip and large messages pass over that connection.
 * - streams/ carries new records, acknowledgements, heartbeats and exchanges.
 */
import type { LookupFunction } from 'node:net';
import type {
  AddressFailure,
  Clock,
  TrafficCounter,
  Identity,
  Logger,
  Lung,
  LungEffect,
  LungEvent,
  LungSink,
  MemberAddresses,
  TrafficKind,
} from '../../ports.ts';
import { MAX_GOSSIP_MESSAGE_BYTES } from '../../ports.ts';
import { isNodeId, type NodeId } from '../../protocol/ids.ts';
import { HandshakeLimiter } from './links/handshake-limiter.ts';
import { AddressBook, type Address, type AddressOrigin } from './peers/address-book.ts';
import { Heartbeats } from './streams/heartbeats.ts';
import { dialOnce, type DialDependencies } from './peers/dial.ts';
import { Dialer } from './peers/dialer.ts';
import { P2pStartError } from '../../errors.ts';
import { summarizeError } from './libp2p/errors.ts';
import { Exchanges, type RespondCallback } from './streams/exchanges.ts';
import { ConnectionGate } from './links/connection-gate.ts';
import { Gossip } from './streams/gossip.ts';
import { LastSeenTracker } from './links/last-seen-tracker.ts';
import { Links } from './links/links.ts';
import { scaleConcurrency, scaleDurationMs, type HealthMultiplierSource } from '../overload.ts';
import type { P2pTuning, P2pOptions, P2pSettings } from './options.ts';
import { HANDSHAKE_SLOT_TIMEOUT_MS, P2P_DEFAULTS } from './options.ts';
import { serveMtuProbes, logMtuFailures, probeMtu } from './links/mtu-probe.ts';
import { selectDialableEndpoints, getMultiaddrHost, parseAddress } from './peers/multiaddrs.ts';
import { shouldDialSecond } from './peers/dial-order.ts';
import { assembleStack, startStack } from './libp2p/stack.ts';
import { HandshakeFailureReporter } from './links/handshake-failure-reporter.ts';
import { PeerExchange, type HttpListenAddress } from './peers/peer-exchange.ts';
import type { Connection, Libp2pStack } from './libp2p/types.ts';
import { ActiveView } from './peers/active-view.ts';

export interface P2pLungDependencies {
  readonly identity: Identity;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Returns the factor by which this node lengthens its timeouts while it is overloaded. The default is always 1. */
  readonly getHealthMultiplier?: HealthMultiplierSource;
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
  /**
   * Counts payload bytes, without framing and encryption. A gossip message counts once per receiver when it is
   * published, and once when it first arrives. Relayed messages, duplicates and control messages are not counted.
   */
  readonly onBytes?: TrafficCounter;
  /**
   * Returns the address of this node's HTTP server, which other members may request. If the function is omitted or
   * returns null, they get no address.
   */
  readonly getHttpListenAddress?: () => HttpListenAddress | null;
  /** Resolves the host names in addresses. The default is the system's resolver. */
  readonly lookup?: LookupFunction;
  /** Returns whether a peer accepts no incoming connections, so that it is never dialled. The default is false. */
  readonly isDialOutOnly?: (peer: NodeId) => boolean;
  /** Returns whether HTTP can carry data to a peer, so that a link to it is not urgent. The default is false. */
  readonly isReachedOverHttp?: (peer: NodeId) => boolean;
  /** Returns the members that this node knows, which other members may request. By default the list is empty. */
  readonly listMembers?: () => readonly MemberAddresses[];
  /** Returns whether the cluster's operator has revoked a peer or has never admitted it. The default is false. */
  readonly isNonMember?: (peer: NodeId) => boolean;
  /**
   * Returns whether this node has the list of members. Without the list it cannot recognize non-members, and so
   * forwards no gossip. The default is true.
   */
  readonly hasMemberList?: () => boolean;
  /**
   * Called when a member enters the active view, which is the set of members that this node dials. The callee can then
   * look up the member's address.
   */
  readonly onPeerAddedToView?: (peer: NodeId) => void;
}

const LOG_TAG = 'LATTICE_P2P';

/**
 * How long this node's own listen addresses are cached. libp2p queries the kernel for all network interfaces on each
 * call, and the addresses are needed for every status request and whenever a dial is due.
 */
const LISTEN_ADDRESS_CACHE_MS = 1_000;

const MAX_LOGGED_ADDRESS_LENGTH = 200;

type SendRequestEffect = Extract<LungEffect, { type: 'send-request' }>;

/** The components that exist only while the lung is running. */
interface Components {
  readonly stack: Libp2pStack;
  readonly gossip: Gossip;
  readonly links: Links;
  readonly heartbeats: Heartbeats;
  readonly exchanges: Exchanges;
  readonly peerExchange: PeerExchange;
  readonly dialer: Dialer;
}

/**
 * Performs all effects except `poll`, which only the HTTP lung supports. An instance can be started only once, even if
 * its start has failed.
 */
export class P2pLung implements Lung {
  readonly name = 'p2p';

  readonly #dependencies: P2pLungDependencies;
  readonly #getHealthMultiplier: HealthMultiplierSource;
  readonly #options: P2pOptions;
  readonly #addressBook: AddressBook;
  readonly #activeView: ActiveView;
  readonly #connectionGate: ConnectionGate;
  readonly #lastSeenTracker: LastSeenTracker;
  readonly #handshakeFailureReporter: HandshakeFailureReporter;
  readonly #handshakeLimiter: HandshakeLimiter;
  /** Aborts when the lung stops or fails to start. */
  readonly #stopController = new AbortController();

  /** Receives the events of this lung. It is null before `start`, after a failed start, and after `stop`. */
  #sink: LungSink | null = null;
  /** This field is set earlier than `#components`, because peers may connect while libp2p is still starting. */
  #links: Links | null = null;
  #components: Components | null = null;
  #listenAddressCache: { readonly addresses: readonly string[]; readonly readAtMs: number } | null = null;
  /** Resolves when the start has either succeeded or failed. It is null before `start`. */
  #startSettled: Promise<void> | null = null;
  #stopPromise: Promise<void> | null = null;

  constructor(dependencies: P2pLungDependencies, options: P2pSettings & Partial<P2pTuning>) {
    const { identity, clock, random, onPeerAddedToView = () => undefined } = dependencies;
    this.#dependencies = dependencies;
    this.#getHealthMultiplier = dependencies.getHealthMultiplier ?? (() => 1);
    this.#options = { ...P2P_DEFAULTS, ...options };

    const emit = (event: LungEvent): void => this.#emit(event);
    this.#handshakeFailureReporter = new HandshakeFailureReporter(clock, emit);
    this.#lastSeenTracker = new LastSeenTracker({
      clock,
      emit,
      isLinked: (peer) => this.#links?.isUp(peer) ?? false,
      isConnected: (peer) => this.#links?.isConnected(peer) ?? false,
    });

    this.#activeView = new ActiveView({
      clock,
      getHealthMultiplier: this.#getHealthMultiplier,
      onPeerAdded: onPeerAddedToView,
    });
    this.#addressBook = new AddressBook(
      identity.id,
      random,
      this.#options,
      (endpoint) => shouldDialSecond(this.#listOwnEndpoints(), endpoint),
      (peer) => this.#activeView.has(peer) && (peer === null || !this.#isDialOutOnly(peer)),
    );
    for (const address of this.#options.bootstrap) this.#addToAddressBook(address, 'configured');

    this.#handshakeLimiter = new HandshakeLimiter({
      clock,
      getMaxConcurrency: () =>
        scaleConcurrency(this.#options.maxConcurrentDials, this.#getHealthMultiplier()),
      getSlotTimeoutMs: () => scaleDurationMs(HANDSHAKE_SLOT_TIMEOUT_MS, this.#getHealthMultiplier()),
      maxSilentConnections: this.#options.maxConnections,
    });
    this.#connectionGate = this.#createConnectionGate();
  }

  /**
   * Starts libp2p and begins to dial members.
   *
   * @throws P2pStartError if the start fails or times out. Nothing is left running in that case.
   */
  async start(sink: LungSink): Promise<void> {
    if (this.#startSettled !== null) throw new P2pStartError('p2p_start_failed', 'started twice');
    this.#sink = sink;

    const ignoreOutcome = (): void => undefined;
    const startup = this.#startComponents();
    this.#startSettled = startup.then(ignoreOutcome, ignoreOutcome);

    const { startTimeoutMs } = this.#options;
    const { promise: timeout, reject: rejectTimeout } = Promise.withResolvers<never>();
    const cancelTimer = this.#dependencies.clock.setTimer(startTimeoutMs, () => {
      rejectTimeout(new P2pStartError('p2p_start_timeout', `not started within ${startTimeoutMs} ms`));
    });

    try {
      await Promise.race([startup, timeout]);
    } catch (error) {
      // After a timeout the startup is still running. The stop signal makes it clean up and reject later.
      this.#signalStop();
      startup.catch(ignoreOutcome);

      if (error instanceof P2pStartError) throw error;
      throw new P2pStartError('p2p_start_failed', summarizeError(error), error);
    } finally {
      cancelTimer();
    }
  }

  stop(): Promise<void> {
    this.#stopPromise ??= this.#stopComponents();
    return this.#stopPromise;
  }

  perform(effect: LungEffect): void {
    switch (effect.type) {
      case 'publish':
        this.#publish(effect.bytes);
        return;
      case 'acknowledge':
        this.#components?.gossip.acknowledge(effect.peer, effect.bytes);
        return;
      case 'beat':
        this.#components?.heartbeats.send(effect.peer, effect.beacon);
        return;
      case 'send-request':
        this.#sendRequest(effect);
        return;
      case 'cancel-request':
        this.#runLater(() => this.#components?.exchanges.cancelRequest(effect.exchange));
        return;
      case 'poll':
        // The event `silent` reports a failed poll.
        this.#emitLater({ type: 'silent', peer: effect.peer, reason: 'the p2p lung does not poll' });
        return;
      case 'view':
        this.#activeView.set(effect.peers);
        return;
      case 'reset':
        // Aborting a connection emits an event at once, but a lung must not emit before `perform` has returned.
        this.#runLater(() => this.#resetConnection(effect.peer));
        return;
    }
  }

  /**
   * Adds an address at which a member may be found.
   *
   * @param address A libp2p address (multiaddr).
   * @param isReportedByPeer Whether the address comes from a member other than the one that listens there. Such an
   *   address is tried only a few times.
   * @param source The member that supplied the address. Omit it for an address from the settings or from DNS.
   */
  addAddress(address: string, isReportedByPeer = false, source?: NodeId): void {
    // The address book calls a second-hand address `told`, and any other discovered address `found`.
    this.#addToAddressBook(address, isReportedByPeer ? 'told' : 'found', source);
    this.#components?.dialer.wake();
  }

  /**
   * Returns the addresses that this node advertises, or else those on which it listens. Each address ends with this
   * node's id, so that other nodes can dial it. The list is empty while the lung is not running.
   */
  getListenMultiaddrs(): readonly string[] {
    if (this.#components === null) return [];

    const nowMs = this.#dependencies.clock.getMonotonicMs();
    const cache = this.#listenAddressCache;
    if (cache !== null && nowMs - cache.readAtMs < LISTEN_ADDRESS_CACHE_MS) return cache.addresses;

    const addresses = this.#components.stack.getMultiaddrs().map(String);
    this.#listenAddressCache = { addresses, readAtMs: nowMs };
    return addresses;
  }

  /**
   * Fetches the base URL of a linked member's HTTP server.
   *
   * @returns A list with the URL, an empty list if the member has no URL that this node can use, or null if the member
   *   did not respond.
   */
  async fetchHttpUrls(peer: NodeId): Promise<readonly string[] | null> {
    const urls = await this.#components?.peerExchange.fetchHttpUrls(peer);
    return urls ?? null;
  }

  /**
   * Fetches the list of the members that a linked peer knows.
   *
   * @returns The members that can be reached from this node, or null if the peer did not respond.
   */
  async fetchMembers(peer: NodeId): Promise<readonly MemberAddresses[] | null> {
    const members = await this.#components?.peerExchange.fetchMembers(peer);
    return members ?? null;
  }

  /**
   * Dials again soon, without the delays that earlier failures have built up. Call this method when some network path
   * works again, because other paths may then work too.
   *
   * @param peer The member that has become reachable, or null to redial all members.
   */
  handleNetworkRecovery(peer: NodeId | null): void {
    this.#expediteDials(peer);
    // The peer has probably noticed the recovery too, and only one of the two nodes should dial.
    if (peer !== null) this.#addressBook.yieldTo(peer, this.#dependencies.clock.getMonotonicMs());
    this.#components?.dialer.handleNetworkRecovery();
  }

  /** Returns the addresses that are known for a member. Those of a dial-out-only member are withheld. */
  listPeerAddresses(peer: NodeId): readonly string[] {
    return this.#isDialOutOnly(peer) ? [] : this.#addressBook.listPeerAddresses(peer);
  }

  /**
   * Returns the addresses at which a member has responded, and those that it has announced itself. The peer id at the
   * end of each address is left out. The list is empty for a dial-out-only member.
   */
  listSelfReportedEndpoints(peer: NodeId): readonly string[] {
    return this.#isDialOutOnly(peer) ? [] : this.#addressBook.listSelfReportedEndpoints(peer);
  }

  #isDialOutOnly(peer: NodeId): boolean {
    return this.#dependencies.isDialOutOnly?.(peer) === true;
  }

  /** Returns the peers to which this node can send gossip directly. */
  listGossipPeers(): readonly NodeId[] {
    return this.#components?.gossip.listSubscribers() ?? [];
  }

  /** Returns whether the member is in the active view, which is the set of members that this node dials. */
  isInActiveView(peer: NodeId): boolean {
    return this.#activeView.has(peer);
  }

  /** Lists the configured addresses at which the latest dial has failed. */
  listAddressFailures(): readonly AddressFailure[] {
    return this.#components?.dialer.listFailures() ?? [];
  }

  listKnownAddresses(): readonly Address[] {
    return this.#addressBook.list();
  }

  /** Creates and starts libp2p and all components. Rejects, and leaves nothing running, if the lung stops meanwhile. */
  async #startComponents(): Promise<void> {
    const { identity, clock, logger } = this.#dependencies;
    const stack = await assembleStack(
      {
        identity,
        clock,
        lookup: this.#dependencies.lookup,
        gater: this.#connectionGate.createHooks(),
        handshakeLimiter: this.#handshakeLimiter,
        onRefusedMessage: (peer, reason) => this.#reportRefusedMessage(peer, reason),
      },
      this.#options,
    );
    this.#stopController.signal.throwIfAborted();

    const links = this.#createLinks(stack);
    this.#links = links;
    // The callback may refer to `gossip`, which is created below, because no heartbeat arrives before libp2p starts.
    const heartbeats = this.#createHeartbeats(stack, links, (peer, isLazy) => gossip.setLazy(peer, isLazy));
    const exchanges = this.#createExchanges(stack, links);
    const peerExchange = this.#createPeerExchange(stack, links);
    const dialer = this.#createDialer(stack, links, heartbeats);
    const gossip = this.#createGossip(stack, links);

    // All handlers are registered before libp2p starts to accept connections.
    this.#listenForAddressAnnouncements(stack);
    await gossip.start();
    await heartbeats.start();
    await exchanges.start();
    await peerExchange.start();
    // An MTU probe is the message with which a peer checks that large packets pass over its connection.
    await serveMtuProbes(stack);
    links.start();

    try {
      await startStack(stack);
      this.#stopController.signal.throwIfAborted();
    } catch (error) {
      links.stop();
      await stack.stop();
      throw error;
    }

    gossip.subscribe();
    this.#components = { stack, gossip, links, heartbeats, exchanges, peerExchange, dialer };
    dialer.start();
    this.#activeView.start({ stack, links, addressBook: this.#addressBook, dialer });
    logger.info('listening for P2P connections', { tag: LOG_TAG, addresses: this.getListenMultiaddrs() });
  }

  #createConnectionGate(): ConnectionGate {
    const { identity, clock } = this.#dependencies;
    return new ConnectionGate(
      {
        ownId: identity.id,
        clock,
        getLastSeenMs: (peer) => this.#lastSeenTracker.getLastSeenMs(peer),
        onAlreadyConnected: (address, peer) => this.#components?.dialer.handleAlreadyConnected(address, peer),
        onAccepted: (connection) => {
          const remoteHost = getMultiaddrHost(connection.remoteAddr.toString());
          this.#handshakeLimiter.accept(connection, remoteHost);
        },
        onHandshakeEnded: (connection) => this.#handshakeLimiter.releaseSlot(connection),
        onHandshakeFailure: (address, reason) => this.#handshakeFailureReporter.report(address, reason),
        isNonMember: (peer) => this.#dependencies.isNonMember?.(peer) ?? false,
      },
      {
        simultaneousDialWindowMs: this.#options.dialTimeoutsMs[0] * 2,
        aliveMs: this.#options.livenessWindowMs,
        scaleDuration: (durationMs) => scaleDurationMs(durationMs, this.#getHealthMultiplier()),
      },
    );
  }

  #createLinks(stack: Libp2pStack): Links {
    const { clock, logger } = this.#dependencies;
    return new Links(
      {
        stack,
        clock,
        onUp: (peer, address) => this.#handleLinkUp(peer, address),
        onDown: (peer, reason) => this.#emit({ type: 'link', peer, state: 'down', reason }),
        onDisconnected: (peer) => this.#handleDisconnect(peer),
        probeMtu,
        onMtuFailures: (peer, failureCount) => logMtuFailures(logger, peer, failureCount),
        getHealthMultiplier: this.#getHealthMultiplier,
        isNonMember: (peer) => this.#dependencies.isNonMember?.(peer) ?? false,
      },
      this.#options,
    );
  }

  /**
   * Creates the component that sends and receives heartbeats.
   *
   * @param setPeerLazy Called for each received heartbeat with whether its sender is "lazy". A lazy peer gets its
   *   gossip from other members, so this node need not forward any gossip to it.
   */
  #createHeartbeats(
    stack: Libp2pStack,
    links: Links,
    setPeerLazy: (peer: NodeId, isLazy: boolean) => void,
  ): Heartbeats {
    return new Heartbeats(
      {
        stack,
        clock: this.#dependencies.clock,
        findConnection: (peer) => links.findConnection(peer),
        onBytes: (direction, byteCount) => this.#countBytes(direction, 'beat', byteCount),
        onHeartbeat: (peer, rttMs, beacon) => {
          setPeerLazy(peer, beacon.isLazy ?? false);
          this.#lastSeenTracker.recordHeartbeat(peer, rttMs, beacon);
        },
        onRefused: (peer, reason) => this.#reportRefusedMessage(peer, reason),
      },
      this.#options,
    );
  }

  #createExchanges(stack: Libp2pStack, links: Links): Exchanges {
    return new Exchanges(
      {
        stack,
        clock: this.#dependencies.clock,
        findConnection: (peer) => links.findConnection(peer),
        onRequest: (peer, bytes, respond, isRequesterWaiting) => {
          this.#recordInboundMessage(peer, 'exchange', bytes);
          this.#emitRequest(peer, bytes, respond, isRequesterWaiting);
        },
        onResponse: (peer, exchangeId, bytes, rttMs) => {
          this.#recordInboundMessage(peer, 'exchange', bytes);
          this.#emit({ type: 'response-received', peer, exchange: exchangeId, bytes, rttMs });
        },
        onRequestFailed: (peer, exchangeId, reason) =>
          this.#emit({ type: 'request-failed', peer, exchange: exchangeId, reason }),
        onRefused: (peer, reason) => this.#reportRefusedMessage(peer, reason),
        onProgress: (peer) => this.#lastSeenTracker.recordTraffic(peer),
      },
      this.#options,
    );
  }

  #createPeerExchange(stack: Libp2pStack, links: Links): PeerExchange {
    const { getHttpListenAddress = () => null, listMembers = () => [] } = this.#dependencies;
    return new PeerExchange(
      { stack, findConnection: (peer) => links.findConnection(peer), listMembers, getHttpListenAddress },
      this.#options,
    );
  }

  #createDialer(stack: Libp2pStack, links: Links, heartbeats: Heartbeats): Dialer {
    const { clock, logger } = this.#dependencies;
    const dialDependencies: DialDependencies = {
      stack,
      clock,
      stopSignal: this.#stopController.signal,
      onHandshake: ({ peer }) => heartbeats.resendLatest(peer),
      handshakeFailures: this.#handshakeFailureReporter,
      getHealthMultiplier: this.#getHealthMultiplier,
    };
    return new Dialer(
      {
        clock,
        logger,
        addressBook: this.#addressBook,
        dial: (...dialArguments) => dialOnce(dialDependencies, this.#options, ...dialArguments),
        isConnected: (peer) => links.isConnected(peer),
        countPendingConnections: () => links.pendingCount + this.#handshakeLimiter.runningCount,
        countLinks: () => links.upCount,
        getHealthMultiplier: this.#getHealthMultiplier,
      },
      this.#options,
    );
  }

  #createGossip(stack: Libp2pStack, links: Links): Gossip {
    return new Gossip(
      {
        stack,
        logger: this.#dependencies.logger,
        findConnection: (peer) => links.findConnection(peer),
        onRefused: (peer, reason) => this.#reportRefusedMessage(peer, reason),
        onAcknowledged: (peer, bytes) => this.#emit({ type: 'acknowledged', peer, bytes }),
        onMessage: (peer, bytes) => {
          this.#recordInboundMessage(peer, 'gossip', bytes);
          this.#emit({ type: 'gossip', peer, bytes });
        },
        canForward: () => this.#dependencies.hasMemberList?.() ?? true,
        // A bounded view is limited to some members. Null stands for an unknown node, which only an unbounded view
        // includes.
        hasBoundedView: () => !this.#activeView.has(null),
        onSent: (byteCount) => this.#countBytes('out', 'gossip', byteCount),
      },
      this.#options,
    );
  }

  /** Returns the addresses on which this node listens, without the peer id at their end. */
  #listOwnEndpoints(): readonly string[] {
    const endpoints = this.getListenMultiaddrs().map((address) => parseAddress(address)?.endpoint);
    return endpoints.filter((endpoint) => endpoint !== undefined);
  }

  /** Adds an address, and logs a warning if it is rejected. A second-hand address (`told`) causes no warning. */
  #addToAddressBook(address: string, origin: AddressOrigin, source: NodeId | null = null): void {
    const { clock, logger } = this.#dependencies;
    const outcome = this.#addressBook.add(address, origin, clock.getMonotonicMs(), source);

    const isRejected = outcome === 'malformed' || outcome === 'full';
    const isReportedByPeer = origin === 'told';
    if (!isRejected || isReportedByPeer) return;

    const shortenedAddress = address.slice(0, MAX_LOGGED_ADDRESS_LENGTH);
    logger.warn('P2P peer address ignored: it is malformed, or the address list is full', {
      tag: LOG_TAG,
      address: shortenedAddress,
      why: outcome,
    });
  }

  /** Records the listen addresses that each peer announces through libp2p's identify protocol when it connects. */
  #listenForAddressAnnouncements(stack: Libp2pStack): void {
    stack.addEventListener('peer:identify', (event) => {
      const { peerId, listenAddrs, connection } = event.detail;
      const peer = peerId.toString();
      if (!isNodeId(peer)) return;

      const remoteAddress = connection.remoteAddr.toString();
      const endpoints = selectDialableEndpoints(
        listenAddrs,
        remoteAddress,
        this.#options.maxAddressesPerPeer,
      );
      this.#addressBook.recordAnnouncement(peer, endpoints, this.#dependencies.clock.getMonotonicMs());
    });
  }

  /** Brings forward the next dials to a peer, or to all peers if `peer` is null. */
  #expediteDials(peer: NodeId | null): void {
    this.#addressBook.expediteDials(
      peer,
      this.#dependencies.clock.getMonotonicMs(),
      this.#getHealthMultiplier(),
    );
  }

  #publish(bytes: Uint8Array): void {
    if (bytes.length > MAX_GOSSIP_MESSAGE_BYTES) {
      const reason = `publish of ${bytes.length} bytes is too large`;
      this.#emitLater({ type: 'refused', peer: null, what: 'message', reason });
      return;
    }
    this.#components?.gossip.publish(bytes);
  }

  #sendRequest(effect: SendRequestEffect): void {
    const components = this.#components;
    if (components === null) {
      const { peer, exchange } = effect;
      this.#emitLater({ type: 'request-failed', peer, exchange, reason: 'not started' });
      return;
    }

    this.#countBytes('out', 'exchange', effect.bytes.length);
    const timeoutMs = scaleDurationMs(effect.timeoutMs, this.#getHealthMultiplier());
    // The outcome arrives through the callbacks in `#createExchanges`.
    void components.exchanges.sendRequest({ ...effect, timeoutMs });
  }

  /** Aborts the connection to a peer, and dials the peer again soon. */
  #resetConnection(peer: NodeId): void {
    this.#components?.links.abort(peer, 'reset');
    this.#expediteDials(peer);
    this.#components?.dialer.wake();
  }

  /** Emits the event for a peer's request. If the event's handler responds twice, only the first response is sent. */
  #emitRequest(
    peer: NodeId,
    bytes: Uint8Array,
    respond: RespondCallback,
    isRequesterWaiting: () => boolean,
  ): void {
    let hasResponded = false;
    const respondOnce: RespondCallback = (responseBytes, onSent) => {
      if (hasResponded) return;
      hasResponded = true;

      this.#countBytes('out', 'exchange', responseBytes?.length ?? 0);
      respond(responseBytes, onSent);
    };
    this.#emit({ type: 'request-received', peer, bytes, isRequesterWaiting, respond: respondOnce });
  }

  #handleLinkUp(peer: NodeId, address: string): void {
    this.#emit({ type: 'link', peer, state: 'up', address });
    this.#lastSeenTracker.handleLinkUp(peer);

    // A new link suggests that a network outage has ended, so all other members are dialled again soon. A member that
    // HTTP reaches loses nothing by waiting for its turn.
    const { clock, isReachedOverHttp } = this.#dependencies;
    const canWait = (member: NodeId): boolean =>
      isReachedOverHttp?.(member) === true && this.#components?.links.isConnected(member) !== true;
    this.#addressBook.spreadDials(clock.getMonotonicMs(), canWait);
    this.handleNetworkRecovery(null);
  }

  /** Discards the state of a peer whose connection has closed, and dials the peer again soon. */
  #handleDisconnect(peer: NodeId): void {
    this.#lastSeenTracker.forget(peer);
    this.#components?.heartbeats.forget(peer);
    this.#components?.gossip.setLazy(peer, false);

    this.#expediteDials(peer);
    this.#components?.dialer.wake();
  }

  /** Counts the bytes of a received message, and records the message as a sign of life of its sender. */
  #recordInboundMessage(peer: NodeId, trafficKind: TrafficKind, bytes: Uint8Array): void {
    this.#countBytes('in', trafficKind, bytes.length);
    this.#lastSeenTracker.recordTraffic(peer);
  }

  #reportRefusedMessage(peer: string, reason: string): void {
    this.#emit({ type: 'refused', peer: isNodeId(peer) ? peer : null, what: 'message', reason });
  }

  #countBytes(direction: 'in' | 'out', trafficKind: TrafficKind, byteCount: number): void {
    if (byteCount > 0) this.#dependencies.onBytes?.(direction, trafficKind, byteCount);
  }

  /** Runs a task in a later turn of the event loop, unless the lung has stopped by then. */
  #runLater(task: () => void): void {
    setImmediate(() => {
      if (this.#sink !== null) task();
    });
  }

  /** Emits an event in a later turn of the event loop, because a lung must not emit before `perform` has returned. */
  #emitLater(event: LungEvent): void {
    this.#runLater(() => this.#emit(event));
  }

  #emit(event: LungEvent): void {
    this.#sink?.(event);
  }

  /** Stops all further events, and aborts a start or any dials that are in progress. */
  #signalStop(): void {
    this.#sink = null;
    this.#stopController.abort(new P2pStartError('p2p_stopped', 'stopped before it had started'));
  }

  async #stopComponents(): Promise<void> {
    this.#signalStop();
    await this.#startSettled;

    const components = this.#components;
    this.#components = null;
    if (components === null) return;

    this.#activeView.stop();
    components.dialer.stop();
    components.exchanges.stop();
    components.links.stop();

    const { stack } = components;
    await Promise.all(stack.getConnections().map((connection) => this.#closeConnection(connection)));
    await stack.stop();
  }

  /** Closes a connection gracefully, and aborts it if that fails or takes too long. */
  async #closeConnection(connection: Connection): Promise<void> {
    try {
      await connection.close({ signal: AbortSignal.timeout(this.#options.closeTimeoutMs) });
    } catch (error) {
      connection.abort(error instanceof Error ? error : new Error('stopping'));
    }
  }
}
