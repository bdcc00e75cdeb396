/**
 * Decides the node's mode, which the API reports as `sync_mode`. A node has two transports, called lungs: P2P, which
 * spreads records by gossip, and HTTP. The mode names the lung that carries data now:
 *
 * - P2P, if gossip reaches at least one member.
 * - Otherwise HTTP, if an HTTP exchange with a member has recently succeeded.
 * - Otherwise NONE.
 *
 * The mode leaves P2P immediately. It returns from HTTP to P2P (failback) only after gossip has worked without
 * interruption for `failbackDelayMs`, so that an unstable P2P lung does not make the mode flap. This delay doubles each
 * time P2P fails again soon, as in route flap damping (RFC 2439).
 *
 * There is no delay when the mode is NONE, or when gossip works for the first time after a start. HTTP usually connects
 * before P2P does, which is no sign that P2P is unstable.
 *
 * An operator can force the node to use one lung. If that lung reaches no member, the mode is NONE.
 *
 * The functions in this file are pure. current-mode.ts holds the state, and options.ts has the delays.
 */
import type { SyncMode } from '../events.ts';
import type { ModeOptions } from './options.ts';

/** The observations from which the mode is decided. */
export interface ModeEvidence {
  /** The number of members that gossip reaches now. */
  readonly p2pReachedCount: number;
  /** The number of members with which an HTTP exchange has recently succeeded. */
  readonly httpReachedCount: number;
}

/** The mode, and the history that the next decision needs. Times are on the monotonic clock. */
export interface ModeState {
  readonly mode: SyncMode;
  /** The only lung that the operator allows, or null if the lung is chosen automatically. */
  readonly forced: 'P2P' | 'HTTP' | null;
  /** Since when gossip has reached a member without interruption. Null while gossip reaches no member. */
  readonly p2pWorkingSinceMs: number | null;
  /** Since when the mode has been P2P. Null while the mode is not P2P. */
  readonly p2pModeSinceMs: number | null;
  /** Whether the mode has been P2P at any time since the node started. */
  readonly hasBeenInP2pMode: boolean;
  /** How many times in a row the mode has left P2P after less than `stableAfterMs`. */
  readonly flapCount: number;
}

export const INITIAL_MODE_STATE: ModeState = {
  mode: 'NONE',
  forced: null,
  p2pWorkingSinceMs: null,
  p2pModeSinceMs: null,
  hasBeenInP2pMode: false,
  flapCount: 0,
};

/** Limits the exponent of the failback delay. Ten doublings exceed any sensible `maxFailbackDelayMs`. */
const MAX_DELAY_DOUBLINGS = 10;

export interface ModeTransition {
  readonly state: ModeState;
  /** Why the mode has changed, or null if it has not changed. */
  readonly reason: string | null;
}

/**
 * Computes the next state from the current state and new evidence.
 *
 * @param nowMs The time on the monotonic clock.
 */
export function computeModeTransition(
  state: ModeState,
  evidence: ModeEvidence,
  nowMs: number,
  options: ModeOptions,
): ModeTransition {
  const p2pWorkingSinceMs = evidence.p2pReachedCount === 0 ? null : (state.p2pWorkingSinceMs ?? nowMs);
  const mode = decideMode({ ...state, p2pWorkingSinceMs }, evidence, nowMs, options);

  // mutation point: carried-since
  const p2pModeSinceMs = mode === 'P2P' ? (state.p2pModeSinceMs ?? nowMs) : null;
  const hasBeenInP2pMode = state.hasBeenInP2pMode || mode === 'P2P';
  const flapCount = computeFlapCount(state, mode, nowMs, options);

  return {
    state: { mode, forced: state.forced, p2pWorkingSinceMs, p2pModeSinceMs, hasBeenInP2pMode, flapCount },
    reason: mode === state.mode ? null : getSwitchReason(mode, state.forced, evidence),
  };
}

/**
 * Returns whether the mode has settled. This is false while a failback is waiting for its delay to pass.
 *
 * @param evidence The evidence that led to this state.
 */
export function isSteady({ mode, forced }: ModeState, evidence: ModeEvidence): boolean {
  return mode === getTargetMode(forced, evidence);
}

/** Returns the mode that the evidence calls for, without regard to the failback delay. */
function getTargetMode(forcedMode: ModeState['forced'], evidence: ModeEvidence): SyncMode {
  const isP2pWorking = evidence.p2pReachedCount > 0;
  const isHttpWorking = evidence.httpReachedCount > 0;

  switch (forcedMode) {
    case 'P2P':
      return isP2pWorking ? 'P2P' : 'NONE';
    case 'HTTP':
      return isHttpWorking ? 'HTTP' : 'NONE';
    case null:
      if (isP2pWorking) return 'P2P';
      // mutation point: choose-lung
      return isHttpWorking ? 'HTTP' : 'NONE';
  }
}

/** Counts a flap if the mode leaves P2P after a short time, and resets the count if it leaves after a long time. */
function computeFlapCount(state: ModeState, newMode: SyncMode, nowMs: number, options: ModeOptions): number {
  const isLeavingP2p = state.mode === 'P2P' && newMode !== 'P2P';
  if (!isLeavingP2p) return state.flapCount;

  const p2pDurationMs = nowMs - (state.p2pModeSinceMs ?? nowMs);
  return p2pDurationMs < options.stableAfterMs ? state.flapCount + 1 : 0;
}

function computeFailbackDelayMs(
  flapCount: number,
  { failbackDelayMs, maxFailbackDelayMs }: ModeOptions,
): number {
  const doublings = Math.min(flapCount, MAX_DELAY_DOUBLINGS);
  return Math.min(maxFailbackDelayMs, failbackDelayMs * 2 ** doublings);
}

/** Returns the target mode, except that the mode stays HTTP until the failback delay has passed. */
function decideMode(state: ModeState, evidence: ModeEvidence, nowMs: number, options: ModeOptions): SyncMode {
  const targetMode = getTargetMode(state.forced, evidence);
  if (!state.hasBeenInP2pMode) return targetMode;

  const isUsingWorkingHttp = state.mode === 'HTTP' && evidence.httpReachedCount > 0;
  const isFailback = state.forced === null && targetMode === 'P2P' && isUsingWorkingHttp;
  const p2pUptimeMs = nowMs - (state.p2pWorkingSinceMs ?? nowMs);
  // mutation point: wait-before-return
  if (isFailback && p2pUptimeMs < computeFailbackDelayMs(state.flapCount, options)) return 'HTTP';
  return targetMode;
}

/** Returns the code that explains a switch in events and in the node's status. */
function getSwitchReason(
  newMode: SyncMode,
  forcedMode: 'P2P' | 'HTTP' | null,
  evidence: ModeEvidence,
): string {
  if (forcedMode !== null) {
    const lung = forcedMode.toLowerCase();
    return newMode === 'NONE' ? `forced_${lung}_reaches_nobody` : `forced_${lung}`;
  }

  switch (newMode) {
    case 'P2P':
      return 'p2p_reaches_members';
    case 'HTTP':
      return 'p2p_silent_http_answers';
    case 'NONE':
      // Without a forced lung, the mode is NONE only if P2P reaches no member, so `undecided` is only a fallback.
      return evidence.p2pReachedCount === 0 ? 'both_lungs_silent' : 'undecided';
  }
}
