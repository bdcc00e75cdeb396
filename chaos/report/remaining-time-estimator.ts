/**
 * Estimates the remaining time of a gate (a set of scenarios that must all pass), for the progress bar.
 *
 * The schedule of each scenario gives an initial guess of its duration. The scenarios that have finished show how much
 * slower or faster than these guesses the machine is, and the remaining guesses are scaled by that factor. A simple
 * rate of scenarios per second would not work: the rate is unknown until the first scenario ends, and some scenarios
 * take ten times as long as others.
 */
import { guessScenarioDurationMs, TYPICAL_DURATIONS_MS } from '../core/run/duration-guess.ts';
import { createGateRunOptions } from '../core/run/gate.ts';
import type { GateOptions, PlannedRun } from '../core/run/gate.ts';
import type { GateEntry } from '../core/target.ts';

/**
 * A part of a run: the start of its cluster, one of its scenarios (a `GateEntry`), or the end with the final reads and
 * the clean-up. A gate consists of several runs, each with a cluster of its own.
 */
type Phase = 'start' | GateEntry | 'end';

/**
 * The sums of guessed and of real durations both start at this value. Their ratio therefore starts at 1, and a single
 * short scenario cannot change it much.
 */
const INITIAL_WEIGHT_MS = 10_000;

export class RemainingTimeEstimator {
  readonly #options: GateOptions;
  readonly #getTimeMs: () => number;
  /** Caches the guessed duration of each scenario. */
  readonly #scenarioGuessesMs = new Map<GateEntry, number>();
  /** The phases that have not finished yet, beginning with the current phase. */
  #remainingPhases: readonly Phase[] = [];
  #phaseStartedAt = 0;
  /** The guessed duration of the whole gate. */
  #totalGuessMs = 0;
  /** The sum of the guessed durations of all finished scenarios. */
  #finishedGuessMs = INITIAL_WEIGHT_MS;
  /** The sum of the real durations of all finished scenarios. */
  #finishedActualMs = INITIAL_WEIGHT_MS;

  constructor(options: GateOptions, getTimeMs: () => number = () => performance.now()) {
    this.#options = options;
    this.#getTimeMs = getTimeMs;
  }

  /**
   * Records that a run begins.
   *
   * @param remainingRuns The run that begins now, followed by all later runs.
   */
  startRun(remainingRuns: readonly PlannedRun[]): void {
    this.#remainingPhases = remainingRuns.flatMap((run): readonly Phase[] => ['start', ...run.parts, 'end']);
    this.#phaseStartedAt = this.#getTimeMs();
    // The first run sees all phases, so its sum is the total. The smaller sums of later runs must not replace it.
    this.#totalGuessMs = Math.max(this.#totalGuessMs, this.#sumRemainingGuessesMs());
  }

  /** Records that a scenario begins, which implies that all phases before it have finished. */
  startScenario(entry: GateEntry): void {
    const scenarioIndex = this.#remainingPhases.indexOf(entry);
    this.#remainingPhases = this.#remainingPhases.slice(scenarioIndex);
    this.#phaseStartedAt = this.#getTimeMs();
  }

  /**
   * Records that the current scenario has ended. Only scenarios that were really executed are used to measure the speed
   * of the machine. The start of a cluster is not used, because it may include building images.
   */
  finishScenario(entry: GateEntry, { isSkipped }: { readonly isSkipped: boolean }): void {
    if (!isSkipped) {
      this.#finishedGuessMs += this.#guessDurationMs(entry);
      this.#finishedActualMs += this.#getTimeMs() - this.#phaseStartedAt;
    }
    this.#remainingPhases = this.#remainingPhases.slice(1);
    this.#phaseStartedAt = this.#getTimeMs();
  }

  /** Returns the estimated remaining time, and the fraction of the gate (from 0 to 1) that is finished. */
  computeEstimate(): { readonly remainingMs: number; readonly shareDone: number } {
    const [currentPhase] = this.#remainingPhases;
    if (currentPhase === undefined) return { remainingMs: 0, shareDone: 0 };

    // Multiplying a guessed duration by this factor gives the expected real duration on this machine.
    const slowdownFactor = this.#finishedActualMs / this.#finishedGuessMs;

    // The progress within the current phase is capped at its guess, so that an overrun does not shorten later phases.
    const elapsedInPhaseMs = this.#getTimeMs() - this.#phaseStartedAt;
    const completedGuessMs = Math.min(elapsedInPhaseMs / slowdownFactor, this.#guessDurationMs(currentPhase));

    const remainingGuessMs = this.#sumRemainingGuessesMs() - completedGuessMs;
    return {
      remainingMs: remainingGuessMs * slowdownFactor,
      shareDone: 1 - remainingGuessMs / this.#totalGuessMs,
    };
  }

  #sumRemainingGuessesMs(): number {
    return this.#remainingPhases.reduce((sum, phase) => sum + this.#guessDurationMs(phase), 0);
  }

  #guessDurationMs(phase: Phase): number {
    if (typeof phase === 'string') return TYPICAL_DURATIONS_MS[phase];

    const guessMs =
      this.#scenarioGuessesMs.get(phase) ??
      guessScenarioDurationMs(createGateRunOptions(phase, this.#options));
    this.#scenarioGuessesMs.set(phase, guessMs);
    return guessMs;
  }
}
