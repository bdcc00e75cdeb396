/**
 * An acknowledgement: a member's signed statement that records are on its disk. `w=` counts nothing else, so nobody can
 * acknowledge in another member's name. The author verifies it, and passes it on if its client asks (ADR 33).
 *
 *     statement   "aethel/ack/v1\0"
 *                 32  the member that has them
 *                 32  id of each record, in the order in which they were sent
 *
 * The ids bind it to these records, their author and thereby to the cluster. A repeated acknowledgement says nothing
 * new: it is about the same records.
 */
import { publicKeyOf, type NodeId, type RecordId } from '../ids.ts';
import { verifySignature } from './signature.ts';

const ACK_DOMAIN = Buffer.from('aethel/ack/v1\0', 'latin1');
const ID_BYTES = 32;

/**
 * Call it in the step that merges the records: the signature is sent once they are durable.
 *
 * @param refused how many of the records were refused
 * @returns 64 bytes; empty if there is nothing to acknowledge
 */
export type Acknowledge = (records: readonly { readonly id: RecordId }[], refused: number) => Uint8Array;

/** @param sign Ed25519 of `self` */
export function acknowledgerOf(self: NodeId, sign: (bytes: Uint8Array) => Uint8Array): Acknowledge {
  return (records, refused) => {
    if (records.length === 0 || refused > 0) return NOT_ACKNOWLEDGED;
    return sign(ackStatement(self, records));
  };
}

export const NOT_ACKNOWLEDGED = new Uint8Array();

/** Whether this member signed that it has these records. About 60 µs. */
export function isAcknowledgement(
  signature: Uint8Array,
  member: NodeId,
  records: readonly { readonly id: RecordId }[],
): boolean {
  return verifySignature(signature, ackStatement(member, records), publicKeyOf(member));
}

/** What the member signs. */
export function ackStatement(member: NodeId, records: readonly { readonly id: RecordId }[]): Uint8Array {
  const key = publicKeyOf(member);
  const statement = Buffer.allocUnsafe(ACK_DOMAIN.length + key.length + ID_BYTES * records.length);
  ACK_DOMAIN.copy(statement);
  statement.set(key, ACK_DOMAIN.length);
  let at = ACK_DOMAIN.length + key.length;
  for (const { id } of records) at += statement.write(id, at, 'hex');
  return statement;
}
