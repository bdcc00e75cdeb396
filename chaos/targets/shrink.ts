/** Finds the fewest and shortest faults with which an experiment still breaks the same claims. */
import path from 'node:path';
import { shrinkSchedule } from '../nemesis/shrink.ts';
import type { Run } from '../reports/results.ts';
import { newRunId } from '../runner/run-directory.ts';
import { readExperimentOrder, runExperiment } from './run.ts';
import type { ExperimentOptions } from './run.ts';
import type { Target } from './target.ts';

export interface ShrinkOptions extends Pick<ExperimentOptions, 'resultsIn' | 'signal' | 'progress'> {
  readonly runsMax: number;
}

/**
 * @param directory of a failed run
 * @param failed names of claims, all of which must break again
 * @returns the directory of the smallest run that fails (the given one if no smaller one does), and the runs in which
 *   the lab itself failed
 */
export async function shrinkExperiment(
  target: Target,
  directory: string,
  failed: readonly string[],
  { runsMax, ...options }: ShrinkOptions,
): Promise<{ readonly smallest: string; readonly errors: readonly Run[] }> {
  const { experiment, ...order } = readExperimentOrder(directory);
  const resultsIn = path.join(options.resultsIn, `shrink-${newRunId()}`);
  const whole = { steps: experiment.steps.map((step) => ({ step, holdMs: step.for })) };
  let smallest = directory;
  const errors: Run[] = [];
  const fails = async (candidate: typeof whole): Promise<boolean> => {
    options.signal.throwIfAborted();
    if (candidate.steps.length === 0) return false;
    const steps = candidate.steps.map(({ step, holdMs }) => ({ ...step, for: holdMs }));
    const run = await runExperiment({
      ...options,
      ...order,
      target,
      resultsIn,
      experiment: { ...experiment, steps },
    });
    const isSame = failed.every((name) =>
      run.results.checks.some(({ checker, verdict }) => checker === name && verdict === 'fail'),
    );
    options.progress(`${steps.length} steps: ${run.results.verdict}${isSame ? ', as before' : ''}`);
    if (run.results.verdict === 'error') errors.push(run);
    if (isSame) smallest = run.directory;
    return isSame;
  };
  await shrinkSchedule(whole, fails, { runsMax });
  return { smallest, errors };
}
