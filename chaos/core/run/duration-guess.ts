/** Guesses how long the parts of a run take, for the progress bar and for dividing a gate into shards. */
import { getStepEndMs, groupStepsByRound } from '../nemesis/schedule.ts';
import { createRunSchedule } from './run.ts';

/**
 * The typical durations of a run's start, of its end, and of the overhead of one round. They were measured with five
 * containers on two cores.
 *
 * A round is a group of a scenario's steps, followed by a recovery. Its overhead consists of verifying the faults and
 * waiting for that recovery.
 */
export const TYPICAL_DURATIONS_MS = { start: 12_000, end: 10_000, round: 4_000 };

/** Guesses a scenario's duration from its schedule. Each round lasts until its last step ends, plus an overhead. */
export function guessScenarioDurationMs(options: Parameters<typeof createRunSchedule>[0]): number {
  try {
    let durationMs = 0;
    for (const steps of groupStepsByRound(createRunSchedule(options))) {
      const lastStepEndMs = Math.max(0, ...steps.map(getStepEndMs));
      durationMs += lastStepEndMs + TYPICAL_DURATIONS_MS.round;
    }
    return durationMs;
  } catch {
    // A scenario whose schedule cannot be created ends at once. Its run reports the error, so it is ignored here.
    return 0;
  }
}
