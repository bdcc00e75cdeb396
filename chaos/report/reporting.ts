/**
 * Executes a single run, or a gate (a set of scenarios that must all pass), and writes its reports. The lab's commands
 * start their runs through this file.
 *
 * This folder turns results into reports. Read `html/run-report.ts` and `html/gate-report.ts` for report.html,
 * `junit.ts` for junit.xml, and `progress.ts`, `gate-outcome.ts` and `text.ts` for the output on the terminal.
 * `shared/folder.ts` explains which files may leave the machine.
 */
import { existsSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { formatDuration } from '../core/util/duration.ts';
import type { Op } from '../core/history/op.ts';
import { readHistory } from '../core/history/reader.ts';
import { runGate, stopsLaterGate } from '../core/run/gate.ts';
import { listRunScenarios } from '../core/run/results.ts';
import type { CompletedGate, Run, RunResults } from '../core/run/results.ts';
import { RUN_FILES } from '../core/run/run-directory.ts';
import { run } from '../core/run/run.ts';
import type { RunOptions } from '../core/run/run.ts';
import { listGateEntries } from '../core/target.ts';
import type { Target } from '../core/target.ts';
import { renderGateOutcome } from './gate-outcome.ts';
import type { ReportedGate } from './gate-tables.ts';
import { renderGateReport } from './html/gate-report.ts';
import { renderRunReport } from './html/run-report.ts';
import { renderGateJunit, renderJunit, writeJunit } from './junit.ts';
import { GateProgressReporter } from './progress.ts';
import type { ProgressOptions } from './progress.ts';
import { appendToJobSummary, renderMarkdownSummary } from './markdown-summary.ts';
import { OverviewBuilder, type ScenarioOverview } from './scenario-overview.ts';
import { markAsShareable } from './shared/folder.ts';
import { writeSharedGate } from './shared/gate.ts';
import { writeSharedRun } from './shared/run.ts';
import { SummaryPageSet } from './summary-pages.ts';
import { TimelineBuilder } from './timeline.ts';

/** A gate and a sweep keep their runs in a directory whose name ends in an id from `createRunId`. */
const PARENT_DIRECTORY_PATTERN = /-\d{8}-\d{6}-[\da-f]{4}[/\\]?$/;

/**
 * Executes one run, and writes report.html, junit.xml, the workloads' summary pages and the folder `shared` into the
 * run's directory.
 */
export async function runAndReport(options: RunOptions): Promise<Run> {
  const localPages = new RunPages(options);
  const localRun = await run(addOperationListener(options, localPages));
  localPages.write(localRun);

  let sharedRun = localRun;
  if (options.target.hasOnlyGeneratedData === true) {
    markAsShareable(localRun.directory);
  } else {
    const sharedPages = new RunPages(options);
    sharedRun = await writeSharedRun(localRun, { ...options, onOperation: (op) => sharedPages.add(op) });
    sharedPages.write(sharedRun);
  }
  writeJunit(renderJunit([sharedRun]), [localRun.directory, sharedRun.directory]);
  return localRun;
}

/**
 * Runs a gate, prints its progress and its outcome, and writes report.html, junit.xml and the folder `shared` into the
 * gate's directory.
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
  const overviewsByRun = new Map<string, readonly ScenarioOverview[]>();
  const executeWithOverview = async (runOptions: RunOptions): Promise<Run> => {
    const overviewBuilder = new OverviewBuilder(runOptions.target, runOptions.nodes);
    const completedRun = await executeRun(addOperationListener(runOptions, overviewBuilder));
    overviewsByRun.set(completedRun.results.runId, overviewBuilder.build(completedRun.results));
    return completedRun;
  };
  const gate = await runGate(options, { run: executeWithOverview, observer: progress }).finally(() =>
    progress.stop(),
  );

  const sharedGate = writeGateReports({ ...gate, overviewsByRun }, options.target);

  if (options.isPreliminary === true && !stopsLaterGate(gate.results)) {
    const { verdict, tookMs } = gate.results;
    const outcome = `${verdict.toUpperCase()} in ${formatDuration(tookMs, 'tenths')}`;
    progress.printResult(verdict, `a preliminary run on ${options.backend} nodes: ${outcome}`);
    return gate;
  }

  process.stdout.write(renderGateOutcome(gate, { verbose: options.verbose === true }));
  appendToJobSummary(renderMarkdownSummary(sharedGate));
  return gate;
}

/** Writes the reports of a gate that was merged from shards, and prints its outcome. */
export async function reportMergedGate(gate: CompletedGate, target: Target): Promise<void> {
  const overviewsByRun = new Map<string, readonly ScenarioOverview[]>();
  for (const { results, directory } of gate.attempts) {
    // The shared copy of a plug-in's run may have no history.
    const historyFile = path.join(directory, RUN_FILES.history);
    if (!existsSync(historyFile)) continue;

    const overviewBuilder = new OverviewBuilder(target, results.nodes.length);
    for await (const op of readHistory(historyFile)) overviewBuilder.add(op);
    overviewsByRun.set(results.runId, overviewBuilder.build(results));
  }

  const sharedGate = writeGateReports({ ...gate, overviewsByRun }, target);
  process.stdout.write(renderGateOutcome(gate));
  appendToJobSummary(renderMarkdownSummary(sharedGate));
}

/** Writes report.html, junit.xml and the folder `shared`, and returns the gate in the form that may be shared. */
function writeGateReports(gate: ReportedGate, target: Target): ReportedGate {
  writeFileSync(path.join(gate.directory, RUN_FILES.report), renderGateReport(gate));

  let sharedGate = gate;
  if (target.hasOnlyGeneratedData === true) {
    markAsShareable(gate.directory);
  } else {
    // The overviews come from the local histories, so they are not shared.
    const { overviewsByRun: _overviewsByRun, ...gateWithoutOverviews } = gate;
    sharedGate = writeSharedGate(gateWithoutOverviews);
    writeFileSync(path.join(sharedGate.directory, RUN_FILES.report), renderGateReport(sharedGate));
  }
  writeJunit(renderGateJunit(sharedGate), [gate.directory, sharedGate.directory]);
  return sharedGate;
}

function addOperationListener(options: RunOptions, listener: { add(op: Op): void }): RunOptions {
  return {
    ...options,
    onOperation: (op) => {
      listener.add(op);
      options.onOperation?.(op);
    },
  };
}

/** Reads the history of a run, and writes its HTML pages. */
class RunPages {
  readonly #target: RunOptions['target'];
  readonly #hasParentReport: boolean;
  readonly #timelineBuilder: TimelineBuilder;
  readonly #overviewBuilder: OverviewBuilder;
  readonly #summaryPageSet: SummaryPageSet;

  constructor({ target, nodes: nodeCount, resultsDirectory }: RunOptions) {
    this.#target = target;
    this.#hasParentReport = PARENT_DIRECTORY_PATTERN.test(resultsDirectory);
    this.#timelineBuilder = new TimelineBuilder(target.createLayout(nodeCount).nodes, target.workloads);
    this.#overviewBuilder = new OverviewBuilder(target, nodeCount);
    this.#summaryPageSet = new SummaryPageSet(target);
  }

  add(op: Op): void {
    this.#timelineBuilder.add(op);
    this.#overviewBuilder.add(op);
    this.#summaryPageSet.add(op);
  }

  write({ results, proofs, directory }: Run): void {
    const summaryPages = this.#summaryPageSet.render(results);
    for (const { fileName, html } of summaryPages) {
      if (html !== null) writeFileSync(path.join(directory, fileName), html);
    }

    const htmlReport = renderRunReport({
      results,
      // `proofs` holds the evidence that each fault took effect.
      evidence: { version: results.version, proofs },
      timeline: this.#timelineBuilder.build(),
      target: this.#target,
      summaryPages,
      overviews: this.#overviewBuilder.build(results),
      otherScenarios: this.#listOtherScenarios(results),
      hasParentReport: this.#hasParentReport,
    });
    writeFileSync(path.join(directory, RUN_FILES.report), htmlReport);
  }

  /** Only a gate puts several scenarios into one run, whose page may then be mistaken for that of the whole gate. */
  #listOtherScenarios(results: RunResults): readonly string[] {
    if (results.chapters === undefined) return [];

    const ownNames = listRunScenarios(results).map(({ name }) => name);
    const gateNames = listGateEntries(this.#target, results.backend).map(({ scenario }) => scenario.name);
    return [...new Set(gateNames)].filter((name) => !ownNames.includes(name));
  }
}
