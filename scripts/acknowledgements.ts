/**
 * Verifies the acknowledgements in the API's response to a write with `signatures=1`. An acknowledgement is a node's
 * signed statement that it has certain records on its disk. The offline verifier (verify-proof.ts) uses this file.
 */
import { z } from 'zod';
import { Acknowledgements } from '../node/http/schemas.ts';
import { isNodeId, type NodeId, type RecordId } from '../node/protocol/ids.ts';
import { isValidAcknowledgement } from '../node/protocol/state/acknowledgement.ts';

/** One written record. The API calls the id of a record its `version`. */
const WrittenEntry = z.object({ version: z.string() });

// The response to a batch has `entries`, and the response to a single write has `version`. Each schema forbids the
// other field with `z.never().optional()`, because that field would go unchecked.
const BatchWriteFields = z.object({ entries: z.array(WrittenEntry).min(1), version: z.never().optional() });
const SingleWriteFields = WrittenEntry.extend({ entries: z.never().optional() });

/**
 * The response to a write. `acks` is the claimed number of nodes that have stored the write, and `acknowledgements`
 * contains the signatures that must prove it.
 */
const SignedWriteResponse = z
  .object({ acknowledgements: Acknowledgements, acks: z.number() })
  .and(z.union([BatchWriteFields, SingleWriteFields]));

export type AcknowledgementsVerdict =
  /** `holders` is the sorted list of the nodes that have signed that all records in `versions` are on their disks. */
  | { readonly ok: true; readonly versions: readonly string[]; readonly holders: readonly NodeId[] }
  /** `reason` is a complete sentence for the user. */
  | { readonly ok: false; readonly reason: string };

/**
 * Checks that every signature is valid, and that at least as many nodes have signed for the whole write as the response
 * claims.
 *
 * @param json the response to a PUT, a DELETE or a batch of writes
 * @param requiredSigner a node that must be among the signers, or null to accept any signers
 */
export function verifyAcknowledgements(
  json: unknown,
  requiredSigner: NodeId | null,
): AcknowledgementsVerdict {
  const parsed = SignedWriteResponse.safeParse(json);
  if (!parsed.success)
    return {
      ok: false,
      reason:
        'The input has no signed acknowledgements. Pass the full response to a write with signatures=1.',
    };
  const response = parsed.data;

  const versionsBySigner = new Map<NodeId, Set<string>>();
  for (const { versions, signatures } of response.acknowledgements) {
    const records = versions.map((id) => ({ id: id as RecordId }));
    for (const { peer_id: signer, signature } of signatures) {
      if (!isNodeId(signer))
        return { ok: false, reason: 'The peer_id of a signature is not a valid Ed25519 peer id.' };

      const isSignatureValid = isValidAcknowledgement(Buffer.from(signature, 'base64'), signer, records);
      if (!isSignatureValid)
        return {
          ok: false,
          reason: `A signature of node ${signer} is invalid. The response is damaged or forged.`,
        };

      const signedVersions = versionsBySigner.get(signer) ?? new Set();
      for (const version of versions) signedVersions.add(version);
      versionsBySigner.set(signer, signedVersions);
    }
  }

  const writtenVersions =
    response.entries === undefined ? [response.version] : response.entries.map(({ version }) => version);
  const holders = listSignersOfAllVersions(versionsBySigner, writtenVersions);

  // At least one signer is required, so that a response with `acks: 0` cannot pass without any signature.
  const requiredCount = Math.max(response.acks, 1);
  if (holders.length < requiredCount)
    return {
      ok: false,
      reason: `Only ${holders.length} of ${requiredCount} nodes signed that they stored the whole write.`,
    };
  if (requiredSigner !== null && !holders.includes(requiredSigner))
    return { ok: false, reason: `${requiredSigner} did not sign that it stored the whole write.` };
  return { ok: true, versions: writtenVersions, holders: holders.sort() };
}

function listSignersOfAllVersions(
  versionsBySigner: ReadonlyMap<NodeId, ReadonlySet<string>>,
  versions: readonly string[],
): NodeId[] {
  const signers: NodeId[] = [];
  for (const [signer, signedVersions] of versionsBySigner) {
    const hasSignedAll = versions.every((version) => signedVersions.has(version));
    if (hasSignedAll) signers.push(signer);
  }
  return signers;
}
