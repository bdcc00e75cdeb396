/**
 * Tracks what a store lost, and whether the node has recovered it.
 *
 * Equal roots prove nothing: two nodes with the same damage have equal roots. The store may still know the version
 * vector from before the loss, and how many records are missing. Then the loss is repaired in one of two ways:
 *
 *   - The missing records come back, or records that replace them, from any member.
 *   - Members that lost nothing have the same records and have seen what is still missing, so it was replaced.
 */
import { ByteReader, CodecError } from '../codec.ts';
import { nodeIdOf, PUBLIC_KEY_BYTES } from '../ids.ts';
import { LOSS_LOOKUPS_MAX } from './options.ts';
import type { Dot, SignedRecord } from './record.ts';
import type { Replica } from './replica.ts';
import { VersionVector } from './version-vector.ts';

export interface LossFacts {
  /** the version vector from before the loss; null when it is lost too */
  readonly seen: VersionVector | null;
  /** the dots of the sound records when the loss was found */
  readonly sound: VersionVector;
  /** how many records are missing; null: unknown */
  readonly records: number | null;
  /** dots that could be read from damaged records: hints only */
  readonly dots: readonly Dot[];
}

type State = Pick<Replica, 'live' | 'recordsOf' | 'vector'>;

/** What a damaged store lost, and the test for whether it has come back. */
export class Loss {
  readonly #facts: LossFacts;
  readonly #hints = new VersionVector();

  constructor(facts: LossFacts) {
    this.#facts = facts;
    for (const dot of facts.dots) if (facts.seen?.has(dot)) this.#hints.add(dot);
  }

  /** The version vector from before the loss; null when it is lost. */
  get seen(): VersionVector | null {
    return this.#facts.seen;
  }

  /** Whether enough records, or replacements for them, came back to match the number lost, including all known dots. */
  isMadeGoodIn(replica: State): boolean {
    const { seen, records } = this.#facts;
    if (seen === null || records === null) return false;
    const back = this.#back(seen, replica, (record) => this.#lostUnder(record, seen, replica));
    return back.count >= records && this.#hints.isWithin(back);
  }

  /**
   * The dots that are still missing here, and that this member cannot vouch for.
   *
   * @param member version vector of a member that lost nothing and has the same records; null when it sent none
   */
  unseenBy(replica: State, member: VersionVector | null): VersionVector {
    const { seen, sound } = this.#facts;
    if (seen === null) return new VersionVector();
    const back = this.#back(seen, replica, ({ context }) => context);
    const open = seen.without(sound).without(back).without(replica.vector);
    return member === null ? open : open.without(member);
  }

  /** Dots of the loss that came back, or that new records replace. @param replacedBy which of a context count */
  #back(
    seen: VersionVector,
    replica: State,
    replacedBy: (record: SignedRecord) => readonly Dot[],
  ): VersionVector {
    const { sound } = this.#facts;
    const fresh = replica.vector.without(sound);
    const unknown = fresh.without(seen);
    const back = fresh.without(unknown);
    let lookups = 0;
    for (const dot of unknown.dots(null)) {
      if ((lookups += 1) > LOSS_LOOKUPS_MAX) break;
      for (const replaced of replica.recordsOf(dot, 'stub').flatMap(replacedBy))
        if (seen.has(replaced) && !sound.has(replaced)) back.add(replaced);
    }
    return back;
  }

  /**
   * One dot for each lost record that this one replaces. A context also names records that were replaced before the
   * loss, and those must not count. Without a hint, it counts once, and only if its key has kept nothing.
   */
  #lostUnder({ key, context }: SignedRecord, seen: VersionVector, replica: State): readonly Dot[] {
    const hinted = context.filter((dot) => this.#hints.has(dot));
    if (hinted.length > 0 || context.length === 0) return hinted;
    const isAllMissing = context.every((dot) => seen.has(dot) && !replica.vector.has(dot));
    return isAllMissing && replica.live(key, 'stub').length === 1 ? context.slice(0, 1) : [];
  }
}

/** Reads the dot of a damaged record. A hint only. @returns null when none can be read */
export function dotHint(bytes: Uint8Array): Dot | null {
  try {
    const reader = new ByteReader(bytes);
    reader.bytes(2);
    return { author: nodeIdOf(reader.bytes(PUBLIC_KEY_BYTES)), sequence: reader.u64() };
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}
