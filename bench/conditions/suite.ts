/**
 * The benchmark suite `conditions`, which compares our conditional writes with etcd's transactions under contention
 * and faults. It uses the clusters and the load of ../cluster, and ../README.md describes the method.
 */
import { createWholeNumberOption } from '../../chaos/core/util/whole-number.ts';
import { buildNode } from '../build.ts';
import { startAethel } from '../cluster/aethel.ts';
import { readEtcdVersion, startEtcd } from '../cluster/etcd.ts';
import { SampleCollector } from '../cluster/metrics.ts';
import { createOnlyOption, type ResultRow, type Suite, type SuiteContext } from '../suite.ts';
import { measureOneKey, measurePauses } from './measurements.ts';

interface Options {
  readonly rounds: number;
  readonly warmUp: number;
  /** The names of the selected measurements. */
  readonly only: readonly string[];
}

export const conditionsSuite: Suite<Options> = {
  name: 'conditions',
  description: 'measure conditional writes under contention and faults, compared with transactions of etcd',
  options: [
    createWholeNumberOption(
      '--rounds <n>',
      'how often each cluster is measured; the median is reported',
      1,
      100,
    ).default(3),
    createWholeNumberOption(
      '--warm-up <n>',
      'how many rounds our nodes run before that, unmeasured',
      0,
      100,
    ).default(6),
    createOnlyOption(['one-key', 'pause']),
  ],
  run,
};

async function run(
  { rounds, warmUp, only }: Options,
  { sandbox, reportProgress }: SuiteContext,
): Promise<readonly ResultRow[]> {
  const etcdVersion = readEtcdVersion();
  console.log(etcdVersion ?? 'etcd is not installed, so the results have no comparison with etcd');

  reportProgress('building the node, and starting the clusters');
  const [, aethel] = await startAethel(await buildNode(sandbox), sandbox);
  const etcd = etcdVersion === null ? null : await startEtcd(sandbox);
  const clusters = etcd === null ? [aethel] : [aethel, etcd];

  try {
    // etcd is compiled ahead of time, so one load suffices to open its connections and grow its files.
    if (etcd !== null) await measureOneKey(etcd);
    for (let round = 1; round <= warmUp; round += 1) {
      reportProgress(`warming up, round ${round} of ${warmUp}`);
      await measureOneKey(aethel);
    }

    const samples = new SampleCollector();
    if (only.includes('one-key')) {
      for (let round = 1; round <= rounds; round += 1) {
        reportProgress(`one-key, round ${round} of ${rounds}`);
        for (const cluster of clusters) samples.add(cluster, await measureOneKey(cluster));
      }
    }

    // The pause comes last, because it kills a server.
    if (only.includes('pause')) {
      reportProgress('pause');
      for (const cluster of clusters) samples.add(cluster, await measurePauses(cluster));
    }
    return samples.createRows(aethel, etcd);
  } finally {
    for (const cluster of clusters) cluster.close();
  }
}
