/** Adds a user's workloads, checks and faults to a target. */
import type { Cluster } from '../../core/cluster.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import { createOutcomeLane } from '../../core/lane.ts';
import { claimsOf } from '../../core/scenario/file.ts';
import type { TargetSchema } from '../../core/scenario/target-schema.ts';
import { Budget } from '../../core/util/files.ts';
import { untilAborted } from '../../core/util/poll.ts';
import type { TargetWorkload } from '../../core/workload.ts';
import { callClaims } from '../calls.ts';
import { checkerOf, ITEM_CLAIMS, itemCheckers } from './checkers.ts';
import { CustomClients, SETTLE_MS } from './clients.ts';
import { definitionsOf } from './definitions.ts';
import { customFault } from './fault.ts';
import { UNENDED } from './host.ts';
import type { Invoke, Outline } from './host.ts';
import type { Hosted } from './module.ts';

/** Guesses. A proxy such as nginx gives up after 60 s. */
const CALL_LIMIT_MS = 60_000;
const SUCCESS_LIMIT_MS = 30_000;
/**
 * @param limitMs how long each call may take to succeed: before the first fault, and after a heal
 * @returns the fields of the target that change. @throws BadFileError
 */
export function extend(
  target: TargetSchema,
  hosts: readonly Hosted[],
  limitMs = SUCCESS_LIMIT_MS,
): Pick<TargetSchema, 'workloads' | 'faults'> {
  const { workloads, checks, faults } = definitionsOf(hosts, { ...target, ...withCustom(target, []) });
  /** by cluster: aborted when its run is interrupted */
  const signals = new WeakMap<Cluster, AbortSignal>();
  /** Its calls end with their signal, also if the user's function ignores it. */
  const invokerOn =
    (cluster: Cluster): Invoke =>
    (invocation, signal) => {
      const [kind, name = ''] = invocation.path as [keyof Outline, string?];
      const host = hosts.find(({ outline }) => Object.hasOwn(outline[kind], name)) as Hosted;
      return untilAborted(host.invokerOn(cluster)(invocation, signal), signal).catch(() => UNENDED);
    };
  const running: Partial<TargetWorkload> = {
    lanes: workloads.flatMap(({ name, calls }) => calls.map((call) => createOutcomeLane(`${name}.${call}`))),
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
      const { nodes, servers } = target.createLayout(null);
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
  claims: RunClaims,
): Pick<TargetSchema, 'workloads'> {
  const known = claimsOf(withCustom(target, []));
  return withCustom(
    target,
    Object.keys(claims).filter((name) => !Object.hasOwn(known, name)),
  );
}

function withCustom(
  { workloads }: Pick<TargetSchema, 'workloads'>,
  checks: readonly string[],
  running: Partial<TargetWorkload> = {},
): Pick<TargetSchema, 'workloads'> {
  const custom: TargetWorkload = {
    name: 'custom',
    claims: { ...ITEM_CLAIMS, ...Object.fromEntries(checks.map((name) => [name, Budget])) },
    createCheckers: (claims) => [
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
