/**
 * Reads a `.env` file with dotenv, one line at a time, so that no line can swallow the next. dotenv skips what it does
 * not understand, and a skipped API token would open the node for writes. So such lines are reported here, and so are
 * values that docker compose reads differently from the same file. Messages never contain values.
 */
import { isUtf8 } from 'node:buffer';
import dotenv from 'dotenv';

export interface EnvFileFinding {
  readonly line: number;
  /** the setting that it concerns; null: none is known */
  readonly name: string | null;
  readonly text: string;
}

export interface EnvFile {
  /** the node's own settings; others are left out */
  readonly variables: Readonly<Record<string, string>>;
  /** line number of each variable */
  readonly lines: ReadonlyMap<string, number>;
  readonly problems: readonly EnvFileFinding[];
  readonly warnings: readonly EnvFileFinding[];
}

export interface EnvFileRules {
  /** names that the node reads */
  readonly known: ReadonlySet<string>;
  readonly isSecret: (name: string) => boolean;
}

const FILE_BYTES_MAX = 65_536;
const PREFIX = 'AETHEL_';
const ASSIGNMENT = /^\s*(?:export\s+)?([\w.-]+)\s*=(.*)$/s;
/** Node reads these before the file is read. */
const TOO_LATE = new Set(['NODE_EXTRA_CA_CERTS', 'NODE_OPTIONS']);
/** A value in quotes, at the start of the text after `=`. */
const QUOTED = /^\s*(['"`])(?:\\.|(?!\1).)*\1/;
/** What dotenv 18 and compose 2.26 read alike: plain text, or quotes without escapes and variables; then a comment. */
const PORTABLE =
  /^\s*(?:(?:'[^']*(?<!\\)'|"(?:[^"$\\]|\\[nr])*")\s*(?:#.*)?|(?:[^\s'"`#$][^#$]*?(?: #.*)?)?)$/;
/** Invisible characters: line breaks that only some programs know, and whitespace other than space and tab. */
const INVISIBLE =
  // eslint-disable-next-line no-control-regex
  /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u00a0\u1680\u2000-\u200f\u2028-\u202f\u205f-\u206f\u3000\ufeff]/;

/** Never throws. */
export function readEnvFile(bytes: Uint8Array, { known, isSecret }: EnvFileRules): EnvFile {
  const variables: Record<string, string> = {};
  const lines = new Map<string, number>();
  const problems: EnvFileFinding[] = [];
  const warnings: EnvFileFinding[] = [];
  const refusal = refusalOf(bytes);
  if (refusal !== null) return { variables, lines, problems: [refusal], warnings };

  const isOurs = (name: string): boolean => known.has(name) || name.startsWith(PREFIX);
  const file = new TextDecoder().decode(bytes);
  const wholeFile = dotenv.parse(file);
  const foreignValues = Object.entries(wholeFile).flatMap(([name, value]) => (isOurs(name) ? [] : value));

  for (const [index, row] of file.split(/\r\n|\n|\r/).entries()) {
    if (/^\s*(#|$)/.test(row)) continue;
    const line = index + 1;
    const [, name = '', rest = ''] = ASSIGNMENT.exec(row) ?? [];
    const isInForeignValue = foreignValues.some((value) => value.includes(`\n${row.split(/['"`]/, 1)[0]}`));
    if (!isOurs(name)) {
      const problem = problemOfForeignLine(row, known);
      if (problem !== null) problems.push({ line, ...problem });
      else if (TOO_LATE.has(name))
        warnings.push({ line, name, text: 'has no effect here: set it in the environment' });
      else if (name === '' && !isInForeignValue)
        warnings.push({ line, name: null, text: 'is not a setting (NAME=value), and is ignored' });
      continue;
    }
    // If a later line sets the foreign variable again, only the absence of our setting shows that it was quoted.
    const isQuoted = isInForeignValue || (problems.length === 0 && !Object.hasOwn(wholeFile, name));
    const problem = isQuoted ? 'is inside quotes that an earlier line opens' : problemOfValue(rest);
    if (problem !== null) problems.push({ line, name, text: problem });
    else if (!PORTABLE.test(rest)) {
      const text =
        'has a #, $, backslash or backtick that docker compose reads differently; use single quotes';
      (isSecret(name) ? problems : warnings).push({ line, name, text });
    }
    if (lines.has(name))
      warnings.push({ line, name, text: `was already set in line ${lines.get(name)}; this line counts` });
    lines.set(name, line);
    variables[name] = dotenv.parse(row)[name] ?? '';
  }
  return { variables, lines, problems, warnings };
}

/** Finds a setting of the node in a line that does not set one. The line may hold a secret, so only names are used. */
function problemOfForeignLine(row: string, known: ReadonlySet<string>): Omit<EnvFileFinding, 'line'> | null {
  const [, assigned, rest = ''] = ASSIGNMENT.exec(row) ?? [];
  const words = assigned === undefined ? row.split(/[^\w.-]+/, 4) : [assigned];
  const name = words.map(normalized).find((word) => known.has(word)) ?? null;
  if (name !== null || (assigned === undefined ? /aethel_/i.test(row) : /^aethel_/i.test(assigned)))
    return { name, text: 'looks like a setting but is not one: write NAME=value, with the name in capitals' };
  const [, inside] = /^[^#]*?(AETHEL_\w+)=/.exec(rest.replace(QUOTED, '')) ?? [];
  return inside !== undefined && known.has(inside) ? { name: null, text: joinedSetting(inside) } : null;
}

/** @param written the text after `=` */
function problemOfValue(written: string): string | null {
  if (INVISIBLE.test(written)) return 'has an invisible character; type the line again';
  const isWellQuoted = QUOTED.test(written) && /^\s*(#|$)/.test(written.replace(QUOTED, ''));
  return /^\s*['"`]/.test(written) && !isWellQuoted
    ? 'has quotes that do not close at the end of its value'
    : null;
}

/** The problem of a value that contains the setting `name`. */
export function joinedSetting(name: string): string {
  return `has ${name}= inside its value; write each setting on a line of its own`;
}

/** The name in the node's spelling. */
export function normalized(name: string): string {
  return name.toUpperCase().replace(/[-.]/g, '_');
}

function refusalOf(bytes: Uint8Array): EnvFileFinding | null {
  const refuse = (line: number, text: string): EnvFileFinding => ({ line, name: null, text });
  if (bytes.length > FILE_BYTES_MAX) return refuse(1, `the file is larger than ${FILE_BYTES_MAX} bytes`);
  if (isUtf16(bytes)) return refuse(1, 'the file is UTF-16; save it as UTF-8');
  if (isUtf8(bytes)) return null;
  const rows = new TextDecoder().decode(bytes).split('\n');
  return refuse(rows.findIndex((row) => row.includes('\ufffd')) + 1, 'is not UTF-8');
}

/** Recognises a byte order mark, or Latin text, in which every second byte is 0. */
export function isUtf16(bytes: Uint8Array): boolean {
  const pairs = Math.min(32, bytes.length >> 1);
  if (pairs < 2) return false;
  const zeros = [0, 0];
  for (let at = 0; at < pairs * 2; at += 1) if (bytes[at] === 0) zeros[at & 1] = (zeros[at & 1] ?? 0) + 1;
  const marked = (bytes[0] === 0xff && bytes[1] === 0xfe) || (bytes[0] === 0xfe && bytes[1] === 0xff);
  return Math.max(...zeros) >= (marked ? pairs / 2 : pairs);
}
