/**
 * JSON that keeps a value as it is, or refuses it. JSON.stringify turns NaN into null, -0 into 0, a Map into {} and a
 * Date into a string, and drops undefined. JSON.parse rounds long numbers.
 */
import { LatticeError } from './errors.ts';

/** Nodes accept no deeper body. The limit also ends a cycle. */
const DEPTH_MAX = 128;
/** A string, with its colon if it is a name; or a number. */
const TOKEN = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|-?\d[\d.eE+-]*/g;

/**
 * @param place names the value in an error
 * @throws TypeError if a read would not return an equal value
 */
export function stringify(value: unknown, place: string, depth = 0): string {
  if (Object.is(value, -0)) return '-0';
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value))
    return JSON.stringify(value);
  if (typeof value !== 'object')
    throw notJson(place, typeof value === 'number' ? String(value) : typeof value);
  if (depth > DEPTH_MAX) throw notJson(place, 'circular, or nested too deeply');
  if (
    Object.getOwnPropertySymbols(value).some((name) =>
      Object.prototype.propertyIsEnumerable.call(value, name),
    )
  )
    throw notJson(place, 'an object with a symbol as a name');
  if (Array.isArray(value)) {
    const items = Array.from(value, (item, at) => stringify(item, `${place}[${at}]`, depth + 1));
    if (Object.keys(value).length > items.length) throw notJson(place, 'an array with named members');
    return `[${items.join()}]`;
  }
  // A plain object may come from another realm, which has its own Object.prototype.
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null)
    throw notJson(place, 'not a plain object');
  const members = Object.entries(value).map(
    ([name, part]) => `${JSON.stringify(name)}:${stringify(part, `${place}.${name}`, depth + 1)}`,
  );
  return `{${members.join()}}`;
}

function notJson(place: string, what: string): TypeError {
  return new TypeError(`Nothing was written: ${place.slice(0, 200)} is ${what}, which JSON cannot hold.`);
}

/**
 * Parses the body of a successful response.
 *
 * @throws LatticeError if it is not JSON, or has a value that cannot be read exactly. Only a faulty member can store
 *   such a value, and that must not look like a bug in the caller.
 */
export function parseResponse(text: string): unknown {
  try {
    return parse(text);
  } catch (cause) {
    throw new LatticeError(`The node's response cannot be read. ${String(cause)}`, 200, {}, { cause });
  }
}

/** @throws SyntaxError; RangeError for a number that may be rounded, which only a faulty member can store */
export function parse(text: string): unknown {
  const value: unknown = JSON.parse(text);
  let hasEscapedName = false;
  for (const [token, string, colon] of text.matchAll(TOKEN)) {
    hasEscapedName ||= colon !== undefined && token.includes('\\');
    // Nodes write numbers as JavaScript does. In any other form, 15 digits are safe.
    if (string === undefined && /.{16}|e[+-]?\d{3}/i.test(token) && String(Number(token)) !== token)
      throw new RangeError(`The stored number ${token.slice(0, 40)} does not fit a double.`);
  }
  return hasEscapedName ? parseNamesApart(text) : value;
}

/** V8 can mistake a name with an escape for one that it has seen earlier (nodejs/node#63785). */
function parseNamesApart(text: string): unknown {
  const names: string[] = [];
  const numbered = text.replace(TOKEN, (token, string: string, colon?: string) =>
    colon === undefined ? token : `"${names.push(JSON.parse(string) as string) - 1}":`,
  );
  return JSON.parse(numbered, (_name, part: unknown) =>
    typeof part !== 'object' || part === null || Array.isArray(part)
      ? part
      : Object.fromEntries(Object.entries(part).map(([at, member]) => [names[Number(at)], member])),
  );
}
