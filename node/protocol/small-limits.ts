/**
 * Generates small internal limits for tests, from the seed in the setting `AETHEL_TEST_LIMITS_SEED`. Some cases occur
 * only in a large or long-running cluster if the default limits apply: a page of records is full, a queue overflows, or
 * tombstones stop waiting for an absent member. With small limits, a few thousand keys cause these cases within
 * seconds.
 *
 * The limits of the API and of the wire format are not changed, and neither are the timeouts of the failure detector.
 * All nodes of a cluster need the same seed, because they must garbage-collect tombstones (the records of deletes) in
 * the same rounds.
 *
 * @see etcd, tests/robustness/scenarios/scenarios.go
 * @see TigerBeetle, `test_min` in src/config.zig
 */
import { createHash } from 'node:crypto';
import type { CoreOptions } from './defaults.ts';

const KIB = 1_024;

/**
 * The minimum and maximum of each limit. Each value is derived from a hash of the seed and the limit's name, so
 * renaming a limit changes its value. The names also appear in the log.
 */
export const SMALL_LIMIT_RANGES = {
  // These limits apply to anti-entropy sessions, in which two nodes compare their states and transfer the difference in
  // pages.
  pageBytes: [4 * KIB, 64 * KIB],
  pageRecords: [8, 128],
  /** The number of hashes in a response. The record ids of a small Merkle subtree must all fit into one response. */
  hashesMax: [256, 1_024],
  /** The number of Merkle subtrees that one request compares. */
  subtreesMax: [2, 32],
  /** A session must transfer more writes than this to be reported as a snapshot (a copy of the whole state). */
  snapshotMin: [16, 256],
  /** The number of missing records above which a node fetches each record from only one peer at a time. */
  fetchMin: [4, 64],
  sessionsMax: [1, 3],
  /** The shortest pause between two comparisons of the whole state. */
  fullPauseMs: [2_000, 5_000],

  // These limits apply to sending new records by gossip and by direct pushes.
  batchBytes: [KIB, 16 * KIB],
  queueRecords: [8, 64],
  /** A node tells other members about records that it has received only if there are at most this many. */
  announceMax: [2, 32],

  // These limits apply to background work: collecting tombstones, correcting timestamps and checking the store.
  collectAfterMs: [1_000, 3_000],
  collectEveryMs: [1_000, 2_000],
  collectMax: [1, 16],
  /** The number of its own records whose timestamps a node corrects in one tick. */
  restampMax: [2, 64],
  /** The pause in the background check of the store. It must be far longer than a flush to disk. */
  scrubPauseMs: [4_000, 8_000],

  /**
   * How long the collection of tombstones waits for a silent member. This must exceed the network partitions of the
   * chaos tests, which last up to 15 seconds.
   */
  graceMs: [60_000, 90_000],

  // These limits are applied by the runtime, outside the core.
  /** The number of queued entries at which writes go to the core without waiting for the next flush to disk. */
  stepEntriesMax: [1, 8],
  /**
   * Up to this size, a flush rewrites the store's whole metadata. Above it, a flush appends only the changes. The
   * metadata of five members exceeds 256 bytes, so a test cluster exercises the appending.
   */
  wholeBytesMax: [1, 256],
  /**
   * The size of the log of recent changes, which feeds the clients that watch keys. If one flush exceeds this size,
   * even an up-to-date client must start over.
   */
  changeLogBytes: [512 * KIB, 1_024 * KIB],
} as const;

export type SmallLimits = Readonly<Record<keyof typeof SMALL_LIMIT_RANGES, number>>;

/**
 * Picks each limit from its range on a logarithmic scale. A limit depends only on the seed and on its own name, so
 * adding a new limit changes no other limit.
 */
export function generateSmallLimits(seed: number): SmallLimits {
  const entries = Object.entries(SMALL_LIMIT_RANGES).map(([name, range]) => {
    const [min, max] = range;
    const digest = createHash('sha256').update(`${seed} ${name}`).digest();
    const randomFraction = digest.readUInt32BE() / 2 ** 32;
    const limit = Math.round(min * (max / min) ** randomFraction);
    return [name, limit];
  });
  return Object.fromEntries(entries) as SmallLimits;
}

/** Returns a copy of the core's options in which the small limits replace the normal limits. */
export function applySmallLimits(options: CoreOptions, limits: SmallLimits): CoreOptions {
  const { policy } = options;
  const { pageBytes, pageRecords, batchBytes, queueRecords } = limits;

  return {
    ...options,
    policy: {
      ...policy,
      response: {
        ...policy.response,
        maxRecordBytes: pageBytes,
        maxRecords: pageRecords,
        maxHashes: limits.hashesMax,
      },
      session: {
        ...policy.session,
        maxPullBytes: pageBytes,
        maxPushBytes: pageBytes,
        maxPushRecords: pageRecords,
        maxRequestedIds: pageRecords,
        maxSubtreesPerRequest: limits.subtreesMax,
        snapshotThreshold: limits.snapshotMin,
      },
      largeDifferenceThreshold: limits.fetchMin,
      maxSessions: limits.sessionsMax,
      minFullComparisonPauseMs: limits.fullPauseMs,
      maxFullComparisonPauseMs: 2 * limits.fullPauseMs,
      gossipBatches: { ...policy.gossipBatches, maxBatchBytes: batchBytes, maxQueuedRecords: queueRecords },
      pushes: { ...policy.pushes, maxBatchBytes: batchBytes, maxQueuedRecords: queueRecords },
      announcements: { ...policy.announcements, maxQueuedRecords: queueRecords },
      maxAnnouncedRecords: limits.announceMax,
      collectAfterMs: limits.collectAfterMs,
      collectEveryMs: limits.collectEveryMs,
      collectBatchSize: limits.collectMax,
      maxTimestampRewritesPerTick: limits.restampMax,
      scrubPauseMs: limits.scrubPauseMs,
      graceMs: limits.graceMs,
    },
  };
}
