/** What the clients and the checkers agree on: prefixes of keys, and the values that stand for labels. */
import { isDeepStrictEqual } from 'node:util';
import type { Json } from '../client/index.ts';

/** unique facts: each is written once and looked for on every other node */
export const FACT_PREFIX = 'fact/';
/** the keys of generated operations, and all that the watch follows */
export const HOT_PREFIX = 'hot/';
/** The ledger writes these. Its own checkers judge them. */
export const LEDGER_PREFIX = 'ledger/';
/** Entries on a page of a client's listing: so few that short listings have several pages. */
export const PAGE_SIZE = 3;
/** A label with this ending stands for a large value. */
export const LARGE = '+';
/** A label with this ending stands for a value of exactly the greatest size. */
export const LARGEST = '#';
/** In a label, this sign is followed by the JSON text of a number that the value contains. */
export const NUMBER = '=';
const VALUE_BYTES_MAX = 65_536;

/** Each write has a label of its own. The history has only the label; the node gets this value. */
export function valueOf(label: string): Json {
  const [, numberText] = label.split(NUMBER);
  if (numberText !== undefined) return { label, number: Number(numberText) };
  if (label.endsWith(LARGEST))
    return { label, text: '.'.repeat(VALUE_BYTES_MAX - JSON.stringify({ label, text: '' }).length) };
  if (!label.endsWith(LARGE)) return label;
  return { label, text: `${label} é😀"\\`.repeat(400), others: [-1.5e-7, null, true, {}] };
}

/** For a value that no label stands for, a text that is no label. */
export function labelOf(value: unknown): string {
  const label: unknown = typeof value === 'string' ? value : Reflect.get(Object(value), 'label');
  const isWhole = typeof label === 'string' && label.length <= 80 && isDeepStrictEqual(value, valueOf(label));
  return isWhole ? label : `?${String(JSON.stringify(value)).slice(0, 80)}`;
}
