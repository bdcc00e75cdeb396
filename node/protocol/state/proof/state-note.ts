/**
 * Writes and reads state notes. A state note is a short signed text in which a node states the Merkle root of its state
 * and the end of its own log of commits (groups of records that it signed together). The lines follow the checkpoint
 * format of the C2SP specifications, and signed-note.ts adds the signature.
 *
 *     aethel/note/v1/<peer id>
 *     <number of keys that have a value>
 *     <root in base64>
 *     time <milliseconds since the epoch>
 *     log <last sequence number> <hash of the last commit in base64>
 *
 * The first line is also the name of the signing key. The `log` line is omitted if the node has not written anything
 * since it started.
 *
 * If two notes of one node assign the same sequence number to different commits, they prove that the node has signed
 * two conflicting histories (see ../log/contradiction.ts).
 *
 * @see https://c2sp.org/tlog-checkpoint
 */
import { CodecError } from '../../codec.ts';
import { isNodeId, type Digest, type NodeId } from '../../ids.ts';
import type { LogEnd } from '../log/author-log.ts';
import { HASH_BYTES } from '../log/commit-tree.ts';
import type { Signer } from '../signature.ts';
import { verifyNote, signNote } from './signed-note.ts';
import { toBase64, parseCanonicalBase64 } from './strict-json.ts';

/** The content of a state note, without the signature. The Merkle proof of a key can be verified against `root`. */
export interface StateNote {
  readonly peerId: NodeId;
  /** The number of keys that have a value. */
  readonly size: number;
  readonly root: Digest;
  /** When the note was signed, in milliseconds since the epoch by the node's clock. */
  readonly timestamp: number;
  /** The end of the node's own log, or null if the node has not written anything since it started. */
  readonly log: LogEnd | null;
}

const KEY_NAME_PREFIX = 'aethel/note/v1/';
// The group matches the peer id.
const FIRST_LINE_PATTERN = /^aethel\/note\/v1\/(\w{40,60})\n/;

// These two capturing groups match a decimal number and a 32-byte hash in base64.
const NUMBER = '(0|[1-9][0-9]{0,15})';
const HASH = '([A-Za-z0-9+/]{43}=)';
/** Matches the text of a note. The groups are the peer id, size, root, timestamp, log sequence number and log hash. */
const NOTE_PATTERN = new RegExp(
  `^${KEY_NAME_PREFIX}(\\w{40,60})\n${NUMBER}\n${HASH}\ntime ${NUMBER}\n(?:log ${NUMBER} ${HASH}\n)?$`,
);

/** Formats and signs a state note. `readStateNote` parses and verifies the result. */
export function writeStateNote(content: Omit<StateNote, 'peerId'>, signer: Signer): string {
  const { size, root, timestamp, log } = content;
  const keyName = KEY_NAME_PREFIX + signer.id;
  const encodedRoot = toBase64(Buffer.from(root, 'hex'));

  const lines = [keyName, size, encodedRoot, `time ${timestamp}`];
  // `head` is the hash of the log's last commit.
  if (log !== null) lines.push(`log ${log.sequence} ${toBase64(log.head)}`);
  return signNote(`${lines.join('\n')}\n`, keyName, signer);
}

/**
 * Parses a state note, and verifies that it was signed by the node that its first line names.
 *
 * @param note The signed text, which may come from an untrusted source.
 * @throws CodecError if the text is not a state note, or if the signature is invalid.
 */
export function readStateNote(note: string): StateNote {
  const peerId = FIRST_LINE_PATTERN.exec(note)?.[1] ?? '';
  if (!isNodeId(peerId)) throw new CodecError('not a state note');

  const text = verifyNote(note, KEY_NAME_PREFIX + peerId, peerId);
  const match = NOTE_PATTERN.exec(text);
  if (match === null) throw new CodecError('malformed state note');

  // `slice` skips the whole match and the peer id. Without a `log` line, `sequence` and `encodedHead` are undefined.
  const [size, encodedRoot = '', timestamp, sequence, encodedHead] = match.slice(2);
  const rootBytes = parseCanonicalBase64(encodedRoot, 'the root', HASH_BYTES);
  const root = Buffer.from(rootBytes).toString('hex') as Digest;

  let log: LogEnd | null = null;
  if (encodedHead !== undefined)
    log = { sequence: Number(sequence), head: parseCanonicalBase64(encodedHead, 'the hash', HASH_BYTES) };

  return { peerId, size: Number(size), root, timestamp: Number(timestamp), log };
}
