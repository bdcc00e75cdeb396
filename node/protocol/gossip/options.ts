/**
 * The options of the gossip module (gossip.ts): how fast new records are sent to other members, and how many records
 * may wait in queues.
 *
 * The comments use these terms:
 * - Gossip sends records to all members over P2P. A push sends them over HTTP to one member that gossip does not reach.
 * - Anti-entropy compares the states of two nodes and repairs the difference. It delivers whatever is dropped here.
 * - An announcement passes on, by gossip, records that this node got from anti-entropy or from a push.
 * - An acknowledgement is a member's signed statement that records are on its disk. A write may wait for several.
 * - A receipt is a member's unsigned statement that a gossiped batch has arrived.
 * - A hedge is a direct copy of gossiped records, for a member whose acknowledgement or receipt is overdue.
 */

/** The limits and delays for sending new records and their acknowledgements. */
export interface GossipOptions {
  /**
   * The maximum number of members to which a new record is pushed. The default is 16. Raising it costs the writing node
   * one message for each additional member.
   */
  readonly maxPushFanout: number;
  /**
   * Received records are announced only if they number at most this many. The default of 100 fits into one message.
   * Other members fetch larger differences by anti-entropy.
   */
  readonly maxAnnouncedRecords: number;
  /**
   * How long a member collects the acknowledgements of other members before it forwards them. The default is 5 ms. Each
   * hop adds this delay to a write that waits for acknowledgements. Lowering it causes more messages.
   */
  readonly relayBatchingMs: number;
  /**
   * How long a write in a large cluster waits for forwarded acknowledgements before this node requests them directly.
   * The default is 1000 ms. Among 1,000 simulated nodes, a majority acknowledges in about a tenth of that time.
   */
  readonly relayedAckWaitMs: number;
  /**
   * The minimum time between two batches that request receipts. The default is 50 ms. A failure of P2P may delay a
   * write without `w=` by this long, in addition to the delay of a hedge. Lowering it costs more small messages.
   */
  readonly receiptIntervalMs: number;
  /**
   * While a busy cluster pauses between batches, at most one in this many batches requests receipts. The default is 5.
   * A receipt for every batch would double the number of messages. A saturated cluster requests no receipts.
   */
  readonly batchesPerReceipt: number;
  readonly hedges: HedgeOptions;
}

export interface HedgeOptions {
  /**
   * A response is overdue only if it exceeds the member's mean latency by at least this much. The default of 20 ms
   * tolerates a short pause for garbage collection. Lowering it wastes more of the budget.
   */
  readonly minMarginMs: number;
  /**
   * Until a member's latency has been measured, a response is overdue after the link's round-trip time plus this
   * margin. The default of 100 ms is an estimate that covers two flushes to disk.
   */
  readonly initialMarginMs: number;
  /**
   * The maximum number of unconfirmed batches that are remembered for each member. Older batches are never hedged. The
   * default of 64 holds at most 16 MiB, which all members share.
   */
  readonly maxUnconfirmedBatches: number;
  /**
   * The number of records in the first hedge while the cluster is quiet. The default of 4 covers 30 writes per second
   * at a round trip of 100 ms. Raising it wastes more copies if a member is merely slow.
   */
  readonly quietFirstHedgeSize: number;
  /**
   * Each direct response multiplies the number of records that a member may get by this factor. The default of 8 is an
   * estimate. Raising it wastes more copies if HTTP overtakes gossip by chance.
   */
  readonly growthFactor: number;
  readonly budget: HedgeBudgetOptions;
}

/** How many records may be hedged unnecessarily to one member. */
export interface HedgeBudgetOptions {
  /** The period over which records are counted. The default is 20000 ms. Hedging resumes at most twice as late. */
  readonly windowMs: number;
  /** The share of the gossiped records. With the default of 0.005, a node with four peers wastes at most 2 %. */
  readonly maxWastedFraction: number;
  /** This many records are allowed in addition, so that a node with few writes can hedge. The default is 10. */
  readonly minRecords: number;
}

export const GOSSIP_DEFAULTS: GossipOptions = {
  maxPushFanout: 16,
  maxAnnouncedRecords: 100,
  relayBatchingMs: 5,
  relayedAckWaitMs: 1_000,
  receiptIntervalMs: 50,
  batchesPerReceipt: 5,
  hedges: {
    minMarginMs: 20,
    initialMarginMs: 100,
    maxUnconfirmedBatches: 64,
    quietFirstHedgeSize: 4,
    growthFactor: 8,
    budget: { windowMs: 20_000, maxWastedFraction: 0.005, minRecords: 10 },
  },
};

/**
 * After a record has arrived by gossip or by a push, the node assumes for this long that this route still works. The
 * value is an estimate.
 */
export const RECENT_DELIVERY_WINDOW_MS = 2_000;

// ── send-pause.ts, gossip-batcher.ts ─────────────────────────────────────────────────────────────────────────────────

/**
 * Determines the pause between two messages with new records. The pause grows with the number of records that all
 * members have written within a recent time window. That window is 100 ms for gossip, and one second for pushes.
 */
export interface SendPauseOptions {
  /**
   * Up to this many records in the window cause no pause. Raising it slows down a single busy writer, because all nodes
   * then process each write separately.
   */
  readonly maxRecordsWithoutPause: number;
  /** Each further record in the window lengthens the pause by this much. */
  readonly pausePerRecordMs: number;
  /**
   * The minimum pause per point of overload. A node has one point for every 200 ms by which its timers fire late, up to
   * 8 points (local-health.ts). A high value delays records after every pause for garbage collection.
   */
  readonly pausePerOverloadPointMs: number;
  /** The upper limit of the pause. Raising it saves processor time, but delays writes. */
  readonly maxPauseMs: number;
}

export interface GossipBatcherOptions extends SendPauseOptions {
  /**
   * The pause after a full batch. The default of 1 ms only yields to the event loop. A pause of 20 ms proved too long:
   * large values piled up in the queue, and anti-entropy sent them a second time.
   */
  readonly pauseAfterFullBatchMs: number;
  /** The maximum size of the records in one batch. The default is 256 KiB. */
  readonly maxBatchBytes: number;
  /** The maximum number of queued records. Beyond it, the oldest records are dropped. The default is 20000. */
  readonly maxQueuedRecords: number;
  /**
   * The maximum size of the queued records. The default is 8 MiB. The limit is needed because a busy machine accepts
   * writes of 60 KB faster than it can gossip them.
   */
  readonly maxQueuedBytes: number;
}

export const GOSSIP_BATCHER_DEFAULTS: GossipBatcherOptions = {
  // There is no pause up to about 100 writes per second.
  maxRecordsWithoutPause: 11,
  // The pause is about 20 ms at 250 writes per second.
  pausePerRecordMs: 1.5,
  // The pause is twice the delay of this node's timers, up to `maxPauseMs`.
  pausePerOverloadPointMs: 400,
  // 99 % of gossiped records must arrive within 100 ms, and the pause may take half of that time.
  maxPauseMs: 50,
  pauseAfterFullBatchMs: 1,
  maxBatchBytes: 262_144,
  maxQueuedRecords: 20_000,
  maxQueuedBytes: 8_388_608,
};

/**
 * The window in which the write rate is measured for gossip. It is long enough to distinguish 100 writes per second
 * from 150, and short enough to react to a burst.
 */
export const GOSSIP_RATE_WINDOW_MS = 100;

/**
 * A cluster counts as saturated if this many pauses between batches have reached their upper limit within the window.
 * A single bulk write causes at most four such pauses, because it leaves the measured rate after two windows of
 * `GOSSIP_RATE_WINDOW_MS`.
 */
export const SATURATION = { minMaxPauses: 5, windowMs: 2_000 };

// ── pushes.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface PushQueueOptions extends SendPauseOptions {
  /** The maximum size of the records in one push. The default of 512 KiB is half of the limit for one message. */
  readonly maxBatchBytes: number;
  /** The maximum number of queued records for each member. The default is 5000. */
  readonly maxQueuedRecords: number;
  /** The maximum size of the queued records for each member. The default is 4 MiB. */
  readonly maxQueuedBytes: number;
}

const PUSH_QUEUE_DEFAULTS: PushQueueOptions = {
  maxBatchBytes: 524_288,
  // As for gossip, there is no pause up to about 100 writes per second. Only the responses pace the pushes then.
  maxRecordsWithoutPause: 110,
  // The pause is about 50 ms at 200 writes per second, and reaches its limit at 500.
  pausePerRecordMs: 0.5,
  // This value is an estimate.
  pausePerOverloadPointMs: 1_000,
  maxPauseMs: 200,
  maxQueuedRecords: 5_000,
  maxQueuedBytes: 4_194_304,
};

/** The window in which the write rate is measured for pushes. */
export const PUSH_RATE_WINDOW_MS = 1_000;

// ── announcements.ts ─────────────────────────────────────────────────────────────────────────────────────────────────

export interface AnnouncementQueueOptions {
  /** The maximum number of queued records. Further records are left to anti-entropy. The default is 1000. */
  readonly maxQueuedRecords: number;
  /** The maximum size of the queued records. The default is 1 MiB. */
  readonly maxQueuedBytes: number;
  /**
   * The upper limit of the random delay before an announcement. The default is 60 ms. The delay avoids duplicates,
   * because a member skips the records that another member announces first. Typically, only one or two out of twenty
   * members send an announcement.
   */
  readonly maxDelayMs: number;
}

export const ANNOUNCEMENT_QUEUE_DEFAULTS: AnnouncementQueueOptions = {
  maxQueuedRecords: 1_000,
  maxQueuedBytes: 1_048_576,
  maxDelayMs: 60,
};

// ── gossip.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** The options of the gossip module's three queues of records. */
export interface GossipQueueOptions {
  readonly gossipBatches: GossipBatcherOptions;
  readonly pushes: PushQueueOptions;
  readonly announcements: AnnouncementQueueOptions;
}

export const GOSSIP_QUEUE_DEFAULTS: GossipQueueOptions = {
  gossipBatches: GOSSIP_BATCHER_DEFAULTS,
  pushes: PUSH_QUEUE_DEFAULTS,
  announcements: ANNOUNCEMENT_QUEUE_DEFAULTS,
};

// ── ack-requests.ts ──────────────────────────────────────────────────────────────────────────────────────────────────

export interface AckRequestOptions {
  /** The maximum size of the records in one request. The default of 512 KiB is half of the limit for one message. */
  readonly maxBatchBytes: number;
  /**
   * The maximum number of queued records for each member. The default is 20000. For further writes, the member gets no
   * request, and those writes may time out.
   */
  readonly maxQueuedRecords: number;
  /**
   * Each time this many bytes have been queued for a member, the node removes the queued records whose writes no longer
   * wait. This bounds the memory that an unresponsive member costs. The default is 4 MiB.
   */
  readonly cleanupAfterBytes: number;
  /** The pause after the first failed request. It doubles with each further failure. The default is 100 ms. */
  readonly minRetryDelayMs: number;
  /** The limit of that doubling. The default is 2000 ms. */
  readonly maxRetryDelayMs: number;
  /**
   * A request for which no write waits any more gives way at this age, if it delays a later write. The default is
   * 4000 ms, which is just below the default time limit of a write. A lower value wastes more transfers.
   */
  readonly maxObsoleteRequestAgeMs: number;
}

export const ACK_REQUEST_DEFAULTS: AckRequestOptions = {
  maxBatchBytes: 524_288,
  maxQueuedRecords: 20_000,
  cleanupAfterBytes: 4_194_304,
  minRetryDelayMs: 100,
  maxRetryDelayMs: 2_000,
  maxObsoleteRequestAgeMs: 4_000,
};

// ── acks.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * In a large cluster, a write whose acknowledgements are overdue is sent to some of the members with which this node
 * has no link. This is the pause before further such members get it. The value is an estimate that covers a handshake.
 */
export const PASSIVE_REQUEST_INTERVAL_MS = 400;

// ── relays.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The maximum number of gossiped batches for which this node remembers the member from which they came. Their
 * acknowledgements travel back along that path. The value is an estimate, given that each author has one or two batches
 * in flight.
 */
export const MAX_RETURN_PATHS = 1_024;
