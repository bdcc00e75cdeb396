/**
 * Measures how fast new records reach one peer over HTTP, so that a thin line carries each record only once.
 *
 * An upload shows no progress, so a long upload looks like a lost one. Its size is therefore limited to what the line
 * has recently carried in a few seconds. While a slow upload is running, anti-entropy with the peer is postponed,
 * because a session would find the same records missing and send them again.
 */
import { MIN_LINK_CAPACITY_BYTES, UPLOAD_LIMITS } from './options.ts';

/** Follows the pushes and the requests for acknowledgements to one peer. Times are in ms on the monotonic clock. */
export class UploadMeter {
  /** The running uploads that are large enough to be measured, by exchange id. */
  readonly #uploads = new Map<number, { readonly bytes: number; readonly startedAt: number }>();
  #latestMeasurement = { bytesPerMs: 0, endedAt: -Infinity };
  /** When the current series of slow uploads began, and until when the series continues without a further upload. */
  readonly #slowSeries = { startedAt: -Infinity, continuesUntil: -Infinity };
  readonly #slowUploadIds = new Set<number>();

  /** Returns how many bytes of records the next upload may carry. */
  getMaxBytes(now: number): number {
    return Math.max(MIN_LINK_CAPACITY_BYTES, this.#getBytesPerMs(now) * UPLOAD_LIMITS.targetDurationMs);
  }

  /** Returns whether this exchange is a running upload that was expected to be slow. */
  isSlow(exchangeId: number): boolean {
    return this.#slowUploadIds.has(exchangeId);
  }

  /** Returns whether anti-entropy should wait. The wait is limited, because clients may keep the line busy for ever. */
  isLineBusy(now: number): boolean {
    return this.#isInSlowSeries(now) && now - this.#slowSeries.startedAt < UPLOAD_LIMITS.maxBusyMs;
  }

  onStart(exchangeId: number, bytes: number, now: number): void {
    if (bytes < UPLOAD_LIMITS.minMeasuredBytes) return;
    this.#uploads.set(exchangeId, { bytes, startedAt: now });
    if (bytes <= this.#getBytesPerMs(now) * UPLOAD_LIMITS.slowAfterMs) return;

    if (!this.#isInSlowSeries(now)) this.#slowSeries.startedAt = now;
    this.#slowUploadIds.add(exchangeId);
  }

  /** @param hasArrived False if the exchange has failed or was cancelled. The rate of the line is then unknown. */
  onEnd(exchangeId: number, hasArrived: boolean, now: number): void {
    const upload = this.#uploads.get(exchangeId);
    if (upload === undefined) return;

    this.#uploads.delete(exchangeId);
    this.#slowUploadIds.delete(exchangeId);

    const durationMs = Math.max(1, now - upload.startedAt);
    this.#latestMeasurement = { bytesPerMs: hasArrived ? upload.bytes / durationMs : 0, endedAt: now };
    if (hasArrived && durationMs > UPLOAD_LIMITS.slowAfterMs)
      this.#slowSeries.continuesUntil = now + UPLOAD_LIMITS.maxGapMs;
  }

  /** Stops waiting for the running uploads, because an outage has probably lost them. */
  onLungRecovered(): void {
    this.#slowUploadIds.clear();
  }

  #isInSlowSeries(now: number): boolean {
    return this.#slowUploadIds.size > 0 || now < this.#slowSeries.continuesUntil;
  }

  /** Returns 0 if there is no recent measurement. */
  #getBytesPerMs(now: number): number {
    const { bytesPerMs, endedAt } = this.#latestMeasurement;
    return now - endedAt < UPLOAD_LIMITS.measurementLifetimeMs ? bytesPerMs : 0;
  }
}
