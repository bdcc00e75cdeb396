/**
 * Signs and verifies checkpoints. A checkpoint is a text in which a node states the size and the Merkle root of its log
 * of commits (commit-log.ts). Clients get checkpoints from the HTTP API, and can use them to verify that the node never
 * rewrites its log (ADR 30).
 *
 * The format is the C2SP checkpoint of transparency logs, which calls a text with its signature a "note". The text has
 * three lines:
 *
 *     aethel/log/v1/<peer id>/<log name>      the origin line, which is also used as the name of the signing key
 *     <number of commits>
 *     <root in base64>
 *
 * @see https://c2sp.org/tlog-checkpoint
 */
import { CodecError } from '../../codec.ts';
import { isNodeId, type NodeId } from '../../ids.ts';
import { HASH_BYTES } from './commit-tree.ts';
import type { TreeHead } from './log-proofs.ts';
import type { Signer } from '../signature.ts';
import { verifyNote, signNote } from '../proof/signed-note.ts';
import { toBase64, parseCanonicalBase64 } from '../proof/strict-json.ts';

/** The content of a checkpoint: the size and the root of a log, and which log that is. */
export interface Checkpoint extends TreeHead {
  /** The node that owns the log and has signed the checkpoint. */
  readonly peerId: NodeId;
  /** The number that distinguishes this log from other logs of the same node. See `CommitLog.name`. */
  readonly name: number;
}

/** Matches the three signed lines, and captures the peer id, the log name, the size and the root. */
const SIGNED_TEXT_PATTERN =
  /^aethel\/log\/v1\/(\w{40,60})\/([1-9][0-9]{0,15})\n([1-9][0-9]{0,15})\n([A-Za-z0-9+/]{43}=)\n/;

/** Returns the first line of a checkpoint, which identifies the log. */
export function formatCheckpointOrigin(peerId: NodeId, logName: number): string {
  return `aethel/log/v1/${peerId}/${logName}`;
}

/** Returns the text of the checkpoint, followed by its signature. */
export function signCheckpoint(checkpoint: Omit<Checkpoint, 'peerId'>, signer: Signer): string {
  const { name, size, root } = checkpoint;
  const origin = formatCheckpointOrigin(signer.id, name);
  const text = `${origin}\n${size}\n${toBase64(root)}\n`;
  return signNote(text, origin, signer);
}

/**
 * Verifies the signature of a checkpoint, and returns the checkpoint's content.
 *
 * @param note The signed checkpoint, which may come from an untrusted source. Its first line names the signer.
 * @throws CodecError if the note is not a checkpoint, or if the node that it names did not sign it.
 */
export function verifyCheckpoint(note: string): Checkpoint {
  const match = SIGNED_TEXT_PATTERN.exec(note);
  const [matchedText, peerId = '', nameText, sizeText, rootBase64] = match ?? [];
  const name = Number(nameText);
  const size = Number(sizeText);
  const hasValidNumbers = Number.isSafeInteger(name) && Number.isSafeInteger(size);
  if (!isNodeId(peerId) || !hasValidNumbers) throw new CodecError('not a checkpoint');

  // The signed text must consist of the three matched lines and nothing else.
  const signedText = verifyNote(note, formatCheckpointOrigin(peerId, name), peerId);
  if (signedText !== matchedText) throw new CodecError('malformed checkpoint');

  const root = parseCanonicalBase64(rootBase64, 'the root', HASH_BYTES);
  return { peerId, name, size, root };
}
