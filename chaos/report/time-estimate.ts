/**
 * Estimates how long a gate still needs. The schedule of each scenario gives a first guess, and the scenarios that have
 * finished show how much slower or faster this machine is. A rate of scenarios per second would not do: it is unknown
 * until the first scenario ends, and some scenarios take ten times as long as others.
 */
import { endOf, roundsOf } from '../core/nemesis/schedule.ts';
import { runOf } from '../core/run/gate.ts';
import type { GateOptions, PlannedRun } from '../core/run/gate.ts';
import { scheduleOf } from '../core/run/run.ts';
import type { GateEntry } from '../core/target.ts';

/** A stretch of a run: the start of its cluster, one of its scenarios, or the final reads and the clean-up. */
type Phase = 'start' | GateEntry | 'end';

/** These guesses come from five containers on two cores. A round needs time for its proofs and its recovery. */
const GUESSES_MS = { start: 12_000, end: 10_000, round: 4_000 };
/** The first guess counts as much as this much measured time, so that one short scenario does not decide the pace. */
const FIRST_GUESS_WEIGHT_MS = 10_000;

export class TimeEstimate {
  readonly #options: GateOptions;
  readonly #now: () => number;
  readonly #guessesMs = new Map<GateEntry, number>();
  /** The current phase comes first. */
  #phases: readonly Phase[] = [];
  #phaseStartedAt = 0;
  #totalGuessMs = 0;
  #finishedGuessMs = FIRST_GUESS_WEIGHT_MS;
  #finishedActualMs = FIRST_GUESS_WEIGHT_MS;

  constructor(options: GateOptions, now: () => number = () => performance.now()) {
    this.#options = options;
    this.#now = now;
  }

  /** @param runs the run that starts now, followed by all later runs */
  startRun(runs: readonly PlannedRun[]): void {
    this.#phases = runs.flatMap(({ parts }): readonly Phase[] => ['start', ...parts, 'end']);
    this.#phaseStartedAt = this.#now();
    this.#totalGuessMs = Math.max(this.#totalGuessMs, this.#sumGuessesMs());
  }

  startScenario(entry: GateEntry): void {
    this.#phases = this.#phases.slice(this.#phases.indexOf(entry));
    this.#phaseStartedAt = this.#now();
  }

  /** Only scenarios that really ran tell the pace. The start of a cluster does not, because it may build images. */
  finishScenario(entry: GateEntry, { isSkipped }: { readonly isSkipped: boolean }): void {
    if (!isSkipped) {
      this.#finishedGuessMs += this.#guessMs(entry);
      this.#finishedActualMs += this.#now() - this.#phaseStartedAt;
    }
    this.#phases = this.#phases.slice(1);
    this.#phaseStartedAt = this.#now();
  }

  compute(): { readonly remainingMs: number; readonly shareDone: number } {
    const [currentPhase] = this.#phases;
    if (currentPhase === undefined) return { remainingMs: 0, shareDone: 0 };

    const pace = this.#finishedActualMs / this.#finishedGuessMs;
    const elapsedMs = this.#now() - this.#phaseStartedAt;
    const doneOfPhaseMs = Math.min(elapsedMs / pace, this.#guessMs(currentPhase));
    const remainingGuessMs = this.#sumGuessesMs() - doneOfPhaseMs;
    return { remainingMs: remainingGuessMs * pace, shareDone: 1 - remainingGuessMs / this.#totalGuessMs };
  }

  #sumGuessesMs(): number {
    return this.#phases.reduce((sum, phase) => sum + this.#guessMs(phase), 0);
  }

  #guessMs(phase: Phase): number {
    if (typeof phase === 'string') return GUESSES_MS[phase];
    const guessMs = this.#guessesMs.get(phase) ?? guessScenarioMs(phase, this.#options);
    this.#guessesMs.set(phase, guessMs);
    return guessMs;
  }
}

function guessScenarioMs(entry: GateEntry, options: GateOptions): number {
  try {
    const rounds = roundsOf(scheduleOf(runOf(entry, options)));
    return rounds.reduce((sum, steps) => sum + Math.max(0, ...steps.map(endOf)) + GUESSES_MS.round, 0);
  } catch {
    // A scenario without a schedule takes no time. Its run reports why it has none.
    return 0;
  }
}
