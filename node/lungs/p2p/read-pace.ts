/**
 * Limits the rate of yamux frames and new streams on one connection. libp2p handles them before the node sees a
 * message, so the shares of ADR 43 do not count them.
 *
 * Each frame and stream uses up some time. When the peer is too far ahead, the socket is not read until that time has
 * passed. Nothing is dropped or closed, because an honest backlog after a freeze looks like a flood.
 */
import type { Clock } from '../../ports.ts';
import type { SecuredConnection } from './types.ts';

/** 20,000 frames a second. A guess: a commit causes only a few frames. Lowering it gives a flood more of the thread. */
export const FRAME_MS = 0.05;
/** 500 streams a second. A guess: each exchange takes one, while gossip, beats and acknowledgements reuse theirs. */
export const STREAM_MS = 2;
/** How far a peer may get ahead, as in ADR 43. */
const BURST_MS = 2_000;

export class ReadPace {
  readonly #connection: SecuredConnection;
  readonly #clock: Clock;
  /** monotonic ms up to which the peer has used its time */
  #usedUntil = -Infinity;
  #isPaused = false;
  #cancelResume: (() => void) | null = null;

  constructor(connection: SecuredConnection, clock: Clock) {
    this.#connection = connection;
    this.#clock = clock;
    connection.addEventListener('close', () => this.#cancelResume?.());
  }

  charge(ms: number): void {
    const now = this.#clock.monotonicMs();
    this.#usedUntil = Math.max(this.#usedUntil, now) + ms;
    if (this.#isPaused || this.#usedUntil <= now + BURST_MS) return;
    this.#isPaused = true;
    // The current chunk is handled first. libp2p would deliver its rest inside `resume`, and lose a pause made there.
    queueMicrotask(() => this.#pause());
  }

  #pause(): void {
    if (!this.#attempt('pause')) return;
    const pauseMs = Math.max(0, this.#usedUntil - BURST_MS - this.#clock.monotonicMs());
    this.#cancelResume = this.#clock.after(Math.ceil(pauseMs), () => {
      this.#isPaused = false;
      this.#attempt('resume');
    });
  }

  /** @returns false when any layer of the connection is closing; libp2p then throws */
  #attempt(action: 'pause' | 'resume'): boolean {
    try {
      this.#connection[action]();
      return true;
    } catch {
      return false;
    }
  }
}
