/** Checks the signed acknowledgements in the answer to a write with `signatures=1`. */
import { z } from 'zod';
import { Acknowledgements } from '../node/http/schemas.ts';
import { isNodeId, type NodeId, type RecordId } from '../node/protocol/ids.ts';
import { isAcknowledgement } from '../node/protocol/state/acknowledgement.ts';

const Written = z.object({ version: z.string() });
const Answer = z.object({ acknowledgements: Acknowledgements, acks: z.number() }).and(
  // Not both: one of them would go unchecked.
  z.union([
    z.object({ entries: z.array(Written).min(1), version: z.never().optional() }),
    Written.extend({ entries: z.never().optional() }),
  ]),
);

export type AcknowledgementsVerdict =
  /** `holders` signed that they have all of `versions` on disk; sorted */
  | { readonly ok: true; readonly versions: readonly string[]; readonly holders: readonly NodeId[] }
  /** a sentence */
  | { readonly ok: false; readonly reason: string };

/**
 * @param json the answer to a PUT, a DELETE or a batch
 * @param expected a node that must be among the signers; null: anybody
 */
export function judgeAcknowledgements(json: unknown, expected: NodeId | null): AcknowledgementsVerdict {
  const parsed = Answer.safeParse(json);
  if (!parsed.success) return { ok: false, reason: 'This is not the answer to a write with signatures=1.' };
  const answer = parsed.data;
  const signedBy = new Map<NodeId, Set<string>>();
  for (const { versions, signatures } of answer.acknowledgements) {
    const records = versions.map((id) => ({ id: id as RecordId }));
    for (const { peer_id: member, signature } of signatures) {
      if (!isNodeId(member)) return { ok: false, reason: 'A signer is not the peer id of an Ed25519 key.' };
      if (!isAcknowledgement(Buffer.from(signature, 'base64'), member, records))
        return { ok: false, reason: `A signature of ${member} is not genuine.` };
      const signed = signedBy.get(member) ?? new Set();
      for (const id of versions) signed.add(id);
      signedBy.set(member, signed);
    }
  }
  const versions =
    answer.entries === undefined ? [answer.version] : answer.entries.map(({ version }) => version);
  const holders = [...signedBy].flatMap(([member, ids]) =>
    versions.every((id) => ids.has(id)) ? [member] : [],
  );
  const needed = Math.max(answer.acks, 1);
  if (holders.length < needed)
    return { ok: false, reason: `Only ${holders.length} of ${needed} nodes signed for the whole write.` };
  if (expected !== null && !holders.includes(expected))
    return { ok: false, reason: `${expected} did not sign for the whole write.` };
  return { ok: true, versions, holders: holders.sort() };
}
