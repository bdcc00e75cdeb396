/**
 * Lets gossiped records share commits. They are on their author's disk already, and usually nobody waits for this
 * node's copy. A commit for each message would take up to a fifth of a cluster's processor time (ADR 80).
 *
 * The wait counts from the start of the last commit, so a quiet node commits at once.
 */
import type { Clock } from '../ports.ts';

export interface DeferralOptions {
  /**
   * Time between two commits that nobody waits for. Default 100 ms, a guess: two batches of a busy author. It must stay
   * below `journalQuietMs`. A node that crashes has to fetch the gossip of this time again.
   */
  readonly intervalMs: number;
  /**
   * A group of this size does not wait (`CommitGroup.bytes`). Default 192 KiB, some 200 small records. Such a group
   * still fits into the journal. Raising it delays the write or the read that ends the wait.
   */
  readonly bytesMax: number;
}

export const DEFERRAL_DEFAULTS: DeferralOptions = { intervalMs: 100, bytesMax: 196_608 };

export class Deferral {
  readonly #clock: Clock;
  readonly #options: DeferralOptions;
  /** when the next commit is due, ms monotonic */
  #dueAt = -Infinity;
  #resume: (() => void) | null = null;

  constructor(clock: Clock, options: DeferralOptions) {
    this.#clock = clock;
    this.#options = options;
  }

  /** Whether the next commit should start now. */
  get isDue(): boolean {
    return this.#clock.monotonicMs() >= this.#dueAt;
  }

  /** A commit starts, and the next group is empty. */
  restart(): void {
    this.#dueAt = this.#clock.monotonicMs() + this.#options.intervalMs;
  }

  /** The next group has grown to this size. */
  grow(bytes: number): void {
    if (bytes >= this.#options.bytesMax) this.end();
  }

  /** Makes the next commit due now. */
  end(): void {
    this.#dueAt = -Infinity;
    this.#resume?.();
  }

  /** Resolves when the next commit is due. One call at a time. */
  async wait(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#clock.after(Math.max(0, this.#dueAt - this.#clock.monotonicMs()), resolve);
    this.#resume = resolve;
    await promise;
    this.#resume = null;
    cancel();
  }
}
