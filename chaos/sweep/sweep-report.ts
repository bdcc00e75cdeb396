/**
 * Formats the result of a sweep as lines of text and as an HTML page. A sweep (see ./command.ts) injects faults at many
 * places of a recorded run, which are called fault points. A trial tries one variant of a fault at one point.
 *
 * Both formats show the findings, what was not checked, and tables of the trials' outcomes. A table has a row for each
 * fault point, and a column for each variant.
 */
import path from 'node:path';
import type { Verdict } from '../core/verdict.ts';
import { BILINGUAL_VERDICT_LABELS } from '../report/html/bilingual-text.ts';
import { html } from '../report/html/markup.ts';
import { renderPage } from '../report/html/page.ts';
import { toSafeLine, renderTextTable } from '../report/text.ts';
import { shorten } from './call-log.ts';
import { listUncheckedItems, listUndecidedItems } from './coverage.ts';
import type { SweepCoverage } from './coverage.ts';
import { formatFindingHeadline, listFindingDetails } from './finding-text.ts';
import type { FaultPoint } from './points.ts';
import { isBug } from './state.ts';
import type { SweepFinding, TrialOutcome } from './state.ts';
import { getTrialKey } from './trials.ts';
import type { Trial } from './trials.ts';

export interface SweepReport extends SweepCoverage {
  readonly verdict: Verdict;
  /** Errors and warnings that concern the sweep itself. */
  readonly problems: readonly string[];
  /** The lines that explain how to repeat each finding. */
  readonly instructionsByFinding: ReadonlyMap<SweepFinding, readonly string[]>;
}

/** `suspected` is a trial without an outcome that may have caused a failure which has not been confirmed. */
type TrialStatus = TrialOutcome['status'] | 'suspected' | 'not run';

/** The statuses of the trials at all fault points of one kind. */
interface StatusTable {
  readonly pointKind: string;
  readonly variantNames: readonly string[];
  readonly rows: readonly StatusRow[];
}

interface StatusRow {
  readonly point: FaultPoint;
  /** One entry for each variant. Null means that the sweep has no such trial. */
  readonly statuses: readonly (TrialStatus | null)[];
}

/** How each status is displayed. */
const STATUS_STYLES: Readonly<Record<TrialStatus, { readonly symbol: string; readonly cssClass: string }>> = {
  passed: { symbol: '✓', cssClass: 't-good' },
  failed: { symbol: '✕', cssClass: 't-bad' },
  suspected: { symbol: '!', cssClass: 't-bad' },
  'not reached': { symbol: '○', cssClass: 't-unsure' },
  inconclusive: { symbol: '?', cssClass: 't-unsure' },
  inapplicable: { symbol: '~', cssClass: 'soft' },
  unsupported: { symbol: '-', cssClass: 'soft' },
  'not run': { symbol: '·', cssClass: 'soft' },
};
const LEGEND = Object.entries(STATUS_STYLES)
  .map(([status, { symbol }]) => `${symbol} ${status}`)
  .join(', ');
/** The text format shortens longer names of fault points. */
const MAX_POINT_NAME_LENGTH = 60;

const CALL_ERRORS_HEADING = 'Calls may fail during a fault. Each kind of error first occurred in this trial:';
const UNCHECKED_HEADING = 'Not checked:';

/** Formats the report as lines for a terminal. The most important parts come last, where they stay visible. */
export function formatSweepReport(report: SweepReport): readonly string[] {
  const { state, variants } = report;
  const lines = createStatusTables(report).flatMap(formatTable);
  if (lines.length > 0) lines.push(LEGEND, '');

  const addSection = (heading: string, entries: readonly string[]): void => {
    if (entries.length > 0)
      lines.push(toSafeLine(heading), ...entries.map((entry) => `  ${toSafeLine(entry)}`), '');
  };
  addSection(CALL_ERRORS_HEADING, listCallErrors(report));
  addSection(UNCHECKED_HEADING, listUncheckedItems(report));
  for (const finding of state.findings) {
    const details = [...listDetails(finding, report), `report: ${finding.evidence.report}`];
    addSection(formatFindingHeadline(finding, variants), details);
  }

  return [...lines, ...listRemarks(report).map(toSafeLine), formatSummary(report)];
}

/**
 * Renders the report as an HTML page.
 *
 * @param directory The directory in which the page will be saved. The page's links are relative to it.
 */
export function renderSweepReport(report: SweepReport, directory: string): string {
  const { state, variants } = report;
  // A bug stays a bug if the user stops the sweep.
  const verdict = state.findings.some(isBug) ? 'fail' : report.verdict;
  const interruptionNote = report.verdict === 'interrupted' ? ['The sweep was stopped before its end.'] : [];

  const findingSections = state.findings.map(
    (finding) =>
      html`<section>
        <h2>${formatFindingHeadline(finding, variants)}</h2>
        ${renderList(listDetails(finding, report))}
        <a href="${path.relative(directory, finding.evidence.report)}"
          >The timeline and the logs of a failed run</a
        >
      </section>`,
  );
  const tableSections = createStatusTables(report).map((table) => renderTable(table, report));

  return renderPage(
    `${state.target}: sweep`,
    html`<div class="brand">${state.target} · sweep · seed ${state.seed}</div>
      <div class="verdict v-${verdict}">
        <strong>${BILINGUAL_VERDICT_LABELS[verdict]}</strong>
        <div>${formatSummary(report)} ${renderList([...interruptionNote, ...listRemarks(report)])}</div>
      </div>
      ${findingSections}${renderSection(UNCHECKED_HEADING, listUncheckedItems(report))}${tableSections}
      ${renderSection(CALL_ERRORS_HEADING, listCallErrors(report))}`,
  );
}

/** Formats the last line of the report, which counts the trials with each status. */
export function formatSummary(report: SweepCoverage): string {
  const statuses = report.trials.map((trial) => getStatus(trial, report));
  if (statuses.length === 0) return 'The sweep has no trials.';

  const statusCounts = Object.keys(STATUS_STYLES).flatMap((countedStatus) => {
    const count = statuses.filter((status) => status === countedStatus).length;
    return count > 0 ? [`${count} ${countedStatus}`] : [];
  });
  const pointCount = new Set(report.trials.map((trial) => trial.point)).size;
  return `${statuses.length} trials at ${pointCount} fault points: ${statusCounts.join(', ')}.`;
}

function listDetails(finding: SweepFinding, report: SweepReport): readonly string[] {
  return [
    ...listFindingDetails(finding, report.variants),
    ...(report.instructionsByFinding.get(finding) ?? []),
  ];
}

function listRemarks(report: SweepReport): readonly string[] {
  return [...report.state.notes, ...listUndecidedItems(report), ...report.problems];
}

/** The errors that also occurred without faults are left out. */
function listCallErrors({ state, variants }: SweepReport): readonly string[] {
  return state.callErrors.flatMap(({ trial, text }) =>
    trial === null ? [] : [`when ${variants.describeTrials([trial])}: ${text}`],
  );
}

function renderSection(heading: string, entries: readonly string[]) {
  if (entries.length === 0) return html``;
  return html`<section>
    <h2>${heading}</h2>
    ${renderList(entries)}
  </section>`;
}

function renderList(lines: readonly string[]) {
  return html`<ul>
    ${lines.map((line) => html`<li>${line}</li>`)}
  </ul>`;
}

function renderTable({ pointKind, variantNames, rows }: StatusTable, { variants }: SweepReport) {
  const variantLegend = variants.all
    .filter(({ name }) => variantNames.includes(name))
    .map(({ name, description }) => `${name}: ${description}`)
    .join('; ');

  return html`<section class="long wide">
    <p class="note">${LEGEND}<br />${variantLegend}</p>
    <table>
      <tr>
        <th>${pointKind}</th>
        ${variantNames.map((variantName) => html`<th class="property">${variantName}</th>`)}
      </tr>
      ${rows.map(
        ({ point, statuses }) =>
          html`<tr>
            <td>
              <code>${point.name}</code>
              <div class="numbers">${point.example ?? ''}</div>
            </td>
            ${statuses.map(renderCell)}
          </tr>`,
      )}
    </table>
  </section>`;
}

function renderCell(status: TrialStatus | null) {
  if (status === null) return html`<td class="property"></td>`;

  const { cssClass, symbol } = STATUS_STYLES[status];
  return html`<td class="property ${cssClass}" title="${status}">${symbol}</td>`;
}

function formatTable({ pointKind, variantNames, rows }: StatusTable): readonly string[] {
  const textRows = rows.map(({ point, statuses }) => {
    const symbols = statuses.map((status) => (status === null ? '' : STATUS_STYLES[status].symbol));
    return [shorten(point.name, MAX_POINT_NAME_LENGTH), ...symbols];
  });
  return renderTextTable([pointKind, ...variantNames], textRows);
}

/** Creates one table for each kind of fault point, such as messages or services. */
function createStatusTables(report: SweepReport): readonly StatusTable[] {
  const selectedKeys = new Set(report.trials.map(getTrialKey));
  const findStatus = (trial: Trial): TrialStatus | null =>
    selectedKeys.has(getTrialKey(trial)) ? getStatus(trial, report) : null;

  const trialsByPointKind = Map.groupBy(report.trials, (trial) => trial.point.kind);
  return Array.from(trialsByPointKind, ([pointKind, tableTrials]) => {
    const variantNames = [...new Set(tableTrials.map((trial) => trial.variant))];
    const points = [...new Set(tableTrials.map((trial) => trial.point))];
    const sortedPoints = points.toSorted((a, b) => a.name.localeCompare(b.name));

    const rows = sortedPoints.map((point) => ({
      point,
      statuses: variantNames.map((variant) => findStatus({ point, variant })),
    }));
    return { pointKind, variantNames, rows };
  });
}

function getStatus(trial: Trial, { state }: SweepCoverage): TrialStatus {
  const key = getTrialKey(trial);
  const outcome = state.outcomes[key];
  if (outcome !== undefined) return outcome.status;

  const includesTrial = (trials: readonly Trial[]): boolean =>
    trials.some((other) => getTrialKey(other) === key);
  const openFindings = state.findings.filter((finding) => !finding.isExamined);
  if (openFindings.some(({ reproduction }) => includesTrial(reproduction?.steps ?? []))) return 'failed';
  const isSuspected = openFindings.some(
    ({ reproduction, suspects }) => reproduction === null && includesTrial(suspects),
  );
  return isSuspected ? 'suspected' : 'not run';
}
