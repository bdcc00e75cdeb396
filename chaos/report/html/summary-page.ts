/**
 * Renders a workload's printable summary of a run (see core/summary-page.ts). The page shows what ran and the verdict,
 * followed by the workload's sections. It is printed on A4 paper, in the language that the reader has selected.
 */
import type { RunResults, TargetTexts } from '../../core/run/results.ts';
import { RUN_FILES } from '../../core/run/run-directory.ts';
import type {
  BilingualText,
  SummaryPageContent,
  SummarySection,
  SummaryTable,
} from '../../core/summary-page.ts';
import type { Translations } from '../translation.ts';
import {
  BACKEND_LABELS,
  BILINGUAL_VERDICT_LABELS,
  renderBilingual,
  renderTranslated,
} from './bilingual-text.ts';
import { renderMachine, renderSourceVersion } from './environment.ts';
import { html, type Markup } from './markup.ts';
import { formatStartTime, LANGUAGE_SWITCH, renderPage } from './page.ts';
import { SUMMARY_STYLE_SHEET } from './style.ts';

interface SummaryPageData {
  readonly title: BilingualText;
  readonly content: SummaryPageContent;
  readonly results: RunResults;
  readonly target: TargetTexts;
}

/** Only the most frequent kinds of faults are named, so that the page of a long random run still fits on one sheet. */
const MAX_NAMED_FAULT_KINDS = 12;

export function renderSummaryPage({ title, content, results, target }: SummaryPageData): string {
  const body = html`<header class="top">
      <div>
        <div class="brand">${target.title ?? results.target}</div>
        <h1>${renderText(title)}</h1>
      </div>
      ${LANGUAGE_SWITCH}
    </header>
    ${renderRunFacts(results, renderFaults(content.faultLabels, target.translations ?? {}))}
    <div class="sections">${content.sections.map(renderSection)}</div>
    ${renderFooter()}`;
  return renderPage(`${title.english}: ${results.scenario}`, body, SUMMARY_STYLE_SHEET);
}

function renderRunFacts(results: RunResults, faults: Markup): Markup {
  const { verdict, checks, scenario, nodes, backend, seed, startedAt, tookMs, runId, environment } = results;
  const passedCount = checks.filter((check) => check.verdict === 'pass').length;
  const checkSummary = renderBilingual(
    `${passedCount} of ${checks.length} checks passed`,
    `${passedCount} de ${checks.length} verificações aprovadas`,
  );

  return html`<div class="verdict v-${verdict}">
    <div><strong>${BILINGUAL_VERDICT_LABELS[verdict]}</strong><br />${checkSummary}</div>
    <dl class="facts">
      <dt>${renderBilingual('Scenario', 'Cenário')}</dt>
      <dd>
        <b>${scenario}</b> · ${nodes.length} ${BACKEND_LABELS[backend]} ·
        ${renderBilingual('seed', 'semente')} ${seed} · ${renderBilingual('duration', 'duração')}
        ${Math.round(tookMs / 1000)} s
      </dd>
      <dt>${renderBilingual('Faults', 'Falhas')}</dt>
      <dd>${faults}</dd>
      <dt>${renderBilingual('Run', 'Execução')}</dt>
      <dd>${runId} · ${formatStartTime(startedAt)} UTC · ${renderSourceVersion(environment)}</dd>
      <dt>${renderBilingual('Machine', 'Máquina')}</dt>
      <dd>${renderMachine(environment)}</dd>
    </dl>
  </div>`;
}

/** Renders how often each kind of fault has occurred, beginning with the most frequent kind. */
function renderFaults(labels: readonly string[], translations: Translations): Markup {
  if (labels.length === 0) return renderBilingual('none', 'nenhuma');

  const groups = [...Map.groupBy(labels, (label) => label)];
  const counts = groups.map(([label, group]) => ({ label, count: group.length }));
  const namedCounts = counts
    .toSorted((first, second) => second.count - first.count)
    .slice(0, MAX_NAMED_FAULT_KINDS);
  const items = namedCounts.map(
    ({ label, count }) => html`${count} × ${renderTranslated(label, translations)}`,
  );

  const otherCount = labels.length - namedCounts.reduce((sum, { count }) => sum + count, 0);
  if (otherCount > 0) items.push(html`${otherCount} × ${renderBilingual('other', 'outras')}`);
  return html`${items.map((item, index) => (index === 0 ? item : html`; ${item}`))}`;
}

/** Renders a section. A section that has a list takes half of the page's width. */
function renderSection({ title, table, paragraphs = [], listItems }: SummarySection): Markup {
  const list =
    listItems === undefined
      ? null
      : html`<ul>
          ${listItems.map((item) => html`<li>${renderText(item)}</li>`)}
        </ul>`;

  return html`<section class="${list === null ? 'full' : 'half'}">
    <h2>${renderText(title)}</h2>
    ${table === undefined ? null : renderTable(table)}
    ${paragraphs.map((paragraph) => html`<p>${renderText(paragraph)}</p>`)} ${list}
  </section>`;
}

function renderTable({ columns, rows }: SummaryTable): Markup {
  const bodyRows = rows.map(
    ({ label, values, definition }) =>
      html`<tr>
        <th scope="row">${renderText(label)}</th>
        ${values.map((value) => html`<td class="number">${renderText(value)}</td>`)}
        <td class="definition">${renderText(definition)}</td>
      </tr>`,
  );

  return html`<div class="wide">
    <table>
      <thead>
        <tr>
          <td></td>
          ${columns.map((column) => html`<th class="number">${renderText(column)}</th>`)}
          <th class="definition">${renderBilingual('Definition', 'Definição')}</th>
        </tr>
      </thead>
      <tbody>
        ${bodyRows}
      </tbody>
    </table>
  </div>`;
}

function renderFooter(): Markup {
  const reportLink = html`<a href="${RUN_FILES.report}">${RUN_FILES.report}</a>`;
  return html`<footer>
    ${renderBilingual(
      html`The full report is ${reportLink}. In an evidence pack this page is signed, and the command
        <code>verify</code> computes its figures again from the run's history. A printout proves nothing by
        itself.`,
      html`O relatório completo é ${reportLink}. No pacote de evidências, esta página é assinada, e o comando
        <code>verify</code> recalcula seus números a partir do histórico da execução. A folha impressa,
        sozinha, nada prova.`,
    )}
  </footer>`;
}

function renderText({ english, portuguese }: BilingualText): Markup {
  return english === portuguese ? html`${english}` : renderBilingual(english, portuguese);
}
