/** All options of this module: how long gossip must work before the mode returns to P2P. */

/** The hysteresis of failback, which keeps a flapping P2P lung from changing the mode each time. */
export interface ModeOptions {
  /**
   * How long gossip must reach somebody before the mode returns to P2P, in ms. Default 300, a bit more than one
   * heartbeat. A guess.
   */
  readonly returnAfterMs: number;
  /**
   * Longest such wait for a flapping lung, in ms. Default 5000: HTTP carries the data meanwhile, so waiting loses
   * nothing.
   */
  readonly returnMaxMs: number;
  /** Losing P2P after it has worked for this long does not count as a flap, in ms. Default 5000. */
  readonly steadyMs: number;
}

export const MODE_DEFAULTS: ModeOptions = { returnAfterMs: 300, returnMaxMs: 5_000, steadyMs: 5_000 };
