/**
 * The benchmark suite `cluster`, which measures what a replicated write costs. It runs five Aethel nodes (this
 * project's server program) and five etcd members on this machine, and loads the two clusters alternately. ../README.md
 * describes the method, and aethel.ts explains what an acknowledged write guarantees in each system.
 *
 * In this folder, measurements.ts contains the individual measurements, load.ts generates their load, and metrics.ts
 * converts their results into table rows.
 */
import { createWholeNumberOption } from '../../chaos/core/util/whole-number.ts';
import { buildNode } from '../build.ts';
import type { NodeBuild } from '../nodes.ts';
import { createOnlyOption, type SuiteContext, type ResultRow, type Suite } from '../suite.ts';
import { startAethel } from './aethel.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { readEtcdVersion, startEtcd } from './etcd.ts';
import { measureLightLoad } from './light-load.ts';
import {
  measureIdleCost,
  measureOneClientLatency,
  measureOneNodeWrites,
  measureOutage,
  measureOverwrites,
  measureReplicationDelay,
  measureSpreadWrites,
} from './measurements.ts';
import { SampleCollector } from './metrics.ts';
import { warmUp } from './warm-up.ts';

/** The measurements that are repeated in every round, by their names in `--only`. */
const REPEATED_MEASUREMENTS = {
  'one-node': measureOneNodeWrites,
  spread: measureSpreadWrites,
  'one-client': measureOneClientLatency,
  readable: measureReplicationDelay,
} as const;
/** The measurements that run once after the rounds. The outage comes last, because it kills a server. */
const FINAL_MEASUREMENTS = { overwrite: measureOverwrites, outage: measureOutage } as const;
const MEASUREMENT_NAMES = ['light', 'idle', ...Object.keys(REPEATED_MEASUREMENTS), 'overwrite', 'outage'];
/**
 * The measurements that also run with `w=majority`, which makes our nodes acknowledge a write only when a majority
 * has stored it, as etcd does. The other measurements do not depend on this parameter.
 */
const MAJORITY_MEASUREMENT_NAMES: readonly string[] = ['one-node', 'spread', 'one-client'];

interface Options {
  readonly rounds: number;
  /** The names of the selected measurements. */
  readonly only: readonly string[];
}

export const clusterSuite: Suite<Options> = {
  name: 'cluster',
  description: 'measure the cost of replicated writes on five nodes, compared with five members of etcd',
  options: [
    createWholeNumberOption(
      '--rounds <n>',
      'how often each cluster is measured; the median is reported',
      1,
      100,
    ).default(2),
    createOnlyOption(MEASUREMENT_NAMES),
  ],
  run,
};

async function run(options: Options, context: SuiteContext): Promise<readonly ResultRow[]> {
  const installedEtcdVersion = readEtcdVersion();
  const hasEtcd = installedEtcdVersion !== null;
  console.log(installedEtcdVersion ?? 'etcd is not installed, so the results have no comparison with etcd');

  context.reportProgress('building the node');
  const build = await buildNode(context.sandbox);

  // The measurement under light load starts its own clusters. It runs first, while no other cluster is running.
  const lightLoadRows = options.only.includes('light') ? await measureLightLoad(build, hasEtcd, context) : [];
  const isOnlyLightLoadSelected = options.only.every((name) => name === 'light');
  if (isOnlyLightLoadSelected) return lightLoadRows;

  const sideBySideRows = await measureSideBySide(build, hasEtcd, options, context);
  return [...sideBySideRows, ...lightLoadRows];
}

/** Starts both clusters, and takes all selected measurements except the light load. */
async function measureSideBySide(
  build: NodeBuild,
  hasEtcd: boolean,
  options: Options,
  { sandbox, reportProgress }: SuiteContext,
): Promise<readonly ResultRow[]> {
  reportProgress('starting the clusters');
  const [aethel, aethelWithMajority] = await startAethel(build, sandbox);
  const etcd = hasEtcd ? await startEtcd(sandbox) : null;
  const clusters = etcd === null ? [aethel] : [aethel, etcd];

  try {
    const samples = await collectSamples(clusters, aethelWithMajority, options, reportProgress);

    const defaultRows = samples.createRows(aethel, etcd);
    const majorityRows = samples.createRows(aethelWithMajority, etcd);
    const labelledMajorityRows = majorityRows.map((row) => ({ ...row, name: `${row.name}, w=majority` }));
    return [...defaultRows, ...labelledMajorityRows];
  } finally {
    for (const cluster of [...clusters, aethelWithMajority]) cluster.close();
  }
}

/**
 * Takes the selected measurements of running clusters.
 *
 * @param clusters Our cluster, followed by etcd if it is installed.
 * @param aethelWithMajority A second handle to our cluster, which writes with `w=majority`.
 */
async function collectSamples(
  clusters: readonly ClusterUnderTest[],
  aethelWithMajority: ClusterUnderTest,
  { rounds, only: selectedNames }: Options,
  reportProgress: (line: string) => void,
): Promise<SampleCollector> {
  const samples = new SampleCollector();

  if (selectedNames.includes('idle')) {
    reportProgress('idle');
    const idleSamples = await measureIdleCost(clusters);
    clusters.forEach((cluster, index) => samples.add(cluster, idleSamples[index] ?? {}));
  }

  const repeatedMeasurements = Object.entries(REPEATED_MEASUREMENTS).filter(([name]) =>
    selectedNames.includes(name),
  );
  const needsWarmUp = repeatedMeasurements.length > 0 || selectedNames.includes('overwrite');
  if (needsWarmUp) {
    // Our nodes warm up last, so that they do not cool down again while etcd warms up.
    for (const cluster of clusters.toReversed()) await warmUp(cluster, reportProgress);
  }

  for (let round = 1; round <= rounds; round += 1) {
    for (const [name, measure] of repeatedMeasurements) {
      reportProgress(`${name}, round ${round} of ${rounds}`);
      const includesMajority = MAJORITY_MEASUREMENT_NAMES.includes(name);
      const measuredClusters = includesMajority ? [...clusters, aethelWithMajority] : clusters;
      for (const cluster of measuredClusters) samples.add(cluster, await measure(cluster));
    }
  }

  for (const [name, measure] of Object.entries(FINAL_MEASUREMENTS)) {
    if (!selectedNames.includes(name)) continue;

    reportProgress(name);
    for (const cluster of clusters) samples.add(cluster, await measure(cluster));
  }

  return samples;
}
