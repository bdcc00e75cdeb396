/** Checks what a user has defined, before anything starts. */
import { z } from 'zod';
import { listCheckers } from '../../core/run/judgement.ts';
import { claimsOf } from '../../core/scenario/file.ts';
import { TIMING } from '../../core/scenario/file-step.ts';
import type { TargetSchema } from '../../core/scenario/target-schema.ts';
import { verbsOf } from '../../core/scenario/verbs.ts';
import { BadFileError, Duration, Name } from '../../core/util/files.ts';
import type { CustomWorkload } from './clients.ts';
import { KINDS } from './host.ts';
import type { Hosted } from './module.ts';

export interface Definitions {
  readonly workloads: readonly CustomWorkload[];
  readonly checks: readonly string[];
  readonly faults: readonly string[];
}

/** The fields of a step beside its verb. */
const RESERVED = [...Object.keys(TIMING), 'kind', 'nodes', 'ports'];

const Fn = z.literal('function', 'must be a function');
const WorkloadOutline = z
  .strictObject({
    clients: z.int().min(1).max(1_000).optional(),
    every: Duration.default(100),
    calls: z
      .record(z.string().regex(/^(?!submit$)[\w-]{1,40}$/, 'must be a word other than submit'), Fn)
      .default({}),
    submit: Fn.optional(),
    list: Fn.optional(),
  })
  .refine(({ submit, list }) => submit === list, 'needs both submit and list, or neither')
  .refine(
    ({ submit, calls }) => submit !== undefined || Object.keys(calls).length > 0,
    'needs calls, or submit and list',
  );
const Checked = z.strictObject({
  workloads: z.record(Name.regex(/^(?!adapter$)/, 'this name is taken'), WorkloadOutline),
  checks: z.record(Name, Fn),
  faults: z.record(Name, z.object({ inject: Fn, heal: Fn, isActive: Fn })),
});

/** @param target its names are taken. @throws BadFileError */
export function definitionsOf(hosts: readonly Hosted[], target: TargetSchema): Definitions {
  const outlines = hosts.map(parsed);
  const namesOf = (kind: (typeof KINDS)[number]): readonly string[] =>
    outlines.flatMap((one) => Object.keys(one[kind]));
  const twice = KINDS.flatMap((kind) => namesOf(kind).filter((name, i, all) => all.indexOf(name) < i));
  if (twice.length > 0) throw new BadFileError(`${twice.join(', ')} is defined twice`);
  const [checks, faults] = [namesOf('checks'), namesOf('faults')];
  const always = listCheckers(target, { claims: {}, exceptions: {} }).map(({ name }) => name);
  const claims = [...Object.keys(claimsOf(target)), ...always];
  const verbs = [...verbsOf(target).keys(), ...target.faults.map(({ name }) => name), ...RESERVED];
  const taken = [
    ...checks.filter((name) => claims.includes(name)),
    ...faults.filter((name) => verbs.includes(name)),
  ];
  if (taken.length > 0) throw new BadFileError(`the lab uses the name ${taken.join(', ')}; choose another`);
  const workloads = outlines
    .flatMap((one) => Object.entries(one.workloads))
    .map(([name, { clients, every: everyMs, calls, submit }]) => ({
      name,
      clients,
      everyMs,
      calls: [...Object.keys(calls), ...(submit === undefined ? [] : ['submit'])],
      hasItems: submit !== undefined,
    }));
  return { workloads, checks, faults };
}

function parsed({ source, outline }: Hosted): z.output<typeof Checked> {
  const { data, error } = Checked.safeParse(outline);
  if (error === undefined) return data;
  const problems = error.issues.map((issue) => {
    const [{ message } = issue] = issue.code === 'invalid_key' ? issue.issues : [];
    return `${source}: ${issue.path.join('.')}: ${message}`;
  });
  throw new BadFileError(problems.join('\n'));
}
