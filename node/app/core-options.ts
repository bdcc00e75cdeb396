/**
 * Derives the options of the core (the protocol's state machine) from a node's settings. Operators configure only three
 * durations for failure detection: the heartbeat interval, the suspicion timeout, and the HTTP poll interval. This file
 * computes the failure detector's other timings from them.
 *
 * The failure detector marks a silent peer as dead once the suspicion timeout (`suspicionMs`) has passed. Before that,
 * after the shorter time `suspectMs`, it marks the peer as suspect.
 */
import type { Config } from '../config/config.ts';
import { getMemoryLimitBytes, computeDefaultMaxStateBytes } from '../config/memory.ts';
import { CORE_DEFAULTS, type CoreOptions } from '../protocol/defaults.ts';
import { generateSmallLimits, applySmallLimits } from '../protocol/small-limits.ts';

/** The part of the configuration on which the core's options depend. */
type CoreSettings = Pick<
  Config,
  | 'heartbeatIntervalMs'
  | 'suspicionMs'
  | 'httpPollIntervalMs'
  | 'memberAbsenceMs'
  | 'maxMembers'
  | 'maxFullMeshMembers'
  | 'operator'
  | 'zone'
  | 'maxStateBytes'
  | 'maxStoreBytes'
  | 'maxMemoryBytes'
  | 'test'
>;

type TimingSettings = Pick<CoreSettings, 'heartbeatIntervalMs' | 'suspicionMs' | 'httpPollIntervalMs'>;

interface DerivedTimings {
  /** The interval between the heartbeats of an idle node. */
  readonly idleHeartbeatMs: number;
  /** How long a peer may be silent before it is suspect. */
  readonly suspectMs: number;
  /** How long an idle peer, whose heartbeats are further apart, may be silent before it is suspect. */
  readonly idleSuspectMs: number;
  /** For how long one successful poll counts as proof that a member is alive over HTTP. */
  readonly httpDeadMs: number;
}

/** An idle node's heartbeat interval is up to this many times as long as the normal interval. */
const IDLE_HEARTBEAT_FACTOR = 2;
/** A peer normally becomes suspect after this fraction of the suspicion timeout. */
const DEFAULT_SUSPECT_FRACTION = 0.6;
/**
 * A peer becomes suspect after this fraction of the suspicion timeout at the latest, and therefore always before it
 * counts as dead.
 */
const MAX_SUSPECT_FRACTION = 0.8;
/** Where possible, a peer may be silent for this many heartbeat intervals before it becomes suspect. */
const TOLERATED_HEARTBEAT_INTERVALS = 2.4;
/** The same for an idle peer, counted in its longer heartbeat intervals. */
const TOLERATED_IDLE_HEARTBEAT_INTERVALS = 1.4;
/** A successful poll counts for this many poll intervals. */
const TOLERATED_POLL_INTERVALS = 2.5;

/** Combines the core's defaults with the operator's settings, and with the limit that this machine's memory imposes. */
export function createCoreOptions(settings: CoreSettings): CoreOptions {
  const { maxStateBytes, maxStoreBytes } = settings;
  const machineMemoryBytes = getMemoryLimitBytes(settings.maxMemoryBytes);
  const timings = deriveTimings(settings);
  const storeLimit: Pick<CoreOptions, 'maxStoreBytes'> = maxStoreBytes === null ? {} : { maxStoreBytes };

  const options: CoreOptions = {
    ...CORE_DEFAULTS,
    maxStateBytes: maxStateBytes ?? computeDefaultMaxStateBytes(machineMemoryBytes),
    ...storeLimit,
    policy: {
      ...CORE_DEFAULTS.policy,
      beatMs: settings.heartbeatIntervalMs,
      idleHeartbeatMs: timings.idleHeartbeatMs,
      keepAlivePollMs: settings.httpPollIntervalMs,
      graceMs: settings.memberAbsenceMs,
      // Only nodes that have the cluster's key can become members.
      admission: 'key',
      maxMembers: settings.maxMembers,
      fullMeshMax: settings.maxFullMeshMembers,
      operator: settings.operator,
      zone: settings.zone,
    },
    detector: {
      ...CORE_DEFAULTS.detector,
      suspicionMs: settings.suspicionMs,
      suspectMs: timings.suspectMs,
      idleSuspectMs: timings.idleSuspectMs,
      httpDeadMs: timings.httpDeadMs,
    },
  };

  // A test can replace the limits with small ones that are generated from a seed.
  const { limitsSeed } = settings.test;
  if (limitsSeed === null) return options;
  return applySmallLimits(options, generateSmallLimits(limitsSeed));
}

/** Computes the failure detector's timings from the three durations that the operator configures. */
export function deriveTimings(settings: TimingSettings): DerivedTimings {
  const { heartbeatIntervalMs, suspicionMs, httpPollIntervalMs } = settings;

  // The idle interval is at most half of the suspicion timeout, but is never shorter than the normal interval.
  const cappedIdleIntervalMs = Math.min(IDLE_HEARTBEAT_FACTOR * heartbeatIntervalMs, suspicionMs / 2);
  const idleIntervalMs = Math.max(heartbeatIntervalMs, cappedIdleIntervalMs);

  const maxSilenceMs = suspicionMs * MAX_SUSPECT_FRACTION;
  const desiredSilenceMs = Math.max(
    suspicionMs * DEFAULT_SUSPECT_FRACTION,
    heartbeatIntervalMs * TOLERATED_HEARTBEAT_INTERVALS,
  );
  const allowedSilenceMs = Math.min(maxSilenceMs, desiredSilenceMs);

  const desiredIdleSilenceMs = Math.max(
    allowedSilenceMs,
    idleIntervalMs * TOLERATED_IDLE_HEARTBEAT_INTERVALS,
  );
  const allowedIdleSilenceMs = Math.min(maxSilenceMs, desiredIdleSilenceMs);

  return {
    idleHeartbeatMs: idleIntervalMs,
    suspectMs: allowedSilenceMs,
    idleSuspectMs: allowedIdleSilenceMs,
    httpDeadMs: httpPollIntervalMs * TOLERATED_POLL_INTERVALS,
  };
}
