/**
 * Renders report.html for a gate (a set of scenarios that must all pass). The page shows the gate's verdict and its
 * summary tables, with links to the reports of the individual runs.
 */
import path from 'node:path';
import { remarksOf, tablesOf, totalOf } from '../gate.ts';
import type { Cell, Table } from '../gate.ts';
import type { Gate } from '../../core/run/results.ts';
import type { Translations } from '../translation.ts';
import { both, said, VERDICT_WORDS } from './bilingual.ts';
import { environmentFacts } from './environment.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { formatStartTime, LANGUAGES, renderPage } from './page.ts';

export function renderGateReport(gate: Gate): string {
  const { title, translations = {} } = gate.target;
  const { verdict, target: targetName, startedAt, gateId, environment } = gate.results;
  const remarks = remarksOf(gate).map(
    (remark) => html`<div class="t-unsure">${said(remark, translations)}</div>`,
  );
  const tableSections = tablesOf(gate).map((table) => renderTableSection(table, translations));

  return renderPage(
    `gate: ${verdict}`,
    html`<header class="top">
        <div>
          <div class="brand">${title ?? targetName}</div>
          <h1>${both('Resilience gate', 'Teste de resiliência')}</h1>
          <p class="soft">${formatStartTime(startedAt)} UTC · <code>${gateId}</code></p>
        </div>
        ${LANGUAGES}
      </header>
      <div class="verdict v-${verdict}">
        <strong>${VERDICT_WORDS[verdict]}</strong>
        <div>${said(totalOf(gate), translations)}. ${remarks}</div>
      </div>
      ${tableSections}
      <section>
        <h2>${both('Environment', 'Ambiente')}</h2>
        <dl class="facts">${environmentFacts(environment)}</dl>
      </section>`,
  );
}

function renderTableSection({ title, note, head, rows }: Table, translations: Translations): Markup {
  // A column whose header has an explanation shows the status of a tested property, and has a style of its own.
  const columnClasses = head.map((cell) => (cell.means === undefined ? '' : 'property'));
  const headerCells = head.map((cell, column) =>
    renderHeaderCell(cell, columnClasses[column] ?? '', translations),
  );
  const bodyRows = rows.map((row) => {
    const cells = row.map((cell, column) => renderBodyCell(cell, columnClasses[column] ?? '', translations));
    return html`<tr>
      ${cells}
    </tr>`;
  });

  return html`<section class="long gate">
    <h2>${said(title, translations)}</h2>
    ${note === undefined ? null : html`<p class="note">${said(note, translations)}</p>`}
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

function renderHeaderCell(cell: Cell, columnClass: string, translations: Translations): Markup {
  const explanation =
    cell.means === undefined ? null : html`<small>${said(cell.means, translations)}</small>`;
  return html`<th class="${columnClass}">${said(cell.text, translations)}${explanation}</th>`;
}

/** Renders a cell of the table's body. A cell that refers to a run links to the report in that run's directory. */
function renderBodyCell(cell: Cell, columnClass: string, translations: Translations): Markup {
  let content = said(cell.text, translations);
  if (cell.run !== undefined) {
    const runDirectory = encodeURIComponent(path.basename(cell.run.directory));
    const anchor = cell.chapter === undefined ? '' : `#${cell.chapter}`;
    content = html`<a href="${runDirectory}/report.html${anchor}">${content}</a>`;
  }
  return html`<td class="${columnClass} t-${cell.tone ?? 'none'}">${content}</td>`;
}
