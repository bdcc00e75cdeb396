/** Results as plain text, for a terminal or a CI log. */
import { diagnosisLines } from '../core/run/diagnosis.ts';
import { addToJson } from '../core/util/json-output.ts';
import { EXIT_CODES } from '../core/verdict.ts';
import type { Results, Run } from '../core/run/results.ts';

/** Prints the result of a run. @returns its exit code */
export function told(run: Run): number {
  process.stdout.write(renderResult(run));
  addToJson({ ...run.results, directory: run.directory });
  return EXIT_CODES[run.results.verdict];
}

/** Prints how a shrink ended. A run with an error of the lab does not show that its steps pass. @returns exit code */
export function toldShrunk(isSmaller: boolean, errors: readonly Run[]): number {
  for (const { directory, results } of errors)
    console.error(oneLine(`chaos: the lab failed in ${directory}: ${results.reasons[0] ?? ''}`));
  if (errors.length > 0) return EXIT_CODES.error;
  if (!isSmaller) console.log('No smaller schedule fails the same way.');
  return EXIT_CODES.pass;
}

function renderResult({ results: result, proofs, directory }: Run): string {
  const lines = [
    '',
    [
      `${result.scenario} on ${result.nodes.length} ${result.backend}`,
      result.rounds === 1 ? '1 round' : `${result.rounds} rounds`,
      `seed ${result.seed}`,
      `run ${result.runId}`,
    ].join(', '),
    `calls: ${result.calls.ok} succeeded, ${result.calls.fail} failed, ${result.calls.info} unknown`,
    '',
    ...table(
      ['measured', 'took', 'budget', ''],
      result.measurements.map((measurement) => [
        result.rounds === 1 ? measurement.what : `${measurement.round}. ${measurement.what}`,
        milliseconds(measurement.ms),
        measurement.budgetMs === null ? '' : `≤ ${milliseconds(measurement.budgetMs)}`,
        withinBudget(measurement),
      ]),
    ),
    ...table(
      ['claim', '', 'details'],
      result.checks.map((check) => [check.claim, check.verdict, check.detail]),
    ),
    ...table(
      ['not checked', 'because'],
      (result.exceptions ?? []).map(({ checker, reason }) => [checker, reason]),
    ),
    ...table(
      ['evidence', '', ''],
      proofs.flatMap(({ what, evidence }) => [
        ...evidence.checks.map((check) => [what, check.holds ? 'yes' : 'NO', check.claim]),
        ...(evidence.dropped > 0
          ? [[what, '', `${evidence.dropped} packets or chunks, ${evidence.droppedBytes} bytes dropped`]]
          : []),
      ]),
    ),
    ...(result.diagnosis === undefined || result.verdict === 'pass'
      ? []
      : diagnosisLines(result.diagnosis)
    ).map((line) => (line.startsWith(' ') ? prefixed('  ', line.trim()) : oneLine(line))),
    result.cleanUp.leftovers.length === 0
      ? `clean-up: ${result.cleanUp.removed} removed, nothing left`
      : `clean-up: LEFT BEHIND ${result.cleanUp.leftovers.join(', ')}`,
    `reports in ${directory}`,
    `verdict: ${result.verdict.toUpperCase()}`,
    ...result.reasons.map((reason) => prefixed('  ', reason)),
  ];
  return `${lines.join('\n')}\n`;
}

function withinBudget({ ms, budgetMs }: Results['measurements'][number]): string {
  if (budgetMs === null) return '';
  return ms !== null && ms <= budgetMs ? 'met' : 'over';
}

function milliseconds(ms: number | null): string {
  return ms === null ? 'never' : `${Math.round(ms)} ms`;
}

/** Cleans each cell, and pads columns to their longest cell. @returns no lines for no rows */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  if (rows.length === 0) return [];
  const all = [head, ...rows].map((row) => row.map(oneLine));
  const widths = head.map((_, column) => Math.max(...all.map((row) => (row[column] ?? '').length)));
  const text = all.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  return [...text, ''];
}

/** Makes a stranger's text safe to print. It cannot control the terminal, or begin a line by a newline or padding. */
export function oneLine(text: string): string {
  return text.replaceAll(/[\p{C}\s]+/gu, ' ');
}

/** As `oneLine`, for a text whose lines matter. Each of them begins with the prefix. */
export function prefixed(prefix: string, text: string): string {
  return text
    .split('\n')
    .map((line) => prefix + oneLine(line))
    .join('\n');
}
