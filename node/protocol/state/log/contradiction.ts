/**
 * Decides whether two signed messages of a node contradict each other. The offline verifier (`scripts/`) uses this to
 * prove that a node equivocated, which means that it signed conflicting versions of its history.
 *
 * A node signs its records in groups called commits (commit.ts). An honest node never uses a sequence number twice, so
 * each sequence number belongs to exactly one commit. There are therefore two kinds of proof:
 *
 * - The node signed two different commits that include the same sequence number.
 * - The node signed a commit whose sequence numbers do not come after those of the commit that it names as previous.
 *
 * Records, commit statements and state notes are first converted to a common form, `CommitClaim`, and then compared.
 */
import { nodeIdOf, type NodeId } from '../../ids.ts';
import { hashOfStatement, isStatement, readStatement } from './commit.ts';
import { sealOf, signedOf, verifySigned, type SignedRecord, type VerifiedRecord } from '../record.ts';
import { SIGNATURE_BYTES } from '../signature.ts';
import type { StateNote } from '../proof/state-note.ts';

/** An author's signed claim that a range of its sequence numbers belongs to a certain commit. */
export interface CommitClaim {
  readonly author: NodeId;
  readonly first: number;
  /** The range includes this sequence number. */
  readonly last: number;
  /** The commit's 32-byte hash, as computed by `hashCommitStatement`. */
  readonly commit: Uint8Array;
  /** The hash of the author's previous commit, or null if the signed message does not contain it. */
  readonly previous: Uint8Array | null;
}

/**
 * Returns the claim that a state note (a node's signed summary of its state) makes about the node's last commit.
 * Returns null if the note does not mention a commit.
 */
export function claimOfNote(note: StateNote): CommitClaim | null {
  const { peerId, log } = note;
  if (log === null) return null;

  return { author: peerId, first: log.sequence, last: log.sequence, commit: log.head, previous: null };
}

/** Returns the claim that the author made by signing the record's commit. */
export function claimOfRecord(record: VerifiedRecord): CommitClaim {
  const { author, sequence } = record.dot;
  const seal = sealOf(record);
  const firstSequence = sequence - seal.index;
  const lastSequence = firstSequence + seal.leaves - 1;

  const statement = signedOf(record).message;
  const commitHash = hashOfStatement(statement);
  return { author, first: firstSequence, last: lastSequence, commit: commitHash, previous: seal.previous };
}

/**
 * Returns the evidence that the author used the record's sequence number in a commit. The evidence is the commit's
 * statement followed by its signature, which is 187 bytes, encoded as hex.
 */
export function evidenceOf(record: SignedRecord): string {
  const { message, signature } = signedOf(record);
  return Buffer.concat([message, signature]).toString('hex');
}

/**
 * Verifies a signed statement, and returns its claim.
 *
 * @param bytes A commit's statement, followed by its signature.
 * @returns null if the bytes are not a statement, or if the author that it names did not sign it.
 */
export function claimOfStatement(bytes: Uint8Array): CommitClaim | null {
  const statement = bytes.subarray(0, -SIGNATURE_BYTES);
  if (!isStatement(statement)) return null;

  const signature = bytes.subarray(-SIGNATURE_BYTES);
  if (!verifySigned({ message: statement, signature })) return null;

  const { authorPublicKey, firstSequence, leafCount, previousHash } = readStatement(statement);
  return {
    author: nodeIdOf(authorPublicKey),
    first: firstSequence,
    last: firstSequence + leafCount - 1,
    commit: hashOfStatement(statement),
    previous: previousHash,
  };
}

/**
 * Returns whether `successor` names `predecessor` as its previous commit, although its sequence numbers do not come
 * after those of `predecessor`.
 *
 * Two commits that merely name the same previous commit prove nothing, because an honest node creates such commits
 * after it is restored from a backup (ADR 30).
 */
export function isOutOfOrder(predecessor: CommitClaim, successor: CommitClaim): boolean {
  const haveSameAuthor = predecessor.author === successor.author;
  const areChained =
    successor.previous !== null && Buffer.compare(successor.previous, predecessor.commit) === 0;
  const startsTooEarly = successor.first <= predecessor.last;
  return haveSameAuthor && areChained && startsTooEarly;
}

/** Returns whether the two claims assign the same sequence number of one author to different commits. */
export function doContradict(a: CommitClaim, b: CommitClaim): boolean {
  const haveSameAuthor = a.author === b.author;
  const haveCommonSequence = a.first <= b.last && b.first <= a.last;
  return haveSameAuthor && haveCommonSequence && Buffer.compare(a.commit, b.commit) !== 0;
}
