/**
 * Decides when two members compare all their records, by a descent, although writes go on (ADR 11).
 *
 * Version vectors miss some differences, such as a deleted value that a backup has brought back. A session looks for
 * these once its delta moves nothing. Under steady writes, that moment never comes.
 */
import { RARE_TIMES, type SyncOptions } from './options.ts';

type Pauses = Pick<SyncOptions, 'fullPauseMinMs' | 'fullPauseMaxMs'>;

/** Times are ms, monotonic. */
export class FullComparison {
  readonly #pauses: Pauses;
  readonly #share: number;
  #lastAt = -Infinity;
  /** when the member last came back; -Infinity: the roots have been equal since */
  #startedOverAt = -Infinity;
  #requestedAt = -Infinity;

  /** @param share in [0, 1); spreads the comparisons of different pairs over time */
  constructor(pauses: Pauses, share: number) {
    this.#share = share;
    this.#pauses = pauses;
  }

  /** This node has finished one. The member's own do not count, because only the asker learns the result. */
  onFinished(startedAt: number): void {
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

  /** Both sides had the same records. A difference that no version vector shows is unlikely from now on. */
  onEqualRoots(): void {
    this.#startedOverAt = -Infinity;
  }

  /**
   * After a member came back, each pause lasts as long as all earlier ones together, up to `fullPauseMaxMs`. From then
   * on, and after equal roots, the member is compared rarely, unless `isFrequent`. That holds at least for each node's
   * successor. The successors form a ring, so a difference anywhere shows between some node and its successor.
   *
   * @param unlikeSince when the roots began to differ
   */
  isDue(now: number, unlikeSince: number, isFrequent: boolean): boolean {
    if (this.isRequested(unlikeSince)) return true;
    const { fullPauseMinMs, fullPauseMaxMs } = this.#pauses;
    const since = Math.max(unlikeSince, this.#lastAt);
    const earlierMs = since - this.#startedOverAt;
    let pauseMs = fullPauseMaxMs * RARE_TIMES * (1 + this.#share);
    if (earlierMs < fullPauseMaxMs) pauseMs = Math.max(fullPauseMinMs, earlierMs);
    else if (isFrequent) pauseMs = this.#lastAt < unlikeSince ? fullPauseMinMs : fullPauseMaxMs;
    return now - since >= pauseMs;
  }
}
