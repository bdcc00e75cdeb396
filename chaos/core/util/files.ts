/**
 * Reads and validates the YAML and JSON files that users write, such as target files and scenario files. All problems
 * of a file are reported together, each with its line number. This file also defines the schemas of values that are
 * common in those files, such as durations and names.
 */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isAlias, isMap, isNode, isSeq, LineCounter, parseDocument } from 'yaml';
import type { Document, YAMLSeq } from 'yaml';
import { z } from 'zod';
import { MAX_DURATION_MS, parseDurationMs } from './duration.ts';
import { getErrorMessage } from './error-message.ts';
import { findTextProblems } from './settings-text.ts';
import type { TextProblem } from './settings-text.ts';

/** This limit is a guess. It is far more than anybody writes by hand. */
const MAX_FILE_BYTES = 1_048_576;
/** Limits how many YAML merge keys (`<<`) are followed in a row, because a mapping may merge itself. */
const MAX_MERGE_DEPTH = 5;
/** Matches the merge key `<<`, which the YAML parser represents either as a string or as a symbol. */
const MERGE_KEY_PATTERN = /^(Symbol\()?<</;

/** The result of following a path of keys into a YAML document. */
interface PathMatch {
  /** How many keys of the path exist in the document. */
  readonly depth: number;
  /** The position of the last existing key, in characters from the start of the file. */
  readonly offset: number;
}

/** An entry of a YAML mapping or list. */
interface YamlEntry {
  /** The node at which the entry begins: the key in a mapping, or the item itself in a list. */
  readonly startNode: unknown;
  readonly valueNode: unknown;
}

/** A user's file is unreadable or invalid. The message has one line for each problem: `FILE:LINE: what is wrong`. */
export class BadFileError extends Error {
  readonly code = 'bad_file';
}

/** @throws BadFileError if the file cannot be read or is too large */
export function readText(file: string): string {
  try {
    if (statSync(file).size > MAX_FILE_BYTES) throw new Error(`larger than ${MAX_FILE_BYTES} bytes`);
    return readFileSync(file, 'utf8');
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    throw new BadFileError(`${file}: cannot be read (${code ?? message})`, { cause });
  }
}

/**
 * Imports a user's module, which runs the module's code, and returns its exports.
 *
 * @param query is appended to the module's URL, under which Node.js caches an ES module
 * @throws BadFileError if the module does not exist or fails to load
 */
export async function importModule(file: string, query = ''): Promise<unknown> {
  if (!existsSync(file)) throw new BadFileError(`${file}: there is no such module`);
  return import(pathToFileURL(file).href + query).catch((cause: unknown) => {
    throw new BadFileError(`${file}: ${getErrorMessage(cause)}`, { cause });
  });
}

/**
 * Parses YAML or JSON, and validates the result against the schema.
 *
 * @param file the name of the file for error messages
 * @throws BadFileError if the text is malformed or does not match the schema
 */
export function parseText<T>(text: string, schema: z.ZodType<T>, file: string): T {
  return parseYaml(text, schema, file, () => []);
}

/** Like `parseText`, but for a file that a person has written. It also refuses the usual slips in typing and saving. */
export function parseSettings<T>(text: string, schema: z.ZodType<T>, file: string): T {
  // YAML allows CR alone as a line break, but the parser does not know that.
  return parseYaml(text.replaceAll(/\r(?!\n)/g, '\n'), schema, file, findTextProblems);
}

function parseYaml<T>(
  text: string,
  schema: z.ZodType<T>,
  file: string,
  findSlips: typeof findTextProblems,
): T {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, merge: true, prettyErrors: false });
  const createError = (problems: readonly TextProblem[]): BadFileError => {
    const lines = problems.map(
      ({ offset, message }) => `${file}:${lineCounter.linePos(offset).line}: ${message}`,
    );
    return new BadFileError(lines.join('\n'));
  };

  // These problems come first, because they explain the others.
  const textProblems = findSlips(text, document);
  if (textProblems.length > 0) throw createError(textProblems);

  const syntaxProblems = document.errors.map((error) => ({ offset: error.pos[0], message: error.message }));
  if (syntaxProblems.length > 0) throw createError(syntaxProblems);

  let value: unknown;
  try {
    value = document.toJS();
  } catch (error) {
    // The conversion fails if a YAML alias has no anchor, or if aliases expand without end.
    throw createError([{ offset: 0, message: (error as Error).message }]);
  }

  const result = schema.safeParse(value, { error: describeKeyProblem });
  if (result.success) return result.data;

  // A misspelt key is reported both as an unknown key and as a missing key. The unknown key is the more useful
  // message, so it comes first.
  const getRank = ({ code }: z.core.$ZodIssue): number => (code === 'unrecognized_keys' ? 0 : 1);
  const issues = result.error.issues.toSorted((a, b) => getRank(a) - getRank(b));
  throw createError(issues.map((issue) => toFileProblem(issue, document)));
}

/**
 * Validates a value that does not come from a file, with the same messages as `parseText`.
 *
 * @param origin names the source of the value in error messages
 * @throws BadFileError if the value does not match the schema
 */
export function parseValue<T>(value: unknown, schema: z.ZodType<T>, origin: string): T {
  const result = schema.safeParse(value, { error: describeKeyProblem });
  if (result.success) return result.data;

  const lines = result.error.issues.map((issue) => `${origin}: ${describeIssue(issue)}`);
  throw new BadFileError(lines.join('\n'));
}

function toFileProblem(issue: z.core.$ZodIssue, document: Document): TextProblem {
  // An issue about unknown keys has the path of the whole mapping. The first unknown key is a more precise location.
  const keyPath =
    issue.code === 'unrecognized_keys' ? [...issue.path, ...issue.keys.slice(0, 1)] : issue.path;
  return { offset: followPath(document, keyPath).offset, message: describeIssue(issue) };
}

function describeIssue({ path, message }: z.core.$ZodIssue): string {
  return path.length === 0 ? message : `${path.map(String).join('.')}: ${message}`;
}

/**
 * Serves as zod's `error` option. It describes a missing key, and for an unknown key it lists the valid keys. For any
 * other issue, it returns undefined, so that zod uses its default message.
 */
export function describeKeyProblem(issue: z.core.$ZodRawIssue): string | undefined {
  const isMissing = issue.code === 'invalid_type' && issue.input === undefined;
  if (isMissing) return describeMissingKey(issue.expected, issue.inst);

  // `issue.inst` is the schema that has reported the issue.
  if (issue.code !== 'unrecognized_keys' || !(issue.inst instanceof z.ZodObject)) return undefined;

  const unknownKeys = issue.keys.map((key) => JSON.stringify(key)).join(', ');
  const validKeys = Object.keys(issue.inst.shape).join(', ');
  return `Unrecognized ${issue.keys.length === 1 ? 'key' : 'keys'}: ${unknownKeys}. The valid keys are ${validKeys}`;
}

/** Describes a missing key with the type of its value, and with the range and the meaning if its schema has them. */
function describeMissingKey(expectedType: string, schema: unknown): string {
  let advice = `Add it with a value of the type ${expectedType}`;

  if (schema instanceof z.ZodNumber) {
    const { minValue, maxValue } = schema;
    const hasUpperLimit = maxValue !== null && maxValue < Number.MAX_SAFE_INTEGER;
    if (Number.isFinite(minValue) && hasUpperLimit) advice += `, from ${minValue} to ${maxValue}`;
  }
  if (schema instanceof z.ZodType && schema.description !== undefined)
    advice += `. Meaning: ${schema.description}`;
  return `this key is required, but missing. ${advice}`;
}

/**
 * Finds where a setting is defined, for an error message.
 *
 * @param files the files to search. A later file overrides an earlier one.
 * @param keyPath the keys that lead to the setting
 * @returns `FILE:LINE` of the setting, or else of its nearest parent, or else just the name of the first file
 */
export function findSettingLocation(files: readonly string[], keyPath: readonly PropertyKey[]): string {
  let bestLocation = files[0] ?? '';
  // The file that contains the longest part of the path wins, and the later file wins a tie. A file counts only if it
  // contains at least the first key of the path.
  let requiredDepth = 1;

  for (const file of files.filter((candidate) => existsSync(candidate))) {
    const lineCounter = new LineCounter();
    const document = parseDocument(readText(file), { lineCounter });
    const { depth, offset } = followPath(document, keyPath);
    if (depth >= requiredDepth) {
      bestLocation = `${file}:${lineCounter.linePos(offset).line}`;
      requiredDepth = depth;
    }
  }
  return bestLocation;
}

/** Follows a path of keys into the document as far as the keys exist. */
function followPath(document: Document, keyPath: readonly PropertyKey[]): PathMatch {
  let match: PathMatch = { depth: 0, offset: 0 };
  let currentNode: unknown = document.contents;
  for (const key of keyPath) {
    const entry = findEntry(document, currentNode, key);
    if (entry === undefined || !isNode(entry.startNode)) break;

    match = { depth: match.depth + 1, offset: entry.startNode.range?.[0] ?? 0 };
    currentNode = entry.valueNode;
  }
  return match;
}

/** Looks up a key in a YAML mapping or list. The search follows aliases and merge keys. */
function findEntry(
  document: Document,
  nodeOrAlias: unknown,
  key: PropertyKey,
  mergeDepth = 0,
): YamlEntry | undefined {
  const node = isAlias(nodeOrAlias) ? nodeOrAlias.resolve(document) : nodeOrAlias;
  if (isSeq(node)) return findListEntry(node, key);
  if (!isMap(node) || mergeDepth > MAX_MERGE_DEPTH) return undefined;

  const directPair = node.items.find((pair) => String(pair.key) === String(key));
  if (directPair !== undefined) return { startNode: directPair.key, valueNode: directPair.value };

  // The value of a merge key is either one mapping or a list of mappings.
  const mergeValue = node.items.find((pair) => MERGE_KEY_PATTERN.test(String(pair.key)))?.value;
  const mergedMappings = isSeq(mergeValue) ? mergeValue.items : [mergeValue];
  const mergedEntries = mergedMappings.map((mapping) => findEntry(document, mapping, key, mergeDepth + 1));
  return mergedEntries.find((entry) => entry !== undefined);
}

/** A numeric key is an index into the list. Any other key selects the first item whose text contains that key. */
function findListEntry(list: YAMLSeq, key: PropertyKey): YamlEntry | undefined {
  const containsKey = (candidate: unknown): boolean => String(candidate).includes(String(key));
  const item = typeof key === 'number' ? list.items[key] : list.items.find(containsKey);
  return item === undefined ? undefined : { startNode: item, valueNode: item };
}

/**
 * Accepts a duration of at most two hours, such as `250ms`, `1.5s`, `2m` or a number of ms, and converts it to ms.
 */
export const Duration = z
  .union([z.number(), z.string()], 'must be a time like 250ms, 5s or 2m')
  .transform((duration) =>
    typeof duration === 'number' ? duration : parseDurationMs(duration, ['ms', 's', 'm']),
  )
  .refine((ms) => ms >= 0 && ms <= MAX_DURATION_MS, 'must be a time like 250ms, 5s or 2m, at most 120m');

/** The value of a claim that has a time limit, such as `recovery: 8s`. The value `false` withdraws the claim. */
export const Budget = z.union([z.literal(false), Duration]).optional();

/** Parses a text like `5%` into a fraction like 0.05. */
export const Percentage = z
  .string()
  .regex(/^(100|\d\d?(\.\d+)?)%$/, 'must be a percentage, like 5%')
  .transform((text) => Number.parseFloat(text) / 100);

/** The name of a target, a scenario, a port or a variable. Such a name is safe to use in file and image names. */
export const Name = z
  .string()
  .regex(/^[a-z0-9][a-z0-9-]{0,39}$/, 'must be 1 to 40 characters from a-z, 0-9 and -');

/** Returns the path from `directory` to `file` with forward slashes, so that a path from Windows works everywhere. */
export function toPortablePath(directory: string, file: string): string {
  return relative(directory, file).replaceAll(sep, '/');
}
