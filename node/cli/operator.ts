/**
 * What an operator signs: who is a member. The operator's key lives in a directory that no node uses. A node with
 * AETHEL_OPERATOR_KEY believes only what this key signed about members (ADR 35).
 */
import { CertifyResponse } from '../http/schemas.ts';
import { IdentityError, OperatorError } from '../errors.ts';
import type { Identity } from '../ports.ts';
import { isNodeId, type NodeId } from '../protocol/ids.ts';
import { signCertificate, type MemberAction } from '../protocol/members/certificate.ts';
import { loadOrCreateIdentity } from '../storage/identity.ts';

/** Creates the operator's key, unless the directory has one. @returns the public key @throws IdentityError */
export async function initOperator(dir: string): Promise<NodeId> {
  return (await loadOrCreateIdentity(dir, { mayCreate: true })).id;
}

/**
 * Admits, revokes or forgets members.
 *
 * @param names peer ids of nodes
 * @param dir holds the operator's signing key; null: no key, and the change applies to that node only (ADR 28)
 * @param send gives a node the body of `POST /api/lattice/members`, and returns its answer
 * @returns the number of members afterwards
 * @throws OperatorError, IdentityError, and what `send` throws
 */
export async function certify(
  word: MemberAction,
  names: readonly string[],
  dir: string | null,
  send: (body: string) => Promise<string>,
): Promise<number> {
  const ids = names.map((name): NodeId => {
    if (isNodeId(name)) return name;
    throw new OperatorError(`${name} is not a peer id; see peer_id in the node's status`);
  });
  const body = dir === null ? { word, members: ids } : { certificates: await signed(word, ids, dir) };
  return CertifyResponse.parse(JSON.parse(await send(JSON.stringify(body)))).admitted;
}

/** Certificates, base64. */
async function signed(word: MemberAction, ids: readonly NodeId[], dir: string): Promise<readonly string[]> {
  const operator = await operatorOf(dir);
  const now = Date.now();
  return ids.map((id, i) =>
    Buffer.from(signCertificate(operator, id, word, now, i).bytes).toString('base64'),
  );
}

/** The operator's key is kept like that of a node. */
async function operatorOf(dir: string): Promise<Identity> {
  try {
    return await loadOrCreateIdentity(dir, { mayCreate: false });
  } catch (error) {
    if (!(error instanceof IdentityError) || error.code !== 'GONE') throw error;
    throw new OperatorError(`${dir} has no operator's key; \`operator init\` creates one`);
  }
}
