/**
 * All options of this module: what may come in, and the pace of clocks, tombstones, expiries, the scrub and repairs.
 */

/** Delays and batch sizes of the background work, such as judging the clock and collecting tombstones. Times are ms. */
export interface UpkeepOptions {
  /** A peer's reported time counts for this long. Default 30000 ms. */
  readonly clockFreshMs: number;
  /**
   * If stamps are ahead of our clock and no peer confirms the clock, it is trusted after this long. Default 30000 ms:
   * running peers have reported their clocks by then, and a node that is alone takes writes within a minute.
   */
  readonly unprovenMs: number;
  /**
   * Delay between a clock correction and rewriting our own records. Default 5000 ms: a session takes under a second,
   * and its backoff up to four.
   */
  readonly restampAfterMs: number;
  /** Own records rewritten in one tick. Default 1000, a guess: about 100 ms, plus 2 µs per live record. */
  readonly restampMax: number;
  /**
   * A tombstone that every member has is collected when its stamp is older than this. Default 10000 ms: members do it
   * at about the same time.
   */
  readonly collectAfterMs: number;
  /**
   * Length of a collection round. In its first half, a node collects the tombstones that every member had by the middle
   * of the previous round. Default 4000 ms: every heartbeat and every long poll arrives within half of that.
   */
  readonly collectEveryMs: number;
  /**
   * In a large cluster nobody sees all roots. There a tombstone is collected when it is this old, provided that no
   * member has been down for `wholeMs`; else when it is older than the grace time. Default one hour, a guess.
   */
  readonly collectUnseenAfterMs: number;
  /** Default 60000 ms: a member that returns has caught up by then. */
  readonly wholeMs: number;
  /** Tombstones collected in one step. Default 500, about 20 ms. Lowering it makes a busy member fall behind. */
  readonly collectMax: number;
  /**
   * Pause after a step that collected `collectMax` tombstones. Default 5 ms, a guess. Raising it leaves more time for
   * requests, and lowers the rate of deletes that a node keeps up with.
   */
  readonly collectPauseMs: number;
  /**
   * The scrub reads large values at this rate. Default 256 KiB/s, a guess: 21 GiB a day. Raising it finds damage
   * sooner, and costs reads from disk on the node's thread. 0 turns the scrub off.
   */
  readonly scrubBytesPerSecond: number;
  /**
   * The most that it reads in one tick, plus the values of one key. Default 128 KiB, or 32 values: what the rate allows
   * between two ticks of a resting node. Raising it delays heartbeats on a slow disk.
   */
  readonly scrubTickBytesMax: number;
  /**
   * Pause between two passes of the scrub. Default 60000 ms, a guess. It must be far longer than a flush takes, or a
   * new value counts as damaged.
   */
  readonly scrubPauseMs: number;
}

export const UPKEEP_DEFAULTS: UpkeepOptions = {
  clockFreshMs: 30_000,
  unprovenMs: 30_000,
  restampAfterMs: 5_000,
  restampMax: 1_000,
  collectAfterMs: 10_000,
  collectEveryMs: 4_000,
  collectUnseenAfterMs: 3_600_000,
  wholeMs: 60_000,
  collectMax: 500,
  collectPauseMs: 5,
  scrubBytesPerSecond: 262_144,
  scrubTickBytesMax: 131_072,
  scrubPauseMs: 60_000,
};

// ── own-clock.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** The wall clock has jumped when it has moved this far against the monotonic one. A guess: NTP's steps are smaller. */
export const CLOCK_JUMP_MS = 5_000;
/**
 * Reports that arrive this soon after a jump may have waited in a socket while the machine slept. A guess. Raising it
 * lets a node whose clock was set wrong accept writes for longer.
 */
export const JUMP_BACKLOG_MS = 1_000;

// ── record-filter.ts ─────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The most authors that a node tracks. Default 16,384: four times the members that it remembers. An author takes some
 * 300 bytes.
 */
export const AUTHORS_MAX = 16_384;

// ── refusals.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** Records remembered, about 20 MB. Beyond it they are refused each time they come. */
export const REFUSED_MAX = 100_000;
/** Authors of such records, as far as they are remembered: a liar can invent any number. */
export const REFUSED_AUTHORS_MAX = 4_096;
/**
 * While tombstones wait, records that were refused for their stamp or key are requested again this often. A guess.
 * Raising it delays the collection. Lowering it makes a member with a wrong clock send its records more often.
 */
export const REFUSED_RETRY_MS = 60_000;

// ── sibling-limiter.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/** Longest wait, ms. Default 500: gossip takes some 20. Raising it makes a crowded key refuse siblings for longer. */
export const RESOLVE_WAIT_MAX_MS = 500;
/** The most crowded keys tracked at once. Others are noted when their next sibling comes. */
export const CROWDED_KEYS_MAX = 10_000;
/** Resolved in one tick: about 10 ms. */
export const RESOLVED_MAX = 100;

// ── repair.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Records asked for at once: 2 MiB at most. */
export const REPAIR_WANTED_MAX = 32;
/** Pause after every member was asked in vain. A guess: the members that have the records may be away for long. */
export const REPAIR_PAUSE_MS = 5_000;

// ── scrub.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/** A value counts as at least this many bytes, because the disk reads whole pages. */
export const SCRUB_VALUE_BYTES_MIN = 4_096;
/** A look at a key counts as this many bytes, so that a tick passes at most 1,024 keys with small values. */
export const SCRUB_KEY_BYTES = 128;

// ── expiries.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** Default 1000 ms: two ticks of a resting node. Raising it keeps the keys of a dead author for longer. */
export const EXPIRY_TURN_MS = 1_000;
/** Nobody waits for more turns, however many members a liar invents. A guess. */
export const EXPIRY_TURNS_MAX = 16;
/** Records expired in one tick: 25 ms, measured on a busy machine. Raising it delays heartbeats. */
export const EXPIRED_MAX = 200;
