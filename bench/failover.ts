/**
 * Measures failover and failback on real nodes: many rounds of every fault with quantiles, false mode switches on a
 * saturated machine, and the cost of an idle node. README.md says how it measures.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Backend } from '../chaos/kernel/cluster.ts';
import { openCluster } from '../chaos/faults/cluster.ts';
import type { Cluster } from '../chaos/faults/cluster.ts';
import { BUDGETS_MS, IDLE_BUDGET_PERCENT } from '../chaos/lattice/budgets.ts';
import { listenForInterrupts } from '../chaos/kernel/interrupt.ts';
import { saturate } from './failover-busy.ts';
import { Facts, unseenMs } from './failover-facts.ts';
import { quantile } from '../chaos/checkers/quantile.ts';
import { renderCurves, renderRounds, timesOf } from './failover-report.ts';
import { isSteady, playRound, switchesOf } from './failover-rounds.ts';
import type { Round } from './failover-rounds.ts';
import { STRIKES } from './failover-strikes.ts';
import type { Strike } from './failover-strikes.ts';
import { Watches } from './failover-watch.ts';
import { UsageError } from '../sim/usage-error.ts';
import { InterruptedError } from './suite.ts';
import type { Bar, Row, RunOptions, Suite } from './suite.ts';

const NODES = 5;
const WRITE_EVERY_MS = 50;
const STEADY_WRITES = 200;
const START_LIMIT_MS = 60_000;
const STEADY_LIMIT_MS = 60_000;
const IDLE_MS = 20_000;
/** Time after the last write for its traffic to end and the nodes to start resting. */
const SETTLE_MS = 6_000;
const BUSY_PROCESSES = 4;
const SATURATED_SECONDS = 60;

const READABLE = 'write → readable on all';
const SWITCHES = 'false switches, cores saturated';
const IDLE = 'idle node';

export const failover: Suite = {
  name: 'failover',
  describe: 'times of failover and failback under faults',
  packages: [],
  size: { what: 'rounds of each fault', usual: 20 },
  options: {
    cluster: { value: 'containers', describe: 'containers, or processes where there is no Docker' },
    'saturated-seconds': { value: String(SATURATED_SECONDS), describe: 'how long both cores are kept busy' },
    out: {
      value: 'bench/results',
      describe: 'directory for the times of every round (JSON) and a plot (SVG)',
    },
  },
  bars: [
    atMost(`${READABLE}, p50`, BUDGETS_MS.gossipMedian),
    atMost(`${READABLE}, p99`, BUDGETS_MS.gossip),
    ...dropped('black-hole'),
    ...dropped('one-way'),
    atMost('kill → noticed by all others, p99', BUDGETS_MS.noticed),
    atMost('both-cut → sync_mode NONE, p99', BUDGETS_MS.failover),
    atMost('both-cut lifted → P2P and equal roots, p99', BUDGETS_MS.recovery),
    atMost(SWITCHES, 0),
    atMost('false switches, in all rounds', 0),
    atMost('start → HTTP answers, p99', BUDGETS_MS.httpAfterStart),
    atMost('start → P2P ready, p99', BUDGETS_MS.p2pAfterStart),
    atMost(IDLE, IDLE_BUDGET_PERCENT),
  ],
  run,
};

function dropped(kind: Strike): readonly Bar[] {
  return [
    atMost(`${kind} → sync_mode HTTP, p99`, BUDGETS_MS.failover),
    atMost(`${kind}, longest unseen fresh write, p99`, BUDGETS_MS.unseen),
    atMost(`${kind} lifted → P2P and equal roots, p99`, BUDGETS_MS.recovery),
  ];
}

function atMost(what: string, limit: number): Bar {
  return { what, against: null, limit: { atMost: limit } };
}

async function run({ n, say, options }: RunOptions): Promise<readonly Row[]> {
  const backend = worldOf(options['cluster'] ?? '');
  const saturatedMs = secondsOf(options['saturated-seconds'] ?? '') * 1000;
  const interrupt = listenForInterrupts();
  try {
    const ours = await measureOurs(backend, n, saturatedMs, say, interrupt.signal);
    console.log(`\n${renderRounds(ours.rounds)}`);
    tellTroubles(ours);
    keep(options['out'] ?? '', backend, ours);
    return rowsOf(ours);
  } catch (error) {
    if (interrupt.signal.aborted) throw new InterruptedError(interrupt.exitCode());
    throw error;
  }
}

function worldOf(text: string): Backend {
  if (text === 'containers' || text === 'processes') return text;
  throw new UsageError(`--cluster is containers or processes, not ${JSON.stringify(text)}`);
}

function secondsOf(text: string): number {
  const seconds = Number(text);
  if (Number.isInteger(seconds) && seconds >= 1 && seconds <= 600) return seconds;
  throw new UsageError('--saturated-seconds is a whole number from 1 to 600');
}

interface Ours {
  readonly rounds: readonly Round[];
  /** acknowledged → readable on the last node, ms, while nothing was wrong */
  readonly readable: readonly number[];
  /** of each node, % of a core */
  readonly idle: readonly number[];
  /** changes of mode while the cores were saturated, one line each */
  readonly saturatedSwitches: readonly string[];
  /** launched → HTTP answers `/health`, ms; one node after the other, while the others run */
  readonly answers: readonly number[];
  /** launched → its API serves, ms, of the same starts */
  readonly serves: readonly number[];
}

async function measureOurs(
  backend: Backend,
  rounds: number,
  saturatedMs: number,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<Ours> {
  const cluster = await openCluster(backend, {
    nodes: NODES,
    runId: `failover-${randomBytes(4).toString('hex')}`,
    progress: say,
    signal,
  });
  const ending = new AbortController();
  const watches = new Watches(cluster.nodes, AbortSignal.any([signal, ending.signal]));
  const listening = watches.listen();
  const facts = new Facts(cluster.nodes, watches, { everyMs: WRITE_EVERY_MS, apiToken: cluster.apiToken });
  try {
    if (!(await watches.until(() => isSteady(watches.all), START_LIMIT_MS)))
      throw new Error(`P2P between all nodes did not come up within ${START_LIMIT_MS} ms`);
    const setting = { cluster, watches, facts, names: cluster.nodes.map(({ name }) => name), signal, say };
    const { played, answers, serves } = await playRounds(setting, rounds);
    // Measured after the rounds: a fresh node costs several times as much as one whose code is compiled.
    const readable = await measureReadable(setting);
    const idle = await measureIdle(setting);
    const saturatedSwitches = await seeFalseSwitches(setting, saturatedMs);
    return { rounds: played, readable, idle, saturatedSwitches, answers, serves };
  } finally {
    facts.close();
    ending.abort();
    const report = await cluster.close();
    await listening;
    for (const left of report.leftovers) say(`left behind: ${left}`);
  }
}

/** What every measurement of one cluster needs. */
interface Setting {
  readonly cluster: Cluster;
  readonly watches: Watches;
  readonly facts: Facts;
  readonly names: readonly string[];
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

async function measureReadable({ watches, facts, names, say }: Setting): Promise<readonly number[]> {
  say(`${STEADY_WRITES} writes while nothing is wrong`);
  if (!(await watches.until(() => isSteady(watches.all), STEADY_LIMIT_MS)))
    throw new Error('no steady state after the rounds');
  const count = facts.facts.length + STEADY_WRITES;
  facts.rotate(names, names);
  const stopReading = facts.readClosely();
  await watches.until(() => facts.facts.length >= count, STEADY_LIMIT_MS).finally(stopReading);
  facts.pause();
  if (!(await watches.until(() => facts.allSeen, STEADY_LIMIT_MS)))
    throw new Error('writes are not seen everywhere although nothing is wrong');
  return facts.facts.slice(-STEADY_WRITES).map((fact) => unseenMs(fact, Date.now()));
}

async function measureIdle({ cluster, say, signal }: Setting): Promise<readonly number[]> {
  say(`the cost of an idle node: ${IDLE_MS / 1000} s`);
  await delay(SETTLE_MS, undefined, { signal });
  const cpuOf = async (): Promise<readonly number[]> =>
    Promise.all(cluster.nodes.map((node) => node.cpuMs()));
  const startedAt = performance.now();
  const before = await cpuOf();
  await delay(IDLE_MS, undefined, { signal });
  const after = await cpuOf();
  const tookMs = performance.now() - startedAt;
  return after.map((cpuMs, i) => (100 * (cpuMs - (before[i] ?? 0))) / tookMs);
}

/** Faults take turns, so that a slow minute of the machine hits all of them. The victims rotate too. */
async function playRounds(
  setting: Setting,
  rounds: number,
): Promise<{ readonly played: readonly Round[] } & Pick<Ours, 'answers' | 'serves'>> {
  const played: Round[] = [];
  const answers: number[] = [];
  const serves: number[] = [];
  const { nodes } = setting.cluster;
  for (let round = 1; round <= rounds; round += 1) {
    for (const kind of STRIKES) {
      const victim = nodes[played.length % nodes.length];
      if (victim === undefined) throw new RangeError('no node to strike');
      const done = await playRound(setting, { kind, round, victim, thorough: round === 1 });
      played.push(done);
      if (kind === 'kill') {
        const { launchedAt, answersAt, servesAt } = await victim.start();
        answers.push(answersAt - launchedAt);
        serves.push(servesAt - launchedAt);
      }
    }
    setting.say(`round ${round} of ${rounds}`);
  }
  return { played, answers, serves };
}

async function seeFalseSwitches(setting: Setting, ms: number): Promise<readonly string[]> {
  const { watches, facts, names, signal, say } = setting;
  say(`${BUSY_PROCESSES} busy processes for ${ms / 1000} s`);
  facts.rotate(names, names);
  const from = Date.now();
  await saturate(BUSY_PROCESSES, ms, signal);
  signal.throwIfAborted();
  facts.pause();
  await watches.until(() => facts.allSeen, START_LIMIT_MS);
  return watches.all.flatMap((watch) => switchesOf(watch, from));
}

function rowsOf(ours: Ours): readonly Row[] {
  const { rounds } = ours;
  const p99 = (kind: Strike, measure: Parameters<typeof timesOf>[2]): number =>
    quantile(timesOf(rounds, kind, measure), 0.99);
  const cuts = (['black-hole', 'one-way'] as const).flatMap((kind) => [
    row(`${kind} → sync_mode HTTP, p99`, p99(kind, 'flip')),
    row(`${kind}, longest unseen fresh write, p99`, p99(kind, 'unseen')),
    row(`${kind} lifted → P2P and equal roots, p99`, p99(kind, 'healed')),
  ]);
  const falseSwitches = rounds.reduce((sum, round) => sum + round.falseSwitches.length, 0);
  return [
    row(`${READABLE}, p50`, quantile(ours.readable, 0.5)),
    row(`${READABLE}, p99`, quantile(ours.readable, 0.99)),
    ...cuts,
    row('both-cut → sync_mode NONE, p99', p99('both-cut', 'flip')),
    row('both-cut lifted → P2P and equal roots, p99', p99('both-cut', 'healed')),
    row('kill → noticed by all others, p99', p99('kill', 'detect')),
    row('freeze → noticed by all others, p99', p99('freeze', 'detect')),
    row('thaw → P2P and equal roots, p99', p99('freeze', 'healed')),
    row('start → HTTP answers, p99', quantile(ours.answers, 0.99)),
    row('start → API serves, p99', quantile(ours.serves, 0.99)),
    row('start → P2P ready, p99', p99('kill', 'ready')),
    { ...row(SWITCHES, ours.saturatedSwitches.length), unit: 'switches' },
    { ...row('false switches, in all rounds', falseSwitches), unit: 'switches' },
    { ...row(IDLE, Math.max(...ours.idle)), unit: '% of a core' },
  ];
}

function row(what: string, ours: number): Row {
  return { what, unit: 'ms', better: 'lower', ours, peers: {} };
}

/** Reasons to distrust the times of a round. */
function tellTroubles({ rounds, saturatedSwitches }: Ours): void {
  for (const line of saturatedSwitches) console.log(`note: cores saturated: ${line}`);
  for (const { kind, round, victim, unproven, late, refused, falseSwitches } of rounds) {
    const troubles = [
      ...unproven.map((claim) => `failed: ${claim}`),
      ...late.map((what) => `timed out: ${what}`),
      ...(refused > 0 ? [`${refused} writes refused`] : []),
      ...falseSwitches,
    ];
    if (troubles.length > 0)
      console.log(`note: ${kind} of ${victim}, round ${round}: ${troubles.join('; ')}`);
  }
}

function keep(directory: string, backend: Backend, measured: Ours): void {
  mkdirSync(directory, { recursive: true });
  const file = path.join(directory, `failover-${backend}`);
  writeFileSync(`${file}.json`, `${JSON.stringify({ backend, nodes: NODES, ...measured }, null, 2)}\n`);
  const { rounds } = measured;
  const chart = renderCurves(`Failover and failback of five nodes (${backend})`, [
    { name: 'dropped → HTTP', times: timesOf(rounds, 'black-hole', 'flip'), budgetMs: BUDGETS_MS.failover },
    {
      name: 'longest unseen write',
      times: timesOf(rounds, 'black-hole', 'unseen'),
      budgetMs: BUDGETS_MS.unseen,
    },
    { name: 'killed → noticed', times: timesOf(rounds, 'kill', 'detect'), budgetMs: BUDGETS_MS.noticed },
    {
      name: 'lifted → P2P, equal roots',
      times: timesOf(rounds, 'black-hole', 'healed'),
      budgetMs: BUDGETS_MS.recovery,
    },
  ]);
  writeFileSync(`${file}.svg`, chart);
  console.log(`every round: ${file}.json, plot: ${file}.svg`);
}
