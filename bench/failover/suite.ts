/**
 * Measures failover and failback of five real nodes: many rounds of every fault with quantiles, the time that gossip
 * takes, and false mode switches on a saturated machine. README.md says how it measures.
 */
import { Option } from 'commander';
import type { Backend } from '../../chaos/core/cluster.ts';
import { FAULT_EVENT } from '../../chaos/core/history/events.ts';
import type { Op } from '../../chaos/core/history/op.ts';
import { quantile } from '../../chaos/core/util/quantile.ts';
import { whole } from '../../chaos/core/util/whole-number.ts';
import { TimelineBuilder } from '../../chaos/report/timeline.ts';
import { BUDGETS_MS } from '../../gate/budgets.ts';
import { OBSERVED } from '../../gate/observations.ts';
import { LATTICE } from '../../gate/target.ts';
import { buildNode } from '../build.ts';
import { labOptionsOf } from '../nodes.ts';
import type { Context, Row, Suite } from '../suite.ts';
import { BLACK_HOLE, groupMeasurements, NODE_COUNT, reportUnlessPassed, runSteps } from './lab-run.ts';
import type { LabRunOptions } from './lab-run.ts';

interface Options {
  readonly cluster: Backend;
  readonly rounds: number;
  readonly saturatedSeconds: number;
}

type Nodes = Pick<LabRunOptions, 'backend' | 'build'>;

const FAULTS = {
  'black-hole': BLACK_HOLE,
  'one-way': { ...BLACK_HOLE, direction: 'in' },
  'both-cut': { isolate: 'one', after: '1s', for: '3s' },
  kill: { kill: 'one', after: '1s', for: '1s' },
  freeze: { freeze: 'one', after: '1s', for: '3s' },
};
/** A fresh node is several times slower than one whose code is compiled, so the first writes do not count. */
const WARM_UP_MS = 10_000;
const GOSSIP_MS = 10_000;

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
  const build = cluster === 'processes' ? labOptionsOf(await buildNode(context.sandbox)) : {};
  const nodes = { backend: cluster, build };
  return [
    ...(await measureFaults(nodes, rounds, context)),
    ...(await measureGossip(nodes, context)),
    await countFalseSwitches(nodes, saturatedSeconds, context),
  ];
}

async function measureFaults(nodes: Nodes, rounds: number, context: Context): Promise<readonly Row[]> {
  const rows: Row[] = [];
  let doubtfulRuns = 0;
  for (const [fault, step] of Object.entries(FAULTS)) {
    context.progress(`${rounds} rounds of ${fault}`);
    const results = await runSteps({ ...nodes, steps: [step], rounds }, context);
    if (!reportUnlessPassed(fault, results)) doubtfulRuns += 1;

    for (const [name, { times, budgetMs }] of groupMeasurements(results))
      rows.push(createTimeRow(`${fault}: ${name}, p99`, times, 0.99, budgetMs));
  }
  return [
    ...rows,
    { name: 'runs that did not pass', unit: 'runs', value: doubtfulRuns, threshold: { atMost: 0 } },
  ];
}

async function measureGossip(nodes: Nodes, context: Context): Promise<readonly Row[]> {
  context.progress('writes without a fault');
  const timeline = new TimelineBuilder(LATTICE.createLayout(NODE_COUNT).nodes, LATTICE.workloads);
  let from = Infinity;
  const act: LabRunOptions['act'] = async ({ lab: { history, time, signal } }) => {
    from = history.now() + WARM_UP_MS;
    await time.wait(WARM_UP_MS + GOSSIP_MS, signal);
  };
  await runSteps({ ...nodes, steps: [], rounds: 1, act, listener: (op) => timeline.add(op) }, context);

  const writes = timeline
    .build()
    .writes.filter(({ ackedAt }) => ackedAt >= from && ackedAt < from + GOSSIP_MS);
  const times = writes.map(({ tookMs }) => tookMs ?? Infinity);
  return [
    createTimeRow('write → readable on all, p50', times, 0.5, BUDGETS_MS.gossipMedian),
    createTimeRow('write → readable on all, p99', times, 0.99, BUDGETS_MS.gossip),
  ];
}

/** No link is cut, so every mode but P2P is a false switch. */
async function countFalseSwitches(nodes: Nodes, seconds: number, context: Context): Promise<Row> {
  context.progress(`a busy process beside each node for ${seconds} s`);
  const modes = new Map<string, string>();
  let hasBegun = false;
  let switches = 0;
  const listener = (op: Op): void => {
    hasBegun ||= FAULT_EVENT.is(op) && op.value.phase === 'begun';
    if (!OBSERVED.status.is(op)) return;

    if (hasBegun && op.value.mode !== 'P2P' && modes.get(op.node) === 'P2P') switches += 1;
    modes.set(op.node, op.value.mode);
  };
  const steps = [{ 'cpu-hog': 'all', hogs: 1, after: WARM_UP_MS, for: `${seconds}s` }];
  const results = await runSteps({ ...nodes, steps, rounds: 1, listener }, context);
  reportUnlessPassed('cores saturated', results);

  const isMeasured = hasBegun && results.unproven === null;
  const value = isMeasured ? switches : NaN;
  return { name: 'false switches, cores saturated', unit: 'switches', value, threshold: { atMost: 0 } };
}

function createTimeRow(name: string, times: readonly number[], share: number, budgetMs: number | null): Row {
  const value = times.length === 0 ? NaN : quantile(times, share);
  return { name, unit: 'ms', value, ...(budgetMs !== null && { threshold: { atMost: budgetMs } }) };
}
