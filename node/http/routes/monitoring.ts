/** The routes that monitors poll: health, readiness, status and metrics. */
import type { Response, Router } from 'express';
import { onlyMethods } from '../middleware/methods.ts';
import { noQuery, parseQuery } from '../request/query.ts';
import { newRouter, type RouteContext } from './context.ts';
import { StatusQuery, type ReadyResponse } from '../schemas.ts';
import { HEALTHY } from '../server/starting.ts';
import { statusView, warningsView } from './views.ts';

/** Replaces the reasons for clients that may not see them. */
const HIDDEN = 'send a token that may read to see the reasons';

/** `/health`, `/ready`, `/api/lattice/p2p/status` and `/metrics`. */
export function monitorRoutes({ api, mayKnowReasons, metricsText }: RouteContext): Router {
  const router = newRouter();

  router
    .route('/health')
    .get(noQuery, (_request, response) => {
      response.json(HEALTHY);
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/ready')
    .get(noQuery, (request, response: Response<ReadyResponse>) => {
      const conditions = api.conditions();
      const reasons = conditions.filter((one) => one.blocksReadiness).map(({ text }) => text);
      const isReady = reasons.length === 0;
      const details = mayKnowReasons(request)
        ? { reasons, warnings: warningsView(conditions) }
        : { reasons: isReady ? [] : [HIDDEN], warnings: [] };
      response.status(isReady ? 200 : 503).json({ status: isReady ? 'ready' : 'not ready', ...details });
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/api/lattice/p2p/status')
    .get((request, response) => {
      const { members } = parseQuery(request, StatusQuery);
      response.json(statusView(api.status(), { hasAllMembers: members === 'all' }));
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/metrics')
    .get(noQuery, async (_request, response) => {
      response.type('text/plain; version=0.0.4; charset=utf-8').send(await metricsText());
    })
    .all(onlyMethods('GET, HEAD'));

  return router;
}
