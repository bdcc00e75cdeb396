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
 *
 * Missing responses do not take a link down, because the node's failure detector evaluates them. A link goes down only
 * when the member's last URL is forgotten or taken over by another member.
 *
 * In this folder, member-client.ts sends the requests, poll.ts implements polling, and proxies.ts creates the sockets.
 */
import type { Clock, Logger, LungEvent } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { UnreachableLog } from '../../unreachable-log.ts';
import { beaconIn, getOf, type Authenticated } from './answers.ts';
import { LongPollPolicy } from './long-poll-policy.ts';
import { ANY_MEMBER, type Answer, type Call } from './member-client.ts';
import { STATE_PATH } from '../member.ts';
import type { HttpLungTuning } from '../options.ts';
import { poolFor, type Proxies } from './proxies.ts';
import type { RunningCalls } from './running-calls.ts';
import { closeIdleSockets, newEndpoint, normalUrl, type Endpoint } from './endpoint.ts';

export interface EndpointRegistryModules {
  /** The id of this node. */
  readonly self: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly calls: RunningCalls;
  /** Sends a request as soon as the limit on concurrent probes allows. The promise never rejects. */
  readonly ask: (endpoint: Endpoint, request: Call) => Promise<Answer>;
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

type FailedOutcome = Exclude<Answer, { kind: 'authenticated' | 'aborted' }>;

/** The latest attempt to reach a member at the address that the member advertised in a request. */
interface RequesterAttempt {
  readonly url: string;
  /** The monotonic time of the attempt. */
  readonly attemptedAtMs: number;
}

/** The tag that is printed in front of the log messages of the HTTP transport. */
export const TAG = 'HTTP_SYNC';

/** If `probePeerSoon` finds that a probe is already running, another probe follows after this delay. */
const FOLLOW_UP_PROBE_DELAY_MS = 250;

/**
 * The minimum time between two attempts at the same advertised address of a member. It is long, because such an address
 * never works if the member is behind a proxy or address translation.
 */
const SAME_ADDRESS_RETRY_MS = 30_000;
/** The minimum time between two attempts if the member's advertised address has changed. */
const CHANGED_ADDRESS_RETRY_MS = 2_000;

const MAX_LOGGED_ADDRESS_LENGTH = 200;

/** Holds the configured URLs and up to `maxEndpoints` other URLs, and emits a `link` event when a link changes. */
export class EndpointRegistry {
  readonly #dependencies: EndpointRegistryModules;
  readonly #options: HttpLungTuning;
  readonly #proxies: Proxies;
  readonly #endpointsByUrl = new Map<string, Endpoint>();
  /** The endpoint that is used for the requests to each member. A member may respond at further endpoints. */
  readonly #activeEndpoints = new Map<NodeId, Endpoint>();
  /** Maps each URL that has led to this node itself to the monotonic time, in ms, at which that was discovered. */
  readonly #ownUrls = new Map<string, number>();
  /** The functions that cancel the timers of `#scheduleOwnUrlRetry`. */
  readonly #ownUrlRetryCancellers = new Set<() => void>();
  readonly #unreachableLog: UnreachableLog;
  readonly #requesterAttempts = new Map<NodeId, RequesterAttempt>();
  #state: 'new' | 'started' | 'stopped' = 'new';

  constructor(dependencies: EndpointRegistryModules, options: HttpLungTuning, proxies: Proxies) {
    this.#dependencies = dependencies;
    this.#options = options;
    this.#proxies = proxies;
    this.#unreachableLog = new UnreachableLog(dependencies, TAG);
  }

  start(): void {
    this.#state = 'started';
    for (const endpoint of this.#endpointsByUrl.values()) this.probe(endpoint);
  }

  stop(): void {
    this.#state = 'stopped';
    for (const cancelRetry of this.#ownUrlRetryCancellers) cancelRetry();

    for (const endpoint of this.#endpointsByUrl.values()) {
      endpoint.cancelProbe?.();
      endpoint.agent.destroy();
    }
  }

  /** Returns the endpoint that is used for requests to a member, or undefined if none is known. */
  endpointOf(peer: NodeId): Endpoint | undefined {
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
  isAnswering(peer: NodeId): boolean {
    return this.#activeEndpoints.get(peer)?.failures === 0;
  }

  /** The members that responded to their latest request. */
  get answering(): readonly NodeId[] {
    return [...this.#activeEndpoints.keys()].filter((peer) => this.isAnswering(peer));
  }

  /** Returns one URL for each member, and all URLs at which the member is not known yet. */
  urls(): readonly string[] {
    const isListed = (endpoint: Endpoint): boolean =>
      endpoint.peer === null || this.#activeEndpoints.get(endpoint.peer) === endpoint;
    const listedEndpoints = [...this.#endpointsByUrl.values()].filter(isListed);
    return listedEndpoints.map((endpoint) => endpoint.url);
  }

  /** The number of URLs in `listUrls` that have never turned out to lead to this node itself. */
  get others(): number {
    return this.urls().filter((url) => !this.#ownUrls.has(url)).length;
  }

  /** Returns the URLs of the proxies through which members are reached, without credentials. */
  proxiesInUse(): readonly string[] {
    const proxyOrigins = new Set<string>();
    for (const { url, isProxied } of this.#endpointsByUrl.values()) {
      const proxyUrl = url.startsWith('https:') ? this.#proxies.https : this.#proxies.http;
      if (isProxied && proxyUrl !== null) proxyOrigins.add(new URL(proxyUrl).origin);
    }
    return [...proxyOrigins];
  }

  /**
   * Adds an address and starts to probe it. The address is ignored if it is invalid, is already known, has recently led
   * to this node itself, or does not fit into the registry.
   */
  add(address: string, origin: AddressOrigin): void {
    const { clock, logger } = this.#dependencies;
    const isConfigured = origin === 'configured';
    const isReportedByPeer = origin === 'told';

    const url = normalUrl(address);
    if (url === null) {
      if (isReportedByPeer) return;
      const shortenedAddress = address.slice(0, MAX_LOGGED_ADDRESS_LENGTH);
      logger.warn('peer address ignored: it must be a URL without a path, such as http://192.0.2.1:8000', {
        tag: TAG,
        address: shortenedAddress,
      });
      return;
    }

    const nowMs = clock.monotonicMs();
    const recognizedAsOwnAtMs = this.#ownUrls.get(url);
    const isRecentOwnUrl =
      recognizedAsOwnAtMs !== undefined && nowMs - recognizedAsOwnAtMs < this.#options.addressForgetMs;
    if (isRecentOwnUrl || this.#endpointsByUrl.has(url)) return;

    // Configured URLs are exempt from the limit, because other members can fill the registry with their reports.
    const isFull = this.#endpointsByUrl.size >= this.#options.endpointsMax;
    if (isFull && !isConfigured) {
      if (!isReportedByPeer)
        logger.warn('peer address ignored: this node already tracks the maximum number of addresses', {
          tag: TAG,
          url,
        });
      return;
    }

    const endpoint = newEndpoint({
      ...poolFor(url, this.#proxies),
      url,
      isConfigured,
      isTold: isReportedByPeer,
      since: nowMs,
      probeMs: this.#options.probeFirstMs,
      longPolls: new LongPollPolicy(this.#options.longPolls, Math.random),
    });
    if (endpoint.isProxied) logger.debug('using a proxy', { tag: TAG, url });

    this.#endpointsByUrl.set(url, endpoint);
    if (this.#state === 'started') this.probe(endpoint);
  }

  /**
   * Adds the address that a member has advertised in a request, unless the member is already reachable or an advertised
   * address of the member was tried recently.
   *
   * @param host The IP address from which the member connected.
   * @param port The port of the member's HTTP server, according to the request.
   */
  askedBy(member: NodeId, host: string, port: number): void {
    if (this.#state === 'stopped' || this.isAnswering(member)) return;

    const url = formatHttpUrl(host, port);
    const nowMs = this.#dependencies.clock.monotonicMs();
    const lastAttempt = this.#requesterAttempts.get(member);
    if (lastAttempt !== undefined) {
      const retryDelayMs = lastAttempt.url === url ? SAME_ADDRESS_RETRY_MS : CHANGED_ADDRESS_RETRY_MS;
      if (nowMs - lastAttempt.attemptedAtMs < retryDelayMs) return;
    }

    if (this.#requesterAttempts.size >= this.#options.endpointsMax) this.#requesterAttempts.clear();
    this.#requesterAttempts.set(member, { url, attemptedAtMs: nowMs });
    this.add(url, 'told');
  }

  /** Finds out now which member responds at the endpoint, unless a probe of the endpoint is already running. */
  probe(endpoint: Endpoint): void {
    clearProbeTimer(endpoint);
    if (this.#state === 'stopped' || endpoint.isProbed || !this.has(endpoint)) return;

    endpoint.isProbed = true;
    const request = getOf({
      kind: 'probe',
      to: ANY_MEMBER,
      target: STATE_PATH,
      timeoutMs: this.#options.answerMs,
    });
    this.#dependencies.calls.run(request, async () => {
      const outcome = await this.#dependencies.ask(endpoint, request);
      endpoint.isProbed = false;
      this.#handleProbeOutcome(endpoint, outcome);
    });
  }

  #handleProbeOutcome(endpoint: Endpoint, outcome: Answer): void {
    if (outcome.kind === 'aborted' || !this.has(endpoint)) return;

    if (outcome.kind !== 'authenticated') {
      this.failed(endpoint, outcome);
      this.#forgetOrProbeAgain(endpoint);
      return;
    }

    const isOtherMember = this.answered(endpoint, outcome);
    if (!isOtherMember) return;

    const beacon = beaconIn(outcome, endpoint);
    this.#dependencies.emit({ type: 'peer-seen', peer: outcome.member, rttMs: outcome.rttMs, beacon });
  }

  /**
   * Probes all endpoints of a peer, so that the peer gets the latest headers about duplicate identities without waiting
   * for the next poll.
   *
   * @param peer A member, or this node's own id to reach the other processes that use this node's identity.
   */
  notifySoon(peer: NodeId): void {
    setImmediate(() => {
      const { self, clock } = this.#dependencies;
      for (const endpoint of this.#endpointsByUrl.values()) {
        const belongsToPeer = peer === self ? endpoint.isTwin : endpoint.peer === peer;
        if (!belongsToPeer) continue;

        if (endpoint.isProbed) {
          // The running probe was sent with the old headers, so another probe must follow.
          endpoint.cancelProbe ??= clock.after(FOLLOW_UP_PROBE_DELAY_MS, () => this.probe(endpoint));
        } else {
          this.probe(endpoint);
        }
      }
    });
  }

  /** Decides after a failed probe whether to give up on the endpoint. */
  #forgetOrProbeAgain(endpoint: Endpoint): void {
    const { failuresMax, addressForgetMs } = this.#options;
    const unresponsiveSinceMs = endpoint.answeredAt ?? endpoint.since;
    const unresponsiveMs = this.#dependencies.clock.monotonicMs() - unresponsiveSinceMs;

    const isFailedReport = endpoint.isTold && endpoint.failures >= failuresMax;
    const isExpired = !endpoint.isConfigured && unresponsiveMs >= addressForgetMs;
    if (isFailedReport || isExpired) this.#removeEndpoint(endpoint, 'address forgotten');
    else this.#scheduleProbe(endpoint);
  }

  /** Schedules a probe with exponential backoff, unless a probe is already scheduled or running. */
  #scheduleProbe(endpoint: Endpoint): void {
    if (endpoint.cancelProbe !== null || endpoint.isProbed) return;

    // The jitter varies the delay by ±25%.
    const jitterFactor = 0.75 + Math.random() / 2;
    const delayMs = endpoint.probeMs * jitterFactor;
    endpoint.cancelProbe = this.#dependencies.clock.after(delayMs, () => this.probe(endpoint));
    endpoint.probeMs = Math.min(endpoint.probeMs * 2, this.#options.probeMaxMs);
  }

  /**
   * Records that an authenticated response has arrived from an endpoint.
   *
   * @returns True if the response came from another member, and false if it came from a process with this node's id.
   */
  answered(endpoint: Endpoint, response: Pick<Authenticated, 'member' | 'isTwin'>): boolean {
    endpoint.isTwin = response.isTwin;
    if (response.isTwin) {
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
    endpoint.answeredAt = this.#dependencies.clock.monotonicMs();
    this.#scheduleProbe(endpoint);
  }

  /** Removes an endpoint that leads to this very process, and remembers its URL so that it is not added again soon. */
  #handleOwnAddress(endpoint: Endpoint): void {
    const { clock, logger } = this.#dependencies;
    const { url, isConfigured } = endpoint;

    // The number of remembered URLs is limited, because a member can report any number of URLs that lead to this node.
    const hasRoom = this.#ownUrls.has(url) || this.#ownUrls.size < this.#options.endpointsMax;
    if (isConfigured || hasRoom) this.#ownUrls.set(url, clock.monotonicMs());

    this.#removeEndpoint(endpoint, 'it is our own address');
    if (isConfigured) this.#scheduleOwnUrlRetry(url);
    logger.debug('own address ignored', { tag: TAG, url });
  }

  /** Schedules another try at a configured URL that led to this node, because the address may be reassigned. */
  #scheduleOwnUrlRetry(ownUrl: string): void {
    const cancelRetry = this.#dependencies.clock.after(this.#options.addressForgetMs, () => {
      this.#ownUrlRetryCancellers.delete(cancelRetry);
      // Backdating the entry lets `add` accept the URL, while `peerUrlCount` still excludes it.
      this.#ownUrls.set(ownUrl, -Infinity);
      this.add(ownUrl, 'configured');
    });
    this.#ownUrlRetryCancellers.add(cancelRetry);
  }

  #markAsResponsive(endpoint: Endpoint): void {
    clearProbeTimer(endpoint);
    endpoint.failures = 0;
    endpoint.isTold = false;
    endpoint.isRefusalLogged = false;
    endpoint.probeMs = this.#options.probeFirstMs;
    endpoint.answeredAt = this.#dependencies.clock.monotonicMs();
    this.#unreachableLog.answered(endpoint.url);
  }

  /** Assigns an endpoint to the member that responded there, and activates it unless the active endpoint works. */
  #assignEndpoint(endpoint: Endpoint, member: NodeId): void {
    if (endpoint.peer !== member) {
      this.#deactivateEndpoint(endpoint, 'another member responds at its address');
      endpoint.peer = member;
      endpoint.records = null;
    }

    const activeEndpoint = this.#activeEndpoints.get(member);
    if (activeEndpoint === endpoint) return;

    const needsNewEndpoint = activeEndpoint === undefined || activeEndpoint.failures > 0;
    if (needsNewEndpoint) this.#activateEndpoint(endpoint, member);
  }

  /** Records that a request to an endpoint has failed. */
  failed(endpoint: Endpoint, outcome: FailedOutcome): void {
    const { logger, emit } = this.#dependencies;
    endpoint.failures += 1;

    // The idle sockets are probably dead too. Closing them makes the next request open a new connection, instead of
    // waiting for TCP to notice the failure.
    closeIdleSockets(endpoint);

    logger.debug('no answer', { tag: TAG, url: endpoint.url, reason: outcome.reason });
    if (endpoint.isConfigured) this.#unreachableLog.failed(endpoint.url, outcome.reason);
    if (outcome.kind === 'unauthenticated' && !endpoint.isRefusalLogged) {
      endpoint.isRefusalLogged = true;
      emit({ type: 'refused', peer: null, what: 'peer', reason: `${endpoint.url}: ${outcome.reason}` });
    }

    if (endpoint.failures === this.#options.failuresMax) this.#scheduleProbesAfterFailures(endpoint);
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
    this.#endpointsByUrl.delete(endpoint.url);
    this.#deactivateEndpoint(endpoint, reason);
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
  endpoint.cancelProbe?.();
  endpoint.cancelProbe = null;
}

/** Builds a base URL from a socket's remote address and a port. */
function formatHttpUrl(remoteAddress: string, port: number): string {
  // A socket that accepts both IP versions reports an IPv4 address with this prefix.
  const address = remoteAddress.replace(/^::ffff:/, '');
  const isIpv6 = address.includes(':');
  const host = isIpv6 ? `[${address}]` : address;
  return `http://${host}:${port}`;
}
