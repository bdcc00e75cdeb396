/**
 * Defines membership certificates, and creates and parses them. A certificate is an ordinary signed record by which one
 * party (the admitter) admits a node to the cluster, or removes it. The certificate has a reserved key, which only the
 * admitter may write (state/reserved.ts):
 *
 *     key      \0aethel/<admitter>/member/<member>
 *     value    {"version":1,"roles":["replica"],"until":null}      The node is admitted.
 *              {"version":1,"roles":[],"until":null}               The node is revoked.
 *              {"version":1,"roles":[],"until":"heard"}            The node is forgotten until it reappears.
 *              no value (the key is deleted)                       The certificate is withdrawn.
 *
 * A revocation is a value and not a delete, because the record of a delete is eventually garbage-collected.
 *
 * The admitter is usually a member. A cluster may instead have an operator, who holds a special signing key and is then
 * the admitter. certificate-index.ts derives the member list from the certificates.
 */
import { CodecError } from '../codec.ts';
import { isNodeId, type NodeId } from '../ids.ts';
import { computeStartSequence } from '../state/own-sequence.ts';
import {
  decodeRecord,
  signRecord,
  verifyRecord,
  type SignedRecord,
  type VerifiedRecord,
} from '../state/record.ts';
import { isAuthorAllowed, getReservedPrefix } from '../state/reserved.ts';
import type { Signer } from '../state/signature.ts';
import type { WriteEntry } from '../state/write.ts';

/** The value of a certificate that admits a node. */
export const ADMISSION_VALUE = '{"version":1,"roles":["replica"],"until":null}';

/** A decision about a node's membership. */
export type MemberAction = 'admit' | 'revoke' | 'forget';

/** An administrator's request that a member sign certificates for some nodes. */
export interface MembershipDecision {
  readonly action: MemberAction;
  /** The nodes to admit, revoke or forget. */
  readonly nodeIds: readonly NodeId[];
}

/** The two parties that the key of a certificate names. */
interface CertificateParties {
  readonly admitter: NodeId;
  readonly member: NodeId;
}

const VALUE_BY_ACTION: Readonly<Record<MemberAction, string>> = {
  admit: ADMISSION_VALUE,
  revoke: '{"version":1,"roles":[],"until":null}',
  forget: '{"version":1,"roles":[],"until":"heard"}',
};

/** Returns the reserved key of one admitter's certificate for one member. */
export function toCertificateKey(admitter: NodeId, member: NodeId): string {
  return `${getReservedPrefix(admitter)}member/${member}`;
}

/** Parses the key of a certificate. Returns null for any other reserved key. */
export function parseCertificateKey(key: string): CertificateParties | null {
  const [, admitter = '', recordType, member = '', ...extraSegments] = key.split('/');
  if (recordType !== 'member' || extraSegments.length > 0) return null;
  if (!isNodeId(admitter) || !isNodeId(member)) return null;
  return { admitter, member };
}

/** Returns whether one of the live (not yet replaced) records of a certificate's key admits the member. */
export function hasValidAdmission(
  liveRecords: readonly Pick<SignedRecord, 'key' | 'dot' | 'value'>[],
): boolean {
  return liveRecords.some((record) => record.value === ADMISSION_VALUE && isAuthorAllowed(record));
}

/** Creates the write entry with which this node admits, revokes or forgets another node. */
export function createCertificateEntry(self: NodeId, member: NodeId, action: MemberAction): WriteEntry {
  return { key: toCertificateKey(self, member), value: VALUE_BY_ACTION[action] };
}

/**
 * Returns the action that a certificate states, or null if the certificate is missing, withdrawn or malformed.
 *
 * @param liveRecords The live records of the certificate's key, newest first.
 */
export function parseCertificateAction(
  liveRecords: readonly Pick<SignedRecord, 'value'>[],
): MemberAction | null {
  const [newestRecord] = liveRecords;
  const actions = ['admit', 'revoke', 'forget'] as const;
  return actions.find((action) => VALUE_BY_ACTION[action] === newestRecord?.value) ?? null;
}

/**
 * Signs the operator's certificate for a node. The certificate replaces all of the operator's earlier certificates for
 * that node.
 *
 * @param wallMs The operator's clock, in ms since the epoch. It orders the certificates for one node.
 * @param indexInMillisecond The number of certificates that the operator has already signed with the same `wallMs`.
 */
export function signCertificate(
  operator: Signer,
  member: NodeId,
  action: MemberAction,
  wallMs: number,
  indexInMillisecond = 0,
): VerifiedRecord {
  // The operator stores no counter, so it passes 1 as its last sequence number. The function then returns the clock's
  // time in microseconds.
  const sequence = computeStartSequence(1, wallMs) + indexInMillisecond;
  const fields = {
    key: toCertificateKey(operator.id, member),
    // With an operator, a node is a member only while it is admitted. Withdrawing the certificate thus forgets it.
    value: action === 'forget' ? null : VALUE_BY_ACTION[action],
    // A dot is the pair of a record's author and sequence number.
    dot: { author: operator.id, sequence },
    // The context lists what a record replaces, which here is every lower sequence number of the operator.
    context: [{ author: operator.id, sequence: sequence - 1 }],
    stamp: { wallMs, counter: 0 },
  };
  return signRecord(fields, (bytes) => operator.sign(bytes));
}

/** Decodes and verifies a certificate. Returns null unless the bytes are a certificate that this operator signed. */
export function decodeOperatorCertificate(bytes: Uint8Array, operator: NodeId): VerifiedRecord | null {
  try {
    const record = decodeRecord(bytes);
    if (record.dot.author !== operator) return null;
    if (parseCertificateKey(record.key)?.admitter !== operator) return null;
    return verifyRecord(record);
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}
