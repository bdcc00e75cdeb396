/** A step of a scenario file, such as `{ freeze: leader, after: 2s, for: 6s }`: a verb, its fields and its times. */
import { z } from 'zod';
import { describeUnknownKeys, Duration } from '../util/files.ts';
import type { Layout } from './scenario.ts';
import type { PlanContext, PlannedStep } from './scheduled.ts';
import { problemOfWho, select, Who } from './selectors.ts';
import type { Verb } from './verb.ts';

const AFTER_MS = 2_000;
/** Catches `for: 6`, which means 6 ms. */
const BARE_MS_MIN = 100;
/** With `each` of 20 nodes, the step still ends within the day that a schedule may last. */
const SPAN_MAX_MS = 3_600_000;

/** The fields that every step has. */
export const TIMING = {
  after: Duration.optional().describe('calm time after the recovery from all earlier steps; default 2s'),
  at: Duration.optional().describe('from the last recovery, without waiting for earlier steps'),
  for: Duration.default(5_000).describe('how long it lasts; a crash has no length'),
  times: z.int().min(1).max(100).default(1),
  every: Duration.optional().describe('from one start to the next; default: each waits for the recovery'),
};

export interface FileStep extends z.output<z.ZodObject<typeof TIMING>> {
  readonly verb: Verb;
  readonly who: Who;
  readonly fields: Readonly<Record<string, unknown>>;
}

/** The schema of a step with this verb. */
export function schemaOf(name: string, { fields, isForAll }: Verb): z.ZodObject {
  return z.strictObject({ [name]: isForAll === true ? z.literal('all') : Who, ...fields, ...TIMING });
}

export function fileStep(verbs: ReadonlyMap<string, Verb>, layout: Layout): z.ZodType<FileStep> {
  return z.looseObject({}).transform((given, context) => {
    // The field of one verb may have the name of another.
    const named = Object.keys(given).filter((key) => verbs.has(key));
    const [name = '', ...others] = named.filter(
      (key) => !named.some((one) => key in (verbs.get(one)?.fields ?? {})),
    );
    const verb = others.length === 0 ? verbs.get(name) : undefined;
    const parsed = verb && schemaOf(name, verb).safeParse(given, { error: describeUnknownKeys });
    const all = [...verbs.keys()].join(', ');
    if (parsed === undefined)
      context.addIssue(
        `has ${Object.keys(given).join(', ').slice(0, 200) || 'nothing'}, but needs exactly one of ${all}`,
      );
    for (const issue of parsed?.error?.issues ?? []) context.addIssue({ ...issue });
    if (verb === undefined || parsed?.data === undefined) return z.NEVER;
    const { [name]: who, after, at, for: holdMs, times, every, ...fields } = parsed.data;
    const step = {
      verb,
      who,
      fields,
      after,
      at,
      for: verb.isInstant === true ? 0 : holdMs,
      times,
      every,
    } as FileStep;
    if (typeof given['for'] === 'number' && given['for'] > 0 && given['for'] < BARE_MS_MIN)
      context.addIssue(`\`for: ${given['for']}\` needs a unit, such as s or ms`);
    for (const problem of problemsOf(step, layout)) context.addIssue(problem);
    return step;
  });
}

/** A step with `after` begins a new round. @throws ScenarioUnsupportedError */
export function plannedOf(steps: readonly FileStep[], context: PlanContext): readonly PlannedStep[] {
  let round = 1;
  return steps.flatMap(({ verb, who, fields, at, after = AFTER_MS, for: holdMs, times, every }) =>
    Array.from({ length: times }, () => select(who, context))
      .flat()
      .map(({ nodes, ...leader }, i) => {
        if (at === undefined && (i === 0 || every === undefined)) round += 1;
        const when = { round, at: (at ?? after) + i * (every ?? 0), holdMs };
        return { ...when, ...leader, ...verb.plan(nodes, fields, context) };
      }),
  );
}

function* problemsOf(step: FileStep, layout: Layout): Generator<string> {
  const { verb, who, fields, at, after, times, every } = step;
  const strange = problemOfWho(who, layout) ?? verb.findProblem?.(fields, layout) ?? null;
  if (strange !== null) yield strange;
  for (const role of (fields['ports'] ?? []) as readonly string[])
    if (!layout.ports.includes(role))
      yield `there is no port ${role}; the ports are ${layout.ports.join(', ')}`;
  if (at !== undefined && after !== undefined) yield 'takes `at` or `after`, not both';
  const isRepeated = times > 1 || who === 'each';
  if (every !== undefined && !isRepeated) yield '`every` needs `times` or `each`';
  if (every === undefined && isRepeated && at !== undefined)
    yield 'a step that repeats `at` a time needs `every`';
  if (times * (every ?? 0) > SPAN_MAX_MS) yield '`times` × `every` must be at most an hour';
}
