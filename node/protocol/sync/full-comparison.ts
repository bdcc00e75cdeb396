/**
 * Schedules full comparisons with one peer (ADR 11). A full comparison checks all records of the two nodes by comparing
 * their Merkle tries (see descent.ts). If the roots of the tries are equal, the nodes have the same records.
 *
 * Two nodes usually synchronise more cheaply, by exchanging version vectors, which summarise the writes that each node
 * has seen. That exchange misses some differences, such as a deleted value that a restored backup has brought back. A
 * full comparison normally follows once the exchange transfers no more records. While clients keep writing, that moment
 * never comes, so comparisons also have to run on a schedule.
 */
import { RARE_COMPARISON_PAUSE_FACTOR, type SyncOptions } from './options.ts';

type PauseOptions = Pick<SyncOptions, 'minFullComparisonPauseMs' | 'maxFullComparisonPauseMs'>;

/** Decides when the next full comparison with one peer is due. All times are milliseconds on the monotonic clock. */
export class FullComparisonSchedule {
  readonly #options: PauseOptions;
  readonly #staggerFraction: number;
  /** When the last finished comparison started. */
  #lastComparisonAt = -Infinity;
  /** When the peer last became reachable, or -Infinity if the Merkle roots have been equal since then. */
  #reconnectedAt = -Infinity;
  #requestedAt = -Infinity;

  /** @param staggerFraction A number in [0, 1) that spreads the comparisons with different peers over time. */
  constructor(options: PauseOptions, staggerFraction: number) {
    this.#staggerFraction = staggerFraction;
    this.#options = options;
  }

  /**
   * Records that this node has finished a comparison. Comparisons that the peer starts do not count, because only the
   * requester learns the result.
   */
  onFinished(startedAt: number): void {
    this.#lastComparisonAt = startedAt;
  }

  /** Makes a comparison due at once. A comparison that is already running does not satisfy the request. */
  request(now: number): void {
    this.#requestedAt = now;
  }

  /**
   * Whether a request is still open. A request is void if the roots have been equal since then, or if a later
   * comparison has finished.
   *
   * @param rootsDifferSince When the roots of the two nodes began to differ.
   */
  isRequested(rootsDifferSince: number): boolean {
    return this.#requestedAt >= Math.max(rootsDifferSince, this.#lastComparisonAt);
  }

  /** Starts again with short pauses, because a peer that was unreachable may have restarted with another state. */
  onPeerReconnected(now: number): void {
    this.#reconnectedAt = now;
  }

  /** Ends the short pauses. After equal roots, a difference that version vectors do not show is unlikely. */
  onEqualRoots(): void {
    this.#reconnectedAt = -Infinity;
  }

  /**
   * Whether a comparison has been requested, or the pause since the last comparison is over.
   *
   * After a peer has reconnected, the pauses start short. Each pause equals the time since the reconnection, so the
   * pauses double. This phase ends when they reach `maxFullComparisonPauseMs`, or when the roots are equal. Afterwards,
   * the pauses are much longer for most peers.
   *
   * @param isComparedFrequently Limits this peer's pauses to `maxFullComparisonPauseMs`. The caller sets it at least
   *   for the next member in the order of ids. These pairs form a ring, so any difference in the cluster shows in one
   *   of them.
   */
  isDue(now: number, rootsDifferSince: number, isComparedFrequently: boolean): boolean {
    if (this.isRequested(rootsDifferSince)) return true;

    const pauseStartedAt = Math.max(rootsDifferSince, this.#lastComparisonAt);
    const pauseMs = this.#computePauseMs(pauseStartedAt, rootsDifferSince, isComparedFrequently);
    return now - pauseStartedAt >= pauseMs;
  }

  #computePauseMs(pauseStartedAt: number, rootsDifferSince: number, isComparedFrequently: boolean): number {
    const { minFullComparisonPauseMs, maxFullComparisonPauseMs } = this.#options;

    const timeSinceReconnectMs = pauseStartedAt - this.#reconnectedAt;
    if (timeSinceReconnectMs < maxFullComparisonPauseMs)
      return Math.max(minFullComparisonPauseMs, timeSinceReconnectMs);

    if (isComparedFrequently) {
      const isFirstComparison = this.#lastComparisonAt < rootsDifferSince;
      return isFirstComparison ? minFullComparisonPauseMs : maxFullComparisonPauseMs;
    }

    return maxFullComparisonPauseMs * RARE_COMPARISON_PAUSE_FACTOR * (1 + this.#staggerFraction);
  }
}
