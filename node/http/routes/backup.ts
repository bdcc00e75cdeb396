/**
 * `GET /api/lattice/backup`: the whole state as a file. One backup runs at a time, as fast as the client reads.
 * `POST /api/lattice/restores`: logs that an operator is restoring the cluster from a backup.
 */
import { once } from 'node:events';
import type { Response, Router } from 'express';
import { HttpProblem } from '../../errors.ts';
import type { Logger } from '../../ports.ts';
import type { Held } from '../../protocol/backup/format.ts';
import type { NodeId } from '../../protocol/ids.ts';
import { readBody } from '../request/body.ts';
import { PATIENCE_BEATS } from './event-streams.ts';
import { stoppingProblem } from '../middleware/problems.ts';
import { parseQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter, type RouteContext } from './context.ts';
import { BackupQuery, NoQuery, RestoreRequest } from '../schemas.ts';
import type { RestoreResponse } from '../schemas.ts';

/** Both calls are for operators. */
export function backupRoutes(
  { api, closing, assertOperator, audit, limits }: RouteContext,
  logger: Pick<Logger, 'warn'>,
): Router {
  let isTaken = false;
  const hasCondition = (wanted: string): boolean => api.conditions().some(({ name }) => name === wanted);
  const isIncomplete = (): boolean => hasCondition('missing_records');
  const router = newRouter();

  router
    .route('/api/lattice/backup')
    .get(async (request, response) => {
      const by = assertOperator(request);
      const held = heldIn(parseQuery(request, BackupQuery).held);
      await api.caughtUp('all');
      if (response.destroyed) return;
      if (closing.aborted) throw stoppingProblem({ mayBeWritten: false });
      if (isTaken) {
        throw new HttpProblem('unavailable', 'Another backup of this node is under way.', {
          headers: { 'Retry-After': '5' },
        });
      }
      isTaken = true;
      audit(request, by, 'backup');
      try {
        await send(response, held);
      } finally {
        isTaken = false;
      }
    })
    .all(onlyMethods('GET, HEAD'));

  router
    .route('/api/lattice/restores')
    .post(async (request, response: Response<RestoreResponse>) => {
      const by = assertOperator(request);
      parseQuery(request, NoQuery);
      const body = await readBody(request, RestoreRequest, limits.bodyBytesMax);
      await api.caughtUp('all');
      if (isIncomplete())
        throw new HttpProblem(
          'unavailable',
          'This node is full, so it cannot tell which keys differ from the backup.',
        );
      audit(request, by, 'restore', body);
      logger.warn('an operator is restoring the cluster from a backup', {
        ...body,
        from: request.socket.remoteAddress,
      });
      response.json({ success: true });
    })
    .all(onlyMethods('POST'));

  return router;

  async function send(response: Response, held: Held): Promise<void> {
    const pieces = api.backup(held);
    response.status(200).set({ 'Content-Type': 'application/vnd.aethel.backup' });
    if (isIncomplete()) response.set('Aethel-Incomplete', 'full');
    if (hasCondition('recovering')) response.set('Aethel-Recovering', 'true');
    if (response.req.method === 'HEAD') {
      response.end();
      return;
    }
    const gone = new AbortController();
    response.once('close', () => gone.abort());
    try {
      for await (const piece of pieces) {
        if (gone.signal.aborted || closing.aborted) break;
        if (response.write(piece)) continue;
        const patience = setTimeout(() => gone.abort(), PATIENCE_BEATS * limits.streamHeartbeatMs);
        await once(response, 'drain', { signal: gone.signal }).finally(() => clearTimeout(patience));
      }
      // A truncated backup lacks its end marker, so every reader detects it.
      if (closing.aborted) response.destroy();
      else response.end();
    } catch (error) {
      if (!response.headersSent) throw error;
      response.destroy();
    }
  }
}

/** Author names are not validated: an unknown one just matches no record. */
function heldIn(text: string | undefined): Held {
  const pairs = text?.split(',').map((pair) => pair.split(':')) ?? [];
  return new Map(pairs.map(([author, sequence]) => [author as NodeId, Number(sequence)]));
}
