/**
 * The large records that one session brought lately. They come too few a second to show progress by their number, so
 * `Shares` looks at their bytes. Only recent ones count: a fast start earns a member no time to stall in later.
 */
import type { Dot, SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { HAUL_MS, LARGE_RECORD_BYTES } from './options.ts';

export class Haul {
  readonly #had: VersionVector;
  /** A member can sign any number of records with one dot, so each dot counts once. */
  readonly #counted = new VersionVector();
  #recent: { readonly at: number; readonly dot: Dot; readonly bytes: number }[] = [];

  /** @param had what we had seen when the session began */
  constructor(had: VersionVector) {
    this.#had = had;
  }

  /**
   * @param records verified, and new here
   * @param now ms, monotonic
   */
  add(records: readonly SignedRecord[], now: number): void {
    this.#recent = this.#recent.filter(({ at }) => now - at <= HAUL_MS);
    for (const { dot, bytes } of records) {
      if (bytes.length < LARGE_RECORD_BYTES || this.#had.has(dot) || this.#counted.has(dot)) continue;
      this.#counted.add(dot);
      this.#recent.push({ at: now, dot, bytes: bytes.length });
    }
  }

  /**
   * The rate over the last `HAUL_MS`.
   *
   * @param seen only records with these dots count
   */
  bytesPerMs(seen: VersionVector, now: number): number {
    let sum = 0;
    for (const { at, dot, bytes } of this.#recent) if (now - at <= HAUL_MS && seen.has(dot)) sum += bytes;
    return sum / HAUL_MS;
  }
}
