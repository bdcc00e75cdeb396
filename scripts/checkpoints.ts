/**
 * Verifies responses of `GET /api/lattice/log` for the offline verifier (verify-proof.ts).
 *
 * Each node keeps an append-only log of its commits (the groups of records that it has signed). A checkpoint is the
 * signed size and Merkle root of that log. This file checks that a series of checkpoints describes one log that has
 * only grown, and that the log contains certain records.
 */
import { LogResponse } from '../node/http/schemas.ts';
import { CodecError } from '../node/protocol/codec.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import {
  formatCheckpointOrigin,
  verifyCheckpoint,
  type Checkpoint,
} from '../node/protocol/state/log/checkpoint.ts';
import { HASH_BYTES } from '../node/protocol/state/log/commit-tree.ts';
import { hashCommitStatement } from '../node/protocol/state/log/commit.ts';
import { isValidConsistencyProof, isValidInclusionProof } from '../node/protocol/state/log/log-proofs.ts';
import { verifyProofDocument } from '../node/protocol/state/proof/proof-document.ts';
import { getSignedStatement } from '../node/protocol/state/record.ts';
import { formatVerifierKey } from '../node/protocol/state/proof/signed-note.ts';
import { toBase64, parseCanonicalBase64 } from '../node/protocol/state/proof/strict-json.ts';
import type { ContradictionVerdict } from './contradictions.ts';

/** A signed checkpoint, together with the unsigned proofs from the same response. */
type CheckpointWithProofs = Checkpoint & Pick<LogResponse, 'consistency' | 'inclusion'>;

/**
 * Verifies the checkpoints and their proofs, and describes the result in lines of text.
 *
 * @param responses one or more parsed responses, the oldest first
 * @param documents proof documents, each of which proves the state of one key. The log must contain the record that
 *   determines that state (the winning record).
 * @param requiredSigner the node that must have signed the checkpoints and the documents, or null to accept any node
 */
export function verifyCheckpoints(
  responses: readonly unknown[],
  documents: readonly unknown[],
  requiredSigner: NodeId | null,
): ContradictionVerdict {
  try {
    const checkpoints = responses.map((response) => parseLogResponse(response, requiredSigner));
    // The origin is the text that identifies the log to which a checkpoint belongs.
    const origins = new Set(checkpoints.map(({ peerId, name }) => formatCheckpointOrigin(peerId, name)));
    if (origins.size > 1)
      throw new CodecError(`the files belong to different logs: ${[...origins].join(', ')}`);

    const lines = checkpoints.map(
      ({ peerId, size, root }) => `checkpoint of ${peerId}: ${size} commits, root ${toBase64(root)}`,
    );

    const fork = findForkedCheckpoint(checkpoints);
    if (fork !== undefined) {
      lines.push(
        `contradiction: ${fork.peerId} signed two different root hashes for its first ${fork.size} commits`,
      );
      // `ok` only states that the signatures are valid. Here they prove that the node has signed two different logs.
      return { ok: true, lines, hasContradiction: true };
    }

    const consistencyLines = verifyConsistency(checkpoints);
    const inclusionLines = documents.map((document) =>
      verifyInclusion(checkpoints, document, requiredSigner),
    );
    lines.push(...consistencyLines, ...inclusionLines);
    return { ok: true, lines, hasContradiction: false };
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return { ok: false, reason: `The commit log could not be verified: ${error.reason}.` };
  }
}

/**
 * Parses one response and verifies the signature of its checkpoint.
 *
 * @throws CodecError if the response is invalid, or is not signed by the required node
 */
function parseLogResponse(json: unknown, requiredSigner: NodeId | null): CheckpointWithProofs {
  const parsed = LogResponse.safeParse(json);
  if (!parsed.success) throw new CodecError('a file is not a response to GET /api/lattice/log');
  const response = parsed.data;

  const checkpoint = verifyCheckpoint(response.checkpoint);
  if (requiredSigner !== null && checkpoint.peerId !== requiredSigner)
    throw new CodecError(`a checkpoint is signed by ${checkpoint.peerId}, not by ${requiredSigner}`);

  // The response repeats some of the checkpoint's data in unsigned fields, which anybody could have changed.
  const expectedKey = formatVerifierKey(
    formatCheckpointOrigin(checkpoint.peerId, checkpoint.name),
    checkpoint.peerId,
  );
  const matchesCheckpoint =
    response.peer_id === checkpoint.peerId &&
    response.verifier_key === expectedKey &&
    response.size === checkpoint.size;
  if (!matchesCheckpoint)
    throw new CodecError('the unsigned fields of a response differ from its checkpoint');

  return { ...response, ...checkpoint };
}

/** Finds a checkpoint for which another checkpoint has the same size but a different root. */
function findForkedCheckpoint(checkpoints: readonly Checkpoint[]): Checkpoint | undefined {
  return checkpoints.find((checkpoint) =>
    checkpoints.some(
      (other) => other.size === checkpoint.size && Buffer.compare(other.root, checkpoint.root) !== 0,
    ),
  );
}

/**
 * Verifies that the log of each checkpoint begins with the log of the previous checkpoint.
 *
 * @param checkpoints the checkpoints, the oldest first. Checkpoints of the same size must have the same root.
 * @returns one line of text for each time that the log has grown
 * @throws CodecError if the log has shrunk, or if a valid consistency proof is missing
 */
function verifyConsistency(checkpoints: readonly CheckpointWithProofs[]): readonly string[] {
  const lines: string[] = [];
  for (const [index, older] of checkpoints.entries()) {
    const nextSize = checkpoints[index + 1]?.size;
    if (nextSize === undefined || nextSize === older.size) continue;
    if (nextSize < older.size)
      throw new CodecError(
        `the log shrank from ${older.size} to ${nextSize} commits. Check that the oldest file is listed first`,
      );

    // Several responses may have the next size, and any of them may contain the proof.
    const candidates = checkpoints.filter(({ size }) => size === nextSize);
    const isProven = candidates.some((newer) => {
      const proofHashes = decodeHashes(newer.consistency?.proof ?? []);
      return isValidConsistencyProof(older, newer, proofHashes);
    });
    if (!isProven)
      throw new CodecError(
        `no valid proof shows that the log of ${nextSize} commits extends the log of ${older.size} commits. ` +
          `Unless the newer file was requested without ?from=${older.size}, the log may have been rewritten`,
      );

    lines.push(`consistent: the ${nextSize} commits begin with the ${older.size} from before`);
  }
  return lines;
}

/**
 * Verifies that the log contains the commit of the document's winning record.
 *
 * @returns a line of text that states the commit's position in the log
 * @throws CodecError if the document is invalid, or if no response has a valid inclusion proof for the commit
 */
function verifyInclusion(
  checkpoints: readonly CheckpointWithProofs[],
  document: unknown,
  requiredSigner: NodeId | null,
): string {
  const verdict = verifyProofDocument(document, requiredSigner);
  if (!verdict.ok || verdict.winner === null)
    throw new CodecError('a file is neither a checkpoint nor a valid proof of a record');

  const record = verdict.winner;
  const { author, sequence } = record.dot;
  const commitHash = hashCommitStatement(getSignedStatement(record).message);

  for (const checkpoint of checkpoints) {
    if (checkpoint.peerId !== author) continue;

    // For a response without an inclusion proof, the index -1 makes `isValidInclusionProof` return false.
    const { index = -1, proof = [] } = checkpoint.inclusion ?? {};
    if (isValidInclusionProof(commitHash, index, decodeHashes(proof), checkpoint))
      return `included: the commit at index ${index} has the version ${record.id}`;
  }
  throw new CodecError(
    `no valid proof shows that the log contains record ${sequence} of ${author}. ` +
      `Add that node's response to GET /api/lattice/log?sequence=${sequence}`,
  );
}

function decodeHashes(base64Hashes: readonly string[]): readonly Uint8Array[] {
  return base64Hashes.map((base64Hash) => {
    const hash = parseCanonicalBase64(base64Hash, 'a hash', HASH_BYTES);
    // `parseCanonicalBase64` enforces only the maximum length.
    if (hash.length < HASH_BYTES) throw new CodecError('a hash is too short');
    return hash;
  });
}
