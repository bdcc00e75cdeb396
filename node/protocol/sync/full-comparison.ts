/**
 * Decides when two members compare all their records, by a descent, although writes go on (ADR 11).
 *
 * Version vectors miss some differences, such as a deleted value that a backup has brought back. A session looks for
 * these once its delta moves nothing. Under steady writes, that moment never comes.
 */
import type { SyncOptions } from './options.ts';

type Pauses = Pick<SyncOptions, 'fullPauseMinMs' | 'fullPauseMaxMs'>;

/** Times are ms, monotonic. */
export class FullComparison {
  readonly #pauses: Pauses;
  #lastAt = -Infinity;
  #startedOverAt = -Infinity;
  #requestedAt = -Infinity;

  constructor(pauses: Pauses) {
    this.#pauses = pauses;
  }

  /** This node has finished one. The member's own do not count, because only the asker learns the result. */
  note(startedAt: number): void {
    this.#lastAt = startedAt;
  }

  /** The next one need not wait for the pause. One that is already running does not count. */
  request(now: number): void {
    this.#requestedAt = now;
  }

  /** @param unlikeSince when the roots began to differ */
  isRequested(unlikeSince: number): boolean {
    return this.#requestedAt >= Math.max(unlikeSince, this.#lastAt);
  }

  /** The member may have restarted with another state, so the pauses begin short again. */
  startOver(now: number): void {
    this.#startedOverAt = now;
  }

  /**
   * Each pause lasts as long as all earlier ones together, up to a maximum.
   *
   * @param unlikeSince when the roots began to differ
   * @param stretch multiplies the pauses in a large cluster
   */
  isDue(now: number, unlikeSince: number, stretch: number): boolean {
    const since = Math.max(unlikeSince, this.#lastAt);
    if (this.isRequested(unlikeSince)) return true;
    const { fullPauseMinMs, fullPauseMaxMs } = this.#pauses;
    const earlierMs = this.#lastAt - Math.max(unlikeSince, this.#startedOverAt);
    const pauseMs = Math.min(stretch * fullPauseMaxMs, Math.max(stretch * fullPauseMinMs, earlierMs));
    return now - since >= pauseMs;
  }
}
