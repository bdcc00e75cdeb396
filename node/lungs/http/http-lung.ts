/**
 * The HTTP lung. A lung is one of the node's two transports to the other members of its cluster, and the other lung
 * uses libp2p (P2P). The node's runtime passes commands ("effects") to a lung, and the lung reports what happens as
 * events. This lung sends three kinds of request:
 *
 * - A probe finds out which member responds at a URL, or fetches information from that member.
 * - A poll fetches the summary of a member's state. A long poll waits at the member until the state changes.
 * - An exchange carries one request and one response of anti-entropy, which repairs differences between two states.
 *
 * Read client/endpoint-registry.ts next, which tracks the member at each URL, and client/member-client.ts, which sends
 * the requests. The folder server/ handles the requests of other members, noise/ encrypts all messages, and
 * reverse/ carries the requests to members that accept no incoming connections.
 */
import assert from 'node:assert/strict';
import {
  MAX_EXCHANGE_BYTES,
  type AddressFailure,
  type Clock,
  type TrafficCounter,
  type Logger,
  type Lung,
  type LungEffect,
  type LungEvent,
  type LungSink,
  type MemberAddresses,
} from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';
import type { SizeFailure } from '../../protocol/sync/page-size.ts';
import { ConcurrencyLimiter, scaleConcurrency, type HealthMultiplierSource } from '../overload.ts';
import {
  parseP2pAddresses,
  readBeacon,
  findSizeFailure,
  createGetRequest,
  wasRefusedAsTooLarge,
  parseMemberUrls,
} from './client/member-queries.ts';
import { pollState } from './client/poll.ts';
import { EndpointRegistry, HTTP_LOG_TAG } from './client/endpoint-registry.ts';
import type { DuplicateIdDetector } from './duplicate-id-detector.ts';
import { MemberClient, parseJson, type RequestOutcome, type MemberRequest } from './client/member-client.ts';
import {
  DIAL_OUT_ONLY_HEADER,
  formatHttpUrl,
  IDENTITY_PATH,
  PORT_HEADER,
  STATE_PATH,
  STATUS_PATH,
  SYNC_PATH,
  URL_HEADER,
  type MemberKeys,
} from './member-protocol.ts';
import {
  HTTP_LUNG_DEFAULTS,
  MAX_CONCURRENT_PROBES,
  MAX_LONG_POLL_MS,
  SYNC_ROUTE_DEFAULTS,
  type HttpLungTuning,
  type HttpLungSettings,
} from './options.ts';
import { RequestFetcher } from './reverse/request-fetcher.ts';
import type { ReverseChannel } from './reverse/reverse-channel.ts';
import { HostResolver } from '../../system/network/host-resolver.ts';
import { isLoopbackHost, NO_PROXIES } from '../../system/network/socket-pool.ts';
import { RunningRequests } from './client/running-requests.ts';
import { isLoopbackUrl, type Endpoint } from './client/endpoint.ts';

export interface HttpLungDependencies {
  /** The id of this node. */
  readonly self: NodeId;
  /** Returns the current keys of the cluster. */
  readonly getKeys: () => MemberKeys;
  readonly clock: Clock;
  /** Returns the factor by which this node lengthens its timeouts while it is overloaded. The default is always 1. */
  readonly getHealthMultiplier?: HealthMultiplierSource;
  readonly logger: Logger;
  /** Resolves host names. By default, the lung has a resolver of its own. */
  readonly hostResolver?: HostResolver;
  /**
   * Counts the bytes of this node's requests and of their responses, including headers. The middleware in server/
   * counts the traffic that other members initiate.
   */
  readonly onBytes?: TrafficCounter;
  /**
   * Returns the address of this node's HTTP server, whose port is advertised in requests. If the function is omitted or
   * returns null, no port is advertised.
   */
  readonly getListenAddress?: () => { readonly host: string; readonly port: number } | null;
  /** Detects other processes that use this node's identity. If it is omitted, there is no such detection. */
  readonly duplicateIdDetector?: DuplicateIdDetector;
  /** Signs bytes with this node's Ed25519 key, in order to prove the node's identity. */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}

export type HttpLungOptions = HttpLungSettings & Partial<HttpLungTuning>;

type PollEffect = Extract<LungEffect, { type: 'poll' }>;
type SendRequestEffect = Extract<LungEffect, { type: 'send-request' }>;

/** Maps the addresses that stand for all interfaces to the loopback address of the same IP version. */
const LOOPBACK_BY_WILDCARD = new Map([
  ['0.0.0.0', '127.0.0.1'],
  ['::', '::1'],
]);

/** Performs the effects `poll`, `send-request`, `cancel-request` and `reset`. Any other effect fails an assertion. */
export class HttpLung implements Lung {
  readonly name = 'http';
  /** The routes in server/ report their events to this function. The lung forwards the events while it is running. */
  readonly sink: LungSink = (event) => this.#emit(event);

  readonly #dependencies: HttpLungDependencies;
  readonly #responseTimeoutMs: number;
  readonly #advertisedUrl: string | null;
  readonly #client: MemberClient;
  /** Fetches the other members' requests. It is null unless this node accepts no incoming connections. */
  readonly #requestFetcher: RequestFetcher | null;
  readonly #runningRequests = new RunningRequests();
  readonly #endpointRegistry: EndpointRegistry;
  /** Sends a probe. Probes have a low priority, so only a limited number of them run at the same time. */
  readonly #sendProbe: (endpoint: Endpoint, request: MemberRequest) => Promise<RequestOutcome>;
  /** The abort controller of the running poll of each peer. */
  readonly #runningPolls = new Map<NodeId, AbortController>();
  /** The abort controller of each running exchange, by the exchange's number. */
  readonly #runningExchanges = new Map<number, AbortController>();
  #isStopped = false;
  /** Receives the events of this lung. It is null before the lung has started and after it has stopped. */
  #runtimeSink: LungSink | null = null;

  constructor(dependencies: HttpLungDependencies, options: HttpLungOptions) {
    const {
      self,
      clock,
      logger,
      duplicateIdDetector,
      getHealthMultiplier = () => 1,
      onBytes = () => undefined,
      hostResolver = new HostResolver({ clock, logger }),
    } = dependencies;
    const {
      urls,
      proxies = NO_PROXIES,
      advertisedUrl = null,
      isDialOutOnly = false,
      ...tuningOverrides
    } = options;
    const tuning = { ...HTTP_LUNG_DEFAULTS, ...tuningOverrides };
    this.#dependencies = dependencies;
    this.#responseTimeoutMs = tuning.responseTimeoutMs;
    this.#advertisedUrl = advertisedUrl;

    this.#client = new MemberClient({
      ...dependencies,
      onBytes,
      getHealthMultiplier,
      hostResolver,
      createAddressHeaders: (endpoint) => this.#createAddressHeaders(endpoint),
    });
    const fetcherDependencies = {
      clock,
      client: this.#client,
      runningRequests: this.#runningRequests,
      findEndpoint: (member: NodeId) => this.#endpointRegistry.findEndpoint(member),
      findOwnUrl: () => this.#findOwnUrl(),
    };
    this.#requestFetcher = isDialOutOnly
      ? new RequestFetcher(fetcherDependencies, tuning.responseTimeoutMs)
      : null;

    const probeLimiter = new ConcurrencyLimiter(() =>
      scaleConcurrency(MAX_CONCURRENT_PROBES, getHealthMultiplier()),
    );
    this.#sendProbe = (endpoint, request) => probeLimiter.run(() => this.#client.send(endpoint, request));

    this.#endpointRegistry = new EndpointRegistry(
      {
        self,
        clock,
        logger,
        hostResolver,
        runningRequests: this.#runningRequests,
        sendProbe: this.#sendProbe,
        emit: (event) => {
          if (event.type === 'link' && event.state === 'up') this.#requestFetcher?.startFetching(event.peer);
          this.#emit(event);
        },
      },
      tuning,
      proxies,
    );
    duplicateIdDetector?.setListeners(
      (peer) => this.#endpointRegistry.probePeerSoon(peer),
      // The event `twin` reports a duplicate identity, which means two processes with the same node key.
      (duplicate) => this.#emit({ type: 'twin', ...duplicate }),
    );
    for (const url of urls) this.#endpointRegistry.add(url, 'configured');
  }

  async start(sink: LungSink): Promise<void> {
    assert(this.#runtimeSink === null, 'a lung starts once');
    if (this.#isStopped) return;

    this.#runtimeSink = sink;
    this.#endpointRegistry.start();
    // This lung has nothing to wait for. The method is asynchronous only because the `Lung` interface requires it.
    await Promise.resolve();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#requestFetcher?.stop();
    this.#runningRequests.abortAll();
    this.#endpointRegistry.stop();
    await this.#runningRequests.waitForAll();
    this.#runtimeSink = null;
  }

  perform(effect: LungEffect): void {
    if (this.#runtimeSink === null || this.#isStopped) return;

    switch (effect.type) {
      case 'poll':
        return this.#startPoll(effect);
      case 'send-request':
        return this.#startExchange(effect);
      case 'cancel-request':
        this.#runningExchanges.get(effect.exchange)?.abort();
        return;
      case 'reset':
        // The endpoint's HTTP agent holds all sockets to the peer, so destroying the agent closes them.
        this.#endpointRegistry.findEndpoint(effect.peer)?.agent.destroy();
        return;
      case 'publish':
      case 'acknowledge':
      case 'beat':
      case 'view':
        return assert.fail(`the HTTP lung cannot ${effect.type}`);
    }
  }

  /**
   * Adds an address at which a member may be found.
   *
   * @param address A base URL with the scheme http or https. Any other text is ignored.
   * @param isReportedByPeer Whether the address comes from another member. Such an address is tried only a few times,
   *   and causes no warning if it is invalid.
   */
  addAddress(address: string, isReportedByPeer = false): void {
    // The second argument is the origin of the address: `told` by another member, or `found` by this node.
    this.#endpointRegistry.add(address, isReportedByPeer ? 'told' : 'found');
  }

  /**
   * Adds the address that a member has advertised in a request, unless the member is already reachable. A dial-out-only
   * member is dialled only by other such members, which must be at its own site if they can reach it.
   *
   * @param url The advertised address, or null if the request contains none.
   * @param isMemberDialOutOnly If this is false, a reverse channel from an earlier run of the member is closed.
   */
  addRequesterAddress(member: NodeId, url: string | null, isMemberDialOutOnly = false): void {
    if (!isMemberDialOutOnly) this.#endpointRegistry.closeReverseChannel(member);
    if (url === null) return;

    const mayDial = !isMemberDialOutOnly || this.#requestFetcher !== null;
    if (mayDial) this.#endpointRegistry.addRequesterAddress(member, url);
    else this.#endpointRegistry.noteClosedAddress(member, url);
  }

  /** Returns the channel to a member that fetches its requests, or null if this node needs no such channel. */
  openReverseChannel(member: NodeId): ReverseChannel | null {
    const isNeeded = this.#requestFetcher === null && member !== this.#dependencies.self;
    return isNeeded ? this.#endpointRegistry.openReverseChannel(member) : null;
  }

  /** Returns whether the member fetches its requests, because this node cannot connect to it. */
  isDialOutOnly(peer: NodeId): boolean {
    return this.#endpointRegistry.isDialOutOnly(peer);
  }

  /** Returns the base URL that is used for a member, or null if none is known. */
  findUrl(peer: NodeId): string | null {
    const endpoint = this.#endpointRegistry.findEndpoint(peer);
    return endpoint?.reverseChannel === null ? endpoint.url : null;
  }

  /** Lists the configured URLs at which the latest request has failed. */
  listAddressFailures(): readonly AddressFailure[] {
    return this.#endpointRegistry.listFailures();
  }

  /** Returns whether the member responded to the latest request. */
  isResponding(peer: NodeId): boolean {
    return this.#endpointRegistry.isResponding(peer);
  }

  /** The members that responded to their latest request. */
  get respondingPeers(): readonly NodeId[] {
    return this.#endpointRegistry.respondingPeers;
  }

  /** Returns the URLs of the proxies through which members are reached, without credentials. */
  listProxiesInUse(): readonly string[] {
    return this.#endpointRegistry.listProxiesInUse();
  }

  /** Returns one URL for each member, and all URLs at which the member is not known yet. */
  listUrls(): readonly string[] {
    return this.#endpointRegistry.listUrls();
  }

  /** The number of URLs in `listUrls` that have never turned out to lead to this node itself. */
  get peerUrlCount(): number {
    return this.#endpointRegistry.peerUrlCount;
  }

  /**
   * Fetches the addresses on which a member listens for P2P connections.
   *
   * @returns Up to 16 libp2p multiaddrs, or null if the member did not respond. The list may still be empty.
   */
  async fetchP2pAddresses(peer: NodeId): Promise<readonly string[] | null> {
    const endpoint = this.#endpointRegistry.findEndpoint(peer);
    if (endpoint === undefined) return null;

    const identity = await this.#fetchJson(peer, IDENTITY_PATH);
    return parseP2pAddresses(identity, endpoint.url);
  }

  /**
   * Fetches the list of the members that a peer knows.
   *
   * @returns The members with the addresses that are usable from this node, or null if the peer did not respond.
   */
  async fetchMembers(peer: NodeId): Promise<readonly MemberAddresses[] | null> {
    const endpoint = this.#endpointRegistry.findEndpoint(peer);
    if (endpoint === undefined) return null;

    const status = await this.#fetchJson(peer, STATUS_PATH);
    if (status === null) return null;

    // A peer on another machine may report loopback URLs, which would lead to the wrong machine from here. A URL is
    // therefore used only if it is of the same kind, loopback or not, as the peer's own URL.
    const isPeerOnLoopback = isLoopbackUrl(endpoint.url);
    return parseMemberUrls(status).map((member) => {
      const isUsable = isLoopbackUrl(member.url) === isPeerOnLoopback;
      return { peer: member.peer, addresses: isUsable ? [member.url] : [] };
    });
  }

  /** Sends a GET request to a member, and returns the parsed JSON body. Returns null if the request fails. */
  async #fetchJson(peer: NodeId, path: string): Promise<unknown> {
    const endpoint = this.#endpointRegistry.findEndpoint(peer);
    if (endpoint === undefined || this.#isStopped) return null;

    const request = createGetRequest({
      trafficKind: 'probe',
      expectedMember: peer,
      target: path,
      timeoutMs: this.#responseTimeoutMs,
    });
    // `run` registers the request, so that `stop` can abort it. `run` returns nothing, so a promise carries the
    // outcome.
    const { promise: outcomePromise, resolve } = Promise.withResolvers<RequestOutcome>();
    this.#runningRequests.run(request, async () => {
      resolve(await this.#sendProbe(endpoint, request));
    });

    const outcome = await outcomePromise;
    const isSuccess = outcome.kind === 'authenticated' && outcome.status === 200;
    return isSuccess ? parseJson(outcome.body) : null;
  }

  /** Creates the headers that tell the member at the endpoint how to reach this node. */
  #createAddressHeaders({ url, reverseChannel }: Endpoint): Readonly<Record<string, string>> {
    // A member that fetches its requests already knows this node's address.
    if (reverseChannel !== null) return {};

    const headers: Record<string, string> =
      this.#requestFetcher === null ? {} : { [DIAL_OUT_ONLY_HEADER]: '1' };
    if (this.#advertisedUrl !== null) return { ...headers, [URL_HEADER]: this.#advertisedUrl };

    const listenAddress = this.#dependencies.getListenAddress?.() ?? null;
    const isReachable = listenAddress !== null && (!isLoopbackHost(listenAddress.host) || isLoopbackUrl(url));
    return isReachable ? { ...headers, [PORT_HEADER]: String(listenAddress.port) } : headers;
  }

  /** Returns the base URL at which this node reaches its own HTTP server, or null if that server is not listening. */
  #findOwnUrl(): string | null {
    const listenAddress = this.#dependencies.getListenAddress?.() ?? null;
    if (listenAddress === null) return null;

    const { host, port } = listenAddress;
    return formatHttpUrl(LOOPBACK_BY_WILDCARD.get(host) ?? host, port);
  }

  /** Polls a peer, and emits either `peer-seen` or `silent`. An earlier poll of the same peer is aborted. */
  #startPoll({ peer, root, waitMs }: PollEffect): void {
    this.#runningPolls.get(peer)?.abort();

    const endpoint = this.#endpointRegistry.findEndpoint(peer);
    if (endpoint === undefined) {
      this.#emitLater({ type: 'silent', peer, reason: 'no address known' });
      return;
    }

    const longPollMs = Math.min(Math.max(0, Math.round(waitMs)), MAX_LONG_POLL_MS);
    // The Merkle root of a member's state serves as the ETag of the state.
    const request = createGetRequest(
      { trafficKind: 'poll', expectedMember: peer, target: STATE_PATH, timeoutMs: this.#responseTimeoutMs },
      `"${root}"`,
    );
    const pollDependencies = {
      client: this.#client,
      clock: this.#dependencies.clock,
      onPollModeChange: (usesShortPolls: boolean) => this.#logPollModeChange(endpoint, usesShortPolls),
    };

    this.#runningPolls.set(peer, request.abortController);
    this.#runningRequests.run(request, async () => {
      const poll = { shortPollRequest: request, longPollMs };
      const { outcome, wasLongPoll } = await pollState(pollDependencies, endpoint, poll);
      if (this.#runningPolls.get(peer) === request.abortController) this.#runningPolls.delete(peer);

      const failureReason = this.#recordOutcome(endpoint, outcome);
      if (outcome.kind === 'aborted') return;

      // The beacon is the summary of the peer's state.
      const beacon = outcome.kind === 'authenticated' ? readBeacon(outcome, endpoint, root) : null;
      if (outcome.kind !== 'authenticated' || beacon === null) {
        this.#emit({
          type: 'silent',
          peer,
          reason: failureReason ?? 'the response is not a valid state summary',
        });
        return;
      }
      this.#emit({ type: 'peer-seen', peer, rttMs: wasLongPoll ? null : outcome.rttMs, beacon });
    });
  }

  #logPollModeChange(endpoint: Endpoint, usesShortPolls: boolean): void {
    const message = usesShortPolls
      ? 'long polls are being cut off; falling back to short polls. Check the timeouts of any proxy between the members'
      : 'long polls work again';
    this.#dependencies.logger.info(message, { tag: HTTP_LOG_TAG, url: endpoint.url });
  }

  /** Sends an anti-entropy request, and emits either `response-received` or `request-failed`. */
  #startExchange({ peer, exchange, bytes, timeoutMs }: SendRequestEffect): void {
    const endpoint = this.#endpointRegistry.findEndpoint(peer);
    if (endpoint === undefined) {
      this.#emitLater({ type: 'request-failed', peer, exchange, reason: 'no address known' });
      return;
    }
    if (bytes.length > MAX_EXCHANGE_BYTES) {
      const reason = `a message of ${bytes.length} bytes is too large`;
      this.#emitLater({ type: 'request-failed', peer, exchange, reason });
      return;
    }

    // On a slow line, exchanges that the core has given up may still be running. The member would refuse more.
    if (endpoint.runningExchangeCount >= SYNC_ROUTE_DEFAULTS.maxExchangesPerMember) {
      this.#emitLater({ type: 'request-failed', peer, exchange, reason: 'too many transfers are running' });
      return;
    }

    const request: MemberRequest = {
      trafficKind: 'exchange',
      method: 'POST',
      expectedMember: peer,
      target: SYNC_PATH,
      ifNoneMatch: '',
      body: bytes,
      maxResponseBytes: MAX_EXCHANGE_BYTES,
      longPollMs: 0,
      timeoutMs,
      // A long response delays the polls on a thin line, so its parts count as signs of life.
      onProgress: () => this.#emit({ type: 'peer-seen', peer, rttMs: null, beacon: null }),
      abortController: new AbortController(),
    };
    const emitFailure = (reason: string, sizeFailure: SizeFailure = null): void =>
      this.#emit({ type: 'request-failed', peer, exchange, reason, sizeFailure });

    endpoint.runningExchangeCount += 1;
    this.#runningExchanges.set(exchange, request.abortController);
    this.#runningRequests.run(request, async () => {
      const outcome = await this.#client.send(endpoint, request);
      endpoint.runningExchangeCount -= 1;
      this.#runningExchanges.delete(exchange);
      const failureReason = this.#recordOutcome(endpoint, outcome);
      if (outcome.kind === 'aborted') return;
      if (outcome.kind !== 'authenticated') {
        emitFailure(failureReason ?? 'no answer', findSizeFailure(outcome));
        return;
      }

      // Even an error response shows that the peer is alive.
      this.#emit({ type: 'peer-seen', peer, rttMs: null, beacon: null });
      if (outcome.status !== 200) {
        emitFailure(`answered ${outcome.status}`);
        return;
      }
      this.#emit({ type: 'response-received', peer, exchange, bytes: outcome.body, rttMs: outcome.rttMs });
    });
  }

  /**
   * Records the outcome of a request in the endpoint registry, unless the endpoint has been removed in the meantime.
   *
   * @returns The reason why the request failed, or null if the expected member responded or the request was aborted.
   */
  #recordOutcome(endpoint: Endpoint, outcome: RequestOutcome): string | null {
    const isRegistered = this.#endpointRegistry.has(endpoint);
    switch (outcome.kind) {
      case 'authenticated':
        if (isRegistered) this.#endpointRegistry.recordResponse(endpoint, outcome);
        return null;
      case 'misdirected':
        // Another member has responded at this URL. A new probe finds out which member that is.
        if (isRegistered) {
          this.#endpointRegistry.recordFailure(endpoint, outcome);
          this.#endpointRegistry.probe(endpoint);
        }
        return outcome.reason;
      case 'failed':
      case 'unauthenticated':
        // If a proxy has refused the request as too large, the member is not to blame, so no failure is recorded.
        if (isRegistered && !wasRefusedAsTooLarge(outcome))
          this.#endpointRegistry.recordFailure(endpoint, outcome);
        return outcome.reason;
      case 'aborted':
        return null;
    }
  }

  /** Emits an event in the next turn of the event loop, because a lung must not emit before `perform` has returned. */
  #emitLater(event: LungEvent): void {
    setImmediate(() => this.#emit(event));
  }

  #emit(event: LungEvent): void {
    if (this.#runtimeSink !== null && !this.#isStopped) {
      this.#runtimeSink(event);
      return;
    }

    // While the lung is not running, it drops events. A member's request is refused, so that the member need not wait.
    if (event.type === 'request-received') event.respond(null);
  }
}
