/**
 * Formats the summary of a sweep as lines of text and as an HTML page. A sweep (see ../sweep.ts) injects faults at
 * many places of a recorded run, which are called fault points. A trial tries one variant of a fault at one point.
 *
 * Both formats show the findings, what was not checked, and tables of the trials' outcomes. A table has a row for each
 * fault point, and a column for each variant. The page is in English and Portuguese (./portuguese.ts).
 * ./ci-reports.ts has the formats for CI systems.
 */
import { formatDuration } from '../../core/util/duration.ts';
import { toPortablePath } from '../../core/util/files.ts';
import {
  BILINGUAL_VERDICT_LABELS,
  renderBilingual,
  renderTranslated,
} from '../../report/html/bilingual-text.ts';
import type { RunTimeText } from '../../report/html/bilingual-text.ts';
import { renderFact, renderSourceVersion } from '../../report/html/environment.ts';
import { html } from '../../report/html/markup.ts';
import type { Markup } from '../../report/html/markup.ts';
import { formatStartTime, LANGUAGE_SWITCH, renderPage } from '../../report/html/page.ts';
import { renderCellLabel } from '../../report/html/report-table.ts';
import { formatSequence, renderSequence } from '../../report/sequence-diagram.ts';
import { toSafeLine, renderTextTable } from '../../report/text.ts';
import type { TrialStatus } from '../plan/progress.ts';
import { formatFindingHeading } from './finding-text.ts';
import { shorten } from '../run/call-log.ts';
import {
  PORTUGUESE_CODE_LABELS,
  PORTUGUESE_FINDING_LABELS,
  PORTUGUESE_STATUS_LABELS,
  SWEEP_TRANSLATIONS,
} from './portuguese.ts';
import type { BaselineEntrySummary, FindingSummary, SweepSummary, TrialSummary } from './summary.ts';
import type { SweepOrigin } from './sweep-origin.ts';

/** What the page says about a sweep in addition to its summary. */
export interface SweepContext {
  readonly origin?: SweepOrigin | null;
  /** The command that runs the same sweep again. */
  readonly command?: string | undefined;
}

/** The statuses of the trials at all fault points of one kind. */
interface StatusTable {
  readonly pointKind: string;
  /** One trial of each variant. */
  readonly columns: readonly TrialSummary[];
  readonly rows: readonly StatusRow[];
}

interface StatusRow extends Pick<TrialSummary, 'point' | 'example'> {
  /** One entry for each variant. Null means that the sweep has no such trial. */
  readonly statuses: readonly (TrialStatus | null)[];
}

/** How each status is displayed. */
const STATUS_STYLES: Readonly<Record<TrialStatus, { readonly symbol: string; readonly cssClass: string }>> = {
  passed: { symbol: '✓', cssClass: 't-good' },
  failed: { symbol: '✕', cssClass: 't-bad' },
  accepted: { symbol: 'a', cssClass: 't-unsure' },
  suspected: { symbol: '!', cssClass: 't-bad' },
  'not reached': { symbol: '○', cssClass: 't-unsure' },
  inconclusive: { symbol: '?', cssClass: 't-unsure' },
  inapplicable: { symbol: '~', cssClass: 'soft' },
  unsupported: { symbol: '-', cssClass: 'soft' },
  'not run': { symbol: '·', cssClass: 'soft' },
};
const FINDING_LABELS = { new: 'new', suspicion: 'not confirmed' };
const STATUSES = Object.keys(STATUS_STYLES) as readonly TrialStatus[];
const LEGEND = formatLegend((status) => status);
/** The text format shortens longer names of fault points. */
const MAX_POINT_NAME_LENGTH = 70;

/** What the report says about the entries of a baseline whose findings have not occurred. */
const ABSENT_ENTRY_TEXTS: Readonly<Partial<Record<BaselineEntrySummary['status'], string>>> = {
  gone: 'This accepted finding no longer occurs, so remove it from the baseline',
  unknown:
    'This accepted finding names no fault point or no fault of this sweep, so check it in the baseline',
  undecided: 'This accepted finding was not tested, because its trials have not all been decided',
};

const CALL_ERRORS_HEADING = 'Calls may fail during a fault. Each kind of error first occurred in this trial:';
export const UNCHECKED_HEADING = 'Not checked:';

const HEADINGS = {
  claims: renderBilingual('What was checked', 'O que foi verificado'),
  warnings: renderBilingual('Warnings, which fail no check', 'Avisos, que não reprovam nenhuma verificação'),
  unchecked: renderBilingual(UNCHECKED_HEADING, 'Não verificado:'),
  callErrors: renderBilingual(
    CALL_ERRORS_HEADING,
    'Chamadas podem falhar durante uma falha. Cada tipo de erro ocorreu primeiro neste ensaio:',
  ),
};
const PAGE_LEGEND = renderBilingual(
  `${formatLegend((status) => status)}. ` +
    'A blank cell means that this sweep has no such trial, usually because the fault does not apply there.',
  `${formatLegend((status) => PORTUGUESE_STATUS_LABELS[status][0])}. ` +
    'Uma célula vazia indica que esta varredura não tem esse ensaio, em geral porque a falha não se aplica ali.',
);
/** Matches a warning of the sweep, or of one of its shards. */
const WARNING_PATTERN = /^(?:Shard \S+: )?Warning: /;

/** Formats the report as lines for a terminal. The most important parts come last, where they stay visible. */
export function formatSweepReport(summary: SweepSummary): readonly string[] {
  const lines = createStatusTables(summary.trials).flatMap(formatTable);
  if (lines.length > 0) lines.push(LEGEND, '');

  const addSection = (heading: string, entries: readonly string[]): void => {
    if (entries.length > 0)
      lines.push(toSafeLine(heading), ...entries.map((entry) => `  ${toSafeLine(entry)}`), '');
  };
  addSection(CALL_ERRORS_HEADING, summary.callErrors);
  addSection(UNCHECKED_HEADING, summary.uncheckedItems);
  for (const finding of summary.findings) {
    addSection(formatFindingHeading(finding), [
      ...finding.details,
      ...(finding.report === undefined ? [] : [`report: ${finding.report}`]),
    ]);
    if (finding.sequence !== undefined)
      lines.push(...formatSequence(finding.sequence).map((line) => `  ${line}`), '');
  }

  return [...lines, ...listRemarks(summary).map(toSafeLine), formatResult(summary)];
}

/**
 * Renders the report as an HTML page.
 *
 * @param directory The directory in which the page will be saved. The page's links are relative to it.
 */
export function renderSweepReport(
  summary: SweepSummary,
  directory: string,
  context: SweepContext = {},
): string {
  const { target, findings, verdict } = summary;
  const result = renderBilingual(formatResult(summary), formatResultInPortuguese(summary));
  const { warnings = [], others = [] } = Object.groupBy(listRemarks(summary), (remark) =>
    WARNING_PATTERN.test(remark) ? 'warnings' : 'others',
  );

  return renderPage(
    `${target}: sweep`,
    html`<header class="top">
        <h1>${target} · ${renderBilingual('sweep', 'varredura')}</h1>
        ${LANGUAGE_SWITCH}
      </header>
      <div class="verdict v-${verdict}">
        <strong>${BILINGUAL_VERDICT_LABELS[verdict]}</strong>
        <div>${result} ${renderList(others)}</div>
      </div>
      ${findings.map((finding) => renderFinding(finding, directory))} ${renderScope(summary, context)}
      ${renderSection(HEADINGS.warnings, warnings)}
      ${renderSection(HEADINGS.unchecked, summary.uncheckedItems)}
      ${createStatusTables(summary.trials).map(renderTable)}
      ${renderSection(HEADINGS.callErrors, summary.callErrors)}`,
  );
}

/** Formats the last line of the report. A pass that is less than "all trials have passed" says so. */
export function formatResult(summary: SweepSummary): string {
  const { trials } = summary;
  const limitText = isLimitedPass(summary)
    ? ` No new finding in ${countRunTrials(trials)} of ${trials.length} trials.`
    : '';
  const findingCounts = countFindings(summary).map(
    ({ status, count }) => `${count} ${FINDING_LABELS[status]}`,
  );
  const findingText = findingCounts.length > 0 ? ` Findings: ${findingCounts.join(', ')}.` : '';
  return `${formatTrialCounts(trials)}${findingText}${limitText}`;
}

/** Counts the trials with each status. */
export function formatTrialCounts(trials: readonly TrialSummary[]): string {
  if (trials.length === 0) return 'The sweep has no trials.';

  const statusCounts = countStatuses(trials).map(({ status, count }) => `${count} ${status}`);
  return `${trials.length} trials at ${countPoints(trials)} fault points: ${statusCounts.join(', ')}.`;
}

export function listRemarks({ remarks, baselineEntries, shard }: SweepSummary): readonly string[] {
  // Another shard may still have the finding, so only the merged report can call it absent.
  const absentEntries = (shard.count === 1 ? baselineEntries : []).flatMap(({ status, description }) =>
    status in ABSENT_ENTRY_TEXTS ? [`${ABSENT_ENTRY_TEXTS[status]}: ${description}`] : [],
  );
  return [...absentEntries, ...remarks];
}

function formatResultInPortuguese(summary: SweepSummary): string {
  const { trials } = summary;
  if (trials.length === 0) return 'A varredura não tem ensaios.';

  const statusCounts = countStatuses(trials).map(({ status, count }) => {
    const [singular, plural] = PORTUGUESE_STATUS_LABELS[status];
    return `${count} ${count === 1 ? singular : plural}`;
  });
  const limitText = isLimitedPass(summary)
    ? ` Nenhum achado novo em ${countRunTrials(trials)} de ${trials.length} ensaios.`
    : '';
  const findingCounts = countFindings(summary).map(
    ({ status, count }) => `${count} ${PORTUGUESE_FINDING_LABELS[status][count === 1 ? 0 : 1]}`,
  );
  const findingText = findingCounts.length > 0 ? ` Achados: ${findingCounts.join(', ')}.` : '';
  const trialText = `${trials.length} ensaios em ${countPoints(trials)} pontos de falha: ${statusCounts.join(', ')}.`;
  return `${trialText}${findingText}${limitText}`;
}

function isLimitedPass({ verdict, trials, findings }: SweepSummary): boolean {
  return verdict === 'pass' && (countRunTrials(trials) < trials.length || findings.length > 0);
}

function countRunTrials(trials: readonly TrialSummary[]): number {
  return trials.filter(({ status }) => status !== 'not run').length;
}

function countPoints(trials: readonly TrialSummary[]): number {
  return new Set(trials.map(({ pointKind, point }) => `${pointKind} ${point}`)).size;
}

/** Returns the number of trials for each status that occurs. */
function countStatuses(trials: readonly TrialSummary[]) {
  return STATUSES.flatMap((status) => {
    const count = trials.filter((trial) => trial.status === status).length;
    return count > 0 ? [{ status, count }] : [];
  });
}

/** Counts the findings that prevent a pass. */
function countFindings({ findings }: SweepSummary) {
  return (['new', 'suspicion'] as const).flatMap((status) => {
    const count = findings.filter((finding) => finding.status === status).length;
    return count > 0 ? [{ status, count }] : [];
  });
}

function formatLegend(getLabel: (status: TrialStatus) => string): string {
  return STATUSES.map((status) => `${STATUS_STYLES[status].symbol} ${getLabel(status)}`).join(', ');
}

function renderFinding(finding: FindingSummary, directory: string): Markup {
  const { sequence, details, report } = finding;
  const linkText = renderBilingual(
    'The timeline and the logs of a failed run',
    'A linha do tempo e os registros de uma execução reprovada',
  );
  return html`<section>
    <h2>${translate(formatFindingHeading(finding))}</h2>
    ${sequence === undefined ? null : renderSequence(sequence)} ${renderList(details)}
    ${report === undefined ? null : html`<a href="${toPortablePath(directory, report)}">${linkText}</a>`}
  </section>`;
}

/** Says what a passed trial asserts, and when and on which version the sweep took place. */
function renderScope({ seed, durationMs }: SweepSummary, { origin = null, command }: SweepContext): Markup {
  const claims = origin?.claims ?? [];
  const explanation = renderBilingual(
    'In a trial marked ✓, the fault took effect, and afterwards each of these claims that applies to it held:',
    'Em um ensaio marcado com ✓, a falha teve efeito, e depois se confirmou cada afirmação que se aplica a ele:',
  );
  const facts = [
    origin && renderFact(renderBilingual('start', 'início'), `${formatStartTime(origin.startedAt)} UTC`),
    renderFact(renderBilingual('duration', 'duração'), formatDuration(durationMs, 'seconds')),
    origin && renderFact(renderBilingual('source', 'código-fonte'), renderSourceVersion(origin.environment)),
    renderFact(renderBilingual('seed', 'semente'), String(seed)),
  ];

  return html`<section>
    <h2>${HEADINGS.claims}</h2>
    ${
      claims.length === 0
        ? null
        : html`<p>${explanation}</p>
            ${renderList(claims)}`
    }
    <dl class="facts">${facts}</dl>
    ${command === undefined ? null : renderCode(renderBilingual('command', 'comando'), command)}
  </section>`;
}

function renderSection(heading: Markup, lines: readonly string[]): Markup | null {
  if (lines.length === 0) return null;
  return html`<section>
    <h2>${heading}</h2>
    ${renderList(lines)}
  </section>`;
}

function renderList(lines: readonly string[]): Markup | null {
  if (lines.length === 0) return null;
  return html`<ul>
    ${lines.map((line) => html`<li>${renderLine(line)}</li>`)}
  </ul>`;
}

function renderLine(line: string): Markup {
  for (const [english, portuguese] of Object.entries(PORTUGUESE_CODE_LABELS)) {
    const prefix = `${english}: `;
    if (line.startsWith(prefix))
      return renderCode(renderBilingual(english, portuguese), line.slice(prefix.length));
  }
  return translate(line);
}

function renderCode(label: Markup, code: string): Markup {
  return html`${label}: <code class="command">${code}</code>`;
}

function renderTable({ pointKind, columns, rows }: StatusTable): Markup {
  const variantLegend = columns.map(
    ({ variant, description }, index) =>
      html`${index === 0 ? '' : '; '}<code>${variant}</code>: ${translate(description)}`,
  );
  const bodyRows = rows.map(
    ({ point, example = '', statuses }) =>
      html`<tr>
        <td class="point">
          <code>${point}</code>
          <div class="numbers">${example}</div>
        </td>
        ${statuses.map((status, index) => renderCell(status, columns[index]?.variant ?? ''))}
      </tr>`,
  );

  return html`<section class="long">
    <h2>${renderBilingual('Trials', 'Ensaios')}: ${translate(pointKind)}</h2>
    <p class="note">${PAGE_LEGEND}<br />${variantLegend}</p>
    <div class="wide">
      <table class="cards">
        <thead>
          <tr>
            <th class="point">${renderBilingual('fault point', 'ponto de falha')}</th>
            ${columns.map(({ variant }) => html`<th class="property"><code>${variant}</code></th>`)}
          </tr>
        </thead>
        <tbody>
          ${bodyRows}
        </tbody>
      </table>
    </div>
  </section>`;
}

function renderCell(status: TrialStatus | null, variant: string): Markup {
  if (status === null) return html`<td class="property blank"></td>`;

  const { cssClass, symbol } = STATUS_STYLES[status];
  const label = renderCellLabel(html`<code>${variant}</code>`);
  const tooltip = `${status} / ${PORTUGUESE_STATUS_LABELS[status][0]}`;
  return html`<td class="property ${cssClass}" title="${tooltip}">${label}${symbol}</td>`;
}

function translate<Text extends string>(english: RunTimeText<Text>): Markup {
  return renderTranslated<string>(english, SWEEP_TRANSLATIONS);
}

function formatTable({ pointKind, columns, rows }: StatusTable): readonly string[] {
  const textRows = rows.map(({ point, statuses }) => {
    const symbols = statuses.map((status) => (status === null ? '' : STATUS_STYLES[status].symbol));
    return [shorten(point, MAX_POINT_NAME_LENGTH), ...symbols];
  });
  return renderTextTable([pointKind, ...columns.map(({ variant }) => variant)], textRows);
}

/** Creates one table for each kind of fault point, such as messages or services. */
function createStatusTables(trials: readonly TrialSummary[]): readonly StatusTable[] {
  const trialsByPointKind = Map.groupBy(trials, (trial) => trial.pointKind);

  return Array.from(trialsByPointKind, ([pointKind, tableTrials]) => {
    const columns = [...new Map(tableTrials.map((trial) => [trial.variant, trial])).values()];
    const rows = Array.from(
      Map.groupBy(tableTrials, ({ point }) => point),
      ([point, pointTrials]) => ({
        point,
        example: pointTrials[0]?.example,
        statuses: columns.map(
          ({ variant }) => pointTrials.find((trial) => trial.variant === variant)?.status ?? null,
        ),
      }),
    );
    return { pointKind, columns, rows: rows.toSorted((a, b) => a.point.localeCompare(b.point)) };
  });
}
