/**
 * The second lung: polls members for their state and exchanges messages with them, over HTTP. `EndpointRegistry` knows
 * which member answers at which URL. `MemberClient` encrypts each request and decrypts its answer. The answering side
 * is `memberRoutes`.
 */
import assert from 'node:assert/strict';
import {
  EXCHANGE_BYTES_MAX,
  type Clock,
  type CountBytes,
  type Logger,
  type Lung,
  type LungEffect,
  type LungEvent,
  type LungSink,
  type ToldMember,
} from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';
import type { SizeFailure } from '../../protocol/sync/page-size.ts';
import { ConcurrencyLimit, atOnce, type Health } from '../overload.ts';
import { addressesIn, beaconIn, doubtOf, getOf, isTooLarge, membersIn } from './client/answers.ts';
import { pollState } from './client/poll.ts';
import { EndpointRegistry, TAG } from './client/endpoint-registry.ts';
import type { DuplicateIdDetector } from './duplicate-ids.ts';
import { MemberClient, parseJson, type Answer, type Call } from './client/member-client.ts';
import { IDENTITY_PATH, STATE_PATH, STATUS_PATH, SYNC_PATH, type MemberKeys } from './member.ts';
import {
  HTTP_LUNG_DEFAULTS,
  PROBES_AT_ONCE,
  WAIT_MS_MAX,
  type HttpLungTuning,
  type HttpLungSettings,
} from './options.ts';
import { isLoopbackHost } from './client/proxies.ts';
import { RunningCalls } from './client/running-calls.ts';
import { isLoopbackUrl, type Endpoint } from './client/endpoint.ts';

export interface HttpLungModules {
  readonly self: NodeId;
  readonly keys: () => MemberKeys;
  readonly clock: Clock;
  /** absent: always 1 */
  readonly health?: Health;
  readonly logger: Logger;
  /**
   * counts the bytes that this side asks and receives, headers included. The member check counts what this node answers
   */
  readonly onBytes?: CountBytes;
  /** where this node answers HTTP, as it tells the members that it asks; null or absent: nowhere */
  readonly listen?: () => { readonly host: string; readonly port: number } | null;
  /** detects other processes with this node's identity; absent: no detection */
  readonly duplicateIds?: DuplicateIdDetector;
  /** Ed25519 of this node, which proves its identity */
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}

export type HttpLungOptions = HttpLungSettings & Partial<HttpLungTuning>;

type PollEffect = Extract<LungEffect, { type: 'poll' }>;
type AskEffect = Extract<LungEffect, { type: 'send-request' }>;

/** Performs `poll`, `ask` and `reset`. It asserts that it gets no other effect. */
export class HttpLung implements Lung {
  readonly name = 'http';
  /** The routes that answer members report their events here. The lung passes them on while it runs. */
  readonly sink: LungSink = (event) => this.#emit(event);
  readonly #modules: HttpLungModules;
  readonly #answerMs: number;
  readonly #client: MemberClient;
  readonly #calls = new RunningCalls();
  readonly #endpoints: EndpointRegistry;
  /** sends low-priority requests under a concurrency limit: who answers at a URL, and where a member listens */
  readonly #askLimited: (endpoint: Endpoint, call: Call) => Promise<Answer>;
  readonly #polls = new Map<NodeId, AbortController>();
  #isStopped = false;
  #sink: LungSink | null = null;

  constructor(modules: HttpLungModules, options: HttpLungOptions) {
    const { urls, proxies = { http: null, https: null, exempt: [] }, ...given } = options;
    const tuning = { ...HTTP_LUNG_DEFAULTS, ...given };
    const { health = () => 1 } = modules;
    const limit = new ConcurrencyLimit(() => atOnce(PROBES_AT_ONCE, health()));
    this.#modules = modules;
    this.#answerMs = tuning.answerMs;
    this.#client = new MemberClient({
      onBytes: () => undefined,
      ...modules,
      portFor: (url) => this.#portFor(url),
      health,
    });
    this.#askLimited = (endpoint, call) => limit.run(() => this.#client.call(endpoint, call));
    const { self, clock, logger, duplicateIds } = modules;
    this.#endpoints = new EndpointRegistry(
      { self, clock, logger, calls: this.#calls, ask: this.#askLimited, emit: this.sink },
      tuning,
      proxies,
    );
    duplicateIds?.listen(
      (peer) => this.#endpoints.notifySoon(peer),
      (twin) => this.#emit({ type: 'twin', ...twin }),
    );
    for (const url of urls) this.#endpoints.add(url, 'configured');
  }

  async start(sink: LungSink): Promise<void> {
    assert(this.#sink === null, 'a lung starts once');
    if (this.#isStopped) return;
    this.#sink = sink;
    this.#endpoints.start();
    await Promise.resolve();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#calls.abort();
    this.#endpoints.stop();
    await this.#calls.ended();
    this.#sink = null;
  }

  perform(effect: LungEffect): void {
    if (this.#sink === null || this.#isStopped) return;
    switch (effect.type) {
      case 'poll':
        return this.#poll(effect);
      case 'send-request':
        return this.#ask(effect);
      case 'reset':
        this.#endpoints.endpointOf(effect.peer)?.agent.destroy();
        return;
      case 'publish':
      case 'acknowledge':
      case 'beat':
      case 'view':
        return assert.fail(`the HTTP lung cannot ${effect.type}`);
    }
  }

  // ── where members are ──

  /** @param address a base URL, http or https; anything else is ignored with a warning */
  addAddress(address: string, isTold = false): void {
    this.#endpoints.add(address, isTold ? 'told' : 'found');
  }

  askedBy(member: NodeId, host: string, port: number): void {
    this.#endpoints.askedBy(member, host, port);
  }

  urlOf(peer: NodeId): string | null {
    return this.#endpoints.endpointOf(peer)?.url ?? null;
  }

  isAnswering(peer: NodeId): boolean {
    return this.#endpoints.isAnswering(peer);
  }

  /** Members that answered the last question. */
  get answering(): readonly NodeId[] {
    return this.#endpoints.answering;
  }

  proxiesInUse(): readonly string[] {
    return this.#endpoints.proxiesInUse();
  }

  urls(): readonly string[] {
    return this.#endpoints.urls();
  }

  /** See `EndpointRegistry.others`. */
  get others(): number {
    return this.#endpoints.others;
  }

  /**
   * Asks a member where it listens for P2P.
   *
   * @returns at most 16 multiaddrs, perhaps none yet; null when it did not answer
   */
  async p2pAddressesOf(peer: NodeId): Promise<readonly string[] | null> {
    const endpoint = this.#endpoints.endpointOf(peer);
    return endpoint === undefined ? null : addressesIn(await this.#askFor(peer, IDENTITY_PATH), endpoint.url);
  }

  /**
   * Asks a member which members it knows. @returns addresses that can be reached from here; null when it did not answer
   */
  async membersOf(peer: NodeId): Promise<readonly ToldMember[] | null> {
    const endpoint = this.#endpoints.endpointOf(peer);
    const status = endpoint === undefined ? null : await this.#askFor(peer, STATUS_PATH);
    if (endpoint === undefined || status === null) return null;
    return membersIn(status).map(({ peer: member, url }) => ({
      peer: member,
      addresses: isLoopbackUrl(url) === isLoopbackUrl(endpoint.url) ? [url] : [],
    }));
  }

  /** The JSON that a member answers at this path; null when it did not answer. */
  async #askFor(peer: NodeId, path: string): Promise<unknown> {
    const endpoint = this.#endpoints.endpointOf(peer);
    if (endpoint === undefined || this.#isStopped) return null;
    const call = getOf('probe', peer, path, '', this.#answerMs);
    const { promise, resolve } = Promise.withResolvers<Answer>();
    this.#calls.run(call, async () => resolve(await this.#askLimited(endpoint, call)));
    const answer = await promise;
    return answer.kind === 'authenticated' && answer.status === 200 ? parseJson(answer.body) : null;
  }

  /** A node that listens on loopback tells its port only to members on this machine. */
  #portFor(url: string): number | null {
    const listen = this.#modules.listen?.() ?? null;
    if (listen === null || (isLoopbackHost(listen.host) && !isLoopbackUrl(url))) return null;
    return listen.port;
  }

  // ── polls and exchanges ──

  #poll({ peer, root, waitMs }: PollEffect): void {
    this.#polls.get(peer)?.abort();
    const endpoint = this.#endpoints.endpointOf(peer);
    if (endpoint === undefined) {
      this.#emitLater({ type: 'silent', peer, reason: 'no address known' });
      return;
    }
    const heldMs = Math.min(Math.max(0, Math.round(waitMs)), WAIT_MS_MAX);
    const call = getOf('poll', peer, STATE_PATH, `"${root}"`, this.#answerMs);
    const { clock, logger } = this.#modules;
    const modules = {
      client: this.#client,
      clock,
      onShortPolls: (isShort: boolean) => {
        const what = isShort
          ? 'long polls are being cut off; falling back to short polls'
          : 'long polls work again';
        logger.info(what, { tag: TAG, url: endpoint.url });
      },
    };
    this.#polls.set(peer, call.controller);
    this.#calls.run(call, async () => {
      const { answer, isHeld } = await pollState(modules, endpoint, { short: call, heldMs });
      if (this.#polls.get(peer) === call.controller) this.#polls.delete(peer);
      const reason = this.#account(endpoint, answer);
      if (answer.kind === 'aborted') return;
      const beacon = answer.kind === 'authenticated' ? beaconIn(answer, endpoint, root) : null;
      if (reason !== null || answer.kind !== 'authenticated' || beacon === null)
        this.#emit({ type: 'silent', peer, reason: reason ?? 'an answer that is not a state' });
      else {
        this.#emit({ type: 'peer-seen', peer, rttMs: isHeld ? null : answer.rttMs, beacon });
      }
    });
  }

  #ask({ peer, exchange, bytes, timeoutMs }: AskEffect): void {
    const endpoint = this.#endpoints.endpointOf(peer);
    const unanswered = (reason: string, doubt: SizeFailure = null): void =>
      this.#emit({ type: 'request-failed', peer, exchange, reason, doubt });
    if (endpoint === undefined || bytes.length > EXCHANGE_BYTES_MAX) {
      const reason =
        endpoint === undefined ? 'no address known' : `a message of ${bytes.length} bytes is too large`;
      this.#emitLater({ type: 'request-failed', peer, exchange, reason });
      return;
    }
    const call: Call = {
      kind: 'exchange',
      method: 'POST',
      to: peer,
      target: SYNC_PATH,
      ifNoneMatch: '',
      body: bytes,
      answerBytesMax: EXCHANGE_BYTES_MAX,
      heldMs: 0,
      timeoutMs,
      controller: new AbortController(),
    };
    this.#calls.run(call, async () => {
      const answer = await this.#client.call(endpoint, call);
      const reason = this.#account(endpoint, answer);
      if (answer.kind === 'aborted') return;
      if (reason !== null || answer.kind !== 'authenticated')
        return unanswered(reason ?? 'no answer', doubtOf(answer));
      this.#emit({ type: 'peer-seen', peer, rttMs: null, beacon: null });
      if (answer.status !== 200) return unanswered(`answered ${answer.status}`);
      this.#emit({ type: 'response-received', peer, exchange, bytes: answer.body, rttMs: answer.rttMs });
    });
  }

  /**
   * Tells the registry how a call ended.
   *
   * @returns why it failed; null when the asked member gave a verified answer
   */
  #account(endpoint: Endpoint, answer: Answer): string | null {
    const isKnown = this.#endpoints.has(endpoint);
    switch (answer.kind) {
      case 'authenticated':
        if (isKnown) this.#endpoints.answered(endpoint, answer);
        return null;
      case 'misdirected':
        if (isKnown) {
          this.#endpoints.failed(endpoint, answer);
          this.#endpoints.probe(endpoint);
        }
        return answer.reason;
      case 'failed':
      case 'unauthenticated':
        // A 413 says nothing about the member. The next request is smaller and will show whether it answers.
        if (isKnown && !isTooLarge(answer)) this.#endpoints.failed(endpoint, answer);
        return answer.reason;
      case 'aborted':
        return null;
    }
  }

  /** Failures that are known at once are reported in the next turn, after `perform` has returned. */
  #emitLater(event: LungEvent): void {
    setImmediate(() => this.#emit(event));
  }

  #emit(event: LungEvent): void {
    if (this.#sink !== null && !this.#isStopped) this.#sink(event);
    else if (event.type === 'request-received') event.answer(null);
  }
}
