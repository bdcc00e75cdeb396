/** Adds a user's workloads, checks and faults to a target. */
import { pathToFileURL } from 'node:url';
import { z } from 'zod';
import type { Cluster } from '../../core/cluster.ts';
import type { Claims } from '../../core/history/properties.ts';
import { outcomeLane } from '../../core/lane.ts';
import { checkersOf } from '../../core/run/judgement.ts';
import { claimsOf } from '../../core/scenario/file.ts';
import type { TargetSchema } from '../../core/scenario/target-schema.ts';
import { verbsOf } from '../../core/scenario/verbs.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import { BadFileError, Budget, Duration, Name } from '../../core/util/files.ts';
import type { Workload } from '../../core/workload.ts';
import { callClaims } from '../calls.ts';
import { checkerOf, ITEM_CLAIMS, itemCheckers } from './checkers.ts';
import { CustomClients, SETTLE_MS } from './clients.ts';
import { customFault } from './fault.ts';
import { hostOf, outlineOf } from './host.ts';
import type { Invoke, Outline } from './host.ts';
import type { Extensions, NodeHandle } from './types.ts';

/** A user's functions, wherever they run. */
export interface Hosted {
  /** where they were defined, for messages */
  readonly source: string;
  readonly outline: Outline;
  invokerOn(cluster: Cluster): Invoke;
}

/** Guesses. A proxy such as nginx gives up after 60 s. */
const CALL_LIMIT_MS = 60_000;
const SUCCESS_LIMIT_MS = 30_000;
/** The fields of a step beside its verb. */
const RESERVED = ['after', 'at', 'for', 'times', 'every', 'kind', 'nodes', 'ports'];

const KINDS = ['workloads', 'checks', 'faults'] as const;
/** What Node and compilers add to the exports of a module. */
const OF_MODULES = ['default', '__esModule', 'module.exports'];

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

/**
 * @param limitMs how long each call may take to succeed: before the first fault, and after a heal
 * @returns the fields of the target that change. @throws BadFileError
 */
export function extend(
  target: TargetSchema,
  hosts: readonly Hosted[],
  limitMs = SUCCESS_LIMIT_MS,
): Pick<TargetSchema, 'workloads' | 'faults'> {
  const outlines = hosts.map(({ source, outline }) => {
    const parsed = Checked.safeParse(outline);
    if (parsed.success) return parsed.data;
    const problemOf = (issue: z.core.$ZodIssue): string => {
      const [{ message } = issue] = issue.code === 'invalid_key' ? issue.issues : [];
      return `${source}: ${issue.path.join('.')}: ${message}`;
    };
    throw new BadFileError(parsed.error.issues.map(problemOf).join('\n'));
  });
  const namesOf = (kind: keyof Outline): readonly string[] =>
    outlines.flatMap((one) => Object.keys(one[kind]));
  const twice = KINDS.flatMap((kind) => namesOf(kind).filter((name, i, all) => all.indexOf(name) < i));
  if (twice.length > 0) throw new BadFileError(`${twice.join(', ')} is defined twice`);
  /** by cluster: aborted when its run is interrupted */
  const signals = new WeakMap<Cluster, AbortSignal>();
  const invokerOn =
    (cluster: Cluster): Invoke =>
    (invocation, signal) => {
      const [kind, name = ''] = invocation.path as [keyof Outline, string?];
      const host = hosts.find(({ outline }) => Object.hasOwn(outline[kind], name)) as Hosted;
      return host.invokerOn(cluster)(invocation, signal);
    };
  const workloads = Object.entries(
    Object.fromEntries(outlines.flatMap((one) => Object.entries(one.workloads))),
  ).map(([name, { clients, every: everyMs, calls, submit }]) => ({
    name,
    clients,
    everyMs,
    calls: [...Object.keys(calls), ...(submit === undefined ? [] : ['submit'])],
    hasItems: submit !== undefined,
  }));
  const [checks, faults] = [namesOf('checks'), namesOf('faults')];
  const base = withCustom(target, []);
  const taken = [
    ...checks.filter(
      (name) => name in claimsOf(base) || checkersOf(base, NOTHING).some((one) => one.name === name),
    ),
    ...faults.filter(
      (name) =>
        verbsOf(target).has(name) ||
        target.faults.some((one) => one.name === name) ||
        RESERVED.includes(name),
    ),
  ];
  if (taken.length > 0) throw new BadFileError(`the lab uses the name ${taken.join(', ')}; choose another`);
  const running: Partial<Workload> = {
    lanes: workloads.flatMap(({ name, calls }) => calls.map((call) => outcomeLane(`${name}.${call}`))),
    defaultClaims: {
      ...(workloads.length > 0 && { 'calls-end': CALL_LIMIT_MS }),
      ...(workloads.some(({ hasItems }) => hasItems) && {
        'no-lost-items': true,
        'no-duplicates': true,
        'all-processed': SETTLE_MS,
      }),
      ...Object.fromEntries(checks.map((name) => [name, SETTLE_MS])),
    },
    open: (lab, { claims }) => {
      signals.set(lab.cluster, lab.signal);
      if (workloads.length + checks.length === 0) return null;
      // The nodes that a larger scale adds all serve clients.
      const { nodes, servers } = target.layout(null);
      const serving = lab.cluster.nodes.filter(({ name }) => servers.includes(name) || !nodes.includes(name));
      return new CustomClients(lab, serving, {
        workloads,
        checks,
        claims,
        limitMs,
        invoke: invokerOn(lab.cluster),
      });
    },
  };
  return {
    ...withCustom(target, checks, running),
    faults: [
      ...target.faults,
      ...faults.map((name) => customFault(name, (cluster) => [invokerOn(cluster), signals.get(cluster)])),
    ],
  };
}

/** The workloads that judge a history with these claims. Those that the lab does not know are a user's checks. */
export function judging(
  target: Pick<TargetSchema, 'workloads'>,
  claims: Claims,
): Pick<TargetSchema, 'workloads'> {
  const known = claimsOf(withCustom(target, []));
  return withCustom(
    target,
    Object.keys(claims).filter((name) => !Object.hasOwn(known, name)),
  );
}

/** Loads the module that a target names. Its functions run in the lab's process. @throws BadFileError */
export async function importExtensions(file: string): Promise<Hosted> {
  const module = (await import(pathToFileURL(file).href).catch((cause: unknown) => {
    throw new BadFileError(`${file}: ${errorMessage(cause)}`, { cause });
  })) as Extensions & { readonly default?: Extensions };
  const extensions = { ...module.default, ...module };
  const outline = outlineOf(extensions);
  // A misspelt `checks` would pass without a word.
  const strange = Object.keys(extensions).filter((name) => ![...KINDS, ...OF_MODULES].includes(name));
  if (strange.length > 0)
    throw new BadFileError(`${file}: may export only ${KINDS.join(', ')}, not ${strange.join(', ')}`);
  if (Object.values(outline).every((named) => Object.keys(named).length === 0))
    throw new BadFileError(`${file}: exports none of workloads, checks and faults`);
  return {
    source: file,
    outline,
    invokerOn: (cluster) => hostOf(extensions, (name) => handleOf(cluster, name)),
  };
}

/** Its calls reject with a RangeError if there is no such node, or no such capability. */
export function handleOf({ nodes }: Cluster, name: string): NodeHandle {
  const node = (): Cluster['nodes'][number] => {
    const found = nodes.find((one) => one.name === name);
    if (found !== undefined) return found;
    throw new RangeError(`there is no node ${name}, only ${nodes.map((one) => one.name).join(', ')}`);
  };
  return {
    name,
    endpoint: async (role) => node().endpoint(role),
    exec: async (command) =>
      node().exec?.(command) ?? Promise.reject(new RangeError(`${name} is no container`)),
    logs: async () => node().logs(),
  };
}

const NOTHING = { claims: {}, exceptions: {} };

function withCustom(
  { workloads }: Pick<TargetSchema, 'workloads'>,
  checks: readonly string[],
  running: Partial<Workload> = {},
): Pick<TargetSchema, 'workloads'> {
  const custom: Workload = {
    name: 'custom',
    claims: { ...ITEM_CLAIMS, ...Object.fromEntries(checks.map((name) => [name, Budget])) },
    checkers: (claims) => [
      ...itemCheckers(claims),
      ...checks.filter((name) => name in claims).map(checkerOf),
    ],
    open: () => null,
    ...running,
  };
  return {
    workloads: [
      ...workloads.filter(({ name }) => name !== custom.name && name !== callClaims.name),
      custom,
      callClaims,
    ],
  };
}
