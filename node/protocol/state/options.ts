/**
 * All options of the state module. Numbers that all nodes must agree on belong to a format, and stand beside it
 * (docs/reference/protocol.md). So do the sizes of the data structures in memory/.
 */

// ── replica.ts ───────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Stamps further ahead of our clock are refused, ms. A guess that no clock with NTP reaches (DESIGN section 3). Raising
 * it lets a bad clock own a key for longer.
 */
export const AHEAD_MAX_MS = 60_000;

// ── collected-tombstones.ts, holes.ts ────────────────────────────────────────────────────────────────────────────────

/**
 * Collected tombstones that a node keeps. A guess at what is deleted between two backups. They take about 19 MB of
 * memory and 20 MB of disk.
 */
export const COLLECTED_MAX = 65_536;
/**
 * Fewer are kept if they take more memory than this on average, because no quota counts them: 48 MiB in all. One with
 * the longest key takes 750 bytes, but a liar's may take 11,000.
 */
export const COLLECTED_BYTES_MEAN_MAX = 768;
/**
 * Collected tombstones of one key. A write replaces them, so honest members leave about one each. A guess. The time of
 * that write grows with the square of this number: 4,000 took 2.4 s.
 */
export const KEY_COLLECTED_MAX = 256;
/** Ranges of the version vector without a live record. They take 128 KiB of memory, and 24 KB in the store. */
export const DEAD_RANGES_MAX = 8_192;
/**
 * At either limit, this share is forgotten, because a flush that forgets anything stores the full metadata.
 * Raising it makes such flushes rarer, and forgets entries earlier.
 */
export const FORGOTTEN_SHARE = 1 / 8;
/**
 * Tombstones of that share that are forgotten for each newly collected one. The whole share at once took 160 ms.
 * Lowering it makes more flushes store the full metadata (metadata-log.ts).
 */
export const FORGOTTEN_PER_ADD = 4;

// ── author.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Ranges of its own sequences that a write names: one for each run in which the node wrote the key. Beyond that, the
 * oldest are joined, and a write that the node has forgotten between those runs is replaced unseen. `confirmed` applies
 * once the node has had all records of every member, so only a backup can still hold such a write. Both are guesses.
 * Each range takes 48 bytes in every later record of the key.
 */
export const OWN_RANGES_MAX = { confirmed: 3, unconfirmed: 32 } as const;

// ── evidence.ts ──────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * A write also replaces the collected tombstones of its key, unless their context has more ranges than this. A guess:
 * 16 members that write one key, four ranges each. Raising it lets a liar make our records larger, by 48 bytes a range.
 */
export const KNOWN_CONTEXT_MAX = 64;

// ── quota.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────────

/**
 * Records that replace others may exceed a quota by this share, so that a full node accepts new values of known keys a
 * little longer. A guess. Raising it takes from the memory that is left for everything else.
 */
export const REPLACING_SHARE = 1 / 32;
/** The same for the cluster's own keys, so that a full cluster can still admit members. A guess. */
export const RESERVED_SHARE = 1 / 8;
/**
 * The same for members' tombstones. One may take twice the memory of the record that it deletes, and none is collected
 * before every member has it. So a node that refused them would stay full. A liar can use up this share, too.
 */
export const DELETING_SHARE = 1;
/**
 * Refused records are requested again once this share of the quota is free. Without it, each removed record would
 * bring all of them again. A guess. Raising it leaves a node behind for longer.
 */
export const HEADROOM_SHARE = 1 / 16;

// ── quotas.ts ────────────────────────────────────────────────────────────────────────────────────────────────────────

/** Memory that the deadline of an expiring value takes beside its record, in bytes. Measured in a container. */
export const DEADLINE_BYTES = 240;

// ── incidents.ts ─────────────────────────────────────────────────────────────────────────────────────────────────────

/** Incidents reported in one step. One message may bring thousands, and each becomes an event. */
export const INCIDENTS_MAX = 100;
/** Equivocations remembered, so that each is reported once. A guess; they take about 100 KB. */
export const ACCUSED_DOTS_MAX = 1_024;
/** Commits of one author that each new one is compared with. A guess; each takes about 300 bytes. */
export const RECENT_COMMITS_MAX = 128;
/** Authors whose commits are remembered, about 2.5 MB in all. A guess: more than write at a time. */
export const RECENT_AUTHORS_MAX = 64;

// ── metadata-log.ts, metadata.ts ─────────────────────────────────────────────────────────────────────────────────────

/**
 * Up to this many members, every flush writes the whole metadata, because it shares one disk page with a small
 * batch. Raising it makes the flushes of larger clusters larger.
 */
export const WHOLE_MEMBERS_MAX = 16;
/** The same limit in bytes, for a version vector with many holes. Without holes, 16 members take about 1,400. */
export const WHOLE_BYTES_MAX = 2_048;
/** With fewer authors than this, the version vector is stored without pruning. Honest clusters have fewer. */
export const AUTHORS_MIN = 256;

// ── live-records.ts ──────────────────────────────────────────────────────────────────────────────────────────────────

/** Records loaded in one piece, which takes half a millisecond. runtime/restore.ts says what a longer piece costs. */
export const LOADED_PIECE_RECORDS = 128;

// ── key-view.ts, restamp.ts ──────────────────────────────────────────────────────────────────────────────────────────

/**
 * Characters of replaced values that one write reports for all its keys. A guess: as much as a request may bring. They
 * stay in memory until the writer has its answer.
 */
export const REPLACED_CHARS_MAX = 1_048_576;
/** Bytes of own records that get new stamps in one tick. A guess. They stay in memory until they are durable. */
export const RESTAMP_BYTES_MAX = 2_097_152;
