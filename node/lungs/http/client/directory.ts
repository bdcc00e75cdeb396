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
import { DeadAddresses } from '../../unreachable-log.ts';
import { beaconIn, getOf, type Believed } from './answers.ts';
import { Holding } from './long-poll-policy.ts';
import type { Answer, Call } from './member-client.ts';
import { STATE_PATH } from '../member.ts';
import type { HttpLungKnobs } from '../options.ts';
import { poolFor, type Proxies } from './proxies.ts';
import type { RunningCalls } from './running-calls.ts';
import { idleSocketsEnd, newSite, normalUrl, type Site } from './endpoint.ts';

export interface DirectoryModules {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly calls: RunningCalls;
  /** sends the request once the concurrency limit allows; never rejects */
  readonly ask: (site: Site, call: Call) => Promise<Answer>;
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

export class Directory {
  readonly #modules: DirectoryModules;
  readonly #knobs: HttpLungKnobs;
  readonly #proxies: Proxies;
  readonly #sites = new Map<string, Site>();
  readonly #siteOf = new Map<NodeId, Site>();
  /** URLs that turned out to be this node's own, with the monotonic ms of that discovery */
  readonly #own = new Map<string, number>();
  /** cancel the retries of configured URLs in `#own`, which are retried because an address can be reassigned */
  readonly #agains = new Set<() => void>();
  readonly #dead: DeadAddresses;
  /** the URL at which each asking member was last tried, with the monotonic ms of the try */
  readonly #askersTried = new Map<NodeId, { readonly url: string; readonly at: number }>();
  #state: 'new' | 'started' | 'stopped' = 'new';
  #isWarned = false;

  constructor(modules: DirectoryModules, knobs: HttpLungKnobs, proxies: Proxies) {
    this.#modules = modules;
    this.#knobs = knobs;
    this.#proxies = proxies;
    this.#dead = new DeadAddresses(modules, TAG);
  }

  start(): void {
    this.#state = 'started';
    for (const site of this.#sites.values()) this.probe(site);
  }

  stop(): void {
    this.#state = 'stopped';
    for (const cancel of this.#agains) cancel();
    for (const site of this.#sites.values()) {
      site.cancelProbe?.();
      site.agent.destroy();
    }
  }

  // ── what is known ──

  siteOf(peer: NodeId): Site | undefined {
    return this.#siteOf.get(peer);
  }

  /** Whether this site is still in the directory. */
  has(site: Site): boolean {
    return this.#sites.get(site.url) === site;
  }

  /**
   * Whether the member answered the last question. A member that returned on another port does not answer at its old
   * URL.
   */
  isAnswering(peer: NodeId): boolean {
    return this.#siteOf.get(peer)?.failures === 0;
  }

  /** Members that answered the last question. */
  get answering(): readonly NodeId[] {
    return [...this.#siteOf.keys()].filter((peer) => this.isAnswering(peer));
  }

  /** One URL for each member, and all URLs whose member is not known yet. */
  urls(): readonly string[] {
    return [...this.#sites.values()]
      .filter((site) => site.peer === null || this.#siteOf.get(site.peer) === site)
      .map(({ url }) => url);
  }

  /** How many of `urls` were never found to be this node's own. */
  get others(): number {
    return this.urls().filter((url) => !this.#own.has(url)).length;
  }

  /** Proxies through which members are asked, without credentials. */
  proxiesInUse(): readonly string[] {
    const { http, https } = this.#proxies;
    const proxies = [...this.#sites.values()].flatMap(({ url, isProxied }) => {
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
    if (ownSince !== undefined && now - ownSince < this.#knobs.addressForgetMs) return;
    if (this.#sites.has(url)) return;
    // Members can fill the directory, and that must not keep a configured URL out.
    if (origin !== 'configured' && this.#sites.size >= this.#knobs.sitesMax) {
      if (origin === 'told') return;
      logger.warn('address ignored: too many addresses', { tag: TAG, url });
      return;
    }
    const site = newSite({
      ...poolFor(url, this.#proxies),
      url,
      isConfigured: origin === 'configured',
      isTold: origin === 'told',
      since: now,
      probeMs: this.#knobs.probeFirstMs,
      holding: new Holding(this.#knobs.holding, Math.random),
    });
    if (site.isProxied) logger.debug('using a proxy', { tag: TAG, url });
    this.#sites.set(url, site);
    if (this.#state === 'started') this.probe(site);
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
    if (this.#askersTried.size >= this.#knobs.sitesMax) this.#askersTried.clear();
    this.#askersTried.set(member, { url, at: now });
    this.add(url, 'told');
  }

  // ── probes: who answers there? ──

  probe(site: Site): void {
    site.cancelProbe?.();
    site.cancelProbe = null;
    if (this.#state === 'stopped' || site.isProbed || !this.has(site)) return;
    site.isProbed = true;
    // A new node that is short of CPU accepts only a few connections a second. Probes that give up early would keep its
    // queue full.
    const limitMs = Math.max(this.#knobs.answerMs, site.peer === null ? site.probeMs : 0);
    const call = getOf('probe', '', STATE_PATH, '', limitMs);
    this.#modules.calls.run(call, async () => {
      const answer = await this.#modules.ask(site, call);
      site.isProbed = false;
      if (answer.kind === 'aborted' || !this.has(site)) return;
      if (answer.kind !== 'believed') {
        this.failed(site, answer);
        this.#forgetOrProbeAgain(site);
      } else if (this.answered(site, answer)) {
        const beacon = beaconIn(answer, site);
        const { member: peer, rttMs } = answer;
        this.#modules.emit({ type: 'heard', peer, rttMs, beacon });
      }
    });
  }

  /** Probes this member, or another process with our own identity, so that it gets news before the next poll. */
  tellSoon(peer: NodeId): void {
    setImmediate(() => {
      for (const site of this.#sites.values()) {
        if (peer === this.#modules.self ? !site.isTwin : site.peer !== peer) continue;
        if (site.isProbed)
          site.cancelProbe ??= this.#modules.clock.after(TELL_AGAIN_MS, () => this.probe(site));
        else this.probe(site);
      }
    });
  }

  #forgetOrProbeAgain(site: Site): void {
    const silentMs = this.#modules.clock.monotonicMs() - (site.answeredAt ?? site.since);
    const isHearsay = site.isTold && site.failures >= this.#knobs.failuresMax;
    if (isHearsay || (!site.isConfigured && silentMs >= this.#knobs.addressForgetMs))
      this.#drop(site, 'address forgotten');
    else this.#scheduleProbe(site);
  }

  #scheduleProbe(site: Site): void {
    if (site.cancelProbe !== null || site.isProbed) return;
    const jitter = 0.75 + Math.random() / 2;
    site.cancelProbe = this.#modules.clock.after(site.probeMs * jitter, () => this.probe(site));
    site.probeMs = Math.min(site.probeMs * 2, this.#knobs.probeMaxMs);
  }

  // ── outcomes ──

  /**
   * A member answered at this site.
   *
   * @returns false when it is this node itself
   */
  answered(site: Site, { member, isTwin }: Pick<Believed, 'member' | 'isTwin'>): boolean {
    const { self, clock, logger } = this.#modules;
    site.isTwin = isTwin;
    if (isTwin) {
      this.#unmap(site, 'another process with our own identity answers at its address');
      site.peer = null;
      site.answeredAt = clock.monotonicMs();
      this.#scheduleProbe(site);
      return false;
    }
    if (member === self) {
      // A member can name any number of URLs that lead here.
      if (site.isConfigured || this.#own.has(site.url) || this.#own.size < this.#knobs.sitesMax)
        this.#own.set(site.url, clock.monotonicMs());
      this.#drop(site, 'it is our own address');
      if (site.isConfigured) this.#tryAgainLater(site.url);
      logger.debug('own address ignored', { tag: TAG, url: site.url });
      return false;
    }
    this.#own.delete(site.url);
    this.#isWell(site);
    if (site.peer !== member) {
      this.#unmap(site, 'another member answers at its address');
      site.peer = member;
      site.records = null;
    }
    const mapped = this.#siteOf.get(member);
    if (mapped === undefined || (mapped !== site && mapped.failures > 0)) {
      this.#siteOf.set(member, site);
      this.#modules.emit({ type: 'link', peer: member, state: 'up', address: site.url });
    }
    return true;
  }

  #tryAgainLater(ownUrl: string): void {
    const cancel = this.#modules.clock.after(this.#knobs.addressForgetMs, () => {
      this.#agains.delete(cancel);
      this.#own.set(ownUrl, -Infinity);
      this.add(ownUrl, 'configured');
    });
    this.#agains.add(cancel);
  }

  #isWell(site: Site): void {
    const { clock, logger } = this.#modules;
    site.cancelProbe?.();
    site.cancelProbe = null;
    site.failures = 0;
    site.isTold = false;
    site.isRefusalTold = false;
    site.probeMs = this.#knobs.probeFirstMs;
    site.answeredAt = clock.monotonicMs();
    this.#dead.answered(site.url);
    if (!this.#isWarned) return;
    this.#isWarned = false;
    logger.info('HTTP peers answer again', { tag: TAG, url: site.url });
  }

  failed(site: Site, answer: Exclude<Answer, { kind: 'believed' | 'aborted' }>): void {
    const { logger, emit } = this.#modules;
    const { failuresMax } = this.#knobs;
    site.failures += 1;
    // The pooled sockets are probably dead too. Closing them makes the next attempt dial instead of waiting for TCP to
    // notice.
    idleSocketsEnd(site);
    logger.debug('no answer', { tag: TAG, url: site.url, reason: answer.reason });
    if (site.isConfigured) this.#dead.failed(site.url, answer.reason);
    if (answer.kind === 'unbelieved' && !site.isRefusalTold) {
      site.isRefusalTold = true;
      emit({ type: 'refused', peer: null, what: 'peer', reason: `${site.url}: ${answer.reason}` });
    }
    if (site.failures === failuresMax) {
      for (const one of this.#sites.values()) {
        if (one === site || (site.peer !== null && one.peer === site.peer)) this.#scheduleProbe(one);
      }
    }
    if (this.#isWarned || [...this.#sites.values()].some(({ failures }) => failures < failuresMax)) return;
    this.#isWarned = true;
    logger.warn('no HTTP peer answers', { tag: TAG, urls: this.urls() });
  }

  #drop(site: Site, reason: string): void {
    site.cancelProbe?.();
    site.cancelProbe = null;
    site.agent.destroy();
    this.#sites.delete(site.url);
    this.#unmap(site, reason);
  }

  /** Another URL of the same member takes over. Without one the link goes down. */
  #unmap(site: Site, reason: string): void {
    const { peer } = site;
    if (peer === null || this.#siteOf.get(peer) !== site) return;
    const other = [...this.#sites.values()].find((one) => one !== site && one.peer === peer);
    if (other !== undefined) {
      this.#siteOf.set(peer, other);
      this.#modules.emit({ type: 'link', peer, state: 'up', address: other.url });
      return;
    }
    this.#siteOf.delete(peer);
    this.#modules.emit({ type: 'link', peer, state: 'down', reason });
  }
}
