/** Reads files that people write, in YAML or JSON. Every problem is reported at once, each with its line. */
import { existsSync, readFileSync, statSync } from 'node:fs';
import { relative, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isAlias, isMap, isNode, isSeq, LineCounter, parseDocument } from 'yaml';
import type { Document } from 'yaml';
import { z } from 'zod';
import { errorMessage } from './error-message.ts';

/** A guess: far more than anybody writes by hand. */
const FILE_BYTES_MAX = 1_048_576;
/** A mapping may merge itself. */
const MERGES_MAX = 5;

/** The message has one line for each problem: `FILE:LINE: what is wrong`. */
export class BadFileError extends Error {
  readonly code = 'bad_file';
}

/** @throws BadFileError */
export function readText(file: string): string {
  try {
    if (statSync(file).size > FILE_BYTES_MAX) throw new Error(`larger than ${FILE_BYTES_MAX} bytes`);
    return readFileSync(file, 'utf8');
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    throw new BadFileError(`${file}: cannot be read (${code ?? message})`, { cause });
  }
}

/** Runs the module's code. @returns its exports. @throws BadFileError */
export async function importModule(file: string): Promise<unknown> {
  if (!existsSync(file)) throw new BadFileError(`${file}: there is no such module`);
  return import(pathToFileURL(file).href).catch((cause: unknown) => {
    throw new BadFileError(`${file}: ${errorMessage(cause)}`, { cause });
  });
}

/** @param file its name in messages. @throws BadFileError */
export function parseText<T>(text: string, schema: z.ZodType<T>, file: string): T {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, merge: true, prettyErrors: false });
  const refuse = (problems: readonly (readonly [offset: number, what: string])[]): never => {
    const lines = problems.map(([offset, what]) => `${file}:${lineCounter.linePos(offset).line}: ${what}`);
    throw new BadFileError(lines.join('\n'));
  };
  if (document.errors.length > 0) refuse(document.errors.map(({ pos, message }) => [pos[0], message]));
  let value: unknown;
  try {
    value = document.toJS();
  } catch (error) {
    // An alias without an anchor, or aliases that expand without end.
    refuse([[0, (error as Error).message]]);
  }
  const parsed = schema.safeParse(value, { error: describeUnknownKeys });
  if (parsed.success) return parsed.data;

  // A misspelt key also causes a missing one. The misspelling is the useful message, so it comes first.
  const rank = ({ code }: z.core.$ZodIssue): number => (code === 'unrecognized_keys' ? 0 : 1);
  const issues = parsed.error.issues.toSorted((a, b) => rank(a) - rank(b));
  return refuse(
    issues.map((issue) => {
      const place =
        issue.code === 'unrecognized_keys' ? [...issue.path, ...issue.keys.slice(0, 1)] : issue.path;
      return [locate(document, place).offset, describeIssue(issue)];
    }),
  );
}

/** As `parseText`, for a value that no file has. @param origin names the value in messages. @throws BadFileError */
export function parseValue<T>(value: unknown, schema: z.ZodType<T>, origin: string): T {
  const parsed = schema.safeParse(value, { error: describeUnknownKeys });
  if (parsed.success) return parsed.data;
  throw new BadFileError(parsed.error.issues.map((issue) => `${origin}: ${describeIssue(issue)}`).join('\n'));
}

function describeIssue({ path, message }: z.core.$ZodIssue): string {
  return path.length === 0 ? message : `${path.map(String).join('.')}: ${message}`;
}

/** Words the problem of an unknown key, so that it lists the valid keys. Other problems keep their message. */
export function describeUnknownKeys(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code !== 'unrecognized_keys' || !(issue.inst instanceof z.ZodObject)) return undefined;

  const unknownKeys = issue.keys.map((key) => JSON.stringify(key)).join(', ');
  const validKeys = Object.keys(issue.inst.shape).join(', ');
  return `Unrecognized ${issue.keys.length === 1 ? 'key' : 'keys'}: ${unknownKeys}. The valid keys are ${validKeys}`;
}

/** @param files later ones override earlier ones. @returns `FILE:LINE` of a setting, or of its nearest parent */
export function placeOf(files: readonly string[], place: readonly PropertyKey[]): string {
  let best = { depth: 1, text: files[0] ?? '' };
  for (const file of files.filter((one) => existsSync(one))) {
    const lineCounter = new LineCounter();
    const { depth, offset } = locate(parseDocument(readText(file), { lineCounter }), place);
    if (depth >= best.depth) best = { depth, text: `${file}:${lineCounter.linePos(offset).line}` };
  }
  return best.text;
}

/**
 * Follows a path as far as it exists, also through aliases and merges. In a list, a text means the first item that
 * contains it.
 */
function locate(document: Document, place: readonly PropertyKey[]): { depth: number; offset: number } {
  const inside = (
    given: unknown,
    step: PropertyKey,
    hops = 0,
  ): readonly [start: unknown, value: unknown] | undefined => {
    const node = isAlias(given) ? given.resolve(document) : given;
    if (isSeq(node)) {
      const item =
        typeof step === 'number'
          ? node.items[step]
          : node.items.find((one) => String(one).includes(String(step)));
      return item === undefined ? undefined : [item, item];
    }
    if (!isMap(node) || hops > MERGES_MAX) return undefined;
    const own = node.items.find(({ key }) => String(key) === String(step));
    if (own !== undefined) return [own.key, own.value];
    const merged = node.items.find(({ key }) => /^(Symbol\()?<</.test(String(key)))?.value;
    return (isSeq(merged) ? merged.items : [merged]).map((one) => inside(one, step, hops + 1)).find(Boolean);
  };
  let [found, value]: [{ depth: number; offset: number }, unknown] = [
    { depth: 0, offset: 0 },
    document.contents,
  ];
  for (const step of place) {
    const [start, next] = inside(value, step) ?? [];
    if (!isNode(start)) break;
    [found, value] = [{ depth: found.depth + 1, offset: start.range?.[0] ?? 0 }, next];
  }
  return found;
}

const UNIT_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000 };
const DURATION_MAX_MS = 600_000;

/** `250ms`, `1.5s`, `2m`, or a number of ms; at most ten minutes. Becomes ms. */
export const Duration = z
  .union([z.number(), z.string()], 'must be a time like 250ms, 5s or 2m')
  .transform((given) => {
    if (typeof given === 'number') return given;
    const [, amount = 'NaN', unit = ''] = /^(\d{1,7}(?:\.\d{1,3})?)(ms|s|m)$/.exec(given) ?? [];
    return Number(amount) * (UNIT_MS[unit] ?? 0);
  })
  .refine((ms) => ms >= 0 && ms <= DURATION_MAX_MS, 'must be a time like 250ms, 5s or 2m, at most 10m');

/** The value of a claim with a time limit. `false` withdraws the claim. */
export const Budget = z.union([z.literal(false), Duration]).optional();

/** The name of a target, a scenario, a port or a variable. It is safe to use in file and image names. */
export const Name = z.string().regex(/^[a-z0-9][a-z0-9-]{0,39}$/, 'must be 1 to 40 of a-z, 0-9 and -');

/** Returns the path from `directory` to `file` with slashes, so that a file written on Windows also works elsewhere. */
export function toPortablePath(directory: string, file: string): string {
  return relative(directory, file).replaceAll(sep, '/');
}
