/**
 * Values for a JSON Schema: a sample that fits, and variants just inside and just outside each limit. A variant differs
 * from the sample in one place.
 *
 * @see https://schemathesis.readthedocs.io, the coverage phase
 */
import { REQUEST_KEYS } from '../cluster/bank.ts';

export interface Schema {
  readonly type?: string;
  readonly description?: string;
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
}

export type Variant = readonly [what: string, value: unknown, isValid: boolean];

type RawJson = JSON & { rawJSON(text: string): object };

/** Keys begin with this. Whoever sends a request replaces the zeros with as many other digits. */
export const SCOPE = `${REQUEST_KEYS}000000/`;
export const KEY = `${SCOPE}key`;
/** No token for a prefix covers it. */
export const FOREIGN_KEY = `${REQUEST_KEYS.slice(0, -1)}-foreign`;

/** By field, where the schema does not tell what is valid. Texts that are not listed have no valid variant. */
const SAMPLES: Readonly<Record<string, unknown>> = {
  key: KEY,
  prefix: SCOPE,
  start: KEY,
  end: KEY,
  after: KEY,
  value: 'changed',
  name: 'not-found',
  w: '1',
  from: 'now',
  mode: 'auto',
  gap: '0'.repeat(32),
  merkle_root: '0'.repeat(64),
};

const keyOf = (bytes: number): string => SCOPE.padEnd(bytes - 200, 'k') + 'é'.repeat(100);
const KEY_LIMITS: readonly Variant[] = [
  ['has 512 bytes', keyOf(512), true],
  ['has 513 bytes', keyOf(513), false],
  ['is no UTF-8', `${KEY}\uD800`, false],
];
/** Numbers within and beyond what a double holds, in each spelling of JSON. */
const NUMBERS = Object.entries({
  '1e2': true,
  '1e400': false,
  '1e-400': false,
  '1.00000000000000000001e0': false,
}).flatMap(([number, isValid]) =>
  [...new Set([number, number.replace(/e(?=\d)/, 'e+')])]
    .flatMap((text) => [text, text.toUpperCase(), `-${text}`])
    .map((text): Variant => [`is ${text}`, (JSON as RawJson).rawJSON(text), isValid]),
);
/** By field: the limits of DESIGN section 5, which JSON Schema cannot state. */
const LIMITS: Readonly<Record<string, readonly Variant[]>> = {
  ...Object.fromEntries(['key', 'prefix', 'start', 'end', 'after'].map((name) => [name, KEY_LIMITS])),
  value: [
    ['has 64 KiB', 'v'.repeat(65_534), true],
    ['has 64 KiB and a byte', `${'v'.repeat(65_533)}é`, false],
    ...NUMBERS,
  ],
};

/** It has only the required fields. */
export function sampleOf(schema: Schema, name: string): unknown {
  const { anyOf: [first] = [], properties = {}, required = [], items, type = '' } = schema;
  if (first !== undefined) return sampleOf(first, name);
  if (type === 'object')
    return Object.fromEntries(required.map((field) => [field, sampleOf(properties[field] ?? {}, field)]));
  if (items !== undefined) return [sampleOf(items, '')];
  const byType: Readonly<Record<string, unknown>> = { boolean: false, string: 'AAAA' };
  return SAMPLES[name] ?? schema.const ?? schema.enum?.[0] ?? schema.minimum ?? byType[type];
}

export function* variantsOf(schema: Schema, name: string): Generator<Variant> {
  const { anyOf, type, items } = schema;
  for (const [i, branch] of (anyOf ?? []).entries())
    for (const [what, ...rest] of branch.type === 'null' ? [] : variantsOf(branch, name))
      yield [i === 0 ? what : `(form ${i + 1}) ${what}`, ...rest];
  if (anyOf !== undefined) return;
  const sample = sampleOf(schema, name);
  if (type !== undefined) yield ['has the wrong type', type === 'string' ? 1 : JSON.stringify(sample), false];
  if (type === 'object') yield* ofObject(schema, sample as object);
  else if (items !== undefined) yield* ofArray(schema, items);
  else if (type === 'string') yield* ofText(schema, name);
  else {
    // A value that expires at once would change the root during the final reads.
    const numbers = around(schema.minimum, schema.maximum, 'is', (number) => number);
    yield* numbers.filter(
      ([, value]) => value !== schema.minimum || !['ttl_ms', 'expires_at'].includes(name),
    );
  }
  if (type === 'integer') yield ['is 1.5', 1.5, false];
  if (schema.const === true) yield ['is false', false, false];
  yield* LIMITS[name] ?? [];
}

function* ofObject({ properties = {}, required = [] }: Schema, sample: object): Generator<Variant> {
  yield ['is the sample', sample, true];
  yield ['has an unknown field', { ...sample, unknown: 1 }, false];
  for (const field of required) yield [`lacks ${field}`, { ...sample, [field]: undefined }, false];
  for (const [field, schema] of Object.entries(properties))
    for (const [what, value, isValid] of variantsOf(schema, field))
      yield [`${field} ${what}`, { ...sample, [field]: value }, isValid];
  // The rules of writes that only the prose has.
  if ('ttl_ms' in properties)
    yield ['has ttl_ms and expires_at', { ...sample, ttl_ms: 60_000, expires_at: 2 ** 47 }, false];
  for (const key of 'key' in properties ? ['.', '..', `\0aethel/${KEY}`] : [])
    yield [`key is ${JSON.stringify(key.slice(0, 8))}`, { ...sample, key }, false];
}

function* ofArray({ minItems, maxItems }: Schema, items: Schema): Generator<Variant> {
  const item = (form: Schema, key: string): unknown => {
    const sample = sampleOf(form, '');
    return typeof sample === 'object' ? { ...sample, key } : sample;
  };
  // The last form of an entry is a delete. These keys do not exist, so the longest batch writes nothing.
  const last = items.anyOf?.at(-1) ?? items;
  yield* around(minItems, maxItems, 'has length', (length) =>
    Array.from({ length }, (_, i) => item(last, `${SCOPE}${i}`)),
  );
  const first = item(items, `${SCOPE}first`);
  for (const [what, value, isValid] of variantsOf(items, '')) yield [`[1] ${what}`, [first, value], isValid];
  if (typeof first !== 'object') return;
  yield ['has a key twice', [first, first], false];
  yield ['[1] has another prefix', [first, item(items, FOREIGN_KEY)], true];
}

function* ofText(schema: Schema, name: string): Generator<Variant> {
  const { minLength, maxLength, pattern, description = '' } = schema;
  const sample = SAMPLES[name];
  if (typeof sample === 'string' && new RegExp(pattern ?? '').test(sample))
    yield ['is the sample', sample, true];
  for (const value of schema.enum ?? []) yield [`is ${String(value)}`, value, true];
  // A text of the right length may still be wrong.
  yield* around(minLength, maxLength, 'has length', (length) => 'A'.repeat(length)).filter(([, , is]) => !is);
  const allowed = pattern ?? (schema.enum && `^(${schema.enum.join('|')})$`);
  if (allowed === undefined) return;
  for (const text of ['', '0', '1x'])
    if (!new RegExp(allowed).test(text)) yield [`is "${text}"`, text, false];
  // A number in a query is a text, so its range is only in the description.
  const [, least, most] = /(\d+)–(\d+)/.exec(description) ?? [];
  if (least !== undefined) yield* around(Number(least), Number(most), 'is', String);
}

function around(
  least: number | undefined,
  most: number | undefined,
  verb: string,
  make: (number: number) => unknown,
): readonly Variant[] {
  const pair = (limit: number | undefined, step: number): readonly Variant[] =>
    limit === undefined
      ? []
      : [limit, limit + step].map((number) => [`${verb} ${number}`, make(number), number === limit]);
  return [...pair(least, -1), ...pair(most, 1)];
}
