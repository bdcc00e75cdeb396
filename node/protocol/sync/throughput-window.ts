/**
 * Measures how fast large records arrive in an anti-entropy session, in which a node fetches the records that it lacks
 * from a peer. `DonorSelector`, which chooses that peer, uses the result. Only a few large records arrive per second,
 * so their progress is measured in bytes rather than in records. Only recent records count, so that a fast start does
 * not hide a later stall.
 */
import type { Dot, SignedRecord } from '../state/record.ts';
import { VersionVector } from '../state/version-vector.ts';
import { THROUGHPUT_WINDOW_MS, LARGE_RECORD_BYTES } from './options.ts';

interface Arrival {
  readonly arrivedAt: number;
  /** A dot identifies a write by its author and its sequence number. A `VersionVector` is a set of dots. */
  readonly dot: Dot;
  readonly sizeBytes: number;
}

/** A sliding window over the bytes that one session has received. Times are milliseconds on the monotonic clock. */
export class ThroughputWindow {
  readonly #initialVector: VersionVector;
  /** Each dot counts only once, because a malicious peer can sign any number of records with the same dot. */
  readonly #countedDots = new VersionVector();
  #recentArrivals: Arrival[] = [];

  /** @param initialVector The dots that this node had seen when the session began. Their records do not count. */
  constructor(initialVector: VersionVector) {
    this.#initialVector = initialVector;
  }

  /** Adds records that have been verified and were new to this node. */
  add(records: readonly SignedRecord[], now: number): void {
    this.#recentArrivals = this.#recentArrivals.filter(
      ({ arrivedAt }) => now - arrivedAt <= THROUGHPUT_WINDOW_MS,
    );

    for (const { dot, bytes } of records) {
      if (bytes.length < LARGE_RECORD_BYTES) continue;
      if (this.#initialVector.has(dot) || this.#countedDots.has(dot)) continue;

      this.#countedDots.add(dot);
      this.#recentArrivals.push({ arrivedAt: now, dot, sizeBytes: bytes.length });
    }
  }

  /** Computes the rate over the last `THROUGHPUT_WINDOW_MS`. A record counts only if its dot is in `relevantDots`. */
  computeBytesPerMs(relevantDots: VersionVector, now: number): number {
    let totalBytes = 0;
    for (const { arrivedAt, dot, sizeBytes } of this.#recentArrivals) {
      if (now - arrivedAt <= THROUGHPUT_WINDOW_MS && relevantDots.has(dot)) totalBytes += sizeBytes;
    }
    return totalBytes / THROUGHPUT_WINDOW_MS;
  }
}
