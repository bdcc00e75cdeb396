/** What a target file, its scenarios and its gate may claim. */
import { z } from 'zod';
import { adapterCheckersOf, OF_DATA } from '../workloads/adapter/index.ts';
import { Duration, Name } from '../core/util/files.ts';
import { exceptSchema } from '../core/scenario/file.ts';

const Budget = z.union([z.literal(false), Duration]).optional();

/** `false` withdraws a claim. `except` does the same with a reason. */
export const CLAIMS = {
  ...Object.fromEntries(OF_DATA.map(({ name }) => [name, z.boolean().optional()])),
  availability: Budget.describe(
    'longest time without an acknowledged write, or an answer to the steady probe',
  ),
  recovery: Budget.describe('longest time from the end of a fault until all nodes are ready and serve'),
} as Readonly<Record<string, z.ZodType<boolean | number | undefined>>>;

export const Claims = z.strictObject(CLAIMS).default({});
export const Except = exceptSchema({
  workloads: [{ name: '', claims: CLAIMS, checkers: adapterCheckersOf, open: () => null }],
});

const VariableValue = z.union([z.string().max(2_000), z.number(), z.boolean()]).transform(String);
export const VariableValues = z.record(Name, VariableValue).default({});
