/**
 * Decides why the `command` of a target file, such as `npm test`, has failed. A test may fail during a fault, because
 * its requests fail. A test must never see wrong data, however, so a wrong value is a bug of the system.
 *
 * Each failed test is classified by its own error, which ./failed-tests.ts extracts. The most serious result stands for
 * the whole command, so that one test's connection error cannot hide another test's wrong value.
 */
import { findComparedValues } from './compared-values.ts';
import { classifyError, COMMAND_FAILURE_KINDS, isRequestErrorLine } from './error-kind.ts';
import type { FailureKind } from './error-kind.ts';
import { parseErrors, splitIntoTests } from './failed-tests.ts';
import type { FailedTest } from './failed-tests.ts';
import { findFailingStatement } from './failing-statement.ts';
import type { SourceReader } from './failing-statement.ts';
import { splitIntoMessages } from './script-messages.ts';
import type { UsualOutput } from './usual-output.ts';

export interface CommandFailure {
  readonly kind: FailureKind;
  /** The lines that explain the failure best, joined into one line. */
  readonly quote: string;
}

/** The fields `assertion` and `expected-error` of the target file. */
export interface FailurePatterns {
  readonly assertion?: RegExp | undefined;
  readonly expectedError?: RegExp | undefined;
}

/** What the lab knows about a command, apart from the output of the failed run. */
interface CommandKnowledge extends FailurePatterns {
  readonly readSource?: SourceReader;
  readonly usualOutput?: UsualOutput;
}

const MAX_QUOTE_CHARS = 500;
/** A quote includes at most this many further lines that show the expected and the received value. */
const MAX_QUOTED_VALUE_LINES = 6;

const GO_LOG_STATEMENT = /\.Logf?\(/;
/** Matches the last line of the output of k6 if a threshold has failed. */
const K6_FAILURE = /thresholds on metrics .* have been crossed/;
const K6_LOG = /\blevel=(?:warning|error)\b|^(?:WARN|ERRO)\[/;
/** Matches the line after the name of a failed check, and captures how often the check has failed. */
const K6_CHECK_COUNTS = /^↳ .*✗ (\d+)$/;
const K6_STATUS_CHECK =
  /\b(?:status(?: code)?|HTTP|response code)\W+(?:(?:is|was|equals)\W+)?(?:20[0-6]|2xx)$/i;
const VALUE_LINE = /^(?:expected|received|actual|but|to be|<|↳|[+-] )|\S [!=]==? \S/i;
const ERROR_LINE = /error|exception|fatal|panic|assert/i;

/**
 * Classifies a command that has exited with a code other than 0.
 *
 * @param reportedTests The failed tests from the command's JUnit report. If there are none, `output` is examined.
 */
export function classifyCommandFailure(
  output: string,
  reportedTests: readonly FailedTest[],
  knowledge: CommandKnowledge,
): CommandFailure {
  const tests = reportedTests.length > 0 ? reportedTests : splitIntoTests(output);
  const [firstTest, ...laterTests] = tests;

  // What precedes the failed tests is their logs, so only the user's patterns can make it count.
  const hasPreamble = reportedTests.length === 0 && laterTests.length > 0;
  const failures = tests.flatMap((test) =>
    hasPreamble && test === firstTest
      ? (applyPatterns(test, knowledge) ?? [])
      : classifyTest(test, knowledge),
  );

  const getRank = ({ kind }: CommandFailure): number => COMMAND_FAILURE_KINDS.indexOf(kind);
  return failures.reduce((worst, failure) => (getRank(failure) < getRank(worst) ? failure : worst));
}

export function classifyTest(test: FailedTest, knowledge: CommandKnowledge): CommandFailure {
  const namedFailure = applyPatterns(test, knowledge);
  if (namedFailure !== null) return namedFailure;

  if (test.name !== '') return classifyErrors(test, knowledge);
  const isK6 = test.lines.some((line) => K6_FAILURE.test(line) || K6_CHECK_COUNTS.test(line));
  return isK6 ? classifyK6(test.lines) : classifyScript(test, knowledge);
}

/** Returns null if none of the user's patterns matches. */
function applyPatterns({ name, lines }: FailedTest, patterns: FailurePatterns): CommandFailure | null {
  const linesWithName = [name, ...lines];

  const expectedIndex = findMatchingLine(linesWithName, patterns.expectedError);
  if (expectedIndex >= 0) return { kind: 'expected', quote: quote(name, linesWithName.slice(expectedIndex)) };

  const namedIndex = findMatchingLine(linesWithName, patterns.assertion);
  return namedIndex >= 0 ? { kind: 'assertion', quote: quote(name, linesWithName.slice(namedIndex)) } : null;
}

/**
 * A test is excused only if each of its errors is a failed request. A wrong value after a failed request may be the
 * result of that request. Go prints a test's logs and its errors alike, so only the source code tells them apart.
 */
function classifyErrors(
  { name, errors }: Pick<FailedTest, 'name' | 'errors'>,
  { readSource }: CommandKnowledge,
): CommandFailure {
  const failures = errors.flatMap(({ lines, rawLines }) => {
    const statement = findFailingStatement(rawLines, readSource);
    const isLog = /^\S+\.go:/.test(lines[0] ?? '') && GO_LOG_STATEMENT.test(statement ?? '');
    return isLog ? [] : { kind: classifyError(lines, statement), quote: quoteError(name, lines) };
  });

  const wrongValue = failures.find(({ kind }) => kind === 'assertion');
  if (wrongValue === undefined)
    return (
      failures.findLast(({ kind }) => kind === 'undecided') ??
      failures.find(({ kind }) => kind === 'late') ??
      failures[0] ?? { kind: 'undecided', quote: name }
    );

  const followsFailedRequest = failures
    .slice(0, failures.indexOf(wrongValue))
    .some(({ kind }) => kind === 'expected');
  return followsFailedRequest ? { ...wrongValue, kind: 'undecided' } : wrongValue;
}

/**
 * Classifies output in which the lab has recognised no test. Logs cannot be told from errors there, so the lab never
 * concludes that a value was wrong. The script is excused only if each unusual message is a failed request.
 */
function classifyScript({ lines, errors }: FailedTest, knowledge: CommandKnowledge): CommandFailure {
  const isUsual = (line: string): boolean => knowledge.usualOutput?.has(line) ?? false;
  const failures = splitIntoMessages(errors[0]?.rawLines ?? [])
    .filter((message) => !message.every(isUsual))
    .map((message) => classifyErrors({ name: '', errors: parseErrors(message) }, knowledge));

  const unexplained = failures.filter(({ kind }) => kind !== 'expected' && kind !== 'late');
  if (unexplained.length === 0)
    return (
      failures.find(({ kind }) => kind === 'late') ??
      failures[0] ?? { kind: 'undecided', quote: quote('', lines.slice(-1)) }
    );

  const clearest = unexplained.find((failure) => ERROR_LINE.test(failure.quote)) ?? unexplained.at(-1);
  return { kind: 'undecided', quote: clearest?.quote ?? '' };
}

/**
 * A check of k6 never shows the received value, but k6 logs each request that has got no response. Those requests
 * explain as many failures of a check of the status.
 */
function classifyK6(lines: readonly string[]): CommandFailure {
  const logLines = lines.filter((line) => K6_LOG.test(line) && !K6_FAILURE.test(line));
  const requestErrors = logLines.filter(isRequestErrorLine);

  const unexplainedIndex = lines.findIndex((line, index) => {
    const failureCount = K6_CHECK_COUNTS.exec(lines[index + 1] ?? '')?.[1];
    if (failureCount === undefined) return false;
    return !K6_STATUS_CHECK.test(line) || Number(failureCount) > requestErrors.length;
  });
  if (unexplainedIndex >= 0)
    return { kind: 'undecided', quote: quote('', lines.slice(unexplainedIndex, unexplainedIndex + 2)) };

  const otherLogLines = logLines.filter((line) => !isRequestErrorLine(line));
  if (requestErrors.length > 0 && otherLogLines.length === 0)
    return { kind: 'expected', quote: quote('', requestErrors) };
  return { kind: 'undecided', quote: quote('', [...otherLogLines, ...lines.slice(-1)]) };
}

/** Returns the index of the line in which the pattern's first match begins, or -1. A match may span several lines. */
function findMatchingLine(lines: readonly string[], pattern: RegExp | undefined): number {
  if (pattern === undefined) return -1;

  const text = lines.join('\n');
  const position = text.search(new RegExp(pattern, `${pattern.ignoreCase ? 'i' : ''}m`));
  return position < 0 ? -1 : text.slice(0, position).split('\n').length - 1;
}

/** Quotes an error from its first line, or from the line about a failed request if it compares no values. */
function quoteError(testName: string, lines: readonly string[]): string {
  const requestErrorIndex = findComparedValues(lines) === null ? lines.findIndex(isRequestErrorLine) : -1;
  return quote(testName, lines.slice(Math.max(0, requestErrorIndex)));
}

/** Quotes the test's name, the first of the lines, and the lines right after it that show the compared values. */
function quote(testName: string, lines: readonly string[]): string {
  const valueLines = lines.slice(1, 1 + MAX_QUOTED_VALUE_LINES).filter((line) => VALUE_LINE.test(line));
  const parts = new Set([testName, ...lines.slice(0, 1), ...valueLines].filter((part) => part !== ''));
  return [...parts].join(' | ').slice(0, MAX_QUOTE_CHARS);
}
