/**
 * Admission control bounds the memory that clients can make a node hold, however many clients there are and however
 * slowly they send or read.
 *
 * A request takes a lease (a share of a limited pool) for each resource that it holds. The HTTP server admits every
 * request through this file. Routes that hold more than an ordinary request, such as streams and listings, take
 * additional leases.
 *
 * Node.js itself enforces the remaining limits: the size and number of headers, and the time that a request may take to
 * arrive.
 *
 * Read pool.ts next for the rules of a pool, and limits.ts for the list of pools. connections.ts limits the number of
 * connections, and backpressure.ts admits writes.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Response } from 'express';
import { HttpProblem } from '../../errors.ts';
import { abortConnection } from '../../internals/http-server.ts';
import { REQUEST_OVERHEAD_BYTES } from '../../ports.ts';
import { Connections } from './connections.ts';
import { resolveClientLimits, type LimitOverrides, type ClientLimits, type PoolName } from './limits.ts';
import { Pool, type Lease } from './pool.ts';

/**
 * The paths that health probes request. They are served however many requests are in progress, so that monitoring does
 * not mistake a busy node for a dead node.
 */
export const PROBE_PATHS: ReadonlySet<string> = new Set(['/health', '/ready', '/api/lattice/p2p/status']);

/** An estimate of the memory that Node.js needs for one header name or value, in addition to its text. */
const HEADER_OVERHEAD_BYTES = 64;
/** An estimate of how much of a body Node.js buffers while no code reads the body. */
const MAX_BUFFERED_BODY_BYTES = 131_072;
/** A response with fewer unsent bytes needs no lease. Such responses hold at most 16 MiB over all connections. */
const MIN_COUNTED_UNSENT_BYTES = 4_096;
/**
 * A page is one part of a listing. It counts as large from this size on. Smaller pages fit into the buffer that every
 * socket has anyway.
 */
const LARGE_PAGE_BYTES = 65_536;
/**
 * A client address may keep this many connections open after large pages. Beyond that, a connection is closed once it
 * has delivered a large page, because the kernel may hold 4 MiB for each connection. The number is a guess.
 */
const MAX_KEEP_ALIVE_CONNECTIONS = 8;
/** How long the client may then take to close its side of the connection. The number is a guess. */
const CLIENT_CLOSE_TIMEOUT_MS = 30_000;

/** Handles the request if `refusal` is null. Otherwise, sends the refusal to the client. */
type AdmissionCallback = (refusal: HttpProblem | null) => void;

/** The pools and the open connections of one HTTP server. */
export class AdmissionControl {
  readonly limits: ClientLimits;
  readonly connections: Connections;
  readonly #pools: Readonly<Record<PoolName, Pool>>;

  constructor(overrides: LimitOverrides = {}) {
    this.limits = resolveClientLimits(overrides);
    this.connections = new Connections(this.limits.maxConnections);
    const pools = Object.entries(this.limits.pools).map(([name, options]) => [name, new Pool(options)]);
    this.#pools = Object.fromEntries(pools) as Record<PoolName, Pool>;
  }

  /**
   * Admits or refuses a new request, and calls `serve` with the decision when it is the request's turn. If the
   * connection closes first, `serve` is never called.
   *
   * A pipelined request waits until the previous response on its connection has been sent, so that a read sees the
   * write before it (RFC 9112, section 9.3.2). Node.js would otherwise handle both requests at once. A client that
   * pipelines too many requests is disconnected.
   *
   * @param claimsToBeMember Whether the request claims to come from a member (another node of the cluster). Such a
   *   request is exempt from the limit on requests. The routes for members have their own limits, and refuse false
   *   claims.
   */
  accept(response: ServerResponse, claimsToBeMember: boolean, serve: AdmissionCallback): void {
    const { socket } = response.req;
    const connection = this.connections.getBySocket(socket);
    const previousResponse = connection.latestResponse;
    connection.latestResponse = response;
    connection.claimsToBeMember = claimsToBeMember;
    connection.lastUsedAtMs = performance.now();

    // Node.js gives a response no socket while an earlier response on the same connection is still in progress.
    const isPipelined = response.socket === null && previousResponse !== null;
    if (!isPipelined) {
      this.#startRequest(response, claimsToBeMember, serve);
      return;
    }

    const lease = socket.destroyed
      ? null
      : this.#pools.pipelined.tryAcquire(socket, estimateRequestBytes(response.req));
    if (lease === null) {
      abortConnection(socket);
      return;
    }

    // The connection releases the lease if it closes before the request's turn comes.
    connection.leases.add(lease);
    previousResponse.once('finish', () => {
      connection.leases.delete(lease);
      lease.release();
      const isConnectionOpen = response.socket?.destroyed === false;
      if (isConnectionOpen) this.#startRequest(response, claimsToBeMember, serve);
    });
  }

  /**
   * Waits for a lease, which the caller must release.
   *
   * @param weight The size of the lease in the pool's unit, which is bytes or requests.
   * @param busyMessage The error message for the client if no lease becomes available.
   * @throws HttpProblem `unavailable` (503) if no lease becomes available.
   */
  async acquire(
    poolName: PoolName,
    request: Pick<IncomingMessage, 'socket'>,
    weight: number,
    busyMessage: string,
  ): Promise<Lease> {
    const lease = await this.#pools[poolName].acquire(this.#getAddressGroup(request.socket), weight);
    if (lease === null) throw createUnavailableProblem(busyMessage);
    return lease;
  }

  /**
   * Takes a lease of weight 1 without waiting, and releases the lease when the response ends.
   *
   * @param isPrivileged Whether the client may use the reserved part of the pool.
   * @returns False if the pool has no room for this client.
   */
  tryAcquireUntilResponseEnds(poolName: PoolName, response: ServerResponse, isPrivileged = false): boolean {
    // The response's socket is preferred, because a request loses its socket if its body is abandoned half read.
    const clientGroup = this.#getAddressGroup(response.socket ?? response.req.socket);
    const lease = this.#pools[poolName].tryAcquire(clientGroup, 1, isPrivileged);
    if (lease === null) return false;

    releaseWhenResponseEnds(response, lease);
    return true;
  }

  /**
   * Waits until there is memory for a page (a large response body, such as a part of a listing), and then builds and
   * sends the page. The caller must set the Content-Type first.
   *
   * @param buildPage Returns the body, which should not be much larger than `limits.maxPageBytes`. The function is not
   *   called if the client has disconnected in the meantime.
   * @throws HttpProblem `unavailable` (503) if no memory becomes available. Errors of `buildPage` are passed on.
   */
  async sendPage(response: Response, buildPage: () => Buffer | Promise<Buffer>): Promise<void> {
    const request = response.req;
    const busyMessage =
      'The node is serving too many listings at once. Wait a moment, and request this page again.';
    const lease = await this.acquire('pages', request, this.limits.maxPageBytes, busyMessage);
    releaseWhenResponseEnds(response, lease);
    if (response.destroyed) return;

    const page = await buildPage();
    lease.resize(page.length);
    // From now on, the lease waits only for the client to read. The pool may take it back from a slow client.
    lease.setEvictable(() => resetConnection(request.socket));

    const connectionCount = this.connections.countByAddressGroup(this.#getAddressGroup(request.socket));
    const hasManyConnections = connectionCount > MAX_KEEP_ALIVE_CONNECTIONS;
    const hasLargeBody = page.length >= LARGE_PAGE_BYTES && request.method !== 'HEAD';
    if (hasManyConnections && hasLargeBody) sendPageAndClose(response, page);
    else response.send(page);
  }

  /** Applies the limit on concurrent requests to a request whose turn has come, and calls `serve` with the decision. */
  #startRequest(response: ServerResponse, claimsToBeMember: boolean, serve: AdmissionCallback): void {
    const request = response.req;
    const { socket } = request;
    const isExempt = claimsToBeMember || PROBE_PATHS.has(request.url ?? '');
    const isAdmitted = isExempt || this.tryAcquireUntilResponseEnds('requests', response);
    if (!isAdmitted) {
      serve(createTooManyRequestsProblem());
      return;
    }

    // Node.js emits `prefinish` when the whole response has been written to the socket's buffer.
    response.once('prefinish', () => this.#leaseUnsentBytes(response, socket));

    const mayNeedBody = claimsToBeMember || request.method === 'PUT' || request.method === 'POST';
    if (mayNeedBody) {
      serve(null);
      return;
    }

    // No route reads the body of other requests. Discard it, or Node.js would buffer 128 KiB while the request waits.
    if (!request.readableEnded) request.resume();
    this.#serveWhenMemoryIsFree(socket, serve);
  }

  /**
   * Delays a request while unsent responses exceed their pool. The pool has already evicted slow clients, but Node.js
   * frees their responses only at the end of the current turn of the event loop.
   */
  #serveWhenMemoryIsFree(socket: Socket, serve: AdmissionCallback): void {
    if (!this.#pools.unsent.isOverCapacity) {
      serve(null);
      return;
    }
    setImmediate(() => {
      if (!socket.destroyed) this.#serveWhenMemoryIsFree(socket, serve);
    });
  }

  /** Takes a lease for the part of a response that the kernel has not accepted yet. */
  #leaseUnsentBytes(response: ServerResponse, socket: Socket): void {
    if (socket.destroyed || socket.writableLength < MIN_COUNTED_UNSENT_BYTES) return;

    const lease = this.#pools.unsent.forceAcquire(socket, socket.writableLength, () =>
      resetConnection(socket),
    );
    releaseWhenResponseEnds(response, lease);
  }

  /** Returns the IPv4 address or IPv6 network that identifies the socket's client in the pools. */
  #getAddressGroup(socket: Socket): string {
    return this.connections.getBySocket(socket).addressGroup;
  }
}

/** Creates the 503 response for a request that the client may retry after a second. */
export function createUnavailableProblem(detail: string): HttpProblem {
  return new HttpProblem('unavailable', detail, { headers: { 'Retry-After': '1' } });
}

function createTooManyRequestsProblem(): HttpProblem {
  const problem = createUnavailableProblem(
    'The node has too many requests in progress, in total or from your IP address. Retry later, or send ' +
      'fewer requests at once.',
  );
  return problem.copyWithHeaders({ Connection: 'close' });
}

function releaseWhenResponseEnds(response: ServerResponse, lease: Lease): void {
  const release = (): void => lease.release();
  if (response.destroyed) {
    release();
    return;
  }

  // The listener is prepended so that the lease is free before another listener starts the next pipelined request.
  response.prependListener('finish', release);
  response.on('close', release);
}

/** Estimates the memory that a waiting request holds, including its headers and the buffered part of its body. */
function estimateRequestBytes(request: IncomingMessage): number {
  const { url = '', rawHeaders, headers } = request;
  const headerBytes = rawHeaders.reduce((sum, text) => sum + HEADER_OVERHEAD_BYTES + text.length, 0);

  const isBodySizeKnown = headers['transfer-encoding'] === undefined;
  const bodyBytes = isBodySizeKnown ? Number(headers['content-length'] ?? 0) : Infinity;
  return REQUEST_OVERHEAD_BYTES + url.length + headerBytes + Math.min(bodyBytes, MAX_BUFFERED_BODY_BYTES);
}

/**
 * Sends a page as the last response on its connection.
 *
 * The kernel buffers the whole page even if the client reads nothing. Only a closed connection proves that this memory
 * is free again. `response.end` is therefore not called, so the response keeps its lease until the client closes.
 */
function sendPageAndClose(response: Response, page: Buffer): void {
  const { socket } = response.req;
  response.set({ Connection: 'close', 'Content-Length': String(page.length) });
  response.write(page, () => socket.setTimeout(CLIENT_CLOSE_TIMEOUT_MS).end());
}

/** Ends a connection with a TCP reset, which frees its kernel buffers. A graceful close would keep them for minutes. */
function resetConnection(socket: Socket): void {
  // Node.js cannot reset a TLS socket, or a socket that is in the middle of sending its FIN.
  const isTls = 'encrypted' in socket;
  // `writableEnded` is set when `end` is called, and `writableFinished` when the ending is complete.
  const isSendingFin = socket.writableEnded !== socket.writableFinished;
  const canReset = !isTls && !isSendingFin && !socket.destroyed;
  if (canReset) socket.resetAndDestroy();
  else socket.destroy();
}
