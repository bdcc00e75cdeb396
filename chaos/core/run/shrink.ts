/** Finds the fewest and shortest steps of a failed run's schedule with which the same checkers still fail. */
import { shrinkSchedule } from '../nemesis/shrink.ts';
import type { Schedule } from '../nemesis/schedule.ts';
import type { Results, Run } from './results.ts';
import { scheduleOf } from './run.ts';
import type { RunOptions } from './run.ts';

export interface ShrinkOptions extends RunOptions {
  /** names of checkers, all of which must fail again */
  readonly failed: readonly string[];
  readonly runsMax: number;
}

export interface Shrunk {
  readonly schedule: Schedule;
  readonly runs: number;
  /** the run with the smallest failing schedule; null: no smaller one failed */
  readonly smallest: Run | null;
  /** runs in which the lab itself failed */
  readonly errors: readonly Run[];
}

export async function shrinkRun(
  options: ShrinkOptions,
  run: (options: RunOptions) => Promise<Run>,
): Promise<Shrunk> {
  const { failed, runsMax, progress } = options;
  let smallest: Run | null = null;
  const errors: Run[] = [];
  const fails = async (schedule: Schedule): Promise<boolean> => {
    options.signal.throwIfAborted();
    const ended = await run({ ...options, scenario: { ...options.scenario, schedule: () => schedule } });
    const { verdict } = ended.results;
    const isSame = failed.every((name) => failedIn(ended.results).includes(name));
    progress(`${schedule.steps.length} steps: ${verdict}${isSame ? ', as before' : ''}`);
    if (verdict === 'error') errors.push(ended);
    if (isSame) smallest = ended;
    return isSame;
  };
  const { schedule, runs } = await shrinkSchedule(scheduleOf(options), fails, { runsMax });
  return { schedule, runs, smallest, errors };
}

/** The names of the checkers that failed. */
export function failedIn({ checks }: Pick<Results, 'checks'>): readonly string[] {
  return checks.flatMap(({ verdict, checker }) => (verdict === 'fail' ? checker : []));
}
