/**
 * Signs and verifies acknowledgements. An acknowledgement is a member's signed statement that certain records are on
 * its disk. A client can require that its write reaches several members. The node that handles the write then waits for
 * their acknowledgements. It verifies each signature, so nobody can acknowledge in another member's name (see ADR 33 in
 * docs/adr).
 *
 * The member signs these bytes:
 *
 *     the text "aethel/ack/v1\0"
 *     32 bytes    the public key of the member
 *     32 bytes    the id of each record, in the order in which the records were sent
 *
 * Because the signature covers the ids, a replayed acknowledgement is harmless. It can only confirm the same records
 * again.
 */
import { toPublicKey, type NodeId, type RecordId } from '../ids.ts';
import { verifySignature } from './signature.ts';

/** This prefix ensures that the signature cannot be mistaken for a signature of any other kind of message. */
const DOMAIN_PREFIX = Buffer.from('aethel/ack/v1\0', 'latin1');
const RECORD_ID_BYTES = 32;

/**
 * Signs an acknowledgement for a batch of received records. It may be called before the records are on disk, because
 * the node holds back the message with the signature until they are.
 *
 * @param refusedCount How many of the records this node refused. A batch with a refused record is not acknowledged.
 * @returns The signature of 64 bytes, or the empty `NOT_ACKNOWLEDGED`.
 */
export type AcknowledgementSigner = (
  records: readonly { readonly id: RecordId }[],
  refusedCount: number,
) => Uint8Array;

/**
 * Creates the function with which this node signs its acknowledgements.
 *
 * @param self The id of this node.
 * @param sign Creates an Ed25519 signature with this node's private key.
 */
export function createAcknowledgementSigner(
  self: NodeId,
  sign: (bytes: Uint8Array) => Uint8Array,
): AcknowledgementSigner {
  return (records, refusedCount) => {
    if (records.length === 0 || refusedCount > 0) return NOT_ACKNOWLEDGED;
    return sign(encodeAckStatement(self, records));
  };
}

/** Takes the place of the signature when there is nothing to acknowledge. */
export const NOT_ACKNOWLEDGED = new Uint8Array();

/** Returns whether the signature is this member's acknowledgement of these records. The check takes about 60 µs. */
export function isValidAcknowledgement(
  signature: Uint8Array,
  member: NodeId,
  records: readonly { readonly id: RecordId }[],
): boolean {
  return verifySignature(signature, encodeAckStatement(member, records), toPublicKey(member));
}

/** Returns the bytes that the member signs to acknowledge these records. */
export function encodeAckStatement(
  member: NodeId,
  records: readonly { readonly id: RecordId }[],
): Uint8Array {
  const publicKey = toPublicKey(member);
  const headerBytes = DOMAIN_PREFIX.length + publicKey.length;
  const statement = Buffer.allocUnsafe(headerBytes + RECORD_ID_BYTES * records.length);

  DOMAIN_PREFIX.copy(statement);
  statement.set(publicKey, DOMAIN_PREFIX.length);
  let offset = headerBytes;
  for (const { id } of records) offset += statement.write(id, offset, 'hex');
  return statement;
}
