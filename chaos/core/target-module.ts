/** A target that is written in code: a JavaScript or TypeScript module whose default export is a `Target`. */
import { z } from 'zod';
import type { Target } from './target.ts';
import { BadFileError, importModule, Name } from './util/files.ts';

const Method = z.custom((value) => typeof value === 'function', 'must be a function');
const List = z.array(z.unknown());
const Module = z.object({
  default: z.object({
    name: Name,
    properties: List,
    gate: List,
    workloads: List,
    createLayout: Method,
    parse: Method,
    open: Method,
    describeEnvironment: Method,
  } satisfies Partial<Record<keyof Target, z.ZodType>>),
});

export function isTargetModule(file: string): boolean {
  return /\.[cm]?[jt]s$/.test(file);
}

/** Runs the module's code. @throws BadFileError */
export async function importTarget(file: string): Promise<Target> {
  const loaded = await importModule(file);
  const [issue] = Module.safeParse(loaded).error?.issues ?? [];
  if (issue === undefined) return (loaded as { readonly default: Target }).default;
  throw new BadFileError(`${file} exports no target: ${issue.path.join('.')}: ${issue.message}`);
}
