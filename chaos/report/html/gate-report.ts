/**
 * Renders report.html for a gate (a set of scenarios that must all pass). The page shows the gate's verdict and its
 * summary tables, with links to the reports of the individual runs.
 */
import path from 'node:path';
import { listGateRemarks, createGateTables, describeGateTotals } from '../gate-tables.ts';
import type { TableCell, ReportTable } from '../gate-tables.ts';
import type { CompletedGate } from '../../core/run/results.ts';
import type { Translations } from '../translation.ts';
import { renderBilingual, renderTranslated, BILINGUAL_VERDICT_LABELS } from './bilingual-text.ts';
import { renderEnvironmentFacts } from './environment.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { formatStartTime, LANGUAGE_SWITCH, renderPage } from './page.ts';

export function renderGateReport(gate: CompletedGate): string {
  const { title, translations = {} } = gate.target;
  const { verdict, target: targetName, startedAt, gateId, environment } = gate.results;
  const remarks = listGateRemarks(gate).map(
    (remark) => html`<div class="t-unsure">${renderTranslated(remark, translations)}</div>`,
  );
  const tableSections = createGateTables(gate).map((table) => renderTableSection(table, translations));

  return renderPage(
    `gate: ${verdict}`,
    html`<header class="top">
        <div>
          <div class="brand">${title ?? targetName}</div>
          <h1>${renderBilingual('Resilience gate', 'Teste de resiliência')}</h1>
          <p class="soft">${formatStartTime(startedAt)} UTC · <code>${gateId}</code></p>
        </div>
        ${LANGUAGE_SWITCH}
      </header>
      <div class="verdict v-${verdict}">
        <strong>${BILINGUAL_VERDICT_LABELS[verdict]}</strong>
        <div>${renderTranslated(describeGateTotals(gate), translations)}. ${remarks}</div>
      </div>
      ${tableSections}
      <section>
        <h2>${renderBilingual('Environment', 'Ambiente')}</h2>
        <dl class="facts">${renderEnvironmentFacts(environment)}</dl>
      </section>`,
  );
}

function renderTableSection({ title, note, header, rows }: ReportTable, translations: Translations): Markup {
  // A column whose header has an explanation shows a tested property. Such columns get the CSS class `property`.
  const columnClasses = header.map((cell) => (cell.explanation === undefined ? '' : 'property'));
  const headerCells = header.map((cell, column) =>
    renderHeaderCell(cell, columnClasses[column] ?? '', translations),
  );
  const bodyRows = rows.map((row) => {
    const cells = row.map((cell, column) => renderBodyCell(cell, columnClasses[column] ?? '', translations));
    return html`<tr>
      ${cells}
    </tr>`;
  });

  return html`<section class="long gate">
    <h2>${renderTranslated(title, translations)}</h2>
    ${note === undefined ? null : html`<p class="note">${renderTranslated(note, translations)}</p>`}
    <div class="wide">
      <table>
        <thead>
          <tr>
            ${headerCells}
          </tr>
        </thead>
        <tbody>
          ${bodyRows}
        </tbody>
      </table>
    </div>
  </section>`;
}

function renderHeaderCell(cell: TableCell, columnClass: string, translations: Translations): Markup {
  const explanation =
    cell.explanation === undefined
      ? null
      : html`<small>${renderTranslated(cell.explanation, translations)}</small>`;
  return html`<th class="${columnClass}">${renderTranslated(cell.text, translations)}${explanation}</th>`;
}

/** Renders a cell of the table's body. A cell that refers to a run links to the report in that run's directory. */
function renderBodyCell(cell: TableCell, columnClass: string, translations: Translations): Markup {
  let content = renderTranslated(cell.text, translations);
  if (cell.run !== undefined) {
    const runDirectory = encodeURIComponent(path.basename(cell.run.directory));
    // If the run covers several scenarios, its report has a chapter for each. The link then points to that chapter.
    const anchor = cell.chapter === undefined ? '' : `#${cell.chapter}`;
    content = html`<a href="${runDirectory}/report.html${anchor}">${content}</a>`;
  }
  // The tone, such as `unsure`, selects the colour of the text.
  return html`<td class="${columnClass} t-${cell.tone ?? 'none'}">${content}</td>`;
}
