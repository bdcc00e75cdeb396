/**
 * The route `GET /api/lattice/log`, which lets a client verify that a node has not rewritten its history (see ADR 30 in
 * docs/adr).
 *
 * A commit is a group of records that a node signs together. Each node keeps its own commits in an append-only Merkle
 * log as in RFC 6962. The route returns a checkpoint (the signed size and root hash of that log), and optionally a
 * consistency proof and an inclusion proof.
 */
import type { Response, Router } from 'express';
import { HttpProblem } from '../../errors.ts';
import { formatCheckpointOrigin, signCheckpoint } from '../../protocol/state/log/checkpoint.ts';
import type { CommitLog } from '../../protocol/state/log/commit-log.ts';
import { formatVerifierKey } from '../../protocol/state/proof/signed-note.ts';
import { toBase64 } from '../../protocol/state/proof/strict-json.ts';
import { parseQuery } from '../request/query.ts';
import { rejectMethodsExcept } from '../middleware/methods.ts';
import { createStrictRouter, type RouteContext } from './context.ts';
import { LogQuery, type LogResponse } from '../schemas.ts';

/** Creates the router for the log. It returns the error `not-in-log` if the node does not keep the requested data. */
export function createCommitLogRouter({ api }: RouteContext): Router {
  const router = createStrictRouter();

  router
    .route('/api/lattice/log')
    .get((request, response: Response<LogResponse>) => {
      const query = parseQuery(request, LogQuery);
      const log = api.readCommitLog();
      if (log === null)
        throw new HttpProblem(
          'not-in-log',
          'This node’s commit log is empty, so there is no checkpoint yet. Retry after a write at this node.',
        );

      const size = Number(query.size ?? log.size);
      const root = log.computeRoot(size);
      if (root === null)
        throw createNotInLogProblem(log, `This node’s commit log has no checkpoint of size ${size}.`);

      const proofs: Pick<LogResponse, 'consistency' | 'inclusion'> = {};
      if (query.from !== undefined) proofs.consistency = buildConsistencyProof(log, Number(query.from), size);
      if (query.sequence !== undefined)
        proofs.inclusion = buildInclusionProof(log, Number(query.sequence), size);

      const signer = { id: api.getStatus().peerId, sign: (bytes: Uint8Array) => api.sign(bytes) };
      response.set('Cache-Control', 'no-cache').json({
        success: true,
        peer_id: signer.id,
        checkpoint: signCheckpoint({ name: log.name, size, root }, signer),
        verifier_key: formatVerifierKey(formatCheckpointOrigin(signer.id, log.name), signer.id),
        size,
        size_min: log.minAvailableSize,
        ...proofs,
      });
    })
    .all(rejectMethodsExcept('GET, HEAD'));

  return router;
}

/** Builds the proof that the log at `earlierSize` is a prefix of the log at `size`. */
function buildConsistencyProof(
  log: CommitLog,
  earlierSize: number,
  size: number,
): LogResponse['consistency'] {
  const proof = log.createConsistencyProof(earlierSize, size);
  if (proof === null) {
    throw createNotInLogProblem(
      log,
      `This node’s commit log has no consistency proof from size ${earlierSize} to size ${size}.`,
    );
  }
  return { from: earlierSize, proof: proof.map(toBase64) };
}

/** Builds the proof that the log at `size` contains the commit of the record with this sequence number. */
function buildInclusionProof(log: CommitLog, sequence: number, size: number): LogResponse['inclusion'] {
  const commit = log.findCommit(sequence);
  const proof = commit === null ? null : log.createInclusionProof(commit.index, size);
  if (commit === null || proof === null) {
    throw createNotInLogProblem(
      log,
      `This node’s commit log has no inclusion proof for sequence number ${sequence} at size ${size}.`,
    );
  }
  return { index: commit.index, leaf_hash: toBase64(commit.hash), proof: proof.map(toBase64) };
}

function createNotInLogProblem({ size, minAvailableSize }: CommitLog, reason: string): HttpProblem {
  return new HttpProblem(
    'not-in-log',
    `${reason} Only the sizes ${minAvailableSize} to ${size} are available.`,
    {
      extra: { size, size_min: minAvailableSize },
    },
  );
}
