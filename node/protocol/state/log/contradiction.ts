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
 * Three kinds of signed message can be compared: a record, a commit's statement (the bytes that the author signs), and
 * a state note (a node's summary of its state). Each is first converted to the common form `CommitClaim`.
 */
import { toNodeId, type NodeId } from '../../ids.ts';
import { hashCommitStatement, isCommitStatement, decodeCommitStatement } from './commit.ts';
import {
  readRecordSeal,
  getSignedStatement,
  verifySignedStatement,
  type SignedRecord,
  type VerifiedRecord,
} from '../record.ts';
import { SIGNATURE_BYTES } from '../signature.ts';
import type { StateNote } from '../proof/state-note.ts';

/** An author's signed claim that a range of its sequence numbers belongs to a certain commit. */
export interface CommitClaim {
  readonly author: NodeId;
  readonly firstSequence: number;
  /** The range includes this sequence number. */
  readonly lastSequence: number;
  /** The commit's 32-byte hash, as computed by `hashCommitStatement`. */
  readonly commitHash: Uint8Array;
  /** The hash of the author's previous commit, or null if the signed message does not contain it. */
  readonly previousHash: Uint8Array | null;
}

/**
 * Returns the claim that a state note makes about the node's last commit, or null if the note does not mention a
 * commit.
 */
export function extractClaimFromNote(note: StateNote): CommitClaim | null {
  // `log` holds the node's last sequence number, and the hash of its last commit (`head`).
  const { peerId, log } = note;
  if (log === null) return null;

  return {
    author: peerId,
    firstSequence: log.sequence,
    lastSequence: log.sequence,
    commitHash: log.head,
    previousHash: null,
  };
}

/** Returns the claim that the author made by signing the record's commit. */
export function extractClaimFromRecord(record: VerifiedRecord): CommitClaim {
  const { author, sequence } = record.dot;
  // The seal holds the record's index within its commit, and the number of records in the commit (`leafCount`).
  const seal = readRecordSeal(record);
  const firstSequence = sequence - seal.index;
  const lastSequence = firstSequence + seal.leafCount - 1;

  const statement = getSignedStatement(record).message;
  const commitHash = hashCommitStatement(statement);
  return { author, firstSequence, lastSequence, commitHash, previousHash: seal.previousHash };
}

/**
 * Returns the evidence that the author used the record's sequence number in a commit. The evidence is the commit's
 * statement followed by its signature. These 187 bytes are encoded as hex.
 */
export function formatCommitEvidence(record: SignedRecord): string {
  const { message, signature } = getSignedStatement(record);
  return Buffer.concat([message, signature]).toString('hex');
}

/**
 * Verifies a signed statement, and returns its claim.
 *
 * @param bytes A commit's statement, followed by its signature.
 * @returns null if the bytes are not a statement, or if the author that it names did not sign it.
 */
export function extractClaimFromStatement(bytes: Uint8Array): CommitClaim | null {
  const statement = bytes.subarray(0, -SIGNATURE_BYTES);
  if (!isCommitStatement(statement)) return null;

  const signature = bytes.subarray(-SIGNATURE_BYTES);
  if (!verifySignedStatement({ message: statement, signature })) return null;

  const { authorPublicKey, firstSequence, leafCount, previousHash } = decodeCommitStatement(statement);
  return {
    author: toNodeId(authorPublicKey),
    firstSequence,
    lastSequence: firstSequence + leafCount - 1,
    commitHash: hashCommitStatement(statement),
    previousHash,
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
    successor.previousHash !== null && Buffer.compare(successor.previousHash, predecessor.commitHash) === 0;
  const startsTooEarly = successor.firstSequence <= predecessor.lastSequence;
  return haveSameAuthor && areChained && startsTooEarly;
}

/** Returns whether the two claims assign the same sequence number of one author to different commits. */
export function areContradictory(a: CommitClaim, b: CommitClaim): boolean {
  const haveSameAuthor = a.author === b.author;
  const haveCommonSequence = a.firstSequence <= b.lastSequence && b.firstSequence <= a.lastSequence;
  return haveSameAuthor && haveCommonSequence && Buffer.compare(a.commitHash, b.commitHash) !== 0;
}
