/** Makes the records that this node writes: dot and context. They are sealed at the end of the step (author-log.ts). */
import type { NodeId } from '../ids.ts';
import { contextOf, type Replaced } from './merge.ts';
import { draftRecord, type Dot, type DraftRecord, type LatticeRecord } from './record.ts';

export type Fields = Omit<LatticeRecord, 'dot' | 'context'>;

export class Author {
  readonly #self: NodeId;

  constructor(self: NodeId) {
    this.#self = self;
  }

  /**
   * A write that replaces the live records of its key.
   *
   * @param live the key's live records
   * @param sequence of this write
   * @throws CodecError when the fields are no legal record
   */
  write(fields: Fields, live: readonly Replaced[], sequence: number): DraftRecord {
    return this.rewrite(fields, contextOf(live), sequence);
  }

  /** Drafts a record with the given context, to write an existing fact again. */
  rewrite({ key, value, expiresAt, stamp }: Fields, claimed: readonly Dot[], sequence: number): DraftRecord {
    const self = this.#self;
    // A context that claims more of our own writes than there are is capped.
    const context = claimed
      .map((dot) =>
        dot.author === self && dot.sequence >= sequence ? { author: self, sequence: sequence - 1 } : dot,
      )
      .filter((dot) => dot.sequence > 0);
    return draftRecord({ key, value, expiresAt, stamp, context, dot: { author: self, sequence } });
  }
}
