/**
 * The live records that are kept as objects, because unpacking one takes as long as merging one. These are the
 * records of the last key, and of keys in conflict. All lists are greatest first.
 */
import { isShared, unshared } from '../received-record.ts';
import type { SignedRecord } from '../record.ts';

/** Keys in conflict that are cached: 20 MB if a liar makes as many as it can. */
const CONFLICTS_KEPT = 512;
/** Larger records are cached only for the last key. */
const CACHED_BYTES_MAX = 2_048;

/** Unpacked records of the last key, and of up to 512 keys in conflict. */
export class LiveCache {
  /** each merge looks at all siblings; oldest first */
  readonly #conflicts = new Map<string, readonly SignedRecord[]>();
  /** a write asks for its key several times */
  #last: { readonly key: string; readonly live: readonly SignedRecord[] } | null = null;

  /** The records of the last key, whichever that is. */
  get last(): readonly SignedRecord[] {
    return this.#last?.live ?? [];
  }

  /** Null unless this is the last key. */
  ofLast(key: string): readonly SignedRecord[] | null {
    return this.#last?.key === key ? this.#last.live : null;
  }

  ofConflict(key: string): readonly SignedRecord[] | null {
    return this.#conflicts.get(key) ?? null;
  }

  /** Makes this the last key. @returns the cached list, which may hold copies */
  keep(key: string, live: readonly SignedRecord[]): readonly SignedRecord[] {
    // A received record that ends a conflict passes through a pair, which is not worth a copy.
    const isConflict = live.length > 2 || (live.length === 2 && !live.some(isShared));
    const isCached = isConflict && live.every(isSmall);
    const kept = isCached && live.some(isShared) ? live.map(unshared) : live;
    this.#last = { key, live: kept };
    if (isCached) this.#keepConflict(key, kept);
    return kept;
  }

  /** @param live the key's records after the change; null: unknown */
  changed(key: string, live: readonly SignedRecord[] | null): void {
    this.#last = null;
    this.#conflicts.delete(key);
    if (live !== null) this.keep(key, live);
  }

  #keepConflict(key: string, live: readonly SignedRecord[]): void {
    this.#conflicts.set(key, live);
    if (this.#conflicts.size <= CONFLICTS_KEPT) return;
    const [oldest = key] = this.#conflicts.keys();
    this.#conflicts.delete(oldest);
  }
}

function isSmall({ bytes }: SignedRecord): boolean {
  return bytes.length <= CACHED_BYTES_MAX;
}
