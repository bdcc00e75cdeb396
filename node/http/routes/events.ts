/**
 * The live stream of the node's events: one `snapshot` with the status, then every event, named by its type. Each
 * client has a bounded backlog. A client that cannot keep up is disconnected and gets a new snapshot when it returns,
 * so a slow reader cannot fill the node's memory.
 */
import { encode, encodeComment } from 'eventsource-encoder';
import type { Request, Response, Router } from 'express';
import type { DatedEvent } from '../../protocol/events.ts';
import { EventStreams } from './event-streams.ts';
import { noQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter, type RouteContext } from './context.ts';
import { statusView } from './views.ts';

/** `GET /api/lattice/events` */
export function eventRoutes(context: RouteContext): Router {
  const { api, limits } = context;
  const streams = new EventStreams(context, 'eventStreams');
  const router = newRouter();

  router
    .route('/api/lattice/events')
    .get(noQuery, (request, response) => {
      streams.accept(request, response);
      stream(request, response);
    })
    .all(onlyMethods('GET, HEAD'));

  return router;

  function stream(request: Request, response: Response): void {
    const send = (text: string): void => {
      if (response.writableEnded || response.destroyed) return;
      response.write(text);
      if (response.writableLength > limits.streamBufferBytesMax) response.destroy();
    };
    const status = JSON.stringify(statusView(api.status()));
    let unsubscribe = (): void => undefined;
    const mayWrite = streams.begin(
      request,
      response,
      () => send(encodeComment('still here')),
      () => unsubscribe(),
    );
    if (!mayWrite) return;
    send(encode({ event: 'snapshot', data: status }));
    unsubscribe = api.subscribe((dated) => send(eventText(dated)));
  }
}

function eventText(dated: DatedEvent): string {
  return encode({ event: dated.event.type, id: String(dated.id), data: JSON.stringify(dated) });
}
