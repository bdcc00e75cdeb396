/**
 * Tracks which member of the cluster responds at which URL, for the node's HTTP transport. An endpoint is a base URL
 * together with what is known about it. Only authenticated responses count. The member at a URL can change, because
 * addresses are reassigned and nodes may return with a new identity.
 *
 * The registry identifies the member at a URL by sending a request, called a probe:
 *
 * - A new URL is probed until a member responds. The delay between probes starts at 250 ms and doubles up to 10 s, with
 *   jitter. The first response brings the link to that member up.
 * - A URL is probed again after three consecutive failures, or when an unexpected member responds. The URL stays
 *   assigned to its member until the probe shows otherwise.
 * - A URL of a member that accepts no incoming connections is left alone after a failed probe. One probe in ten minutes
 *   checks that the URL has no new owner.
 *
 * Missing responses do not take a link down, because the node's failure detector evaluates them. A link goes down only
 * when the member's last URL is forgotten or taken over by another member.
 *
 * In this folder, member-client.ts sends the requests, request-watch.ts limits their time, and poll.ts implements
 * polling.
 */
import type { AddressFailure, Clock, Logger, LungEvent } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { UnreachableAddressLog } from '../../unreachable-address-log.ts';
import { readBeacon, createGetRequest, type AuthenticatedResponse } from './member-queries.ts';
import { LongPollPolicy } from './long-poll-policy.ts';
import { ANY_MEMBER, type RequestOutcome, type MemberRequest } from './member-client.ts';
import { STATE_PATH } from '../member-protocol.ts';
import { PROBE_TIMEOUT_FACTORS, type HttpLungTuning } from '../options.ts';
import { ReverseChannel } from '../reverse/reverse-channel.ts';
import type { HostResolver } from '../../../system/network/host-resolver.ts';
import { createLoginCheck } from '../../../system/network/proxy-login-check.ts';
import { ProxyLogin } from '../../../system/network/proxy-login.ts';
import { createSocketPool, NO_PROXIES, type Proxies } from '../../../system/network/socket-pool.ts';
import type { RunningRequests } from './running-requests.ts';
import { closeIdleSockets, createEndpoint, normalizeBaseUrl, type Endpoint } from './endpoint.ts';

export interface EndpointRegistryDependencies {
  /** The id of this node. */
  readonly self: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly hostResolver: HostResolver;
  readonly runningRequests: RunningRequests;
  /** Sends a request as soon as the limit on concurrent probes allows. The promise never rejects. */
  readonly sendProbe: (endpoint: Endpoint, request: MemberRequest) => Promise<RequestOutcome>;
  readonly emit: (event: LungEvent) => void;
}

/**
 * How the registry learned of an address:
 *
 * - `configured`: The address is in the node's settings, and is probed forever.
 * - `found`: This node discovered the address itself, for example in DNS.
 * - `told`: Another member reported the address. It is tried only a few times unless a member responds there.
 */
type AddressOrigin = 'configured' | 'found' | 'told';

type FailedOutcome = Exclude<RequestOutcome, { kind: 'authenticated' | 'aborted' }>;

/** The latest attempt to reach a member at the address that the member advertised in one of its own requests. */
interface RequesterAttempt {
  readonly url: string;
  /** The monotonic time of the attempt. */
  readonly attemptedAtMs: number;
}

/** The tag that is printed in front of the log messages of the HTTP transport. */
export const HTTP_LOG_TAG = 'HTTP_SYNC';

/** If a new probe is needed while another probe is still running, the new probe follows after this delay. */
const FOLLOW_UP_PROBE_DELAY_MS = 250;

/**
 * The minimum time between two attempts at the same advertised address of a member. It is long, because such an address
 * never works if the member is behind a proxy or address translation.
 */
const SAME_ADDRESS_RETRY_MS = 30_000;
/** The minimum time between two attempts if the member's advertised address has changed. */
const CHANGED_ADDRESS_RETRY_MS = 2_000;

const MAX_LOGGED_ADDRESS_LENGTH = 200;

/** The endpoint of a reverse channel has this prefix and its member's id in place of a URL. */
const REVERSE_URL_PREFIX = 'reverse:';

/** Holds the configured URLs and up to `maxEndpoints` other URLs, and emits a `link` event when a link changes. */
export class EndpointRegistry {
  readonly #dependencies: EndpointRegistryDependencies;
  readonly #options: HttpLungTuning;
  readonly #proxies: Proxies;
  readonly #loginsByProxy = new Map<string, ProxyLogin>();
  readonly #endpointsByUrl = new Map<string, Endpoint>();
  /** The endpoint that is used for the requests to each member. A member may respond at further endpoints. */
  readonly #activeEndpoints = new Map<NodeId, Endpoint>();
  /** Maps each URL that has led to this node itself to the monotonic time, in ms, at which that was discovered. */
  readonly #ownUrls = new Map<string, number>();
  /** The functions that cancel the timers of `#scheduleOwnUrlRetry`. */
  readonly #ownUrlRetryCancellers = new Set<() => void>();
  readonly #unreachableLog: UnreachableAddressLog;
  readonly #requesterAttempts = new Map<NodeId, RequesterAttempt>();
  /** The URL that each member with a reverse channel has last named as its own. */
  readonly #claimedUrlsByClosedMember = new Map<NodeId, string>();
  #state: 'new' | 'started' | 'stopped' = 'new';

  constructor(dependencies: EndpointRegistryDependencies, options: HttpLungTuning, proxies: Proxies) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#proxies = proxies;
    this.#unreachableLog = new UnreachableAddressLog(dependencies, HTTP_LOG_TAG);
  }

  start(): void {
    this.#state = 'started';
    for (const endpoint of this.#endpointsByUrl.values()) this.probe(endpoint);
  }

  stop(): void {
    this.#state = 'stopped';
    for (const cancelRetry of this.#ownUrlRetryCancellers) cancelRetry();

    for (const endpoint of this.#endpointsByUrl.values()) {
      endpoint.cancelScheduledProbe?.();
      endpoint.agent.destroy();
    }
  }

  /** Returns the endpoint that is used for requests to a member, or undefined if none is known. */
  findEndpoint(peer: NodeId): Endpoint | undefined {
    return this.#activeEndpoints.get(peer);
  }

  /** Returns whether the endpoint is still in the registry. */
  has(endpoint: Endpoint): boolean {
    return this.#endpointsByUrl.get(endpoint.url) === endpoint;
  }

  /**
   * Returns whether the member responded to the latest request at its known URL. The result can be false for a running
   * member, for example if the member has restarted on another port.
   */
  isResponding(peer: NodeId): boolean {
    return this.#activeEndpoints.get(peer)?.consecutiveFailures === 0;
  }

  /** The members that responded to their latest request. */
  get respondingPeers(): readonly NodeId[] {
    return [...this.#activeEndpoints.keys()].filter((peer) => this.isResponding(peer));
  }

  /** Returns one URL for each member, and all URLs at which the member is not known yet. */
  listUrls(): readonly string[] {
    const isListed = (endpoint: Endpoint): boolean =>
      endpoint.reverseChannel === null &&
      (endpoint.peer === null || this.#activeEndpoints.get(endpoint.peer) === endpoint);
    const listedEndpoints = [...this.#endpointsByUrl.values()].filter(isListed);
    return listedEndpoints.map((endpoint) => endpoint.url);
  }

  /** The number of URLs in `listUrls` that have never turned out to lead to this node itself. */
  get peerUrlCount(): number {
    return this.listUrls().filter((url) => !this.#ownUrls.has(url)).length;
  }

  /** Returns the URLs of the proxies through which members are reached, without credentials. */
  listProxiesInUse(): readonly string[] {
    const proxyOrigins = new Set(Array.from(this.#endpointsByUrl.values(), ({ proxyOrigin }) => proxyOrigin));
    return [...proxyOrigins].filter((origin) => origin !== null);
  }

  /** Lists the configured URLs at which the latest request has failed. */
  listFailures(): readonly AddressFailure[] {
    return this.#unreachableLog.listFailures();
  }

  /** Returns whether the member has declared that it accepts no incoming connections, by fetching its requests. */
  isDialOutOnly(member: NodeId): boolean {
    return this.#endpointsByUrl.has(formatReverseUrl(member));
  }

  /**
   * Returns the channel to a member that has just fetched its requests or sent a reply. The channel is an endpoint like
   * any other. Returns null if there are too many channels, or if the registry has stopped.
   */
  openReverseChannel(member: NodeId): ReverseChannel | null {
    const url = formatReverseUrl(member);
    const existingEndpoint = this.#endpointsByUrl.get(url);
    if (existingEndpoint !== undefined) return existingEndpoint.reverseChannel;

    // Channels are counted separately, because other members can fill the registry with their reports.
    const channels = [...this.#endpointsByUrl.values()].filter(
      ({ reverseChannel }) => reverseChannel !== null,
    );
    if (this.#state !== 'started' || channels.length >= this.#options.maxEndpoints) return null;

    const reverseChannel = new ReverseChannel(this.#dependencies.clock);
    this.#register(url, 'found', reverseChannel);
    return reverseChannel;
  }

  /**
   * Notes the URL that a dial-out-only member has named in a request. Only the member's latest claim counts, and it has
   * no effect on a URL at which any member has responded.
   */
  noteClosedAddress(member: NodeId, url: string): void {
    if (this.isDialOutOnly(member)) this.#claimedUrlsByClosedMember.set(member, url);
  }

  /** Removes the member's reverse channel, if the member has one. */
  closeReverseChannel(member: NodeId): void {
    const endpoint = this.#endpointsByUrl.get(formatReverseUrl(member));
    if (endpoint !== undefined) this.#removeEndpoint(endpoint, 'the member no longer fetches its requests');
  }

  /**
   * Adds an address and starts to probe it. The address is ignored if it is invalid, is already known, has recently led
   * to this node itself, or does not fit into the registry.
   */
  add(address: string, origin: AddressOrigin): void {
    const { clock, logger } = this.#dependencies;
    const isConfigured = origin === 'configured';
    const isReportedByPeer = origin === 'told';

    const url = normalizeBaseUrl(address);
    if (url === null) {
      if (isReportedByPeer) return;
      const shortenedAddress = address.slice(0, MAX_LOGGED_ADDRESS_LENGTH);
      logger.warn('peer address ignored: it must be a URL such as http://192.0.2.1:8000', {
        tag: HTTP_LOG_TAG,
        address: shortenedAddress,
      });
      return;
    }

    const nowMs = clock.getMonotonicMs();
    const recognizedAsOwnAtMs = this.#ownUrls.get(url);
    const isRecentOwnUrl =
      recognizedAsOwnAtMs !== undefined && nowMs - recognizedAsOwnAtMs < this.#options.addressForgetMs;
    if (isRecentOwnUrl || this.#endpointsByUrl.has(url)) return;

    // Configured URLs are exempt from the limit, because other members can fill the registry with their reports.
    const isFull = this.#endpointsByUrl.size >= this.#options.maxEndpoints;
    if (isFull && !isConfigured) {
      if (!isReportedByPeer)
        logger.warn('peer address ignored: this node already tracks the maximum number of addresses', {
          tag: HTTP_LOG_TAG,
          url,
        });
      return;
    }

    this.#register(url, origin, null);
  }

  /** Creates an endpoint, and starts to probe it. */
  #register(url: string, origin: AddressOrigin, reverseChannel: ReverseChannel | null): void {
    const { clock, logger, hostResolver } = this.#dependencies;
    // The pool of a reverse channel stays empty.
    const socketPool = createSocketPool(
      url,
      reverseChannel === null ? this.#proxies : NO_PROXIES,
      hostResolver.lookup,
    );
    const { proxyOrigin } = socketPool;
    if (proxyOrigin !== null) logger.debug('using a proxy', { tag: HTTP_LOG_TAG, url });

    const endpoint = createEndpoint({
      ...socketPool,
      url,
      reverseChannel,
      proxyLogin: proxyOrigin === null ? null : this.#getOrCreateLogin(proxyOrigin),
      isConfigured: origin === 'configured',
      isUnconfirmedReport: origin === 'told',
      addedAtMs: clock.getMonotonicMs(),
      nextProbeDelayMs: this.#options.initialProbeDelayMs,
      longPollPolicy: new LongPollPolicy(this.#options.longPolls, Math.random),
    });
    this.#endpointsByUrl.set(url, endpoint);
    if (this.#state === 'started') this.probe(endpoint);
  }

  #getOrCreateLogin(proxyOrigin: string): ProxyLogin {
    const existingLogin = this.#loginsByProxy.get(proxyOrigin);
    if (existingLogin !== undefined) return existingLogin;

    const { clock, hostResolver } = this.#dependencies;
    const checkLogin = createLoginCheck(this.#proxies, hostResolver.lookup);
    const login = new ProxyLogin(clock, checkLogin, proxyOrigin);
    this.#loginsByProxy.set(proxyOrigin, login);
    return login;
  }

  /**
   * Adds the address that a member has advertised in a request, unless the member is already reachable or an advertised
   * address of the member was tried recently.
   */
  addRequesterAddress(member: NodeId, url: string): void {
    if (this.#state === 'stopped' || this.isResponding(member)) return;

    const nowMs = this.#dependencies.clock.getMonotonicMs();
    const lastAttempt = this.#requesterAttempts.get(member);
    if (lastAttempt !== undefined) {
      const retryDelayMs = lastAttempt.url === url ? SAME_ADDRESS_RETRY_MS : CHANGED_ADDRESS_RETRY_MS;
      if (nowMs - lastAttempt.attemptedAtMs < retryDelayMs) return;
    }

    if (this.#requesterAttempts.size >= this.#options.maxEndpoints) this.#requesterAttempts.clear();
    this.#requesterAttempts.set(member, { url, attemptedAtMs: nowMs });

    const knownEndpoint = this.#endpointsByUrl.get(normalizeBaseUrl(url) ?? url);
    if (knownEndpoint === undefined) this.add(url, 'told');
    else if (this.#belongsToClosedMember(knownEndpoint)) this.probe(knownEndpoint);
  }

  /** Returns whether the URL leads to a dial-out-only member, or that member claims so and nothing contradicts it. */
  #belongsToClosedMember({ url, peer, reverseChannel }: Endpoint): boolean {
    if (reverseChannel !== null) return false;
    if (peer !== null) return this.isDialOutOnly(peer);
    return this.#claimedUrlsByClosedMember
      .values()
      .some((claimedUrl) => normalizeBaseUrl(claimedUrl) === url);
  }

  /** Finds out now which member responds at the endpoint, unless a probe of the endpoint is already running. */
  probe(endpoint: Endpoint): void {
    clearProbeTimer(endpoint);
    if (this.#state === 'stopped' || endpoint.isProbeRunning || !this.has(endpoint)) return;

    endpoint.isProbeRunning = true;
    const timeoutFactor =
      PROBE_TIMEOUT_FACTORS[endpoint.failedProbeCount % PROBE_TIMEOUT_FACTORS.length] ?? 1;
    const request = createGetRequest({
      trafficKind: 'probe',
      // The owner of a channel could relay the probe to another member, and so attract that member's traffic.
      expectedMember: endpoint.reverseChannel === null ? ANY_MEMBER : parseReverseUrl(endpoint.url),
      target: STATE_PATH,
      timeoutMs: timeoutFactor * this.#options.responseTimeoutMs,
    });
    this.#dependencies.runningRequests.run(request, async () => {
      const outcome = await this.#dependencies.sendProbe(endpoint, request);
      endpoint.isProbeRunning = false;
      this.#handleProbeOutcome(endpoint, outcome);
    });
  }

  #handleProbeOutcome(endpoint: Endpoint, outcome: RequestOutcome): void {
    if (outcome.kind === 'aborted' || !this.has(endpoint)) return;

    if (outcome.kind !== 'authenticated') {
      endpoint.failedProbeCount += 1;
      this.recordFailure(endpoint, outcome);
      this.#forgetOrProbeAgain(endpoint);
      return;
    }

    const isOtherMember = this.recordResponse(endpoint, outcome);
    if (!isOtherMember) return;

    // The response includes a beacon, which is a summary of the member's state.
    const beacon = readBeacon(outcome, endpoint);
    this.#dependencies.emit({ type: 'peer-seen', peer: outcome.member, rttMs: outcome.rttMs, beacon });
  }

  /**
   * Probes all endpoints of a peer in order to tell it at once about a duplicate identity (two running processes with
   * the same node key). The headers of every request report the duplicates that this node knows of.
   *
   * @param peer The id of a member. This node's own id selects the other processes that use this node's identity.
   */
  probePeerSoon(peer: NodeId): void {
    setImmediate(() => {
      const { self, clock } = this.#dependencies;
      for (const endpoint of this.#endpointsByUrl.values()) {
        const belongsToPeer = peer === self ? endpoint.hasDuplicateIdentity : endpoint.peer === peer;
        if (!belongsToPeer) continue;

        if (endpoint.isProbeRunning) {
          // The running probe was sent with the old headers, so another probe must follow.
          endpoint.cancelScheduledProbe ??= clock.setTimer(FOLLOW_UP_PROBE_DELAY_MS, () =>
            this.probe(endpoint),
          );
        } else {
          this.probe(endpoint);
        }
      }
    });
  }

  /** Decides after a failed probe whether to give up on the endpoint. */
  #forgetOrProbeAgain(endpoint: Endpoint): void {
    const { maxConsecutiveFailures, addressForgetMs } = this.#options;
    const unresponsiveSinceMs = endpoint.lastResponseAtMs ?? endpoint.addedAtMs;
    const unresponsiveMs = this.#dependencies.clock.getMonotonicMs() - unresponsiveSinceMs;

    const isFailedReport =
      endpoint.isUnconfirmedReport && endpoint.consecutiveFailures >= maxConsecutiveFailures;
    const isExpired = !endpoint.isConfigured && unresponsiveMs >= addressForgetMs;
    if (isFailedReport || isExpired) this.#removeEndpoint(endpoint, 'address forgotten');
    else if (this.#belongsToClosedMember(endpoint)) this.#suspendProbes(endpoint);
    else this.#scheduleProbe(endpoint);
  }

  /** Stops hitting the firewall of a closed site. The failure is expected there, so it is not reported. */
  #suspendProbes(endpoint: Endpoint): void {
    const { clock } = this.#dependencies;
    clearProbeTimer(endpoint);
    endpoint.cancelScheduledProbe = clock.setTimer(this.#options.addressForgetMs, () => this.probe(endpoint));
    this.#unreachableLog.recordSuccess(endpoint.url);
  }

  /** Schedules a probe with exponential backoff, unless a probe is already scheduled or running. */
  #scheduleProbe(endpoint: Endpoint): void {
    if (endpoint.cancelScheduledProbe !== null || endpoint.isProbeRunning) return;

    // The jitter varies the delay by ±25%.
    const jitterFactor = 0.75 + Math.random() / 2;
    const delayMs = endpoint.nextProbeDelayMs * jitterFactor;
    endpoint.cancelScheduledProbe = this.#dependencies.clock.setTimer(delayMs, () => this.probe(endpoint));
    endpoint.nextProbeDelayMs = Math.min(endpoint.nextProbeDelayMs * 2, this.#options.maxProbeDelayMs);
  }

  /**
   * Records that an authenticated response has arrived from an endpoint.
   *
   * @returns True if the response came from another member, and false if it came from a process with this node's id.
   */
  recordResponse(
    endpoint: Endpoint,
    response: Pick<AuthenticatedResponse, 'member' | 'hasDuplicateIdentity'>,
  ): boolean {
    endpoint.hasDuplicateIdentity = response.hasDuplicateIdentity;
    if (response.hasDuplicateIdentity) {
      this.#handleDuplicateIdentity(endpoint);
      return false;
    }
    if (response.member === this.#dependencies.self) {
      this.#handleOwnAddress(endpoint);
      return false;
    }

    this.#ownUrls.delete(endpoint.url);
    this.#markAsResponsive(endpoint);
    this.#assignEndpoint(endpoint, response.member);
    return true;
  }

  /** Handles an endpoint at which another process with this node's identity responds. The endpoint remains probed. */
  #handleDuplicateIdentity(endpoint: Endpoint): void {
    this.#deactivateEndpoint(endpoint, 'another process with our own identity responds at its address');
    endpoint.peer = null;
    endpoint.lastResponseAtMs = this.#dependencies.clock.getMonotonicMs();
    this.#scheduleProbe(endpoint);
  }

  /** Removes an endpoint that leads to this very process, and remembers its URL so that it is not added again soon. */
  #handleOwnAddress(endpoint: Endpoint): void {
    const { clock, logger } = this.#dependencies;
    const { url, isConfigured } = endpoint;

    // The number of remembered URLs is limited, because a member can report any number of URLs that lead to this node.
    const hasRoom = this.#ownUrls.has(url) || this.#ownUrls.size < this.#options.maxEndpoints;
    if (isConfigured || hasRoom) this.#ownUrls.set(url, clock.getMonotonicMs());

    this.#removeEndpoint(endpoint, 'it is our own address');
    if (isConfigured) this.#scheduleOwnUrlRetry(url);
    logger.debug('own address ignored', { tag: HTTP_LOG_TAG, url });
  }

  /** Schedules another try at a configured URL that led to this node, because the address may be reassigned. */
  #scheduleOwnUrlRetry(ownUrl: string): void {
    const cancelRetry = this.#dependencies.clock.setTimer(this.#options.addressForgetMs, () => {
      this.#ownUrlRetryCancellers.delete(cancelRetry);
      // With the time -Infinity, the entry counts as old, so `add` accepts the URL. The entry is not deleted, because
      // `peerUrlCount` must still exclude the URL.
      this.#ownUrls.set(ownUrl, -Infinity);
      this.add(ownUrl, 'configured');
    });
    this.#ownUrlRetryCancellers.add(cancelRetry);
  }

  #markAsResponsive(endpoint: Endpoint): void {
    clearProbeTimer(endpoint);
    endpoint.consecutiveFailures = 0;
    endpoint.failedProbeCount = 0;
    endpoint.isUnconfirmedReport = false;
    endpoint.isRefusalLogged = false;
    endpoint.nextProbeDelayMs = this.#options.initialProbeDelayMs;
    endpoint.lastResponseAtMs = this.#dependencies.clock.getMonotonicMs();
    this.#unreachableLog.recordSuccess(endpoint.url);
  }

  /**
   * Assigns an endpoint to the member that responded there. The endpoint becomes the member's active endpoint, unless
   * the member already has one that works.
   */
  #assignEndpoint(endpoint: Endpoint, member: NodeId): void {
    if (endpoint.peer !== member) {
      this.#deactivateEndpoint(endpoint, 'another member responds at its address');
      endpoint.peer = member;
      endpoint.recordCount = null;
    }

    const activeEndpoint = this.#activeEndpoints.get(member);
    if (activeEndpoint === endpoint) return;

    const needsNewEndpoint = activeEndpoint === undefined || activeEndpoint.consecutiveFailures > 0;
    if (needsNewEndpoint) this.#activateEndpoint(endpoint, member);
  }

  /** Records that a request to an endpoint has failed. */
  recordFailure(endpoint: Endpoint, outcome: FailedOutcome): void {
    const { logger, emit } = this.#dependencies;
    endpoint.consecutiveFailures += 1;

    // The idle sockets are probably dead too. Closing them makes the next request open a new connection, instead of
    // waiting for TCP to notice the failure.
    closeIdleSockets(endpoint);

    const step = outcome.kind === 'failed' ? outcome.step : 'authentication';
    logger.debug('no answer', { tag: HTTP_LOG_TAG, url: endpoint.url, step, reason: outcome.reason });
    if (endpoint.isConfigured) this.#unreachableLog.recordFailure(endpoint.url, step, outcome.reason);
    if (outcome.kind === 'unauthenticated' && !endpoint.isRefusalLogged) {
      endpoint.isRefusalLogged = true;
      emit({ type: 'refused', peer: null, what: 'peer', reason: `${endpoint.url}: ${outcome.reason}` });
    }

    if (endpoint.consecutiveFailures === this.#options.maxConsecutiveFailures)
      this.#scheduleProbesAfterFailures(endpoint);
  }

  /** Schedules probes of an endpoint that keeps failing, and of all other endpoints of the same member. */
  #scheduleProbesAfterFailures(failingEndpoint: Endpoint): void {
    for (const endpoint of this.#endpointsByUrl.values()) {
      const hasSameMember = failingEndpoint.peer !== null && endpoint.peer === failingEndpoint.peer;
      if (endpoint === failingEndpoint || hasSameMember) this.#scheduleProbe(endpoint);
    }
  }

  #removeEndpoint(endpoint: Endpoint, reason: string): void {
    clearProbeTimer(endpoint);
    endpoint.agent.destroy();
    endpoint.reverseChannel?.failAllRequests();
    if (endpoint.reverseChannel !== null) this.#resumeProbes(parseReverseUrl(endpoint.url));
    this.#endpointsByUrl.delete(endpoint.url);
    this.#unreachableLog.recordSuccess(endpoint.url);
    this.#deactivateEndpoint(endpoint, reason);
  }

  /** Probes the URLs of a member whose reverse channel is closing, because its site may have opened. */
  #resumeProbes(member: NodeId): void {
    const claimedUrl = normalizeBaseUrl(this.#claimedUrlsByClosedMember.get(member) ?? '');
    this.#claimedUrlsByClosedMember.delete(member);

    for (const endpoint of this.#endpointsByUrl.values()) {
      const belongsToMember = endpoint.peer === member || endpoint.url === claimedUrl;
      if (belongsToMember && endpoint.reverseChannel === null) this.probe(endpoint);
    }
  }

  /** Uses the endpoint for all further requests to the peer. */
  #activateEndpoint(endpoint: Endpoint, peer: NodeId): void {
    this.#activeEndpoints.set(peer, endpoint);
    this.#dependencies.emit({ type: 'link', peer, state: 'up', address: endpoint.url });
  }

  /**
   * Stops using an endpoint for the requests to its member. Another endpoint of the member takes over. If there is no
   * other endpoint, the link to the member goes down.
   */
  #deactivateEndpoint(endpoint: Endpoint, reason: string): void {
    const { peer } = endpoint;
    if (peer === null || this.#activeEndpoints.get(peer) !== endpoint) return;

    const allEndpoints = [...this.#endpointsByUrl.values()];
    const replacement = allEndpoints.find((candidate) => candidate !== endpoint && candidate.peer === peer);
    if (replacement !== undefined) {
      this.#activateEndpoint(replacement, peer);
      return;
    }

    this.#activeEndpoints.delete(peer);
    this.#dependencies.emit({ type: 'link', peer, state: 'down', reason });
  }
}

function clearProbeTimer(endpoint: Endpoint): void {
  endpoint.cancelScheduledProbe?.();
  endpoint.cancelScheduledProbe = null;
}

/** Returns the name of the endpoint for a member's reverse channel. `add` accepts no URL with this scheme. */
function formatReverseUrl(member: NodeId): string {
  return REVERSE_URL_PREFIX + member;
}

function parseReverseUrl(url: string): NodeId {
  return url.slice(REVERSE_URL_PREFIX.length) as NodeId;
}
