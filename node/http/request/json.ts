/**
 * Parses the JSON body of a request so that its values are either stored unchanged or refused. body.ts calls this file.
 *
 * The built-in functions change some input silently, which a data store must not do. JSON.parse rounds numbers that a
 * double cannot hold (12345678901234567890 loses its last digits), and keeps only the last of two members with the same
 * name. The default text decoder replaces invalid UTF-8 with U+FFFD. JSON.stringify drops the sign of -0.
 *
 * JSON.parse still decides what is valid JSON. json-scan.ts then makes one pass over the text, looks for anything that
 * may have been changed, and counts the members of objects. If the parsed value has fewer members than the text, a name
 * appeared twice. Only a body with such a finding is parsed again, by the slower exact-json-reader.ts.
 */
import { readExactJson } from './exact-json-reader.ts';
import { scanJson } from './json-scan.ts';
import { HttpProblem } from '../../errors.ts';

/**
 * The deepest nesting that a body may have. JSON.stringify is recursive, and this limit keeps all code that later
 * processes a value far from a stack overflow.
 */
const MAX_JSON_DEPTH = 128;

const strictUtf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** A parsed body, together with a function that serialises its parts without loss. */
export interface ExactJson {
  readonly value: unknown;
  /** Returns the compact JSON text of `value`, or of any value nested in it. */
  readonly stringify: (part: unknown) => string;
}

/**
 * Parses a request body.
 *
 * @throws HttpProblem if the body is not valid JSON, or contains a value that cannot be stored unchanged.
 */
export function parseJsonExactly(bytes: Uint8Array): ExactJson {
  const text = decodeUtf8(bytes);
  const value = parseJsonText(text);

  const scan = scanJson(text);
  if (scan.maxDepth > MAX_JSON_DEPTH) {
    throw new HttpProblem(
      'bad-request',
      `The JSON in the body is nested deeper than ${MAX_JSON_DEPTH} levels. Flatten the value, or send it as a ` +
        'string.',
    );
  }

  const isValueExact = !scan.needsExactReader && scan.memberCount === countMembers(value);
  // JSON.stringify is safe here, because a body that contains -0 always sets `needsExactReader`.
  if (isValueExact) return { value, stringify: JSON.stringify };
  return { value: readExactJson(text), stringify: stringifyWithNegativeZero };
}

function decodeUtf8(bytes: Uint8Array): string {
  try {
    return strictUtf8Decoder.decode(bytes);
  } catch {
    throw new HttpProblem('malformed-json', 'The body is not UTF-8. Encode the JSON as UTF-8.');
  }
}

function parseJsonText(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const reason = error instanceof Error ? error.message : '';
    throw new HttpProblem('malformed-json', `The body is not JSON: ${reason}`);
  }
}

/** Counts the members of all objects in the value, at any depth. */
function countMembers(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;

  const isArray = Array.isArray(value);
  const children: readonly unknown[] = isArray ? value : Object.values(value);
  let count = isArray ? 0 : children.length;
  for (const child of children) count += countMembers(child);
  return count;
}

/** Works like JSON.stringify, but keeps the sign of -0. */
function stringifyWithNegativeZero(value: unknown): string {
  if (Object.is(value, -0)) return '-0';
  if (Array.isArray(value)) return `[${value.map(stringifyWithNegativeZero).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);

  const memberTexts = Object.entries(value).map(
    ([name, child]) => `${JSON.stringify(name)}:${stringifyWithNegativeZero(child)}`,
  );
  return `{${memberTexts.join(',')}}`;
}
