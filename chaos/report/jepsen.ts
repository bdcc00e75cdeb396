/** A history as Jepsen's history.edn, so that other checkers can confirm a verdict. */
import type { Op } from '../core/history/op.ts';

/** @returns one op map per line, in the order of time, which is in nanoseconds there */
export function ednOf(ops: readonly Op[]): readonly string[] {
  // The lab's checkers treat calls that touch in time as concurrent. With invocations first, others do too.
  return ops
    .toSorted((a, b) => a.time - b.time || Number(b.type === 'invoke') - Number(a.type === 'invoke'))
    .map(({ time, type, process, f, ...rest }, index) =>
      edn({
        index,
        time: Math.round(time * 1e6),
        type: Symbol(type),
        process: typeof process === 'string' ? Symbol(process) : process,
        f: Symbol(f),
        ...rest,
      }),
    );
}

/** A symbol becomes a keyword, and so does the name of an object's field where EDN allows it. */
function edn(value: unknown): string {
  if (value === null) return 'nil';
  if (typeof value === 'symbol') return `:${value.description}`;
  if (typeof value !== 'object') return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(edn).join(' ')}]`;
  if (value instanceof Set) return `#{${Array.from(value, edn).join(' ')}}`;
  const entries: readonly (readonly unknown[])[] =
    value instanceof Map
      ? [...value]
      : Object.entries(value).map(([name, one]) => [/^[a-z][\w-]*$/i.test(name) ? Symbol(name) : name, one]);
  return `{${entries.flatMap((entry) => (entry[1] === undefined ? [] : entry.map(edn).join(' '))).join(', ')}}`;
}
