/**
 * Remembers the latest commits (signed groups of records) of each author, in order to detect equivocation. An author
 * equivocates if it signs two different commits that include the same sequence number.
 *
 * Comparing records would miss some cases, because one of the two records may have been overwritten, or never sent. The
 * signed statement of a commit, however, names all of the commit's sequence numbers (commit.ts).
 */
import type { NodeId } from '../../ids.ts';
import { decodeCommitStatement } from './commit.ts';
import { viewAsBuffer } from '../stored-form.ts';
import { MAX_RECENT_AUTHORS, MAX_RECENT_COMMITS } from '../options.ts';
import type { SignedStatement } from '../record.ts';

/** Describes two different commits of one author that have a sequence number in common. */
export interface CommitOverlap {
  /** The lowest sequence number that both commits include. */
  readonly sequence: number;
  /** The two commits in the order of their arrival. Each is its statement followed by its signature, in hex. */
  readonly evidence: readonly [string, string];
}

/**
 * The statement and the signature are stored as Latin-1 strings, with one character for each byte. A small `Buffer`
 * would keep alive the whole 64 KiB of memory that it shares with other buffers.
 */
interface RememberedCommit {
  readonly firstSequence: number;
  readonly lastSequence: number;
  readonly statement: string;
  readonly signature: string;
}

interface AuthorHistory {
  /** The author's latest commits in the order of their arrival. */
  readonly commits: RememberedCommit[];
  /** No remembered commit includes a sequence number above this number. */
  highestSequence: number;
}

/** Keeps a limited number of commits for a limited number of authors, and forgets the oldest first. */
export class RecentCommits {
  /** The map is ordered by the time at which each author was added. */
  readonly #historyByAuthor = new Map<NodeId, AuthorHistory>();
  /** The argument of the previous call of `add`. */
  #lastSignedCommit: SignedStatement | null = null;

  /**
   * Remembers a commit, and compares it with the author's other commits.
   *
   * @param signedCommit The commit's statement and signature. The caller must have verified the signature.
   * @returns The overlap with another commit, or null if there is none or if this commit was already known.
   */
  add(author: NodeId, signedCommit: SignedStatement): CommitOverlap | null {
    // The records of a commit that arrived in one message share this object, so only the first needs to be checked.
    if (signedCommit === this.#lastSignedCommit) return null;
    this.#lastSignedCommit = signedCommit;

    const commit = toRememberedCommit(signedCommit);
    const history = this.#getOrCreateHistory(author);
    const overlappingCommits = listOverlappingCommits(history, commit);
    const isAlreadyKnown = overlappingCommits.some(({ statement }) => statement === commit.statement);
    if (isAlreadyKnown) return null;

    history.commits.push(commit);
    if (history.commits.length > MAX_RECENT_COMMITS) history.commits.shift();
    history.highestSequence = Math.max(history.highestSequence, commit.lastSequence);

    const conflictingCommit = overlappingCommits.at(-1);
    if (conflictingCommit === undefined) return null;
    return {
      sequence: Math.max(conflictingCommit.firstSequence, commit.firstSequence),
      evidence: [formatEvidence(conflictingCommit), formatEvidence(commit)],
    };
  }

  #getOrCreateHistory(author: NodeId): AuthorHistory {
    const existingHistory = this.#historyByAuthor.get(author);
    if (existingHistory !== undefined) return existingHistory;

    if (this.#historyByAuthor.size >= MAX_RECENT_AUTHORS) {
      const [oldestAuthor] = this.#historyByAuthor.keys();
      if (oldestAuthor !== undefined) this.#historyByAuthor.delete(oldestAuthor);
    }

    const history = { commits: [], highestSequence: 0 };
    this.#historyByAuthor.set(author, history);
    return history;
  }
}

function toRememberedCommit({ message, signature }: SignedStatement): RememberedCommit {
  const { firstSequence, leafCount: recordCount } = decodeCommitStatement(message);
  return {
    firstSequence,
    lastSequence: firstSequence + (recordCount - 1),
    statement: viewAsBuffer(message).toString('latin1'),
    signature: viewAsBuffer(signature).toString('latin1'),
  };
}

function listOverlappingCommits(
  history: AuthorHistory,
  commit: RememberedCommit,
): readonly RememberedCommit[] {
  // Most commits come after all earlier commits, and then no search is needed.
  if (commit.firstSequence > history.highestSequence) return [];

  return history.commits.filter(
    (other) => other.firstSequence <= commit.lastSequence && commit.firstSequence <= other.lastSequence,
  );
}

function formatEvidence({ statement, signature }: RememberedCommit): string {
  return Buffer.from(statement + signature, 'latin1').toString('hex');
}
