/**
 * Implements `aethel operator init` and `aethel member admit|revoke|forget`. With these commands, an operator decides
 * which nodes are members of the cluster.
 *
 * A *certificate* is such a decision, signed with the operator's private key. If AETHEL_OPERATOR_KEY is set on a node,
 * the node accepts only decisions that this operator has signed (ADR 35).
 */
import { CertifyResponse } from '../http/schemas.ts';
import { IdentityError, OperatorError } from '../errors.ts';
import type { Identity } from '../ports.ts';
import { isNodeId, type NodeId } from '../protocol/ids.ts';
import { signCertificate, type MemberAction } from '../protocol/members/certificate.ts';
import { loadOrCreateIdentity } from '../storage/identity.ts';

/**
 * Creates the operator's key, unless the directory already has one.
 *
 * @returns The public key, in the form of a peer id.
 * @throws IdentityError if the key cannot be read or written.
 */
export async function initOperator(keyDirectory: string): Promise<NodeId> {
  const identity = await loadOrCreateIdentity(keyDirectory, { mayCreate: true });
  return identity.id;
}

/**
 * Admits, revokes or forgets members.
 *
 * @param peerIds The peer ids of the affected nodes, as the user typed them.
 * @param keyDirectory The directory with the operator's key. If it is null, the change is not signed, and applies only
 *   to the node that receives the request (ADR 28).
 * @param send Posts a body to `/api/lattice/members` of a node, and returns the body of the response.
 * @returns The number of members after the change.
 * @throws OperatorError if a peer id is invalid or the key is missing, and IdentityError if the key is unusable. Errors
 *   of `send` are passed on.
 */
export async function changeMembership(
  action: MemberAction,
  peerIds: readonly string[],
  keyDirectory: string | null,
  send: (body: string) => Promise<string>,
): Promise<number> {
  const nodeIds = peerIds.map(parsePeerId);
  // `word` is the HTTP API's name for the action, for example `{ word: 'admit', members: [...] }`.
  const body =
    keyDirectory === null
      ? { word: action, members: nodeIds }
      : { certificates: await signCertificates(action, nodeIds, keyDirectory) };

  const responseText = await send(JSON.stringify(body));
  const response = CertifyResponse.parse(JSON.parse(responseText));
  // `admitted` counts all current members, whatever the action was.
  return response.admitted;
}

function parsePeerId(text: string): NodeId {
  if (isNodeId(text)) return text;
  throw new OperatorError(
    `${text} is not a peer id; run "aethel status" against the node to see its peer id`,
  );
}

/** Signs one certificate for each node, and returns the certificates in base64. */
async function signCertificates(
  action: MemberAction,
  nodeIds: readonly NodeId[],
  keyDirectory: string,
): Promise<readonly string[]> {
  const operator = await loadOperatorIdentity(keyDirectory);
  const nowMs = Date.now();

  return nodeIds.map((nodeId, index) => {
    // The index gives distinct sequence numbers to certificates that are signed in the same millisecond.
    const certificate = signCertificate(operator, nodeId, action, nowMs, index);
    return Buffer.from(certificate.bytes).toString('base64');
  });
}

/** Loads the operator's key, which is stored in the same format as the identity key of a node. */
async function loadOperatorIdentity(keyDirectory: string): Promise<Identity> {
  try {
    return await loadOrCreateIdentity(keyDirectory, { mayCreate: false });
  } catch (error) {
    const isKeyMissing = error instanceof IdentityError && error.code === 'GONE';
    if (!isKeyMissing) throw error;
    throw new OperatorError(
      `${keyDirectory} has no operator's key; check --operator, or create a key with \`aethel operator init\``,
    );
  }
}
