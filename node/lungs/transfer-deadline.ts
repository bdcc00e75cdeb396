/**
 * Limits the duration of a transfer without preventing progress on a slow line. Both of the node's transports use it.
 *
 * A transfer has a base time, which covers a round trip and the peer's work. Each byte adds the time that it would take
 * at a minimum rate. A transfer therefore times out only if it is slower than that rate, or if the peer falls silent.
 *
 * @see curl's options `--speed-limit` and `--speed-time`
 */
import type { Clock } from '../ports.ts';
import { scaleDurationMs, type HealthMultiplierSource } from './overload.ts';

/** This is 4 KiB/s, which lets two transfers share a line of 64 kbit/s. */
const MIN_BYTES_PER_MS = 4.096;
/** The longest silence, unless the base time is longer. TCP needs several seconds to recover from repeated losses. */
const MAX_SILENCE_MS = 10_000;

export interface TransferDeadlineDependencies {
  readonly clock: Clock;
  /** Returns the factor by which this node lengthens its timeouts while it is overloaded. The default is always 1. */
  readonly getHealthMultiplier?: HealthMultiplierSource;
  /**
   * Returns the monotonic time of the peer's latest sign of life. The kernel hides the progress of an upload, so this
   * time stands in for it until the first bytes arrive. With -Infinity, only the transfer's own bytes count.
   */
  readonly getPeerSeenAtMs: () => number;
  readonly onExpired: () => void;
}

export class TransferDeadline {
  readonly #dependencies: TransferDeadlineDependencies;
  #baseMs = 0;
  #startedAtMs = 0;
  #byteCount = 0;
  /** When bytes last arrived, or null if none have arrived since `restart`. */
  #lastReceivedAtMs: number | null = null;
  #cancelTimer = (): void => undefined;

  /** Creates a deadline that is not running yet. */
  constructor(dependencies: TransferDeadlineDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Starts the next step of the transfer, which gets its own time.
   *
   * @param sentByteCount The number of bytes that this node sends in the step.
   */
  restart(baseMs: number, sentByteCount = 0): void {
    this.#baseMs = baseMs;
    this.#startedAtMs = this.#dependencies.clock.getMonotonicMs();
    this.#byteCount = sentByteCount;
    this.#lastReceivedAtMs = null;
    this.#scheduleCheck(baseMs);
  }

  addReceivedBytes(byteCount: number): void {
    this.#byteCount += byteCount;
    this.#lastReceivedAtMs = this.#dependencies.clock.getMonotonicMs();
  }

  cancel(): void {
    this.#cancelTimer();
  }

  #scheduleCheck(delayMs: number): void {
    const { clock, onExpired } = this.#dependencies;
    this.#cancelTimer();
    this.#cancelTimer = clock.setTimer(delayMs, () => {
      const remainingMs = this.#computeExpiryMs() - clock.getMonotonicMs();
      // The health multiplier may fall again, so the next check is at most one base time away.
      if (remainingMs > 0) this.#scheduleCheck(Math.min(remainingMs, this.#baseMs));
      else onExpired();
    });
  }

  #computeExpiryMs(): number {
    const { getHealthMultiplier = () => 1, getPeerSeenAtMs } = this.#dependencies;
    const baseMs = scaleDurationMs(this.#baseMs, getHealthMultiplier());
    const tooSlowAtMs = this.#startedAtMs + baseMs + this.#byteCount / MIN_BYTES_PER_MS;

    const silentSinceMs = this.#lastReceivedAtMs ?? Math.max(this.#startedAtMs, getPeerSeenAtMs());
    return Math.min(tooSlowAtMs, silentSinceMs + Math.max(baseMs, MAX_SILENCE_MS));
  }
}
