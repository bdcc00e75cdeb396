/**
 * Decides why the `command` of a target file, such as `npm test`, has failed. A test may fail during a fault, because
 * its requests fail. A test must never see wrong data, however, so a wrong value is a bug of the system.
 *
 * Each failed test is classified by its own error, which ./failed-tests.ts extracts. The most serious result stands for
 * the whole command, so that one test's connection error cannot hide another test's wrong value.
 */
import { mayCompareStatuses, showsFailureStatus } from './compared-statuses.ts';
import { findComparedValues } from './compared-values.ts';
import type { ComparedValues } from './compared-values.ts';
import { splitIntoTests } from './failed-tests.ts';
import type { FailedTest } from './failed-tests.ts';
import { mentionsRequestError } from './request-errors.ts';

/** The kinds of failure, the most serious first: a wrong value, an error that may mean either, and a failed request. */
export const COMMAND_FAILURE_KINDS = ['assertion', 'undecided', 'expected'] as const;
type FailureKind = (typeof COMMAND_FAILURE_KINDS)[number];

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

const MAX_QUOTE_CHARS = 500;
/** A quote includes at most this many further lines that show the expected and the received value. */
const MAX_QUOTED_VALUE_LINES = 6;
/** If no line stands out, the quote consists of this many lines from the end. */
const LAST_LINES_COUNT = 3;

/** A test that does not check the status gets such values from an error response. */
const UNTELLING_VALUES = [
  /^(?:true|false|truthy|undefined|null|none|<?nil>?|NaN|b?''|""|\{\}|hidden)$/i,
  /\berror\b|\bdetail["']?:|not found|\btext\/(?:html|plain)/i,
];
/** Matches a list of records, or a record that a diff adds to a list. A record may store an earlier error. */
const RECORDS = /^(?:\[\s*\{|(?:Object )?\{\n)/;

const ASSERTION_LINE = /\bassert|\bexpect\(|^(?:Error: )?(?:Expected|Received)\b/i;
/** Matches a line that begins a further assertion, unlike a count of assertions or the lines of the values. */
const NEXT_ASSERTION_LINE = /\bassert(?!ions)|\bexpect\(/i;
/** Matches a line that states what a test wanted to see. An error in such a line has not happened. */
const EXPECTED_VALUE_LINE = /^(?:Expected[\w ]*: (?!.*but was)|- +")/i;
const FAILED_K6_CHECK = /^✗ /;
const VALUE_LINE = /^(?:expected|received|actual|but|to be|<|↳|[+-] )|\S [!=]==? \S/i;
const ERROR_LINE = /error|exception|fatal|panic/i;

/**
 * Classifies a command that has exited with a code other than 0.
 *
 * @param reportedTests The failed tests from the command's JUnit report. If there are none, `output` is examined.
 */
export function classifyCommandFailure(
  output: string,
  reportedTests: readonly FailedTest[],
  patterns: FailurePatterns,
): CommandFailure {
  const tests = reportedTests.length > 0 ? reportedTests : splitIntoTests(output);
  const [firstTest, ...laterTests] = tests;

  // What precedes the failed tests is their logs, so only the user's patterns can make it count.
  const hasPreamble = reportedTests.length === 0 && laterTests.length > 0;
  const failures = tests.flatMap((test) =>
    hasPreamble && test === firstTest ? (applyPatterns(test, patterns) ?? []) : classifyTest(test, patterns),
  );

  const getRank = ({ kind }: CommandFailure): number => COMMAND_FAILURE_KINDS.indexOf(kind);
  return failures.reduce((worst, failure) => (getRank(failure) < getRank(worst) ? failure : worst));
}

export function classifyTest(test: FailedTest, patterns: FailurePatterns): CommandFailure {
  return (
    applyPatterns(test, patterns) ?? (test.name === '' ? classifyScript(test.lines) : classifyErrors(test))
  );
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
 * Go prints a test's logs and its errors alike. A wrong value after a failed request may therefore follow a harmless
 * retry, or may be the result of that request.
 */
function classifyErrors({ name, errors }: FailedTest): CommandFailure {
  const kinds = errors.map(classifyError);
  const wrongValueIndex = kinds.indexOf('assertion');
  if (wrongValueIndex === -1)
    return { kind: kinds.at(-1) ?? 'undecided', quote: quoteError(name, errors.at(-1)) };

  const followsFailedRequest = kinds.slice(0, wrongValueIndex).includes('expected');
  return {
    kind: followsFailedRequest ? 'undecided' : 'assertion',
    quote: quoteError(name, errors[wrongValueIndex]),
  };
}

function classifyError(lines: readonly string[]): FailureKind {
  const hasRequestError = lines.some(isRequestErrorLine);
  const values = findComparedValues(lines);
  if (values === null) return hasRequestError ? 'expected' : 'undecided';
  if (showsFailedRequest(values)) return 'expected';

  const { actual, expected } = values;
  if (UNTELLING_VALUES.some((pattern) => pattern.test(actual) || pattern.test(expected)))
    return hasRequestError ? 'expected' : 'undecided';

  // Some libraries do not say which value is the expected one, so a test may have written them in reverse order.
  const mayBeStatus =
    mayCompareStatuses(values) || showsFailedRequest({ actual: expected, expected: actual });
  // An error next to the values may be their cause, or may be mere words in the test's own message.
  return mayBeStatus || hasRequestError ? 'undecided' : 'assertion';
}

function showsFailedRequest({ actual, expected }: ComparedValues): boolean {
  if (showsFailureStatus({ actual, expected })) return true;
  return mentionsRequestError(actual) && !mentionsRequestError(expected) && !RECORDS.test(actual);
}

/**
 * Classifies output in which the lab has recognised no test. Logs cannot be told from errors there, so the lab never
 * concludes that a value was wrong, and a request's error excuses an assertion only if the assertion itself shows it.
 */
function classifyScript(lines: readonly string[]): CommandFailure {
  const assertions = splitIntoAssertions(lines);
  const unexplainedAssertion = assertions.find((assertionLines) => {
    const values = findComparedValues(assertionLines);
    return values === null ? !isRequestErrorLine(assertionLines[0] ?? '') : !showsFailedRequest(values);
  });
  if (unexplainedAssertion !== undefined)
    return { kind: 'undecided', quote: quote('', unexplainedAssertion) };
  if (assertions[0] !== undefined) return { kind: 'expected', quote: quote('', assertions[0]) };

  // A check of k6 never shows the received value, but k6 logs a failed request before it.
  const requestErrorIndex = lines.findIndex(isRequestErrorLine);
  if (requestErrorIndex >= 0) return { kind: 'expected', quote: quote('', lines.slice(requestErrorIndex)) };

  const errorIndex = lines.findIndex((line) => FAILED_K6_CHECK.test(line) || ERROR_LINE.test(line));
  const lastLines = lines.slice(-LAST_LINES_COUNT).join(' | ').slice(-MAX_QUOTE_CHARS);
  return { kind: 'undecided', quote: errorIndex >= 0 ? quote('', lines.slice(errorIndex)) : lastLines };
}

/** Returns the lines from each assertion to the next. A line that compares two values counts as an assertion too. */
function splitIntoAssertions(lines: readonly string[]): readonly (readonly string[])[] {
  const assertions: string[][] = [];
  // Node.js prints the statement that has thrown an error above that error.
  for (const line of lines.filter((candidate) => !candidate.startsWith('throw '))) {
    const isStart =
      assertions.length === 0
        ? ASSERTION_LINE.test(line) || findComparedValues([line]) !== null
        : NEXT_ASSERTION_LINE.test(line);
    if (isStart) assertions.push([]);
    assertions.at(-1)?.push(line);
  }
  return assertions;
}

function isRequestErrorLine(line: string): boolean {
  return mentionsRequestError(line) && !EXPECTED_VALUE_LINE.test(line);
}

/** Returns the index of the line in which the pattern's first match begins, or -1. A match may span several lines. */
function findMatchingLine(lines: readonly string[], pattern: RegExp | undefined): number {
  if (pattern === undefined) return -1;

  const text = lines.join('\n');
  const position = text.search(new RegExp(pattern, `${pattern.ignoreCase ? 'i' : ''}m`));
  return position < 0 ? -1 : text.slice(0, position).split('\n').length - 1;
}

/** Quotes an error from its first line, or from the line about a failed request if it compares no values. */
function quoteError(testName: string, lines: readonly string[] = []): string {
  const requestErrorIndex = findComparedValues(lines) === null ? lines.findIndex(isRequestErrorLine) : -1;
  return quote(testName, lines.slice(Math.max(0, requestErrorIndex)));
}

/** Quotes the test's name, the first of the lines, and the lines right after it that show the compared values. */
function quote(testName: string, lines: readonly string[]): string {
  const valueLines = lines.slice(1, 1 + MAX_QUOTED_VALUE_LINES).filter((line) => VALUE_LINE.test(line));
  const parts = new Set([testName, ...lines.slice(0, 1), ...valueLines].filter((part) => part !== ''));
  return [...parts].join(' | ').slice(0, MAX_QUOTE_CHARS);
}
