/**
 * Creates the records that this node writes, for the replica (replica.ts). Each record gets a dot (its author and
 * sequence number) and a context (the dots of the records that it replaces). A new record is an unsigned draft, which
 * log/author-log.ts signs later.
 */
import type { NodeId } from '../ids.ts';
import { compactAuthorRanges, computeContext, type ReplacedRecord } from './context.ts';
import { MAX_OWN_RANGES } from './options.ts';
import { createDraftRecord, type DotRange, type DraftRecord, type LatticeRecord } from './record.ts';
import type { VersionVector } from './version-vector.ts';

export type RecordContent = Omit<LatticeRecord, 'dot' | 'context'>;

export class Author {
  readonly #self: NodeId;
  readonly #seenDots: Pick<VersionVector, 'hasAll'>;
  readonly #hasAllOwnWrites: () => boolean;

  /**
   * @param seenDots The dots of all records that this node has ever merged.
   * @param hasAllOwnWrites Returns true once it is certain that this node has every write of its own that any member
   *   has. A node may lack some of its own writes, for example after it was restored from a backup.
   */
  constructor(self: NodeId, seenDots: Pick<VersionVector, 'hasAll'>, hasAllOwnWrites = (): boolean => false) {
    this.#self = self;
    this.#seenDots = seenDots;
    this.#hasAllOwnWrites = hasAllOwnWrites;
  }

  /**
   * Computes the context of a write that replaces the given records. A context stores its dots as ranges of sequence
   * numbers.
   *
   * If this node's own dots take too many ranges, the oldest ranges are joined. For example, 1-5 and 20-25 become 1-25.
   * The write would then also replace this node's write number 10, even if the node has lost it. The limit is therefore
   * high (`unconfirmed`) until the node is sure to have all its own writes, and low (`confirmed`) from then on.
   *
   * @param replacedRecords The known records of the key. The list must include all of the key's current records.
   */
  computeWriteContext(replacedRecords: readonly ReplacedRecord[]): readonly DotRange[] {
    // Two ranges can be joined safely if this node has seen every write between them.
    const context = computeContext(replacedRecords, (author, from, to) =>
      this.#seenDots.hasAll(author, from, to),
    );
    // A context within the lower limit satisfies both limits.
    if (context.length <= MAX_OWN_RANGES.confirmed) return context;

    const maxOwnRanges = this.#hasAllOwnWrites() ? MAX_OWN_RANGES.confirmed : MAX_OWN_RANGES.unconfirmed;
    return compactAuthorRanges(context, this.#self, maxOwnRanges);
  }

  /**
   * Creates an unsigned record of this node with the given sequence number.
   *
   * @throws CodecError if the fields do not form a valid record.
   */
  createDraft(content: RecordContent, proposedContext: readonly DotRange[], sequence: number): DraftRecord {
    const { key, value, expiresAt, stamp } = content;
    const self = this.#self;

    // A range holds the sequence numbers above `range.after`, up to and including `range.sequence`. Of this node's own
    // writes, the record can replace only the earlier ones. Ranges that go further are cut short, and are dropped if
    // nothing remains of them.
    const cappedRanges = proposedContext.map((range) => {
      const includesFutureWrites = range.author === self && range.sequence >= sequence;
      return includesFutureWrites ? { ...range, sequence: sequence - 1 } : range;
    });
    const context = cappedRanges.filter((range) => range.sequence > (range.after ?? 0));

    return createDraftRecord({ key, value, expiresAt, stamp, context, dot: { author: self, sequence } });
  }
}
