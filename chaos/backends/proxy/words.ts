/**
 * Reduces values to the hashes of their words. A request and the writes that it causes have words in common, such as an
 * id or a mail address, in whatever format each of them has.
 *
 * This file is copied into containers (see ./program-archive.ts).
 */
import { hash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { ObservedWrite } from '../../core/link.ts';
import type { CommittedWrite } from '../../core/wire-protocol.ts';

/** Matches what unrelated requests share: a date, a time, the seconds since 1970, or an escape of a URL or of JSON. */
const NOISE_PATTERN = RegExp(
  [
    /\d{4}-\d\d-\d\d(?:[T ]\d\d:[\d:.]+(?:Z|[+-][\d:]+)?)?(?![\w-])/,
    /\d\d:\d\d:[\d.]+/,
    /(?<![\w.-])(?:1[7-9]|2\d)\d{8}(?![\w-]|\.\d)/,
    /%[\da-f]{2}|\\[nrt]/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gi',
);
const WORD_PATTERN = /[\p{L}\d]+(?:[-_.][\p{L}\d]+)*/gu;
const UUID_PATTERN = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
/** Two unrelated values are unlikely to have such a word: a long one, a long number, or letters with digits. */
const STRONG_WORD_PATTERN = /^(?:.{16,}|\d{8,}|(?=.*\d)(?=.*[^\d.]).{4,})$/;
/** Matches a number that stands alone. A longer one is a time or a random id. */
const FIGURE_PATTERN = /(?<![\w.-])-?\d{1,9}(?:\.\d+)?(?![\w-])/g;
const MAX_FIGURE_COUNT = 32;
const MIN_LETTER_COUNT = 6;
const MAX_TEXT_CHARS = 8_192;
export const MAX_WORD_COUNT = 200;

/** Returns a positive hash for each strong word, and a negative one for each word that may recur by chance. */
export function hashWords(values: readonly string[] = []): readonly number[] {
  const text = values.map((value) => value.slice(0, MAX_TEXT_CHARS)).join(' ');
  const compounds = text
    .slice(0, MAX_TEXT_CHARS)
    .replaceAll(NOISE_PATTERN, ' ')
    .toLowerCase()
    .match(WORD_PATTERN);

  // An id may be embedded in a longer word, as in `order-17` or `north.a4-17`. Drivers send a UUID with or without its
  // hyphens.
  const words = (compounds ?? [])
    .flatMap((word) => (word.includes('.') ? [word, ...word.split('.')] : word))
    .flatMap((word) =>
      UUID_PATTERN.test(word) ? [word.replaceAll('-', '')] : [word, ...word.split(/[-_.]/)],
    );
  const usefulWords = new Set(words.filter((word) => word.length >= MIN_LETTER_COUNT || /\d/.test(word)));
  return [...usefulWords]
    .slice(0, MAX_WORD_COUNT)
    .map((word) => (STRONG_WORD_PATTERN.test(word) ? 1 : -1) * (crc32(word) + 1));
}

/** Hashes what a program may have computed from an earlier read: the length of a list, and counters or amounts. */
function hashFigures(values: readonly string[] = []): readonly number[] {
  const text = values.map((value) => value.slice(0, MAX_TEXT_CHARS)).join(' ');
  const timelessText = text.slice(0, MAX_TEXT_CHARS).replaceAll(NOISE_PATTERN, ' ');
  const figures = timelessText.match(FIGURE_PATTERN)?.slice(0, MAX_FIGURE_COUNT) ?? [];
  return [String(timelessText.length), ...figures].map((figure) => crc32(figure));
}

export function toObservedWrite({ values, returnedValues, key, ...write }: CommittedWrite): ObservedWrite {
  return {
    ...write,
    key: key === undefined ? undefined : hash('sha256', key, 'base64'),
    words: hashWords(values),
    returnedWords: hashWords(returnedValues),
    figures: hashFigures(values),
  };
}
