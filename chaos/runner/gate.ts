/**
 * The gate runs every scenario that must pass, one after the other, each on a new cluster. Its verdict is the worst of
 * all. Scenarios that this machine does not support are reported, and never count as passed.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { LabBackend } from '../kernel/cluster.ts';
import { renderGateReport } from '../reports/html/gate-report.ts';
import { renderJunit } from '../reports/junit.ts';
import { GATE_VERSION, toldByGate, type Run } from '../reports/results.ts';
import type { GateResults } from '../reports/results.ts';
import type { Scenario } from '../scenarios/scenario.ts';
import { describeEnvironment } from './environment.ts';
import { FILES, makeRunDirectory, newRunId, writeJson } from './run-directory.ts';
import { run } from './run.ts';
import type { Target } from './target.ts';
import { worstOf } from './verdict.ts';

export interface GateOptions {
  readonly target: Target;
  readonly scenarios: readonly Scenario[];
  readonly backend: LabBackend;
  readonly nodes: number;
  readonly seed: number;
  /** see `RunOptions` */
  readonly strictTiming?: boolean;
  readonly resultsIn: string;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
  /** called after each scenario */
  readonly ended: (run: Run) => void;
}

export interface Gate {
  readonly results: GateResults;
  readonly runs: readonly Run[];
  readonly directory: string;
}

export async function runGate(options: GateOptions): Promise<Gate> {
  const startedAt = new Date();
  const clock = performance.now();
  const gateId = `gate-${newRunId()}`;
  const directory = makeRunDirectory(options.resultsIn, gateId);
  const runs: Run[] = [];
  for (const scenario of options.scenarios) {
    if (options.signal.aborted) break;
    options.progress(`${runs.length + 1}/${options.scenarios.length} ${scenario.name}`);
    const ended = await run({
      target: options.target,
      scenario,
      backend: options.backend,
      nodes: options.nodes,
      seed: options.seed,
      strictTiming: options.strictTiming ?? false,
      rounds: 1,
      durationMs: null,
      resultsIn: directory,
      signal: options.signal,
      progress: (line) => options.progress(`${scenario.name}: ${line}`),
    });
    runs.push(ended);
    options.ended(ended);
  }
  const results: GateResults = {
    version: GATE_VERSION,
    gateId,
    backend: options.backend,
    nodes: options.nodes,
    seed: options.seed,
    startedAt: startedAt.toISOString(),
    tookMs: Math.round(performance.now() - clock),
    verdict: options.signal.aborted ? 'interrupted' : worstOf(runs.map((one) => one.results.verdict)),
    runs: runs.map((one) => toldByGate(one.results, path.basename(one.directory))),
    environment: await describeEnvironment(options.backend === 'containers'),
    messages: runs.flatMap(({ results: { reasons, messages } }) =>
      messages.filter(({ text }) => reasons.includes(text)),
    ),
  };
  writeJson(directory, FILES.results, results);
  writeFileSync(path.join(directory, FILES.junit), renderJunit(runs));
  writeFileSync(path.join(directory, FILES.report), renderGateReport(results));
  return { results, runs, directory };
}
