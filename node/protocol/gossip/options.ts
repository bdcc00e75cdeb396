/** All options of this module: how far and how fast fresh records are carried, and how many may wait. */

/** Limits and delays for spreading fresh records and their acknowledgements. Times are ms. */
export interface GossipOptions {
  /**
   * The most members that get a fresh record pushed over HTTP because gossip misses them. Default 16; raising it costs
   * the writer one message per member.
   */
  readonly pushFanoutMax: number;
  /**
   * Records learnt in a session are announced by gossip up to this many. Default 100, one message; beyond, others
   * reconcile for themselves.
   */
  readonly announceMax: number;
  /**
   * How long a member gathers acknowledgements of others before it passes them on. Default 5 ms. Each hop adds this to
   * a write with `w=`; lowering it costs messages.
   */
  readonly relayGatherMs: number;
  /**
   * How long a write in a large cluster waits for relayed acknowledgements before it asks members directly. Default
   * 1000 ms, a guess: ten times what a majority takes among 1,000 simulated nodes.
   */
  readonly relayPatienceMs: number;
}

export const GOSSIP_DEFAULTS: GossipOptions = {
  pushFanoutMax: 16,
  announceMax: 100,
  relayGatherMs: 5,
  relayPatienceMs: 1_000,
};

/** How long after a gossiped or pushed record a node expects more to arrive that way, ms. A guess: two held polls. */
export const FED_MS = 2_000;

// ── gap.ts, rumors.ts ────────────────────────────────────────────────────────────────────────────────────────────────

/** Each sender counts the records of all members in its own window: 100 ms for rumors, a second for pushes. */
export interface GapOptions {
  /** Up to this many records cause no gap. Raising it slows a lone writer: all nodes then process each write. */
  readonly calmRecords: number;
  /** Each further record lengthens the gap by this many ms. */
  readonly recordGapMs: number;
  /** The least gap per point of the health multiplier above 1, ms. Raising it delays records after a GC pause. */
  readonly busyGapMs: number;
  /** Longest gap, ms. Raising it saves processor time, and delays writes. */
  readonly gapMsMax: number;
}

export interface RumorsOptions extends GapOptions {
  /**
   * Gap after a full batch, in ms. Default 1, the next turn. With 20, values of 60 KB queued up here, and sessions sent
   * them a second time.
   */
  readonly fullGapMs: number;
  /** Bytes of records in one batch; default 256 KiB. */
  readonly batchBytesMax: number;
  /** The most waiting records; beyond that, the oldest are left to anti-entropy. Default 20000. */
  readonly waitingMax: number;
  /** Their bytes at most; default 8 MiB. Writes of 60 KB outrun a busy machine's gossip. */
  readonly waitingBytesMax: number;
}

export const RUMORS_DEFAULTS: RumorsOptions = {
  calmRecords: 11, // 100 writes a second
  recordGapMs: 1.5, // 20 ms at 250 writes a second
  busyGapMs: 400, // twice the delay of the timers
  gapMsMax: 50, // half of the budget for gossip's p99
  fullGapMs: 1,
  batchBytesMax: 262_144,
  waitingMax: 20_000,
  waitingBytesMax: 8_388_608,
};
/** Long enough to tell 100 writes a second from 150, and short enough to follow a burst. */
export const RECENT_MS = 100;

// ── pushes.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface PushesOptions extends GapOptions {
  /** Bytes of records in one push; default 512 KiB, half of what a lung carries in one message. */
  readonly batchBytesMax: number;
  /** Records waiting per member; default 5000. */
  readonly waitingMax: number;
  /** Their bytes at most; default 4 MiB. */
  readonly waitingBytesMax: number;
}

const PUSHES_DEFAULTS: PushesOptions = {
  batchBytesMax: 524_288,
  calmRecords: 30, // a guess
  recordGapMs: 15,
  busyGapMs: 1_000, // a guess
  gapMsMax: 200,
  waitingMax: 5_000,
  waitingBytesMax: 4_194_304,
};

// ── announcements.ts ─────────────────────────────────────────────────────────────────────────────────────────────────

export interface AnnouncementsOptions {
  /**
   * The most waiting records, and their bytes; beyond that, others reconcile for themselves. Default 1000, and 1 MiB.
   */
  readonly waitingMax: number;
  readonly waitingBytesMax: number;
  /**
   * Longest wait in ms, the mean is half of it. Default 60: gossip takes a few ms, so of twenty members one or two
   * announce.
   */
  readonly spreadMs: number;
}

export const ANNOUNCEMENTS_DEFAULTS: AnnouncementsOptions = {
  waitingMax: 1_000,
  waitingBytesMax: 1_048_576,
  spreadMs: 60,
};

// ── gossip.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface QueuesOptions {
  readonly rumors: RumorsOptions;
  readonly pushes: PushesOptions;
  readonly announcements: AnnouncementsOptions;
}

export const QUEUES_DEFAULTS: QueuesOptions = {
  rumors: RUMORS_DEFAULTS,
  pushes: PUSHES_DEFAULTS,
  announcements: ANNOUNCEMENTS_DEFAULTS,
};

// ── ack-requests.ts ──────────────────────────────────────────────────────────────────────────────────────────────────

export interface AckRequestsOptions {
  /** Bytes of records in one question; default 512 KiB, half of what a lung carries in one message. */
  readonly batchBytesMax: number;
  /** Records waiting per member. Default 20000. Beyond that the member is not asked, and the write may time out. */
  readonly waitingMax: number;
  /**
   * Each time that this many bytes were queued for a member, its records of ended writes are dropped. Default 4 MiB, as
   * for pushes. A member that does not answer costs this much memory.
   */
  readonly sweepBytes: number;
  /** Pause after a failed question, in ms. Default 100, doubling to `pauseMaxMs`, default 2000. */
  readonly pauseMs: number;
  readonly pauseMaxMs: number;
}

export const ACK_REQUESTS_DEFAULTS: AckRequestsOptions = {
  batchBytesMax: 524_288,
  waitingMax: 20_000,
  sweepBytes: 4_194_304,
  pauseMs: 100,
  pauseMaxMs: 2_000,
};

// ── acks.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How long a member that gossip reaches has to acknowledge before it is asked directly, in ms. A guess: the worst p99
 * of a write on a machine in full use was 114. Raising it delays writes whose gossip was lost.
 */
export const ACK_PATIENCE_MS = 400;

// ── relays.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Batches whose return path is remembered. A guess: an author has one or two under way. */
export const RETURN_PATHS_MAX = 1_024;
