/**
 * A scenario as a file in YAML or JSON, for any target: its steps, and what must hold.
 *
 * @see docs/reference/scenarios.md
 */
import { z } from 'zod';
import type { RunClaims, Properties } from '../history/properties.ts';
import { Name, parseText, parseValue, readText } from '../util/files.ts';
import { roundsOf, STEPS_MAX } from '../nemesis/schedule.ts';
import type { Schedule } from '../nemesis/schedule.ts';
import { ScenarioUnsupportedError } from '../lab.ts';
import { fileStep, plannedOf, schemaOf } from './file-step.ts';
import type { FileStep } from './file-step.ts';
import type { Layout, Scenario } from './scenario.ts';
import type { TargetSchema } from './target-schema.ts';
import { defineScenario } from './scheduled.ts';
import type { ScenarioDefinition } from './scheduled.ts';
import type { TargetWorkload } from '../workload.ts';
import { verbsOf } from './verbs.ts';

/** `claims` and `except` as a file has them. */
export interface StatedClaims {
  readonly claims?: Readonly<Record<string, boolean | number | undefined>>;
  readonly except?: Readonly<Record<string, string | undefined>>;
}

/** What the file says, before it becomes a scenario. */
export interface ScenarioFile extends StatedClaims, Pick<ScenarioDefinition, 'name' | 'says' | 'steps'> {
  readonly settings: Schedule['settings'];
  readonly seed: number | undefined;
  /** The text of the file. Absent if the fields were given as a value. */
  readonly source?: string;
}

/** The text of a scenario file, or its fields as a value. Only a value may have an empty list of steps. */
export type ScenarioSource = string | Readonly<Record<string, unknown>>;

const NO_REASON = 'withdrawn with `false`, without a reason';

/** @param nodes the size of the cluster that the file must fit; null: the target's default. @throws BadFileError */
export function readScenarioFile(
  file: string,
  target: TargetSchema,
  nodes: number | null,
  source: ScenarioSource = readText(file),
): ScenarioFile {
  const layout = target.createLayout(nodes);
  const isText = typeof source === 'string';
  const fitting = z
    .array(fileStep(verbsOf(target), layout))
    .min(isText ? 1 : 0)
    .max(100)
    .superRefine((steps, context) => {
      const problem = context.issues.length === 0 ? findProblem(steps, target, layout) : null;
      if (problem === null) return;
      const first = steps.findIndex((_, i) => findProblem(steps.slice(0, i + 1), target, layout) === problem);
      context.addIssue({ code: 'custom', path: [first], message: problem });
    });
  const schema = fileSchema(target, fitting);
  const parsed = isText ? parseText(source, schema, file) : parseValue(source, schema, file);
  const { name, hypothesis, steps, claims, except, seed, ...settings } = parsed;
  const says = hypothesis ?? name;
  return {
    name,
    says,
    claims,
    except,
    seed,
    ...(isText && { source }),
    settings,
    steps: (context) => plannedOf(steps, context),
  };
}

/** @param properties default: those that the file states */
export function toScenario(file: ScenarioFile, properties = propertiesOf([file])): Scenario {
  return { ...defineScenario({ ...file, ...properties }), source: file.source, seed: file.seed };
}

/** Later statements override earlier ones. Withdrawing a claim is an exception, even if no reason is given. */
export function propertiesOf(statements: readonly StatedClaims[]): Properties {
  const claims = new Map<string, RunClaims[string]>();
  const exceptions = new Map<string, string>();
  for (const { claims: made = {}, except = {} } of statements) {
    for (const [name, claim] of Object.entries(made)) {
      if (claim === false && claims.delete(name)) exceptions.set(name, NO_REASON);
      if (claim === false || claim === undefined) continue;
      claims.set(name, claim);
      exceptions.delete(name);
    }
    for (const [name, reason] of Object.entries(except)) {
      if (reason === undefined) continue;
      claims.delete(name);
      exceptions.set(name, reason);
    }
  }
  return { claims: Object.fromEntries(claims), exceptions: Object.fromEntries(exceptions) };
}

/** What the workloads claim unless it is withdrawn. */
export function defaultsOf({ workloads }: Pick<TargetSchema, 'workloads'>): StatedClaims {
  return {
    claims: Object.fromEntries(workloads.flatMap(({ defaultClaims = {} }) => Object.entries(defaultClaims))),
  };
}

/** The fields of `claims`. */
export function claimsOf({
  workloads,
}: Pick<TargetSchema, 'workloads'>): NonNullable<TargetWorkload['claims']> {
  return Object.fromEntries(workloads.flatMap(({ claims = {} }) => Object.entries(claims)));
}

/** The schema of `except`: a reason for each checker that is switched off. */
export function exceptSchema(target: Pick<TargetSchema, 'workloads'>) {
  const always = target.workloads.flatMap((workload) => workload.createCheckers({}));
  const names = [...Object.keys(claimsOf(target)), ...always.map(({ name }) => name)];
  const reason = z.string('must be a reason').trim().min(1).max(1_000).optional();
  return z.strictObject(Object.fromEntries(names.map((name) => [name, reason]))).default({});
}

/** JSON Schema of a scenario file, for editors. */
export function jsonSchemaOf(target: TargetSchema): object {
  const step = z.union(Array.from(verbsOf(target), ([name, verb]) => schemaOf(name, verb)));
  return z.toJSONSchema(fileSchema(target, z.array(step)), { io: 'input' });
}

function fileSchema<Steps extends z.ZodType>(target: TargetSchema, steps: Steps) {
  return z.strictObject({
    ...(target.settings as Record<never, never>),
    name: Name,
    hypothesis: z.string().min(1).max(1_000).optional(),
    steps,
    claims: z.strictObject(claimsOf(target)).default({}),
    except: exceptSchema(target),
    seed: z.int().min(0).max(0xffff_ffff).optional().describe('--seed overrides it; default: a random one'),
  });
}

function findProblem(steps: readonly FileStep[], target: TargetSchema, layout: Layout): string | null {
  const draft = defineScenario({ name: '', says: '', steps: (context) => plannedOf(steps, context) });
  try {
    const schedule = draft.schedule({
      layout,
      seed: 0,
      rounds: 1,
      durationMs: null,
      findUnsupportedReason: () => null,
    });
    if (schedule.steps.length > STEPS_MAX)
      return `make more than ${STEPS_MAX} faults on ${layout.nodes.length} nodes`;
    return roundsOf(schedule).flatMap((round) => target.findProblem?.(round) ?? [])[0] ?? null;
  } catch (error) {
    // A larger cluster may fit.
    if (error instanceof ScenarioUnsupportedError) return null;
    throw error;
  }
}
