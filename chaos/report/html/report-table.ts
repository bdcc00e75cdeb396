/** Renders a table of ../gate-tables.ts as a section of a page. */
import path from 'node:path';
import type { ReportTable, TableCell } from '../gate-tables.ts';
import type { Translations } from '../translation.ts';
import { renderTranslated } from './bilingual-text.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';

export function renderTableSection(
  { title, note, header, rows }: ReportTable,
  translations: Translations,
): Markup {
  // A column whose header has an explanation shows a tested property. Such columns get the CSS class `property`.
  const columnClasses = header.map((cell) => (cell.explanation === undefined ? '' : 'property'));
  const headerCells = header.map((cell, column) =>
    renderHeaderCell(cell, columnClasses[column] ?? '', translations),
  );
  const bodyRows = rows.map((row) => {
    const cells = row.map((cell, column) => {
      const label =
        column === 0 ? null : renderCellLabel(renderTranslated(header[column]?.text ?? '', translations));
      return renderBodyCell(cell, label, columnClasses[column] ?? '', translations);
    });
    return html`<tr>
      ${cells}
    </tr>`;
  });

  return html`<section class="long gate">
    <h2>${renderTranslated(title, translations)}</h2>
    ${note === undefined ? null : html`<p class="note">${renderTranslated(note, translations)}</p>`}
    <div class="wide">
      <table class="cards">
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

/** On a phone, a table of the class `cards` shows each row as a card, in which each cell names its column. */
export function renderCellLabel(columnName: string | Markup): Markup {
  return html`<small class="cell-label">${columnName}</small>`;
}

function renderHeaderCell(cell: TableCell, columnClass: string, translations: Translations): Markup {
  const explanation =
    cell.explanation === undefined
      ? null
      : html`<small>${renderTranslated(cell.explanation, translations)}</small>`;
  return html`<th class="${columnClass}">${renderTranslated(cell.text, translations)}${explanation}</th>`;
}

/** Renders a cell of the table's body. A cell that refers to a run links to the report in that run's directory. */
function renderBodyCell(
  cell: TableCell,
  label: Markup | null,
  columnClass: string,
  translations: Translations,
): Markup {
  const lines = cell.lines?.map((line) => html`<div>${renderTranslated(line, translations)}</div>`);
  let content = lines === undefined ? renderTranslated(cell.text, translations) : html`${lines}`;
  if (cell.run !== undefined) {
    const runDirectory = encodeURIComponent(path.basename(cell.run.directory));
    // If the run covers several scenarios, its report has a chapter for each. The link then points to that chapter.
    const anchor = cell.chapter === undefined ? '' : `#${cell.chapter}`;
    content = html`<a href="${runDirectory}/report.html${anchor}">${content}</a>`;
  } else if (cell.chapter !== undefined) {
    content = html`<a href="#${cell.chapter}">${content}</a>`;
  }
  // The tone, such as `unsure`, selects the colour of the text.
  return html`<td class="${columnClass} t-${cell.tone ?? 'none'}">${label}${content}</td>`;
}
