/**
 * Formats the results of a gate (a set of scenarios that must all pass) as Markdown. GitHub Actions shows this text on
 * the summary page of a job, if the text is written to the file that `$GITHUB_STEP_SUMMARY` names.
 */
import { tablesOf, totalOf, verdictLineOf } from './gate.ts';
import type { Cell, Table } from './gate.ts';
import type { Gate } from '../core/run/results.ts';
import type { Verdict } from '../core/verdict.ts';

/** Longer texts are truncated to this number of characters. */
const MAX_TEXT_LENGTH = 400;

export function renderSummary(gate: Gate): string {
  const { verdict, target: targetName, environment } = gate.results;
  const targetPrefix = targetName === undefined ? '' : `${escapeMarkdown(targetName)}: `;
  const lines = [
    `## ${getVerdictEmoji(verdict)} ${targetPrefix}${escapeMarkdown(verdictLineOf(gate))}`,
    '',
    `${totalOf(gate)}, on ${escapeMarkdown(environment.cpu)}, ${escapeMarkdown(environment.kernel)}.`,
    '',
    ...tablesOf(gate).flatMap(renderTable),
  ];
  return lines.join('\n');
}

function getVerdictEmoji(verdict: Verdict): string {
  if (verdict === 'pass') return '✅';
  if (verdict === 'fail') return '❌';
  return '⚠️';
}

/** Returns the lines of a table, followed by its note and by a legend for its abbreviated column headers. */
function renderTable({ title, note, head, rows }: Table): readonly string[] {
  const separatorLine = `|${'---|'.repeat(head.length)}`;
  const noteLines = note === undefined ? [] : [note, ''];
  const explainedColumns = head.filter((cell) => cell.means !== undefined);
  const legendLines = explainedColumns.map((cell) => `- ${cell.text}: ${cell.means}`);

  return [
    `### ${title}`,
    '',
    renderRow(head),
    separatorLine,
    ...rows.map(renderRow),
    '',
    ...noteLines,
    ...legendLines,
    '',
  ];
}

function renderRow(cells: readonly Cell[]): string {
  const cellTexts = cells.map((cell) => escapeMarkdown(cell.text));
  return `| ${cellTexts.join(' | ')} |`;
}

/** Escapes and truncates a text, so that it can neither end a table cell nor be interpreted as Markdown or HTML. */
function escapeMarkdown(text: string): string {
  const withoutControlCharacters = text.replaceAll(/\p{Cc}+/gu, ' ');
  const htmlEscaped = withoutControlCharacters.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
  const markdownEscaped = htmlEscaped.replaceAll(
    /[\\`*_[\]|~]/g,
    (character) => `&#${character.codePointAt(0)};`,
  );
  return markdownEscaped.slice(0, MAX_TEXT_LENGTH);
}
