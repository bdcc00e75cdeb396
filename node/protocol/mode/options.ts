/**
 * Defines the delays of failback, which is the return from the HTTP transport to the P2P transport after P2P has
 * recovered. The delays keep an unstable P2P transport from switching the node back and forth. mode.ts applies them.
 */

export interface ModeOptions {
  /**
   * How long P2P must reach a member without interruption before the node returns to P2P. The default of 300 ms is an
   * estimate, and is a little longer than the interval between two heartbeats.
   */
  readonly failbackDelayMs: number;
  /**
   * The upper limit of the failback delay. The delay doubles each time P2P fails within `stableAfterMs` of a failback.
   * Waiting loses no data, because HTTP carries the data in the meantime. The default is 5000 ms.
   */
  readonly maxFailbackDelayMs: number;
  /** If P2P fails after it was in use for this long, the failback delay is reset. The default is 5000 ms. */
  readonly stableAfterMs: number;
}

export const MODE_DEFAULTS: ModeOptions = {
  failbackDelayMs: 300,
  maxFailbackDelayMs: 5_000,
  stableAfterMs: 5_000,
};
