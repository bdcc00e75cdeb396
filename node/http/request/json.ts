/**
 * JSON that survives reading and writing unchanged, or is refused. JSON.parse rounds numbers that a double cannot hold
 * (12345678901234567890 becomes …8000), replaces broken UTF-8 with U+FFFD, and keeps only the last of two members with
 * one name. JSON.stringify drops the sign of -0. A store must not do any of that silently.
 *
 * JSON.parse decides what is valid JSON. One pass over the text then finds what it may have changed and counts members:
 * if the parsed value has fewer members than the text, a name appeared twice. Only such a body is read again, by
 * json-careful.ts.
 */
import { readCarefully } from './json-careful.ts';
import { survey } from './json-scan.ts';
import { HttpProblem } from '../../errors.ts';

/**
 * Nesting of a whole body. JSON.stringify recurses, so this limit keeps every reader of a value far from a stack
 * overflow.
 */
const JSON_DEPTH_MAX = 128;

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** A parsed body, which can also give the text of its parts. */
export interface ExactJson {
  readonly value: unknown;
  /** Compact JSON text of the value, or of a part of it. */
  readonly textOf: (part: unknown) => string;
}

/** @throws HttpProblem for invalid JSON, and for a value that cannot be stored unchanged */
export function parseJsonExactly(bytes: Uint8Array): ExactJson {
  let text: string;
  try {
    text = strictUtf8.decode(bytes);
  } catch {
    throw new HttpProblem('malformed-json', 'The body is not UTF-8.');
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new HttpProblem(
      'malformed-json',
      `The body is not JSON: ${error instanceof Error ? error.message : ''}`,
    );
  }
  const { depth, members, needsCare } = survey(text);
  if (depth > JSON_DEPTH_MAX)
    throw new HttpProblem('bad-request', `The body is nested deeper than ${JSON_DEPTH_MAX} levels.`);
  if (!needsCare && members === membersOf(value)) return { value, textOf: JSON.stringify };
  return { value: readCarefully(text), textOf: signedText };
}

/** Counts the members of all objects in the value. */
function membersOf(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  const isList = Array.isArray(value);
  const parts: readonly unknown[] = isList ? value : Object.values(value);
  let members = isList ? 0 : parts.length;
  for (const part of parts) members += membersOf(part);
  return members;
}

/** Like JSON.stringify, but keeps the sign of -0. */
function signedText(value: unknown): string {
  if (Object.is(value, -0)) return '-0';
  if (Array.isArray(value)) return `[${value.map(signedText).join(',')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  const members = Object.entries(value).map(([name, part]) => `${JSON.stringify(name)}:${signedText(part)}`);
  return `{${members.join(',')}}`;
}
