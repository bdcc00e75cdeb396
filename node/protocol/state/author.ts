/** Makes the records that this node writes: dot and context. They are sealed at the end of the step (author-log.ts). */
import type { NodeId } from '../ids.ts';
import type { Stamp } from './clock.ts';
import { contextOf, type Replaced } from './merge.ts';
import { draftRecord, type Dot, type DraftRecord } from './record.ts';

export interface Fields {
  readonly key: string;
  readonly value: string | null;
  readonly stamp: Stamp;
}

export class Author {
  readonly #self: NodeId;

  constructor(self: NodeId) {
    this.#self = self;
  }

  /**
   * A write that replaces what lives of its key.
   *
   * @param live of the key
   * @param sequence the write's own
   * @throws CodecError when the fields are no legal record
   */
  write(fields: Fields, live: readonly Replaced[], sequence: number): DraftRecord {
    const self = this.#self;
    // A context that claims more of our own writes than there are is not believed.
    const context = contextOf(live)
      .map((dot) =>
        dot.author === self && dot.sequence >= sequence ? { author: self, sequence: sequence - 1 } : dot,
      )
      .filter((dot) => dot.sequence > 0);
    return this.rewrite(fields, context, sequence);
  }

  /** The same fact once more. */
  rewrite({ key, value, stamp }: Fields, context: readonly Dot[], sequence: number): DraftRecord {
    return draftRecord({ key, value, stamp, context, dot: { author: this.#self, sequence } });
  }
}
