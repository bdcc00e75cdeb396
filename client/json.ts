/**
 * Converts values to and from JSON without changing them. If a value would not survive the round trip, these functions
 * throw instead.
 *
 * The built-in functions change values silently. JSON.stringify turns NaN into null, -0 into 0, a Map into {} and a
 * Date into a string, and it drops undefined. JSON.parse rounds long numbers.
 */
import { LatticeError } from './errors.ts';

/** Nodes do not accept a more deeply nested body. The limit also stops the recursion on a circular value. */
const MAX_DEPTH = 128;
const MAX_LOCATION_LENGTH_IN_ERROR = 200;
const MAX_NUMBER_LENGTH_IN_ERROR = 40;
/**
 * Matches a string or a number in a JSON text. The first group captures a string with its quotes. The second group
 * captures the colon that follows the string if the string is a property name.
 */
const STRING_OR_NUMBER = /("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?|-?\d[\d.eE+-]*/g;
/** Matches a number that a double might not hold, because it has 16 or more characters or a three-digit exponent. */
const LONG_NUMBER = /.{16}|e[+-]?\d{3}/i;
/** Matches the start of such a number inside an object or an array. It also matches some harmless strings. */
const LONG_NUMBER_START = /[:,[]\s*-?\d(?:[\d.eE+-]{14}|[\d.]*[eE][+-]?\d{3})/;

/**
 * Serialises a value as JSON.
 *
 * @param location The name by which an error message refers to the value, such as `entry.value`.
 * @throws TypeError if parsing the result would not return an equal value.
 */
export function stringify(value: unknown, location: string, depth = 0): string {
  if (Object.is(value, -0)) return '-0';

  const isJsonPrimitive =
    value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value);
  if (isJsonPrimitive) return JSON.stringify(value);

  if (typeof value !== 'object') {
    // The only numbers that get here are NaN and the infinities, which the message shows by name.
    const description = typeof value === 'number' ? String(value) : typeof value;
    throw createNotJsonError(location, description);
  }
  if (depth > MAX_DEPTH) throw createNotJsonError(location, 'circular, or nested too deeply');
  if (hasEnumerableSymbol(value))
    throw createNotJsonError(location, 'an object with a symbol as a property name');

  if (Array.isArray(value)) {
    const items = Array.from(value, (item, index) => stringify(item, `${location}[${index}]`, depth + 1));
    const hasNamedProperties = Object.keys(value).length > items.length;
    if (hasNamedProperties) throw createNotJsonError(location, 'an array with named properties');
    return `[${items.join()}]`;
  }

  if (!isPlainObject(value)) throw createNotJsonError(location, 'not a plain object');
  const properties = Object.entries(value).map(([name, propertyValue]) => {
    const serializedValue = stringify(propertyValue, `${location}.${name}`, depth + 1);
    return `${JSON.stringify(name)}:${serializedValue}`;
  });
  return `{${properties.join()}}`;
}

function hasEnumerableSymbol(value: object): boolean {
  const symbols = Object.getOwnPropertySymbols(value);
  return symbols.some((symbol) => Object.prototype.propertyIsEnumerable.call(value, symbol));
}

/**
 * This checks the length of the prototype chain instead of comparing with `Object.prototype`, because an object from
 * another JavaScript realm, such as an iframe, has another `Object.prototype`.
 */
function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

function createNotJsonError(location: string, description: string): TypeError {
  const shortLocation = location.slice(0, MAX_LOCATION_LENGTH_IN_ERROR);
  return new TypeError(
    `Nothing was written: ${shortLocation} is ${description}, which JSON ` +
      'cannot represent. Convert the value to plain JSON data first.',
  );
}

/**
 * Parses the body of a successful response.
 *
 * @param parsedValue The result of JSON.parse for this text, if the caller already has it.
 * @throws LatticeError if the body is not JSON, or has a value that cannot be read exactly. Only a faulty node can
 *   store such a value, so the error must not look like a bug in the caller.
 */
export function parseResponse(text: string, parsedValue?: unknown): unknown {
  try {
    return parse(text, parsedValue);
  } catch (cause) {
    // The arguments after the message are the HTTP status and the response's problem details, of which there are none.
    throw new LatticeError(`The node's response cannot be read. ${String(cause)}`, 200, {}, { cause });
  }
}

/**
 * Parses a JSON text.
 *
 * @param value The result of JSON.parse, which this function checks and corrects.
 * @throws SyntaxError if the text is not JSON.
 * @throws RangeError if a number might be rounded. Only a faulty node can store such a number.
 */
export function parse(text: string, value: unknown = JSON.parse(text)): unknown {
  const needsScan = typeof value === 'number' || text.includes('\\') || LONG_NUMBER_START.test(text);
  if (!needsScan) return value;

  // This scan looks for numbers that were rounded, and for property names with escape sequences, which V8 may have
  // misread (see `parseWithEscapedNames`).
  let hasEscapedName = false;
  for (const [token, quotedString, colon] of text.matchAll(STRING_OR_NUMBER)) {
    const isPropertyName = colon !== undefined;
    if (isPropertyName && token.includes('\\')) hasEscapedName = true;

    const isNumber = quotedString === undefined;
    if (isNumber && mayBeRounded(token)) {
      const shortNumber = token.slice(0, MAX_NUMBER_LENGTH_IN_ERROR);
      throw new RangeError(
        `The stored number ${shortNumber} does not fit a double, so ` +
          'JavaScript would round it. Store such numbers as strings.',
      );
    }
  }
  return hasEscapedName ? parseWithEscapedNames(text) : value;
}

/**
 * Returns whether parsing may change a number. A number with up to 15 digits is always exact. A longer number is exact
 * if it is written as JavaScript would write it, which is how nodes write numbers.
 */
function mayBeRounded(numberText: string): boolean {
  return LONG_NUMBER.test(numberText) && String(Number(numberText)) !== numberText;
}

/**
 * Works around a bug in V8, whose JSON.parse can confuse a property name that contains an escape sequence with a name
 * that it has seen earlier (nodejs/node#63785). Each name is replaced with a number before the text is parsed, and is
 * restored afterwards.
 */
function parseWithEscapedNames(text: string): unknown {
  const names: string[] = [];
  const textWithNumberedNames = text.replace(
    STRING_OR_NUMBER,
    (token, quotedString: string, colon?: string) => {
      const isPropertyName = colon !== undefined;
      if (!isPropertyName) return token;

      const nameIndex = names.length;
      names.push(JSON.parse(quotedString) as string);
      return `"${nameIndex}":`;
    },
  );

  const restoreNames = (_name: string, value: unknown): unknown => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;

    const properties = Object.entries(value).map(([nameIndex, propertyValue]) => [
      names[Number(nameIndex)],
      propertyValue,
    ]);
    return Object.fromEntries(properties);
  };
  return JSON.parse(textWithNumberedNames, restoreNames);
}
