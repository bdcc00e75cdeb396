/** Checks answers of `GET /api/lattice/log`: that they show one append-only log, and that it has certain records. */
import { LogResponse } from '../node/http/schemas.ts';
import { CodecError } from '../node/protocol/codec.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import { originOf, readCheckpoint, type Checkpoint } from '../node/protocol/state/log/checkpoint.ts';
import { HASH_BYTES } from '../node/protocol/state/log/commit-tree.ts';
import { hashOfStatement } from '../node/protocol/state/log/commit.ts';
import { isConsistent, isIncluded } from '../node/protocol/state/log/log-proofs.ts';
import { verifyDocument } from '../node/protocol/state/proof/proof-document.ts';
import { signedOf } from '../node/protocol/state/record.ts';
import { verifierKey } from '../node/protocol/state/proof/signed-note.ts';
import { base64, base64Of } from '../node/protocol/state/proof/strict-json.ts';
import type { StoriesVerdict } from './stories.ts';

/** A signed checkpoint, with the unsigned proofs that came with it. */
type Answer = Checkpoint & Pick<LogResponse, 'consistency' | 'inclusion'>;

/**
 * @param jsons one or more answers, the oldest first
 * @param documents proof documents, whose winning records the log must have
 * @param signer who must have signed the checkpoints and documents; null: anybody
 */
export function judgeCheckpoints(
  jsons: readonly unknown[],
  documents: readonly unknown[],
  signer: NodeId | null,
): StoriesVerdict {
  try {
    const answers = jsons.map((json) => answerOf(json, signer));
    const origins = new Set(answers.map(({ peerId, name }) => originOf(peerId, name)));
    if (origins.size > 1) throw new CodecError(`these are different logs: ${[...origins].join(', ')}`);
    const lines = answers.map(
      ({ peerId, size, root }) => `checkpoint of ${peerId}: ${size} commits, root ${base64(root)}`,
    );
    const fork = answers.find((one) =>
      answers.some(({ size, root }) => size === one.size && Buffer.compare(root, one.root) !== 0),
    );
    if (fork !== undefined) {
      lines.push(`contradiction: ${fork.peerId} signed two roots for its first ${fork.size} commits`);
      return { ok: true, lines, hasContradiction: true };
    }
    lines.push(
      ...continuations(answers),
      ...documents.map((document) => inclusion(answers, document, signer)),
    );
    return { ok: true, lines, hasContradiction: false };
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    return { ok: false, reason: `The log is not proven: ${error.reason}.` };
  }
}

function answerOf(json: unknown, signer: NodeId | null): Answer {
  const parsed = LogResponse.safeParse(json);
  if (!parsed.success) throw new CodecError('a file is not an answer to GET /api/lattice/log');
  const answer = { ...parsed.data, ...readCheckpoint(parsed.data.checkpoint) };
  if (signer !== null && answer.peerId !== signer)
    throw new CodecError(`it is signed by ${answer.peerId}, not by ${signer}`);
  const key = verifierKey(originOf(answer.peerId, answer.name), answer.peerId);
  if (answer.peer_id !== answer.peerId || answer.verifier_key !== key || parsed.data.size !== answer.size)
    throw new CodecError('the fields of an answer differ from its checkpoint');
  return answer;
}

/** @param answers with one root for each size. @throws CodecError unless each continues the one before */
function continuations(answers: readonly Answer[]): readonly string[] {
  return answers.flatMap((older, i) => {
    const size = answers[i + 1]?.size ?? older.size;
    if (size === older.size) return [];
    if (size < older.size) throw new CodecError(`it shrank from ${older.size} to ${size} commits`);
    const isProven = answers.some(
      (newer) => newer.size === size && isConsistent(older, newer, hashesOf(newer.consistency?.proof ?? [])),
    );
    if (!isProven) throw new CodecError(`no valid proof leads from ${older.size} to ${size} commits`);
    return `consistent: the ${size} commits begin with the ${older.size} from before`;
  });
}

/** @throws CodecError unless an answer proves the commit of the document's winning record */
function inclusion(answers: readonly Answer[], document: unknown, signer: NodeId | null): string {
  const verdict = verifyDocument(document, signer);
  if (!verdict.ok || verdict.winner === null)
    throw new CodecError('a file is neither a checkpoint nor a valid proof of a record');
  const { id, dot } = verdict.winner;
  const leaf = hashOfStatement(signedOf(verdict.winner).message);
  for (const answer of answers) {
    const { index = -1, proof = [] } = answer.inclusion ?? {};
    if (answer.peerId === dot.author && isIncluded(leaf, index, hashesOf(proof), answer))
      return `included: the commit at index ${index} has the version ${id}`;
  }
  throw new CodecError(`no valid proof shows the sequence ${dot.sequence} of ${dot.author}`);
}

function hashesOf(texts: readonly string[]): readonly Uint8Array[] {
  return texts.map((text) => {
    const hash = base64Of(text, 'a hash', HASH_BYTES);
    if (hash.length < HASH_BYTES) throw new CodecError('a hash is too short');
    return hash;
  });
}
