/**
 * Converts a run's history (its log of operations) to Jepsen's format, history.edn, so that independent checkers can
 * confirm the lab's verdict. EDN is Clojure's data notation. See https://github.com/edn-format/edn.
 */
import type { Op } from '../core/history/op.ts';

const NANOSECONDS_PER_MILLISECOND = 1e6;

/** Matches the property names that can be written as an EDN keyword, such as `:value`. */
const KEYWORD_PATTERN = /^[a-z][\w-]*$/i;

/** Returns one line of EDN for each operation, sorted by time. Jepsen expects the times in nanoseconds. */
export function formatHistoryAsEdn(ops: readonly Op[]): readonly string[] {
  return ops.toSorted(compareOps).map((op, index) => {
    // `f` is Jepsen's name for the function that an operation performs, such as a read or a write.
    const { time, type, process, f, ...otherFields } = op;
    return toEdn({
      index,
      time: Math.round(time * NANOSECONDS_PER_MILLISECOND),
      type: toKeyword(type),
      process: typeof process === 'string' ? toKeyword(process) : process,
      f: toKeyword(f),
      ...otherFields,
    });
  });
}

/**
 * Orders operations by time, with invocations first if the times are equal. The lab's checkers treat two calls as
 * concurrent if one ends at the moment at which the other begins, and this order makes other checkers do the same.
 */
function compareOps(first: Op, second: Op): number {
  if (first.time !== second.time) return first.time - second.time;

  const getRank = (op: Op): number => (op.type === 'invoke' ? 0 : 1);
  return getRank(first) - getRank(second);
}

/** Marks a name as an EDN keyword. JavaScript has no such type, so this file represents keywords as symbols. */
function toKeyword(name: string): symbol {
  return Symbol(name);
}

/** Serialises a value as EDN. Both a `Map` and a plain object become an EDN map, without their undefined values. */
function toEdn(value: unknown): string {
  if (value === null) return 'nil';
  if (typeof value === 'symbol') return `:${value.description}`;
  if (typeof value !== 'object') return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(toEdn).join(' ')}]`;
  if (value instanceof Set) return `#{${Array.from(value, toEdn).join(' ')}}`;

  const definedEntries = listMapEntries(value).filter(([, entryValue]) => entryValue !== undefined);
  const entryTexts = definedEntries.map((entry) => entry.map(toEdn).join(' '));
  return `{${entryTexts.join(', ')}}`;
}

/** Returns the entries of a `Map` or an object. An object's property names become keywords where EDN allows that. */
function listMapEntries(value: object): readonly (readonly [key: unknown, value: unknown])[] {
  if (value instanceof Map) return [...value];

  return Object.entries(value).map(([name, propertyValue]) => {
    const key = KEYWORD_PATTERN.test(name) ? toKeyword(name) : name;
    return [key, propertyValue];
  });
}
