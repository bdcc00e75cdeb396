/**
 * Adds a user's own workloads, checks and faults to a target, which is the lab's description of the system under test.
 *
 * This folder lets users extend the lab with plain functions. Read ./types.ts first, which documents those functions.
 * ./definitions.ts validates them, ./host.ts calls them, ./clients.ts runs the workloads and checks, and ./checkers.ts
 * evaluates the results.
 */
import type { Cluster } from '../../core/cluster.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import { createOutcomeLane } from '../../core/lane.ts';
import { collectClaimSchemas } from '../../core/scenario/file.ts';
import type { TargetSchema } from '../../core/scenario/target-schema.ts';
import { Budget } from '../../core/util/files.ts';
import { raceWithAbort } from '../../core/util/poll.ts';
import type { TargetWorkload } from '../../core/workload.ts';
import { callClaimsWorkload } from '../calls.ts';
import { createUserCheckChecker, ITEM_CLAIM_SCHEMAS, createItemCheckers } from './checkers.ts';
import { CustomClients, DEFAULT_SETTLE_LIMIT_MS } from './clients.ts';
import { parseDefinitions } from './definitions.ts';
import type { Definitions } from './definitions.ts';
import { createCustomFaultKind } from './fault.ts';
import { ABANDONED_CALL_RESULT } from './host.ts';
import type { FunctionInvoker, ExtensionKind } from './host.ts';
import type { UserFunctions } from './module.ts';

/**
 * The default time limit of the claim `calls-end`, which states that every call ends in time. Proxies such as nginx
 * also give up after 60 s.
 */
const DEFAULT_CALL_LIMIT_MS = 60_000;
/** How long the lab waits by default for every kind of call to succeed. The value is a guess. */
const DEFAULT_SUCCESS_LIMIT_MS = 30_000;
/** How long a first call may run by default. This is as long as the nodes of a project may take to get ready. */
const DEFAULT_FIRST_CALL_LIMIT_MS = 120_000;

/**
 * Returns the workloads and fault kinds of the target, with the user's definitions added. The caller merges these two
 * fields into the target.
 *
 * @param sources The places in which the user has defined functions, such as a test and a module.
 * @param successLimitMs How long the lab waits for every kind of call to succeed, before the first fault and after each
 *   recovery.
 * @param firstCallLimitMs How long the lab waits before the first fault for a call that is still running.
 * @throws BadFileError if a definition is invalid.
 */
export function addUserExtensions(
  target: TargetSchema,
  sources: readonly UserFunctions[],
  successLimitMs = DEFAULT_SUCCESS_LIMIT_MS,
  firstCallLimitMs = DEFAULT_FIRST_CALL_LIMIT_MS,
): Pick<TargetSchema, 'workloads' | 'faults'> {
  // `parseDefinitions` rejects a user's check that is named like a claim of one of the target's workloads. This
  // function adds workloads too (`custom`, which runs the user's code, and one that checks calls). They are first added
  // without any user checks, so that their built-in claims also count as taken.
  const targetWithAllClaims = { ...target, ...addCustomWorkload(target, []) };
  const definitions = parseDefinitions(sources, targetWithAllClaims);
  const { workloads, checks: checkNames, faults: faultNames } = definitions;

  // The user's faults need the abort signal of the current run, but the lab passes only the cluster to a fault. `open`
  // below therefore stores the signal in this map when a run begins, and each fault looks it up by its cluster.
  const runSignalByCluster = new WeakMap<Cluster, AbortSignal>();

  const runtimeFields: Partial<TargetWorkload> = {
    // The report's timeline gets one strip for each kind of call.
    lanes: workloads.flatMap(({ name, calls }) => calls.map((call) => createOutcomeLane(`${name}.${call}`))),
    defaultClaims: createDefaultClaims(definitions),
    open: (context, { claims }) => {
      const { cluster } = context;
      runSignalByCluster.set(cluster, context.signal);
      if (workloads.length === 0 && checkNames.length === 0) return null;

      return new CustomClients(context, listServers(target, cluster), {
        workloads,
        checkNames,
        claims,
        successLimitMs,
        firstCallLimitMs,
        invoke: createCombinedInvoker(sources, cluster),
      });
    },
  };

  const customFaultKinds = faultNames.map((name) =>
    createCustomFaultKind(name, (cluster) => ({
      invoke: createCombinedInvoker(sources, cluster),
      runSignal: runSignalByCluster.get(cluster),
    })),
  );
  return {
    ...addCustomWorkload(target, checkNames, runtimeFields),
    faults: [...target.faults, ...customFaultKinds],
  };
}

/**
 * Returns the workloads whose checkers can evaluate a recorded run with these claims, without the user's functions. Any
 * claim that the lab does not know must be the name of a user's check.
 */
export function createWorkloadsForClaims(
  target: Pick<TargetSchema, 'workloads'>,
  claims: RunClaims,
): Pick<TargetSchema, 'workloads'> {
  const knownClaims = collectClaimSchemas(addCustomWorkload(target, []));
  const checkNames = Object.keys(claims).filter((name) => !Object.hasOwn(knownClaims, name));
  return addCustomWorkload(target, checkNames);
}

/**
 * Returns the target's workloads, followed by the workload `custom` and the workload that checks calls. If the target
 * already has those two, they are replaced.
 *
 * @param runtimeFields The fields that the workload `custom` needs to run clients. Without them, it has only checkers.
 */
function addCustomWorkload(
  { workloads }: Pick<TargetSchema, 'workloads'>,
  checkNames: readonly string[],
  runtimeFields: Partial<TargetWorkload> = {},
): Pick<TargetSchema, 'workloads'> {
  // Each check is also a claim, whose value is the time for which the check is retried.
  const checkClaimSchemas = Object.fromEntries(checkNames.map((name) => [name, Budget]));
  const customWorkload: TargetWorkload = {
    name: 'custom',
    claims: { ...ITEM_CLAIM_SCHEMAS, ...checkClaimSchemas },
    createCheckers: (claims) => {
      const claimedCheckNames = checkNames.filter((name) => name in claims);
      return [...createItemCheckers(claims), ...claimedCheckNames.map(createUserCheckChecker)];
    },
    open: () => null,
    ...runtimeFields,
  };

  const otherWorkloads = workloads.filter(
    ({ name }) => name !== customWorkload.name && name !== callClaimsWorkload.name,
  );
  return { workloads: [...otherWorkloads, customWorkload, callClaimsWorkload] };
}

/** Returns the claims that a run makes about the user's workloads and checks, unless its scenario withdraws them. */
function createDefaultClaims({ workloads, checks }: Definitions): RunClaims {
  const claims: Record<string, RunClaims[string]> = {};
  if (workloads.length > 0) claims['calls-end'] = DEFAULT_CALL_LIMIT_MS;

  // A workload "has items" if it submits items to the system and lists them afterwards.
  if (workloads.some((workload) => workload.hasItems)) {
    claims['no-lost-items'] = true;
    claims['no-duplicates'] = true;
    claims['all-processed'] = DEFAULT_SETTLE_LIMIT_MS;
  }

  for (const checkName of checks) claims[checkName] = DEFAULT_SETTLE_LIMIT_MS;
  return claims;
}

/**
 * Returns the nodes that serve clients. These are the servers of the target's default layout, and all nodes that were
 * added by scaling the target.
 */
function listServers(target: TargetSchema, cluster: Cluster): Cluster['nodes'] {
  const defaultLayout = target.createLayout(null);
  return cluster.nodes.filter(({ name }) => {
    const wasAddedByScaling = !defaultLayout.nodes.includes(name);
    return wasAddedByScaling || defaultLayout.servers.includes(name);
  });
}

/**
 * Creates an invoker that passes each call to the source that has defined the function, and adds the result of the
 * project's set-up to the call's context. A call ends when its signal aborts, even if the user's function ignores the
 * signal.
 */
function createCombinedInvoker(sources: readonly UserFunctions[], cluster: Cluster): FunctionInvoker {
  return (invocation, signal) => {
    // The path locates the function among the user's definitions, such as `['checks', 'stock']`.
    const [kind, name = ''] = invocation.path as [ExtensionKind, string?];
    const source = sources.find(({ outline }) => Object.hasOwn(outline[kind], name)) as UserFunctions;
    const invoke = source.createInvoker(cluster);
    const context = { ...invocation.context, setup: cluster.setupResult?.value };
    return raceWithAbort(invoke({ ...invocation, context }, signal), signal).catch(
      () => ABANDONED_CALL_RESULT,
    );
  };
}
