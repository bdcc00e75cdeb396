/**
 * Measures failover and failback of five real nodes: many rounds of every fault with quantiles, false mode switches on
 * a saturated machine, and the cost of an idle node. README.md says how it measures.
 */
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { Option } from 'commander';
import { spawnBusy } from '../../gate/cluster/processes/busy.ts';
import { quantile } from '../../chaos/core/util/quantile.ts';
import type { Backend } from '../../chaos/core/cluster.ts';
import { BUDGETS_MS } from '../../gate/budgets.ts';
import { whole } from '../../chaos/core/util/whole-number.ts';
import type { StartReport } from '../../gate/cluster/cluster.ts';
import { buildNode } from '../build.ts';
import { labOptionsOf } from '../nodes.ts';
import type { Context, Row, Suite } from '../suite.ts';
import { FAULTS, type FaultName } from './faults.ts';
import { withObservedCluster, type ObservedCluster } from './observed-cluster.ts';
import { problemsOf, renderRounds, timesOf } from './report.ts';
import { runRound, switchesOf, type Measure, type Round } from './round.ts';
import { isSteady } from './watch.ts';
import { unseenMs } from './write-probe.ts';

const STEADY_WRITES = 200;
const STEADY_LIMIT_MS = 60_000;
const IDLE_MS = 20_000;
/** Time after the last write for its traffic to end, and for the nodes to slow their heartbeats. */
const SETTLE_MS = 6_000;
const BUSY_PROCESSES = 4;

interface Options {
  readonly cluster: Backend;
  readonly rounds: number;
  readonly saturatedSeconds: number;
}

export const failover: Suite<Options> = {
  name: 'failover',
  description: 'times of failover and failback under faults, against the budgets of the design',
  options: [
    new Option('--cluster <backend>', 'processes need no Docker')
      .choices(['containers', 'processes'])
      .default('containers'),
    whole('--rounds <n>', 'rounds of each fault', 1, 1_000).default(20),
    whole('--saturated-seconds <n>', 'how long the cores are kept busy', 1, 600).default(60),
  ],
  run,
};

async function run(
  { cluster, rounds, saturatedSeconds }: Options,
  context: Context,
): Promise<readonly Row[]> {
  const { sandbox, signal, progress } = context;
  const build = cluster === 'processes' ? labOptionsOf(await buildNode(sandbox)) : {};
  return withObservedCluster(cluster, { ...build, signal, progress }, async (observed) => [
    ...(await measureFaults(observed, rounds, context)),
    // These follow the rounds: a fresh node costs several times as much as one whose code is compiled.
    ...(await measureReadable(observed, context)),
    await measureIdle(observed, context),
    await countFalseSwitches(observed, saturatedSeconds, context),
  ]);
}

/** Faults take turns, so that a slow minute of the machine hits all of them. The victims rotate too. */
async function measureFaults(
  observed: ObservedCluster,
  count: number,
  { progress }: Context,
): Promise<readonly Row[]> {
  const rounds: Round[] = [];
  const starts: StartReport[] = [];
  for (let number = 1; number <= count; number += 1) {
    progress(`round ${number} of ${count}`);
    for (const [i, fault] of FAULTS.entries()) {
      const round = await runRound(observed, { fault, number, victim: number + i, probes: number === 1 });
      for (const problem of problemsOf(round)) console.log(`note: ${problem}`);
      rounds.push(round);
      const victim = observed.cluster.nodes.find(({ name }) => name === round.victim);
      // The node runs again by now, so this only returns the times of its start.
      if (fault === 'kill' && victim !== undefined) starts.push(await victim.start());
    }
  }
  console.log(`\n${renderRounds(rounds)}`);

  const p99 = (name: string, fault: FaultName, measure: Measure, budgetMs?: number): Row =>
    timeRow(`${name}, p99`, quantile(timesOf(rounds, fault, measure), 0.99), budgetMs);
  const afterStart = (name: string, field: 'answersAt' | 'servesAt'): Row =>
    timeRow(
      `${name}, p99`,
      quantile(
        starts.map((start) => start[field] - start.launchedAt),
        0.99,
      ),
    );
  return [
    ...(['black-hole', 'one-way'] as const).flatMap((fault) => [
      p99(`${fault} → sync_mode HTTP`, fault, 'failover', BUDGETS_MS.failover),
      p99(`${fault}, longest unseen fresh write`, fault, 'unseen', BUDGETS_MS.unseen),
      p99(`${fault} lifted → P2P and equal roots`, fault, 'recovered', BUDGETS_MS.recovery),
    ]),
    p99('both-cut → sync_mode NONE', 'both-cut', 'failover', BUDGETS_MS.failover),
    p99('both-cut lifted → P2P and equal roots', 'both-cut', 'recovered', BUDGETS_MS.recovery),
    p99('kill → noticed by all others', 'kill', 'detect', BUDGETS_MS.noticed),
    p99('freeze → noticed by all others', 'freeze', 'detect'),
    p99('thaw → P2P and equal roots', 'freeze', 'recovered'),
    afterStart('start → HTTP answers', 'answersAt'),
    afterStart('start → API serves', 'servesAt'),
    p99('start → P2P ready', 'kill', 'ready'),
    switchesRow(
      'false switches, in all rounds',
      rounds.flatMap((round) => round.falseSwitches),
    ),
  ];
}

async function measureReadable(
  { watches, probe }: ObservedCluster,
  { progress }: Context,
): Promise<readonly Row[]> {
  progress(`${STEADY_WRITES} writes without a fault`);
  if (!(await watches.until(() => isSteady(watches.all), STEADY_LIMIT_MS)))
    throw new Error('no steady state after the rounds');
  const count = probe.writes.length + STEADY_WRITES;
  probe.rotate(watches.names, watches.names);
  const stopReading = probe.readClosely();
  await watches.until(() => probe.writes.length >= count, STEADY_LIMIT_MS).finally(stopReading);
  probe.pause();
  if (!(await watches.until(() => probe.allSeen, STEADY_LIMIT_MS)))
    throw new Error('writes are not seen everywhere, although there is no fault');
  const times = probe.writes.slice(-STEADY_WRITES).map((write) => unseenMs(write, Date.now()));
  return [
    timeRow('write → readable on all, p50', quantile(times, 0.5), BUDGETS_MS.gossipMedian),
    timeRow('write → readable on all, p99', quantile(times, 0.99), BUDGETS_MS.gossip),
  ];
}

async function measureIdle({ cluster }: ObservedCluster, { signal, progress }: Context): Promise<Row> {
  progress(`idle for ${IDLE_MS / 1_000} s`);
  await delay(SETTLE_MS, undefined, { signal });
  const cpuTimes = (): Promise<readonly number[]> => Promise.all(cluster.nodes.map((node) => node.cpuMs()));
  const startedAt = performance.now();
  const before = await cpuTimes();
  await delay(IDLE_MS, undefined, { signal });
  const usedMs = Math.max(...(await cpuTimes()).map((cpuMs, i) => cpuMs - (before[i] ?? NaN)));
  return { name: 'idle node', unit: '% of a core', value: (100 * usedMs) / (performance.now() - startedAt) };
}

async function countFalseSwitches(
  { watches, probe }: ObservedCluster,
  seconds: number,
  { sandbox, signal, progress }: Context,
): Promise<Row> {
  progress(`${BUSY_PROCESSES} busy processes for ${seconds} s`);
  probe.rotate(watches.names, watches.names);
  const since = Date.now();
  const busy = Array.from({ length: BUSY_PROCESSES }, () => sandbox.adopt(spawnBusy(1_000 * seconds)));
  await Promise.all(busy.map((child) => once(child, 'exit')));
  signal.throwIfAborted();
  probe.pause();
  await watches.until(() => probe.allSeen, STEADY_LIMIT_MS);
  const switches = watches.all.flatMap((watch) => switchesOf(watch, since));
  for (const line of switches) console.log(`note: cores saturated: ${line}`);
  return switchesRow('false switches, cores saturated', switches);
}

function timeRow(name: string, value: number, budgetMs?: number): Row {
  return { name, unit: 'ms', value, ...(budgetMs !== undefined && { threshold: { atMost: budgetMs } }) };
}

function switchesRow(name: string, switches: readonly string[]): Row {
  return { name, unit: 'switches', value: switches.length, threshold: { atMost: 0 } };
}
