/**
 * Lets the `replay` and `shrink` commands repeat an earlier run. The run's schedule.json contains everything that they
 * need, so the file of the original scenario is not required.
 */
import type { Scenario } from '../scenario/scenario.ts';
import { readRunPlan } from './run-directory.ts';
import type { RunOptions } from './run.ts';

/**
 * Reads the options that repeat the run in this directory. The scenario in these options does not plan any steps, but
 * always returns the recorded schedule.
 *
 * @throws RunUnreadableError if schedule.json is missing or invalid
 */
export function readReplayOptions(
  directory: string,
): Omit<RunOptions, 'target' | 'resultsDirectory' | 'signal' | 'reportProgress'> {
  const {
    scenario: scenarioName,
    says: description,
    schedule: recordedSchedule,
    ...options
  } = readRunPlan(directory);
  const scenario: Scenario = {
    name: scenarioName,
    says: description,
    claims: recordedSchedule.claims,
    exceptions: recordedSchedule.exceptions,
    createSchedule: () => recordedSchedule,
  };
  return { ...options, scenario };
}
