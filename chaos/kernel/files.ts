/** Reads files that people write, in YAML or JSON. Every problem is reported at once, each with its line. */
import { readFileSync, statSync } from 'node:fs';
import { LineCounter, parseDocument } from 'yaml';
import type { Document } from 'yaml';
import { z } from 'zod';

/** A guess: far more than anybody writes by hand. */
const FILE_BYTES_MAX = 1_048_576;

/** The message has one line for each problem: `FILE:LINE: what is wrong`. */
export class BadFileError extends Error {
  readonly code = 'bad_file';
}

/** @throws BadFileError */
export function readFile<T>(file: string, schema: z.ZodType<T>): T {
  return parseText(readText(file), schema, file);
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
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  return refuse(
    parsed.error.issues.map((issue) => {
      const place =
        issue.code === 'unrecognized_keys' ? [...issue.path, ...issue.keys.slice(0, 1)] : issue.path;
      const name = issue.path.length === 0 ? '' : `${issue.path.map(String).join('.')}: `;
      return [offsetOf(document, place), `${name}${issue.message}`];
    }),
  );
}

/** The offset of a value in the file. For a missing value, the offset of the nearest parent that exists. */
function offsetOf(document: Document, place: readonly PropertyKey[]): number {
  for (let length = place.length; length > 0; length -= 1) {
    const found = document.getIn(place.slice(0, length), true) as {
      readonly range?: readonly number[];
    } | null;
    if (found?.range?.[0] !== undefined) return found.range[0];
  }
  return 0;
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

/** The name of a target, an experiment, a port or a variable. It is safe to use in file and image names. */
export const Name = z.string().regex(/^[a-z0-9][a-z0-9-]{0,39}$/, 'must be 1 to 40 of a-z, 0-9 and -');
