/**
 * The options and tuning constants of this folder, which contains the node's housekeeping. Each heading below names the
 * file that uses and explains the values under it. "An estimate" marks a value that was not derived from a measurement.
 *
 * A tick is one run of the node's periodic checks. An anti-entropy session compares the states of two nodes, and
 * repairs the difference.
 */

/**
 * The delays and batch sizes of the background work:
 *
 * - Checking the clock (own-clock.ts).
 * - Garbage-collecting tombstones, which are the records of deletes (tombstones.ts).
 * - Scanning the store for damage, which is called the scrub (scrub.ts).
 */
export interface UpkeepOptions {
  /** How long a peer's report of its clock remains valid. Default 30000 ms. */
  readonly maxClockReportAgeMs: number;
  /**
   * If stored records have timestamps in the future, the local clock may be wrong, and the node waits for a peer to
   * confirm it. Without a confirmation, it trusts the clock after this long. Default 30000 ms. Running peers have
   * reported their clocks by then, and a node that is alone accepts writes within a minute.
   */
  readonly trustUnconfirmedClockAfterMs: number;
  /**
   * How long the node waits after a clock correction before it rewrites its own records that have future timestamps.
   * Default 5000 ms, which leaves time for one anti-entropy session: up to four seconds until it starts, and less than
   * one second to run.
   */
  readonly timestampRewriteDelayMs: number;
  /**
   * How many of its own records the node rewrites in one tick. Default 1000, an estimate. This takes about 100 ms, plus
   * 2 µs for each record in the store.
   */
  readonly maxTimestampRewritesPerTick: number;
  /**
   * A tombstone that every member has is collected once its timestamp is this old. Default 10000 ms, so that all
   * members collect the tombstone at about the same time.
   */
  readonly collectAfterMs: number;
  /**
   * Tombstones are collected in rounds of this length. In the first half of a round, a node collects the tombstones
   * that every member had by the middle of the previous round. Default 4000 ms, because members report their state at
   * least every 2000 ms.
   */
  readonly collectEveryMs: number;
  /**
   * The age at which a tombstone is collected in a large cluster, where no node knows the state of all members. Default
   * one hour, an estimate. It applies only if all members have been online for `minAllOnlineMs`. Otherwise a tombstone
   * is kept for the grace period (`graceMs`), which is how long the cluster waits for an offline member.
   */
  readonly largeClusterCollectAfterMs: number;
  /**
   * How long all members of a large cluster must have been online before `largeClusterCollectAfterMs` applies. Default
   * 60000 ms, by which time a returning member has caught up.
   */
  readonly minAllOnlineMs: number;
  /**
   * How many tombstones are collected in one batch. Default 500, which takes about 20 ms. Lowering it makes a busy node
   * fall behind.
   */
  readonly collectBatchSize: number;
  /**
   * The pause after a full batch of tombstones. Default 5 ms, an estimate. Raising it leaves more time for requests,
   * but lowers the rate of deletes that a node can sustain.
   */
  readonly collectPauseMs: number;
  /**
   * The rate at which the scrub reads large values. Default 256 KiB/s (21 GiB per day), an estimate. Raising it finds
   * damage sooner, but causes more disk reads on the node's main thread. 0 turns the scrub off.
   */
  readonly scrubBytesPerSecond: number;
  /**
   * How much the scrub reads in one tick. It always finishes the current key, so it may read slightly more. Default 128
   * KiB, which is what the rate allows between two ticks of an idle node. Raising it delays heartbeats on a slow disk.
   */
  readonly maxScrubBytesPerTick: number;
  /**
   * The pause between two passes of the scrub. Default 60000 ms, an estimate. The pause must be far longer than a flush
   * to disk, or a value that has not been flushed yet counts as damaged.
   */
  readonly scrubPauseMs: number;
}

export const UPKEEP_DEFAULTS: UpkeepOptions = {
  maxClockReportAgeMs: 30_000,
  trustUnconfirmedClockAfterMs: 30_000,
  timestampRewriteDelayMs: 5_000,
  maxTimestampRewritesPerTick: 1_000,
  collectAfterMs: 10_000,
  collectEveryMs: 4_000,
  largeClusterCollectAfterMs: 3_600_000,
  minAllOnlineMs: 60_000,
  collectBatchSize: 500,
  collectPauseMs: 5,
  scrubBytesPerSecond: 262_144,
  maxScrubBytesPerTick: 131_072,
  scrubPauseMs: 60_000,
};

// ── own-clock.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The wall clock counts as having jumped if it has moved this far relative to the monotonic clock. An estimate. The
 * adjustments that NTP makes are smaller.
 */
export const CLOCK_JUMP_THRESHOLD_MS = 5_000;
/**
 * A clock report that arrives this soon after a jump may be outdated, because it may have waited in a socket while the
 * machine was asleep. An estimate. Raising it lets a node whose clock was set incorrectly accept writes for longer.
 */
export const STALE_CLOCK_REPORT_WINDOW_MS = 1_000;

// ── record-filter.ts ─────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How many authors of records a node tracks. The value is four times the number of members that a node remembers. Each
 * author takes about 300 bytes.
 */
export const MAX_TRACKED_AUTHORS = 16_384;

// ── refusals.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How many refused records are remembered, which takes about 20 MB. Further records are requested and refused again in
 * every anti-entropy session.
 */
export const MAX_REFUSED_RECORDS = 100_000;
/** How many authors of refused records are remembered. A malicious member can invent any number of authors. */
export const MAX_REFUSED_AUTHORS = 4_096;
/**
 * While tombstones are waiting to be collected, records that were refused for their timestamp or key are requested
 * again at this interval. An estimate. Raising it delays the collection. Lowering it makes a member with a wrong clock
 * send its records more often.
 */
export const REFUSAL_RETRY_INTERVAL_MS = 60_000;

// ── sibling-limiter.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The longest random delay before a node resolves a key that has too many concurrent records. The delay keeps the nodes
 * from all doing so at once, because gossip spreads the first resolution in about 20 ms. Raising it makes the key
 * refuse further concurrent records for longer.
 */
export const MAX_RESOLUTION_DELAY_MS = 500;
/**
 * How many keys with too many concurrent records are tracked at once. A key that does not fit is tracked when its next
 * concurrent record arrives.
 */
export const MAX_PENDING_RESOLUTIONS = 10_000;
/** How many conflicts are resolved in one tick. This takes about 10 ms. */
export const MAX_RESOLUTIONS_PER_TICK = 100;

// ── repair.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** How many records one request fetches from another member to repair this node's store. They take at most 2 MiB. */
export const REPAIR_BATCH_SIZE = 32;
/**
 * The pause after no member could supply the records. An estimate. The members that have the records may be offline for
 * a long time.
 */
export const REPAIR_PAUSE_MS = 5_000;

// ── scrub.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/** A value counts as at least this many bytes, because the disk reads whole pages. */
export const MIN_SCRUB_VALUE_COST_BYTES = 4_096;
/** Visiting a key counts as reading this many bytes, so that one tick visits at most 1,024 keys with small values. */
export const SCRUB_KEY_COST_BYTES = 128;

// ── expiries.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * If an author does not remove its expired values, the other members take turns to do so. This is the length of one
 * turn, which is two ticks of an idle node. Raising it keeps the expired values of an offline author for longer.
 */
export const EXPIRY_TURN_MS = 1_000;
/**
 * A node leaves another author's value alone for this long after the value has arrived, even if it is overdue. An
 * author whose clock is behind has then compared clocks, and has corrected the expiry time. An estimate.
 */
export const EXPIRY_CORRECTION_WAIT_MS = 3_000;
/**
 * An expiry time is not corrected if the author's clock was at most this far behind, because a correction changes the
 * value's version. No other member expires a value sooner than one turn after its time.
 */
export const MAX_UNCORRECTED_LAG_MS = 1_000;
/** The most turns that a node waits. The limit matters if a malicious member invents many members. An estimate. */
export const MAX_EXPIRY_TURNS = 16;
/** How many values are expired in one tick. This took 25 ms on a busy machine. Raising it delays heartbeats. */
export const MAX_EXPIRIES_PER_TICK = 200;
