/**
 * Parses a `.env` file for config.ts, and reports the mistakes that the dotenv package would pass over in silence.
 *
 * Each line is parsed on its own, so that an unclosed quote cannot swallow the following lines. A line that dotenv does
 * not understand is reported, because dotenv would skip it. A skipped API token, for example, would leave the node open
 * for writes. Values that Docker Compose would read differently from the same file are reported too. No message
 * contains a value, because values may be secret.
 *
 * The file may also hold variables of other programs. They are called *foreign* here, and are not returned.
 */
import { isUtf8 } from 'node:buffer';
import dotenv from 'dotenv';

/** A problem or a warning about one line. */
export interface EnvFileFinding {
  readonly line: number;
  /** The name of the setting on that line, or null if the name is not known. */
  readonly name: string | null;
  readonly text: string;
}

export interface EnvFile {
  /** The node's own settings. */
  readonly variables: Readonly<Record<string, string>>;
  /** The number of the line that sets each variable. */
  readonly lineNumbers: ReadonlyMap<string, number>;
  readonly problems: readonly EnvFileFinding[];
  readonly warnings: readonly EnvFileFinding[];
}

export interface EnvFileRules {
  /** The names of all variables that the node reads. */
  readonly knownNames: ReadonlySet<string>;
  readonly isSecret: (name: string) => boolean;
}

const MAX_FILE_BYTES = 65_536;
const SETTING_PREFIX = 'AETHEL_';
/** Node.js reads these variables when it starts, so it is too late to set them in the file. */
const NODE_STARTUP_VARIABLES = new Set(['NODE_EXTRA_CA_CERTS', 'NODE_OPTIONS']);
/** In a line that is not an assignment, this many words are searched for the name of a setting. */
const MAX_WORDS_SEARCHED = 4;
/** UTF-16 is recognised from at most this many pairs of bytes at the start of a file. */
const UTF16_SAMPLE_PAIRS = 32;

/** Matches `NAME=value`, with an optional `export`, and captures the name and the text after `=`. */
const ASSIGNMENT_PATTERN = /^\s*(?:export\s+)?([\w.-]+)\s*=(.*)$/s;
/** Matches text that is blank or is only a comment. */
const BLANK_OR_COMMENT_PATTERN = /^\s*(#|$)/;
/** Matches a value in quotes at the start of the text after `=`. */
const QUOTED_VALUE_PATTERN = /^\s*(['"`])(?:\\.|(?!\1).)*\1/;
/**
 * Matches the text after `=` if dotenv 18 and Docker Compose 2.26 read it in the same way. That is so for these values,
 * each with an optional comment after it:
 *
 * - a value in single quotes that does not end in a backslash
 * - a value in double quotes without `$`, and without escapes other than `\n` and `\r`
 * - a value without quotes that contains neither `#` nor `$`
 */
const PORTABLE_VALUE_PATTERN =
  /^\s*(?:(?:'[^']*(?<!\\)'|"(?:[^"$\\]|\\[nr])*")\s*(?:#.*)?|(?:[^\s'"`#$][^#$]*?(?: #.*)?)?)$/;
/** Matches control characters, line breaks that only some programs know, and white space other than space and tab. */
const INVISIBLE_CHARACTER_PATTERN =
  // eslint-disable-next-line no-control-regex
  /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f-\u00a0\u1680\u2000-\u200f\u2028-\u202f\u205f-\u206f\u3000\ufeff]/;

/** Parses the content of a `.env` file. It never throws, and returns every mistake as a problem or a warning. */
export function parseEnvFile(bytes: Uint8Array, rules: EnvFileRules): EnvFile {
  const variables: Record<string, string> = {};
  const lineNumbers = new Map<string, number>();
  const problems: EnvFileFinding[] = [];
  const warnings: EnvFileFinding[] = [];

  const fileProblem = findSizeOrEncodingProblem(bytes);
  if (fileProblem !== null) return { variables, lineNumbers, problems: [fileProblem], warnings };

  const isNodeSetting = (name: string): boolean =>
    rules.knownNames.has(name) || name.startsWith(SETTING_PREFIX);

  // A foreign value in quotes may span several lines. Parsing the file as a whole shows which lines belong to one.
  const fileText = new TextDecoder().decode(bytes);
  const wholeFileVariables = dotenv.parse(fileText);
  const foreignVariables = Object.entries(wholeFileVariables).filter(([name]) => !isNodeSetting(name));
  const foreignValues = foreignVariables.map(([, value]) => value);

  const checkForeignLine = (line: number, lineText: string, name: string): void => {
    const problem = findMalformedSetting(lineText, rules.knownNames);
    if (problem !== null) {
      problems.push({ line, ...problem });
    } else if (NODE_STARTUP_VARIABLES.has(name)) {
      warnings.push({ line, name, text: 'has no effect in this file; set it in the environment' });
    } else if (name === '' && !isPartOfMultilineValue(lineText, foreignValues)) {
      warnings.push({ line, name: null, text: 'is not a setting (NAME=value), and is ignored' });
    }
  };

  const checkSettingLine = (line: number, lineText: string, name: string, rawValue: string): void => {
    // The line may lie inside a multi-line foreign value. There are two signs of that: a foreign value contains the
    // line, or parsing the whole file did not find the setting. The second sign is needed if a later line has
    // overwritten the foreign value. It is ignored after an earlier problem, so that an unclosed quote is reported only
    // once.
    const isMissingFromWholeFile = problems.length === 0 && !Object.hasOwn(wholeFileVariables, name);
    const isInsideQuotes = isPartOfMultilineValue(lineText, foreignValues) || isMissingFromWholeFile;
    const problem = isInsideQuotes
      ? 'is inside quotes that an earlier line opens; close the quotes on that line'
      : (findValueProblem(rawValue) ?? findTruncatedPathProblem(name, rawValue));

    if (problem !== null) {
      problems.push({ line, name, text: problem });
    } else if (!PORTABLE_VALUE_PATTERN.test(rawValue) || findQuotedPath(name, rawValue)?.includes('\\')) {
      const text =
        'has a #, $, backslash or backtick that docker compose reads differently; use single quotes';
      if (rules.isSecret(name)) problems.push({ line, name, text });
      else warnings.push({ line, name, text });
    }

    if (lineNumbers.has(name))
      warnings.push({
        line,
        name,
        text:
          `was already set in line ${lineNumbers.get(name)}; the value in ` +
          'this line is used. Remove one of the two lines',
      });
  };

  for (const [index, lineText] of fileText.split(/\r\n|\n|\r/).entries()) {
    if (BLANK_OR_COMMENT_PATTERN.test(lineText)) continue;
    const line = index + 1;

    // The name is empty if the line is not an assignment.
    const [, name = '', rawValue = ''] = ASSIGNMENT_PATTERN.exec(lineText) ?? [];
    if (!isNodeSetting(name)) {
      checkForeignLine(line, lineText, name);
      continue;
    }

    checkSettingLine(line, lineText, name, rawValue);
    lineNumbers.set(name, line);
    variables[name] = findQuotedPath(name, rawValue) ?? dotenv.parse(lineText)[name] ?? '';
  }
  return { variables, lineNumbers, problems, warnings };
}

/**
 * Returns whether the line is a second or later line of one of these values. Only the text before the line's first
 * quote is compared, because that quote may end the value.
 */
function isPartOfMultilineValue(lineText: string, values: readonly string[]): boolean {
  const [textBeforeQuote] = lineText.split(/['"`]/, 1);
  return values.some((value) => value.includes(`\n${textBeforeQuote}`));
}

/**
 * Checks whether a line that does not set one of the node's settings was meant to do so. The line may hold a secret, so
 * the result contains only known names.
 *
 * @returns The problem, or null if the line has nothing to do with the node.
 */
function findMalformedSetting(
  lineText: string,
  knownNames: ReadonlySet<string>,
): Omit<EnvFileFinding, 'line'> | null {
  const [, assignedName, rawValue = ''] = ASSIGNMENT_PATTERN.exec(lineText) ?? [];
  const isAssignment = assignedName !== undefined;

  // Look for a name in the wrong spelling, or for a name in a line that lacks its `=`.
  const words = isAssignment ? [assignedName] : lineText.split(/[^\w.-]+/, MAX_WORDS_SEARCHED);
  const name = words.map(normalizeSettingName).find((word) => knownNames.has(word)) ?? null;
  const hasSettingPrefix = isAssignment ? /^aethel_/i.test(assignedName) : /aethel_/i.test(lineText);
  if (name !== null || hasSettingPrefix)
    return { name, text: 'looks like a setting but is not one: write NAME=value, with the name in capitals' };

  // Look for a setting that follows a foreign value on the same line, outside quotes and before any comment.
  const unquotedText = rawValue.replace(QUOTED_VALUE_PATTERN, '');
  const joinedName = /^[^#]*?(AETHEL_\w+)=/.exec(unquotedText)?.[1];
  if (joinedName !== undefined && knownNames.has(joinedName))
    return { name: null, text: describeJoinedSetting(joinedName) };

  return null;
}

/** Returns what is wrong with the text after `=`, or null if nothing is wrong. */
function findValueProblem(rawValue: string): string | null {
  if (INVISIBLE_CHARACTER_PATTERN.test(rawValue)) return 'has an invisible character; type the line again';

  const startsWithQuote = /^\s*['"`]/.test(rawValue);
  if (!startsWithQuote) return null;

  const textAfterQuotes = rawValue.replace(QUOTED_VALUE_PATTERN, '');
  const isProperlyQuoted =
    QUOTED_VALUE_PATTERN.test(rawValue) && BLANK_OR_COMMENT_PATTERN.test(textAfterQuotes);
  return isProperlyQuoted
    ? null
    : 'has quotes that do not close at the end of its value; quote the whole value, on one line';
}

/** Returns whether the value of this setting is the path of a file or a directory. */
export function isPathSetting(name: string): boolean {
  return /^AETHEL_\w+_(FILE|DIR|SLOTS)$/.test(name);
}

/** Returns a path in double quotes as it was typed. dotenv would turn the `\n` of `"C:\node"` into a line break. */
function findQuotedPath(name: string, rawValue: string): string | undefined {
  return isPathSetting(name) ? /^\s*"([^"]*)"\s*(?:#.*)?$/.exec(rawValue)?.[1] : undefined;
}

/** Finds a `#` inside a path without quotes. dotenv would end the path there, so the node would use another file. */
function findTruncatedPathProblem(name: string, rawValue: string): string | null {
  const isTruncated = isPathSetting(name) && /^\s*[^\s'"`#][^#]*(?<!\s)#/.test(rawValue);
  return isTruncated ? 'has a #, which would begin a comment inside the path; use single quotes' : null;
}

/** Returns the message for a value that contains the setting `name`, as happens when a line break is missing. */
export function describeJoinedSetting(name: string): string {
  return `has ${name}= inside its value; write each setting on a line of its own`;
}

/** Converts a name to the spelling of the node's settings: upper case, with underscores for dashes and dots. */
export function normalizeSettingName(name: string): string {
  return name.toUpperCase().replace(/[-.]/g, '_');
}

/** Returns the problem if the file is too large or is not UTF-8, and null if the file can be parsed. */
function findSizeOrEncodingProblem(bytes: Uint8Array): EnvFileFinding | null {
  const createFinding = (line: number, text: string): EnvFileFinding => ({ line, name: null, text });
  if (bytes.length > MAX_FILE_BYTES)
    return createFinding(
      1,
      `the file is larger than ${MAX_FILE_BYTES} bytes; check that it is the right settings file`,
    );
  if (isUtf16(bytes)) return createFinding(1, 'the file is UTF-16; save it as UTF-8');
  if (isUtf8(bytes)) return null;

  // The decoder replaces invalid bytes with U+FFFD, which shows the first line that has any.
  const lineTexts = new TextDecoder().decode(bytes).split('\n');
  const invalidLineIndex = lineTexts.findIndex((lineText) => lineText.includes('\ufffd'));
  return createFinding(invalidLineIndex + 1, 'is not UTF-8; save the file as UTF-8');
}

/**
 * Returns whether a file looks like UTF-16. Latin text in UTF-16 has a zero byte in every pair of bytes. If the file
 * begins with a byte order mark, it is enough if half of the pairs have one.
 */
export function isUtf16(bytes: Uint8Array): boolean {
  const pairCount = Math.min(UTF16_SAMPLE_PAIRS, Math.floor(bytes.length / 2));
  if (pairCount < 2) return false;

  // The zero is the first byte of a pair in big-endian order, and the second byte in little-endian order.
  let firstByteZeros = 0;
  let secondByteZeros = 0;
  for (let pair = 0; pair < pairCount; pair += 1) {
    if (bytes[2 * pair] === 0) firstByteZeros += 1;
    if (bytes[2 * pair + 1] === 0) secondByteZeros += 1;
  }

  const hasByteOrderMark =
    (bytes[0] === 0xff && bytes[1] === 0xfe) || (bytes[0] === 0xfe && bytes[1] === 0xff);
  const requiredZeros = hasByteOrderMark ? pairCount / 2 : pairCount;
  return Math.max(firstByteZeros, secondByteZeros) >= requiredZeros;
}
