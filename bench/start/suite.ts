/**
 * How long a node takes to start on a full store, and how much memory a record takes.
 *
 * A start lasts from launching the process until the API answers with the right Merkle root. Memory is the anonymous
 * memory of the process at that moment. The store's mapped pages do not count, because the kernel can take them back.
 */
import type { LatticeClient } from '../../gate/cluster/client.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { whole } from '../../chaos/core/util/whole-number.ts';
import { buildNode } from '../build.ts';
import {
  assertRunning,
  clientOf,
  reservePorts,
  spawnNode,
  urlOf,
  VALUE_BYTES,
  writeRecords,
} from '../nodes.ts';
import { anonymousBytesOf, cpuMsOf } from '../proc.ts';
import { stopProcess } from '../sandbox.ts';
import type { Context, Row, Suite } from '../suite.ts';

/** With fewer records, the garbage on the heap is a large part of the memory, so no threshold applies. */
const RECORDS = 1_000_000;
/** A fifth above the measured 242 to 249 bytes. */
const RECORD_BYTES_MAX = 300;
const POLL_EVERY_MS = 10;
const START_LIMIT_MS = 120_000;

interface Options {
  readonly records: number;
}

export const start: Suite<Options> = {
  name: 'start',
  description: 'the start of a node on a full store, and the memory of a record',
  options: [whole('--records <n>', 'records in the store', 1_000, 10_000_000).default(RECORDS)],
  run,
};

interface Start {
  readonly ms: number;
  readonly cpuMs: number;
  readonly anonymousBytes: number;
  /** the root that the node started with */
  readonly root: string;
}

async function run({ records }: Options, { sandbox, signal, progress }: Context): Promise<readonly Row[]> {
  const build = await buildNode(sandbox);
  const directory = sandbox.newDirectory('node');
  const [ports] = await reservePorts(1);
  if (ports === undefined) throw new RangeError('no ports');

  /** Starts the node, lets it take writes, and stops it. @returns also the root that it stopped with */
  const runNode = async (writes: number): Promise<Start & { readonly lastRoot: string }> => {
    const client = clientOf(urlOf(ports));
    const launchedAt = performance.now();
    const child = spawnNode(build, { ports, seeds: [], directory }, sandbox);
    try {
      const ask = (): Promise<string | null> => {
        assertRunning(child, directory);
        return rootOf(client).catch(() => null);
      };
      const root = await poll(ask, { everyMs: POLL_EVERY_MS, budgetMs: START_LIMIT_MS, signal });
      if (root === null) throw new Error(`the node did not answer within ${START_LIMIT_MS / 1_000} s`);
      const ms = performance.now() - launchedAt;
      const started = { ms, cpuMs: cpuMsOf(child.pid), anonymousBytes: anonymousBytesOf(child.pid), root };
      await writeRecords(client, writes);
      return { ...started, lastRoot: await rootOf(client) };
    } finally {
      client.close();
      await stopProcess(child, 'SIGTERM');
    }
  };

  progress(`writing ${records} records`);
  const empty = await runNode(records);
  progress('starting on them');
  const full = await runNode(0);
  if (full.root !== empty.lastRoot)
    throw new Error('the node started with another root than it stopped with');
  return [
    { name: 'start, empty store', unit: 'ms', value: empty.ms },
    { name: `start, ${records} records`, unit: 'ms', value: full.ms },
    { name: '… processor time', unit: 'ms', value: full.cpuMs },
    {
      name: 'memory of a record, without its value',
      unit: 'bytes',
      value: (full.anonymousBytes - empty.anonymousBytes) / records - VALUE_BYTES,
      ...(records >= RECORDS && { threshold: { atMost: RECORD_BYTES_MAX } }),
    },
  ];
}

async function rootOf(client: LatticeClient): Promise<string> {
  return (await client.signedRoot()).merkle_root;
}
