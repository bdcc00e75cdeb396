/**
 * Stores the node's current mode. A node has two transports, called lungs: P2P (gossip) and HTTP. The mode names the
 * lung that carries data now, or is NONE if neither lung reaches a member. The rules for changing the mode are in
 * mode.ts.
 */
import { always, sometimes } from '../assertions.ts';
import type { ModeReport } from '../read-view.ts';
import type { Step } from '../step.ts';
import type { ModeOptions } from './options.ts';
import {
  INITIAL_MODE_STATE,
  isSteady,
  computeModeTransition,
  type ModeEvidence,
  type ModeState,
} from './mode.ts';

export type ModeSwitch = NonNullable<ModeReport['lastSwitch']>;

/** Holds the mode, the time at which it began, and the last switch. */
export class CurrentMode {
  /** Provides the time of the current step. A step is the handling of one event by the node's protocol logic. */
  readonly #step: Step;
  readonly #options: ModeOptions;
  #state: ModeState = INITIAL_MODE_STATE;
  /** The numbers of members that each lung reached at the last decision. */
  #evidence: ModeEvidence = { p2pReachedCount: 0, httpReachedCount: 0 };
  /** When the current mode began, in ms since the epoch. Null before `start` is called. */
  #modeStartMs: number | null = null;
  #lastSwitch: ModeSwitch | null = null;

  constructor(step: Step, options: ModeOptions) {
    this.#step = step;
    this.#options = options;
  }

  get state(): ModeState {
    return this.#state;
  }

  start(): void {
    this.#modeStartMs = this.#step.wallMs;
  }

  /**
   * Restricts the node to one lung, or lifts the restriction.
   *
   * @param mode The only lung that may be used, or null to choose the lung automatically.
   */
  force(mode: 'P2P' | 'HTTP' | null): void {
    // mutation point: force-lung
    this.#state = { ...this.#state, forced: mode };
  }

  /**
   * Decides the mode from the number of members that each lung reaches. Is called after every step.
   *
   * @returns The switch to another mode, or null if the mode stays the same.
   */
  evaluate(evidence: ModeEvidence): ModeSwitch | null {
    // Most steps do not change the evidence. There is then nothing to decide, unless a delayed switch back to P2P is
    // pending. `isSteady` is false in that case.
    const { p2pReachedCount, httpReachedCount } = this.#evidence;
    const isEvidenceUnchanged =
      p2pReachedCount === evidence.p2pReachedCount && httpReachedCount === evidence.httpReachedCount;
    if (isEvidenceUnchanged && isSteady(this.#state, this.#evidence)) return null;

    const previousMode = this.#state.mode;
    this.#evidence = evidence;
    const { state, reason } = computeModeTransition(this.#state, evidence, this.#step.now, this.#options);
    this.#state = state;
    this.#assertInvariants(state, evidence);
    // There is a reason only if the mode has changed.
    if (reason === null) return null;

    this.#modeStartMs = this.#step.wallMs;
    this.#lastSwitch = { from: previousMode, to: state.mode, reason, at: this.#modeStartMs };
    return this.#lastSwitch;
  }

  #assertInvariants(state: ModeState, evidence: ModeEvidence): void {
    const { mode, forced: forcedMode } = state;
    const { p2pReachedCount, httpReachedCount } = evidence;

    // `always` asserts a condition. Each message states the rule that the condition expresses.
    always(mode !== 'P2P' || p2pReachedCount > 0, 'the mode is P2P only while gossip reaches a member');
    always(mode !== 'HTTP' || httpReachedCount > 0, 'the mode is HTTP only while HTTP reaches a member');

    const isForced = forcedMode !== null;
    always(!isForced || mode === forcedMode || mode === 'NONE', 'a forced lung excludes the other one');

    const isAnyMemberReached = p2pReachedCount + httpReachedCount > 0;
    always(
      isForced || mode !== 'NONE' || !isAnyMemberReached,
      'the mode is NONE only while no lung reaches a member',
    );

    // `sometimes` only marks a rare case that the tests should reach. P2P flaps if it fails again soon after a switch
    // to it.
    sometimes(state.flapCount > 1, 'P2P flaps');
  }

  createReport(): ModeReport {
    // mutation point: report-mode
    const { mode, forced } = this.#state;
    return { mode, forced, since: this.#modeStartMs ?? this.#step.wallMs, lastSwitch: this.#lastSwitch };
  }
}
