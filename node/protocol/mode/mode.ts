/**
 * Decides `sync_mode` by evidence: one transition table with hysteresis.
 *
 *   gossip reaches a member               → P2P
 *   else an HTTP exchange was fresh       → HTTP
 *   else                                  → NONE
 *
 * Leaving P2P is immediate. Coming back takes `returnAfterMs` during which gossip reaches somebody without a break, so
 * that a flapping lung does not make the mode flap. That wait doubles each time P2P is lost again soon, as in route
 * flap damping (RFC 2439). From NONE the first evidence counts at once, and so does the first gossip after a start:
 * HTTP usually connects earlier, which says nothing against P2P. If an operator forces a lung that reaches nobody, the
 * mode is NONE.
 */
import type { SyncMode } from '../events.ts';
import type { ModeOptions } from './options.ts';

export interface ModeEvidence {
  /** members that gossip reaches now */
  readonly p2pReached: number;
  /** members with a fresh HTTP exchange */
  readonly httpReached: number;
}

export interface ModeState {
  readonly mode: SyncMode;
  readonly forced: 'P2P' | 'HTTP' | null;
  /** since when gossip has reached someone without a break, ms; null when it reaches nobody */
  readonly p2pSince: number | null;
  /** since when the mode is P2P, ms; null when it is not */
  readonly carriedSince: number | null;
  /** whether the mode has been P2P since the start */
  readonly hasCarried: boolean;
  /** times in a row that P2P was lost before it had worked for `steadyMs` */
  readonly flaps: number;
}

export const INITIAL_MODE: ModeState = {
  mode: 'NONE',
  forced: null,
  p2pSince: null,
  carriedSince: null,
  hasCarried: false,
  flaps: 0,
};

export interface ModeStep {
  readonly state: ModeState;
  /** set when the mode changed */
  readonly reason: string | null;
}

/** @param now ms, monotonic */
export function nextMode(
  state: ModeState,
  evidence: ModeEvidence,
  now: number,
  options: ModeOptions,
): ModeStep {
  const p2pSince = evidence.p2pReached === 0 ? null : (state.p2pSince ?? now);
  const mode = decide({ ...state, p2pSince }, evidence, now, options);
  // mutation point: carried-since
  const carriedSince = mode === 'P2P' ? (state.carriedSince ?? now) : null;
  const hasCarried = state.hasCarried || mode === 'P2P';
  const flaps = flapsAfter(state, mode, now, options);
  return {
    state: { mode, forced: state.forced, p2pSince, carriedSince, hasCarried, flaps },
    reason: mode === state.mode ? null : reasonFor(mode, state.forced, evidence),
  };
}

/**
 * Whether the mode stays as it is if only time passes.
 *
 * @param evidence the evidence that led to this state and still holds
 */
export function isSteady({ mode, forced }: ModeState, evidence: ModeEvidence): boolean {
  return mode === destinationOf(forced, evidence);
}

/** What the mode becomes if the evidence stays as it is. */
function destinationOf(forced: ModeState['forced'], { p2pReached, httpReached }: ModeEvidence): SyncMode {
  switch (forced) {
    case 'P2P':
      return p2pReached > 0 ? 'P2P' : 'NONE';
    case 'HTTP':
      return httpReached > 0 ? 'HTTP' : 'NONE';
    case null:
      // mutation point: choose-lung
      return p2pReached > 0 ? 'P2P' : httpReached > 0 ? 'HTTP' : 'NONE';
  }
}

function flapsAfter(
  { mode: from, carriedSince, flaps }: ModeState,
  to: SyncMode,
  now: number,
  { steadyMs }: ModeOptions,
): number {
  if (from !== 'P2P' || to === 'P2P') return flaps;
  return now - (carriedSince ?? now) < steadyMs ? flaps + 1 : 0;
}

/** Ten doublings exceed any sensible maximum. */
function returnAfter(flaps: number, { returnAfterMs, returnMaxMs }: ModeOptions): number {
  return Math.min(returnMaxMs, returnAfterMs * 2 ** Math.min(flaps, 10));
}

function decide(state: ModeState, evidence: ModeEvidence, now: number, options: ModeOptions): SyncMode {
  const destination = destinationOf(state.forced, evidence);
  if (!state.hasCarried) return destination;
  const isReturning =
    state.forced === null && destination === 'P2P' && state.mode === 'HTTP' && evidence.httpReached > 0;
  // mutation point: wait-before-return
  if (isReturning && now - (state.p2pSince ?? now) < returnAfter(state.flaps, options)) return 'HTTP';
  return destination;
}

function reasonFor(to: SyncMode, forced: 'P2P' | 'HTTP' | null, evidence: ModeEvidence): string {
  if (forced !== null)
    return to === 'NONE' ? `forced_${forced.toLowerCase()}_reaches_nobody` : `forced_${forced.toLowerCase()}`;
  switch (to) {
    case 'P2P':
      return 'p2p_reaches_members';
    case 'HTTP':
      return 'p2p_silent_http_answers';
    case 'NONE':
      return evidence.p2pReached === 0 ? 'both_lungs_silent' : 'undecided';
  }
}
