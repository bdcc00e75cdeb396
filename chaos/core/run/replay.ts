/** Repeats a run from its schedule.json, without the file of its scenario. */
import { readRunPlan } from './run-directory.ts';
import type { RunOptions } from './run.ts';

/** @returns the options of that run. @throws RunUnreadableError */
export function recordedIn(
  directory: string,
): Omit<RunOptions, 'target' | 'resultsIn' | 'signal' | 'progress'> {
  const { scenario: name, says, schedule, ...options } = readRunPlan(directory);
  const { claims, exceptions } = schedule;
  return { ...options, scenario: { name, says, claims, exceptions, schedule: () => schedule } };
}
