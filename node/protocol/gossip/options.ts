/**
 * The options of the gossip module (gossip.ts): how fast new records are sent to other members, and how many records
 * may wait in queues.
 *
 * The comments use these terms:
 * - Gossip sends records to all members over P2P. A push sends them over HTTP to one member that gossip does not reach.
 * - Anti-entropy compares the states of two nodes and repairs the difference. It delivers whatever is dropped here.
 * - An announcement passes on, by gossip, records that this node got from anti-entropy or from a push.
 * - An acknowledgement is a member's signed statement that records are on its disk. A write may wait for several.
 */

/** The limits and delays for sending new records and their acknowledgements. */
export interface GossipOptions {
  /**
   * The maximum number of members to which a new record is pushed. The default is 16. Raising it costs the writing node
   * one message for each additional member.
   */
  readonly pushFanoutMax: number;
  /**
   * Received records are announced only if they number at most this many. The default of 100 fits into one message.
   * Other members fetch larger differences by anti-entropy.
   */
  readonly announceMax: number;
  /**
   * How long a member collects the acknowledgements of other members before it forwards them. The default is 5 ms. Each
   * hop adds this delay to a write that waits for acknowledgements. Lowering it causes more messages.
   */
  readonly relayGatherMs: number;
  /**
   * How long a write in a large cluster waits for forwarded acknowledgements before this node requests them directly.
   * The default of 1000 ms is an estimate. It is ten times as long as a majority takes among 1,000 simulated nodes.
   */
  readonly relayPatienceMs: number;
}

export const GOSSIP_DEFAULTS: GossipOptions = {
  pushFanoutMax: 16,
  announceMax: 100,
  relayGatherMs: 5,
  relayPatienceMs: 1_000,
};

/**
 * After a record has arrived by gossip or by a push, the node expects further records to arrive like that for this
 * long. The value is an estimate, and equals two HTTP long polls.
 */
export const FED_MS = 2_000;

// ── send-pause.ts, gossip-batcher.ts ─────────────────────────────────────────────────────────────────────────────────

/**
 * Determines the pause between two messages with new records. The pause grows with the number of records that all
 * members have written within a recent time window. That window is 100 ms for gossip, and one second for pushes.
 */
export interface GapOptions {
  /**
   * Up to this many records in the window cause no pause. Raising it slows down a single busy writer, because all nodes
   * then process each write separately.
   */
  readonly calmRecords: number;
  /** Each further record in the window lengthens the pause by this much. */
  readonly recordGapMs: number;
  /**
   * The minimum pause for each point by which the local health multiplier (local-health.ts) exceeds 1. Raising it
   * delays records after a garbage collection pause.
   */
  readonly busyGapMs: number;
  /** The upper limit of the pause. Raising it saves processor time, but delays writes. */
  readonly gapMsMax: number;
}

export interface RumorsOptions extends GapOptions {
  /**
   * The pause after a full batch. The default of 1 ms means the next turn of the event loop. With 20 ms, values of
   * 60 KB accumulated in the queue, and anti-entropy sent them a second time.
   */
  readonly fullGapMs: number;
  /** The maximum size of the records in one batch. The default is 256 KiB. */
  readonly batchBytesMax: number;
  /** The maximum number of queued records. Beyond it, the oldest records are dropped. The default is 20000. */
  readonly waitingMax: number;
  /**
   * The maximum size of the queued records. The default is 8 MiB. The limit is needed because a busy machine accepts
   * writes of 60 KB faster than it can gossip them.
   */
  readonly waitingBytesMax: number;
}

export const RUMORS_DEFAULTS: RumorsOptions = {
  // There is no pause up to about 100 writes per second.
  calmRecords: 11,
  // The pause is about 20 ms at 250 writes per second.
  recordGapMs: 1.5,
  // The pause is twice as long as the delay of this node's timers.
  busyGapMs: 400,
  // This is half of the latency that 99 % of gossiped records must meet.
  gapMsMax: 50,
  fullGapMs: 1,
  batchBytesMax: 262_144,
  waitingMax: 20_000,
  waitingBytesMax: 8_388_608,
};

/**
 * The window in which the write rate is measured for gossip. It is long enough to distinguish 100 writes per second
 * from 150, and short enough to react to a burst.
 */
export const RECENT_MS = 100;

// ── pushes.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface PushesOptions extends GapOptions {
  /** The maximum size of the records in one push. The default of 512 KiB is half of the limit for one message. */
  readonly batchBytesMax: number;
  /** The maximum number of queued records for each member. The default is 5000. */
  readonly waitingMax: number;
  /** The maximum size of the queued records for each member. The default is 4 MiB. */
  readonly waitingBytesMax: number;
}

const PUSH_QUEUE_DEFAULTS: PushesOptions = {
  batchBytesMax: 524_288,
  // This value is an estimate.
  calmRecords: 30,
  recordGapMs: 15,
  // This value is an estimate.
  busyGapMs: 1_000,
  gapMsMax: 200,
  waitingMax: 5_000,
  waitingBytesMax: 4_194_304,
};

/** The window in which the write rate is measured for pushes. */
export const PUSH_RATE_WINDOW_MS = 1_000;

// ── announcements.ts ─────────────────────────────────────────────────────────────────────────────────────────────────

export interface AnnouncementsOptions {
  /** The maximum number of queued records. Further records are left to anti-entropy. The default is 1000. */
  readonly waitingMax: number;
  /** The maximum size of the queued records. The default is 1 MiB. */
  readonly waitingBytesMax: number;
  /**
   * The upper limit of the random delay before an announcement. The mean delay is half as long. The default is 60 ms.
   * Gossip takes only a few ms, so one or two out of twenty members send the announcement.
   */
  readonly spreadMs: number;
}

export const ANNOUNCEMENTS_DEFAULTS: AnnouncementsOptions = {
  waitingMax: 1_000,
  waitingBytesMax: 1_048_576,
  spreadMs: 60,
};

// ── gossip.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** The options of the gossip module's three queues of records. */
export interface QueuesOptions {
  readonly rumors: RumorsOptions;
  readonly pushes: PushesOptions;
  readonly announcements: AnnouncementsOptions;
}

export const QUEUES_DEFAULTS: QueuesOptions = {
  rumors: RUMORS_DEFAULTS,
  pushes: PUSH_QUEUE_DEFAULTS,
  announcements: ANNOUNCEMENTS_DEFAULTS,
};

// ── ack-requests.ts ──────────────────────────────────────────────────────────────────────────────────────────────────

export interface AckRequestsOptions {
  /** The maximum size of the records in one request. The default of 512 KiB is half of the limit for one message. */
  readonly batchBytesMax: number;
  /**
   * The maximum number of queued records for each member. The default is 20000. For further writes, the member gets no
   * request, and those writes may time out.
   */
  readonly waitingMax: number;
  /**
   * Whenever this many bytes have been queued for a member, the records of finished writes are removed from its queues.
   * The default is 4 MiB, as for pushes. A member that does not respond costs this much memory.
   */
  readonly sweepBytes: number;
  /** The pause after the first failed request. It doubles with each further failure. The default is 100 ms. */
  readonly pauseMs: number;
  /** The limit of that doubling. The default is 2000 ms. */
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
 * How long this node waits for a member to acknowledge a gossiped write, before it sends the member a direct request.
 * The value is an estimate. On a fully loaded machine, the worst 99th percentile of a write's latency was 114 ms.
 * Raising it delays the writes whose gossip was lost.
 */
export const ACK_PATIENCE_MS = 400;

// ── relays.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The maximum number of batches whose return path is remembered. The value is an estimate, given that each author has
 * one or two batches in flight.
 */
export const RETURN_PATHS_MAX = 1_024;
