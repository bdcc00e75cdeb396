/**
 * The routes that monitors poll: health, readiness and status. They do not use Express, so requests can reach them with
 * or without it (short-way.ts).
 */
import { sendJson } from './answer.ts';
import { hasQuery, parseQuery } from './query.ts';
import type { PlainHandler, RouteContext } from './route-context.ts';
import { NoQuery, type ReadyResponse } from './schemas.ts';
import { HEALTHY } from './starting.ts';
import { statusView, warningsView } from './views.ts';

export interface MonitorRoutes {
  readonly health: PlainHandler;
  readonly ready: PlainHandler;
  readonly status: PlainHandler;
}

/** Replaces the reasons for clients that may not see them. */
const HIDDEN = 'send a token that may read to see the reasons';

export function monitorRoutes({ api, mayKnowReasons }: RouteContext): MonitorRoutes {
  return {
    health(request, response) {
      if (hasQuery(request)) parseQuery(request, NoQuery);
      sendJson(response, 200, HEALTHY);
    },

    ready(request, response) {
      if (hasQuery(request)) parseQuery(request, NoQuery);
      const conditions = api.conditions();
      const reasons = conditions.filter((one) => one.blocksReadiness).map(({ text }) => text);
      const isReady = reasons.length === 0;
      const told = mayKnowReasons(request)
        ? { reasons, warnings: warningsView(conditions) }
        : { reasons: isReady ? [] : [HIDDEN], warnings: [] };
      const answer: ReadyResponse = { status: isReady ? 'ready' : 'not ready', ...told };
      sendJson(response, isReady ? 200 : 503, JSON.stringify(answer));
    },

    status(request, response) {
      if (hasQuery(request)) parseQuery(request, NoQuery);
      sendJson(response, 200, JSON.stringify(statusView(api.status())));
    },
  };
}
