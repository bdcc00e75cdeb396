/**
 * What a node says of itself at one moment, as a signed note: the root of its state, and where its own log of commits
 * ends. The lines are those of a C2SP checkpoint.
 *
 *     aethel/note/v1/<peer id>                 also the name of the key
 *     <keys that have a value>
 *     <root, base64>
 *     time <ms since the epoch>
 *     log <last sequence> <hash of the last commit, base64>      left out until the node wrote since its start
 *
 * Two notes of one node that give one sequence to different commits prove that it equivocated (contradiction.ts).
 *
 * @see https://c2sp.org/tlog-checkpoint
 */
import { CodecError } from '../../codec.ts';
import { isNodeId, type Digest, type NodeId } from '../../ids.ts';
import type { LogEnd } from '../log/author-log.ts';
import { HASH_BYTES } from '../log/commit-tree.ts';
import type { Signer } from '../signature.ts';
import { openNote, signNote } from './signed-note.ts';
import { base64, base64Of } from './strict-json.ts';

/** The fields of a signed note, without the signature. A Merkle proof of a key leads to its `root`. */
export interface StateNote {
  readonly peerId: NodeId;
  /** keys that have a value */
  readonly size: number;
  readonly root: Digest;
  /** ms since the epoch, by the node's clock */
  readonly timestamp: number;
  /** null: the node has not written since its start */
  readonly log: LogEnd | null;
}

const ORIGIN = 'aethel/note/v1/';
const NUMBER = '(0|[1-9][0-9]{0,15})';
const HASH = '([A-Za-z0-9+/]{43}=)';
const TEXT = new RegExp(
  `^${ORIGIN}(\\w{40,60})\n${NUMBER}\n${HASH}\ntime ${NUMBER}\n(?:log ${NUMBER} ${HASH}\n)?$`,
);

/** The signed text of a state note; `readStateNote` verifies it. */
export function writeStateNote(
  { size, root, timestamp, log }: Omit<StateNote, 'peerId'>,
  signer: Signer,
): string {
  const name = ORIGIN + signer.id;
  const lines = [name, size, base64(Buffer.from(root, 'hex')), `time ${timestamp}`];
  if (log !== null) lines.push(`log ${log.sequence} ${base64(log.head)}`);
  return signNote(`${lines.join('\n')}\n`, name, signer);
}

/**
 * @param note from anywhere; it names its signer
 * @throws CodecError if it is not a state note, or the node that it names did not sign it
 */
export function readStateNote(note: string): StateNote {
  const [, peerId = ''] = /^aethel\/note\/v1\/(\w{40,60})\n/.exec(note) ?? [];
  if (!isNodeId(peerId)) throw new CodecError('not a state note');
  const parts = TEXT.exec(openNote(note, ORIGIN + peerId, peerId));
  if (parts === null) throw new CodecError('malformed state note');
  const [, , size, root = '', timestamp, sequence, head] = parts;
  return {
    peerId,
    size: Number(size),
    root: Buffer.from(base64Of(root, 'the root', HASH_BYTES)).toString('hex') as Digest,
    timestamp: Number(timestamp),
    log:
      head === undefined
        ? null
        : { sequence: Number(sequence), head: base64Of(head, 'the hash', HASH_BYTES) },
  };
}
