/** This node's own log: seals what one step wrote as a commit, and chains it to the one before. */
import { always, sometimes } from '../../assertions.ts';
import { publicKeyOf, type NodeId } from '../../ids.ts';
import { HASH_BYTES, LEAVES_MAX, PartialTree } from './commit-tree.ts';
import { hashOfStatement, sealBytes, statementOf, writeSealHead } from './commit.ts';
import type { LogEntry } from './log-page.ts';
import type { DraftRecord } from '../record.ts';

/** The last commit of a log: its last sequence and its hash, 32 bytes. */
export interface LogEnd {
  readonly sequence: number;
  readonly head: Uint8Array;
}

/** Signs this node's commits, and keeps the head of their chain. */
export class AuthorLog {
  readonly #author: Uint8Array;
  readonly #sign: (bytes: Uint8Array) => Uint8Array;
  #head: Uint8Array = new Uint8Array(HASH_BYTES);
  /** of the last commit; 0: none since the start */
  #last = 0;
  readonly #untaken: LogEntry[] = [];

  /** @param sign Ed25519 of `self` */
  constructor(self: NodeId, sign: (bytes: Uint8Array) => Uint8Array) {
    this.#author = publicKeyOf(self);
    this.#sign = sign;
  }

  /** Hash of the last commit, 32 bytes; zeros when none is known. */
  get head(): Uint8Array {
    return this.#head;
  }

  /** Null until this node has written since its start: the store does not remember the sequence. */
  get end(): LogEnd | null {
    return this.#last === 0 ? null : { sequence: this.#last, head: this.#head };
  }

  /** Restores the head from the store. */
  load(head: Uint8Array): void {
    this.#head = head;
  }

  /** The commits since the last call, for the store. */
  drain(): readonly LogEntry[] {
    return this.#untaken.splice(0);
  }

  /**
   * Gives every draft its seal. Sequences without a gap share a commit.
   *
   * @param drafts in the order of their sequences
   */
  seal(drafts: readonly DraftRecord[]): void {
    for (let from = 0; from < drafts.length;) {
      let to = from + 1;
      while (to < drafts.length && to - from < LEAVES_MAX && follows(drafts[to], drafts[to - 1])) to += 1;
      this.#commit(drafts.slice(from, to));
      from = to;
    }
  }

  #commit(drafts: readonly DraftRecord[]): void {
    const [first] = drafts;
    if (first === undefined) return;
    const leaves = drafts.length;
    always(first.dot.sequence > this.#last, 'a commit begins after the end of the one before it');
    always(
      drafts.at(-1)?.dot.sequence === first.dot.sequence + leaves - 1,
      "a commit's sequences have no gap",
    );
    sometimes(leaves > 1, 'one commit has several records');
    const tree = new PartialTree(leaves);
    for (const [index, { id }] of drafts.entries()) tree.add(index, id);
    // mutation point: root-of-commit
    const root = tree.join();
    const previous = this.#head;
    const statement = statementOf(this.#author, first.dot.sequence, leaves, previous, root);
    const head = { leaves, previous, signature: this.#sign(statement) };
    for (const [index, draft] of drafts.entries()) {
      const body = draft.bytes;
      const bytes = new Uint8Array(body.length + sealBytes(leaves, index));
      bytes.set(body);
      tree.writePath(index, bytes, writeSealHead(head, index, bytes, body.length));
      draft.bytes = bytes;
    }
    this.#head = hashOfStatement(statement);
    this.#last = first.dot.sequence + leaves - 1;
    this.#untaken.push({ first: first.dot.sequence, leaves, hash: this.#head });
  }
}

function follows(draft: DraftRecord | undefined, before: DraftRecord | undefined): boolean {
  return draft?.dot.sequence === (before?.dot.sequence ?? 0) + 1;
}
