/**
 * What a gate prints when it has ended. If it has not passed, the text begins with what went wrong and with the place
 * of the report. The tables are left to the report, unless the user asks for them.
 */
import path from 'node:path';
import { failedChapters } from '../core/run/results.ts';
import type { Attempt, Gate, Results } from '../core/run/results.ts';
import { FILES } from '../core/run/run-directory.ts';
import { tablesOf, totalOf, verdictLineOf } from './gate.ts';
import type { Cell } from './gate.ts';
import { oneLine, table } from './text.ts';

/** One bug often breaks many checks many times. The report has them all. */
const SHOWN_MAX = { checks: 4, violationsOfCheck: 2, reasons: 4 };

export function renderGateOutcome(
  gate: Gate,
  { verbose = false }: { readonly verbose?: boolean } = {},
): string {
  const lines = [
    '',
    ...describeProblems(gate),
    ...(verbose ? renderTables(gate) : []),
    totalOf(gate),
    ...describeLeftOut(gate),
    `reports in ${gate.directory}`,
    `verdict: ${verdictLineOf(gate)}`,
  ];
  return `${lines.join('\n')}\n`;
}

function describeProblems({ attempts, directory }: Gate): readonly string[] {
  const problems = attempts.filter(
    ({ verdict, reasons, isRepeated, isReplay }) =>
      verdict !== 'unsupported' && reasons.length > 0 && !isRepeated && !isReplay,
  );
  if (problems.length === 0) return [];

  const details = problems.flatMap((attempt) => {
    const nextAttempt = attempts[attempts.indexOf(attempt) + 1];
    const replayLines = nextAttempt?.isReplay === true ? [describeReplay(nextAttempt)] : [];
    return [...describeReasons(attempt), ...replayLines];
  });
  return [
    ...problems.map(createHeadline),
    `report: ${path.join(directory, FILES.report)}`,
    '',
    ...details,
    '',
  ];
}

/** For example `FAIL: no-lost-writes in node-kill, restarts`. */
function createHeadline(attempt: Attempt): string {
  const checkers = findFailedChecks(attempt).map(({ checker }) => checker);
  const subject = checkers.length === 0 ? '' : `${checkers.join(', ')} in `;
  return oneLine(`${attempt.verdict.toUpperCase()}: ${subject}${describePlace(attempt.results)}`);
}

function describeReasons(attempt: Attempt): readonly string[] {
  const { results, reasons, verdict } = attempt;
  const failedChecks = findFailedChecks(attempt);
  if (failedChecks.length === 0) {
    const lines = reasons.slice(0, SHOWN_MAX.reasons).map((reason) => `  ${oneLine(reason)}`);
    const heading = oneLine(`${results.scenario}: ${verdict}`);
    return [heading, ...lines, ...describeOmitted(reasons.length - SHOWN_MAX.reasons, 'reasons')];
  }

  const lines = failedChecks.slice(0, SHOWN_MAX.checks).flatMap((check) => {
    const place = describePlace({ ...results, checks: [check] });
    const examples = check.violations.slice(0, SHOWN_MAX.violationsOfCheck).map(({ what }) => what);
    const details = examples.length > 0 ? examples : [check.detail];
    const heading = oneLine(`${check.checker} in ${place}, broken claim: ${check.claim}`);
    return [heading, ...details.map((detail) => `  ${oneLine(detail)}`)];
  });
  return [...lines, ...describeOmitted(failedChecks.length - SHOWN_MAX.checks, 'failed checks')];
}

/** Finds the checks that make the attempt a failure. A check that is known to fail is not among them. */
function findFailedChecks({ results, breaks, verdict }: Attempt): Results['checks'] {
  if (verdict !== 'fail') return [];
  return results.checks.filter((check) => check.verdict === 'fail' && !breaks.includes(check.checker));
}

/** Names the scenarios in which the checks saw violations. Some violations, such as a wrong final state, have none. */
function describePlace(results: Results): string {
  const chapters = results.chapters?.filter(({ skipped }) => skipped === undefined) ?? [];
  const [firstChapter] = chapters;
  if (firstChapter === undefined) return results.scenario;
  if (chapters.length === 1) return firstChapter.name;

  const failedNames = results.verdict === 'fail' ? failedChapters(results) : [];
  if (failedNames.length > 0) return failedNames.join(', ');
  return `the ${chapters.length} scenarios of the cluster "${results.scenario}"`;
}

function describeReplay({ results, verdict }: Attempt): string {
  return oneLine(
    `Alone on a new cluster, the verdict of ${describePlace(results)} is ${verdict.toUpperCase()}.`,
  );
}

function describeOmitted(count: number, noun: string): readonly string[] {
  return count > 0 ? [`The report has more ${noun}: ${count}.`] : [];
}

function describeLeftOut({ results: { notRun, scope } }: Gate): readonly string[] {
  if (notRun.length === 0) return [];
  const names = oneLine(`left out (${notRun.length}): ${notRun.join(', ')}`);
  return scope === 'quick' ? [names, 'To run the whole gate, as CI should: npm run chaos:full'] : [names];
}

function renderTables(gate: Gate): readonly string[] {
  const toTexts = (cells: readonly Cell[]): readonly string[] => cells.map(({ text }) => text);
  return tablesOf(gate).flatMap(({ title, note, head, rows }) => [
    `${title}${note === undefined ? '' : ` (${note})`}`,
    ...head.flatMap(({ text, means }) => (means === undefined ? [] : `  ${text}: ${means}`)),
    ...table(toTexts(head), rows.map(toTexts)),
  ]);
}
