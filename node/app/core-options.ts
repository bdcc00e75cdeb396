/**
 * The core's options for a node's settings. Operators set three durations: the heartbeat, the suspicion and the HTTP
 * poll. The failure detector's other timings are derived from them here.
 */
import type { Config } from '../config/config.ts';
import { memoryLimitBytes, stateBytesMaxOf } from '../config/memory.ts';

import { CORE_DEFAULTS, type CoreOptions } from '../protocol/defaults.ts';
import { smallLimitsOf, withSmallLimits } from '../protocol/small-limits.ts';

type Settings = Pick<
  Config,
  | 'heartbeatIntervalMs'
  | 'suspicionMs'
  | 'httpPollIntervalMs'
  | 'memberAbsenceMs'
  | 'membersMax'
  | 'fullMeshMax'
  | 'operator'
  | 'zone'
  | 'stateBytesMax'
  | 'storeBytesMax'
  | 'memoryMax'
  | 'test'
>;

/** The core's defaults, with the operator's settings and the limits that follow from this machine's memory. */
export function coreOptionsOf(settings: Settings): CoreOptions {
  const { heartbeatIntervalMs, suspicionMs, httpPollIntervalMs, memberAbsenceMs, membersMax, operator } =
    settings;
  const { stateBytesMax, storeBytesMax, memoryMax } = settings;
  const memoryBytes = memoryLimitBytes(memoryMax);
  const { restBeatMs, suspectMs, restingSuspectMs, httpWarmMs } = deriveTimings(settings);
  const options: CoreOptions = {
    ...CORE_DEFAULTS,
    stateBytesMax: stateBytesMax ?? stateBytesMaxOf(memoryBytes),
    ...(storeBytesMax === null ? {} : { storeBytesMax }),
    policy: {
      ...CORE_DEFAULTS.policy,
      beatMs: heartbeatIntervalMs,
      restBeatMs,
      warmPollMs: httpPollIntervalMs,
      absenceMs: memberAbsenceMs,
      admission: 'key',
      membersMax,
      fullMeshMax: settings.fullMeshMax,
      operator,
      zone: settings.zone,
    },
    detector: { ...CORE_DEFAULTS.detector, suspicionMs, suspectMs, restingSuspectMs, httpWarmMs },
  };
  const { limitsSeed } = settings.test;
  return limitsSeed === null ? options : withSmallLimits(options, smallLimitsOf(limitsSeed));
}

interface Timings {
  /** between two heartbeats of a resting node, ms */
  readonly restBeatMs: number;
  /** silence after which a peer is suspect, ms */
  readonly suspectMs: number;
  /** the same for a resting peer, whose heartbeats are further apart, ms */
  readonly restingSuspectMs: number;
  /** how long one answered poll proves a member alive over HTTP, ms */
  readonly httpWarmMs: number;
}

/**
 *   restBeatMs       = 2 heartbeats, at most half of the suspicion, at least 1 heartbeat
 *   suspectMs        = 60 % of the suspicion, or 2.4 heartbeats where that is more: two may be lost
 *   restingSuspectMs = suspectMs, or 1.4 resting heartbeats where that is more
 *   httpWarmMs       = 2.5 polls
 *
 * A peer is always suspect before it is dead: both suspect times are at most 80 % of the suspicion.
 */
export function deriveTimings({
  heartbeatIntervalMs,
  suspicionMs,
  httpPollIntervalMs,
}: Pick<Settings, 'heartbeatIntervalMs' | 'suspicionMs' | 'httpPollIntervalMs'>): Timings {
  const suspectMsMax = suspicionMs * 0.8;
  const restBeatMs = Math.max(heartbeatIntervalMs, Math.min(2 * heartbeatIntervalMs, suspicionMs / 2));
  const suspectMs = Math.min(suspectMsMax, Math.max(suspicionMs * 0.6, heartbeatIntervalMs * 2.4));
  const restingSuspectMs = Math.min(suspectMsMax, Math.max(suspectMs, restBeatMs * 1.4));
  return { restBeatMs, suspectMs, restingSuspectMs, httpWarmMs: httpPollIntervalMs * 2.5 };
}
