/**
 * The size and root of a node's log of commits, signed by the node as a C2SP checkpoint (ADR 30).
 *
 *     aethel/log/v1/<peer id>/<name of the log>      also the name of the key
 *     <commits>
 *     <root, base64>
 *
 * @see https://c2sp.org/tlog-checkpoint
 */
import { CodecError } from '../../codec.ts';
import { isNodeId, type NodeId } from '../../ids.ts';
import { HASH_BYTES } from './commit-tree.ts';
import type { TreeHead } from './log-proofs.ts';
import type { Signer } from '../signature.ts';
import { openNote, signNote } from '../proof/signed-note.ts';
import { base64, base64Of } from '../proof/strict-json.ts';

/** What a node signs about its log of commits: whose log, which one, its size and its root (ADR 30). */
export interface Checkpoint extends TreeHead {
  readonly peerId: NodeId;
  /** see `CommitLog.name` */
  readonly name: number;
}

const TEXT = /^aethel\/log\/v1\/(\w{40,60})\/([1-9][0-9]{0,15})\n([1-9][0-9]{0,15})\n([A-Za-z0-9+/]{43}=)\n/;

/** The first line of a checkpoint, which names its log. */
export function originOf(peerId: NodeId, name: number): string {
  return `aethel/log/v1/${peerId}/${name}`;
}

/** The signed text of a checkpoint; `readCheckpoint` verifies it. */
export function writeCheckpoint({ name, size, root }: Omit<Checkpoint, 'peerId'>, signer: Signer): string {
  const origin = originOf(signer.id, name);
  return signNote(`${origin}\n${size}\n${base64(root)}\n`, origin, signer);
}

/**
 * @param note from anywhere; it names its signer
 * @throws CodecError if it is not a checkpoint, or the node that it names did not sign it
 */
export function readCheckpoint(note: string): Checkpoint {
  const [text, peerId = '', nameText, sizeText, root] = TEXT.exec(note) ?? [];
  const [name, size] = [Number(nameText), Number(sizeText)];
  if (!isNodeId(peerId) || !Number.isSafeInteger(name) || !Number.isSafeInteger(size))
    throw new CodecError('not a checkpoint');
  if (openNote(note, originOf(peerId, name), peerId) !== text) throw new CodecError('malformed checkpoint');
  return { peerId, name, size, root: base64Of(root, 'the root', HASH_BYTES) };
}
