/** Runs a scenario on three simulated nodes, with a fixed seed. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Op, Run, Target } from 'aethel-chaos/plugin';
import { run } from '../../../chaos/core/run/run.ts';
import { newDirectory } from '../../../chaos/test/support/directory.ts';
import { readUserScenario } from '../../scenarios/index.ts';

/** @param source The text of a scenario file. */
export function runSimulated(
  target: Target,
  source: string,
  onOperation: (op: Op) => void,
  signal = new AbortController().signal,
): Promise<Run> {
  const file = path.join(newDirectory(), 'scenario.yml');
  writeFileSync(file, source);
  return run({
    target,
    scenario: readUserScenario(file),
    backend: 'simulated',
    nodes: 3,
    rounds: 1,
    durationMs: null,
    seed: 1,
    resultsDirectory: path.dirname(file),
    signal,
    reportProgress: () => {},
    onOperation,
  });
}
