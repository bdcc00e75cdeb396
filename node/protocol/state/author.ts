/** Makes the records that this node writes: dot and context. They are sealed at the end of the step (author-log.ts). */
import type { NodeId } from '../ids.ts';
import { compact, contextOf, type Replaced } from './context.ts';
import { OWN_RANGES_MAX } from './options.ts';
import { draftRecord, type DotRange, type DraftRecord, type LatticeRecord } from './record.ts';
import type { VersionVector } from './version-vector.ts';

export type Fields = Omit<LatticeRecord, 'dot' | 'context'>;

/** Gives this node's writes their dots and contexts. */
export class Author {
  readonly #self: NodeId;
  readonly #seen: Pick<VersionVector, 'hasAll'>;
  readonly #knowsOwnPast: () => boolean;

  /** @param seen every dot that this node has merged */
  constructor(self: NodeId, seen: Pick<VersionVector, 'hasAll'>, knowsOwnPast = (): boolean => false) {
    this.#self = self;
    this.#seen = seen;
    this.#knowsOwnPast = knowsOwnPast;
  }

  /** The context of a write that replaces all that this node knows of its key. @param known with all live ones */
  contextOf(known: readonly Replaced[]): readonly DotRange[] {
    const context = contextOf(known, (author, from, to) => this.#seen.hasAll(author, from, to));
    const { confirmed, unconfirmed } = OWN_RANGES_MAX;
    if (context.length <= confirmed) return context;
    return compact(context, this.#self, this.#knowsOwnPast() ? confirmed : unconfirmed);
  }

  /** @throws CodecError when the fields are no legal record */
  write(
    { key, value, expiresAt, stamp }: Fields,
    claimed: readonly DotRange[],
    sequence: number,
  ): DraftRecord {
    const self = this.#self;
    // A context that claims more of our own writes than there are is capped.
    const context = claimed
      .map((one) =>
        one.author === self && one.sequence >= sequence ? { ...one, sequence: sequence - 1 } : one,
      )
      .filter((one) => one.sequence > (one.after ?? 0));
    return draftRecord({ key, value, expiresAt, stamp, context, dot: { author: self, sequence } });
  }
}
