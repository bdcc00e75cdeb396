/**
 * Knows which member answers at which URL. Only signed answers count, and a URL can change hands: addresses are
 * reassigned, and nodes return with another identity.
 *
 *   unknown URL ── a probe is answered ──▶ link up       probes: after 250 ms, doubling with jitter to 10 s
 *   3 failures in a row, or an answer of another member ──▶ the URL is probed again; the member keeps it until then
 *
 * Silence does not take a link down; it is only reported to the failure detector. A link goes down when another member
 * answers at its last URL, or when that URL is forgotten.
 */
import type { Clock, Logger, LungEvent } from '../../../ports.ts';
import type { NodeId } from '../../../protocol/ids.ts';
import { UnreachableLog } from '../../unreachable-log.ts';
import { beaconIn, getOf, type Authenticated } from './answers.ts';
import { LongPollPolicy } from './long-poll-policy.ts';
import type { Answer, Call } from './member-client.ts';
import { STATE_PATH } from '../member.ts';
import type { HttpLungTuning } from '../options.ts';
import { poolFor, type Proxies } from './proxies.ts';
import type { RunningCalls } from './running-calls.ts';
import { closeIdleSockets, newEndpoint, normalUrl, type Endpoint } from './endpoint.ts';

export interface EndpointRegistryModules {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly calls: RunningCalls;
  /** sends the request once the concurrency limit allows; never rejects */
  readonly ask: (endpoint: Endpoint, call: Call) => Promise<Answer>;
  readonly emit: (event: LungEvent) => void;
}

/** How an address became known. A third member named the `told` ones, which are tried only a few times. */
type Origin = 'configured' | 'found' | 'told';

/** ms until the next probe when there is news, because a running probe does not carry it yet. */
const TELL_AGAIN_MS = 250;
/**
 * ms between two tries at the address of an asking member. Behind address translation or a proxy nobody answers there,
 * so the same address is tried only every 30 s. A new address is tried sooner.
 */
const ASKER_AGAIN_MS = 30_000;
const ASKER_MOVED_MS = 2_000;
export const TAG = 'HTTP_SYNC';

/** The HTTP lung's table of URLs, at most `endpointsMax` besides the configured ones. Emits its `link` events. */
export class EndpointRegistry {
  readonly #modules: EndpointRegistryModules;
  readonly #options: HttpLungTuning;
  readonly #proxies: Proxies;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #endpointOf = new Map<NodeId, Endpoint>();
  /** URLs that turned out to be this node's own, with the monotonic ms of that discovery */
  readonly #own = new Map<string, number>();
  /** cancel the retries of configured URLs in `#own`, which are retried because an address can be reassigned */
  readonly #ownRetries = new Set<() => void>();
  readonly #unreachable: UnreachableLog;
  /** the URL at which each asking member was last tried, with the monotonic ms of the try */
  readonly #askersTried = new Map<NodeId, { readonly url: string; readonly at: number }>();
  #state: 'new' | 'started' | 'stopped' = 'new';

  constructor(modules: EndpointRegistryModules, options: HttpLungTuning, proxies: Proxies) {
    this.#modules = modules;
    this.#options = options;
    this.#proxies = proxies;
    this.#unreachable = new UnreachableLog(modules, TAG);
  }

  start(): void {
    this.#state = 'started';
    for (const endpoint of this.#endpoints.values()) this.probe(endpoint);
  }

  stop(): void {
    this.#state = 'stopped';
    for (const cancel of this.#ownRetries) cancel();
    for (const endpoint of this.#endpoints.values()) {
      endpoint.cancelProbe?.();
      endpoint.agent.destroy();
    }
  }

  // ── what is known ──

  endpointOf(peer: NodeId): Endpoint | undefined {
    return this.#endpointOf.get(peer);
  }

  /** Whether this endpoint is still in the registry. */
  has(endpoint: Endpoint): boolean {
    return this.#endpoints.get(endpoint.url) === endpoint;
  }

  /**
   * Whether the member answered the last question. A member that returned on another port does not answer at its old
   * URL.
   */
  isAnswering(peer: NodeId): boolean {
    return this.#endpointOf.get(peer)?.failures === 0;
  }

  /** Members that answered the last question. */
  get answering(): readonly NodeId[] {
    return [...this.#endpointOf.keys()].filter((peer) => this.isAnswering(peer));
  }

  /** One URL for each member, and all URLs whose member is not known yet. */
  urls(): readonly string[] {
    return [...this.#endpoints.values()]
      .filter((endpoint) => endpoint.peer === null || this.#endpointOf.get(endpoint.peer) === endpoint)
      .map(({ url }) => url);
  }

  /** How many of `urls` were never found to be this node's own. */
  get others(): number {
    return this.urls().filter((url) => !this.#own.has(url)).length;
  }

  /** Proxies through which members are asked, without credentials. */
  proxiesInUse(): readonly string[] {
    const { http, https } = this.#proxies;
    const proxies = [...this.#endpoints.values()].flatMap(({ url, isProxied }) => {
      const proxy = url.startsWith('https:') ? https : http;
      return isProxied && proxy !== null ? [new URL(proxy).origin] : [];
    });
    return [...new Set(proxies)];
  }

  // ── new addresses ──

  add(address: string, origin: Origin): void {
    const { clock, logger } = this.#modules;
    const url = normalUrl(address);
    if (url === null) {
      if (origin === 'told') return;
      logger.warn('address ignored: not a base URL', { tag: TAG, address: address.slice(0, 200) });
      return;
    }
    const now = clock.monotonicMs();
    const ownSince = this.#own.get(url);
    if (ownSince !== undefined && now - ownSince < this.#options.addressForgetMs) return;
    if (this.#endpoints.has(url)) return;
    // Members can fill the registry, and that must not keep a configured URL out.
    if (origin !== 'configured' && this.#endpoints.size >= this.#options.endpointsMax) {
      if (origin === 'told') return;
      logger.warn('address ignored: too many addresses', { tag: TAG, url });
      return;
    }
    const endpoint = newEndpoint({
      ...poolFor(url, this.#proxies),
      url,
      isConfigured: origin === 'configured',
      isTold: origin === 'told',
      since: now,
      probeMs: this.#options.probeFirstMs,
      longPolls: new LongPollPolicy(this.#options.longPolls, Math.random),
    });
    if (endpoint.isProxied) logger.debug('using a proxy', { tag: TAG, url });
    this.#endpoints.set(url, endpoint);
    if (this.#state === 'started') this.probe(endpoint);
  }

  /**
   * A member sent a request and named the port at which it answers.
   *
   * @param host the address from which it connects
   */
  askedBy(member: NodeId, host: string, port: number): void {
    if (this.#state === 'stopped' || this.isAnswering(member)) return;
    const address = host.replace(/^::ffff:/, '');
    const url = `http://${address.includes(':') ? `[${address}]` : address}:${port}`;
    const now = this.#modules.clock.monotonicMs();
    const last = this.#askersTried.get(member);
    const gapMs = last?.url === url ? ASKER_AGAIN_MS : ASKER_MOVED_MS;
    if (last !== undefined && now - last.at < gapMs) return;
    if (this.#askersTried.size >= this.#options.endpointsMax) this.#askersTried.clear();
    this.#askersTried.set(member, { url, at: now });
    this.add(url, 'told');
  }

  // ── probes: who answers there? ──

  probe(endpoint: Endpoint): void {
    endpoint.cancelProbe?.();
    endpoint.cancelProbe = null;
    if (this.#state === 'stopped' || endpoint.isProbed || !this.has(endpoint)) return;
    endpoint.isProbed = true;
    const call = getOf('probe', '', STATE_PATH, '', this.#options.answerMs);
    this.#modules.calls.run(call, async () => {
      const answer = await this.#modules.ask(endpoint, call);
      endpoint.isProbed = false;
      if (answer.kind === 'aborted' || !this.has(endpoint)) return;
      if (answer.kind !== 'authenticated') {
        this.failed(endpoint, answer);
        this.#forgetOrProbeAgain(endpoint);
      } else if (this.answered(endpoint, answer)) {
        const beacon = beaconIn(answer, endpoint);
        const { member: peer, rttMs } = answer;
        this.#modules.emit({ type: 'peer-seen', peer, rttMs, beacon });
      }
    });
  }

  /** Probes this member, or another process with our own identity, so that it gets news before the next poll. */
  notifySoon(peer: NodeId): void {
    setImmediate(() => {
      for (const endpoint of this.#endpoints.values()) {
        if (peer === this.#modules.self ? !endpoint.isTwin : endpoint.peer !== peer) continue;
        if (endpoint.isProbed)
          endpoint.cancelProbe ??= this.#modules.clock.after(TELL_AGAIN_MS, () => this.probe(endpoint));
        else this.probe(endpoint);
      }
    });
  }

  #forgetOrProbeAgain(endpoint: Endpoint): void {
    const silentMs = this.#modules.clock.monotonicMs() - (endpoint.answeredAt ?? endpoint.since);
    const isHearsay = endpoint.isTold && endpoint.failures >= this.#options.failuresMax;
    if (isHearsay || (!endpoint.isConfigured && silentMs >= this.#options.addressForgetMs))
      this.#drop(endpoint, 'address forgotten');
    else this.#scheduleProbe(endpoint);
  }

  #scheduleProbe(endpoint: Endpoint): void {
    if (endpoint.cancelProbe !== null || endpoint.isProbed) return;
    const jitter = 0.75 + Math.random() / 2;
    endpoint.cancelProbe = this.#modules.clock.after(endpoint.probeMs * jitter, () => this.probe(endpoint));
    endpoint.probeMs = Math.min(endpoint.probeMs * 2, this.#options.probeMaxMs);
  }

  // ── outcomes ──

  /**
   * A member answered at this endpoint.
   *
   * @returns false when it is this node itself
   */
  answered(endpoint: Endpoint, { member, isTwin }: Pick<Authenticated, 'member' | 'isTwin'>): boolean {
    const { self, clock, logger } = this.#modules;
    endpoint.isTwin = isTwin;
    if (isTwin) {
      this.#unmap(endpoint, 'another process with our own identity answers at its address');
      endpoint.peer = null;
      endpoint.answeredAt = clock.monotonicMs();
      this.#scheduleProbe(endpoint);
      return false;
    }
    if (member === self) {
      // A member can name any number of URLs that lead here.
      if (endpoint.isConfigured || this.#own.has(endpoint.url) || this.#own.size < this.#options.endpointsMax)
        this.#own.set(endpoint.url, clock.monotonicMs());
      this.#drop(endpoint, 'it is our own address');
      if (endpoint.isConfigured) this.#tryAgainLater(endpoint.url);
      logger.debug('own address ignored', { tag: TAG, url: endpoint.url });
      return false;
    }
    this.#own.delete(endpoint.url);
    this.#markAnswered(endpoint);
    if (endpoint.peer !== member) {
      this.#unmap(endpoint, 'another member answers at its address');
      endpoint.peer = member;
      endpoint.records = null;
    }
    const mapped = this.#endpointOf.get(member);
    if (mapped === undefined || (mapped !== endpoint && mapped.failures > 0)) {
      this.#endpointOf.set(member, endpoint);
      this.#modules.emit({ type: 'link', peer: member, state: 'up', address: endpoint.url });
    }
    return true;
  }

  #tryAgainLater(ownUrl: string): void {
    const cancel = this.#modules.clock.after(this.#options.addressForgetMs, () => {
      this.#ownRetries.delete(cancel);
      this.#own.set(ownUrl, -Infinity);
      this.add(ownUrl, 'configured');
    });
    this.#ownRetries.add(cancel);
  }

  #markAnswered(endpoint: Endpoint): void {
    const { clock } = this.#modules;
    endpoint.cancelProbe?.();
    endpoint.cancelProbe = null;
    endpoint.failures = 0;
    endpoint.isTold = false;
    endpoint.isRefusalLogged = false;
    endpoint.probeMs = this.#options.probeFirstMs;
    endpoint.answeredAt = clock.monotonicMs();
    this.#unreachable.answered(endpoint.url);
  }

  failed(endpoint: Endpoint, answer: Exclude<Answer, { kind: 'authenticated' | 'aborted' }>): void {
    const { logger, emit } = this.#modules;
    const { failuresMax } = this.#options;
    endpoint.failures += 1;
    // The pooled sockets are probably dead too. Closing them makes the next attempt dial instead of waiting for TCP to
    // notice.
    closeIdleSockets(endpoint);
    logger.debug('no answer', { tag: TAG, url: endpoint.url, reason: answer.reason });
    if (endpoint.isConfigured) this.#unreachable.failed(endpoint.url, answer.reason);
    if (answer.kind === 'unauthenticated' && !endpoint.isRefusalLogged) {
      endpoint.isRefusalLogged = true;
      emit({ type: 'refused', peer: null, what: 'peer', reason: `${endpoint.url}: ${answer.reason}` });
    }
    if (endpoint.failures === failuresMax) {
      for (const one of this.#endpoints.values()) {
        if (one === endpoint || (endpoint.peer !== null && one.peer === endpoint.peer))
          this.#scheduleProbe(one);
      }
    }
  }

  #drop(endpoint: Endpoint, reason: string): void {
    endpoint.cancelProbe?.();
    endpoint.cancelProbe = null;
    endpoint.agent.destroy();
    this.#endpoints.delete(endpoint.url);
    this.#unmap(endpoint, reason);
  }

  /** Another URL of the same member takes over. Without one the link goes down. */
  #unmap(endpoint: Endpoint, reason: string): void {
    const { peer } = endpoint;
    if (peer === null || this.#endpointOf.get(peer) !== endpoint) return;
    const other = [...this.#endpoints.values()].find((one) => one !== endpoint && one.peer === peer);
    if (other !== undefined) {
      this.#endpointOf.set(peer, other);
      this.#modules.emit({ type: 'link', peer, state: 'up', address: other.url });
      return;
    }
    this.#endpointOf.delete(peer);
    this.#modules.emit({ type: 'link', peer, state: 'down', reason });
  }
}
