/**
 * The statements of the commits that each author has sent lately. They show an equivocation that the live records
 * cannot: the first record of the sequence may be replaced already, or its author may never have sent it.
 */
import type { NodeId } from '../../ids.ts';
import { readStatement } from './commit.ts';
import { bufferOf } from '../kept-record.ts';
import { RECENT_AUTHORS_MAX, RECENT_COMMITS_MAX } from '../options.ts';
import type { Signed } from '../record.ts';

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

/** What is remembered of one author. */
interface History {
  /** oldest first */
  readonly commits: Commit[];
  /** no remembered commit has a greater sequence */
  sequenceMax: number;
}

/** A bounded memory of each author's last commits, to detect equivocation. */
export class RecentCommits {
  /** oldest first */
  readonly #byAuthor = new Map<NodeId, History>();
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
    const history = this.#historyOf(author);
    const overlapping = overlappingIn(history, commit);
    if (overlapping.some(({ statement }) => statement === commit.statement)) return null;
    if (history.commits.push(commit) > RECENT_COMMITS_MAX) history.commits.shift();
    history.sequenceMax = Math.max(history.sequenceMax, commit.last);
    const rival = overlapping.at(-1);
    if (rival === undefined) return null;
    return { sequence: Math.max(rival.first, commit.first), evidence: [hexOf(rival), hexOf(commit)] };
  }

  #historyOf(author: NodeId): History {
    const known = this.#byAuthor.get(author);
    if (known !== undefined) return known;
    const [oldest = author] = this.#byAuthor.keys();
    if (this.#byAuthor.size >= RECENT_AUTHORS_MAX) this.#byAuthor.delete(oldest);
    const history = { commits: [], sequenceMax: 0 };
    this.#byAuthor.set(author, history);
    return history;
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

/** Most commits follow all earlier ones, and need no search. */
function overlappingIn({ commits, sequenceMax }: History, { first, last }: Commit): readonly Commit[] {
  return first > sequenceMax ? [] : commits.filter((other) => other.first <= last && first <= other.last);
}

function hexOf({ statement, signature }: Commit): string {
  return Buffer.from(statement + signature, 'latin1').toString('hex');
}
