import * as fc from 'fast-check';
import { parse, stringify } from './json.ts';

const circular: unknown[] = [];
circular.push(circular);

it('reads back any JSON value', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      expect(parse(stringify(value, 'value'))).toEqual(value);
    }),
  );
});

it.each<[string, unknown]>([
  ['NaN', Number.NaN],
  ['an infinity', -Infinity],
  ['undefined', undefined],
  ['a bigint', 1n],
  ['a Date', new Date(0)],
  ['a Map', new Map()],
  ['bytes', new Uint8Array(1)],
  ['toJSON', { toJSON: () => 1 }],
  ['a symbol as a name', { [Symbol('s')]: 1 }],
  ['a hole', Object.assign([], { 1: 1 })],
  ['a named member of an array', Object.assign([], { a: 1 })],
  ['a cycle', circular],
])('refuses %s, and says where it is', (_what, part) => {
  expect(() => stringify({ list: [part] }, 'value')).toThrow('value.list[0]');
});

it.each(['9007199254740993', '-0.1000000000000000055', '1e400', '1.5E+400', '1e-400'])(
  'does not round %s',
  (number) => {
    for (const text of [number, `[${number}]`, `[0,${number}]`, `{"a":${number}}`, `{"a":\n${number}}`])
      expect(() => parse(text)).toThrow(RangeError);
  },
);

it('tells names with escapes apart', () => {
  const names = ['\\', '\n', '"'];
  expect(
    names.flatMap((name) => Object.keys(parse(`{"a":0,${JSON.stringify(name)}:1}`) as object)[1]),
  ).toEqual(names);
});
