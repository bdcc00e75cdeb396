/** One round of a scenario. Its report stays in chaos-results. */
import path from 'node:path';
import { runAndReport } from '../../chaos/plugin.ts';
import type { Run, RunOptions } from '../../chaos/plugin.ts';

export function playOnce(
  options: Pick<RunOptions, 'target' | 'scenario' | 'backend' | 'seed'>,
): Promise<Run> {
  return runAndReport({
    ...options,
    nodes: null,
    rounds: 1,
    durationMs: null,
    resultsIn: path.resolve('chaos-results/planted'),
    signal: new AbortController().signal,
    progress: () => undefined,
  });
}
