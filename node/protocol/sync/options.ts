/**
 * The options and tuning constants of anti-entropy, the process by which two nodes compare their states and repair the
 * difference. They determine when a session (one run of anti-entropy with one peer) starts, and how much it may
 * transfer. The fixed limits of the wire format are in messages.ts and codec.ts.
 *
 * A session first exchanges version vectors, which summarise the writes that each node has seen (delta.ts). If that is
 * not enough, the session compares the two Merkle tries from the root down, which is called a descent (descent.ts).
 * Each heading below names the file that uses and explains the values under it. "An estimate" marks a value that was
 * not derived from a measurement.
 */
import { WRITTEN_MAX } from '../record-list.ts';
import { PULL_BYTES_MAX, PUSH_BYTES_MAX } from './messages.ts';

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
  readonly fullPauseMinMs: number;
  /** The limit up to which the pause between full comparisons doubles. Default 30 s, an estimate. */
  readonly fullPauseMaxMs: number;
  /** Replaces `deliveryMs` for a record that probably no peer pushes to this node. Default 100 ms. */
  readonly polledDeliveryMs: number;
  /**
   * How long this node waits if it is the peer's turn to start the session. Default 150 ms, which is ample because a
   * request over HTTP takes a few milliseconds.
   */
  readonly yieldMs: number;
  /**
   * How long this node waits for a peer that lacks more than `largeDifferenceThreshold` records to fetch them. Default
   * 1000 ms, by which time the peer has the records or has sent another request. A peer whose requests reach no node
   * gets the records this much later.
   */
  readonly yieldFetchMs: number;
  /**
   * If a node lacks more than this many records, it fetches them itself, each from one peer at a time. Default 100,
   * which is as many records as gossip announces. Raising it sends more records twice. Lowering it adds a round trip to
   * the repair of small differences.
   */
  readonly fetchMin: number;
  /**
   * How long a donor (a peer from which this node fetches records) may take for its first response before the records
   * are also requested from other peers. Two round-trip times are added. Default 30 ms, because the first page of
   * records is small. Lowering it sends some records twice when a machine is busy.
   */
  readonly fetchSignMs: number;
  /**
   * Replaces `donorFirstResponseTimeoutMs` after the first response. Default 250 ms, because later pages were measured
   * to take 70 ms. Lowering it sends some records twice when a machine is busy.
   */
  readonly fetchSilenceMs: number;
  /** How long a fetch from one donor may take in total if no records arrive. Default 400 ms. */
  readonly fetchPatienceMs: number;
  /**
   * The time that each received record adds to `fetchBaseTimeoutMs`. Default 0.25 ms. For comparison, fetching a whole
   * state takes 0.1 ms per record.
   */
  readonly fetchRecordMs: number;
  /**
   * A fetch may exceed its time limit while large records arrive at this rate or faster (see throughput-window.ts).
   * Default 2500 bytes per millisecond (20 Mbit/s), an estimate. Lowering it lets a slow peer delay the repair after a
   * partition. Raising it sends records twice on slow links.
   */
  readonly fetchBytesPerMs: number;
  /**
   * For this long after a peer's last request, this node assumes that the peer's own session is still running. Default
   * 400 ms, after which the peer's next heartbeat shows the outcome.
   */
  readonly askedHoldMs: number;
  /**
   * The first pause after a session that did not end with equal Merkle roots. The pause doubles after each such
   * session, and varies randomly by ±30 %. Default 250 ms.
   */
  readonly sessionBackoffMinMs: number;
  /** The limit up to which the pause between sessions doubles. Default 4000 ms. */
  readonly sessionBackoffMaxMs: number;
  /**
   * How many sessions this node may run at the same time. Default 3. Each session holds a page of records in memory.
   */
  readonly sessionsMax: number;
  /**
   * How many requests one peer may send per second, and also in one burst. Default 256. A descent sends about 50
   * requests per second, and fetching a whole state sends fewer, because each page takes longer to verify. Raising it
   * lets a faulty peer take more of this node's time.
   */
  readonly questionsMax: number;
}

export const SYNC_DEFAULTS: SyncOptions = {
  deliveryMs: 400,
  fullPauseMinMs: 5_000,
  fullPauseMaxMs: 30_000,
  polledDeliveryMs: 100,
  yieldMs: 150,
  yieldFetchMs: 1_000,
  fetchMin: 100,
  fetchSignMs: 30,
  fetchSilenceMs: 250,
  fetchPatienceMs: 400,
  fetchRecordMs: 0.25,
  fetchBytesPerMs: 2_500,
  askedHoldMs: 400,
  sessionBackoffMinMs: 250,
  sessionBackoffMaxMs: 4_000,
  sessionsMax: 3,
  questionsMax: 256,
};

// ── reconciler.ts ────────────────────────────────────────────────────────────────────────────────────────────────────

/** The pause after a session varies randomly by up to this fraction in either direction. An estimate. */
export const SESSION_JITTER = 0.3;
/**
 * Heartbeats include this node's version vector only if it has at most this many authors and ranges of sequence
 * numbers. A long vector is sent in parts. Peers reject larger vectors, so raising these limits changes the protocol.
 * Above the limits, sessions resend some of the records that gossip delivers.
 */
export const BEACON_AUTHORS_MAX = 1_024;
export const BEACON_RANGES_MAX = 4_096;
/**
 * How many actively writing authors fit into one heartbeat. Each adds 45 bytes, whereas an author that has stopped
 * writing adds none. A vector with more authors is sent only if the cluster has at most this many members and all of
 * them are linked with each other.
 */
export const BEACON_WRITERS_MAX = 64;
/**
 * After the Merkle roots have differed for this long, version vectors are used to determine which records a peer has
 * (see stability.ts).
 *
 * That result must be known half a collection round before a tombstone (the record of a delete) is old enough for
 * garbage collection, which is within 8 s (see `collectAfterMs` and `collectEveryMs`). Otherwise members collect
 * different tombstones. Raising it also delays a node that is recovering lost records or leaving the cluster.
 */
export const EQUAL_ROOTS_WAIT_MS = 6_000;
/**
 * This node starts a session with a member that is not a neighbour (a member that it monitors closely) once that member
 * has blocked the collection of tombstones for this long. An estimate. Raising it keeps more tombstones. Lowering it
 * causes sessions between all pairs of members while version vectors are too long for heartbeats.
 */
export const STABILITY_OVERDUE_MS = 30_000;
/**
 * If a peer has a different Merkle root but sends no request for this long, it probably cannot reach this node. The
 * value must exceed `maxSessionBackoffMs` plus its jitter. Raising it keeps the roots different for longer after
 * tombstones have been collected.
 */
export const UNASKED_MS = 10_000;

// ── superseded-pruner.ts ─────────────────────────────────────────────────────────────────────────────────────────────

/** How many tombstones are removed in one step because a peer has already collected them. This takes about 20 ms. */
export const PRUNED_MAX = 500;

// ── full-comparison.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * With most peers, the pause between full comparisons is `maxFullComparisonPauseMs` times this factor, or up to twice
 * that. These comparisons matter only if the peer that is compared frequently is malicious. An estimate.
 */
export const RARE_TIMES = 4;

// ── mass-collection.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/** A node whose record count drops by this much between two heartbeats is collecting many tombstones. An estimate. */
export const SHRINK_RECORDS_MIN = 250;
/**
 * How long descents are postponed after such a drop. The value equals `collectEveryMs`, the length of a collection
 * round, because the collection pauses for half of each round.
 */
export const SHRINK_HOLD_MS = 4_000;
/**
 * The longest total time for which descents are postponed. An estimate. Raising it delays the repair of differences
 * that version vectors do not show.
 */
export const SHRINK_HOLD_MAX_MS = 60_000;

// ── responder.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Limits on the size of the responses that this node sends. */
export interface AnswerOptions {
  /**
   * If a subtree has fewer keys than this, the response lists its record ids instead of the digests of its children,
   * which saves a round trip. Default 32, which is two full leaves of the trie.
   */
  readonly idsBelowKeys: number;
  /** Maximum number of record ids and digests in a response. Default 8192, which is 256 KiB. */
  readonly hashesMax: number;
  /**
   * Maximum total size of the records in a response. Default 3.5 MiB, which leaves room in the message for a long
   * version vector.
   */
  readonly recordBytesMax: number;
  /**
   * Maximum number of records in a response. Default 10,000, the most that a message may contain. A running node passes
   * a lower limit, so that it looks up fewer records at once.
   */
  readonly recordsMax: number;
  /** A version vector with more ranges than this is omitted from the response. Default 4096, which is about 20 KiB. */
  readonly rangesMax: number;
}

export const ANSWER_DEFAULTS: AnswerOptions = {
  idsBelowKeys: 32,
  hashesMax: 8_192,
  recordBytesMax: PULL_BYTES_MAX,
  recordsMax: WRITTEN_MAX,
  rangesMax: 4_096,
};

// ── delta.ts, transfers.ts ───────────────────────────────────────────────────────────────────────────────────────────

export interface DeltaOptions {
  /** Maximum total size of the records that are requested in one page. Default 3.5 MiB, the limit of a response. */
  readonly pullBytesMax: number;
  /**
   * Maximum total size of the records that are sent in one request. Default 512 KiB, or about 2,000 records, all of
   * which the peer verifies before it responds.
   */
  readonly pushBytesMax: number;
  /** Maximum number of records that are sent in one request. Default 2048. Looking them up takes up to 30 ms. */
  readonly pushRecordsMax: number;
  /**
   * How many times one session goes through all missing records. Default 3. Both nodes keep accepting writes, so
   * without this limit a session would last as long as the write load. Later writes are left to the next session.
   */
  readonly passesMax: number;
  /** A version vector with more ranges than this is too long to send. Default 4096, about 20 KiB in every request. */
  readonly rangesMax: number;
}

export interface TransferOptions {
  /** Maximum number of record ids that one transfer requests. Default 8192, which makes a request of 256 KiB. */
  readonly wantMax: number;
  /**
   * Maximum total size of the records that are sent in one transfer. Default 512 KiB, or about 2,000 records, all of
   * which the peer verifies before it responds.
   */
  readonly pushBytesMax: number;
}

// ── session.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

export interface SessionOptions extends DeltaOptions, TransferOptions {
  /** Maximum number of subtrees that one request compares. Default 256, which makes a request of 10 KiB. */
  readonly subtreesMax: number;
  /**
   * A session is reported as a snapshot if this node lacks more writes than this, and also more than the number of
   * records that it has. Default 1000.
   */
  readonly snapshotMin: number;
  /**
   * A session ends after this many round trips, which limits the work that a malicious peer can cause. Default 4096.
   */
  readonly roundTripsMax: number;
}

export const SESSION_DEFAULTS: SessionOptions = {
  pullBytesMax: PULL_BYTES_MAX,
  pushBytesMax: PUSH_BYTES_MAX,
  pushRecordsMax: 2_048,
  passesMax: 3,
  rangesMax: ANSWER_DEFAULTS.rangesMax,
  wantMax: 8_192,
  subtreesMax: 256,
  snapshotMin: 1_000,
  roundTripsMax: 4_096,
};

/**
 * How many new records a session remembers in order to announce them to other members. Gossip does not announce larger
 * sets (see its option `announceMax`).
 */
export const LEARNT_MAX = 100;

// ── donor-selector.ts ────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * The size of the first page if other peers could send the same records. The page holds only about 60 records, so that
 * an unresponsive donor is noticed early.
 */
export const FIRST_PAGE_BYTES = 16_384;
/** Each further page may be this many times as large as the previous page. */
export const PAGE_GROWTH = 8;

// ── catch-up-monitor.ts ──────────────────────────────────────────────────────────────────────────────────────────────

/**
 * How many records a peer must receive between two checks, which are `peerFetchWaitMs` apart, to count as catching up.
 * The values are estimates. For comparison, 25 values of 60 KB per check are 12 Mbit/s. Raising the required number
 * sends records twice.
 */
export const CATCH_UP = {
  /** The required number of records, as a fraction of the records that the peer lacked at first. */
  share: 1 / 100,
  /** The lower bound of the required number. */
  recordsMin: 25,
  /** The upper bound of the required number. */
  recordsMax: 500,
  /** One large burst of records satisfies at most this many checks. */
  looksMax: 3,
} as const;

// ── gossip-progress.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A checkpoint that is this many times `deliveryMs` old is too old to show that gossip is keeping up now. An estimate,
 * based on checks that are 0.5 s apart.
 */
export const STALE_DELIVERIES = 4;
/**
 * This node waits this many times `deliveryMs` for a peer to report its version vector again. The wait must be longer
 * than the interval between two HTTP polls.
 */
export const REPORT_WAIT_TIMES = 3;
/**
 * The response to an HTTP poll includes a version vector only if it has at most this many authors and ranges, which is
 * less than 60 KB as text. Above the limits, sessions resend some of the records that pushes deliver.
 */
export const POLLED_AUTHORS_MAX = 256;
export const POLLED_RANGES_MAX = 2_048;

// ── throughput-window.ts ─────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Records of at least this size count towards a donor's throughput. Smaller records are only counted by number, because
 * delivering one of them per `fetchTimePerRecordMs` requires at most 4 MB/s.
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
export const DESCENT_LISTED_MAX = 100_000;
/**
 * How many keys that only this node has are listed while one response is processed. This takes about 40 ms. Lowering it
 * causes more round trips.
 */
export const DESCENT_STEP_KEYS = 16_384;

const RECORD_ID_BYTES = 32;
/** The largest size of the response about one subtree, unless its keys have several concurrent records. */
export const SUBTREE_BYTES = RECORD_ID_BYTES * ANSWER_DEFAULTS.idsBelowKeys;

// ── page-size.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Every network link is assumed to deliver this much (64 KiB) before a request times out. */
export const LINE_MIN = 65_536;
/** One session's share of that capacity if sessions with two peers run in both directions. */
export const SHARED_LINE_MIN = LINE_MIN / 4;
/** The smallest page size, which fits a record of typical size. An estimate. No known proxy has a lower limit. */
export const LOAD_MIN = 4_096;
/** How long a reduced page size is kept before larger pages are tried again. The time doubles up to the maximum. */
export const HOLD_MIN_MS = 60_000;
export const HOLD_MAX_MS = 600_000;
/**
 * A record counts as too large once messages with a single record have been cut off this many times in a row, over at
 * least this time. If the transport itself were broken, the failure detector would have noticed by then.
 */
export const SINGLE_CUTS = 3;
export const SINGLE_CUTS_MS = 2_000;

// ── disputes.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** A dispute is reported once it has lasted this long. An honest peer's proof arrives by the next session. */
export const DISPUTE_PATIENCE_MS = 2_000;
/** How often a continuing dispute is reported again. */
export const REPORT_EVERY_MS = 60_000;
/** How many disputed records are remembered for each peer, in order to see whether a dispute lasts. An estimate. */
export const DISPUTED_MAX = 1_024;
/** How many keys one report lists. */
export const KEYS_NAMED = 10;

// ── push-rejections.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Once a peer has refused this many bytes of one category of records, this node stops sending that category. The value
 * is half a page, an estimate. A peer whose store is full receives and refuses at least this much in each session.
 */
export const REJECTED_BYTES_MAX = 262_144;
/** Overwrites up to this size are always sent, because they are cheap to send. An estimate. */
export const SMALL_OVERWRITE_BYTES = 1_024;
