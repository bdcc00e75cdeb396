/**
 * What it costs two nodes to become equal after a partition. All their connections pass the lab's proxies, which cut
 * them and count their bytes: all that TCP carries, in both directions, with handshakes, heartbeats and encryption.
 *
 * Time counts from the end of the partition, so it includes the time that the nodes need to reconnect.
 */
import type { LatticeClient } from '../../gate/cluster/client.ts';
import { startProcessCluster, type ProcessCluster } from '../../gate/cluster/processes/cluster.ts';
import type { Demand } from '../../gate/cluster/processes/links.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { whole } from '../../chaos/core/util/whole-number.ts';
import type { Lung } from '../../gate/cluster/lungs.ts';
import { buildNode } from '../build.ts';
import { clientOf, labOptionsOf, newRunId, writeRecords, type Build } from '../nodes.ts';
import { median, type Context, type Row, type Suite } from '../suite.ts';

/** Measured: 150 to 200 bytes on the wire. Records that are sent twice miss this. */
const RECORD_BYTES_MAX = 270;
const POLL_EVERY_MS = 20;
const WAIT_LIMIT_MS = 120_000;

interface Options {
  readonly records: number;
  readonly rounds: number;
}

export const sync: Suite<Options> = {
  name: 'sync',
  description: 'time and bytes until two nodes are equal again after a partition',
  options: [
    whole('--records <n>', 'records that an empty node fetches', 1_000, 1_000_000).default(100_000),
    whole('--rounds <n>', 'runs of each scenario; the median counts', 1, 100).default(3),
  ],
  run,
};

interface Scenario {
  readonly name: string;
  /** records that both nodes have before the partition */
  readonly shared: number;
  /** records that each node takes during the partition */
  readonly written: readonly [number, number];
  /** the lungs that work again after it */
  readonly lungs: readonly Lung[];
}

interface Cost {
  readonly ms: number;
  /** of both nodes */
  readonly cpuMs: number;
  readonly bytes: number;
}

type Status = Awaited<ReturnType<LatticeClient['status']>>;

async function run(
  { records, rounds }: Options,
  { sandbox, signal, progress }: Context,
): Promise<readonly Row[]> {
  const build = await buildNode(sandbox);
  const scenarios: readonly Scenario[] = [
    { name: 'each node lacks 500 records', shared: 1_000, written: [500, 500], lungs: ['p2p', 'http'] },
    { name: `an empty node fetches ${records} over P2P`, shared: 0, written: [records, 0], lungs: ['p2p'] },
    { name: `an empty node fetches ${records} over HTTP`, shared: 0, written: [records, 0], lungs: ['http'] },
  ];
  const rows: Row[] = [];
  for (const scenario of scenarios) {
    const { name, written } = scenario;
    progress(name);
    const costs: Cost[] = [];
    for (let round = 0; round < rounds; round += 1) costs.push(await measure(build, scenario, signal));
    const medianOf = (field: keyof Cost): number => median(costs.map((cost) => cost[field]));
    const missing = written[0] + written[1];
    rows.push(
      { name, unit: 'ms', value: medianOf('ms') },
      {
        name: `${name}: processor time per record`,
        unit: 'µs',
        value: (1_000 * medianOf('cpuMs')) / missing,
      },
      {
        name: `${name}: traffic per record`,
        unit: 'bytes',
        value: medianOf('bytes') / missing,
        threshold: { atMost: RECORD_BYTES_MAX },
      },
    );
  }
  return rows;
}

async function measure(
  build: Build,
  { shared, written, lungs }: Scenario,
  signal: AbortSignal,
): Promise<Cost> {
  const cluster = await startProcessCluster({
    ...labOptionsOf(build),
    nodes: 2,
    runId: newRunId('sync'),
    signal,
  });
  const clients = cluster.nodes.map(({ url }) => clientOf(url));
  const write = (counts: readonly number[]): Promise<unknown> =>
    Promise.all(clients.map((client, i) => writeRecords(client, counts[i] ?? 0)));
  const until = async (
    what: string,
    holds: (status: Status, all: readonly Status[]) => boolean,
  ): Promise<void> => {
    const ask = async (): Promise<true | null> => {
      const all = await Promise.all(clients.map((client) => client.status()));
      return all.every((status) => holds(status, all)) || null;
    };
    if ((await poll(ask, { everyMs: POLL_EVERY_MS, budgetMs: WAIT_LIMIT_MS, signal })) === null)
      throw new Error(`the nodes were not ${what} within ${WAIT_LIMIT_MS / 1_000} s`);
  };
  try {
    await write([shared]);
    await until(
      'linked',
      ({ sync_mode, merkle_root, peers }) => sync_mode === 'P2P' && peers[0]?.merkle_root === merkle_root,
    );

    const cutForNow: Demand = ({ lung }) => (lungs.includes(lung) ? { reset: true } : null);
    cluster.links.impose(({ lung }) => (lungs.includes(lung) ? null : { reset: true }));
    cluster.links.impose(cutForNow);
    await until('cut apart', ({ sync_mode }) => sync_mode === 'NONE');
    await write(written);

    const stopMeter = await startMeter(cluster);
    cluster.links.lift(cutForNow);
    const total = shared + written[0] + written[1];
    await until(
      'equal',
      ({ state_size, merkle_root }, [first]) => state_size === total && merkle_root === first?.merkle_root,
    );
    return await stopMeter();
  } finally {
    for (const client of clients) client.close();
    await cluster.close();
  }
}

/** @returns a function that ends the measurement */
async function startMeter({ nodes, links }: ProcessCluster): Promise<() => Promise<Cost>> {
  const cpuMs = async (): Promise<number> => sum(await Promise.all(nodes.map((node) => node.cpuMs())));
  const cpuMsBefore = await cpuMs();
  const taps = links.all.flatMap(({ proxy }) => [proxy.tap('toTarget'), proxy.tap('toDialler')]);
  const startedAt = performance.now();
  return async () => ({
    ms: performance.now() - startedAt,
    bytes: sum(taps.map((stopTap) => stopTap().length)),
    cpuMs: (await cpuMs()) - cpuMsBefore,
  });
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
