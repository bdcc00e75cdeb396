/**
 * Decides what a commit stores of the knowledge. The whole takes 86 bytes per member, so in a large lattice most
 * commits only append an addendum: the own head, and the dots that are new. The whole is written again when the addenda
 * have become as large as it. So a commit stores twice its addendum on average, whatever the number of members.
 *
 * An addendum says nothing about members. Their silence is stored once a minute, as on an idle node (members.ts).
 */
import { encodeAddendum, encodeKnowledge, type CurrentKnowledge } from './knowledge.ts';
import { VersionVector } from './version-vector.ts';

/** With up to so many members, the whole and a small commit share one page of the disk. It is always written. */
const WHOLE_MEMBERS_MAX = 16;

export interface KnowledgePiece {
  readonly knowledge: Uint8Array;
  /** see `BatchMeta` */
  readonly follows?: number;
}

export class KnowledgeLog {
  #last: CurrentKnowledge | null = null;
  #wholeBytes = 0;
  /** of the whole and its addenda */
  #storedBytes = 0;
  #number = 0;

  /** The store must get every piece, in this order. */
  next(current: CurrentKnowledge): KnowledgePiece {
    const last = this.#last;
    this.#last = current.members.length > WHOLE_MEMBERS_MAX ? current : null;
    if (this.#last === null) return { knowledge: encodeKnowledge(current) };
    this.#number += 1;
    const addendum = last && this.#addendumOf(current, last);
    const follows = this.#storedBytes;
    if (addendum !== null && follows + addendum.length <= 2 * this.#wholeBytes) {
      this.#storedBytes += addendum.length;
      return { knowledge: addendum, follows };
    }
    // An empty addendum gives the whole its number, so that a reader notices if the next one is missing.
    const numbered = encodeAddendum(this.#number, current.head, new VersionVector());
    const knowledge = Buffer.concat([encodeKnowledge(current), numbered]);
    this.#wholeBytes = knowledge.length;
    this.#storedBytes = knowledge.length;
    return { knowledge };
  }

  /** @returns null: something has changed that only the whole can say */
  #addendumOf(current: CurrentKnowledge, last: CurrentKnowledge): Uint8Array | null {
    const { head, needed, membersEdition, forgottenMs } = current;
    if (membersEdition !== last.membersEdition || forgottenMs !== last.forgottenMs) return null;
    return encodeAddendum(this.#number, head, needed.without(last.needed));
  }
}
