/** `GET /api/lattice/log`: a signed checkpoint of the node's own commits, with proofs (ADR 30). */
import type { Response, Router } from 'express';
import { HttpProblem } from '../../errors.ts';
import { originOf, writeCheckpoint } from '../../protocol/state/log/checkpoint.ts';
import type { CommitLog } from '../../protocol/state/log/commit-log.ts';
import { verifierKey } from '../../protocol/state/proof/signed-note.ts';
import { base64 } from '../../protocol/state/proof/strict-json.ts';
import { parseQuery } from '../request/query.ts';
import { onlyMethods } from '../middleware/methods.ts';
import { newRouter, type RouteContext } from './context.ts';
import { LogQuery, type LogResponse } from '../schemas.ts';

/** Answers `not-in-log` for sizes and sequences that the node does not keep. */
export function logRoutes({ api }: RouteContext): Router {
  const router = newRouter();

  router
    .route('/api/lattice/log')
    .get((request, response: Response<LogResponse>) => {
      const query = parseQuery(request, LogQuery);
      const log = api.commitLog();
      if (log === null) throw new HttpProblem('not-in-log', 'This node has not logged a commit yet.');
      const size = Number(query.size ?? log.size);
      const root = log.root(size);
      if (root === null) throw notInLog(log, `There is no checkpoint of size ${size}.`);
      const proofs = {
        ...(query.from !== undefined && { consistency: consistencyOf(log, Number(query.from), size) }),
        ...(query.sequence !== undefined && { inclusion: inclusionOf(log, Number(query.sequence), size) }),
      };
      const signer = { id: api.status().peerId, sign: (bytes: Uint8Array) => api.sign(bytes) };
      response.set('Cache-Control', 'no-cache').json({
        success: true,
        peer_id: signer.id,
        checkpoint: writeCheckpoint({ name: log.name, size, root }, signer),
        verifier_key: verifierKey(originOf(signer.id, log.name), signer.id),
        size,
        size_min: log.sizeMin,
        ...proofs,
      });
    })
    .all(onlyMethods('GET, HEAD'));

  return router;
}

function consistencyOf(log: CommitLog, from: number, size: number): LogResponse['consistency'] {
  const proof = log.consistency(from, size);
  if (proof === null) throw notInLog(log, `There is no proof from size ${from} to size ${size}.`);
  return { from, proof: proof.map(base64) };
}

function inclusionOf(log: CommitLog, sequence: number, size: number): LogResponse['inclusion'] {
  const commit = log.find(sequence);
  const proof = commit === null ? null : log.inclusion(commit.index, size);
  if (commit === null || proof === null)
    throw notInLog(log, `There is no proof for the sequence ${sequence} at size ${size}.`);
  return { index: commit.index, leaf_hash: base64(commit.hash), proof: proof.map(base64) };
}

function notInLog({ size, sizeMin }: CommitLog, sentence: string): HttpProblem {
  return new HttpProblem('not-in-log', `${sentence} The node keeps the sizes ${sizeMin} to ${size}.`, {
    extra: { size, size_min: sizeMin },
  });
}
