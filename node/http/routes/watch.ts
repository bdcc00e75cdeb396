/**
 * Changes of keys as server-sent events (ADR 48). The next chunk of the stream is built only after the kernel has
 * accepted the previous one, so a reader costs the same memory whatever its speed and the rate of writes.
 */
import { encode, encodeComment } from 'eventsource-encoder';
import type { NextFunction, Request, Response, Router } from 'express';
import type { Watch, Watched } from '../../ports.ts';
import { checkContact } from './consistency.ts';
import { EventStreams, PATIENCE_BEATS } from './event-streams.ts';
import { isLenient } from './listing.ts';
import { parseQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter, type RouteContext } from './context.ts';
import { WatchQuery } from '../schemas.ts';

/** Bytes of keys and values in one chunk; a single entry may be larger. A guess: larger chunks are hardly faster. */
const PIECE_BYTES = 16_384;
/** Chunks per turn of the event loop, about 2 ms, so that other requests run however many readers there are. */
const PIECES_PER_TURN = 16;
/** A turn ends earlier after this many ms. Under batch writes, one chunk of a snapshot takes about as long. */
const TURN_MS_MAX = 8;
/** How often a stream says that the node is cut off. The failure detector needs about as long. */
const CONTACT_MS = 1_000;

/** `GET /api/lattice/watch` */
export function watchRoutes(context: RouteContext): Router {
  const { api } = context;
  const streams = new EventStreams(context, 'watchers');
  /** each builds the next chunk for one reader */
  const due: (() => void)[] = [];
  let isWorking = false;
  const router = newRouter();

  router
    .route('/api/lattice/watch')
    .get(async (request, response, next) => {
      const { prefix = '', from = null } = parseQuery(request, WatchQuery);
      checkContact(api, response);
      await api.caughtUp('all');
      if (response.destroyed) return;
      streams.accept(request, response);
      stream(request, response, next, prefix, lastEventId(request) ?? from);
    })
    .all(onlyMethods('GET, HEAD'));

  return router;

  function soon(send: () => void): void {
    due.push(send);
    if (!isWorking) setImmediate(work);
    isWorking = true;
  }

  function work(): void {
    const endsAt = performance.now() + TURN_MS_MAX;
    for (let left = PIECES_PER_TURN; left > 0 && performance.now() < endsAt; left--) due.shift()?.();
    isWorking = due.length > 0;
    if (isWorking) setImmediate(work);
  }

  function stream(
    request: Request,
    response: Response,
    fail: NextFunction,
    prefix: string,
    cursor: string | null,
  ): void {
    let isSending = true;
    let isWoken = false;
    let beatsUnread = 0;
    const wake = (): void => {
      if (isSending || isWoken) return;
      isWoken = true;
      // All changes of this turn go into one chunk.
      soon(send);
    };
    const watch: Watch = api.watch(prefix, cursor, wake, isLenient(request));
    const mayWrite = streams.begin(request, response, beat, () => watch.close());
    if (!mayWrite) return;
    let wasCutOff = api.isCutOff();
    const contact = setInterval(sendContact, CONTACT_MS);
    response.once('close', () => clearInterval(contact));
    // Runs before the headers are flushed, so that a failure can still be answered with a problem.
    send();
    // Without a cursor, a reader that began with `now` would begin with `now` again after a break, and miss changes.
    if (!isSending) response.write(encode({ id: watch.cursor }));
    response.flushHeaders();

    function send(): void {
      isWoken = false;
      if (response.writableEnded || response.destroyed) return;
      try {
        const told = watch.next(PIECE_BYTES);
        isSending = told.length > 0;
        // Sent as bytes: for a string, Node reserves three times the memory until the kernel accepts it.
        if (isSending) response.write(Buffer.from(told.map(eventText).join('')), taken);
      } catch (error) {
        // The stream must end here, or the reader would silently miss changes.
        fail(error);
      }
    }

    function taken(error: Error | null | undefined): void {
      beatsUnread = 0;
      if (!error) soon(send);
    }

    function sendContact(): void {
      if (response.writableEnded || response.destroyed || response.writableNeedDrain) return;
      const isCutOff = api.isCutOff();
      if (isCutOff || wasCutOff)
        response.write(encode({ event: isCutOff ? 'cut-off' : 'contact', data: '{}' }));
      wasCutOff = isCutOff;
    }

    /** The heartbeat carries the cursor, so that a reader whose keys rarely change can still resume. */
    function beat(): void {
      if (response.writableEnded || response.destroyed) return;
      if (!isSending) response.write(encodeComment('still here') + encode({ id: watch.cursor }));
      else if ((beatsUnread += 1) >= PATIENCE_BEATS) response.destroy();
    }
  }
}

/** What a browser sends when it connects again. */
function lastEventId(request: Request): string | null {
  const id = request.headers['last-event-id'];
  return typeof id === 'string' && id !== '' ? id : null;
}

function eventText(told: Watched): string {
  return encode({ event: told.type, id: told.cursor, data: dataText(told) });
}

/** Values are inserted as they are stored. A line break, which only a hostile member sends, would split the line. */
function dataText(told: Watched): string {
  switch (told.type) {
    case 'put': {
      const { key, value, version, author, timestamp, expiresAt, siblings } = told.entry;
      const text = value?.replaceAll(/[\r\n]/g, ' ') ?? 'null';
      const conflict = siblings.length > 0;
      const facts = JSON.stringify({ version, author, timestamp, expires_at: expiresAt, conflict });
      return `{"key":${JSON.stringify(key)},"value":${text},${facts.slice(1)}`;
    }
    case 'delete':
      return JSON.stringify({ key: told.key, expired: told.isExpired });
    case 'unreadable':
      return JSON.stringify({ key: told.key });
    case 'snapshot':
    case 'live':
      return '{}';
  }
}
