/**
 * Manages the connections of a ledger process to the key-value nodes that store the ledger's data.
 *
 * The process is configured with the nodes' URLs, but the ledger identifies the nodes that vote on its entries (its
 * *witnesses*) by their peer ids. A URL may lead to a different node over time, so this file looks up which URL
 * currently belongs to a peer id.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { LatticeClient, LatticeError, type Json } from '../client/index.ts';
import { isProxyLoginError } from '../node/system/network/proxy-fetch.ts';
import type { ClockReport } from './core/clocks.ts';
import { createBackoffFetch } from './backoff-fetch.ts';

export interface NodeClientsOptions {
  /** The base URL of each node. */
  readonly urls: readonly string[];
  /** The API token of the nodes. */
  readonly token?: string | undefined;
  /** Sends the requests. The default is the global `fetch`. */
  readonly fetch?: typeof globalThis.fetch;
}

export interface NodeIdentity {
  readonly peerId: string;
  /** An id that changes whenever the node's store loses records. It is absent if that has never happened. */
  readonly incarnation?: string | undefined;
}

/** The peer ids of the nodes that one node does not take for dead. */
interface NodeContacts {
  /** The node itself, and the nodes with which it is in contact. */
  readonly liveIds: readonly string[];
  /** Those of the live nodes that have responded in the last moments. */
  readonly respondingIds: readonly string[];
  /** The nodes that it suspects, or has not contacted. */
  readonly uncertainIds: readonly string[];
}

/** The range in which a node's clock was when the node responded, in milliseconds since the epoch. */
type ClockRange = Pick<ClockReport, 'earliestMs' | 'latestMs'>;

interface IdentityResponse extends NodeIdentity {
  readonly clock: ClockRange;
}

interface TimedIdentity extends IdentityResponse {
  /** The time at which the request was sent, on the clock of `performance.now()`. */
  readonly requestedAt: number;
}

interface NodeResponse<T> {
  readonly clientIndex: number;
  readonly result: T;
  readonly durationMs: number;
}

const IdentityBody = z.object({ peer_id: z.string(), incarnation: z.string().optional(), time: z.number() });
const ProblemBody = z.object({ detail: z.string() });

/** The part of a node's status that shows which peers it reaches on each of its two transports. */
const LinkStatus = z.object({ state: z.string(), last_heard_ms: z.number().nullable() });
const NodeStatus = z.object({
  peer_id: z.string(),
  peers: z.array(z.object({ peer_id: z.string(), p2p: LinkStatus, http: LinkStatus })),
});

/**
 * Each client talks to exactly one node, and must see exactly what that node has. `sessionMs: 0` therefore switches off
 * the client library's sessions, which keep reads consistent across nodes. `tryMs` limits one attempt, and `callMs` a
 * whole call.
 */
const CLIENT_OPTIONS = { sessionMs: 0, tryMs: 2_000, callMs: 2_000 };

/**
 * If a node is slow, the request is also sent to the next node ("hedging"). That happens after this time, or after a
 * multiple of the average response time if that is longer. Hedging earlier would add to an overload.
 */
const MIN_HEDGE_DELAY_MS = 250;
const HEDGE_DELAY_FACTOR = 3;
/** The weight of the latest response time in the moving average. */
const SMOOTHING_WEIGHT = 0.25;

/**
 * How long the identity behind a URL is cached. Every vote looks up the URL of each witness. Without the cache, a
 * missing witness would cause a request to every URL in every vote.
 */
const IDENTITY_CACHE_MS = 1_000;

/**
 * A node takes a peer for alive over HTTP for several seconds after a cut. A peer that it needs that transport for
 * responds at least once in this time.
 */
const MAX_HTTP_SILENCE_MS = 1_600;

const HTTP_INSUFFICIENT_STORAGE = 507;
/** The status of a `LatticeError` for which there is no HTTP response. */
const NO_HTTP_STATUS = 0;

export class NodeClients {
  /** One client for each URL, in the same order as the URLs. */
  readonly clients: readonly LatticeClient[];
  readonly #options: NodeClientsOptions;
  readonly #fetch: typeof globalThis.fetch;
  /** The client through which each node was last found. */
  readonly #clientsByPeerId = new Map<string, LatticeClient>();
  readonly #pendingIdentityRequestsByUrl = new Map<string, Promise<TimedIdentity>>();
  readonly #lastIdentitiesByUrl = new Map<string, TimedIdentity>();
  /** The index of the client whose node served the last call of `sendToAnyNode`. The next call tries it first. */
  #preferredClientIndex = 0;
  #averageResponseMs = 0;

  constructor(options: NodeClientsOptions) {
    const { urls, token, fetch = globalThis.fetch } = options;
    const tokenOption = token ? { token } : {};
    this.#options = options;
    this.#fetch = createBackoffFetch(fetch);
    this.clients = urls.map(
      (url) => new LatticeClient({ ...CLIENT_OPTIONS, endpoints: url, fetch: this.#fetch, ...tokenOption }),
    );
  }

  /**
   * Returns the client whose URL leads to the node with this peer id.
   *
   * @throws LatticeError if no URL currently leads to that node.
   */
  async resolveClient(peerId: string): Promise<LatticeClient> {
    const knownClient = this.#clientsByPeerId.get(peerId);
    if (knownClient !== undefined) return knownClient;

    // Each lookup rejects unless its URL is the right one, so `Promise.any` resolves with the first match.
    const lookups = this.#options.urls.map(async (url, i) => {
      const client = this.clients[i];
      const identity = await this.#lookUpIdentity(url);
      if (client === undefined || identity.peerId !== peerId) throw new Error('another node');
      return client;
    });
    const client = await Promise.any(lookups).catch(() => null);
    if (client === null)
      throw new LatticeError(`The witness ${peerId} does not respond at any URL in --nodes.`, NO_HTTP_STATUS);

    this.#clientsByPeerId.set(peerId, client);
    return client;
  }

  /** @throws LatticeError if the node does not report its time. */
  async readClock(peerId: string): Promise<ClockReport> {
    const client = await this.resolveClient(peerId);
    const { peerId: responderId, clock, requestedAt } = await this.#requestIdentity(this.#getUrl(client));

    if (responderId !== peerId) {
      this.forgetUrl(peerId);
      throw new LatticeError(`The witness ${peerId} did not report its time.`, NO_HTTP_STATUS);
    }

    return { ...clock, requestedAt };
  }

  /**
   * Fetches the contacts of the first node that responds.
   *
   * @throws LatticeError if the nodes fail.
   */
  fetchContacts(): Promise<NodeContacts> {
    return this.sendToAnyNode((client) =>
      fetchContacts(this.#getUrl(client), this.#options.token, this.#fetch),
    );
  }

  /** Makes the next request look up this node's URL again. Call this if the URL may have led to another node. */
  forgetUrl(peerId: string): void {
    this.#clientsByPeerId.delete(peerId);
    this.#lastIdentitiesByUrl.clear();
  }

  /**
   * Sends a request to one node after the other, until a node succeeds. A slow node is not waited for, so the request
   * may run on several nodes at once.
   *
   * @throws If all nodes fail. An error about a full node is preferred to the other errors.
   */
  async sendToAnyNode<T>(sendRequest: (client: LatticeClient) => Promise<T>): Promise<T> {
    const firstIndex = this.#preferredClientIndex;
    const attempts: Promise<NodeResponse<T>>[] = [];

    for (let offset = 0; offset < this.clients.length; offset += 1) {
      const clientIndex = (firstIndex + offset) % this.clients.length;
      attempts.push(this.#startAttempt(clientIndex, sendRequest));

      // The next node is tried when all attempts so far have failed, or when the delay has passed.
      const firstSuccess = Promise.any(attempts).catch(() => null);
      const hedgeDelayMs = Math.max(MIN_HEDGE_DELAY_MS, HEDGE_DELAY_FACTOR * this.#averageResponseMs);
      const earlyResponse = await Promise.race([firstSuccess, sleep(hedgeDelayMs, null)]);
      if (earlyResponse !== null) break;
    }

    // If an attempt has already succeeded, this resolves at once. Otherwise it waits for the remaining attempts.
    const response = await Promise.any(attempts).catch(({ errors }: AggregateError) =>
      Promise.reject(errors.find(isNodeFull) ?? errors[0]),
    );
    this.#preferredClientIndex = response.clientIndex;
    this.#averageResponseMs += (response.durationMs - this.#averageResponseMs) * SMOOTHING_WEIGHT;
    return response.result;
  }

  /**
   * Resolves when at least `minCopies` nodes have the value on disk.
   *
   * @throws LatticeError if the nodes fail.
   */
  async put(key: string, value: Json, minCopies: number): Promise<void> {
    await this.sendToAnyNode((client) =>
      client.put(key, value, { w: minCopies, timeoutMs: CLIENT_OPTIONS.callMs }),
    );
  }

  #getUrl(client: LatticeClient): string {
    return this.#options.urls[this.clients.indexOf(client)] ?? '';
  }

  #startAttempt<T>(
    clientIndex: number,
    sendRequest: (client: LatticeClient) => Promise<T>,
  ): Promise<NodeResponse<T>> {
    const client = this.clients[clientIndex] as LatticeClient;
    const startedAt = performance.now();
    return sendRequest(client).then((result) => ({
      clientIndex,
      result,
      durationMs: performance.now() - startedAt,
    }));
  }

  async #lookUpIdentity(url: string): Promise<TimedIdentity> {
    const lastIdentity = this.#lastIdentitiesByUrl.get(url);
    const isRecent =
      lastIdentity !== undefined && performance.now() - lastIdentity.requestedAt < IDENTITY_CACHE_MS;
    return isRecent ? lastIdentity : this.#requestIdentity(url);
  }

  /**
   * Concurrent callers share one request. Otherwise each would open a connection to a node that is already too slow.
   */
  #requestIdentity(url: string): Promise<TimedIdentity> {
    const pendingRequest = this.#pendingIdentityRequestsByUrl.get(url);
    if (pendingRequest !== undefined) return pendingRequest;

    const requestedAt = performance.now();
    const request = fetchIdentity(url, this.#options.token, this.#fetch)
      .then((identity) => {
        const timedIdentity = { ...identity, requestedAt };
        this.#lastIdentitiesByUrl.set(url, timedIdentity);
        return timedIdentity;
      })
      .finally(() => this.#pendingIdentityRequestsByUrl.delete(url));
    this.#pendingIdentityRequestsByUrl.set(url, request);
    return request;
  }
}

/**
 * Returns whether the error, or one of its causes, is a node's refusal of a write because its memory or disk is full.
 */
export function isNodeFull(error: unknown): boolean {
  if (!(error instanceof LatticeError)) return false;
  return error.status === HTTP_INSUFFICIENT_STORAGE || isNodeFull(error.cause);
}

/**
 * Fetches the identity and the time of the node at this URL.
 *
 * @throws LatticeError if the node does not respond with its identity.
 */
export async function fetchIdentity(
  url: string,
  token: string | undefined,
  fetch: typeof globalThis.fetch,
): Promise<IdentityResponse> {
  const response = await sendNodeRequest(url, '/api/lattice/p2p/identity', token, fetch);

  const body: unknown = await response?.json().catch(() => null);
  const identity = IdentityBody.safeParse(body).data;
  if (identity === undefined) {
    const detail =
      ProblemBody.safeParse(body).data?.detail ??
      'No node responds. Check the URL, and that the node is running.';
    throw new LatticeError(`${url}: ${detail}`, NO_HTTP_STATUS);
  }

  // The node rounds its time down to whole milliseconds.
  const { peer_id: peerId, incarnation, time } = identity;
  return { peerId, incarnation, clock: { earliestMs: time, latestMs: time + 1 } };
}

/**
 * Fetches what the node at this URL knows about its contact with the other nodes.
 *
 * @throws LatticeError if the node does not respond with its status.
 */
export async function fetchContacts(
  url: string,
  token: string | undefined,
  fetch: typeof globalThis.fetch,
): Promise<NodeContacts> {
  const response = await sendNodeRequest(url, '/api/lattice/p2p/status', token, fetch);
  const status = NodeStatus.safeParse(await response?.json().catch(() => null)).data;
  if (status === undefined) throw new LatticeError(`${url} does not report its status.`, NO_HTTP_STATUS);

  const liveIds = [status.peer_id];
  const respondingIds = [status.peer_id];
  const uncertainIds: string[] = [];
  for (const { peer_id: peerId, p2p, http } of status.peers) {
    const states = [p2p.state, http.state];
    const isDead = states.includes('dead') && !states.includes('suspect');
    if (states.includes('alive')) liveIds.push(peerId);
    else if (!isDead) uncertainIds.push(peerId);

    const respondsOverHttp =
      http.state === 'alive' && (http.last_heard_ms ?? Infinity) <= MAX_HTTP_SILENCE_MS;
    if (p2p.state === 'alive' || respondsOverHttp) respondingIds.push(peerId);
  }
  return { liveIds, respondingIds, uncertainIds };
}

/**
 * Returns the fields that name these nodes as witnesses, in the genesis or in an order. `witnesses` lists their peer
 * ids. `incarnations` has the incarnation of each node that has ever lost data.
 */
export function toWitnessFields(identities: readonly NodeIdentity[]) {
  const witnesses = identities.map(({ peerId }) => peerId);
  const incarnationEntries = identities.flatMap(({ peerId, incarnation }) =>
    incarnation === undefined ? [] : [[peerId, incarnation] as const],
  );
  if (incarnationEntries.length === 0) return { witnesses };
  return { witnesses, incarnations: Object.fromEntries(incarnationEntries) };
}

/** Sends a GET request for which the client library has no method. Returns null if there is no response. */
function sendNodeRequest(
  url: string,
  path: string,
  token: string | undefined,
  fetch: typeof globalThis.fetch,
): Promise<Response | null> {
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const request = { headers, signal: AbortSignal.timeout(CLIENT_OPTIONS.tryMs) };
  return fetch(url.replace(/\/+$/, '') + path, request).catch((error: unknown) => {
    if (isProxyLoginError(error)) throw new LatticeError(`${url}: ${error.cause.message}`, NO_HTTP_STATUS);
    return null;
  });
}
