/** Repeats a run from its schedule.json, without the file of its scenario. */
import { RunUnreadableError, readOrder } from './run-directory.ts';
import type { RunOptions } from './run.ts';

/** The setting that marks a run in which the lab has planted a defect. */
export const PLANTED = 'planted';

/** @returns the options of that run. @throws RunUnreadableError */
export function recordedIn(
  directory: string,
): Omit<RunOptions, 'target' | 'resultsIn' | 'signal' | 'progress'> {
  const { scenario: name, says, schedule, ...options } = readOrder(directory);
  const { claims, exceptions, settings } = schedule;
  if (PLANTED in settings)
    throw new RunUnreadableError(
      `${directory}: this run had a planted defect; repeat it with mutants --target`,
    );
  return { ...options, scenario: { name, says, claims, exceptions, schedule: () => schedule } };
}
