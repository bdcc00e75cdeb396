/**
 * Decides why the `command` of a target file, such as `npm test`, has failed. A test may fail during a fault, because
 * its requests fail. A test must never see wrong data, however, so a failed assertion is a bug of the system.
 *
 * Each failed test is classified by the first rule in `classifyTest` that applies. The most serious result stands for
 * the whole command, so that one test's connection error cannot hide another test's failed assertion.
 */
import { stripVTControlCharacters } from 'node:util';
import type { FailedTestCase } from './junit-report.ts';

/** The kinds of failure, the most serious first. `undecided` looks like an assertion, but the lab cannot be sure. */
export const COMMAND_FAILURE_KINDS = ['assertion', 'undecided', 'expected'] as const;

export interface CommandFailure {
  readonly kind: (typeof COMMAND_FAILURE_KINDS)[number];
  /** The lines that explain the failure best, joined into one line. */
  readonly quote: string;
}

/** The fields `assertion` and `expected-error` of the target file. */
export interface FailurePatterns {
  readonly assertion?: RegExp | undefined;
  readonly expectedError?: RegExp | undefined;
}

/** One failed test, or a part of the output in which the lab has recognised no single test. */
interface FailedTest {
  /** The name of the test, or '' if it is unknown. */
  readonly name: string;
  readonly lines: readonly string[];
  readonly element?: FailedTestCase['element'];
}

const MAX_LINE_CHARS = 1_000;
const MAX_QUOTE_CHARS = 500;
/** A quote includes at most this many further lines that show the expected and the received value. */
const MAX_QUOTED_VALUE_LINES = 4;
/** If no line stands out, the quote consists of this many lines from the end. */
const LAST_LINES_COUNT = 3;

/** Matches the line that begins a failure in jest, node:test, Playwright, mocha, vitest, TAP, Go and pytest. */
const FAILURE_HEADING = /^\s*(?:[●✖] |\d+\) |FAIL .* > |not ok \d+ |--- FAIL: |_{3,} (?=\S.* _{3,}$))/;

/** Matches lines that only repeat source code or the names of tests. They say nothing about the cause. */
const IRRELEVANT_LINE = anyOf([
  // Examples: `at Timeout.run (a.js:1:2)`, and `> 12 | expect(total).toBe(1)`
  /^\s+at .*(?:\d\)?|\))(?: \{)?$/,
  /^[\s>]*(?:\d+ )?\|/,
  /^node:[\w/]+:\d+$/,
  /^\s*(?:[✓✔✕✘○]|ok \d+) /,
]);

const OVERLOAD_STATUS = '(?:50[0-4]|429)';
const ORDINARY_STATUS = '(?:20[0-6]|30[1-8]|4[0-2]\\d)';

/** Matches the errors that a client normally gets while a service is down, slow or cut off. */
const INFRASTRUCTURE_ERROR = anyOf([
  /\bE(?:CONN(?:RESET|REFUSED|ABORTED)|PIPE|TIMEDOUT|HOSTUNREACH|NETUNREACH|NOTFOUND|AI_AGAIN)\b/,
  /\bUND_ERR_|\bERR_(?:CONNECTION_|EMPTY_RESPONSE)|Connect(?:ion)?(?:Reset|Refused)?(?:Error|Exception)/,
  /connection (?:\w+ ){0,2}(?:reset|refused|terminated|closed|lost|aborted)|(?:terminating|lost) connection/,
  /socket hang up|other side closed|closed the connection|broken pipe|fetch failed|unexpected EOF|": EOF/,
  /server has gone away|database system is (?:starting up|shutting down|in recovery)/,
  // Playwright also reports a timeout if a page keeps showing a wrong value. That is an assertion.
  /timed out(?! \d+ms waiting for expect)|Timeout(?:Error|Exception)|(?:exceeded|due to) timeout/,
  /timeout (?:of )?(?:\d+ ?ms )?(?:exceeded|expired)|deadline exceeded/,
  /(?:i\/o|read|request|query|statement|connect|connection) timeout/,
  /Internal Server Error|Bad Gateway|Service Unavailable|Gateway Time-?out|Too Many Requests/,
  /\b(?:HTTP(?:\/[\d.]+)?|status(?:[ _]?code)?|responded with)["']?(?: of| was| is|:|=)? ?(?:5\d\d|429)\b/,
  // A bare number counts as a status only if the assertion compares it with another status.
  new RegExp(`Expected: ${ORDINARY_STATUS}\\s+Received: ${OVERLOAD_STATUS}$`),
  new RegExp(`\\b${OVERLOAD_STATUS} (?:!==?|==|to (?:equal|be)) ${ORDINARY_STATUS}\\b`),
  new RegExp(`expected:? <?${ORDINARY_STATUS}\\b.{0,30}(?:got|but was):? <?${OVERLOAD_STATUS}\\b`),
]);

/** Matches a line that states what a test wanted to see. An error in such a line has not happened. */
const EXPECTED_VALUE_LINE = /^(?:Expected(?: \w+)?: (?!.*but was)(?!\d+$)|- +")/;
const ASSERTION_LINE = /\bassert|\bexpect\(|^(?:Error: )?(?:Expected|Received)\b/i;
const FAILED_K6_CHECK = /^✗ /;
const VALUE_LINE = /^(?:Expected|Received|↳|[+-] )|\S [!=]==? \S/;
const ERROR_LINE = /error|exception|fatal|panic/i;

/**
 * Classifies a command that has exited with a code other than 0.
 *
 * @param testCases The failed test cases from the command's JUnit report. If there are none, `output` is examined.
 */
export function classifyCommandFailure(
  output: string,
  testCases: readonly FailedTestCase[],
  patterns: FailurePatterns,
): CommandFailure {
  const reportedTests = testCases.map(({ name, element, text }) => ({
    name,
    element,
    lines: selectRelevantLines(splitLines(text)),
  }));
  const tests = reportedTests.length > 0 ? reportedTests : splitIntoTests(output);
  const failures = tests.flatMap((test) => classifyTest(test, patterns) ?? []);

  for (const kind of COMMAND_FAILURE_KINDS) {
    const failure = failures.find((candidate) => candidate.kind === kind);
    if (failure !== undefined) return failure;
  }
  return { kind: 'expected', quote: quoteUnknownError(tests) };
}

/** Returns null if nothing in the test's lines is recognised. */
function classifyTest(
  test: FailedTest,
  { assertion, expectedError }: FailurePatterns,
): CommandFailure | null {
  const { name, lines, element } = test;
  const linesWithName = [name, ...lines];

  const expectedIndex = findMatchingLine(linesWithName, expectedError);
  if (expectedIndex >= 0) return { kind: 'expected', quote: quote(name, linesWithName.slice(expectedIndex)) };

  const namedIndex = findMatchingLine(linesWithName, assertion);
  if (namedIndex >= 0) return { kind: 'assertion', quote: quote(name, linesWithName.slice(namedIndex)) };

  // An error that was only logged before the assertion, for example by a retry, does not explain the assertion. A check
  // of k6 is different: it never shows the received value, and k6 logs the failed request earlier.
  const assertionIndex = lines.findIndex((line) => ASSERTION_LINE.test(line));
  const observedLines = lines
    .slice(Math.max(0, assertionIndex))
    .filter((line) => !EXPECTED_VALUE_LINE.test(line));
  const errorIndex = findMatchingLine(observedLines, INFRASTRUCTURE_ERROR);
  if (errorIndex >= 0) return { kind: 'expected', quote: quote(name, observedLines.slice(errorIndex)) };

  if (element !== undefined) {
    const kind = element === 'failure' ? 'assertion' : 'expected';
    return { kind, quote: quote(name, lines.slice(Math.max(0, assertionIndex))) };
  }

  const suspectIndex = assertionIndex >= 0 ? assertionIndex : findMatchingLine(lines, FAILED_K6_CHECK);
  return suspectIndex >= 0 ? { kind: 'undecided', quote: quote(name, lines.slice(suspectIndex)) } : null;
}

/** Splits the output at the headings of failed tests. The first part is the output before any heading. */
function splitIntoTests(output: string): readonly FailedTest[] {
  const parts = [{ name: '', lines: [] as string[] }];
  for (const line of splitLines(output)) {
    if (FAILURE_HEADING.test(line)) parts.push({ name: line.replace(FAILURE_HEADING, '').trim(), lines: [] });
    else parts.at(-1)?.lines.push(line);
  }

  return parts.map(({ name, lines }) => {
    // A script that numbers its messages has no test names, so its heading is the message itself.
    const relevantLines = selectRelevantLines(lines);
    const isMessage = /^assertion(?:error)?\b.*:/i.test(name);
    return isMessage ? { name: '', lines: [name, ...relevantLines] } : { name, lines: relevantLines };
  });
}

function splitLines(text: string): readonly string[] {
  const lines = stripVTControlCharacters(text).split(/\r\n?|\n/);
  return lines.map((line) => line.slice(0, MAX_LINE_CHARS));
}

function selectRelevantLines(lines: readonly string[]): readonly string[] {
  const relevantLines = lines.filter((line) => !IRRELEVANT_LINE.test(line));
  return relevantLines.map((line) => line.trim()).filter((line) => line !== '');
}

/** Returns the index of the line in which the pattern's first match begins, or -1. A match may span several lines. */
function findMatchingLine(lines: readonly string[], pattern: RegExp | undefined): number {
  if (pattern === undefined) return -1;

  const text = lines.join('\n');
  const position = text.search(new RegExp(pattern, `${pattern.ignoreCase ? 'i' : ''}m`));
  return position < 0 ? -1 : text.slice(0, position).split('\n').length - 1;
}

/** Quotes the test's name, the first of the lines, and the lines right after it that show the compared values. */
function quote(testName: string, [firstLine = '', ...laterLines]: readonly string[]): string {
  const valueLines = laterLines.slice(0, MAX_QUOTED_VALUE_LINES).filter((line) => VALUE_LINE.test(line));
  const parts = new Set([testName, firstLine, ...valueLines].filter((part) => part !== ''));
  return [...parts].join(' | ').slice(0, MAX_QUOTE_CHARS);
}

/** Quotes the first line that mentions an error, preferably from a named test, or else the end of the output. */
function quoteUnknownError(tests: readonly FailedTest[]): string {
  const namedTests = tests.filter(({ name }) => name !== '');
  for (const { name, lines } of [...namedTests, ...tests]) {
    const errorLine = lines.find((line) => ERROR_LINE.test(line));
    if (errorLine !== undefined) return quote(name, [errorLine]);
  }

  const allLines = tests.flatMap(({ name, lines }) => (name === '' ? lines : [name, ...lines]));
  return allLines.slice(-LAST_LINES_COUNT).join(' | ').slice(-MAX_QUOTE_CHARS);
}

/** Combines the patterns into one that ignores case. */
function anyOf(patterns: readonly RegExp[]): RegExp {
  return new RegExp(patterns.map(({ source }) => source).join('|'), 'i');
}
