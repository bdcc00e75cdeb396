/** One round of a scenario. Its report stays in chaos-results. */
import path from 'node:path';
import { runAndReport } from 'aethel-chaos/plugin';
import type { Run } from 'aethel-chaos/plugin';
import type { RunOptions } from '../../chaos/core/run/run.ts';

export function playOnce(
  options: Pick<RunOptions, 'target' | 'scenario' | 'backend' | 'seed'>,
): Promise<Run> {
  return runAndReport({
    ...options,
    nodes: null,
    rounds: 1,
    durationMs: null,
    resultsDirectory: path.resolve('chaos-results/planted'),
    signal: new AbortController().signal,
    reportProgress: () => undefined,
  });
}
