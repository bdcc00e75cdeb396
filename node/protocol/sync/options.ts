/**
 * All options of this module: when a session starts, and what it may carry. The limits of the wire format are not
 * options; they are in messages.ts and codec.ts.
 */
import { WRITTEN_MAX } from '../record-list.ts';
import { PULL_BYTES_MAX, PUSH_BYTES_MAX } from './messages.ts';

/** When anti-entropy sessions start, how they back off, and how much they may carry. Times are ms. */
export interface SyncOptions {
  /**
   * How long a record may be on its way, by gossip or by a push, before a session fetches it. Default 400 ms: gossip
   * needs p99 100 ms, and a push waits up to 200 ms.
   */
  readonly deliveryMs: number;
  /**
   * The pause between two full comparisons while writes keep the roots apart (full-comparison.ts). It doubles up to the
   * maximum. Default 5 … 30 s, a guess. Raising it delays the repair of what version vectors do not show; each
   * comparison sends the records in transit a second time.
   */
  readonly fullPauseMinMs: number;
  readonly fullPauseMaxMs: number;
  /** The same for a record that probably nobody pushes to this node. Default 100 ms. */
  readonly polledDeliveryMs: number;
  /** How long the member whose turn it is may take to begin. Default 150 ms: a question over HTTP takes a few ms. */
  readonly yieldMs: number;
  /**
   * The same if that member lacks more than `fetchMin` records. Default 1000 ms: by then it has them, or has asked
   * again. A member that cannot ask, because nobody answers it, gets them that much later.
   */
  readonly yieldFetchMs: number;
  /**
   * If more records are lacking, the member that lacks them fetches them, from one member at a time. Default 100, as
   * many as gossip announces. Raising it sends more records twice; lowering it costs small differences a round trip.
   */
  readonly fetchMin: number;
  /**
   * How long a member that is sending us records may be silent before other members are asked for them too: before its
   * first answer, and after it. Two round trips are added. Defaults 30 and 250 ms: the first page is short, and later
   * ones take 70 ms here. Lowering them sends some records twice when a machine is busy.
   */
  readonly fetchSignMs: number;
  readonly fetchSilenceMs: number;
  /**
   * How long such a fetch may take in total: a base time, plus a time per record received. Defaults 400 and 0.25 ms; a
   * snapshot takes 0.1 ms a record.
   */
  readonly fetchPatienceMs: number;
  readonly fetchRecordMs: number;
  /**
   * A fetch may take longer while large records arrive at this rate (throughput-window.ts). Default 2500 bytes a ms, 20
   * Mbit/s: a guess. Lowering it lets a slow member delay a heal; raising it sends records twice on slow links.
   */
  readonly fetchBytesPerMs: number;
  /**
   * A member counts as reconciling with us for this long after its last question. Default 400 ms: its next heartbeat
   * shows the outcome.
   */
  readonly askedHoldMs: number;
  /** Pause after a session that did not end with equal roots, doubling to the maximum, ±30 %. Default 250 … 4000 ms. */
  readonly sessionBackoffMinMs: number;
  readonly sessionBackoffMaxMs: number;
  /** Sessions under way that this node began. Default 3; each holds a page of records in memory. */
  readonly sessionsMax: number;
  /**
   * Questions that one member may ask in a burst, and per second. Default 256: a descent asks about 50 a second, and a
   * page of a snapshot takes longer to verify. Raising it lets a broken member take more of this node's time.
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

/** The pause after a failed session is shorter or longer by up to this share. A guess. */
export const SESSION_JITTER = 0.3;
/**
 * Heartbeats carry our version vector up to this many authors and ranges; a long one travels in parts. Members
 * refuse more, so raising them changes the protocol. Beyond them, sessions repeat a part of the gossip.
 */
export const BEACON_AUTHORS_MAX = 1_024;
export const BEACON_RANGES_MAX = 4_096;
/**
 * An author who writes adds 45 bytes to each heartbeat, and a past author adds none. This many fit one heartbeat.
 * A vector with more authors is sent only in a full mesh with at most this many members.
 */
export const BEACON_WRITERS_MAX = 64;
/**
 * After roots have differed for this long, version vectors decide which records a member has (stability.ts), in ms.
 * They must decide half a round before a tombstone is old enough: within 8 s (`collectAfterMs`, `collectEveryMs`).
 * Otherwise members collect different tombstones. Raising it also delays a node that heals or leaves.
 */
export const EQUAL_ROOTS_WAIT_MS = 6_000;
/**
 * A member that is no neighbour gets a session once it has held back tombstones for this long, in ms. A guess. Raising
 * it keeps more tombstones. Lowering it costs sessions between all pairs while vectors are too long for heartbeats.
 */
export const STABILITY_OVERDUE_MS = 30_000;
/**
 * A member with another root that asks nothing for this long probably cannot reach us, in ms. It must exceed
 * `sessionBackoffMaxMs` with its jitter. Raising it keeps the roots apart for longer after a collection.
 */
export const UNASKED_MS = 10_000;
/** Tombstones that go in one step because a member has collected them (superseded-pruner.ts). About 20 ms. */
export const PRUNED_MAX = 500;

// ── full-comparison.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Members other than the successor are compared after one to two times this many of the longest pauses. They only
 * matter if a successor lies. A guess.
 */
export const RARE_TIMES = 4;

// ── mass-collection.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/** A state that loses this many records between two heartbeats is being collected. A guess. */
export const SHRINK_RECORDS_MIN = 250;
/** Descents wait this long afterwards. As `collectEveryMs`: the collection pauses for half a round. */
export const SHRINK_HOLD_MS = 4_000;
/** They wait no longer in all. A guess. Raising it delays the repair of what version vectors do not show. */
export const SHRINK_HOLD_MAX_MS = 60_000;

// ── answer.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

export interface AnswerOptions {
  /**
   * A subtree with fewer keys is answered with its record ids at once. Default 32, two buckets of the trie: saves a
   * round trip.
   */
  readonly idsBelowKeys: number;
  /** Ids and digests of one reply; default 8192, i.e. 256 KiB. */
  readonly hashesMax: number;
  /** Bytes of records in one reply; default 3.5 MiB, which leaves room for a long vector in what a lung carries. */
  readonly recordBytesMax: number;
  /** Records in one reply; default 10,000, as many as one message may have. A node looks up fewer at once. */
  readonly recordsMax: number;
  /** Ranges above which our vector is not sent. Default 4096, about 20 KiB. */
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
  /** Bytes of records asked for in one page. Default 3.5 MiB, as much as a reply may have. */
  readonly pullBytesMax: number;
  /**
   * Bytes of records pushed in one request. Default 512 KiB, about 2,000 records: the peer verifies them before it
   * answers.
   */
  readonly pushBytesMax: number;
  /** Records pushed in one request. Default 2048: looking them up takes up to 30 ms. */
  readonly pushRecordsMax: number;
  /**
   * Passes in one session. Default 3. Both sides go on writing, and later writes belong to the next session; else a
   * session would last as long as the load.
   */
  readonly passesMax: number;
  /** Ranges above which our vector is too long to send. Default 4096, about 20 KiB in every request. */
  readonly rangesMax: number;
}

export interface TransferOptions {
  /** Ids wanted in one transfer; default 8192, a request of 256 KiB. */
  readonly wantMax: number;
  /**
   * Bytes of records pushed in one transfer. Default 512 KiB, about 2,000 records: the peer verifies them before it
   * answers.
   */
  readonly pushBytesMax: number;
}

// ── session.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

export interface SessionOptions extends DeltaOptions, TransferOptions {
  /** Subtrees in one question; default 256, a request of 10 KiB. */
  readonly subtreesMax: number;
  /** A delta of more dots than this, and more than the live records here, is called a snapshot. Default 1000. */
  readonly snapshotMin: number;
  /** Round trips after which a session ends. Default 4096. Limits what a lying peer can cost. */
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
/** Larger sets of learnt records are not announced (`announceMax`), so they need not be remembered. */
export const LEARNT_MAX = 100;

// ── donor-selector.ts ────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Bytes of the first page if other members have the same records: about 60 records, so that a silent member is noticed
 * soon. Each further page may be `PAGE_GROWTH` times as large as the one before.
 */
export const FIRST_PAGE_BYTES = 16_384;
export const PAGE_GROWTH = 8;

// ── catch-up.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A member is catching up while this share of what it lacked arrives in each `yieldFetchMs`, within these bounds.
 * Guesses: 25 values of 60 KB are 12 Mbit/s. Raising them sends records twice. One burst counts for `looksMax` looks.
 */
export const CATCH_UP = { share: 1 / 100, recordsMin: 25, recordsMax: 500, looksMax: 3 } as const;

// ── gossip-progress.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/** After this many times `deliveryMs`, an arrival says nothing about the present. A guess: ticks are 0.5 s apart. */
export const STALE_DELIVERIES = 4;
/** A member's next report is awaited for this many times `deliveryMs`. It must cover the gap between two polls. */
export const REPORT_WAIT_TIMES = 3;
/** The answer to a poll has a vector up to this size: below 60 KB as text. Beyond, sessions repeat some pushes. */
export const POLLED_AUTHORS_MAX = 256;
export const POLLED_RANGES_MAX = 2_048;

// ── throughput-window.ts ─────────────────────────────────────────────────────────────────────────────────────────────

/** Smaller records are judged by their number alone: at `fetchRecordMs` each, they need at most 4 MB/s. */
export const LARGE_RECORD_BYTES = 1_024;
/** The rate is measured over this time. It must exceed `fetchSilenceMs`, so that it always includes a page. */
export const THROUGHPUT_WINDOW_MS = 400;

// ── descent.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** Missing ids, and subtrees to compare, that one descent remembers: about 15 MB. Raising it saves sessions. */
export const DESCENT_LISTED_MAX = 100_000;
/** Keys that only this node has, listed in one step: about 40 ms. Lowering it takes more round trips. */
export const DESCENT_STEP_KEYS = 16_384;
/** What the answer about one subtree takes, unless its keys have siblings: up to `idsBelowKeys` ids. */
export const SUBTREE_BYTES = 32 * ANSWER_DEFAULTS.idsBelowKeys;

// ── page-size.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Any network link carries 64 KiB before an exchange times out. */
export const LINE_MIN = 65_536;
/** One session's part of that, if sessions with two members run both ways. */
export const SHARED_LINE_MIN = LINE_MIN / 4;
/** Fits a record of the usual size. A guess: no proxy is known to take less. */
export const LOAD_MIN = 4_096;
/** How long smaller messages are used before larger ones are tried again, in ms; it doubles up to the maximum. */
export const HOLD_MIN_MS = 60_000;
export const HOLD_MAX_MS = 600_000;
/**
 * A single record counts as too large after this many cuts in a row over at least this time: if the lung itself were
 * broken, it would be marked dead by then.
 */
export const SINGLE_CUTS = 3;
export const SINGLE_CUTS_MS = 2_000;

// ── disputes.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/** A proof comes with the next session at the latest. */
export const DISPUTE_PATIENCE_MS = 2_000;
/** How often a continuing dispute is reported. */
export const REPORT_EVERY_MS = 60_000;
/** Disputed records that are remembered for each member, to see whether a claim persists. A guess. */
export const DISPUTED_MAX = 1_024;
/** Keys that one report names. */
export const KEYS_NAMED = 10;

// ── push-rejections.ts ───────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Refused bytes of one kind of values after which a strategy pushes no more of that kind. A guess: half a page. A full
 * member is sent at least this much in vain in each session.
 */
export const REJECTED_BYTES_MAX = 262_144;
/** Overwrites up to this size are pushed even then. A guess: they are cheap to send. */
export const SMALL_OVERWRITE_BYTES = 1_024;
