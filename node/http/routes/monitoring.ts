/** The routes of the HTTP API that probes and monitoring systems poll: health, readiness, status and metrics. */
import type { Request, Response, Router } from 'express';
import type { NodeStatus } from '../../ports.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { rejectQueryParameters, parseQuery } from '../request/query.ts';
import { createStrictRouter, type RouteContext } from './context.ts';
import { StatusQuery, type ReadyResponse } from '../schemas.ts';
import { HEALTHY_BODY } from '../server/startup-responses.ts';
import { toStatusResponse, toWarningMessages } from './views.ts';

type Conditions = NodeStatus['conditions'];

/** Creates the router for `/health`, `/ready`, `/api/lattice/p2p/status` and `/metrics`. */
export function createMonitoringRouter({ api, canSeeConditionDetails, renderMetrics }: RouteContext): Router {
  const router = createStrictRouter();
  const toVisibleConditions = (request: Request, conditions: Conditions): Conditions =>
    canSeeConditionDetails(request) ? conditions : conditions.map(redactCondition);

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
      const conditions = toVisibleConditions(request, api.listConditions());
      const blockingConditions = conditions.filter((condition) => condition.blocksReadiness);
      const reasons = blockingConditions.map((condition) => condition.text);
      const isReady = reasons.length === 0;

      response.status(isReady ? 200 : 503);
      response.json({
        status: isReady ? 'ready' : 'not ready',
        reasons,
        warnings: toWarningMessages(conditions),
      });
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/api/lattice/p2p/status')
    .get((request, response) => {
      const { members } = parseQuery(request, StatusQuery);
      const status = api.getStatus();
      const conditions = toVisibleConditions(request, status.conditions);
      response.json(toStatusResponse({ ...status, conditions }, { includesAllMembers: members === 'all' }));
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

/** Keeps only the name of a condition. Its text can quote keys, such as those of lost records, and paths of files. */
function redactCondition({ name, text, blocksReadiness }: Conditions[number]): Conditions[number] {
  return {
    name,
    blocksReadiness,
    text: text === name ? name : `${name} (the details need an API token)`,
    remedy: 'Run `aethel doctor`, or send the token with this request.',
  };
}
