/**
 * The gate is the set of chaos scenarios that our key-value node must pass. This file creates the state that all its
 * workloads share during one run: a client for every node, and the objects that track the nodes' status, the active
 * faults and the load on the machine.
 */
import PQueue from 'p-queue';
import type { RunContext, Schedule } from 'aethel-chaos/plugin';
import { getTraits } from '../cluster/backends.ts';
import { HttpNodeClient } from '../cluster/client.ts';
import type { OpenedCluster } from '../cluster/open.ts';
import { ConvergenceMeter } from './convergence-meter.ts';
import { type LocalProcess, startCpuSampling } from './cpu-sampler.ts';
import { UnstarvedClock } from './unstarved-clock.ts';
import { Reachability } from './reachability.ts';
import { computeMeasurementLimitMs } from './measurement-limit.ts';
import type { Member, OtherCaller } from './member.ts';
import { LATTICE_EVENTS } from '../model/observations.ts';
import { StatusObserver } from './observer.ts';
import { Pacer } from './pacer.ts';
import { listCallers } from './callers.ts';
import { ScenarioSettings } from '../model/settings.ts';
import { UniqueFacts } from './unique-facts.ts';
import { CallRecorder } from './recorder.ts';

/** The context that the chaos lab provides for every run, extended by what is specific to our key-value nodes. */
export interface GateContext extends RunContext {
  readonly cluster: OpenedCluster;
  /** Each node, with a client that has full rights. */
  readonly members: readonly Member[];
  /** Clients with other credentials, one for each combination of node and token. Simulated clusters have none. */
  readonly otherCallers: readonly OtherCaller[];
  /** Performs reads and writes, and records them in the run's history. */
  readonly recorder: CallRecorder;
  /** Has the latest status of each node. */
  readonly observer: StatusObserver;
  readonly convergenceMeter: ConvergenceMeter;
  /** Computes which nodes can reach each other under the active faults. */
  readonly reachability: Reachability;
  /** The clock for every wait with a time limit. It does not count time in which the nodes lacked CPU time. */
  readonly clock: UnstarvedClock;
  /** Slows the clients down while the nodes are overloaded. */
  readonly pacer: Pacer;
  /** Further processes under test, whose CPU time is sampled like that of the nodes. Workloads add to this set. */
  readonly sampledProcesses: Set<LocalProcess>;
  readonly stopCpuSampling: () => Promise<void>;
  /** Runs one traffic capture at a time. Nodes relay each other's writes, so two captures would disturb each other. */
  readonly captureQueue: PQueue;
  /**
   * Writes "facts", which are keys that are never overwritten. Their replication shows when the cluster has recovered.
   */
  readonly facts: UniqueFacts;
}

/**
 * The timeout exceeds the response time that the checkers allow. They can thus tell a slow node from an unresponsive
 * one.
 */
const REQUEST_TIMEOUT_MS = 10_000;

const contextsByRun = new WeakMap<RunContext, GateContext>();

/**
 * Returns the shared context of this run. The first call creates the context and starts polling the nodes' status. The
 * polling continues until `closeContext` is called.
 */
export function getOrCreateContext(runContext: RunContext, schedule: Schedule): GateContext {
  const context = contextsByRun.get(runContext) ?? createContext(runContext, schedule);
  contextsByRun.set(runContext, context);
  return context;
}

/** Stops the context's background work and closes its clients. */
export async function closeContext(context: GateContext): Promise<void> {
  const { convergenceMeter, facts, observer, members, otherCallers, stopCpuSampling } = context;
  await Promise.all([convergenceMeter.stop(), facts.stop(), observer.stop()]);
  await stopCpuSampling();
  for (const { client } of [...members, ...otherCallers]) client.close();
}

function createContext(runContext: RunContext, schedule: Schedule): GateContext {
  const { history, time } = runContext;
  const settings = ScenarioSettings.parse(schedule.settings);

  // The checkers that evaluate the run see only its history, so the settings that affect them are recorded there.
  const timeLimitFactor = settings['time-limit-factor'];
  if (timeLimitFactor !== 1) history.add(LATTICE_EVENTS.timeLimitFactor.createOp(timeLimitFactor));

  const cluster = runContext.cluster as OpenedCluster;
  const members = cluster.nodes.map((node) => ({
    node,
    client: createNodeClient(cluster, node, cluster.apiToken),
  }));
  const otherCallers = createOtherCallers(cluster, schedule);

  const observer = new StatusObserver(members, history, { everyMs: settings['status-every'], time });
  observer.start();

  const nodeNames = cluster.nodes.map(({ name }) => name);
  const reachability = new Reachability(nodeNames, getTraits(cluster));
  // `reachability`, `clock` and `pacer` follow the run by receiving each new entry (`op`) of the history.
  history.addListener((op) => reachability.add(op));

  const clock = new UnstarvedClock();
  history.addListener((op) => clock.add(op));

  const pacer = new Pacer(settings.clients);
  history.addListener((op) => pacer.add(op));

  const sampledProcesses = new Set<LocalProcess>();
  const recorder = new CallRecorder(history);
  const clientDependencies = { ...runContext, cluster, members, otherCallers, pacer, recorder };
  const facts = new UniqueFacts(clientDependencies);
  const convergenceMeter = new ConvergenceMeter({ ...runContext, observer, facts }, nodeNames);
  convergenceMeter.start();

  const recordMeasurement: RunContext['recordMeasurement'] = (measurement) => {
    const { budgetMs } = measurement;
    if (budgetMs === null) return runContext.recordMeasurement(measurement);

    const limitMs = computeMeasurementLimitMs({ ...measurement, budgetMs }, reachability, nodeNames);
    runContext.recordMeasurement(limitMs === budgetMs ? measurement : { ...measurement, limitMs });
  };

  return {
    ...clientDependencies,
    recordMeasurement,
    reachability,
    clock,
    sampledProcesses,
    stopCpuSampling: startCpuSampling(runContext, cluster, () => sampledProcesses),
    observer,
    captureQueue: new PQueue({ concurrency: 1 }),
    facts,
    convergenceMeter,
  };
}

/** Returns whether some nodes run another version during the faults of this schedule. */
export function hasUpgradeFault(schedule: Schedule): boolean {
  return schedule.steps.some((step) => step.do === 'fault' && step.spec.kind === 'upgrade');
}

function createOtherCallers(cluster: OpenedCluster, schedule: Schedule): readonly OtherCaller[] {
  // An older release may allow reads without a token. The workload `requests` checks access after the upgrade.
  if (hasUpgradeFault(schedule) && !cluster.bank) return [];

  // Callers that need extra HTTP headers are left out, because the public client library cannot send such headers.
  const callers = listCallers(cluster).filter(
    ({ token, headers }) => token !== cluster.apiToken && headers === undefined,
  );
  return callers.flatMap((caller) =>
    cluster.nodes.map((node) => ({ node, caller, client: createNodeClient(cluster, node, caller.token) })),
  );
}

/** A simulated cluster supplies its own clients. Real nodes get an HTTP client. */
function createNodeClient(
  cluster: OpenedCluster,
  node: Member['node'],
  token: string | null,
): Member['client'] {
  return (
    cluster.createClient?.(node) ??
    new HttpNodeClient(() => node.url, token, { timeoutMs: REQUEST_TIMEOUT_MS })
  );
}
