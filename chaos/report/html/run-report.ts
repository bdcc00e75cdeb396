/**
 * Renders report.html for a single run. The page shows the verdict and the key figures first, then the diagnosis and
 * the charts, and finally tables of all measured times, all checked claims, and the evidence that the faults took
 * effect.
 */

import { formatDuration } from '../../core/util/duration.ts';
import { describeViolation } from '../../core/checker.ts';
import type { EvidenceFile, RunResults, TargetTexts } from '../../core/run/results.ts';
import { computeQuantile } from '../../core/util/quantile.ts';
import { createOverviewRow, createOverviewTable } from '../gate-tables.ts';
import type { ScenarioOverview } from '../scenario-overview.ts';
import type { RenderedSummaryPage } from '../summary-pages.ts';
import type { Timeline } from '../timeline.ts';
import type { Translations } from '../translation.ts';
import { renderInBothLayouts } from './chart-layout.ts';
import { renderDiagnosis } from './diagnosis.ts';
import { renderEnvironment } from './environment.ts';
import { renderLatencyChart } from './latency-chart.ts';
import { renderTimelineSection } from './timeline-chart.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { formatStartTime, LANGUAGE_SWITCH, renderPage } from './page.ts';
import { renderTableSection } from './report-table.ts';
import { renderClaimsTable, renderEvidenceTable, renderMeasurementsTable } from './tables.ts';
import {
  renderBilingual,
  formatMilliseconds,
  renderTranslated,
  VERDICT_EXPLANATIONS,
  BILINGUAL_VERDICT_LABELS,
  BACKEND_LABELS,
} from './bilingual-text.ts';

export interface RunReportData {
  readonly results: RunResults;
  readonly evidence: EvidenceFile;
  readonly timeline: Timeline;
  /** The title, descriptions and translations that the system under test supplies for its reports. */
  readonly target?: TargetTexts;
  /** The workloads' printable pages, to which the report links. */
  readonly summaryPages?: readonly RenderedSummaryPage[];
  readonly overviews?: readonly ScenarioOverview[];
  /** For a run with chapters, the names of the gate's scenarios that are not among them. */
  readonly otherScenarios?: readonly string[];
  /** Whether the directory above has the report of a gate or a sweep to which the run belongs. */
  readonly hasParentReport?: boolean;
}

/** The maximum number of reasons that are listed next to the verdict. */
const MAX_SHOWN_REASONS = 12;

export function renderRunReport(report: RunReportData): string {
  const { results, evidence, timeline, target = {}, summaryPages = [] } = report;
  const { translations = {} } = target;
  const { diagnosis, chapters = [] } = results;

  const parentLink = report.hasParentReport === true ? renderParentLink() : null;
  const header = html`${parentLink}${renderHeader(results, target)}`;
  const verdict = renderVerdict(results, translations);
  const keyFigures = renderKeyFigures(report);

  const diagnosisSection = diagnosis === undefined ? null : renderDiagnosis(diagnosis);
  const timelineSection = renderTimelineSection(addErrorMarks(timeline, results), chapters, translations);
  const charts = html`${diagnosisSection} ${timelineSection} ${renderLatencySection(timeline)}`;

  return renderPage(
    `${results.scenario}: ${results.verdict}`,
    html`${header}${verdict}${summaryPages.map(renderSummaryPageLink)}${renderOtherScenarios(report)}
    ${keyFigures}${renderOverview(report)}${charts}
    ${renderMeasurementsTable(results, target)}${renderClaimsTable(results, timeline, translations)}
    ${renderEvidenceTable(evidence.proofs, translations)}${renderEnvironment(results)}${renderFooter()}`,
  );
}

/** Returns a copy of the timeline that also marks the first error that each node has logged since the first fault. */
function addErrorMarks(timeline: Timeline, { diagnosis }: RunResults): Timeline {
  const marks = [...timeline.marks];
  for (const { node, firstError } of diagnosis?.nodes ?? []) {
    if (firstError !== null) marks.push({ node, at: firstError.at, label: `${node}: ${firstError.text}` });
  }
  return { ...timeline, marks: marks.toSorted((first, second) => first.at - second.at) };
}

function renderParentLink(): Markup {
  return html`<nav>
    <a href="../report.html">← ${renderBilingual('All results', 'Todos os resultados')}</a>
  </nav>`;
}

function renderHeader(results: RunResults, target: TargetTexts): Markup {
  const { title, translations = {} } = target;
  const { scenario, says: description, backend, nodes, seed, rounds, startedAt, runId } = results;
  const roundCount = rounds > 1 ? html` · ${rounds} ${renderBilingual('rounds', 'rodadas')}` : null;

  return html`<header class="top">
    <div>
      <div class="brand">
        ${title ?? results.target} · ${renderBilingual('resilience report', 'relatório de resiliência')}
      </div>
      <h1>${scenario}</h1>
      <p class="soft">${renderTranslated(description, translations)}</p>
      <p class="soft">
        ${nodes.length} ${BACKEND_LABELS[backend]} · ${renderBilingual('seed', 'semente')}
        <code>${seed}</code>${roundCount} · ${formatStartTime(startedAt)} UTC ·
        ${renderBilingual('run', 'execução')}
        <code>${runId}</code>
      </p>
    </div>
    ${LANGUAGE_SWITCH}
  </header>`;
}

/** Renders the verdict with its reasons. Violations of claims are left out, because the table of claims lists them. */
function renderVerdict({ verdict, reasons, checks }: RunResults, translations: Translations): Markup {
  const violations = checks.flatMap((check) => check.violations);
  const violationTexts = new Set(violations.map(describeViolation));
  const otherReasons = reasons.filter((reason) => !violationTexts.has(reason));

  const reasonItems = otherReasons
    .slice(0, MAX_SHOWN_REASONS)
    .map((reason) => html`<li>${renderTranslated(reason, translations)}</li>`);
  const reasonList = html`<ul>
    ${reasonItems}
  </ul>`;

  return html`<div class="verdict v-${verdict}">
    <strong>${BILINGUAL_VERDICT_LABELS[verdict]}</strong>
    <div>${VERDICT_EXPLANATIONS[verdict]}${otherReasons.length === 0 ? null : reasonList}</div>
  </div>`;
}

function renderOverview({ results, overviews = [], target }: RunReportData): Markup | null {
  if (overviews.length === 0) return null;

  const rows = overviews.map((overview) => {
    // Without chapters, the heading of the only timeline is the link's target.
    const chapter = results.chapters === undefined ? 'lanes-title' : overview.name;
    return createOverviewRow(overview, { text: overview.name, chapter });
  });
  return renderTableSection(createOverviewTable(rows), target?.translations ?? {});
}

function renderOtherScenarios({ otherScenarios = [] }: RunReportData): Markup | null {
  if (otherScenarios.length === 0) return null;

  const text = renderBilingual(
    `This verdict says nothing about the gate's other scenarios (${otherScenarios.length})`,
    `Este veredito nada diz sobre os outros cenários da bateria (${otherScenarios.length})`,
  );
  return html`<p class="note">${text}: ${otherScenarios.join(', ')}.</p>`;
}

/** Renders the link to a printable page. Returns null if this run has no such page. */
function renderSummaryPageLink(page: RenderedSummaryPage): Markup | null {
  if (page.html === null) return null;

  const { english, portuguese } = page.title;
  const text = renderBilingual(`${english} (printable page)`, `${portuguese} (página para impressão)`);
  return html`<p><a href="${page.fileName}">${text}</a></p>`;
}

/** Renders the row of large numbers below the verdict. */
function renderKeyFigures({ results, evidence, timeline }: RunReportData): Markup {
  const lostWritesCheck = results.checks.find(({ checker }) => checker === 'no-lost-writes');
  const lostWritesFigure =
    lostWritesCheck === undefined
      ? null
      : renderFigure(
          renderBilingual('writes lost', 'escritas perdidas'),
          formatLostWriteCount(lostWritesCheck),
        );

  const passedClaims = results.checks.filter((check) => check.verdict === 'pass');
  const claimRatio = formatRatio(passedClaims.length, results.checks.length);

  const faultChecks = evidence.proofs.flatMap((proof) => proof.evidence.checks);
  const passedFaultChecks = faultChecks.filter((check) => check.holds);
  const faultCheckRatio = formatRatio(passedFaultChecks.length, faultChecks.length);

  return html`<dl class="figures">
    ${renderFigure(renderBilingual('calls that succeeded', 'chamadas bem-sucedidas'), String(results.calls.ok))}
    ${lostWritesFigure} ${renderLatencyFigures(timeline)}
    ${renderFigure(renderBilingual('claims that passed', 'afirmações confirmadas'), claimRatio)}
    ${renderFigure(renderBilingual('fault checks that passed', 'verificações das falhas'), faultCheckRatio)}
    ${renderFigure(renderBilingual('run time', 'duração'), formatDuration(results.tookMs, 'tenths'))}
  </dl>`;
}

/** Renders how long writes took to become readable on all nodes. Returns null if the run has not measured that. */
function renderLatencyFigures(timeline: Timeline): readonly Markup[] | null {
  // The timeline has a budget (a limit for the write latency) only if a workload has measured that latency.
  const isLatencyMeasured = timeline.budgetMs !== null;
  if (!isLatencyMeasured) return null;

  // `tookMs` is null for a write that was not seen on all nodes in time.
  const latenciesMs = timeline.writes.map((write) => write.tookMs).filter((tookMs) => tookMs !== null);
  const formatQuantile = (fraction: number): string =>
    formatMilliseconds(latenciesMs.length === 0 ? null : computeQuantile(latenciesMs, fraction));
  return [
    renderFigure(
      renderBilingual('readable everywhere, median', 'legível em todos, mediana'),
      formatQuantile(0.5),
    ),
    renderFigure(renderBilingual('readable everywhere, p99', 'legível em todos, p99'), formatQuantile(0.99)),
  ];
}

function renderFigure(label: Markup, value: string): Markup {
  return html`<div>
    <dt>${label}</dt>
    <dd>${value}</dd>
  </div>`;
}

function formatRatio(passedCount: number, totalCount: number): string {
  return `${passedCount} / ${totalCount}`;
}

/** Returns the number of lost writes, or a question mark if the checker could not determine that number. */
function formatLostWriteCount(check: RunResults['checks'][number]): string {
  const lostCount = check.numbers?.['lost'];
  const isUnknown = check.verdict === 'unknown' || lostCount === undefined;
  return isUnknown ? '?' : String(lostCount);
}

/** Renders the chart of write latencies with its explanation. Returns null if the run has not measured them. */
function renderLatencySection(timeline: Timeline): Markup | null {
  const { budgetMs } = timeline;
  if (budgetMs === null) return null;

  const unseenCount = timeline.writes.filter(({ tookMs }) => tookMs === null).length;
  const englishWarning =
    unseenCount === 0
      ? ''
      : ` ${unseenCount} writes were not seen on all nodes in time; the claims below show whether any was lost.`;
  const portugueseWarning =
    unseenCount === 0
      ? ''
      : ` ${unseenCount} escritas não chegaram a todos os nós a tempo; as afirmações abaixo dizem se alguma se perdeu.`;

  const englishNote =
    'Each dot is one or more writes. The budget applies without ' +
    'faults; during a fault, writes may take longer.';
  const portugueseNote =
    'Cada ponto é uma ou mais escritas. A meta vale para um cluster sem falhas; uma falha pode custar mais.';
  const explanation = renderBilingual(englishNote + englishWarning, portugueseNote + portugueseWarning);

  return html`<section>
    <h2 id="latencies-title">
      ${renderBilingual(
        'Time from acknowledgement to readable on every node',
        'Tempo da confirmação até ser legível em todos os nós',
      )}
    </h2>
    <p class="note">${explanation}</p>
    ${renderInBothLayouts((layout) => renderLatencyChart(timeline, budgetMs, layout))}
  </section>`;
}

function renderFooter(): Markup {
  return html`<footer>
    <p>
      ${renderBilingual(
        `This report covers one run, on one machine, under the faults shown. It is a resilience test by fault
        injection, not a threat-led penetration test. The data behind the verdict is in the same directory:
        history.jsonl, evidence.json, schedule.json, results.json and the logs of the nodes.`,
        `Este relatório cobre uma execução, em uma máquina, sob as falhas mostradas. É um teste de resiliência
        por injeção de falhas, não um teste de intrusão orientado por ameaças. Os dados que sustentam o veredito
        estão no mesmo diretório: history.jsonl, evidence.json, schedule.json, results.json e os logs dos nós.`,
      )}
    </p>
  </footer>`;
}
