/**
 * Compares this checkout with another one: the write rate of five nodes, their idle memory, failover and failback. Both
 * builds get the same load from this checkout's code, by turns, so the ratios hold on any machine.
 */
import { Option } from 'commander';
import { whole } from '../../chaos/core/util/whole-number.ts';
import { modeAfterCut, RECOVERY } from '../../gate/budgets.ts';
import { buildNode } from '../build.ts';
import { startAethel } from '../cluster/aethel.ts';
import { idle, oneNode, spread } from '../cluster/measures.ts';
import { METRICS } from '../cluster/metrics.ts';
import { BLACK_HOLE, groupMeasurements, reportUnlessPassed, runSteps } from '../failover/lab-run.ts';
import { labOptionsOf, type Build } from '../nodes.ts';
import { withSandbox } from '../sandbox.ts';
import { median, onlyOption, type Context, type Row, type Suite } from '../suite.ts';
import { prepareCheckout } from './checkout.ts';
import { byTurns, describePair, rowsOf, type Compared, type Pair } from './pairs.ts';

/** A change may cost a fifth of the write rate, and 15 % of time or memory. */
const RATE = { atLeast: 0.8 };
const COST = { atMost: 1.15 };

const COMPARED = {
  oneNode: { ...METRICS.oneNode, threshold: RATE },
  oneNodeCpuUs: METRICS.oneNodeCpuUs,
  spread: { ...METRICS.spread, threshold: RATE },
  spreadCpuUs: METRICS.spreadCpuUs,
  memoryMb: { ...METRICS.memoryMb, threshold: COST },
  failover: { name: 'failover: P2P dropped → sync_mode HTTP', unit: 'ms', threshold: COST },
  failback: { name: 'failback: lifted → P2P and new writes everywhere', unit: 'ms', threshold: COST },
} satisfies Compared;

const MEASURES = ['writes', 'memory', 'failover'] as const;
/** How long the warm-up and the idle time are, in multiples of `--seconds`. */
const WARM_UP_FACTOR = 3;
const IDLE_FACTOR = 5;

interface Options {
  readonly against: string;
  readonly pairs: number;
  readonly seconds: number;
  readonly rounds: number;
  readonly only: readonly (typeof MEASURES)[number][];
}

export const compare: Suite<Options> = {
  name: 'compare',
  description: 'this checkout beside another: write rate, idle memory, failover and failback',
  options: [
    new Option(
      '--against <checkout>',
      'a git revision, or a directory in which npm ci has run',
    ).makeOptionMandatory(),
    whole('--pairs <n>', 'turns of each build; the median ratio counts', 1, 100).default(5),
    whole('--seconds <n>', 'length of a load; warm-up and idle time grow with it', 1, 10).default(2),
    whole('--rounds <n>', 'failovers in one turn', 1, 100).default(10),
    onlyOption(MEASURES),
  ],
  run,
};

async function run(options: Options, context: Context): Promise<readonly Row[]> {
  const { against, pairs, only } = options;
  const { sandbox, progress } = context;
  const checkout = await prepareCheckout(against, context);
  progress('building both');
  const builds = { new: await buildNode(sandbox), old: await buildNode(sandbox, checkout) };
  for (const [side, { command, env }] of Object.entries(builds))
    console.log(`${side}: ${command.join(' ')}, NODE_OPTIONS=${env['NODE_OPTIONS'] ?? ''}`);
  console.log(`old is ${against}; medians of ${pairs} pairs`);

  const rows: Row[] = [];
  if (only.includes('writes') || only.includes('memory'))
    rows.push(...(await compareLoad(builds, options, context)));
  if (only.includes('failover')) rows.push(...(await compareFailover(builds, options, context)));
  return rows;
}

/** Each pair has fresh clusters, because processes of the same build differ in how V8 compiles them. */
async function compareLoad(
  builds: Pair<Build>,
  { pairs, seconds, only }: Options,
  { signal, progress }: Context,
): Promise<readonly Row[]> {
  const ms = 1_000 * seconds;
  return comparePairs(pairs, progress, (pair) =>
    withSandbox(signal, async (sandbox) => {
      const clusters = await byTurns(pair, async (side) => (await startAethel(builds[side], sandbox))[0]);
      try {
        const [idleNew, idleOld] = only.includes('memory')
          ? await idle([clusters.new, clusters.old], IDLE_FACTOR * ms)
          : [];
        const loaded = await byTurns(pair, async (side) => {
          if (!only.includes('writes')) return {};
          await spread(clusters[side], WARM_UP_FACTOR * ms);
          return { ...(await oneNode(clusters[side], ms)), ...(await spread(clusters[side], ms)) };
        });
        return { new: { ...idleNew, ...loaded.new }, old: { ...idleOld, ...loaded.old } };
      } finally {
        clusters.new.close();
        clusters.old.close();
      }
    }),
  );
}

/** Each turn is one run of the lab, on a cluster of its own. */
async function compareFailover(
  builds: Pair<Build>,
  { pairs, rounds }: Options,
  context: Context,
): Promise<readonly Row[]> {
  let doubtfulRuns = 0;
  const measure = async (side: keyof typeof builds): Promise<Readonly<Record<string, number>>> => {
    const build = labOptionsOf(builds[side]);
    const results = await runSteps({ backend: 'processes', build, steps: [BLACK_HOLE], rounds }, context);
    if (!reportUnlessPassed(`${side} build`, results)) doubtfulRuns += 1;

    const series = groupMeasurements(results);
    const getMedian = (name: string): number => median(series.get(name)?.times ?? [NaN]);
    return { failover: getMedian(modeAfterCut('a node', 'HTTP')), failback: getMedian(RECOVERY) };
  };

  const rows = await comparePairs(pairs, context.progress, (pair) => byTurns(pair, measure));
  // A median would hide these.
  return [
    ...rows,
    { name: 'runs that did not pass', unit: 'runs', value: doubtfulRuns, threshold: { atMost: 0 } },
  ];
}

async function comparePairs(
  count: number,
  progress: Context['progress'],
  measure: (pair: number) => Promise<Pair<Readonly<Record<string, number>>>>,
): Promise<readonly Row[]> {
  const pairs = [];
  for (let pair = 0; pair < count; pair += 1) {
    const measured = await measure(pair);
    progress(`pair ${pair + 1} of ${count}, new / old: ${describePair(COMPARED, measured)}`);
    pairs.push(measured);
  }
  return rowsOf(COMPARED, pairs);
}
