/**
 * Executes a single run, or a gate (a set of scenarios that must all pass), and writes its reports. The lab's commands
 * start their runs through this file.
 *
 * This folder turns results into reports. Read `html/run-report.ts` and `html/gate-report.ts` for report.html,
 * `junit.ts` for junit.xml, and `progress.ts`, `gate-outcome.ts` and `text.ts` for the output on the terminal.
 */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { runGate } from '../core/run/gate.ts';
import type { CompletedGate, Run } from '../core/run/results.ts';
import { RUN_FILES } from '../core/run/run-directory.ts';
import { run } from '../core/run/run.ts';
import type { RunOptions } from '../core/run/run.ts';
import { renderGateOutcome } from './gate-outcome.ts';
import { renderGateReport } from './html/gate-report.ts';
import { renderRunReport } from './html/run-report.ts';
import { renderGateJunit, renderJunit } from './junit.ts';
import { GateProgressReporter } from './progress.ts';
import type { ProgressOptions } from './progress.ts';
import { appendToJobSummary, renderMarkdownSummary } from './markdown-summary.ts';
import { SummaryPageSet } from './summary-pages.ts';
import { TimelineBuilder } from './timeline.ts';

/** Executes one run, and writes report.html, junit.xml and the workloads' summary pages into the run's directory. */
export async function runAndReport(options: RunOptions): Promise<Run> {
  const { target, nodes: nodeCount } = options;
  const timelineBuilder = new TimelineBuilder(target.createLayout(nodeCount).nodes, target.workloads);
  const summaryPageSet = new SummaryPageSet(target);
  const finishedRun = await run({
    ...options,
    onOperation: (op) => {
      timelineBuilder.add(op);
      summaryPageSet.add(op);
      options.onOperation?.(op);
    },
  });

  const { results, proofs, directory } = finishedRun;
  const summaryPages = summaryPageSet.render(results);
  for (const { fileName, html } of summaryPages) {
    if (html !== null) writeFileSync(path.join(directory, fileName), html);
  }

  // `proofs` holds the evidence that each fault took effect.
  const evidence = { version: results.version, proofs };
  const htmlReport = renderRunReport({
    results,
    evidence,
    timeline: timelineBuilder.build(),
    target,
    summaryPages,
  });
  writeFileSync(path.join(directory, RUN_FILES.junit), renderJunit([finishedRun]));
  writeFileSync(path.join(directory, RUN_FILES.report), htmlReport);
  return finishedRun;
}

/**
 * Runs a gate, prints its progress and its outcome, and writes report.html and junit.xml into the gate's directory.
 *
 * With `options.isPreliminary`, the gate is a fast check on simulated nodes, which precedes the real gate. Its outcome
 * is then printed as a single line, unless the outcome is so bad that the real gate will not run.
 *
 * @param executeRun Executes each run of the gate.
 */
export async function runGateAndReport(
  options: ProgressOptions,
  executeRun = runAndReport,
): Promise<CompletedGate> {
  const progress = new GateProgressReporter(process.stdout, process.env, options);
  const gate = await runGate(options, { run: executeRun, observer: progress }).finally(() => progress.stop());

  writeFileSync(path.join(gate.directory, RUN_FILES.junit), renderGateJunit(gate));
  writeFileSync(path.join(gate.directory, RUN_FILES.report), renderGateReport(gate));

  if (options.isPreliminary === true && !shouldStopAfterPreliminaryGate(gate)) {
    const { verdict, tookMs } = gate.results;
    const outcome = `${verdict.toUpperCase()} in ${(tookMs / 1000).toFixed(1)} s`;
    progress.printResult(verdict, `a preliminary run on ${options.backend} nodes: ${outcome}`);
    return gate;
  }

  process.stdout.write(renderGateOutcome(gate, { verbose: options.verbose === true }));
  appendToJobSummary(renderMarkdownSummary(gate));
  return gate;
}

/** Returns whether a preliminary gate has failed or has been stopped, in which case the real gate should not run. */
export function shouldStopAfterPreliminaryGate(preliminaryGate: CompletedGate): boolean {
  const { verdict } = preliminaryGate.results;
  return verdict !== 'pass' && verdict !== 'inconclusive';
}
