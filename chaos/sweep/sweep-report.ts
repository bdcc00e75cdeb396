/**
 * Formats the result of a sweep as lines of text and as an HTML page. A sweep (see ./command.ts) injects faults at many
 * places of a recorded run, which are called fault points. A trial tries one variant of a fault at one point.
 *
 * Both formats show the findings, and tables of the trials' outcomes. A table has a row for each fault point, and a
 * column for each variant.
 */
import path from 'node:path';
import type { Verdict } from '../core/verdict.ts';
import { BILINGUAL_VERDICT_LABELS } from '../report/html/bilingual-text.ts';
import { html } from '../report/html/markup.ts';
import { renderPage } from '../report/html/page.ts';
import { toSafeLine, renderTextTable } from '../report/text.ts';
import type { SweepFinding, TrialOutcome, SweepState } from './sweep.ts';
import { getTrialKey } from './trials.ts';
import type { SweepVariants, Trial } from './trials.ts';

export interface SweepReport {
  readonly state: SweepState;
  readonly variants: SweepVariants;
  /** The trials that the sweep has selected, including those that it has not run. */
  readonly trials: readonly Trial[];
  readonly verdict: Verdict;
  /** Errors and warnings that concern the sweep itself. */
  readonly problems: readonly string[];
}

type TrialStatus = TrialOutcome | 'not tried';

/** The statuses of the trials at all fault points of one kind. */
interface StatusTable {
  readonly pointKind: string;
  readonly variantNames: readonly string[];
  readonly rows: readonly StatusRow[];
}

interface StatusRow {
  readonly pointName: string;
  /** One entry for each variant. Null means that the sweep has not selected that trial. */
  readonly statuses: readonly (TrialStatus | null)[];
}

interface StatusStyle {
  readonly label: string;
  readonly symbol: string;
  readonly cssClass: string;
}

/** How each status is displayed. The keys are the spellings that sweep.json stores. */
const STATUS_STYLES: Readonly<Record<TrialStatus, StatusStyle>> = {
  held: { label: 'passed', symbol: '✓', cssClass: 't-good' },
  broke: { label: 'failed', symbol: '✕', cssClass: 't-bad' },
  'not reached': { label: 'inconclusive', symbol: '?', cssClass: 't-unsure' },
  unsupported: { label: 'unsupported', symbol: '-', cssClass: 'soft' },
  'not tried': { label: 'not run', symbol: '·', cssClass: 'soft' },
};
const LEGEND = Object.values(STATUS_STYLES)
  .map(({ symbol, label }) => `${symbol} ${label}`)
  .join(', ');
/** The text format truncates longer names of fault points. */
const MAX_POINT_NAME_LENGTH = 60;

/**
 * Formats the report as lines for a terminal.
 *
 * @param describeReproduction Returns the lines that explain how to reproduce a finding.
 */
export function formatSweepReport(
  report: SweepReport,
  describeReproduction: (finding: SweepFinding) => readonly string[],
): readonly string[] {
  const lines = createStatusTables(report).flatMap(formatTable);
  if (lines.length > 0) lines.push(LEGEND, '');

  for (const finding of report.state.findings) {
    lines.push(toSafeLine(formatHeadline(finding, report.variants)));
    const details = [...listDetails(finding), `report: ${finding.report}`, ...describeReproduction(finding)];
    for (const detail of details) lines.push(`  ${toSafeLine(detail)}`);
    lines.push('');
  }

  const remarks = [...report.problems, ...report.state.notes].map(toSafeLine);
  return [...lines, ...remarks, formatSummary(report)];
}

/**
 * Renders the report as an HTML page.
 *
 * @param directory The directory in which the page will be saved. The page's links are relative to it.
 */
export function renderSweepReport(report: SweepReport, directory: string): string {
  const { state, verdict, problems } = report;

  const findingSections = state.findings.map(
    (finding) =>
      html`<section>
        <h2>
          <a href="${path.relative(directory, finding.report)}"
            >${formatHeadline(finding, report.variants)}</a
          >
        </h2>
        ${renderList(listDetails(finding))}
      </section>`,
  );
  const tableSections = createStatusTables(report).map(
    ({ pointKind, variantNames, rows }) =>
      html`<section class="long wide">
        <table>
          <tr>
            <th>${pointKind}</th>
            ${variantNames.map((variantName) => html`<th class="property">${variantName}</th>`)}
          </tr>
          ${rows.map(
            ({ pointName, statuses }) =>
              html`<tr>
                <td><code>${pointName}</code></td>
                ${statuses.map(renderCell)}
              </tr>`,
          )}
        </table>
      </section>`,
  );

  return renderPage(
    `${state.target}: sweep`,
    html`<div class="brand">${state.target} · sweep · seed ${state.seed}</div>
      <div class="verdict v-${verdict}">
        <strong>${BILINGUAL_VERDICT_LABELS[verdict]}</strong>
        <div>${formatSummary(report)} ${renderList([...problems, ...state.notes])}</div>
      </div>
      ${findingSections}${tableSections}
      <footer>${LEGEND}</footer>`,
  );
}

function renderList(lines: readonly string[]) {
  return html`<ul>
    ${lines.map((line) => html`<li>${line}</li>`)}
  </ul>`;
}

function renderCell(status: TrialStatus | null) {
  if (status === null) return html`<td class="property"></td>`;

  const { cssClass, label, symbol } = STATUS_STYLES[status];
  return html`<td class="property ${cssClass}" title="${label}">${symbol}</td>`;
}

function formatTable({ pointKind, variantNames, rows }: StatusTable): readonly string[] {
  const textRows = rows.map(({ pointName, statuses }) => {
    const symbols = statuses.map((status) => (status === null ? '' : STATUS_STYLES[status].symbol));
    return [pointName.slice(0, MAX_POINT_NAME_LENGTH), ...symbols];
  });
  return renderTextTable([pointKind, ...variantNames], textRows);
}

/** Creates one table for each kind of fault point: messages, system calls and services. */
function createStatusTables({ state, trials }: SweepReport): readonly StatusTable[] {
  const selectedKeys = new Set(trials.map(getTrialKey));
  const findStatus = (trial: Trial): TrialStatus | null => {
    const key = getTrialKey(trial);
    if (!selectedKeys.has(key)) return null;
    return state.outcomes[key] ?? 'not tried';
  };

  const trialsByPointKind = Map.groupBy(trials, (trial) => trial.point.kind);
  return Array.from(trialsByPointKind, ([pointKind, tableTrials]) => {
    // A trial stores the name of its variant in the field `way`.
    const variantNames = [...new Set(tableTrials.map((trial) => trial.way))];
    const points = [...new Set(tableTrials.map((trial) => trial.point))];
    const sortedPoints = points.toSorted((a, b) => a.name.localeCompare(b.name));

    const rows = sortedPoints.map((point) => ({
      pointName: point.name,
      statuses: variantNames.map((variantName) => findStatus({ point, way: variantName })),
    }));
    return { pointKind, variantNames, rows };
  });
}

/** Formats the last line of the report, which counts the points that passed and the trials with each status. */
function formatSummary(report: SweepReport): string {
  const rows = createStatusTables(report).flatMap((statusTable) => statusTable.rows);
  const passedRows = rows.filter(hasPointPassed);

  const allStatuses = rows.flatMap((row) => row.statuses);
  const statusCounts: string[] = [];
  for (const [countedStatus, { label }] of Object.entries(STATUS_STYLES)) {
    const count = allStatuses.filter((status) => status === countedStatus).length;
    if (count > 0) statusCounts.push(`${count} ${label}`);
  }

  const trialSummary = statusCounts.length > 0 ? statusCounts.join(', ') : 'none';
  return `${passedRows.length} of ${rows.length} fault points passed all their trials. Trials: ${trialSummary}.`;
}

/** A fault point has passed if at least one of its trials passed, and all its other trials are unsupported. */
function hasPointPassed(row: StatusRow): boolean {
  const statuses = row.statuses.filter((status) => status !== null);
  const hasPassedTrial = statuses.includes('held');
  return hasPassedTrial && statuses.every((status) => status === 'held' || status === 'unsupported');
}

function formatHeadline({ checker, steps }: SweepFinding, variants: SweepVariants): string {
  return `The claim ${checker} is violated when ${variants.describeTrials(steps)}.`;
}

/**
 * Formats how often a finding reproduces (`repeated`). For comparison, it adds how often runs fail with the most
 * similar other fault (`contrast`).
 */
function formatReproductionRate({ repeated, contrast }: SweepFinding): string {
  // `of` is the total number of runs.
  const rate = `Reproduced in ${repeated.failed} of ${repeated.of} runs.`;
  if (contrast === null) return rate;

  // `says` is the description of the other fault.
  return `${rate} When ${contrast.says} instead, ${contrast.failed} of ${contrast.of} runs fail.`;
}

function listDetails(finding: SweepFinding): readonly string[] {
  const { logged: firstLoggedError, alike: similarTrialKeys } = finding;

  const details = [formatReproductionRate(finding), ...finding.reasons];
  if (firstLoggedError !== null) details.push(`First new error in a service's log: ${firstLoggedError}`);
  if (similarTrialKeys.length > 0)
    details.push(
      `Other trials with the same symptom: ${similarTrialKeys.length}, such as ${similarTrialKeys[0]}`,
    );
  return details;
}
