/** The gate in Markdown, for the summary page that a CI job may write ($GITHUB_STEP_SUMMARY). */
import { tablesOf, totalOf, verdictLineOf } from './gate.ts';
import type { Cell, Table } from './gate.ts';
import type { Gate } from '../core/run/results.ts';

export function renderSummary(gate: Gate): string {
  const { verdict, target, environment } = gate.results;
  const sign = verdict === 'pass' ? '✅' : verdict === 'fail' ? '❌' : '⚠️';
  return [
    `## ${sign} ${target === undefined ? '' : `${plain(target)}: `}${plain(verdictLineOf(gate))}`,
    '',
    `${totalOf(gate)}, on ${plain(environment.cpu)}, ${plain(environment.kernel)}.`,
    '',
    ...tablesOf(gate).flatMap(linesOf),
  ].join('\n');
}

function linesOf({ title, note, head, rows }: Table): readonly string[] {
  const line = (cells: readonly Cell[]): string => `| ${cells.map(({ text }) => plain(text)).join(' | ')} |`;
  return [
    `### ${title}`,
    '',
    line(head),
    `|${'---|'.repeat(head.length)}`,
    ...rows.map(line),
    '',
    ...(note === undefined ? [] : [note, '']),
    ...head.flatMap(({ text, means }) => (means === undefined ? [] : `- ${text}: ${means}`)),
    '',
  ];
}

/** Text that cannot end its table cell or become markup. */
function plain(text: string): string {
  return text
    .replaceAll(/\p{Cc}+/gu, ' ')
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll(/[\\`*_[\]|~]/g, (character) => `&#${character.codePointAt(0)};`)
    .slice(0, 400);
}
