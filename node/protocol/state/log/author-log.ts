/**
 * Signs the records that this node writes.
 *
 * New records start as drafts, which have no signature. `AuthorLog` groups the drafts into commits, signs each commit
 * once, and appends a seal to every draft. The seal is the signature together with the hashes that prove that the
 * record belongs to the commit. Each commit contains the hash of the previous commit, so the commits of a node form a
 * chain. commit.ts defines the formats.
 */
import { always, sometimes } from '../../assertions.ts';
import { toPublicKey, type NodeId } from '../../ids.ts';
import { HASH_BYTES, MAX_COMMIT_RECORDS, PartialCommitTree } from './commit-tree.ts';
import { hashCommitStatement, computeSealBytes, encodeCommitStatement, writeSealHeader } from './commit.ts';
import type { LogEntry } from './log-page.ts';
import type { DraftRecord } from '../record.ts';

/** Identifies the last commit of a log. */
export interface LogEnd {
  /** The sequence number of the commit's last record. */
  readonly sequence: number;
  /** The commit's 32-byte hash. */
  readonly head: Uint8Array;
}

export class AuthorLog {
  readonly #authorPublicKey: Uint8Array;
  readonly #sign: (bytes: Uint8Array) => Uint8Array;
  #lastCommitHash: Uint8Array = new Uint8Array(HASH_BYTES);
  /** The sequence number of the last signed record, or 0 if the node has signed none since it started. */
  #lastSequence = 0;
  /** The commits that have been signed since the last call of `drain`. */
  readonly #newCommits: LogEntry[] = [];

  /**
   * @param authorId The id of this node.
   * @param sign Creates an Ed25519 signature with this node's private key.
   */
  constructor(authorId: NodeId, sign: (bytes: Uint8Array) => Uint8Array) {
    this.#authorPublicKey = toPublicKey(authorId);
    this.#sign = sign;
  }

  /** The 32-byte hash of the last commit. It is all zeros if no commit is known. */
  get lastCommitHash(): Uint8Array {
    return this.#lastCommitHash;
  }

  /**
   * The last commit, or null if this node has not written since it started. The store on disk keeps only the hash of
   * the last commit, and not its sequence number.
   */
  get end(): LogEnd | null {
    if (this.#lastSequence === 0) return null;
    return { sequence: this.#lastSequence, head: this.#lastCommitHash };
  }

  /** Continues the chain after a restart, from the hash that the store on disk has kept. */
  load(lastCommitHash: Uint8Array): void {
    this.#lastCommitHash = lastCommitHash;
  }

  /** Returns the commits that have been signed since the last call, so that the caller can store them. */
  drain(): readonly LogEntry[] {
    return this.#newCommits.splice(0);
  }

  /**
   * Appends a seal to the bytes of every draft. Drafts with consecutive sequence numbers share a commit, up to the
   * maximum size of a commit.
   *
   * @param drafts The unsigned records, sorted by sequence number.
   */
  seal(drafts: readonly DraftRecord[]): void {
    let commitStart = 0;
    while (commitStart < drafts.length) {
      const commitEnd = findCommitEnd(drafts, commitStart);
      this.#signCommit(drafts.slice(commitStart, commitEnd));
      commitStart = commitEnd;
    }
  }

  #signCommit(drafts: readonly DraftRecord[]): void {
    const [firstDraft] = drafts;
    if (firstDraft === undefined) return;

    const leafCount = drafts.length;
    // A record's `dot` holds its author and its sequence number.
    const firstSequence = firstDraft.dot.sequence;
    const lastSequence = firstSequence + leafCount - 1;
    // `always` asserts an invariant. `sometimes` only marks a case that the tests should reach, for a coverage report.
    always(firstSequence > this.#lastSequence, 'a commit begins after the end of the one before it');
    always(drafts.at(-1)?.dot.sequence === lastSequence, "a commit's sequences have no gap");
    sometimes(leafCount > 1, 'one commit has several records');

    // The records' ids are the leaves of a Merkle tree, and the signature covers the root of that tree.
    const tree = new PartialCommitTree(leafCount);
    for (const [index, draft] of drafts.entries()) tree.addLeaf(index, draft.id);
    // mutation point: root-of-commit
    const root = tree.computeRoot();

    const previousHash = this.#lastCommitHash;
    const statement = encodeCommitStatement(
      this.#authorPublicKey,
      firstSequence,
      leafCount,
      previousHash,
      root,
    );
    const header = { leafCount, previousHash, signature: this.#sign(statement) };

    // A seal consists of the header and the path, which is the list of hashes from the record's leaf to the root.
    for (const [index, draft] of drafts.entries()) {
      const body = draft.bytes;
      const sealedBytes = new Uint8Array(body.length + computeSealBytes(leafCount, index));
      sealedBytes.set(body);
      const pathOffset = writeSealHeader(header, index, sealedBytes, body.length);
      tree.writePath(index, sealedBytes, pathOffset);
      draft.bytes = sealedBytes;
    }

    this.#lastCommitHash = hashCommitStatement(statement);
    this.#lastSequence = lastSequence;
    this.#newCommits.push({ firstSequence, recordCount: leafCount, hash: this.#lastCommitHash });
  }
}

/** Returns the index after the last draft that can share a commit with the draft at `startIndex`. */
function findCommitEnd(drafts: readonly DraftRecord[], startIndex: number): number {
  const maxEndIndex = Math.min(drafts.length, startIndex + MAX_COMMIT_RECORDS);
  let endIndex = startIndex + 1;
  while (endIndex < maxEndIndex && areConsecutive(drafts[endIndex - 1], drafts[endIndex])) endIndex += 1;
  return endIndex;
}

function areConsecutive(previous: DraftRecord | undefined, next: DraftRecord | undefined): boolean {
  const previousSequence = previous?.dot.sequence ?? 0;
  return next?.dot.sequence === previousSequence + 1;
}
