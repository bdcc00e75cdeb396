/**
 * Proves over HTTP who a member is. The MAC of a message only says that its sender has the cluster's key, which all
 * members share. With each poll and its answer the sender therefore signs the MAC with its own key:
 *
 *   aethel-identity   Ed25519 of "aethel/http-identity/v1\0" and the MAC as it is in its header, base64
 *
 * The MAC covers the sender's name, and a nonce that is new with every request, so a proof cannot be replayed.
 */
import { publicKeyOf, type NodeId } from '../../protocol/ids.ts';
import { verifySignature } from '../../protocol/state/signature.ts';

export const IDENTITY_HEADER = 'aethel-identity';

const DOMAIN = 'aethel/http-identity/v1\0';
/** characters of 64 bytes in base64 */
const PROOF_LENGTH = 88;

/** @param sign Ed25519 of this node */
export function proofOf(mac: string, sign: (bytes: Uint8Array) => Uint8Array): string {
  return Buffer.from(sign(statementOf(mac))).toString('base64');
}

/** @param proof the header's value, '' when absent */
export function isProofOf(member: NodeId, mac: string, proof: string): boolean {
  if (proof.length !== PROOF_LENGTH) return false;
  return verifySignature(Buffer.from(proof, 'base64'), statementOf(mac), publicKeyOf(member));
}

function statementOf(mac: string): Uint8Array {
  return Buffer.from(DOMAIN + mac, 'latin1');
}
