/**
 * Reduces a text that the lab has not written, such as an error or a log, to the kinds of error that it mentions. The
 * result is put together from the lists in this file, so it contains no part of the text.
 */
import { STATUS_CODES } from 'node:http';
import { getSystemErrorMap } from 'node:util';

const SYSTEM_ERROR_CODES = new Set([
  ...Array.from(getSystemErrorMap().values(), ([code]) => code),
  'ENOTFOUND',
]);

const PATTERNS_BY_KIND: Readonly<Record<string, RegExp>> = {
  'connection refused': /connection refused/i,
  'connection lost':
    /connection (was |is )?(reset|closed|lost|terminated)|socket hang up|side closed|broken pipe/i,
  'request failed': /fetch failed|request failed/i,
  timeout: /timed? ?out|deadline exceeded/i,
  deadlock: /deadlock/i,
  'read-only': /read[- ]?only/i,
  'duplicate key': /duplicate (key|entry)|unique constraint/i,
  'too many connections': /too many (connections|clients)|max number of clients/i,
  'disk full': /no space left|disk (is )?full/i,
  'out of memory': /out of memory/i,
  'permission denied': /permission denied/i,
  'failed assertion': /AssertionError|failed assertion/,
  'unhandled error': /unhandled|uncaught|Traceback \(most recent call last\)|\bpanic: /i,
};

/** A number of three digits counts as an HTTP status only at the start of a text, or after one of these words. */
const STATUS_PATTERN =
  /(?:^|: |\b(?:status(?: code)?|HTTP(?:\/[\d.]+)?|with|got|received|assert)\W{1,3})([45]\d\d)\b(?![.,-]\d)/gi;
const MAX_KINDS = 5;

/** Returns a placeholder for the text, such as `[private text: ECONNREFUSED, status 503]`. */
export function withholdText(text: string): string {
  const kinds = listErrorKinds(text);
  return kinds.length === 0 ? '[private text]' : `[private text: ${kinds.join(', ')}]`;
}

export function listErrorKinds(text: string): readonly string[] {
  const codes = (text.match(/\bE[A-Z_]+\b/g) ?? []).filter((word) => SYSTEM_ERROR_CODES.has(word));
  const statuses = Array.from(text.matchAll(STATUS_PATTERN), ([, status = '']) => status)
    .filter((status) => status in STATUS_CODES)
    .map((status) => `status ${status}`);
  const otherKinds = Object.entries(PATTERNS_BY_KIND)
    .filter(([, pattern]) => pattern.test(text))
    .map(([kind]) => kind);
  return [...new Set([...codes, ...statuses, ...otherKinds])].slice(0, MAX_KINDS);
}
