/**
 * Encodes and signs the `history` part of a backup (format.ts), with which a restored node recognises deleted values
 * whose tombstones were forgotten. The body of the part is:
 *
 *     u48         the timestamp of the newest forgotten tombstone
 *     variable    the version vector (state/version-vector.ts)
 *     64 bytes    the signature of the node that made the backup
 *
 * The signature also covers the backup's root and its collected tombstones, which the root does not include.
 */
import { ByteReader, ByteWriter } from '../codec.ts';
import { toPublicKey, type Digest } from '../ids.ts';
import type { StateNote } from '../state/proof/state-note.ts';
import type { ReplicaHistory } from '../state/replacement-checker.ts';
import { SIGNATURE_BYTES, verifySignature, type Signer } from '../state/signature.ts';
import { VersionVector } from '../state/version-vector.ts';

const SIGNATURE_PREFIX = Buffer.from('aethel/backup-history/v1\0', 'latin1');
/** The same limit as for the metadata of a store, which holds the same vector. */
const MAX_HISTORY_BYTES = 1_048_576;

/**
 * Returns the body of a `history` part.
 *
 * @param tombstonesHash The SHA-256 hash of the ids in all `collected` parts, in the order of the file.
 */
export function signHistory(
  history: ReplicaHistory,
  root: Digest,
  tombstonesHash: Uint8Array,
  signer: Signer,
): Uint8Array {
  const writer = new ByteWriter(MAX_HISTORY_BYTES).writeU48(history.newestForgottenWallMs);
  const fields = history.vector.write(writer).finish();
  return Buffer.concat([fields, signer.sign(toSignedBytes(fields, root, tombstonesHash))]);
}

/** Decodes the body of a `history` part without checking its signature. @throws CodecError if it is malformed. */
export function decodeHistory(body: Uint8Array): ReplicaHistory {
  const reader = new ByteReader(body.subarray(0, -SIGNATURE_BYTES));
  const newestForgottenWallMs = reader.readU48();
  const vector = VersionVector.read(reader);
  reader.expectEnd();
  return { newestForgottenWallMs, vector };
}

/** Returns whether the author of the note has signed this `history` part for the note's root and these tombstones. */
export function verifyHistory(body: Uint8Array, note: StateNote, tombstonesHash: Uint8Array): boolean {
  const signedBytes = toSignedBytes(body.subarray(0, -SIGNATURE_BYTES), note.root, tombstonesHash);
  return verifySignature(body.subarray(-SIGNATURE_BYTES), signedBytes, toPublicKey(note.peerId));
}

function toSignedBytes(fields: Uint8Array, root: Digest, tombstonesHash: Uint8Array): Uint8Array {
  return Buffer.concat([SIGNATURE_PREFIX, Buffer.from(root, 'hex'), tombstonesHash, fields]);
}
