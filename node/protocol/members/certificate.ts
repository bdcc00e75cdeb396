/**
 * A certificate of membership. It is a record: its author, stamp and sequence say who admitted the member, when, and
 * under which serial number, and its signature proves it:
 *
 *     key      \0aethel/<admitter>/member/<member>
 *     value    {"version":1,"roles":["replica"],"until":null}      admitted
 *              {"version":1,"roles":[],"until":null}               revoked (a delete may be collected)
 *              {"version":1,"roles":[],"until":"heard"}            removed until it is heard again
 *     none     withdrawn
 *
 * An operator is not a node, but signs records of the same form. Without one, members sign them for themselves, see
 * certificate-index.ts.
 */
import { CodecError } from '../codec.ts';
import { isNodeId, type NodeId } from '../ids.ts';
import { firstSequence } from '../state/own-sequence.ts';
import {
  decodeRecord,
  signRecord,
  verifyRecord,
  type SignedRecord,
  type VerifiedRecord,
} from '../state/record.ts';
import { isInPlace, partOf } from '../state/reserved.ts';
import type { Signer } from '../state/signature.ts';
import type { WriteEntry } from '../state/write.ts';

export const CERTIFICATE = '{"version":1,"roles":["replica"],"until":null}';

/** A decision about a node's membership. */
export type MemberAction = 'admit' | 'revoke' | 'forget';

/** A decision that a member was told to sign. */
export interface MemberVerdict {
  readonly word: MemberAction;
  readonly about: readonly NodeId[];
}

const VALUES: Readonly<Record<MemberAction, string>> = {
  admit: CERTIFICATE,
  revoke: '{"version":1,"roles":[],"until":null}',
  forget: '{"version":1,"roles":[],"until":"heard"}',
};

/** The reserved key of one admitter's decision about one member. */
export function certificateKey(admitter: NodeId, member: NodeId): string {
  return `${partOf(admitter)}member/${member}`;
}

/** Who admits whom under this key; null: it is not the key of a certificate. */
export function partiesOf(key: string): { readonly admitter: NodeId; readonly member: NodeId } | null {
  const [, admitter = '', kind, member = '', ...rest] = key.split('/');
  if (kind !== 'member' || rest.length > 0 || !isNodeId(admitter) || !isNodeId(member)) return null;
  return { admitter, member };
}

/** Whether the live records of a certificate key admit the member. */
export function isValid(live: readonly Pick<SignedRecord, 'key' | 'dot' | 'value'>[]): boolean {
  return live.some((record) => record.value === CERTIFICATE && isInPlace(record));
}

/** A member's own decision about another node. */
export function verdictEntry(self: NodeId, member: NodeId, word: MemberAction): WriteEntry {
  return { key: certificateKey(self, member), value: VALUES[word] };
}

/** The decision in the live records of a certificate key; null: none. */
export function verdictIn(live: readonly Pick<SignedRecord, 'value'>[]): MemberAction | null {
  const [newest] = live;
  return (['admit', 'revoke', 'forget'] as const).find((word) => VALUES[word] === newest?.value) ?? null;
}

/**
 * Signs the operator's decision about a node. It replaces every earlier one, which need not be known.
 *
 * @param wallMs of the operator's clock, which orders the decisions about a node
 * @param number of this certificate among those signed in this millisecond
 */
export function signCertificate(
  operator: Signer,
  member: NodeId,
  word: MemberAction,
  wallMs: number,
  number = 0,
): VerifiedRecord {
  const sequence = firstSequence(1, wallMs) + number;
  const fields = {
    key: certificateKey(operator.id, member),
    // The list has only nodes that the operator admitted, so `forget` can be a plain delete.
    value: word === 'forget' ? null : VALUES[word],
    dot: { author: operator.id, sequence },
    context: [{ author: operator.id, sequence: sequence - 1 }],
    stamp: { wallMs, counter: 0 },
  };
  return signRecord(fields, (bytes) => operator.sign(bytes));
}

/** Returns null unless the bytes are a certificate that this operator signed. */
export function readCertificate(bytes: Uint8Array, operator: NodeId): VerifiedRecord | null {
  try {
    const record = decodeRecord(bytes);
    const isOperators = record.dot.author === operator && partiesOf(record.key)?.admitter === operator;
    return isOperators ? verifyRecord(record) : null;
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}
