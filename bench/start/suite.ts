/**
 * The benchmark suite `start`, which measures how long a node (this project's server program) takes to start with
 * many stored records, and how much memory each record needs.
 *
 * A start lasts from launching the process until the API responds with the correct Merkle root, which is a hash of all
 * records. The measured memory is the process's anonymous memory at that moment. The memory-mapped pages of the
 * database do not count, because the kernel can reclaim them.
 */
import type { HttpNodeClient } from '../../gate/cluster/client.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { createWholeNumberOption } from '../../chaos/core/util/whole-number.ts';
import { buildNode } from '../build.ts';
import {
  assertRunning,
  createNodeClient,
  reservePorts,
  spawnNode,
  getNodeUrl,
  VALUE_BYTES,
  writeRecords,
} from '../nodes.ts';
import { readAnonymousMemoryBytes, readProcessCpuMs } from '../process-stats.ts';
import { stopProcess } from '../sandbox.ts';
import type { SuiteContext, ResultRow, Suite } from '../suite.ts';

/**
 * The default number of records. The memory threshold applies only to runs with at least this many records. With fewer,
 * garbage on the heap would be a large part of the measured memory.
 */
const DEFAULT_RECORD_COUNT = 1_000_000;
/** The memory threshold. It is 20 % above the 242 to 249 bytes per record that were measured. */
const MAX_BYTES_PER_RECORD = 300;
const POLL_INTERVAL_MS = 10;
const START_TIMEOUT_MS = 120_000;

interface Options {
  /** The number of stored records. */
  readonly records: number;
}

export const startSuite: Suite<Options> = {
  name: 'start',
  description: 'measure the start time of a node that has many records, and the memory per record',
  options: [
    createWholeNumberOption('--records <n>', 'number of records in the store', 1_000, 10_000_000).default(
      DEFAULT_RECORD_COUNT,
    ),
  ],
  run,
};

/** The measurements of one run of the node, from its launch until it is stopped. */
interface NodeRunResult {
  readonly startMs: number;
  /** The CPU time that the start has used. */
  readonly cpuMs: number;
  /** The anonymous memory at the end of the start. */
  readonly anonymousBytes: number;
  readonly rootAtStart: string;
  readonly rootAtStop: string;
}

async function run(
  { records: recordCount }: Options,
  { sandbox, signal, reportProgress }: SuiteContext,
): Promise<readonly ResultRow[]> {
  const build = await buildNode(sandbox);
  const directory = sandbox.createDirectory('node');
  const [ports] = await reservePorts(1);
  if (ports === undefined) throw new RangeError('could not reserve ports for the node');

  // Starts the node, writes new records to it, and stops it. Every call uses the same state directory.
  const runNode = async (newRecordCount: number): Promise<NodeRunResult> => {
    const client = createNodeClient(getNodeUrl(ports));
    const launchedAt = performance.now();
    // `seeds` are other nodes to join. This node runs alone.
    const child = spawnNode(build, { ports, seeds: [], directory }, sandbox);

    // `poll` repeats this request for as long as it returns null.
    const tryToFetchRoot = (): Promise<string | null> => {
      assertRunning(child, directory);
      return fetchMerkleRoot(client).catch(() => null);
    };

    try {
      const pollOptions = { everyMs: POLL_INTERVAL_MS, budgetMs: START_TIMEOUT_MS, signal };
      const rootAtStart = await poll(tryToFetchRoot, pollOptions);
      if (rootAtStart === null)
        throw new Error(
          `the node did not respond within ${START_TIMEOUT_MS / 1_000} s of its start. ` +
            'Run the benchmark on an idle machine, or lower --records',
        );

      const startMs = performance.now() - launchedAt;
      const cpuMs = readProcessCpuMs(child.pid);
      const anonymousBytes = readAnonymousMemoryBytes(child.pid);

      await writeRecords(client, newRecordCount);
      const rootAtStop = await fetchMerkleRoot(client);
      return { startMs, cpuMs, anonymousBytes, rootAtStart, rootAtStop };
    } finally {
      client.close();
      await stopProcess(child, 'SIGTERM');
    }
  };

  // The first run starts with an empty store and fills it. The second run starts with the full store.
  reportProgress(`writing ${recordCount} records`);
  const emptyStoreRun = await runNode(recordCount);
  reportProgress('restarting the node with these records');
  const fullStoreRun = await runNode(0);

  if (fullStoreRun.rootAtStart !== emptyStoreRun.rootAtStop)
    throw new Error(
      'the node has different data after its restart than before (the Merkle roots ' +
        'differ). Look for a bug in how the node stores or loads records',
    );
  return createRows(emptyStoreRun, fullStoreRun, recordCount);
}

function createRows(
  emptyStoreRun: NodeRunResult,
  fullStoreRun: NodeRunResult,
  recordCount: number,
): readonly ResultRow[] {
  const bytesPerRecord = (fullStoreRun.anonymousBytes - emptyStoreRun.anonymousBytes) / recordCount;
  const memoryRow = {
    name: 'memory of a record, without its value',
    unit: 'bytes',
    value: bytesPerRecord - VALUE_BYTES,
  };
  const hasMemoryThreshold = recordCount >= DEFAULT_RECORD_COUNT;

  return [
    { name: 'start, empty store', unit: 'ms', value: emptyStoreRun.startMs },
    { name: `start, ${recordCount} records`, unit: 'ms', value: fullStoreRun.startMs },
    { name: '… processor time', unit: 'ms', value: fullStoreRun.cpuMs },
    hasMemoryThreshold ? { ...memoryRow, threshold: { atMost: MAX_BYTES_PER_RECORD } } : memoryRow,
  ];
}

async function fetchMerkleRoot(client: HttpNodeClient): Promise<string> {
  const response = await client.fetchSignedRoot();
  return response.merkle_root;
}
