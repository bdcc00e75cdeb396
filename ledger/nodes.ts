/** The nodes that a process talks to. A URL is only an address: the chain names witnesses by peer id. */
import { setTimeout as pause } from 'node:timers/promises';
import { LatticeClient, LatticeError, type Json } from '../client/index.ts';
import type { ClockReport } from './core/clocks.ts';
import { createBackoffFetch } from './backoff-fetch.ts';

export interface NodesOptions {
  /** base URLs, each of one node */
  readonly urls: readonly string[];
  /** the lattice's API token */
  readonly token?: string | undefined;
}

export interface NodeIdentity {
  readonly peerId: string;
  /** of its store; absent if the store has never lost records */
  readonly incarnation?: string | undefined;
}

/** The range in which a node's clock was when it responded, in epoch ms. */
type ClockRange = Pick<ClockReport, 'earliestMs' | 'latestMs'>;

/** Every call names its node, and reads what that node has. So there is no session, and no second endpoint. */
const CLIENT = { sessionMs: 0, tryMs: 2_000, callMs: 2_000 };
/** After this, or three times the usual wait, the next node is asked too. Earlier tries would add to an overload. */
const HEDGE_MS_MIN = 250;

/** A witness that is at none of the URLs is looked for at most this often, although every vote calls it. */
const LOOK_UP_EVERY_MS = 1_000;

/** `requestedAt` is on the clock of `performance.now()`. */
type TimedIdentity = Awaited<ReturnType<typeof fetchIdentity>> & { readonly requestedAt: number };

export class Nodes {
  readonly clients: readonly LatticeClient[];
  readonly #options: NodesOptions;
  readonly #fetch = createBackoffFetch();
  /** by peer id, as last seen */
  readonly #identified = new Map<string, LatticeClient>();
  /** by URL: the request for its identity that is under way */
  readonly #identityRequests = new Map<string, Promise<TimedIdentity>>();
  /** by URL */
  readonly #lastIdentities = new Map<string, TimedIdentity>();
  /** the one that answered last */
  #preferred = 0;
  #usualMs = 0;

  constructor(options: NodesOptions) {
    const { urls, token } = options;
    this.#options = options;
    this.clients = urls.map(
      (endpoints) => new LatticeClient({ ...CLIENT, endpoints, fetch: this.#fetch, ...(token && { token }) }),
    );
  }

  /** @throws LatticeError if no URL leads to this node now */
  async named(peerId: string): Promise<LatticeClient> {
    const { urls } = this.#options;
    const find = async (url: string, i: number): Promise<LatticeClient> => {
      const client = this.clients[i];
      if (client === undefined || (await this.#lookUp(url)).peerId !== peerId)
        throw new Error('another node');
      return client;
    };
    const client = this.#identified.get(peerId) ?? (await Promise.any(urls.map(find)).catch(() => null));
    if (client === null) throw new LatticeError(`The witness ${peerId} answers at none of the URLs.`, 0);
    this.#identified.set(peerId, client);
    return client;
  }

  /** @throws LatticeError if this node does not report its time now */
  async readClock(peerId: string): Promise<ClockReport> {
    const { urls } = this.#options;
    const url = urls[this.clients.indexOf(await this.named(peerId))] ?? '';
    const { peerId: responder, clock, requestedAt } = await this.#requestIdentity(url);
    if (responder !== peerId) this.forget(peerId);
    if (responder !== peerId || clock === null)
      throw new LatticeError(`The witness ${peerId} reports no time.`, 0);
    return { ...clock, requestedAt };
  }

  /** Its URL has led to another node. */
  forget(peerId: string): void {
    this.#identified.delete(peerId);
    this.#lastIdentities.clear();
  }

  /** Asks one node after the other, without waiting long for a slow one. @throws if all fail */
  async any<T>(ask: (client: LatticeClient) => Promise<T>): Promise<T> {
    const [first, tries]: [number, Promise<{ at: number; answer: T; ms: number }>[]] = [this.#preferred, []];
    for (const i of this.clients.keys()) {
      const at = (first + i) % this.clients.length;
      const askedAt = performance.now();
      tries.push(
        ask(this.clients[at] as LatticeClient).then((answer) => ({
          at,
          answer,
          ms: performance.now() - askedAt,
        })),
      );
      if (
        await Promise.race([
          Promise.any(tries).catch(() => null),
          pause(Math.max(HEDGE_MS_MIN, 3 * this.#usualMs)),
        ])
      )
        break;
    }
    const { at, answer, ms } = await Promise.any(tries).catch(({ errors }: AggregateError) =>
      Promise.reject(errors.find(isNodeFull) ?? errors[0]),
    );
    this.#preferred = at;
    this.#usualMs += (ms - this.#usualMs) / 4;
    return answer;
  }

  /** Resolves when this many nodes have the value on disk. @throws LatticeError */
  async put(key: string, value: Json, copies: number): Promise<void> {
    await this.any((client) => client.put(key, value, { w: copies, timeoutMs: CLIENT.callMs }));
  }

  async #lookUp(url: string): Promise<TimedIdentity> {
    const last = this.#lastIdentities.get(url);
    const isRecent = last !== undefined && performance.now() - last.requestedAt < LOOK_UP_EVERY_MS;
    return isRecent ? last : this.#requestIdentity(url);
  }

  /** Callers share one request. Otherwise each would open a connection to a node that is already too slow. */
  #requestIdentity(url: string): Promise<TimedIdentity> {
    const pending = this.#identityRequests.get(url);
    if (pending !== undefined) return pending;

    const requestedAt = performance.now();
    const request = fetchIdentity(url, this.#options.token, this.#fetch)
      .then((identity) => {
        this.#lastIdentities.set(url, { ...identity, requestedAt });
        return { ...identity, requestedAt };
      })
      .finally(() => this.#identityRequests.delete(url));
    this.#identityRequests.set(url, request);
    return request;
  }
}

/** Whether a node has refused a write because its memory or its disk is full. */
export function isNodeFull(error: unknown): boolean {
  return error instanceof LatticeError && (error.status === 507 || isNodeFull(error.cause));
}

/** @throws LatticeError */
export async function fetchIdentity(
  url: string,
  token?: string,
  fetch = globalThis.fetch,
): Promise<NodeIdentity & { readonly clock: ClockRange | null }> {
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const init = { headers, signal: AbortSignal.timeout(CLIENT.tryMs) };
  const response = await fetch(`${url.replace(/\/+$/, '')}/api/lattice/p2p/identity`, init).catch(() => null);
  const body = Object(await response?.json().catch(() => null)) as Record<string, string | undefined>;
  const { peer_id: peerId, incarnation, time, detail = 'No node answers.' } = body;
  if (peerId === undefined) throw new LatticeError(`${url}: ${detail}`, 0);
  return { peerId, incarnation, clock: parseClock(time, response?.headers.get('Date') ?? '') };
}

/** A node of release 2.0 reports its time only in the header `Date`, which has whole seconds. */
function parseClock(time: unknown, dateHeader: string): ClockRange | null {
  if (typeof time === 'number') return { earliestMs: time, latestMs: time + 1 };
  const earliestMs = Date.parse(dateHeader);
  return Number.isNaN(earliestMs) ? null : { earliestMs, latestMs: earliestMs + 1_000 };
}
