/**
 * Validates the workloads, checks and faults that a user has defined (see ./types.ts), before a run starts.
 *
 * The user's functions may be in another process, so this file sees only an *outline*. That is a copy of the
 * definitions in which each function is replaced by the text `function`.
 */
import { z } from 'zod';
import { listCheckers } from '../../core/run/history-evaluator.ts';
import { collectClaimSchemas } from '../../core/scenario/file.ts';
import { STEP_TIMING_FIELDS } from '../../core/scenario/file-step.ts';
import type { TargetSchema } from '../../core/scenario/target-schema.ts';
import { collectVerbs } from '../../core/scenario/verbs.ts';
import { BadFileError, Duration, Name } from '../../core/util/files.ts';
import type { CustomWorkload } from './clients.ts';
import { EXTENSION_KINDS } from './host.ts';
import type { UserFunctions } from './module.ts';

/** The settings of a user's workloads, and the names of the user's checks and faults. */
export interface Definitions {
  readonly workloads: readonly CustomWorkload[];
  readonly checks: readonly string[];
  readonly faults: readonly string[];
}

/** A fault's name becomes a key of a scenario's step, so it must differ from the other keys that a step can have. */
const RESERVED_STEP_KEYS = [...Object.keys(STEP_TIMING_FIELDS), 'kind', 'nodes', 'ports'];
const MAX_CLIENTS = 1_000;
const DEFAULT_CALL_INTERVAL_MS = 100;

const FunctionPlaceholder = z.literal('function', 'must be a function');
/** The name `submit` is reserved for the workload's function `submit`, which is described below. */
const CallName = z
  .string()
  .regex(/^(?!submit$)[\w-]{1,40}$/, 'must be 1 to 40 letters, digits, _ or -, and must not be "submit"');
/** The name `adapter` belongs to the lab's built-in workload. */
const WorkloadName = Name.regex(/^(?!adapter$)/, 'the name "adapter" is reserved. Choose another name');

/**
 * A workload has named `calls`, or the pair `submit` and `list`, or both. `submit` sends an item such as an order to
 * the system, and `list` returns all items, so that the lab can detect lost items.
 */
const WorkloadOutline = z
  .strictObject({
    clients: z.int().min(1).max(MAX_CLIENTS).optional(),
    every: Duration.default(DEFAULT_CALL_INTERVAL_MS),
    calls: z.record(CallName, FunctionPlaceholder).default({}),
    submit: FunctionPlaceholder.optional(),
    list: FunctionPlaceholder.optional(),
  })
  // Each of the two fields is either the placeholder or undefined, so they are equal if both or neither are set.
  .refine(({ submit, list }) => submit === list, 'needs both submit and list, or neither')
  .refine(
    ({ submit, calls }) => submit !== undefined || Object.keys(calls).length > 0,
    'needs calls, or submit and list',
  );
const FaultOutline = z.object({
  inject: FunctionPlaceholder,
  heal: FunctionPlaceholder,
  isActive: FunctionPlaceholder,
});
const OutlineSchema = z.strictObject({
  workloads: z.record(WorkloadName, WorkloadOutline),
  checks: z.record(Name, FunctionPlaceholder),
  faults: z.record(Name, FaultOutline),
  setup: FunctionPlaceholder.optional(),
});

/**
 * Validates and merges the definitions from several sources, such as a test and a module.
 *
 * @param target The system under test. The user's checks and faults must not reuse the names of its claims and faults.
 * @throws BadFileError if a definition is invalid, or if a name is used twice.
 */
export function parseDefinitions(sources: readonly UserFunctions[], target: TargetSchema): Definitions {
  const outlines = sources.map(parseOutline);
  // The kinds of extension are `workloads`, `checks` and `faults`.
  const listNames = (kind: (typeof EXTENSION_KINDS)[number]): readonly string[] =>
    outlines.flatMap((outline) => Object.keys(outline[kind]));

  const duplicateNames = EXTENSION_KINDS.flatMap((kind) => listDuplicates(listNames(kind)));
  if (duplicateNames.length > 0)
    throw new BadFileError(
      `${duplicateNames.join(', ')} is defined twice. Give each workload, check and fault its own name`,
    );

  const setupSources = sources
    .filter(({ outline }) => outline.setup !== undefined)
    .map(({ source }) => source);
  if (setupSources.length > 1)
    throw new BadFileError(
      `setup is defined twice, in ${setupSources.join(' and in ')}. Keep only one of them`,
    );

  const checks = listNames('checks');
  const faults = listNames('faults');
  requireUnusedNames(checks, faults, target);

  const workloadEntries = outlines.flatMap((outline) => Object.entries(outline.workloads));
  const workloads = workloadEntries.map(([name, outline]) => toCustomWorkload(name, outline));
  return { workloads, checks, faults };
}

function parseOutline({ source, outline }: UserFunctions): z.output<typeof OutlineSchema> {
  const { data, error } = OutlineSchema.safeParse(outline);
  if (error === undefined) return data;

  const problems = error.issues.map((issue) => {
    // For an invalid name, zod puts the specific message into a nested issue.
    const nestedIssue = issue.code === 'invalid_key' ? issue.issues[0] : undefined;
    const message = nestedIssue?.message ?? issue.message;
    return `${source}: ${issue.path.join('.')}: ${message}`;
  });
  throw new BadFileError(problems.join('\n'));
}

function listDuplicates(names: readonly string[]): readonly string[] {
  return names.filter((name, index) => names.indexOf(name) < index);
}

/** Throws a BadFileError if the lab already uses the name of one of the user's checks or faults. */
function requireUnusedNames(
  checkNames: readonly string[],
  faultNames: readonly string[],
  target: TargetSchema,
): void {
  // A claim is a property that a scenario asks the lab to check. With no claims, this lists the permanent checkers.
  const permanentCheckers = listCheckers(target, { claims: {}, exceptions: {} });
  const usedCheckNames = [
    ...Object.keys(collectClaimSchemas(target)),
    ...permanentCheckers.map((checker) => checker.name),
  ];
  const usedFaultNames = [
    // Verbs are the keywords that name the action of a step in a scenario file.
    ...collectVerbs(target).keys(),
    ...target.faults.map((faultKind) => faultKind.name),
    ...RESERVED_STEP_KEYS,
  ];

  const conflictingNames = [
    ...checkNames.filter((name) => usedCheckNames.includes(name)),
    ...faultNames.filter((name) => usedFaultNames.includes(name)),
  ];
  if (conflictingNames.length > 0)
    throw new BadFileError(
      `the name ${conflictingNames.join(', ')} is reserved by the lab. Rename your check or fault`,
    );
}

function toCustomWorkload(name: string, outline: z.output<typeof WorkloadOutline>): CustomWorkload {
  const hasItems = outline.submit !== undefined;
  const callNames = Object.keys(outline.calls);
  if (hasItems) callNames.push('submit');

  return { name, clients: outline.clients, everyMs: outline.every, calls: callNames, hasItems };
}
