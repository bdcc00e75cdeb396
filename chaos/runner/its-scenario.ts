/** The scenario of a finished run. */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { BadFileError } from '../kernel/files.ts';
import { readOwnScenario, SCENARIOS } from '../lattice/scenarios/index.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { FILES, RunUnreadableError } from './run-directory.ts';

/**
 * Uses the run's copy of the scenario file only if the lab has no scenario of this name. Otherwise a pack could replace
 * the checkers of a built-in scenario with weaker ones.
 *
 * @throws RunUnreadableError
 */
export function scenarioOfRun(directory: string, name: string): Scenario {
  const file = path.join(directory, FILES.scenario);
  try {
    const scenario = SCENARIOS.get(name) ?? (existsSync(file) ? readOwnScenario(file) : null);
    if (scenario?.name === name) return scenario;
  } catch (error) {
    throw error instanceof BadFileError ? new RunUnreadableError(error.message) : error;
  }
  throw new RunUnreadableError(`this lab has no scenario ${name}`);
}
