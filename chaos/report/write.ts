/** Runs and gates together with their reports: progress and outcome on the terminal, report.html and junit.xml. */
import { appendFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { runGate } from '../core/run/gate.ts';
import type { Gate, Run } from '../core/run/results.ts';
import { FILES } from '../core/run/run-directory.ts';
import { run } from '../core/run/run.ts';
import type { RunOptions } from '../core/run/run.ts';
import { renderGateOutcome } from './gate-outcome.ts';
import { renderGateReport } from './html/gate-report.ts';
import { renderReport } from './html/run-report.ts';
import { renderGateJunit, renderJunit } from './junit.ts';
import { Progress } from './progress.ts';
import type { ProgressOptions } from './progress.ts';
import { renderSummary } from './summary.ts';
import { TimelineBuilder } from './timeline.ts';

/** As `run`, and writes the reports into its directory. */
export async function runAndReport(options: RunOptions): Promise<Run> {
  const { target, nodes } = options;
  const timeline = new TimelineBuilder(target.createLayout(nodes).nodes, target.workloads);
  const ended = await run({
    ...options,
    listener: (op) => {
      timeline.add(op);
      options.listener?.(op);
    },
  });
  const { results, proofs, directory } = ended;
  const evidence = { version: results.version, proofs };
  const page = renderReport({ results, evidence, timeline: timeline.build(), target });
  writeFileSync(path.join(directory, FILES.junit), renderJunit([ended]));
  writeFileSync(path.join(directory, FILES.report), page);
  return ended;
}

/**
 * As `runGate`. Shows its progress and its outcome, and writes the reports into its directory. A preliminary gate gets
 * only one line, unless it makes the next gate pointless.
 */
export async function runGateAndReport(options: ProgressOptions, runOne = runAndReport): Promise<Gate> {
  const progress = new Progress(process.stdout, process.env, options);
  const gate = await runGate(options, { run: runOne, observer: progress }).finally(() => progress.stop());
  writeFileSync(path.join(gate.directory, FILES.junit), renderGateJunit(gate));
  writeFileSync(path.join(gate.directory, FILES.report), renderGateReport(gate));

  if (options.isPreliminary === true && !isFinal(gate)) {
    const { verdict, tookMs } = gate.results;
    const outcome = `${verdict.toUpperCase()} in ${(tookMs / 1000).toFixed(1)} s`;
    progress.printResult(verdict, `a preliminary run on ${options.backend} nodes: ${outcome}`);
    return gate;
  }

  process.stdout.write(renderGateOutcome(gate, { verbose: options.verbose === true }));
  const summary = process.env['GITHUB_STEP_SUMMARY'] ?? '';
  if (summary !== '') appendFileSync(summary, renderSummary(gate));
  return gate;
}

/** Whether a preliminary gate has failed or was stopped, so that no other gate should follow. */
export function isFinal({ results }: Gate): boolean {
  return !['pass', 'inconclusive'].includes(results.verdict);
}
