/**
 * The routes with which operators back up and restore the cluster.
 *
 * - `GET /api/lattice/backup` streams the node's whole state as a file, as fast as the client reads. Only one backup
 *   runs at a time.
 * - `POST /api/lattice/restores` only logs that an operator is restoring the cluster from a backup. The operator's tool
 *   then writes the old values as an ordinary client.
 * - `POST /api/lattice/tombstones` takes the backup's proof of deletes, which a client cannot write.
 */
import { once } from 'node:events';
import type { Response, Router } from 'express';
import { HttpProblem } from '../../errors.ts';
import type { LatticeApi, Logger } from '../../ports.ts';
import type { ResumePosition } from '../../protocol/backup/format.ts';
import type { NodeId } from '../../protocol/ids.ts';
import { CodecError } from '../../protocol/codec.ts';
import { decodeRecord, verifyRecord, type VerifiedRecord } from '../../protocol/state/record.ts';
import { isReserved } from '../../protocol/state/reserved.ts';
import { assertKeyIsWritable } from '../auth/auth.ts';
import { readBody } from '../request/body.ts';
import { MAX_STALLED_HEARTBEATS } from './event-streams.ts';
import { createStoppingProblem } from '../middleware/problems.ts';
import { parseQuery } from '../request/query.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { createStrictRouter, type RouteContext } from './context.ts';
import { BackupQuery, NoQuery, RestoreRequest } from '../schemas.ts';
import { TombstonesRequest } from '../schemas/backup.ts';
import type { RestoreResponse } from '../schemas.ts';

/** Creates the router for backups and restores. */
export function createBackupRouter(context: RouteContext, logger: Pick<Logger, 'warn'>): Router {
  const { api, closingSignal, authorizeOperator, authorizeWrite, recordOperatorAction, limits } = context;
  let isBackupRunning = false;
  const router = createStrictRouter();

  router
    .route('/api/lattice/backup')
    .get(async (request, response) => {
      const operatorName = authorizeOperator(request);
      const query = parseQuery(request, BackupQuery);
      const downloadedSequences = parseDownloadedSequences(query.held);

      // A node that has just started must first fetch the records that it has missed.
      await api.waitUntilCaughtUp('all');
      if (response.destroyed) return;
      if (closingSignal.aborted) throw createStoppingProblem({ mayBeWritten: false });
      if (isBackupRunning) {
        throw new HttpProblem('unavailable', 'Another backup of this node is under way.', {
          headers: { 'Retry-After': '5' },
        });
      }

      isBackupRunning = true;
      recordOperatorAction(request, operatorName, 'backup');
      try {
        await streamBackup(context, response, downloadedSequences);
      } finally {
        isBackupRunning = false;
      }
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  router
    .route('/api/lattice/restores')
    .post(async (request, response: Response<RestoreResponse>) => {
      const operatorName = authorizeOperator(request);
      // This call takes no query parameters. Parsing the query refuses a request that has any.
      parseQuery(request, NoQuery);
      const body = await readBody(request, RestoreRequest, limits.maxBodyBytes);

      await api.waitUntilCaughtUp('all');
      if (isMissingRecords(api)) {
        throw new HttpProblem(
          'unavailable',
          'This node is full and lacks records that other members have, so it cannot tell which keys differ ' +
            'from the backup. Restore at another node, or first make room on this node (see `aethel doctor`).',
        );
      }

      recordOperatorAction(request, operatorName, 'restore', body);
      logger.warn('an operator is restoring the cluster from a backup', {
        ...body,
        from: request.socket.remoteAddress,
      });
      response.json({ success: true });
    })
    .all(rejectMethodsExcept('POST'));

  router
    .route('/api/lattice/tombstones')
    .post(async (request, response: Response<RestoreResponse>) => {
      authorizeOperator(request);
      // Anybody can sign a tombstone, so submitting one needs the same right as a delete.
      const writablePrefixes = authorizeWrite(request);
      parseQuery(request, NoQuery);
      const body = await readBody(request, TombstonesRequest, limits.maxBodyBytes);
      const tombstones = body.tombstones.map(parseTombstone);
      for (const { key } of tombstones) assertKeyIsWritable(writablePrefixes, key);

      await api.waitUntilCaughtUp('all');
      const areAllAccepted = await api.addTombstones(tombstones);
      if (!areAllAccepted) {
        throw new HttpProblem(
          'unavailable',
          'This node has refused some tombstones, because it is full or its clock is behind their timestamps. ' +
            'Run `aethel doctor`, and then restore again.',
        );
      }
      response.json({ success: true });
    })
    .all(rejectMethodsExcept('POST'));

  return router;
}

/** @throws HttpProblem unless the text is a correctly signed tombstone of a client's key, in base64. */
function parseTombstone(text: string, index: number): VerifiedRecord {
  try {
    const record = verifyRecord(decodeRecord(Buffer.from(text, 'base64')));
    if (record?.value === null && !isReserved(record.key)) return record;
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
  }
  throw new HttpProblem('bad-request', `tombstones[${index}] is not a correctly signed record of a delete.`);
}

/** Writes the backup file to the response. The download is aborted if the client stalls or the server closes. */
async function streamBackup(
  context: RouteContext,
  response: Response,
  downloadedSequences: ResumePosition,
): Promise<void> {
  const { api, closingSignal, limits } = context;
  const chunks = api.streamBackup(downloadedSequences);

  response.status(200).set({ 'Content-Type': 'application/vnd.aethel.backup' });
  // A node that has run out of space may lack records. It then sends `Aethel-Incomplete` with the reason.
  const reasonNodeIsFull = 'full';
  if (isMissingRecords(api)) response.set('Aethel-Incomplete', reasonNodeIsFull);
  // A recovering node has lost records from its store, and may not have all of them back yet.
  if (hasHealthCondition(api, 'recovering')) response.set('Aethel-Recovering', 'true');
  if (response.req.method === 'HEAD') {
    response.end();
    return;
  }

  // The download is aborted if the client reads nothing for this long. Event streams use the same limit.
  const stallTimeoutMs = MAX_STALLED_HEARTBEATS * limits.streamHeartbeatMs;
  const download = new AbortController();
  response.once('close', () => download.abort());
  try {
    for await (const chunk of chunks) {
      if (download.signal.aborted || closingSignal.aborted) break;

      const hasBufferSpace = response.write(chunk);
      if (hasBufferSpace) continue;

      const stallTimer = setTimeout(() => download.abort(), stallTimeoutMs);
      await once(response, 'drain', { signal: download.signal }).finally(() => clearTimeout(stallTimer));
    }

    // It is safe to cut a backup short. The file then lacks its end marker, so every reader detects the truncation.
    if (closingSignal.aborted) response.destroy();
    else response.end();
  } catch (error) {
    // An error response is possible only as long as no part of the backup has been sent.
    if (!response.headersSent) throw error;
    response.destroy();
  }
}

/** Returns whether this node has run out of space, and therefore lacks records that other nodes have. */
function isMissingRecords(api: LatticeApi): boolean {
  return hasHealthCondition(api, 'missing_records');
}

/** Returns whether the node currently reports the named condition. app/conditions.ts lists the possible names. */
function hasHealthCondition(api: LatticeApi, conditionName: string): boolean {
  return api.listConditions().some(({ name }) => name === conditionName);
}

/**
 * Parses the query parameter `held`, with which a client resumes an interrupted backup. The parameter is a list of
 * `<author>:<sequence>` pairs. Each pair means that the client already has that node's records up to that sequence
 * number. The authors are not validated, because an unknown author simply matches no record.
 */
function parseDownloadedSequences(parameter: string | undefined): ResumePosition {
  const sequenceByAuthor = new Map<NodeId, number>();
  for (const pair of parameter?.split(',') ?? []) {
    const [author, sequence] = pair.split(':');
    sequenceByAuthor.set(author as NodeId, Number(sequence));
  }
  return sequenceByAuthor;
}
