/** What the lattice's workloads share in a run: a client for every node, an observer, and the unique facts. */
import PQueue from 'p-queue';
import type { RunContext, Schedule } from 'aethel-chaos/plugin';
import { smallLimitsOf } from '../node/protocol/small-limits.ts';
import { LatticeClient } from './cluster/client.ts';
import type { OpenedCluster } from './cluster/open.ts';
import { type LocalProcess, sampleCpu } from './cpu-sampler.ts';
import { UnstarvedClock } from './unstarved-clock.ts';
import { Reachability } from './reachability.ts';
import type { Member, OtherCaller } from './member.ts';
import { OBSERVED } from './observations.ts';
import { Observer } from './observer.ts';
import { Pacer } from './pacer.ts';
import { callersOf } from './requests/callers.ts';
import { Settings } from './settings.ts';
import { UniqueFacts } from './store/unique-facts.ts';
import { Recorder } from './store/recorder.ts';

export interface Context extends RunContext {
  readonly cluster: OpenedCluster;
  readonly members: readonly Member[];
  /** one for each node and each other token; none on simulated nodes */
  readonly otherCallers: readonly OtherCaller[];
  readonly recorder: Recorder;
  readonly observer: Observer;
  readonly reachability: Reachability;
  /** for every wait with a time limit */
  readonly clock: UnstarvedClock;
  readonly pacer: Pacer;
  /** other processes under test, whose processor time counts like a node's */
  readonly sampled: Set<LocalProcess>;
  readonly stopSampling: () => Promise<void>;
  /** one at a time, because nodes relay each other's writes */
  readonly captures: PQueue;
  /** every run writes them: they show when the cluster has recovered */
  readonly facts: UniqueFacts;
}

/** Above the limit of an answer, so that a slow node does not look like a silent one. */
const REQUEST_TIMEOUT_MS = 10_000;

const CONTEXTS = new WeakMap<RunContext, Context>();

/** The one context of this run. Its observer polls from the first call on, until `closeContext`. */
export function contextOf(lab: RunContext, schedule: Schedule): Context {
  const context = CONTEXTS.get(lab) ?? open(lab, schedule);
  CONTEXTS.set(lab, context);
  return context;
}

function open(lab: RunContext, { settings, seed }: Schedule): Context {
  const parsed = Settings.parse(settings);
  const { clients, 'status-every': statusEveryMs, limits, 'time-limit-factor': timeLimitFactor } = parsed;
  const { stoppedMs, absenceMs } = smallLimitsOf(seed);
  if (limits === 'small') lab.history.add(OBSERVED.limits.op({ stoppedMs, absenceMs }));
  if (timeLimitFactor !== 1) lab.history.add(OBSERVED.timeLimitFactor.op(timeLimitFactor));
  const cluster = lab.cluster as OpenedCluster;
  const clientOf = (node: Member['node'], token: string | null): Member['client'] =>
    cluster.clientOf?.(node) ?? new LatticeClient(() => node.url, token, { timeoutMs: REQUEST_TIMEOUT_MS });
  const members = cluster.nodes.map((node) => ({ node, client: clientOf(node, cluster.apiToken) }));
  // The public client sends no headers of its own.
  const otherCallers = callersOf(cluster)
    .filter(({ token, headers }) => token !== cluster.apiToken && headers === undefined)
    .flatMap((caller) =>
      cluster.nodes.map((node) => ({ node, caller, client: clientOf(node, caller.token) })),
    );
  const observer = new Observer(members, lab.history, { everyMs: statusEveryMs, time: lab.time });
  observer.start();
  const reachability = new Reachability(
    cluster.nodes.map(({ name }) => name),
    cluster.backend,
  );
  lab.history.listen((op) => reachability.add(op));
  const clock = new UnstarvedClock();
  lab.history.listen((op) => clock.add(op));
  const pacer = new Pacer(clients);
  lab.history.listen((op) => pacer.add(op));
  const sampled = new Set<LocalProcess>();
  const modules = { ...lab, cluster, members, otherCallers, pacer, recorder: new Recorder(lab.history) };
  return {
    ...modules,
    reachability,
    clock,
    sampled,
    stopSampling: sampleCpu(lab, cluster, () => sampled),
    observer,
    captures: new PQueue({ concurrency: 1 }),
    facts: new UniqueFacts(modules),
  };
}

export async function closeContext(context: Context): Promise<void> {
  const { facts, observer, members, otherCallers, stopSampling } = context;
  await facts.stop();
  await observer.stop();
  await stopSampling();
  for (const { client } of [...members, ...otherCallers]) client.close();
}
