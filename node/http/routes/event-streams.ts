/**
 * The code that the two routes with server-sent events (events.ts and watch.ts) share. It limits the number of clients,
 * triggers heartbeats, and ends a stream when its client disconnects or the server stops.
 *
 * @see https://html.spec.whatwg.org/multipage/server-sent-events.html
 */
import type { Request, Response } from 'express';
import { HttpProblem } from '../../errors.ts';
import { getPoolShares } from '../admission/limits.ts';
import { passesCheck } from '../auth/access-recheck.ts';
import { createStoppingProblem } from '../middleware/problems.ts';
import type { RouteContext } from './context.ts';

/** A client of a watch or a backup is disconnected if it reads nothing for this many heartbeat intervals. */
export const MAX_STALLED_HEARTBEATS = 4;

/** Without these headers, proxies would delay events in order to buffer or compress them. */
export const NO_BUFFERING_HEADERS = { 'X-Accel-Buffering': 'no', 'Cache-Control': 'no-store, no-transform' };

/** The pools (see admission/limits.ts) that limit the number of concurrent streams. */
type StreamPoolName = 'eventStreams' | 'watchers';

/** The setting that changes the capacity of each pool. */
const SETTING_BY_POOL = { eventStreams: 'AETHEL_EVENT_STREAMS_MAX', watchers: 'AETHEL_WATCHERS_MAX' };

/** Admits clients and starts their streams for one route. */
export class EventStreams {
  readonly #context: RouteContext;
  readonly #poolName: StreamPoolName;

  constructor(context: RouteContext, poolName: StreamPoolName) {
    this.#context = context;
    this.#poolName = poolName;
  }

  /**
   * Reserves a place in the route's pool until the response ends.
   *
   * @throws HttpProblem if the pool has no room for this client, or the server is closing.
   */
  admitClient(request: Request, response: Response): void {
    const { admission, authorizeOperator, closingSignal } = this.#context;
    if (closingSignal.aborted) throw createStoppingProblem({ mayBeWritten: false });

    // A part of the pool is reserved for operators, so that ordinary clients cannot lock them out.
    const isOperator = passesCheck(() => authorizeOperator(request));
    const isAdmitted = admission.tryAcquireUntilResponseEnds(this.#poolName, response, isOperator);
    if (isAdmitted) return;

    const poolOptions = admission.limits.pools[this.#poolName];
    // `perOwner` is the limit for one IP address, and `reserved` is the number of places for operators.
    const { perOwner, reserved } = getPoolShares(poolOptions);
    const unreservedCapacity = poolOptions.capacity - reserved;
    const detail =
      `Too many clients are subscribed. This node allows ${unreservedCapacity} such streams in total, and ` +
      `${perOwner} per IP address. Use another node, or raise ${SETTING_BY_POOL[this.#poolName]}.`;
    throw new HttpProblem('unavailable', detail, { headers: { 'Retry-After': '5' } });
  }

  /**
   * Sets the response headers and starts the heartbeat timer.
   *
   * @param onHeartbeat Called periodically while the stream is open.
   * @param onClose Called once when the response has closed.
   * @returns Whether the caller may now write events. The result is false for a HEAD request, which gets only headers.
   */
  startStream(request: Request, response: Response, onHeartbeat: () => void, onClose: () => void): boolean {
    const { closingSignal, limits } = this.#context;
    response.once('close', onClose);
    response.status(200).set({ 'Content-Type': 'text/event-stream; charset=utf-8', ...NO_BUFFERING_HEADERS });

    const endStream = (): void => {
      response.end();
    };
    if (request.method === 'HEAD') {
      endStream();
      return false;
    }

    const { socket } = request;
    const heartbeatTimer = setInterval(onHeartbeat, limits.streamHeartbeatMs);
    closingSignal.addEventListener('abort', endStream, { once: true });
    socket.once('end', endStream);

    response.once('close', () => {
      clearInterval(heartbeatTimer);
      closingSignal.removeEventListener('abort', endStream);
      socket.off('end', endStream);
    });
    return true;
  }
}
