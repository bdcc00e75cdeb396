/** `shrink`: finds the fewest and shortest steps of a failed run with which the same checkers still fail. */
import type { ScheduledStep } from '../nemesis/schedule.ts';
import { failedIn } from '../run/results.ts';
import type { Run } from '../run/results.ts';
import { scheduleOf } from '../run/run.ts';
import type { RunOptions } from '../run/run.ts';
import { FailureReproducer } from './reproducer.ts';
import type { Failure, Judged } from './reproducer.ts';

export interface ShrinkRunOptions extends RunOptions {
  /** The names of the checkers, all of which must fail again. */
  readonly failed: readonly string[];
  readonly runsMax: number;
}

export interface ShrinkResult {
  readonly steps: readonly ScheduledStep[];
  /** All runs that the shrinking has made. */
  readonly runs: readonly Run[];
  /** The run with the smallest failing schedule, or null if no smaller schedule has failed. */
  readonly smallest: Run | null;
}

interface Attempt extends Judged {
  /** Null stands for the original run. */
  readonly run: Run | null;
}

/** Shorter faults go unnoticed, so no fault is shortened below this. */
const HOLD_MIN_MS = 500;

export async function shrinkRun(
  options: ShrinkRunOptions,
  run: (options: RunOptions) => Promise<Run>,
): Promise<ShrinkResult> {
  const { failed, runsMax, progress, signal } = options;
  const schedule = scheduleOf(options);
  // The reproducer follows one name, which here stands for all the checkers together.
  const checker = failed.join(' and ');
  const runs: Run[] = [];
  const attempt = async (steps: readonly ScheduledStep[]): Promise<Attempt> => {
    signal.throwIfAborted();
    const scenario = { ...options.scenario, schedule: () => ({ ...schedule, steps }) };
    const ended = await run({ ...options, scenario });
    runs.push(ended);

    const isSameFailure = failed.every((name) => failedIn(ended.results).includes(name));
    return { verdict: ended.results.verdict, failed: isSameFailure ? [checker] : [], run: ended };
  };

  const describe = (steps: readonly ScheduledStep[]): string => `${steps.length} steps`;
  const reproducer = new FailureReproducer({ repeats: 0, attempt, describe, progress });
  const original: Failure<ScheduledStep, Attempt> = {
    checker,
    steps: schedule.steps,
    seed: schedule.seed,
    attempt: { verdict: 'fail', failed: [checker], run: null },
    repeated: { failed: 0, of: 0 },
  };
  const shrunk = await reproducer.shrink(original, { shorten: halveStep, runsMax });
  return { steps: shrunk.steps, runs, smallest: shrunk.attempt.run };
}

function halveStep(step: ScheduledStep): ScheduledStep | null {
  return step.holdMs < 2 * HOLD_MIN_MS ? null : { ...step, holdMs: Math.round(step.holdMs / 2) };
}
