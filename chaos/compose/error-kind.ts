/** Decides from one error of a test whether the test has seen a wrong value or a failed request. */
import { hasFailureCode, mayCompareStatuses, namesStatus, showsFailureStatus } from './compared-statuses.ts';
import { findComparedValues } from './compared-values.ts';
import type { ComparedValues } from './compared-values.ts';
import { mentionsRequestError, reportsMissedDeadline, reportsRequestError } from './request-errors.ts';

/**
 * The kinds of failure, the most serious first: a wrong value, an error that may mean anything, a test that has given
 * up waiting for work, and a failed request.
 */
export const COMMAND_FAILURE_KINDS = ['assertion', 'undecided', 'late', 'expected'] as const;
export type FailureKind = (typeof COMMAND_FAILURE_KINDS)[number];

/** A test that does not check the status gets such values from an error response. */
const UNTELLING_VALUES = [
  /^(?:true|false|truthy|undefined|null|none|<?nil>?|NaN|b?''|""|\{\}|hidden)$/i,
  /\berrors?\b|\bdetail["']?:|not found|\btext\/(?:html|plain)/i,
];
/** These are signs of an error's body, if only the received value has them. */
const ERROR_BODY_SIGNS = [
  /\b(?:message|msg|reason|err|error\w+|exception|status_?code)["']?:/i,
  /<!doctype|<html|try again|unavailable|went wrong|\bupstream\b|\b(?:ok|success)["']?: false/i,
];
/** Matches a list of records, or a record that a diff adds to a list. A record may store an earlier error. */
const RECORDS = /^(?:\[\s*\{|(?:Object )?\{\n)/;

const ASSERTION =
  /\bassert|\bexpect\(|Assertion(?:Failed)?(?:Error)?\b|^Error:\s+Should be |^Failed: (?!Timeout)/im;
/** Matches an assertion that a request has succeeded, in the words of its source code or of its library. */
const SUCCESS_ASSERTION = [
  /\.ok\b(?!\([^)])|toBeOK|is_?success/i,
  /unexpected error|unwanted (?:exception|rejection)|rejected instead|not\.toThrow|\(err(?:or)?\)/i,
];

const ORDER_COMPARISON =
  /(?:less|greater) ?(?:than|equal)?\b|below|above|at (?:most|least)|within|\s[<>]=? /i;
const UPPER_LIMIT = /less|below|at most|\s<=? /i;
const TIME_WORD =
  /elapsed|duration|latency|took|time|\bnow\b|monotonic|perf_|start|millis|seconds|(?:\b|_)ms\b|(?-i:[a-z]Ms\b)/i;
const DURATION = /^(?:\d+m)?\d+(?:\.\d+)? ?(?:[mµn]?s)$/;

/**
 * @param lines The error, without stack frames and source code.
 * @param statement The source code that has failed, or null if it is unknown.
 */
export function classifyError(lines: readonly string[], statement: string | null): FailureKind {
  const values = findComparedValues(lines);
  if (values === null) {
    if (isFailedRequest(lines, statement)) return 'expected';
    return lines.some(reportsMissedDeadline) ? 'late' : 'undecided';
  }
  if (showsFailureStatus(values, lines, statement) || hasReceivedError(values)) return 'expected';

  const { actual, expected } = values;
  if (UNTELLING_VALUES.some((pattern) => pattern.test(actual) || pattern.test(expected)))
    return isFailedRequest(lines, statement) ? 'expected' : 'undecided';

  // Some libraries do not say which value is the expected one, so a test may have written them in reverse order.
  const reversed = { actual: expected, expected: actual };
  const mayFollowFromFault =
    mayCompareStatuses(values) ||
    hasFailureCode(reversed) ||
    hasReceivedError(reversed) ||
    ERROR_BODY_SIGNS.some((sign) => sign.test(actual) && !sign.test(expected)) ||
    mayCompareDurations(values, lines.join('\n'), statement) ||
    // An error next to the values may be their cause, or may be mere words in the test's own message.
    lines.some((line) => mentionsRequestError(line) && !isExpectedValueLine(line));
  return mayFollowFromFault ? 'undecided' : 'assertion';
}

export function isRequestErrorLine(line: string): boolean {
  return reportsRequestError(line) && !isExpectedValueLine(line);
}

/** An error in a line that states what a test wanted to see has not happened. */
function isExpectedValueLine(line: string): boolean {
  return /^(?:Expected[\w ]*: (?!.*but was)|- +")/i.test(line);
}

/** The message of an assertion is free text, so it counts only if the assertion is about a request's success. */
function isFailedRequest(lines: readonly string[], statement: string | null): boolean {
  if (!lines.some(isRequestErrorLine)) return false;

  const text = lines.join('\n');
  if (!ASSERTION.test(text)) return true;
  const textWithStatement = `${text}\n${statement ?? ''}`;
  return (
    SUCCESS_ASSERTION.some((pattern) => pattern.test(textWithStatement)) || namesStatus(lines, statement)
  );
}

function hasReceivedError({ actual, expected }: ComparedValues): boolean {
  // These words alone may be the stored state of a record.
  const isState = /["']timed out["']/i.test(actual) && !/error|exception/i.test(actual);
  return reportsRequestError(actual) && !mentionsRequestError(expected) && !RECORDS.test(actual) && !isState;
}

/** A fault slows requests down, so a missed time limit is no wrong value. */
function mayCompareDurations({ actual }: ComparedValues, text: string, statement: string | null): boolean {
  if (DURATION.test(actual)) return true;

  const textWithStatement = `${text}\n${statement ?? ''}`;
  if (!ORDER_COMPARISON.test(textWithStatement)) return false;
  return (
    TIME_WORD.test(textWithStatement) ||
    (UPPER_LIMIT.test(text) && (statement === null || /\.\d{3}/.test(actual)))
  );
}
