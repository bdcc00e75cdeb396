/** How the state is kept in order: stamps, tombstones. */

export interface UpkeepKnobs {
  /** A peer's word on the time counts for this long. Default 30000 ms. */
  readonly clockFreshMs: number;
  /**
   * Stamps may be ahead of a clock that no peer confirms for this long before the clock is believed. Default 30000 ms:
   * peers that are there have told the time by then, and a node that is alone takes writes within a minute.
   */
  readonly unprovenMs: number;
  /**
   * From a clock that came back to own records written anew. Default 5000 ms: a session takes a fraction of one, its
   * back-off four.
   */
  readonly restampAfterMs: number;
  /** Own records written anew in one tick. Default 1000, a guess: about 100 ms. */
  readonly restampMax: number;
  /**
   * A tombstone that every member has is collected when its stamp is older. Default 10000 ms: members do it at about
   * the same time.
   */
  readonly collectAfterMs: number;
  /**
   * Tombstones are collected in the first half of such a round, those that every member had in the middle of the round
   * before. Default 4000 ms: within half of it every heartbeat and every poll that is held has come.
   */
  readonly collectEveryMs: number;
  /**
   * In a large lattice nobody sees all roots. There a tombstone is collected when it is this old, provided that no
   * member has been down for `wholeMs`; else when it is older than the grace time. Default one hour, a guess.
   */
  readonly collectUnseenAfterMs: number;
  /** Default 60000 ms: a member that returns has caught up by then. */
  readonly wholeMs: number;
  /** Tombstones collected in one tick. Default 500, about 10 ms. */
  readonly collectMax: number;
}

export const UPKEEP_DEFAULTS: UpkeepKnobs = {
  clockFreshMs: 30_000,
  unprovenMs: 30_000,
  restampAfterMs: 5_000,
  restampMax: 1_000,
  collectAfterMs: 10_000,
  collectEveryMs: 4_000,
  collectUnseenAfterMs: 3_600_000,
  wholeMs: 60_000,
  collectMax: 500,
};
