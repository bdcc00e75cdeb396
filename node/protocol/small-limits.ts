/**
 * Small limits for tests (`AETHEL_TEST_LIMITS_SEED`). With the defaults, only a large or old store fills a page,
 * overflows a queue or loses a member. With these, a few thousand keys do so within seconds.
 *
 * The limits of the API and of the wire format stay, and so do the times of the failure detector. Members must collect
 * tombstones in the same rounds, so all need the same seed.
 *
 * @see etcd, tests/robustness/scenarios/scenarios.go; TigerBeetle, `test_min` in src/config.zig
 */
import { createHash } from 'node:crypto';
import type { CoreOptions } from './defaults.ts';

const KIB = 1_024;

/** The least and the greatest value of each limit. */
export const SMALL_RANGES = {
  // anti-entropy
  pageBytes: [4 * KIB, 64 * KIB],
  pageRecords: [8, 128],
  /** it must hold the ids of a subtree that is listed at once */
  hashesMax: [256, 1_024],
  subtreesMax: [2, 32],
  snapshotMin: [16, 256],
  fetchMin: [4, 64],
  sessionsMax: [1, 3],
  fullPauseMs: [2_000, 5_000],
  // gossip
  batchBytes: [KIB, 16 * KIB],
  queueRecords: [8, 64],
  announceMax: [2, 32],
  // upkeep
  collectAfterMs: [1_000, 3_000],
  collectEveryMs: [1_000, 2_000],
  collectMax: [1, 16],
  restampMax: [2, 64],
  /** far longer than a flush */
  scrubPauseMs: [4_000, 8_000],
  // members
  stoppedMs: [1_000, 2_000],
  /** After a longer partition both sides have a majority, and deleted values return. The lab's cuts last up to 15 s. */
  absenceMs: [60_000, 90_000],
  // runtime
  stepEntriesMax: [1, 8],
  /** below the size of the metadata of five members, so that flushes append addenda and compact them */
  wholeBytesMax: [1, 256],
  /** a flush that exceeds it makes even live watches start over */
  changeLogBytes: [512 * KIB, 1_024 * KIB],
} as const;

export type SmallLimits = Readonly<Record<keyof typeof SMALL_RANGES, number>>;

/** Draws each limit on a logarithmic scale, and independently, so that a new limit changes no other. */
export function smallLimitsOf(seed: number): SmallLimits {
  const drawn = Object.entries(SMALL_RANGES).map(([name, [min, max]]) => {
    const share = createHash('sha256').update(`${seed} ${name}`).digest().readUInt32BE() / 2 ** 32;
    return [name, Math.round(min * (max / min) ** share)];
  });
  return Object.fromEntries(drawn) as SmallLimits;
}

export function withSmallLimits(options: CoreOptions, limits: SmallLimits): CoreOptions {
  const { policy } = options;
  const { pageBytes, pageRecords, batchBytes: batchBytesMax, queueRecords: waitingMax } = limits;
  return {
    ...options,
    policy: {
      ...policy,
      answer: {
        ...policy.answer,
        recordBytesMax: pageBytes,
        recordsMax: pageRecords,
        hashesMax: limits.hashesMax,
      },
      session: {
        ...policy.session,
        pullBytesMax: pageBytes,
        pushBytesMax: pageBytes,
        pushRecordsMax: pageRecords,
        wantMax: pageRecords,
        subtreesMax: limits.subtreesMax,
        snapshotMin: limits.snapshotMin,
      },
      fetchMin: limits.fetchMin,
      sessionsMax: limits.sessionsMax,
      fullPauseMinMs: limits.fullPauseMs,
      fullPauseMaxMs: 2 * limits.fullPauseMs,
      rumors: { ...policy.rumors, batchBytesMax, waitingMax },
      pushes: { ...policy.pushes, batchBytesMax, waitingMax },
      announcements: { ...policy.announcements, waitingMax },
      announceMax: limits.announceMax,
      collectAfterMs: limits.collectAfterMs,
      collectEveryMs: limits.collectEveryMs,
      collectMax: limits.collectMax,
      restampMax: limits.restampMax,
      scrubPauseMs: limits.scrubPauseMs,
      stoppedMs: limits.stoppedMs,
      absenceMs: limits.absenceMs,
      graceMs: limits.absenceMs,
    },
  };
}
