/**
 * Proves that a node equivocated. No sequence is ever used twice, so each belongs to one commit for ever. An author
 * that signs one sequence into two commits has equivocated, and the two signatures prove it. So has an author whose
 * commit follows one with later sequences.
 */
import { nodeIdOf, type NodeId } from '../../ids.ts';
import { hashOfStatement, isStatement, readStatement } from './commit.ts';
import { sealOf, signedOf, verifySigned, type SignedRecord, type VerifiedRecord } from '../record.ts';
import { SIGNATURE_BYTES } from '../signature.ts';
import type { StateNote } from '../proof/state-note.ts';

/** What a signature says: these sequences of its author belong to the commit with this hash. */
export interface CommitClaim {
  readonly author: NodeId;
  readonly first: number;
  readonly last: number;
  /** 32 bytes, see `hashOfStatement` */
  readonly commit: Uint8Array;
  /** the hash of the commit before it; null: the signature does not say */
  readonly previous: Uint8Array | null;
}

/** @returns null when the note says nothing of its node's log */
export function claimOfNote({ peerId, log }: StateNote): CommitClaim | null {
  return log === null
    ? null
    : { author: peerId, first: log.sequence, last: log.sequence, commit: log.head, previous: null };
}

/** What a record's commit claims about its author's log. */
export function claimOfRecord(record: VerifiedRecord): CommitClaim {
  const { author, sequence } = record.dot;
  const { index, leaves, previous } = sealOf(record);
  const first = sequence - index;
  const commit = hashOfStatement(signedOf(record).message);
  return { author, first, last: first + leaves - 1, commit, previous };
}

/**
 * What proves that an author signed a record under its dot, in hex: the commit's statement and signature, 187 bytes.
 */
export function evidenceOf(record: SignedRecord): string {
  const { message, signature } = signedOf(record);
  return Buffer.concat([message, signature]).toString('hex');
}

/**
 * @param bytes a commit's statement, followed by its signature
 * @returns null if the bytes are not a statement, or if its author did not sign it
 */
export function claimOfStatement(bytes: Uint8Array): CommitClaim | null {
  const message = bytes.subarray(0, -SIGNATURE_BYTES);
  if (!isStatement(message) || !verifySigned({ message, signature: bytes.subarray(-SIGNATURE_BYTES) }))
    return null;
  const { author, first, leaves, previous } = readStatement(message);
  return {
    author: nodeIdOf(author),
    first,
    last: first + leaves - 1,
    commit: hashOfStatement(message),
    previous,
  };
}

/**
 * Whether `next` names `before` as its previous commit, although its sequences are not later. Two commits with the same
 * previous one prove nothing: a node that was restored from a backup makes them (ADR 30).
 */
export function isOutOfOrder(before: CommitClaim, next: CommitClaim): boolean {
  const isNamed = next.previous !== null && Buffer.compare(next.previous, before.commit) === 0;
  return before.author === next.author && isNamed && next.first <= before.last;
}

/** Whether these two give one sequence to different commits. */
export function doContradict(one: CommitClaim, other: CommitClaim): boolean {
  const haveCommon = one.first <= other.last && other.first <= one.last;
  return one.author === other.author && haveCommon && Buffer.compare(one.commit, other.commit) !== 0;
}
