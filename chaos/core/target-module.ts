/**
 * Loads a target (a system under test) that is written in code instead of YAML. Such a target is a JavaScript or
 * TypeScript module whose default export is a `Target`. The command line accepts it wherever it accepts a target file.
 */
import { z } from 'zod';
import type { Target } from './target.ts';
import { BadFileError, importModule, Name } from './util/files.ts';

const FunctionSchema = z.custom((value) => typeof value === 'function', 'must be a function');
const ListSchema = z.array(z.unknown());

/** A shallow check of the module's exports, which catches a module that is not a target at all. */
const TargetModuleSchema = z.object({
  default: z.object({
    name: Name,
    properties: ListSchema,
    gate: ListSchema,
    workloads: ListSchema,
    createLayout: FunctionSchema,
    parse: FunctionSchema,
    open: FunctionSchema,
    describeEnvironment: FunctionSchema,
  } satisfies Partial<Record<keyof Target, z.ZodType>>),
});

/** Checks whether the file has the extension of a JavaScript or TypeScript module. */
export function isTargetModule(file: string): boolean {
  return /\.[cm]?[jt]s$/.test(file);
}

/**
 * Imports the module, which runs its code, and returns its default export.
 *
 * @throws BadFileError if the module cannot be loaded or does not export a target.
 */
export async function importTarget(file: string): Promise<Target> {
  const moduleExports = await importModule(file);

  const validation = TargetModuleSchema.safeParse(moduleExports);
  const firstIssue = validation.error?.issues[0];
  if (firstIssue !== undefined) {
    throw new BadFileError(
      `${file} does not export a valid target: ${firstIssue.path.join('.')}: ${firstIssue.message}`,
    );
  }

  // The original export is returned, because the parsed copy lacks the members that the schema does not list.
  return (moduleExports as { readonly default: Target }).default;
}
