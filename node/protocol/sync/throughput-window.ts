/**
 * Measures how fast a session brings large records. Few of them arrive per second, so `DonorSelector` judges progress
 * by their bytes. Only recent ones count, so that a fast start does not excuse a later stall.
 */
import type { Dot, SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { THROUGHPUT_WINDOW_MS, LARGE_RECORD_BYTES } from './options.ts';

/** A sliding window over the bytes that one session received. */
export class ThroughputWindow {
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
    this.#recent = this.#recent.filter(({ at }) => now - at <= THROUGHPUT_WINDOW_MS);
    for (const { dot, bytes } of records) {
      if (bytes.length < LARGE_RECORD_BYTES || this.#had.has(dot) || this.#counted.has(dot)) continue;
      this.#counted.add(dot);
      this.#recent.push({ at: now, dot, bytes: bytes.length });
    }
  }

  /**
   * The rate over the last `THROUGHPUT_WINDOW_MS`.
   *
   * @param seen only records with these dots count
   */
  bytesPerMs(seen: VersionVector, now: number): number {
    let sum = 0;
    for (const { at, dot, bytes } of this.#recent)
      if (now - at <= THROUGHPUT_WINDOW_MS && seen.has(dot)) sum += bytes;
    return sum / THROUGHPUT_WINDOW_MS;
  }
}
