/**
 * The options and tuning constants of anti-entropy, the process by which two nodes compare their states and repair the
 * difference. They determine when a session (one run of anti-entropy with one peer) starts, and how much it may
 * transfer. The fixed limits of the wire format are in messages.ts and codec.ts.
 *
 * A session first exchanges version vectors, which summarise the writes that each node has seen (delta.ts). If that is
 * not enough, the session compares the two Merkle tries from the root down, which is called a descent (descent.ts).
 *
 * A beacon is the summary of its state that a node sends with each heartbeat and HTTP poll. A page is the portion of
 * records that one message carries.
 *
 * Each heading below names the file that uses the values under it. "An estimate" marks a value that was not measured.
 */
import { MAX_RECORDS_PER_MESSAGE } from '../record-list.ts';
import { MAX_PULL_BYTES, MAX_PUSH_BYTES } from './messages.ts';

/** Options that determine when sessions start, which peer they fetch from, and how they back off. */
export interface SyncOptions {
  /**
   * How long gossip or a direct push may take to deliver a record before a session fetches it. Default 400 ms, because
   * gossip takes 100 ms at the 99th percentile, and a push is delayed by up to 200 ms.
   */
  readonly deliveryMs: number;
  /**
   * The first pause between two full comparisons while continuous writes keep the Merkle roots different (see
   * full-comparison.ts). The pause then doubles. Default 5 s, an estimate. Raising it delays the repair of differences
   * that version vectors do not show. Lowering it costs traffic, because each comparison sends the records that are in
   * transit a second time.
   */
  readonly minFullComparisonPauseMs: number;
  /** The limit up to which the pause between full comparisons doubles. Default 30 s, an estimate. */
  readonly maxFullComparisonPauseMs: number;
  /** Replaces `deliveryMs` if no peer is likely to push the record to this node. Default 100 ms. */
  readonly polledDeliveryMs: number;
  /**
   * How long this node waits if it is the peer's turn to start the session. Default 150 ms, which is ample because a
   * request over HTTP takes a few milliseconds.
   */
  readonly peerStartWaitMs: number;
  /**
   * A peer that lacks more than `largeDifferenceThreshold` records normally fetches them itself. This node waits this
   * long for that before it sends them. Default 1000 ms, by which time the peer has the records or has sent another
   * request.
   */
  readonly peerFetchWaitMs: number;
  /**
   * If a node lacks more than this many records, it fetches them itself, each from one peer at a time. Default 100,
   * which is as many records as gossip announces. Raising it sends more records twice. Lowering it adds a round trip to
   * the repair of small differences.
   */
  readonly largeDifferenceThreshold: number;
  /**
   * How long a donor (a peer from which this node fetches records) may take for its first response before the records
   * are also requested from other peers. Two round-trip times are added. Default 30 ms, because the first page of
   * records is small. Lowering it sends some records twice when a machine is busy.
   */
  readonly donorFirstResponseTimeoutMs: number;
  /**
   * Replaces `donorFirstResponseTimeoutMs` after the first response. Default 250 ms, because later pages were measured
   * to take 70 ms. Lowering it sends some records twice when a machine is busy.
   */
  readonly donorSilenceTimeoutMs: number;
  /** How long a fetch from one donor may take in total if no records arrive. Default 400 ms. */
  readonly fetchBaseTimeoutMs: number;
  /**
   * The time that each received record adds to `fetchBaseTimeoutMs`. Default 0.25 ms. For comparison, fetching a whole
   * state takes 0.1 ms per record.
   */
  readonly fetchTimePerRecordMs: number;
  /**
   * A fetch may exceed its time limit while large records arrive at this rate or faster (see throughput-window.ts).
   * Default 2500 bytes per millisecond (20 Mbit/s), an estimate. Lowering it lets a slow peer delay the repair after a
   * partition. Raising it sends records twice on slow links.
   */
  readonly minFetchBytesPerMs: number;
  /**
   * For this long after a peer's last request, this node assumes that the peer's own session is still running. Default
   * 400 ms, after which the peer's next heartbeat shows the outcome.
   */
  readonly peerSessionTimeoutMs: number;
  /**
   * The first pause after a session that did not end with equal Merkle roots. The pause doubles after each such
   * session, and varies randomly by ±30 %. Default 250 ms.
   */
  readonly minSessionBackoffMs: number;
  /** The limit up to which the pause between sessions doubles. Default 4000 ms. */
  readonly maxSessionBackoffMs: number;
  /**
   * How many sessions this node may run at the same time. Default 3. Each session holds a page of records in memory.
   */
  readonly maxSessions: number;
  /**
   * How many requests one peer may send per second, and also in one burst. Default 256. A descent sends about 50
   * requests per second, and fetching a whole state sends fewer, because each page takes longer to verify. Raising it
   * lets a faulty peer take more of this node's time.
   */
  readonly maxPeerRequestsPerSecond: number;
}

export const SYNC_DEFAULTS: SyncOptions = {
  deliveryMs: 400,
  minFullComparisonPauseMs: 5_000,
  maxFullComparisonPauseMs: 30_000,
  polledDeliveryMs: 100,
  peerStartWaitMs: 150,
  peerFetchWaitMs: 1_000,
  largeDifferenceThreshold: 100,
  donorFirstResponseTimeoutMs: 30,
  donorSilenceTimeoutMs: 250,
  fetchBaseTimeoutMs: 400,
  fetchTimePerRecordMs: 0.25,
  minFetchBytesPerMs: 2_500,
  peerSessionTimeoutMs: 400,
  minSessionBackoffMs: 250,
  maxSessionBackoffMs: 4_000,
  maxSessions: 3,
  maxPeerRequestsPerSecond: 256,
};

// ── reconciler.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/** The pause after a session varies randomly by up to this fraction in either direction. An estimate. */
export const SESSION_JITTER = 0.3;
/**
 * Heartbeats include this node's version vector only if it has at most this many authors and ranges of sequence
 * numbers. Without the vector, sessions resend some of the records that gossip delivers. Peers reject larger vectors,
 * so raising these limits changes the protocol.
 */
export const MAX_BEACON_AUTHORS = 1_024;
export const MAX_BEACON_RANGES = 4_096;
/**
 * How many actively writing authors fit into one heartbeat. Each adds 45 bytes, whereas an author that has stopped
 * writing adds none. A vector with more authors is sent only if the cluster has at most this many members and all of
 * them are linked with each other.
 */
export const MAX_BEACON_WRITERS = 64;
/**
 * Equal Merkle roots show that a peer has all of this node's records. If the roots have differed for this long, version
 * vectors are used instead to determine which records the peer has (see stability.ts).
 *
 * The value must stay below 8 s, or members garbage-collect different tombstones (records of deletes). A tombstone is
 * collected at the age of 10 s (`collectAfterMs`), and which peers have it must be known 2 s earlier (half of
 * `collectEveryMs`). Raising the value also delays a node that is recovering lost records or leaving the cluster.
 */
export const EQUAL_ROOTS_WAIT_MS = 6_000;
/**
 * A node normally runs sessions only with a few neighbours. It also starts a session with any other member that has
 * blocked the collection of tombstones for this long. An estimate. Raising it keeps more tombstones. Lowering it causes
 * sessions between all pairs of members while version vectors are too long for heartbeats.
 */
export const STABILITY_OVERDUE_MS = 30_000;
/**
 * If a peer has a different Merkle root but sends no request for this long, it probably cannot reach this node. The
 * value must exceed `maxSessionBackoffMs` plus its jitter. Raising it keeps the roots different for longer after
 * tombstones have been collected.
 */
export const NO_REQUEST_TIMEOUT_MS = 10_000;

// ── superseded-pruner.ts ─────────────────────────────────────────────────────────────────────────────────────────────

/** How many tombstones are removed in one step because a peer has already collected them. This takes about 20 ms. */
export const MAX_PRUNED_PER_STEP = 500;

// ── full-comparison.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A node runs frequent full comparisons only with selected peers. With the other peers, the pause is
 * `maxFullComparisonPauseMs` times this factor, or up to twice that. These rare comparisons matter only if the selected
 * peers are malicious. An estimate.
 */
export const RARE_COMPARISON_PAUSE_FACTOR = 4;

// ── mass-collection.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/** A node whose record count drops by this much between two heartbeats is collecting many tombstones. An estimate. */
export const MIN_MASS_COLLECTION_RECORDS = 250;
/**
 * How long descents are postponed after such a drop. The value equals `collectEveryMs`, the length of a collection
 * round, because the collection pauses for half of each round.
 */
export const MASS_COLLECTION_WAIT_MS = 4_000;
/**
 * The longest total time for which descents are postponed. An estimate. Raising it delays the repair of differences
 * that version vectors do not show.
 */
export const MAX_MASS_COLLECTION_WAIT_MS = 60_000;

// ── responder.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Limits on the size of the responses that this node sends. */
export interface ResponderOptions {
  /**
   * If a subtree has fewer keys than this, the response lists its record ids instead of the digests of its children,
   * which saves a round trip. Default 32, which is two full leaves of the trie.
   */
  readonly idListingThreshold: number;
  /** Maximum number of record ids and digests in a response. Default 8192, which is 256 KiB. */
  readonly maxHashes: number;
  /**
   * Maximum total size of the records in a response. Default 3.5 MiB, which leaves room in the message for a long
   * version vector.
   */
  readonly maxRecordBytes: number;
  /**
   * Maximum number of records in a response. Default 10,000, the most that a message may contain. A running node passes
   * a lower limit, so that it looks up fewer records at once.
   */
  readonly maxRecords: number;
  /** A version vector with more ranges than this is omitted from the response. Default 4096, which is about 20 KiB. */
  readonly maxVectorRanges: number;
}

export const RESPONDER_DEFAULTS: ResponderOptions = {
  idListingThreshold: 32,
  maxHashes: 8_192,
  maxRecordBytes: MAX_PULL_BYTES,
  maxRecords: MAX_RECORDS_PER_MESSAGE,
  maxVectorRanges: 4_096,
};

// ── delta.ts, transfers.ts ───────────────────────────────────────────────────────────────────────────────────────────

export interface DeltaOptions {
  /** Maximum total size of the records that are requested in one page. Default 3.5 MiB, the limit of a response. */
  readonly maxPullBytes: number;
  /**
   * Maximum total size of the records that are sent in one request. Default 512 KiB, or about 2,000 records, all of
   * which the peer verifies before it responds.
   */
  readonly maxPushBytes: number;
  /** Maximum number of records that are sent in one request. Default 2048. Looking them up takes up to 30 ms. */
  readonly maxPushRecords: number;
  /**
   * How many times one session goes through all missing records. Default 3. Both nodes keep accepting writes, so
   * without this limit a session would last as long as the write load. Later writes are left to the next session.
   */
  readonly maxPasses: number;
  /** A version vector with more ranges than this is too long to send. Default 4096, about 20 KiB in every request. */
  readonly maxVectorRanges: number;
}

export interface TransferOptions {
  /** Maximum number of record ids that one transfer requests. Default 8192, which makes a request of 256 KiB. */
  readonly maxRequestedIds: number;
  /**
   * Maximum total size of the records that are sent in one transfer. Default 512 KiB, or about 2,000 records, all of
   * which the peer verifies before it responds.
   */
  readonly maxPushBytes: number;
}

// ── session.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

export interface SessionOptions extends DeltaOptions, TransferOptions {
  /** Maximum number of subtrees that one request compares. Default 256, which makes a request of 10 KiB. */
  readonly maxSubtreesPerRequest: number;
  /**
   * A session is reported as a snapshot if this node lacks more writes than this, and also more than the number of
   * records that it has. Default 1000.
   */
  readonly snapshotThreshold: number;
  /**
   * A session ends after this many round trips, which limits the work that a malicious peer can cause. Default 4096.
   */
  readonly maxRoundTrips: number;
}

export const SESSION_DEFAULTS: SessionOptions = {
  maxPullBytes: MAX_PULL_BYTES,
  maxPushBytes: MAX_PUSH_BYTES,
  maxPushRecords: 2_048,
  maxPasses: 3,
  maxVectorRanges: RESPONDER_DEFAULTS.maxVectorRanges,
  maxRequestedIds: 8_192,
  maxSubtreesPerRequest: 256,
  snapshotThreshold: 1_000,
  maxRoundTrips: 4_096,
};

/**
 * How many new records a session remembers in order to announce them to other members. Gossip does not announce larger
 * sets (see its option `maxAnnouncedRecords`).
 */
export const MAX_RECORDS_TO_ANNOUNCE = 100;

// ── donor-selector.ts ────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The size of the first page if other peers could send the same records. The page holds only about 60 records, so that
 * an unresponsive donor is noticed early.
 */
export const FIRST_PAGE_BYTES = 16_384;
/** Each further page may be this many times as large as the previous page. */
export const PAGE_GROWTH_FACTOR = 8;

// ── catch-up-monitor.ts ──────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How many records a peer must receive between two checks, which are `peerFetchWaitMs` apart, to count as catching up.
 * The values are estimates. For comparison, 25 values of 60 KB per check are 12 Mbit/s. Raising the required number
 * sends records twice.
 */
export const CATCH_UP_THRESHOLDS = {
  /** The required number of records, as a fraction of the records that the peer lacked at first. */
  backlogFraction: 1 / 100,
  /** The lower bound of the required number. */
  minRecords: 25,
  /** The upper bound of the required number. */
  maxRecords: 500,
  /** One large burst of records satisfies at most this many checks. */
  maxChecksPerBurst: 3,
} as const;

// ── gossip-progress.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A checkpoint is a copy of two nodes' version vectors, against which the progress of gossip is measured. A checkpoint
 * that is this many times `deliveryMs` old is too old to show that gossip is keeping up now. An estimate, based on
 * checks that are 0.5 s apart.
 */
export const STALE_CHECKPOINT_FACTOR = 4;
/**
 * This node waits this many times `deliveryMs` for a peer to report its version vector again. The wait must be longer
 * than the interval between two HTTP polls.
 */
export const BEACON_WAIT_FACTOR = 3;
/**
 * The response to an HTTP poll includes a version vector only if it has at most this many authors and ranges, which is
 * less than 60 KB as text. Above the limits, sessions resend some of the records that pushes deliver.
 */
export const MAX_POLL_VECTOR_AUTHORS = 256;
export const MAX_POLL_VECTOR_RANGES = 2_048;

// ── throughput-window.ts ─────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Records of at least this size count towards a donor's throughput in bytes (`minFetchBytesPerMs`). Smaller records
 * need no such rule: even at 4 MB/s, each arrives within its `fetchTimePerRecordMs`.
 */
export const LARGE_RECORD_BYTES = 1_024;
/**
 * The time over which throughput is measured. It must exceed `donorSilenceTimeoutMs`, so that the window always
 * includes a page.
 */
export const THROUGHPUT_WINDOW_MS = 400;

// ── descent.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How many missing record ids, and how many subtrees that still have to be compared, one descent remembers. They take
 * about 15 MB. Raising it lets fewer sessions repair a large difference.
 */
export const MAX_DESCENT_LIST_LENGTH = 100_000;
/**
 * How many keys that only this node has are listed while one response is processed. This takes about 40 ms. Lowering it
 * causes more round trips.
 */
export const MAX_DESCENT_KEYS_PER_RESPONSE = 16_384;

const RECORD_ID_BYTES = 32;
/** The largest size of the response about one subtree, unless its keys have several concurrent records. */
export const SUBTREE_RESPONSE_BYTES = RECORD_ID_BYTES * RESPONDER_DEFAULTS.idListingThreshold;

// ── page-size.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Every network link is assumed to deliver this much (64 KiB) before a request times out. */
export const MIN_LINK_CAPACITY_BYTES = 65_536;
/** The capacity per session if four sessions share the link: two peers, with one session in each direction. */
export const MIN_SHARED_LINK_CAPACITY_BYTES = MIN_LINK_CAPACITY_BYTES / 4;
/** The smallest page size, which fits a record of typical size. An estimate. No known proxy has a lower limit. */
export const MIN_PAGE_BYTES = 4_096;
/** How long a reduced page size is kept before larger pages are tried again. The time doubles up to the maximum. */
export const MIN_PAGE_SIZE_FREEZE_MS = 60_000;
export const MAX_PAGE_SIZE_FREEZE_MS = 600_000;
/**
 * A record counts as too large once messages with a single record have been cut off this many times in a row, over at
 * least this time. If the transport itself were broken, the failure detector would have noticed by then.
 */
export const MIN_SINGLE_RECORD_CUTOFFS = 3;
export const MIN_SINGLE_RECORD_CUTOFF_SPAN_MS = 2_000;

// ── disputes.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * In a dispute, a peer claims that a value has been replaced, but this node has no record that proves it. A dispute is
 * reported once it has lasted this long. An honest peer's proof arrives by the next session.
 */
export const DISPUTE_REPORT_DELAY_MS = 2_000;
/** How often a continuing dispute is reported again. */
export const DISPUTE_REPORT_INTERVAL_MS = 60_000;
/** How many disputed records are remembered for each peer, in order to see whether a dispute lasts. An estimate. */
export const MAX_DISPUTED_RECORDS = 1_024;
/** How many keys one report lists. */
export const MAX_REPORTED_DISPUTE_KEYS = 10;

// ── push-rejections.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Once a peer has refused this many bytes of one category of records, this node stops sending that category. Each
 * author has two categories: its new keys and its large overwrites. The value is half a page, an estimate. A peer whose
 * store is full receives and refuses at least this much in each session.
 */
export const MAX_REJECTED_BYTES = 262_144;
/** Overwrites up to this size are always sent, because they are cheap to send. An estimate. */
export const SMALL_OVERWRITE_BYTES = 1_024;

// ── upload-meter.ts ──────────────────────────────────────────────────────────────────────────────────────────────────

export const UPLOAD_LIMITS = {
  /** A smaller upload mostly measures the round trip, and a second copy of it costs little. */
  minMeasuredBytes: MIN_SHARED_LINK_CAPACITY_BYTES,
  /** An upload that is expected to take longer than this is slow. A session would begin after about this time. */
  slowAfterMs: SYNC_DEFAULTS.deliveryMs,
  /** The line stays busy for this long after a slow upload, because the next push may be waiting for its pause. */
  maxGapMs: SYNC_DEFAULTS.deliveryMs,
  /** This is well below the 10 s for which the HTTP lung lets an upload be silent. */
  targetDurationMs: 4_000,
  /** An estimate. A lower value starts with small uploads more often. */
  measurementLifetimeMs: 10_000,
  /** The longest time for which slow uploads postpone anti-entropy. In this time, 128 kbit/s carry about 1 MB. */
  maxBusyMs: 60_000,
} as const;
