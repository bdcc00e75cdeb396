/**
 * The benchmark suite `takeover`, which shows how long clients wait when P2P fails silently and HTTP takes over, and
 * what that speed costs. It measures this checkout ("new") beside another checkout ("old"), on five node processes.
 *
 * In this folder, cuts.ts measures the waits, costs.ts measures the costs, and network.ts drops and delays packets.
 */
import { createWholeNumberOption } from '../../chaos/core/util/whole-number.ts';
import { spawnBusyProcess } from '../../gate/cluster/processes/busy-process.ts';
import { buildNode, THIS_CHECKOUT } from '../build.ts';
import { startAethel } from '../cluster/aethel.ts';
import { SERVER_COUNT, type ClusterUnderTest } from '../cluster/cluster-under-test.ts';
import { createAgainstOption, prepareCheckout } from '../compare/checkout.ts';
import { createComparisonRows, runForBothBuilds, type Pair } from '../compare/pairs.ts';
import { startSites } from '../ledger/sites.ts';
import { assertNftablesUsable } from '../nft-table.ts';
import { getNodeUrl, reservePorts, type NodeBuild } from '../nodes.ts';
import { formatNumber } from '../report.ts';
import { runInSandbox, type Sandbox } from '../sandbox.ts';
import { computeMedian, createOnlyOption, type ResultRow, type Suite, type SuiteContext } from '../suite.ts';
import { measureFullLoad, measureProcessorCost, type FullLoadResult } from './costs.ts';
import {
  createPayer,
  createReplicatedWriter,
  createWriter,
  measureSlowestOperations,
  PHASES,
  type Phase,
  type SteadyClient,
} from './cuts.ts';
import { createNodeNetwork, NODE_GROUP_ID, type NodeNetwork } from './network.ts';

const CLIENT_NAMES = ['majority', 'plain', 'payments'] as const;
const WRITE_KINDS = ['plain', 'majority'] as const;
/** The measurements under full load. Those that end in `-busy` run beside busy loops. */
const LOAD_NAMES = ['load-plain', 'load-majority', 'load-plain-busy', 'load-majority-busy'] as const;
const MEASUREMENT_NAMES = [...CLIENT_NAMES, ...LOAD_NAMES, 'processor'] as const;
type ClientName = (typeof CLIENT_NAMES)[number];

const CLIENT_DESCRIPTIONS: Readonly<Record<ClientName, string>> = {
  majority: 'slowest write with w=majority',
  plain: 'slowest plain write, until readable elsewhere',
  payments: 'slowest payment',
};

const BUSY_LOOP_COUNT = 6;
/** A busy loop exits by itself after this time. The benchmark normally kills it much earlier. */
const MAX_BUSY_LOOP_MS = 300_000;
const WARM_UP_MS = 4_000;
const TURN_MS = 1_000;
const MIN_RATE_RATIO = 0.95;
const MAX_HEDGED_PERCENT = 5;

interface Options {
  /** The directory or the git revision of the old build. */
  readonly against: string;
  readonly rounds: number;
  readonly pairs: number;
  readonly turns: number;
  /** The round trip between distant nodes in ms, or 0 to skip those measurements. */
  readonly roundTrip: number;
  readonly only: readonly (typeof MEASUREMENT_NAMES)[number][];
}

/** A build of the node, and the checkout whose ledger runs on it. */
interface Version {
  readonly build: NodeBuild;
  readonly checkout: string;
}

/** Five running nodes. */
interface TestCluster {
  readonly plain: ClusterUnderTest;
  readonly majority: ClusterUnderTest;
  readonly nodeUrls: readonly string[];
  readonly network: NodeNetwork;
  readonly sandbox: Sandbox;
}

export const takeoverSuite: Suite<Options> = {
  name: 'takeover',
  description: 'compare with another version how long clients wait when P2P is cut and healed',
  options: [
    createAgainstOption(),
    createWholeNumberOption('--rounds <n>', 'number of cuts for each client and build', 1, 100).default(5),
    createWholeNumberOption('--pairs <n>', 'how often each build is put under full load', 1, 100).default(5),
    createWholeNumberOption('--turns <n>', 'how many turns of 1 s each build gets in a pair', 1, 30).default(
      10,
    ),
    createWholeNumberOption(
      '--round-trip <ms>',
      'the cuts are repeated with this round trip between the nodes; 0 skips that',
      0,
      1_000,
    ).default(100),
    createOnlyOption(MEASUREMENT_NAMES),
  ],
  run,
};

async function run(options: Options, context: SuiteContext): Promise<readonly ResultRow[]> {
  const { sandbox, reportProgress } = context;
  assertNftablesUsable('install nftables and run the benchmark as root');

  const oldCheckout = await prepareCheckout(options.against, context);
  reportProgress('building both versions');
  const versions = {
    new: { build: await buildNode(sandbox), checkout: THIS_CHECKOUT },
    old: { build: await buildNode(sandbox, oldCheckout), checkout: oldCheckout },
  };

  const rows: ResultRow[] = [];
  const clientNames = CLIENT_NAMES.filter((name) => options.only.includes(name));
  for (const roundTripMs of new Set([0, options.roundTrip])) {
    for (const clientName of clientNames)
      rows.push(
        ...(await compareCuts(versions, { clientName, roundTripMs, rounds: options.rounds }, context)),
      );
  }
  if (LOAD_NAMES.some((name) => options.only.includes(name)))
    rows.push(...(await compareFullLoad(versions, options, context)));
  if (options.only.includes('processor')) rows.push(...(await compareProcessorCost(versions, context)));
  return rows;
}

/** Compares the median of the rounds' slowest operations in each phase. The ranges are shown as progress. */
async function compareCuts(
  versions: Pair<Version>,
  measurement: { readonly clientName: ClientName; readonly roundTripMs: number; readonly rounds: number },
  { signal, reportProgress }: SuiteContext,
): Promise<readonly ResultRow[]> {
  const { clientName, roundTripMs, rounds } = measurement;
  const distance = roundTripMs === 0 ? '' : `, round trip ${roundTripMs} ms`;
  const subject = CLIENT_DESCRIPTIONS[clientName] + distance;

  const pair = await runForBothBuilds(0, (versionName) =>
    runOnTestCluster(versions[versionName], roundTripMs, signal, async (testCluster) => {
      const client = await createClient(clientName, testCluster, versions[versionName]);
      const slowestMs = await measureSlowestOperations(client, testCluster.network, rounds, signal);

      const summaries = PHASES.map((phase) => `${phase} ${formatMedianAndRange(slowestMs[phase])}`);
      reportProgress(`${subject}, ${versionName}: ${summaries.join('; ')}`);
      return Object.fromEntries(PHASES.map((phase) => [phase, computeMedian(slowestMs[phase])]));
    }),
  );

  const createMetric = (phase: Phase) => [phase, { name: `${subject}: ${phase}`, unit: 'ms' }] as const;
  return createComparisonRows(Object.fromEntries(PHASES.map(createMetric)), [pair]);
}

async function createClient(
  name: ClientName,
  testCluster: TestCluster,
  version: Version,
): Promise<SteadyClient> {
  switch (name) {
    case 'majority':
      return createWriter(testCluster.majority);
    case 'plain':
      return createReplicatedWriter(testCluster.plain);
    case 'payments':
      return createPayer(
        await startSites(testCluster.nodeUrls, testCluster.sandbox, { checkout: version.checkout }),
      );
  }
}

/** Compares the write rates of healthy clusters, and reports the new build's largest share of hedged writes. */
async function compareFullLoad(
  versions: Pair<Version>,
  options: Options,
  { signal, reportProgress }: SuiteContext,
): Promise<readonly ResultRow[]> {
  const { pairs: pairCount } = options;
  const maxHedgedPercents = new Map<string, number>();
  const pairs: Pair<Record<string, number>>[] = [];

  for (let pairIndex = 0; pairIndex < pairCount; pairIndex += 1) {
    // Each pair has new clusters, because V8 optimises each process differently.
    const pair: Pair<Record<string, number>> = { old: {}, new: {} };
    await runOnTestCluster(versions.old, 0, signal, (oldCluster) =>
      runOnTestCluster(versions.new, 0, signal, async (newCluster) => {
        for await (const { name, results } of runLoads(
          { old: oldCluster, new: newCluster },
          pairIndex,
          options,
        )) {
          pair.old[name] = results.old.writesPerSecond;
          pair.new[name] = results.new.writesPerSecond;
          maxHedgedPercents.set(name, Math.max(results.new.hedgedPercent, maxHedgedPercents.get(name) ?? 0));
        }
      }),
    );
    const ratios = Object.entries(pair.new).map(([name, rate]) =>
      formatNumber(rate / (pair.old[name] ?? NaN)),
    );
    reportProgress(`full load, pair ${pairIndex + 1} of ${pairCount}, new / old: ${ratios.join(', ')}`);
    pairs.push(pair);
  }

  return [...maxHedgedPercents].flatMap(([name, hedgedPercent]) => [
    ...createComparisonRows({ [name]: { name, unit: '1/s', threshold: { atLeast: MIN_RATE_RATIO } } }, pairs),
    {
      name: '… hedged, worst run',
      unit: '%',
      value: hedgedPercent,
      threshold: { atMost: MAX_HEDGED_PERCENT },
    },
  ]);
}

/** Warms the clusters up, and measures both kinds of write, first alone and then beside busy loops. */
async function* runLoads(clusters: Pair<TestCluster>, pairIndex: number, { only, turns }: Options) {
  const usedKinds = WRITE_KINDS.filter((kind) => only.some((name) => name.startsWith(`load-${kind}`)));
  for (const kind of usedKinds) {
    await runForBothBuilds(pairIndex, (versionName) =>
      measureFullLoad(clusters[versionName][kind], clusters[versionName].nodeUrls, WARM_UP_MS),
    );
  }

  for (const busyLoopCount of [0, BUSY_LOOP_COUNT]) {
    for (let i = 0; i < busyLoopCount; i += 1)
      clusters.new.sandbox.registerProcess(spawnBusyProcess(MAX_BUSY_LOOP_MS, { detached: true }));

    const condition = busyLoopCount === 0 ? 'full load' : `full load beside ${busyLoopCount} busy loops`;
    const chosenKinds = usedKinds.filter((kind) =>
      only.includes(`load-${kind}${busyLoopCount === 0 ? '' : '-busy'}`),
    );
    for (const kind of chosenKinds) {
      const name = `${condition}: ${kind === 'plain' ? 'plain writes' : 'w=majority'}`;
      yield { name, results: await measureInTurns(clusters, kind, pairIndex, turns) };
    }
  }
}

/**
 * Puts the two clusters under load in short turns, and returns the mean results of each. The speed of a shared machine
 * drifts by a quarter within a minute, and short turns expose both builds to the same drift. Beside busy
 * loops, the rate of a single turn varies by a factor of two, so a pair needs many turns.
 */
async function measureInTurns(
  clusters: Pair<TestCluster>,
  kind: (typeof WRITE_KINDS)[number],
  pairIndex: number,
  turnCount: number,
): Promise<Pair<FullLoadResult>> {
  const turns: Pair<FullLoadResult>[] = [];
  for (let turnIndex = 0; turnIndex < turnCount; turnIndex += 1) {
    const turn = await runForBothBuilds(pairIndex + turnIndex, (versionName) =>
      measureFullLoad(clusters[versionName][kind], clusters[versionName].nodeUrls, TURN_MS),
    );
    turns.push(turn);
  }

  const computeMeans = (results: readonly FullLoadResult[]): FullLoadResult => ({
    writesPerSecond: results.reduce((sum, result) => sum + result.writesPerSecond, 0) / turnCount,
    hedgedPercent: results.reduce((sum, result) => sum + result.hedgedPercent, 0) / turnCount,
  });
  return {
    old: computeMeans(turns.map((turn) => turn.old)),
    new: computeMeans(turns.map((turn) => turn.new)),
  };
}

async function compareProcessorCost(
  versions: Pair<Version>,
  { signal, reportProgress }: SuiteContext,
): Promise<readonly ResultRow[]> {
  reportProgress('processor time at 50 writes/s');
  const pair = await runForBothBuilds(0, (versionName) =>
    runOnTestCluster(versions[versionName], 0, signal, async ({ plain, network }) => {
      const { healthyCores, droppedCores } = await measureProcessorCost(plain, network);
      return { healthyCores, droppedCores, factor: droppedCores / healthyCores };
    }),
  );

  const metrics = {
    healthyCores: { name: '50 writes/s: processor time over P2P', unit: 'cores' },
    droppedCores: { name: '… with the P2P ports dropped', unit: 'cores' },
    factor: { name: '… dropped / healthy', unit: '×' },
  };
  return createComparisonRows(metrics, [pair]);
}

/** Starts five nodes, calls `measure`, and removes the nodes again. */
function runOnTestCluster<T>(
  { build }: Version,
  roundTripMs: number,
  signal: AbortSignal,
  measure: (testCluster: TestCluster) => Promise<T>,
): Promise<T> {
  return runInSandbox(signal, async (sandbox) => {
    const allPorts = await reservePorts(SERVER_COUNT);
    const network = await createNodeNetwork(allPorts, roundTripMs);
    try {
      const [plain, majority] = await startAethel(build, sandbox, {
        allPorts,
        gid: NODE_GROUP_ID,
        detached: true,
      });
      return await measure({ plain, majority, nodeUrls: allPorts.map(getNodeUrl), network, sandbox });
    } finally {
      await network.close();
    }
  });
}

function formatMedianAndRange(valuesMs: readonly number[]): string {
  const range = `${Math.round(Math.min(...valuesMs))} to ${Math.round(Math.max(...valuesMs))}`;
  return `${Math.round(computeMedian(valuesMs))} ms (${range})`;
}
