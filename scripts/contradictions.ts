/**
 * Checks whether a node has contradicted itself, for the offline verifier (verify-proof.ts).
 *
 * A node numbers its records, and signs them in groups called commits. Each signed record, commit or note (a node's
 * signed summary of its state) therefore makes a claim: that certain sequence numbers belong to a certain commit. Two
 * claims that cannot both be true prove that the node has signed conflicting histories, which is called equivocation.
 */
import { CodecError } from '../node/protocol/codec.ts';
import type { NodeId } from '../node/protocol/ids.ts';
import {
  areContradictory,
  isOutOfOrder,
  extractClaimFromNote,
  extractClaimFromRecord,
  extractClaimFromStatement,
  type CommitClaim,
} from '../node/protocol/state/log/contradiction.ts';
import { decodeRecord, verifyRecord } from '../node/protocol/state/record.ts';
import { readStateNote } from '../node/protocol/state/proof/state-note.ts';

/** Matches evidence in hex, as opposed to the text of a note. */
const HEX_PATTERN = /^[0-9a-f]+\s*$/;

/** A record, commit or note whose signature has been verified. */
interface VerifiedEvidence {
  /** A one-line description for the user. */
  readonly description: string;
  readonly signer: NodeId;
  /** What the evidence claims about its signer's commits, or null for a note that makes no such claim. */
  readonly claim: CommitClaim | null;
}

export type ContradictionVerdict =
  /** All signatures are valid. `lines` is the report for the user. */
  | { readonly ok: true; readonly lines: readonly string[]; readonly hasContradiction: boolean }
  /** The input is invalid. `reason` is a complete sentence for the user. */
  | { readonly ok: false; readonly reason: string };

/**
 * Verifies the signature of each text, and then searches for two texts that contradict each other.
 *
 * @param texts signed notes, or records and commits in hex, such as a node reports in its event `equivocation`
 * @param requiredSigner the node that must have signed all texts, or null to accept any node
 */
export function checkForContradictions(
  texts: readonly string[],
  requiredSigner: NodeId | null,
): ContradictionVerdict {
  const evidence: VerifiedEvidence[] = [];
  for (const [index, text] of texts.entries()) {
    try {
      evidence.push(verifyEvidence(text));
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      return { ok: false, reason: `File ${index + 1} failed verification: ${error.reason}.` };
    }
  }

  if (requiredSigner !== null) {
    const signers = evidence.map(({ signer }) => signer);
    const wrongSigner = signers.find((signer) => signer !== requiredSigner);
    if (wrongSigner !== undefined)
      return { ok: false, reason: `A file is signed by ${wrongSigner}, not by ${requiredSigner}.` };
  }

  const lines = evidence.map(({ description }) => description);
  const claims = evidence.map(({ claim }) => claim).filter((claim) => claim !== null);
  const contradiction = findReusedSequence(claims) ?? findMisorderedCommits(claims);
  if (contradiction !== null) {
    lines.push(contradiction);
    return { ok: true, lines, hasContradiction: true };
  }

  if (evidence.length > 1) lines.push('no contradiction');
  return { ok: true, lines, hasContradiction: false };
}

/** Searches for two different commits that share a sequence number. Returns a line for the report, or null. */
function findReusedSequence(claims: readonly CommitClaim[]): string | null {
  for (const [index, claim] of claims.entries()) {
    const laterClaims = claims.slice(index + 1);
    const conflictingClaim = laterClaims.find((other) => areContradictory(claim, other));
    if (conflictingClaim === undefined) continue;

    const sharedSequence = Math.max(claim.firstSequence, conflictingClaim.firstSequence);
    return `contradiction: ${claim.author} signed two commits with the sequence number ${sharedSequence}`;
  }
  return null;
}

/**
 * Searches for a commit whose sequence numbers do not come after those of the commit that it names as its predecessor.
 * Returns a line for the report, or null.
 */
function findMisorderedCommits(claims: readonly CommitClaim[]): string | null {
  for (const previous of claims) {
    const next = claims.find((other) => isOutOfOrder(previous, other));
    if (next === undefined) continue;

    return (
      `contradiction: ${next.author} signed a commit that starts at sequence number ${next.firstSequence}, ` +
      `although the preceding commit ends at ${previous.lastSequence}`
    );
  }
  return null;
}

/** Parses a record, commit or note. Throws a `CodecError` if the text is malformed or its signature is invalid. */
function verifyEvidence(text: string): VerifiedEvidence {
  if (HEX_PATTERN.test(text)) return verifyCommitOrRecord(Buffer.from(text.trim(), 'hex'));
  return verifyNote(text);
}

function verifyCommitOrRecord(bytes: Uint8Array): VerifiedEvidence {
  // A commit is given as its signed statement. If the bytes are no valid statement, they are read as a record.
  const commitClaim = extractClaimFromStatement(bytes);
  if (commitClaim !== null) {
    const { author, firstSequence, lastSequence } = commitClaim;
    return {
      description: `commit of records ${firstSequence} to ${lastSequence} of ${author}`,
      signer: author,
      claim: commitClaim,
    };
  }

  const record = verifyRecord(decodeRecord(bytes));
  if (record === null) throw new CodecError('the record has no valid signature of its author');

  const { author, sequence } = record.dot;
  return {
    description: `record ${sequence} of ${author}`,
    signer: author,
    claim: extractClaimFromRecord(record),
  };
}

function verifyNote(text: string): VerifiedEvidence {
  const note = readStateNote(text);
  const { peerId, root, size, timestamp, log } = note;
  const logDescription = log === null ? 'no log' : `log up to ${log.sequence}`;
  return {
    description: `note of ${peerId} at ${timestamp}: root ${root}, ${size} keys, ${logDescription}`,
    signer: peerId,
    claim: extractClaimFromNote(note),
  };
}
