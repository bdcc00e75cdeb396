/**
 * What all streams of server-sent events have in common: a limit on clients, heartbeats, and closing when the client
 * disconnects or the server stops.
 *
 * @see https://html.spec.whatwg.org/multipage/server-sent-events.html
 */
import type { Request, Response } from 'express';
import { HttpProblem } from '../../errors.ts';
import { getPoolShares } from '../admission/limits.ts';
import { succeeds } from '../auth/grants.ts';
import { stoppingProblem } from '../middleware/problems.ts';
import type { RouteContext } from './context.ts';

/** A reader that reads nothing for this many heartbeats is disconnected. */
export const PATIENCE_BEATS = 4;

/** Proxies would hold events back to buffer or to compress them. */
const UNBUFFERED = { 'X-Accel-Buffering': 'no', 'Cache-Control': 'no-store, no-transform' };

const SETTING_BY_POOL = { eventStreams: 'AETHEL_EVENT_STREAMS_MAX', watchers: 'AETHEL_WATCHERS_MAX' };

/** The streams of one route. */
export class EventStreams {
  readonly #context: RouteContext;
  readonly #pool: 'eventStreams' | 'watchers';

  /** @param pool limits the clients at a time */
  constructor(context: RouteContext, pool: 'eventStreams' | 'watchers') {
    this.#context = context;
    this.#pool = pool;
  }

  /** Holds a place until the answer ends. @throws HttpProblem when no place is free */
  accept(request: Request, response: Response): void {
    if (this.#context.closing.aborted) throw stoppingProblem({ mayBeWritten: false });
    const mayOperate = succeeds(() => this.#context.assertOperator(request));
    if (!this.#context.admission.tryHold(this.#pool, response, mayOperate)) {
      const pool = this.#context.admission.limits.pools[this.#pool];
      const { perOwner, reserved } = getPoolShares(pool);
      const detail =
        `Too many clients are subscribed. This node takes ${pool.capacity - reserved}, and ${perOwner} from one ` +
        `address. Use another node, or raise ${SETTING_BY_POOL[this.#pool]}.`;
      throw new HttpProblem('unavailable', detail, { headers: { 'Retry-After': '5' } });
    }
  }

  /**
   * Begins the stream. HEAD gets the headers only.
   *
   * @param beat called periodically while the stream is open
   * @param closed called once when it has ended
   * @returns false when nothing may be written
   */
  begin(request: Request, response: Response, beat: () => void, closed: () => void): boolean {
    const { closing, limits } = this.#context;
    response.once('close', closed);
    response.status(200).set({ 'Content-Type': 'text/event-stream; charset=utf-8', ...UNBUFFERED });
    const end = (): void => {
      response.end();
    };
    if (request.method === 'HEAD') {
      end();
      return false;
    }
    const heartbeat = setInterval(beat, limits.streamHeartbeatMs);
    closing.addEventListener('abort', end, { once: true });
    const { socket } = request;
    socket.once('end', end);
    response.once('close', () => {
      clearInterval(heartbeat);
      closing.removeEventListener('abort', end);
      socket.off('end', end);
    });
    return true;
  }
}
