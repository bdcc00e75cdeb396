/**
 * The statements of the commits that each author has sent lately. They show an equivocation that the live records
 * cannot: the first record of the sequence may be replaced already, or its author may never have sent it.
 */
import type { NodeId } from '../ids.ts';
import { readStatement } from './commit.ts';
import { bufferOf } from './kept-record.ts';
import { RECENT_AUTHORS_MAX, RECENT_COMMITS_MAX } from './knobs.ts';
import type { Signed } from './record.ts';

/** Two different commits of one author that share a sequence. */
export interface Overlap {
  /** the first one that they share */
  readonly sequence: number;
  /** statement and signature of each in hex, in the order of arrival */
  readonly evidence: readonly [string, string];
}

/** The bytes are Latin-1 texts, because a small buffer would keep alive the 64 KiB that it shares with others. */
interface Commit {
  readonly first: number;
  readonly last: number;
  readonly statement: string;
  readonly signature: string;
}

export class RecentCommits {
  /** Authors and their commits, both oldest first. */
  readonly #byAuthor = new Map<NodeId, Commit[]>();
  #latest: Signed | null = null;

  /**
   * @param signed a commit's statement, with a verified signature
   * @returns null if it contradicts no remembered commit, or is one of them
   */
  add(author: NodeId, signed: Signed): Overlap | null {
    // Records that came together have the same object.
    if (signed === this.#latest) return null;
    this.#latest = signed;
    const commit = commitOf(signed);
    const known = this.#commitsOf(author);
    let rival: Commit | null = null;
    for (const other of known) {
      if (other.last < commit.first || commit.last < other.first) continue;
      if (other.statement === commit.statement) return null;
      rival = other;
    }
    if (known.length >= RECENT_COMMITS_MAX) known.shift();
    known.push(commit);
    if (rival === null) return null;
    return { sequence: Math.max(rival.first, commit.first), evidence: [hexOf(rival), hexOf(commit)] };
  }

  #commitsOf(author: NodeId): Commit[] {
    const known = this.#byAuthor.get(author);
    if (known !== undefined) return known;
    const [oldest = author] = this.#byAuthor.keys();
    if (this.#byAuthor.size >= RECENT_AUTHORS_MAX) this.#byAuthor.delete(oldest);
    const commits: Commit[] = [];
    this.#byAuthor.set(author, commits);
    return commits;
  }
}

function commitOf({ message, signature }: Signed): Commit {
  const { first, leaves } = readStatement(message);
  return {
    first,
    last: first + (leaves - 1),
    statement: bufferOf(message).toString('latin1'),
    signature: bufferOf(signature).toString('latin1'),
  };
}

function hexOf({ statement, signature }: Commit): string {
  return Buffer.from(statement + signature, 'latin1').toString('hex');
}
