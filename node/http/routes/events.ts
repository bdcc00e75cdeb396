/**
 * The route `GET /api/lattice/events`, which streams the node's events, such as changes of its peers, as server-sent
 * events. The stream begins with a `snapshot` of the node's status. Every later event is named after its type.
 *
 * The unsent data of each client is limited, so that a slow client cannot fill the node's memory. A client that falls
 * too far behind is disconnected, and gets a new snapshot when it reconnects.
 */
import { encode, encodeComment } from 'eventsource-encoder';
import type { Request, Response, Router } from 'express';
import type { TimestampedEvent } from '../../protocol/events.ts';
import { EventStreams } from './event-streams.ts';
import { rejectQueryParameters } from '../request/query.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { createStrictRouter, type RouteContext } from './context.ts';
import { toStatusResponse } from './views.ts';

/** Creates the router for the event stream. */
export function createEventRouter(context: RouteContext): Router {
  const streams = new EventStreams(context, 'eventStreams');
  const router = createStrictRouter();

  router
    .route('/api/lattice/events')
    .get(rejectQueryParameters, (request, response) => {
      streams.admitClient(request, response);
      streamEvents(context, streams, request, response);
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  return router;
}

/** Sends the snapshot to one client, and then forwards the node's events until the response closes. */
function streamEvents(
  context: RouteContext,
  streams: EventStreams,
  request: Request,
  response: Response,
): void {
  const { api, limits } = context;
  const send = (text: string): void => {
    if (response.writableEnded || response.destroyed) return;
    response.write(text);

    const isClientTooSlow = response.writableLength > limits.maxStreamBufferBytes;
    if (isClientTooSlow) response.destroy();
  };
  const statusJson = JSON.stringify(toStatusResponse(api.getStatus()));

  // This stays undefined for a HEAD request, which gets no stream and therefore no subscription.
  let unsubscribe: (() => void) | undefined = undefined;
  // Clients ignore the comments in an event stream. This comment only keeps an idle connection open.
  const sendHeartbeat = (): void => send(encodeComment('still here'));
  const onClose = (): void => unsubscribe?.();
  const isStreaming = streams.startStream(request, response, sendHeartbeat, onClose);
  if (!isStreaming) return;

  send(encode({ event: 'snapshot', data: statusJson }));
  unsubscribe = api.subscribe((timestampedEvent) => send(encodeNodeEvent(timestampedEvent)));
}

function encodeNodeEvent(timestampedEvent: TimestampedEvent): string {
  const { id, event } = timestampedEvent;
  return encode({ event: event.type, id: String(id), data: JSON.stringify(timestampedEvent) });
}
