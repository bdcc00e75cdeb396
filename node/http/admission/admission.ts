/**
 * Admission control: keeps the memory that clients make a node hold within bounds, however many they are and however
 * slowly they send or read. Whatever a request holds is a lease from a pool (pool.ts), and limits.ts lists the pools.
 * The server admits each request here. Routes that hold more than an ordinary request take further leases.
 *
 * Node's own limits cover the rest: the size and number of headers, and the time that a request may take to arrive.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Response } from 'express';
import { HttpProblem } from '../../errors.ts';
import { abortConnection } from '../../internals/http-server.ts';
import { REQUEST_BYTES } from '../../ports.ts';
import { Connections } from './connections.ts';
import { limitsOf, type LimitOverrides, type Limits, type PoolName } from './limits.ts';
import { Pool, type Lease } from './pool.ts';

/** Served however many requests are under way, so that monitoring does not take a busy node for dead. */
export const PROBE_PATHS: ReadonlySet<string> = new Set(['/health', '/ready', '/api/lattice/p2p/status']);

/** Estimates: Node's objects for a header, and what Node reads of a body that nobody takes. */
const HEADER_BYTES = 64;
const UNREAD_BODY_BYTES = 131_072;
/** Smaller unsent answers are not counted. All connections together then hold 16 MiB. */
const UNSENT_BYTES_MIN = 4_096;
/** Smaller pages fit the buffer that every socket has anyway. */
const LARGE_PAGE_BYTES = 65_536;
/** An address with more connections loses one with each large page. A guess: the kernel may hold 4 MiB for each. */
const KEEP_ALIVE_CONNECTIONS_MAX = 8;
/** How long a client may take to close its connection after such a page. A guess. */
const CLOSE_MS_MAX = 30_000;

/** Answers an admitted request, or sends the refusal. */
type Serve = (refusal: HttpProblem | null) => void;

/** One for each server. */
export class Admission {
  readonly limits: Limits;
  readonly connections: Connections;
  readonly #pools: Readonly<Record<PoolName, Pool>>;

  constructor(overrides: LimitOverrides = {}) {
    this.limits = limitsOf(overrides);
    this.connections = new Connections(this.limits.connectionsMax);
    const pools = Object.entries(this.limits.pools).map(([name, options]) => [name, new Pool(options)]);
    this.#pools = Object.fromEntries(pools) as Record<PoolName, Pool>;
  }

  /**
   * Calls `serve` when it is this request's turn; never if the connection closes first.
   *
   * A pipelined request waits until the previous answer is sent, so that a read after a write sees it (RFC 9112,
   * 9.3.2). Node alone would handle it at once. A client that pipelines too much is disconnected.
   *
   * @param claimsMember the routes for members have their own limits, and refuse false claims
   */
  accept(response: ServerResponse, claimsMember: boolean, serve: Serve): void {
    const { socket } = response.req;
    const connection = this.connections.of(socket);
    const previous = connection.response;
    connection.response = response;
    connection.claimsMember = claimsMember;
    connection.usedAt = performance.now();
    // A response has no socket while an earlier one is under way on its connection.
    if (response.socket !== null || previous === null) return this.#begin(response, claimsMember, serve);
    const lease = socket.destroyed ? null : this.#pools.pipelined.tryAcquire(socket, memoryOf(response.req));
    if (lease === null) return abortConnection(socket);
    connection.leases.add(lease);
    previous.once('finish', () => {
      connection.leases.delete(lease);
      lease.release();
      if (response.socket?.destroyed === false) this.#begin(response, claimsMember, serve);
    });
  }

  /**
   * Waits for a lease, which the caller must release.
   *
   * @param busy what to tell a client that gets none
   * @throws HttpProblem `unavailable`
   */
  async acquire(pool: PoolName, request: IncomingMessage, weight: number, busy: string): Promise<Lease> {
    const lease = await this.#pools[pool].acquire(this.#addressOf(request.socket), weight);
    if (lease === null) throw unavailable(busy);
    return lease;
  }

  /**
   * Holds one place until the answer ends.
   *
   * @param isPrivileged the client may use the pool's reserve
   * @returns false if no place is free
   */
  tryHold(pool: PoolName, response: ServerResponse, isPrivileged = false): boolean {
    // A request loses its socket if a reader of its body gives up early.
    const address = this.#addressOf(response.socket ?? response.req.socket);
    const lease = this.#pools[pool].tryAcquire(address, 1, isPrivileged);
    if (lease !== null) releaseAfter(response, lease);
    return lease !== null;
  }

  /**
   * Builds a large answer when there is memory for it, and sends it. Set its Content-Type before.
   *
   * @param build returns about `limits.pageBytesMax` at most; not called if the client has left
   * @throws HttpProblem `unavailable`, and whatever `build` throws
   */
  async sendPage(response: Response, build: () => Buffer | Promise<Buffer>): Promise<void> {
    const { req: request } = response;
    const busy = 'Too many listings are being read at once. Request this page again.';
    const lease = await this.acquire('pages', request, this.limits.pageBytesMax, busy);
    releaseAfter(response, lease);
    if (response.destroyed) return;
    const page = await build();
    lease.resize(page.length);
    lease.setEvictable(() => reset(request.socket));
    const hasMany = this.connections.countOf(this.#addressOf(request.socket)) > KEEP_ALIVE_CONNECTIONS_MAX;
    if (hasMany && page.length >= LARGE_PAGE_BYTES && request.method !== 'HEAD') sendLast(response, page);
    else response.send(page);
  }

  #begin(response: ServerResponse, claimsMember: boolean, serve: Serve): void {
    const { req: request } = response;
    const { socket } = request;
    const isExempt = claimsMember || PROBE_PATHS.has(request.url ?? '');
    if (!isExempt && !this.tryHold('requests', response)) return serve(tooManyRequests());
    response.once('prefinish', () => this.#countUnsent(response, socket));
    if (claimsMember || request.method === 'PUT' || request.method === 'POST') return serve(null);
    // No route reads such a body, and Node would keep 128 KiB of it while the request waits.
    if (!request.readableEnded) request.resume();
    this.#serveRead(socket, serve);
  }

  /** Node frees the answers of evicted clients only at the end of the turn, so no more are built until then. */
  #serveRead(socket: Socket, serve: Serve): void {
    if (!this.#pools.unsent.isOverdrawn) return serve(null);
    setImmediate(() => socket.destroyed || this.#serveRead(socket, serve));
  }

  #countUnsent(response: ServerResponse, socket: Socket): void {
    if (socket.destroyed || socket.writableLength < UNSENT_BYTES_MIN) return;
    releaseAfter(
      response,
      this.#pools.unsent.overdraw(socket, socket.writableLength, () => reset(socket)),
    );
  }

  #addressOf(socket: Socket): string {
    return this.connections.of(socket).address;
  }
}

function releaseAfter(response: ServerResponse, lease: Lease): void {
  const release = (): void => lease.release();
  if (response.destroyed) release();
  // Before any listener of `finish` begins the next request on this connection.
  else response.prependListener('finish', release).on('close', release);
}

function memoryOf({ url = '', rawHeaders, headers }: IncomingMessage): number {
  const head = rawHeaders.reduce((sum, text) => sum + HEADER_BYTES + text.length, url.length);
  const body = headers['transfer-encoding'] === undefined ? Number(headers['content-length'] ?? 0) : Infinity;
  return REQUEST_BYTES + head + Math.min(body, UNREAD_BODY_BYTES);
}

/**
 * The kernel takes a whole page even if the client reads nothing, and only a closed connection proves that this memory
 * is free. So the answer stays open, and keeps its lease, until the client closes.
 */
function sendLast(response: Response, page: Buffer): void {
  const { socket } = response.req;
  response.set({ Connection: 'close', 'Content-Length': String(page.length) });
  response.write(page, () => socket.setTimeout(CLOSE_MS_MAX).end());
}

/** Ends a connection, and frees what the kernel holds for it. A graceful close would keep those buffers for minutes. */
function reset(socket: Socket): void {
  // Node can reset neither a TLS socket nor one that is just sending its FIN.
  const canReset = !('encrypted' in socket) && socket.writableEnded === socket.writableFinished;
  if (canReset && !socket.destroyed) socket.resetAndDestroy();
  else socket.destroy();
}

function tooManyRequests(): HttpProblem {
  return unavailable('Too many requests are under way, in total or from your address.').withHeaders({
    Connection: 'close',
  });
}

/** The refusal of a request that the client may send again soon. */
export function unavailable(detail: string): HttpProblem {
  return new HttpProblem('unavailable', detail, { headers: { 'Retry-After': '1' } });
}
