/** Runs and gates together with their reports: progress and tables on the terminal, report.html and junit.xml. */
import { appendFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { runGate } from '../core/run/gate.ts';
import type { GateOptions } from '../core/run/gate.ts';
import type { Gate, Run } from '../core/run/results.ts';
import { FILES } from '../core/run/run-directory.ts';
import { run } from '../core/run/run.ts';
import type { RunOptions } from '../core/run/run.ts';
import { renderGateReport } from './html/gate-report.ts';
import { renderReport } from './html/run-report.ts';
import { renderGateJunit, renderJunit } from './junit.ts';
import { Progress } from './progress.ts';
import { renderSummary } from './summary.ts';
import { renderGate } from './text.ts';
import { TimelineBuilder } from './timeline.ts';

/** As `run`, and writes the reports into its directory. */
export async function runAndReport(options: RunOptions): Promise<Run> {
  const { target, nodes } = options;
  const timeline = new TimelineBuilder(target.layout(nodes).nodes, target.workloads);
  const ended = await run({ ...options, listener: (op) => timeline.add(op) });
  const { results, proofs, directory } = ended;
  const evidence = { version: results.version, proofs };
  const page = renderReport({ results, evidence, timeline: timeline.build(), target });
  writeFileSync(path.join(directory, FILES.junit), renderJunit([ended]));
  writeFileSync(path.join(directory, FILES.report), page);
  return ended;
}

/** As `runGate`. Shows its progress, and writes the reports into its directory. @param isShown its tables too */
export async function runGateAndReport(
  options: GateOptions,
  runOne = runAndReport,
  isShown: (gate: Gate) => boolean = () => true,
): Promise<Gate> {
  const progress = new Progress(process.stdout, process.env);
  const gate = await runGate(options, { run: runOne, progress }).finally(() => progress.release());
  writeFileSync(path.join(gate.directory, FILES.junit), renderGateJunit(gate));
  writeFileSync(path.join(gate.directory, FILES.report), renderGateReport(gate));
  if (!isShown(gate)) return gate;
  process.stdout.write(renderGate(gate));
  const summary = process.env['GITHUB_STEP_SUMMARY'] ?? '';
  if (summary !== '') appendFileSync(summary, renderSummary(gate));
  return gate;
}
