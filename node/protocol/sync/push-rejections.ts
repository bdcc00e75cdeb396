/**
 * Stops a session from pushing a whole state to a member that has no room for it. Once the member has refused many
 * values of one kind, it gets no more of that kind. The next session tries again.
 *
 * Each author's new keys are a kind, and so are its large overwrites. So a liar's unacceptable records do not hold back
 * those of others, and new keys do not hold back overwrites, which often fit.
 */
import { unsealedBytes, type FormerRecord } from '../state/former-record.ts';
import type { SignedRecord } from '../state/record.ts';
import { isReserved } from '../state/reserved.ts';
import { REJECTED_BYTES_MAX, SMALL_OVERWRITE_BYTES } from './options.ts';

/** Counts the bytes that a member refused in one session, by kind of record. */
export class PushRejections {
  /** by kind */
  readonly #bytes = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#bytes.size === 0;
  }

  /** @param refused pushed records that the member did not take */
  record(refused: readonly SignedRecord[]): void {
    for (const record of refused.filter(needsSpace))
      this.#bytes.set(kindOf(record), this.#bytesLike(record) + record.bytes.length);
  }

  /** Whether the rest of the session leaves this record out. A stub is enough. */
  excludes(record: SignedRecord): boolean {
    return !this.isEmpty && needsSpace(record) && this.#bytesLike(record) >= REJECTED_BYTES_MAX;
  }

  #bytesLike(record: SignedRecord): number {
    return this.#bytes.get(kindOf(record)) ?? 0;
  }
}

/** Deletes, reserved keys and small overwrites are always pushed: they may make room. */
export function needsSpace(record: FormerRecord): boolean {
  const { key, value, context } = record;
  const isSmallOverwrite = context.length > 0 && unsealedBytes(record) <= SMALL_OVERWRITE_BYTES;
  return value !== null && !isReserved(key) && !isSmallOverwrite;
}

function kindOf({ dot, context }: SignedRecord): string {
  return context.length === 0 ? dot.author : `${dot.author} again`;
}
