/** The page of a gate: its verdict and its tables, with links to the reports of its runs. */
import path from 'node:path';
import { remarksOf, tablesOf, totalOf } from '../gate.ts';
import type { Cell, Table } from '../gate.ts';
import type { Gate } from '../../core/run/results.ts';
import type { Translations } from '../translation.ts';
import { both, said, VERDICT_WORDS } from './bilingual.ts';
import { environmentFacts } from './environment.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { LANGUAGES, renderPage } from './page.ts';

export function renderGateReport(gate: Gate): string {
  const { title, translations = {} } = gate.target;
  const { verdict, target, startedAt, gateId, environment } = gate.results;
  return renderPage(
    `gate: ${verdict}`,
    html`<header class="top">
        <div>
          <div class="brand">${title ?? target}</div>
          <h1>${both('Resilience gate', 'Teste de resiliência')}</h1>
          <p class="soft">${startedAt.slice(0, 19).replace('T', ' ')} UTC · <code>${gateId}</code></p>
        </div>
        ${LANGUAGES}
      </header>
      <div class="verdict v-${verdict}">
        <strong>${VERDICT_WORDS[verdict]}</strong>
        <div>
          ${said(totalOf(gate), translations)}.
          ${remarksOf(gate).map((remark) => html`<div class="t-unsure">${said(remark, translations)}</div>`)}
        </div>
      </div>
      ${tablesOf(gate).map((table) => section(table, translations))}
      <section>
        <h2>${both('Environment', 'Ambiente')}</h2>
        <dl class="facts">${environmentFacts(environment)}</dl>
      </section>`,
  );
}

function section({ title, note, head, rows }: Table, translations: Translations): Markup {
  const kinds = head.map(({ means }) => (means === undefined ? '' : 'property'));
  const heading = ({ text, means }: Cell, i: number): Markup =>
    html`<th class="${kinds[i] ?? ''}">
      ${said(text, translations)}${means === undefined ? null : html`<small>${said(means, translations)}</small>`}
    </th>`;
  const cell = ({ text, tone, run, chapter }: Cell, i: number): Markup => {
    const anchor = chapter === undefined ? '' : `#${chapter}`;
    const link =
      run &&
      html`<a href="${encodeURIComponent(path.basename(run.directory))}/report.html${anchor}"
        >${said(text, translations)}</a
      >`;
    return html`<td class="${kinds[i] ?? ''} t-${tone ?? 'none'}">${link ?? said(text, translations)}</td>`;
  };
  return html`<section class="long gate">
    <h2>${said(title, translations)}</h2>
    ${note === undefined ? null : html`<p class="note">${said(note, translations)}</p>`}
    <div class="wide">
      <table>
        <thead>
          <tr>
            ${head.map(heading)}
          </tr>
        </thead>
        <tbody>
          ${rows.map(
            (row) =>
              html`<tr>
                ${row.map(cell)}
              </tr>`,
          )}
        </tbody>
      </table>
    </div>
  </section>`;
}
