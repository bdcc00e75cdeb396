/** The current mode, when it began, and the last switch. The table in mode.ts decides; this only remembers. */
import { always, sometimes } from '../assertions.ts';
import type { ModeReport } from '../read-view.ts';
import type { Step } from '../step.ts';
import type { ModeOptions } from './options.ts';
import { INITIAL_MODE, isSteady, nextMode, type ModeEvidence, type ModeState } from './mode.ts';

export type ModeSwitch = NonNullable<ModeReport['lastSwitch']>;

/** Holds the mode, and applies `nextMode` after each step. */
export class CurrentMode {
  readonly #step: Step;
  readonly #options: ModeOptions;
  #state: ModeState = INITIAL_MODE;
  /** the evidence of the last decision */
  #evidence: ModeEvidence = { p2pReached: 0, httpReached: 0 };
  /** ms since the epoch; null before the start */
  #since: number | null = null;
  #lastSwitch: ModeSwitch | null = null;

  constructor(step: Step, options: ModeOptions) {
    this.#step = step;
    this.#options = options;
  }

  get state(): ModeState {
    return this.#state;
  }

  start(): void {
    this.#since = this.#step.wallMs;
  }

  /** @param mode the only lung that may be used; null: the evidence decides */
  force(mode: 'P2P' | 'HTTP' | null): void {
    // mutation point: force-lung
    this.#state = { ...this.#state, forced: mode };
  }

  /** Called after every step; most steps change no evidence. @returns the switch, if there was one */
  judge(evidence: ModeEvidence): ModeSwitch | null {
    const { p2pReached, httpReached } = this.#evidence;
    const isOld = p2pReached === evidence.p2pReached && httpReached === evidence.httpReached;
    if (isOld && isSteady(this.#state, this.#evidence)) return null;
    this.#evidence = evidence;
    const { state, reason } = nextMode(this.#state, evidence, this.#step.now, this.#options);
    const from = this.#state.mode;
    this.#state = state;
    always(
      state.mode !== 'P2P' || evidence.p2pReached > 0,
      'the mode is P2P only while gossip reaches a member',
    );
    always(
      state.mode !== 'HTTP' || evidence.httpReached > 0,
      'the mode is HTTP only while HTTP reaches a member',
    );
    always(
      state.forced === null || state.mode === state.forced || state.mode === 'NONE',
      'a forced lung excludes the other one',
    );
    always(
      state.forced !== null || state.mode !== 'NONE' || evidence.p2pReached + evidence.httpReached === 0,
      'the mode is NONE only while no lung reaches a member',
    );
    sometimes(state.flaps > 1, 'P2P flaps');
    if (reason === null) return null;
    this.#since = this.#step.wallMs;
    this.#lastSwitch = { from, to: state.mode, reason, at: this.#since };
    return this.#lastSwitch;
  }

  report(): ModeReport {
    // mutation point: report-mode
    const { mode, forced } = this.#state;
    return { mode, forced, since: this.#since ?? this.#step.wallMs, lastSwitch: this.#lastSwitch };
  }
}
