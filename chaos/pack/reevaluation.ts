/**
 * Evaluates a finished run again, using nothing but the run's files. The command `verify` does this to detect results
 * that have been edited.
 *
 * Every checker (the code that evaluates one claim about the system) reads the run's history (its log of operations and
 * faults) again, and the verdict is computed again. The workloads' printable summary pages are created again too. Every
 * difference from the recorded results is reported.
 */
import { existsSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { CheckerResult } from '../core/checker.ts';
import { readHistory } from '../core/history/reader.ts';
import type { RunProperties } from '../core/history/properties.ts';
import { Name } from '../core/util/files.ts';
import { listRunScenarios } from '../core/run/results.ts';
import type { RunResults } from '../core/run/results.ts';
import { createWorkloadsForClaims } from '../workloads/custom/index.ts';
import { COMMON_TARGET_SCHEMA } from '../compose/schema.ts';
import { RUN_FILES, readEvidence, readResults, RunUnreadableError } from '../core/run/run-directory.ts';
import { HistoryEvaluator } from '../core/run/history-evaluator.ts';
import type { TargetSchema } from '../core/scenario/target-schema.ts';
import type { Target } from '../core/target.ts';
import { listUnprovenReasons, computeRunVerdict } from '../core/run/verdict.ts';
import { compareWithShippedSteps, isEqualAsJson, findShippedScenario } from './shipped-scenarios.ts';
import { parseAbort } from '../core/run/abort.ts';
import { HistoryUnreadableError } from '../core/history/op.ts';
import type { InferOp } from '../core/history/op.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../core/history/events.ts';
import { type RenderedSummaryPage, SummaryPageSet } from '../report/summary-pages.ts';

export interface RunReevaluation {
  /** The results that the run has recorded in results.json. */
  readonly results: RunResults;
  /** The results of the checkers in the new evaluation. */
  readonly checks: readonly CheckerResult[];
  /** One message for each difference from the recorded results. The list is empty if everything matches. */
  readonly differences: readonly string[];
  /** The kinds of fault that the shipped scenario injects where they are supported, and that this run has left out. */
  readonly omittedFaultKinds: readonly string[];
}

/** The event at the start of a history, which identifies the run and lists its claims. */
type RunHeader = InferOp<typeof LAB_EVENTS.run>['value'];

/** The facts that are recomputed from the history, in order to compare them with results.json. */
interface HistorySummary {
  /** All run headers in the history. A valid history has at most one. */
  readonly runHeaders: readonly RunHeader[];
  readonly checks: readonly CheckerResult[];
  readonly measurements: readonly object[];
  readonly callCounts: RunResults['calls'];
  readonly faultCount: number;
  /** Whether the history contains nothing but the run header and the lab's monitoring of the nodes. */
  readonly hasNoScenarioActivity: boolean;
  /** The sections of the history, one for each scenario, if several scenarios have shared a cluster. */
  readonly chapters: RunResults['chapters'];
  readonly faultEvents: readonly InferOp<typeof FAULT_EVENT>[];
  readonly chapterEvents: readonly InferOp<typeof LAB_EVENTS.chapter>[];
  readonly summaryPages: readonly RenderedSummaryPage[];
}

/**
 * Evaluates the run in a directory again, and compares the outcome with the recorded results.
 *
 * @param verifierTarget The verifier's own definition of a target (a system under test), or null. It is used only if
 *   the run names the same target. Any other run is evaluated with the standard checkers that all target files have.
 * @throws RunUnreadableError if a file of the run is missing or invalid.
 */
export async function reevaluateRun(
  directory: string,
  verifierTarget: Target | null,
): Promise<RunReevaluation> {
  const results = readResults(directory);
  // `proofs` holds the evidence that each fault took effect.
  const { proofs } = readEvidence(directory);
  const target = verifierTarget?.name === results.target ? verifierTarget : null;
  // A shipped scenario is the verifier's own definition of the scenario that the run claims to have executed.
  const shippedScenario = findShippedScenario(results, target);

  const historyFile = path.join(directory, RUN_FILES.history);
  const history = await summarizeHistory(historyFile, results, target ?? COMMON_TARGET_SCHEMA).catch(
    (error: unknown) => {
      if (error instanceof HistoryUnreadableError)
        throw new RunUnreadableError(`${RUN_FILES.history}: ${error.message}`);
      throw error;
    },
  );

  const { checks, faultCount } = history;
  const aborts = results.aborts.map(parseAbort);
  const { verdict, reasons } = computeRunVerdict({
    checks,
    proofs,
    aborts,
    leftovers: results.cleanUp.leftovers,
    faultCount,
    interrupted: results.interrupted,
  });

  const differences = [...compareWithHistory(history, results), ...checkNames(results)];
  let omittedFaultKinds: readonly string[] = [];
  if (target !== null && shippedScenario !== undefined) {
    const shipped = { target, scenario: shippedScenario };
    const comparison = compareWithShippedSteps(directory, { ...results, verdict }, history, shipped);
    differences.push(...comparison.differences);
    omittedFaultKinds = comparison.omittedFaultKinds;
  }
  differences.push(...compareProperties(getProperties(history.runHeaders[0]), results, shippedScenario));

  // A scenario is unsupported if the cluster cannot run it. It is aborted before its first step, so it can have neither
  // activity nor injected faults.
  const isRecordedAsUnsupported = aborts.some(({ kind }) => kind === 'unsupported');
  if (isRecordedAsUnsupported) {
    if (!history.hasNoScenarioActivity)
      differences.push('the run is recorded as unsupported, but its history shows that it ran');
    if (proofs.length > 0)
      differences.push('the run is recorded as unsupported, but has evidence of injected faults');
  }

  differences.push(...checkBackend(results), ...compareChecks(results.checks, checks));
  if (verdict !== results.verdict)
    differences.push(`the verdict is ${verdict}, not ${results.verdict} as recorded`);
  if (!isEqualAsJson(results.reasons, reasons))
    differences.push('the reasons for the verdict differ from the recorded reasons');

  // The results record only the first reason why the effect of a fault could not be proven.
  const unprovenReasons = listUnprovenReasons({ faultCount, proofs });
  const firstUnprovenReason = unprovenReasons[0] ?? null;
  if (results.unproven !== firstUnprovenReason)
    differences.push('the results and the evidence disagree on which fault is not verified');

  differences.push(...compareSummaryPages(directory, history.summaryPages));

  return { results, checks, differences, omittedFaultKinds };
}

/**
 * Returns the names of a run's scenarios that no checker has evaluated. If the run ended early, that is the run's own
 * scenario. Otherwise it is the scenarios that the run has skipped.
 */
export function listUnevaluatedScenarios(results: RunResults): readonly string[] {
  if (hasEndedEarly(results)) return [results.scenario];

  const skippedScenarios = listRunScenarios(results).filter(({ isSkipped }) => isSkipped);
  return skippedScenarios.map(({ name }) => name);
}

/** Returns whether the run lacks faults that its shipped scenario injects on a cluster that supports them. */
export function hasOmittedFaults(run: RunReevaluation): boolean {
  return run.omittedFaultKinds.length > 0;
}

/**
 * Returns whether the run was interrupted or aborted. Such a run cannot be verified, because only the person who ran it
 * knows why it ended and whether its history is complete.
 */
function hasEndedEarly({ interrupted, aborts }: RunResults): boolean {
  return interrupted || aborts.length > 0;
}

/** Reads the history file in a single pass, runs the checkers on it, and collects the events that are compared. */
async function summarizeHistory(
  file: string,
  results: RunResults,
  target: TargetSchema,
): Promise<HistorySummary> {
  const runHeaders: RunHeader[] = [];
  const faultEvents: InferOp<typeof FAULT_EVENT>[] = [];
  const chapterEvents: InferOp<typeof LAB_EVENTS.chapter>[] = [];
  const summaryPageSet = new SummaryPageSet(target);
  let hasNoScenarioActivity = true;

  const createEvaluator = (): HistoryEvaluator => {
    const properties = getProperties(runHeaders[0]);
    const targetWithWorkloads = createWorkloadsForClaims(target, properties.claims);
    return new HistoryEvaluator(targetWithWorkloads, properties, results.nodes);
  };

  // The checkers depend on the claims in the run header, so the evaluator is created after the first event is read.
  let evaluator: HistoryEvaluator | null = null;
  for await (const op of readHistory(file)) {
    if (hasNoScenarioActivity) {
      hasNoScenarioActivity = LAB_EVENTS.run.is(op) || target.isMonitoring?.(op) === true;
    }
    if (LAB_EVENTS.run.is(op)) runHeaders.push(op.value);
    if (FAULT_EVENT.is(op)) faultEvents.push(op);
    if (LAB_EVENTS.chapter.is(op)) chapterEvents.push(op);
    summaryPageSet.add(op);

    evaluator ??= createEvaluator();
    evaluator.add(op);
  }
  // If the history is empty, the loop has not created the evaluator.
  evaluator ??= createEvaluator();

  const isHistoryComplete = !hasEndedEarly(results);
  const checks = evaluator.evaluate(isHistoryComplete);
  return {
    runHeaders,
    checks,
    measurements: evaluator.measurements,
    callCounts: evaluator.tally.callCounts,
    faultCount: evaluator.tally.faultCount,
    hasNoScenarioActivity,
    chapters: evaluator.chapters,
    faultEvents,
    chapterEvents,
    summaryPages: summaryPageSet.render(results),
  };
}

/** Returns a run's properties, which are its claims and its exceptions (the checkers that it has switched off). */
function getProperties(header: RunHeader | undefined): RunProperties {
  return { claims: header?.claims ?? {}, exceptions: header?.exceptions ?? {} };
}

// Each of the following functions returns one message for each problem that it finds.

/**
 * Compares the exceptions in the history with those in the results.
 *
 * A run is evaluated against the claims in its own history, so a forger could simply remove a claim there. If the
 * verifier's target has a scenario of the same name, the history must therefore have the claims and exceptions of that
 * scenario too.
 */
function compareProperties(
  historyProperties: RunProperties,
  results: RunResults,
  shippedProperties?: RunProperties,
): readonly string[] {
  const differences: string[] = [];

  const exceptionsInResults = (results.exceptions ?? []).map(({ checker, reason }) => [checker, reason]);
  const exceptionsInHistory = Object.entries(historyProperties.exceptions);
  if (!isEqualAsJson(exceptionsInResults, exceptionsInHistory))
    differences.push('the recorded exceptions (disabled checks) differ from the history');

  // Without a shipped scenario, the history is compared with itself, which always passes.
  const { claims, exceptions } = shippedProperties ?? historyProperties;
  if (!isEqualAsJson({ claims, exceptions }, historyProperties))
    differences.push(`the run has different checks than the built-in scenario ${results.scenario}`);

  return differences;
}

function compareWithHistory(history: HistorySummary, results: RunResults): readonly string[] {
  const differences = [...compareRunHeaders(history.runHeaders, results)];
  if (!isDeepStrictEqual(history.callCounts, results.calls))
    differences.push('the recorded counts of calls differ from the history');
  if (!isEqualAsJson(history.chapters ?? [], results.chapters ?? []))
    differences.push('the recorded chapters (the scenarios within the run) differ from the history');
  if (!isEqualAsJson(history.measurements, results.measurements))
    differences.push('the measured times differ from the history');
  return differences;
}

/** Checks that the run has exactly the summary pages that follow from its history and its results. */
function compareSummaryPages(directory: string, pages: readonly RenderedSummaryPage[]): readonly string[] {
  return pages.flatMap(({ fileName, html: expectedHtml }) => {
    const file = path.join(directory, fileName);
    const storedHtml = existsSync(file) ? readFileSync(file, 'utf8') : null;
    if (storedHtml === expectedHtml) return [];
    return storedHtml === null
      ? [`the page ${fileName} is missing`]
      : [`the page ${fileName} differs from the history`];
  });
}

/** Checks that the history belongs to the same run as the results. */
function compareRunHeaders(runHeaders: readonly RunHeader[], results: RunResults): readonly string[] {
  if (runHeaders.length > 1) return [`the history contains ${runHeaders.length} runs instead of one`];

  const [header] = runHeaders;
  if (header === undefined) {
    // A run may end before it has written its header, but then it cannot have any check results.
    return results.checks.length > 0 ? ['the history does not name its run'] : [];
  }

  const identifyingFields = ['runId', 'scenario', 'backend', 'seed', 'nodes'] as const;
  const isSameRun = identifyingFields.every((field) => isDeepStrictEqual(header[field], results[field]));
  return isSameRun ? [] : ['the history belongs to another run'];
}

/** Checks that the results name a container engine if, and only if, the nodes ran in containers. */
function checkBackend({ backend, environment }: RunResults): readonly string[] {
  const hasEngine = environment.engine !== null;
  const usesContainers = backend === 'containers';
  if (hasEngine === usesContainers) return [];
  return [`the results name the backend ${backend}, but ${hasEngine ? 'a' : 'no'} container engine`];
}

/**
 * Checks that the names of the scenario and the target are plain identifiers. The command `verify` prints both names,
 * so free text could imitate a result or the name of another target.
 */
function checkNames({ scenario, target }: RunResults): readonly string[] {
  const areNamesValid = [scenario, target].every((name) => Name.safeParse(name).success);
  return areNamesValid ? [] : ["the run's scenario or target has an invalid name"];
}

/** Compares the recorded result of each checker with the result of the new evaluation. */
function compareChecks(
  recordedChecks: RunResults['checks'],
  recomputedChecks: readonly CheckerResult[],
): readonly string[] {
  const allChecks = [...recordedChecks, ...recomputedChecks];
  const checkerNames = new Set(allChecks.map(({ checker }) => checker));

  return [...checkerNames].flatMap((name) => {
    const [recorded, duplicate] = recordedChecks.filter(({ checker }) => checker === name);
    const recomputed = recomputedChecks.find(({ checker }) => checker === name);
    if (duplicate !== undefined) return [`${name}: the results list this check twice`];
    if (recorded === undefined) return [`${name}: this check is missing from the results`];
    if (recomputed === undefined)
      return [`${name}: the results list this check, but it does not apply to this scenario`];
    if (recorded.verdict !== recomputed.verdict)
      return [`${name}: ${recomputed.verdict}, not ${recorded.verdict}: ${recomputed.detail}`];
    return isEqualAsJson(recorded, recomputed)
      ? []
      : [`${name}: ${recomputed.detail}, not: ${recorded.detail}`];
  });
}
