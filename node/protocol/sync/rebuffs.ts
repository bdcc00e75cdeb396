/**
 * Stops a session from pushing a whole state to a member that has no room for it. Once the member has refused many
 * values of an author, it gets only that author's deletes and reserved keys. The next session tries again.
 *
 * Refusals count by author, so that a liar's unacceptable records do not hold back those of others.
 */
import type { NodeId } from '../ids.ts';
import type { SignedRecord } from '../state/record.ts';
import { isReserved } from '../state/reserved.ts';
import { REBUFFED_BYTES_MAX } from './knobs.ts';

export class Rebuffs {
  readonly #bytes = new Map<NodeId, number>();

  get isEmpty(): boolean {
    return this.#bytes.size === 0;
  }

  /** @param refused pushed records that the member did not take */
  note(refused: readonly SignedRecord[]): void {
    for (const { dot, bytes } of refused)
      this.#bytes.set(dot.author, (this.#bytes.get(dot.author) ?? 0) + bytes.length);
  }

  /** Whether the rest of the session leaves this record out. A stub is enough. */
  excludes(record: SignedRecord): boolean {
    return needsRoom(record) && (this.#bytes.get(record.dot.author) ?? 0) >= REBUFFED_BYTES_MAX;
  }
}

/** A full member still takes all other records. */
export function needsRoom({ key, value }: SignedRecord): boolean {
  return value !== null && !isReserved(key);
}
