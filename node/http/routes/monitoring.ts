/** The routes of the HTTP API that probes and monitoring systems poll: health, readiness, status and metrics. */
import type { Response, Router } from 'express';
import { onlyMethods } from '../middleware/methods.ts';
import { noQuery, parseQuery } from '../request/query.ts';
import { newRouter, type RouteContext } from './context.ts';
import { StatusQuery, type ReadyResponse } from '../schemas.ts';
import { HEALTHY } from '../server/starting.ts';
import { statusView, warningsView } from './views.ts';

/** `/ready` shows this text instead of the real reasons to a client that may not see why the node is not ready. */
const REDACTED_REASON = 'the reasons are hidden; send an API token with read permission to see them';

/** Creates the router for `/health`, `/ready`, `/api/lattice/p2p/status` and `/metrics`. */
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
      // A condition is something that is currently wrong with the node. It either blocks readiness or is a warning.
      const conditions = api.conditions();
      const blockingConditions = conditions.filter((condition) => condition.blocksReadiness);
      const reasons = blockingConditions.map((condition) => condition.text);
      const isReady = reasons.length === 0;

      const redactedReasons = isReady ? [] : [REDACTED_REASON];
      const details = mayKnowReasons(request)
        ? { reasons, warnings: warningsView(conditions) }
        : { reasons: redactedReasons, warnings: [] };

      response.status(isReady ? 200 : 503);
      response.json({ status: isReady ? 'ready' : 'not ready', ...details });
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
      response.type('text/plain; version=0.0.4; charset=utf-8');
      response.send(await metricsText());
    })
    .all(onlyMethods('GET, HEAD'));

  return router;
}
