/** Finds the fewest and shortest steps of a failed run's schedule with which the same checker still fails. */
import { shrinkSchedule } from '../nemesis/shrink.ts';
import type { Schedule } from '../nemesis/schedule.ts';
import { run } from './run.ts';
import type { RunOptions } from './run.ts';
import type { Run } from '../reports/results.ts';

export interface ShrinkRunOptions extends RunOptions {
  readonly schedule: Schedule;
  /** names of checkers, one of which must fail again */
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

export async function shrinkRun(options: ShrinkRunOptions): Promise<Shrunk> {
  const { failed, runsMax, progress } = options;
  let smallest: Run | null = null;
  const errors: Run[] = [];
  const fails = async (schedule: Schedule): Promise<boolean> => {
    options.signal.throwIfAborted();
    const ended = await run({ ...options, schedule });
    const { verdict, checks } = ended.results;
    const isSame = checks.some((check) => check.verdict === 'fail' && failed.includes(check.checker));
    progress(`${schedule.steps.length} steps: ${verdict}${isSame ? ', as before' : ''}`);
    if (verdict === 'error') errors.push(ended);
    if (isSame) smallest = ended;
    return isSame;
  };
  const { schedule, runs } = await shrinkSchedule(options.schedule, fails, { runsMax });
  return { schedule, runs, smallest, errors };
}
