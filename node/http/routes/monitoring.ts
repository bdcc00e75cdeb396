/** The routes of the HTTP API that probes and monitoring systems poll: health, readiness, status and metrics. */
import type { Response, Router } from 'express';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { rejectQueryParameters, parseQuery } from '../request/query.ts';
import { createStrictRouter, type RouteContext } from './context.ts';
import { StatusQuery, type ReadyResponse } from '../schemas.ts';
import { HEALTHY_BODY } from '../server/startup-responses.ts';
import { toStatusResponse, toWarningMessages } from './views.ts';

/** `/ready` shows this text instead of the real reasons to a client that may not see why the node is not ready. */
const REDACTED_REASON = 'the reasons are hidden; send an API token with read permission to see them';

/** Creates the router for `/health`, `/ready`, `/api/lattice/p2p/status` and `/metrics`. */
export function createMonitoringRouter({ api, canSeeReadinessReasons, renderMetrics }: RouteContext): Router {
  const router = createStrictRouter();

  router
    .route('/health')
    .get(rejectQueryParameters, (_request, response) => {
      response.json(HEALTHY_BODY);
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/ready')
    .get(rejectQueryParameters, (request, response: Response<ReadyResponse>) => {
      // A condition is something that is currently wrong with the node. It either blocks readiness or is a warning.
      const conditions = api.listConditions();
      const blockingConditions = conditions.filter((condition) => condition.blocksReadiness);
      const reasons = blockingConditions.map((condition) => condition.text);
      const isReady = reasons.length === 0;

      const redactedReasons = isReady ? [] : [REDACTED_REASON];
      const details = canSeeReadinessReasons(request)
        ? { reasons, warnings: toWarningMessages(conditions) }
        : { reasons: redactedReasons, warnings: [] };

      response.status(isReady ? 200 : 503);
      response.json({ status: isReady ? 'ready' : 'not ready', ...details });
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/api/lattice/p2p/status')
    .get((request, response) => {
      const { members } = parseQuery(request, StatusQuery);
      response.json(toStatusResponse(api.getStatus(), { includesAllMembers: members === 'all' }));
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/metrics')
    .get(rejectQueryParameters, async (_request, response) => {
      response.type('text/plain; version=0.0.4; charset=utf-8');
      response.send(await renderMetrics());
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  return router;
}
