/**
 * Summarises the results of a gate (a set of scenarios that must all pass) as tables and one-line totals. The HTML
 * report, the Markdown summary of a CI job and the output of `--verbose` all show these same tables.
 *
 * This file uses the following terms:
 *
 * - An attempt is one run within the gate. An inconclusive attempt is run a second time. The first attempt is then
 *   marked `isRepeated`, and does not count.
 * - A run may execute several scenarios on one cluster. Each of those scenarios is a chapter of the run.
 * - A checker evaluates one claim, such as "no acknowledged write is lost". Its result for one run is a check.
 * - A promise is a documented guarantee of the system under test, which one or more checkers cover.
 * - A property is a promise or a single checker. Its ID is the ID of the promise or the name of the checker.
 * - The result matrix is the main table. It has a row for each attempt, and a column for each property.
 */
import { formatDuration } from '../core/util/duration.ts';
import { computeQuantile } from '../core/util/quantile.ts';
import { isRecoveryMeasurement, getSeriesName } from '../core/history/measurement-names.ts';
import type { Verdict } from '../core/verdict.ts';
import { findScenarioAt, listFailedChapters, listRunScenarios } from '../core/run/results.ts';
import type { GateAttempt, CompletedGate, RunResults, Run } from '../core/run/results.ts';
import type { ScenarioOverview } from './scenario-overview.ts';

/** Selects the colour of a cell in the HTML report. */
type Tone = 'good' | 'bad' | 'unsure';

export interface TableCell {
  readonly text: string;
  /** The parts of `text`, if the HTML report should translate them separately and show each on its own line. */
  readonly lines?: readonly string[];
  readonly tone?: Tone;
  /** In a header cell whose text is the ID of a property, the description of that property. */
  readonly explanation?: string;
  /** The run to whose report the cell links. */
  readonly run?: Run;
  /** The chapter to which the cell links, within the report of `run` or else within the same page. */
  readonly chapter?: string;
}

export interface ReportTable {
  readonly title: string;
  /** An explanation that is shown with the table. */
  readonly note?: string;
  readonly header: readonly TableCell[];
  readonly rows: readonly (readonly TableCell[])[];
}

export interface ReportedGate extends CompletedGate {
  /** The overview of each run's scenarios, by the id of the run. */
  readonly overviewsByRun?: ReadonlyMap<string, readonly ScenarioOverview[]>;
}

/**
 * The matrix cell for each status that a property can have. If the checks of a property have different statuses, the
 * matrix shows the status that comes first in this object.
 */
const STATUS_CELLS = {
  fail: { text: '✕', tone: 'bad' },
  /** The checker could not decide, or a fault of the run has not been proven to take effect. */
  unknown: { text: '?', tone: 'unsure' },
  /** The check has failed, and the gate expects that failure. */
  known: { text: '!', tone: 'unsure' },
  /** The checks have passed, but they cover only a part of the promise. */
  partial: { text: '◐', tone: 'unsure' },
  pass: { text: '✓', tone: 'good' },
  /** No checker has tested the property. */
  none: { text: '·' },
} as const satisfies Record<string, TableCell>;
type PropertyStatus = keyof typeof STATUS_CELLS;

const VERDICT_LABELS = {
  pass: 'pass',
  fail: 'FAIL',
  inconclusive: 'inconclusive',
  unsupported: 'skipped',
  error: 'lab error',
  interrupted: 'interrupted',
} as const;

/** Shown instead of a verdict for a chapter of a failed run, if none of the violations occurred in that chapter. */
const NOT_IMPLICATED_CELL: TableCell = { text: 'not implicated' };

const CHECK_VERDICTS_WORST_FIRST = ['fail', 'unknown', 'pass'] as const;
const MAX_REASONS_PER_ATTEMPT = 3;

/** Creates the tables of a gate's report. Tables without rows are left out. */
export function createGateTables(gate: ReportedGate): readonly ReportTable[] {
  const countedAttempts = gate.attempts.filter(({ isRepeated }) => !isRepeated);
  const overviewRows = countedAttempts.flatMap((attempt) => {
    const overviews = gate.overviewsByRun?.get(attempt.results.runId) ?? [];
    return overviews.map((overview) =>
      createOverviewRow(overview, createScenarioCell(attempt, overview.name)),
    );
  });
  const tables = [
    createOverviewTable(overviewRows),
    createReasonsTable(gate),
    createResultMatrix(gate, countedAttempts),
    createCoverageGapsTable(gate, countedAttempts),
    createExceptionsTable(countedAttempts),
    createTimesTable(gate, countedAttempts),
  ];
  return tables.filter(({ rows }) => rows.length > 0);
}

export function createOverviewTable(rows: ReportTable['rows']): ReportTable {
  return {
    title: 'What happened in each scenario',
    note: 'Each name leads to the timeline of the scenario. Each time is the slowest of its kind.',
    header: toCells('scenario', 'faults', 'measured', 'longest wait of a client'),
    rows,
  };
}

export function createOverviewRow(
  { faultLabels, summary, longestCall }: ScenarioOverview,
  nameCell: TableCell,
): readonly TableCell[] {
  return [
    nameCell,
    { text: faultLabels.join(', '), lines: faultLabels },
    { text: summary.text, lines: summary.text.split('; '), ...(!summary.isAsExpected && { tone: 'bad' }) },
    { text: longestCall === null ? '' : `${formatDuration(longestCall.durationMs)} (${longestCall.name})` },
  ];
}

/**
 * Lists the facts that the verdict alone would hide: an error that stopped the gate, a restriction to the quick subset
 * of the gate, skipped scenarios, and repeated scenarios.
 */
export function listGateRemarks({ results, attempts }: CompletedGate): readonly string[] {
  const skippedNames = listSkippedScenarios(attempts).map(({ name }) => name);
  const disallowedSkips = skippedNames.filter((name) => !results.allowedSkips.includes(name));
  const repeatedAttempts = attempts.filter(({ isRepeated }) => isRepeated);
  const repeatedNames = repeatedAttempts.map((attempt) => attempt.results.scenario);

  const remarks: string[] = [];
  if (results.error !== undefined) remarks.push(results.error);
  if (results.scope === 'quick') remarks.push('quick gate only');
  if (skippedNames.length > 0) remarks.push(`partial: skipped ${skippedNames.join(', ')}`);
  if (disallowedSkips.length > 0)
    remarks.push(
      `in CI, a skipped scenario prevents a pass unless you add --allow-skip NAME: ${disallowedSkips.join(', ')}`,
    );
  if (repeatedNames.length > 0) remarks.push(`repeated once: ${repeatedNames.join(', ')}`);
  return remarks;
}

/** Returns the gate's verdict with its remarks, such as `PASS (partial: skipped disk-full)`. */
export function formatGateVerdict(gate: CompletedGate): string {
  const remarks = listGateRemarks(gate).join('; ');
  const remarksSuffix = remarks === '' ? '' : ` (${remarks})`;
  return `${gate.results.verdict.toUpperCase()}${remarksSuffix}`;
}

/**
 * Returns a sentence that states how many scenarios have passed.
 *
 * The chapters of a run share one verdict. If such a run has not passed, the number of passed scenarios is unknown. The
 * sentence then states how many scenarios ran, and how many checks passed.
 */
export function describeGateTotals(gate: CompletedGate): string {
  const { attempts, plannedCount } = gate;
  const { nodes: nodeCount, backend, seed, tookMs } = gate.results;
  // Unlike the tables, the totals leave out replays. A replay runs a failed chapter again, alone on a new cluster, so
  // including it would count that scenario twice.
  const attemptsWithoutReplays = attempts.filter(({ isRepeated, isReplay }) => !isRepeated && !isReplay);
  const scenarioVerdicts = attemptsWithoutReplays.flatMap(listScenarioVerdicts);

  const clusterText = `${nodeCount} ${backend === 'simulated' ? 'simulated nodes' : backend}`;
  // Each sentence below appends the unit "s" itself, because the test of the translations searches for its text.
  const setupAndSeconds = `${clusterText}, seed ${seed}, in ${Math.round(tookMs / 1000)}`;

  const hasSharedVerdict = attemptsWithoutReplays.some(
    ({ verdict, results }) => verdict !== 'pass' && results.chapters !== undefined,
  );
  if (hasSharedVerdict) {
    const startedCount = scenarioVerdicts.filter((verdict) => verdict !== 'unsupported').length;
    const checkCounts = describeChecks(attemptsWithoutReplays);
    return `${startedCount} of ${plannedCount} scenarios ran on ${setupAndSeconds} s; checks: ${checkCounts}`;
  }

  const passedCount = scenarioVerdicts.filter((verdict) => verdict === 'pass').length;
  return `${passedCount} of ${plannedCount} scenarios passed on ${setupAndSeconds} s`;
}

/**
 * Counts the checkers by their results, and returns a text such as `24 passed, 1 failed, 0 undecided`. A checker that
 * has evaluated several runs counts once, with its worst result.
 */
export function describeChecks(attempts: readonly GateAttempt[]): string {
  const allChecks = attempts.flatMap(({ results }) => results.checks);
  const checksByChecker = Map.groupBy(allChecks, ({ checker }) => checker);

  const counts = { pass: 0, fail: 0, unknown: 0 };
  for (const checks of checksByChecker.values()) {
    const verdicts = checks.map((check) => check.verdict);
    const worstVerdict = CHECK_VERDICTS_WORST_FIRST.find((verdict) => verdicts.includes(verdict));
    counts[worstVerdict ?? 'unknown'] += 1;
  }
  return `${counts.pass} passed, ${counts.fail} failed, ${counts.unknown} undecided`;
}

/** Creates the table that has a row for each attempt and chapter, and a column for each property. */
function createResultMatrix(gate: CompletedGate, countedAttempts: readonly GateAttempt[]): ReportTable {
  const { attempts, results } = gate;
  const { properties, promises = {} } = gate.target;

  // A promise always gets a column. Any other property gets a column only if an attempt has tested it.
  const isTested = (propertyId: string): boolean =>
    attempts.some((attempt) => computePropertyStatus([attempt], propertyId, gate) !== 'none');
  const propertyIds = properties.filter((propertyId) => propertyId in promises || isTested(propertyId));
  const propertyHeaders = propertyIds.map((propertyId): TableCell => ({
    text: propertyId,
    explanation: describeProperty(propertyId, gate),
  }));

  const createStatusCells = (includedAttempts: readonly GateAttempt[]): readonly TableCell[] =>
    propertyIds.map((propertyId) => STATUS_CELLS[computePropertyStatus(includedAttempts, propertyId, gate)]);

  const rows: (readonly TableCell[])[] = [];
  for (const attempt of attempts) {
    const statusCells = createStatusCells([attempt]);
    rows.push(
      createMatrixRow(createAttemptCell(attempt), attempt.verdict, statusCells, attempt.results.tookMs),
    );
    rows.push(...createChapterRows(attempt, statusCells));
  }

  const needsTotalRow = countedAttempts.length > 1 && Object.keys(promises).length > 0;
  if (needsTotalRow) {
    const statusCells = createStatusCells(countedAttempts);
    rows.push(createMatrixRow({ text: 'all' }, results.verdict, statusCells, results.tookMs));
  }

  return {
    title: 'Results by scenario',
    note: '✓ passed, ◐ passed but only partly checked, ✕ failed, ? undecided, ! known failure, · not tested, ↑ see run',
    header: [...toCells('scenario', 'verdict'), ...propertyHeaders, { text: 'took' }],
    rows,
  };
}

/**
 * Creates a matrix row for each chapter. The property columns point to the run's row, because checks apply to the whole
 * run.
 */
function createChapterRows(
  attempt: GateAttempt,
  runStatusCells: readonly TableCell[],
): readonly (readonly TableCell[])[] {
  const chapters = attempt.results.chapters ?? [];
  const chapterVerdicts = listScenarioVerdicts(attempt);

  return chapters.map((chapter, index) => {
    const nameCell: TableCell = { text: `– ${chapter.name}`, run: attempt, chapter: chapter.name };
    const durationMs = chapter.to - chapter.from;
    const statusCells = runStatusCells.map((cell) =>
      chapter.skipped === undefined && cell !== STATUS_CELLS.none ? { text: '↑' } : STATUS_CELLS.none,
    );
    return createMatrixRow(nameCell, chapterVerdicts[index] ?? null, statusCells, durationMs);
  });
}

/** Creates one row of the result matrix. A null verdict is shown as "not implicated". */
function createMatrixRow(
  nameCell: TableCell,
  verdict: Verdict | null,
  statusCells: readonly TableCell[],
  durationMs: number,
): readonly TableCell[] {
  const verdictCell: TableCell =
    verdict === null ? NOT_IMPLICATED_CELL : { text: VERDICT_LABELS[verdict], tone: getVerdictTone(verdict) };
  return [nameCell, verdictCell, ...statusCells, { text: `${Math.round(durationMs / 1000)} s` }];
}

/**
 * Returns the verdict of each scenario in an attempt. An element is null if the attempt has failed, but none of the
 * violations occurred in that scenario's chapter.
 */
function listScenarioVerdicts({ results, verdict }: GateAttempt): readonly (Verdict | null)[] {
  if (results.chapters === undefined) return [verdict];

  const failedChapterNames = listFailedChapters(results);
  return listRunScenarios(results).map(({ name, isSkipped }) => {
    if (isSkipped) return 'unsupported';
    if (verdict !== 'fail') return verdict;
    return failedChapterNames.includes(name) ? 'fail' : null;
  });
}

interface SkippedScenario {
  readonly name: string;
  readonly reason: string;
}

/** Lists the runs and the chapters that were skipped because they are not supported here. */
function listSkippedScenarios(attempts: readonly GateAttempt[]): readonly SkippedScenario[] {
  const skippedScenarios: SkippedScenario[] = [];
  for (const { results, reasons, isRepeated } of attempts) {
    if (isRepeated) continue;

    if (results.verdict === 'unsupported') {
      skippedScenarios.push({ name: results.scenario, reason: reasons[0] ?? '' });
      continue;
    }
    for (const { name, skipped: reason } of results.chapters ?? []) {
      if (reason !== undefined) skippedScenarios.push({ name, reason });
    }
  }
  return skippedScenarios;
}

/** Combines all checks of a property in the given attempts into the one status that the matrix shows. */
function computePropertyStatus(
  attempts: readonly GateAttempt[],
  propertyId: string,
  gate: CompletedGate,
): PropertyStatus {
  const statuses = attempts.flatMap((attempt) => {
    const checks = attempt.results.checks.filter((check) => isCheckOfProperty(check, propertyId));
    return checks.map((check) => getCheckStatus(check, attempt));
  });

  const isCheckedOnlyInPart =
    statuses.length > 0 && listUncheckedParts(attempts, propertyId, gate).length > 0;
  if (isCheckedOnlyInPart) statuses.push('partial');

  const statusesByPrecedence = Object.keys(STATUS_CELLS) as PropertyStatus[];
  return statusesByPrecedence.find((status) => statuses.includes(status)) ?? 'none';
}

function getCheckStatus(check: RunResults['checks'][number], attempt: GateAttempt): PropertyStatus {
  if (check.verdict === 'fail') {
    const isKnownToFail = attempt.knownFailures.includes(check.checker);
    return isKnownToFail ? 'known' : 'fail';
  }

  // A passing check is meaningless unless the run has proven that its faults took effect.
  const areFaultsProven = attempt.results.unproven === null;
  return areFaultsProven ? check.verdict : 'unknown';
}

/**
 * Lists the parts of a promise that the given attempts have not checked, each with the reason. There are two kinds:
 *
 * - The claim of each checker that covers the promise, but gave no evidence for it in these attempts.
 * - The promise's `gap`, which is the part that the gate never tests.
 */
function listUncheckedParts(
  attempts: readonly GateAttempt[],
  propertyId: string,
  gate: CompletedGate,
): readonly { readonly what: string; readonly why: string }[] {
  const allChecks = attempts.flatMap(({ results }) => results.checks);
  const checksOfProperty = allChecks.filter((check) => isCheckOfProperty(check, propertyId));
  const executedCheckerNames = checksOfProperty.map((check) => check.checker);

  const checkersOfPromise = gate.checkers.filter((checker) => checker.promises?.includes(propertyId));
  const missingCheckers = checkersOfPromise.filter((checker) => !executedCheckerNames.includes(checker.name));
  const reasonsByClaim = new Map(
    missingCheckers.map(({ name, claim }) => [
      claim,
      allChecks.some(({ checker }) => checker === name)
        ? 'checked, but in a set-up in which the result says nothing about this promise'
        : 'no scenario that ran here checks this',
    ]),
  );
  const parts = Array.from(reasonsByClaim, ([what, why]) => ({ what, why }));

  const promise = gate.target.promises?.[propertyId];
  return promise?.gap === undefined ? parts : [...parts, { what: promise.statement, why: promise.gap }];
}

/** Creates the table of everything that the gate has not tested: properties, parts of promises, and scenarios. */
function createCoverageGapsTable(gate: CompletedGate, countedAttempts: readonly GateAttempt[]): ReportTable {
  const propertyRows = gate.target.properties.flatMap((propertyId) => {
    const statuses = countedAttempts.map((attempt) => computePropertyStatus([attempt], propertyId, gate));
    const isDecided = statuses.some((status) => status !== 'none' && status !== 'unknown');
    const parts = isDecided
      ? listUncheckedParts(countedAttempts, propertyId, gate)
      : [
          {
            what: describeProperty(propertyId, gate),
            why: 'no scenario produced a result for this property',
          },
        ];
    return parts.map(({ what, why }) => [
      { text: `${propertyId}: ${what}`, lines: [propertyId, what] },
      { text: why },
    ]);
  });

  const skippedRows = listSkippedScenarios(countedAttempts).map(({ name, reason }) => toCells(name, reason));

  const { notRun } = gate.results;
  const notRunRows = notRun.length > 0 ? [toCells('not run', notRun.join(', '))] : [];

  return {
    title: 'Not covered',
    header: toCells('what', 'why'),
    rows: [...propertyRows, ...skippedRows, ...notRunRows],
  };
}

/** Creates the table of the checkers that a scenario has switched off, or that are expected to fail in a scenario. */
function createExceptionsTable(countedAttempts: readonly GateAttempt[]): ReportTable {
  const rows = countedAttempts.flatMap((attempt) => {
    const createRow = (checker: string, reason: string): readonly TableCell[] => [
      createAttemptCell(attempt),
      ...toCells(checker, reason),
    ];
    const disabledCheckers = attempt.results.exceptions ?? [];
    const checkersKnownToFail = attempt.knownFailures;
    return [
      ...disabledCheckers.map(({ checker, reason }) => createRow(checker, reason)),
      ...checkersKnownToFail.map((checker) =>
        createRow(checker, 'listed as a known failure, so this check must fail here'),
      ),
    ];
  });
  return { title: 'Exceptions', header: toCells('scenario', 'checker', 'why'), rows };
}

function createReasonsTable({ attempts }: CompletedGate): ReportTable {
  const executedAttempts = attempts.filter(({ verdict }) => verdict !== 'unsupported');
  const rows = executedAttempts.flatMap((attempt) => {
    const shownReasons = attempt.reasons.slice(0, MAX_REASONS_PER_ATTEMPT);
    return shownReasons.map((reason) => [createAttemptCell(attempt), { text: reason }]);
  });
  return { title: 'Why runs did not pass', header: toCells('scenario', 'why'), rows };
}

/** One measured duration. Durations of the same kind, on different nodes or after different faults, form a series. */
interface TimeSample {
  readonly scenarioCell: TableCell;
  readonly seriesName: string;
  /** The duration is `Infinity` if the awaited event never happened. */
  readonly durationMs: number;
  /** The longest allowed duration, or null if there is no limit. */
  readonly budgetMs: number | null;
  /** The duration above which a check fails, if that is more than the budget. */
  readonly limitMs: number | undefined;
}

/** Creates the table that compares each series of measured durations with its budget (its time limit). */
function createTimesTable(gate: CompletedGate, countedAttempts: readonly GateAttempt[]): ReportTable {
  const samples = countedAttempts.flatMap((attempt) => {
    // A recovery is shown even if it has no budget. Otherwise the table would often omit the gate's slowest recovery.
    const shownMeasurements = attempt.results.measurements.filter(
      (measurement) => measurement.budgetMs !== null || isRecoveryMeasurement(measurement.what),
    );
    return shownMeasurements.map((measurement): TimeSample => ({
      scenarioCell: createScenarioCell(attempt, findScenarioAt(attempt.results, measurement.from)),
      seriesName: getSeriesName(measurement.what),
      durationMs: measurement.ms ?? Infinity,
      budgetMs: measurement.budgetMs,
      limitMs: measurement.limitMs,
    }));
  });
  const samplesBySeries = Map.groupBy(
    samples,
    ({ scenarioCell, seriesName, budgetMs, limitMs }) =>
      `${scenarioCell.text} ${seriesName} ${budgetMs} ${limitMs}`,
  );

  const hasLimits = samples.some(({ limitMs }) => limitMs !== undefined);
  const timesTable: ReportTable = {
    title: 'Measured times and budgets',
    header: toCells(
      'scenario',
      'what',
      'median',
      'slowest',
      'budget',
      'met',
      ...(hasLimits ? ['limit'] : []),
    ),
    rows: Array.from(samplesBySeries.values(), (series) => [
      ...createTimesRow(series),
      ...(hasLimits ? [createLimitCell(series)] : []),
    ]),
  };

  // The target's description of how budgets are enforced is shown only for real nodes.
  const { budgetsDescription } = gate.target;
  if (budgetsDescription === undefined || gate.results.backend === 'simulated') return timesTable;
  return { ...timesTable, note: budgetsDescription };
}

function createLimitCell([sample]: readonly TimeSample[]): TableCell {
  const limitMs = sample?.limitMs ?? sample?.budgetMs ?? null;
  return { text: limitMs === null ? '' : formatDuration(limitMs) };
}

/** Creates the row for one series. All its samples have the same scenario, name, budget and limit. */
function createTimesRow(samples: readonly TimeSample[]): readonly TableCell[] {
  const seriesName = samples[0]?.seriesName ?? '';
  const budgetMs = samples[0]?.budgetMs ?? null;
  const durationsMs = samples.map(({ durationMs }) => durationMs);

  const medianMs = computeQuantile(durationsMs, 0.5);
  const slowestMs = Math.max(...durationsMs);
  const measurementCells = [
    samples[0]?.scenarioCell ?? { text: '' },
    ...toCells(seriesName, formatDuration(medianMs), formatDuration(slowestMs)),
  ];
  if (budgetMs === null) return [...measurementCells, ...toCells('no budget', '')];

  const withinBudgetCount = durationsMs.filter((durationMs) => durationMs <= budgetMs).length;
  const areAllWithinBudget = withinBudgetCount === durationsMs.length;
  return [
    ...measurementCells,
    { text: formatDuration(budgetMs) },
    { text: `${withinBudgetCount}/${durationsMs.length}`, tone: areAllWithinBudget ? 'good' : 'unsure' },
  ];
}

/** Returns the wording of a promise, or the claim of a checker if the property is not a promise. */
function describeProperty(propertyId: string, { attempts, target }: CompletedGate): string {
  const promise = target.promises?.[propertyId];
  if (promise !== undefined) return promise.statement;

  for (const { results } of attempts) {
    const firstCheck = results.checks.find((check) => isCheckOfProperty(check, propertyId));
    if (firstCheck !== undefined) return firstCheck.claim;
  }
  return 'not checked';
}

/** Returns whether the property is the check's own checker, or one of the promises that the check covers. */
function isCheckOfProperty(check: RunResults['checks'][number], propertyId: string): boolean {
  const coveredPromises = check.promises ?? [];
  return check.checker === propertyId || coveredPromises.includes(propertyId);
}

/** Creates a cell that names an attempt and links to its report. */
function createAttemptCell(attempt: GateAttempt): TableCell {
  const name = attempt.results.scenario;
  return { text: attempt.isRepeated ? `${name}, first attempt` : name, run: attempt };
}

/** Creates a cell that names one scenario of an attempt, and links to its timeline. */
function createScenarioCell(attempt: GateAttempt, name: string): TableCell {
  const { chapters, scenario } = attempt.results;
  if (chapters === undefined || !chapters.some((chapter) => chapter.name === name))
    return createAttemptCell(attempt);
  return { text: attempt.isReplay ? scenario : name, run: attempt, chapter: name };
}

function getVerdictTone(verdict: Verdict): Tone {
  if (verdict === 'pass') return 'good';
  if (verdict === 'fail') return 'bad';
  return 'unsure';
}

function toCells(...texts: readonly string[]): readonly TableCell[] {
  return texts.map((text) => ({ text }));
}
