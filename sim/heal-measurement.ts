/**
 * Measures in the simulator how efficiently a cluster recovers from a network partition. A few hosts (simulated nodes)
 * are cut off while clients write on both sides, and then the partition is healed. The measurement reports how long the
 * hosts take to catch up, and how many records they receive compared with how many they were missing. heal.slow.test.ts
 * checks these figures.
 */
import type { Input } from '../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import type { LatticeEvent } from '../node/protocol/events.ts';
import type { VerifiedRecord } from '../node/protocol/state/record.ts';
import { getMessageRecords } from '../node/protocol/sync/messages.ts';
import { createHosts } from './cluster.ts';
import type { Host, HostObserver } from './host.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

export interface HealTrial {
  readonly seed: number;
  /** The number of hosts in the cluster. */
  readonly nodes: number;
  /** The number of hosts that are cut off together. These are the hosts with the lowest numbers. */
  readonly cutOffCount: number;
  /**
   * The number of records that the cut-off hosts miss, because the other hosts write them during the partition. All
   * hosts write equally many records, including the cut-off hosts.
   */
  readonly missed: number;
  /** The rate of further writes after the partition has healed. The hosts take turns to write. */
  readonly writesPerSecond: number;
  /** If true, only the HTTP transport works after the partition has healed, and the P2P transport does not. */
  readonly isHttpOnly: boolean;
  /**
   * If true, the donor freezes and never resumes. The donor is the first peer from which host 0 tries to fetch its
   * missing records.
   */
  readonly freezesDonor: boolean;
  /** The size of the JSON text of each value that is written during the partition. Default: 100. */
  readonly valueBytes?: number;
  /** The bandwidth with which each host receives the messages that repair its state. By default, there is no limit. */
  readonly lineBytesPerMs?: number | null;
}

export interface HealMeasurement {
  /** The number of records received for each missing record, on the worst of the cut-off hosts. The ideal is 1. */
  readonly receivedPerMissingRecord: number;
  /**
   * The virtual time from the end of the partition until every host has all records that were written before then. Null
   * if that does not happen within the time limit.
   */
  readonly tookMs: number | null;
}

const WARM_UP_MS = 4_000;
const PARTITION_MS = 10_000;
const CATCH_UP_TIMEOUT_MS = 30_000;
/** Received records are still counted for this long after all hosts have caught up, to include late duplicates. */
const EXTRA_COUNTING_MS = 3_000;
const POLL_INTERVAL_MS = 5;
const RECORDS_PER_WRITE = 20;
const DEFAULT_VALUE_BYTES = 100;
/** The prefix of the keys that are written after the partition has healed. */
const POST_HEAL_KEY_PREFIX = 'fresh/';

export function measureHeal(trial: HealTrial): HealMeasurement {
  const { nodes: hostCount, cutOffCount, isHttpOnly } = trial;
  const world = new World({ ...WORLD_DEFAULTS, seed: trial.seed });
  const counter = new ReceivedRecordCounter(hostCount);
  const hosts = startCluster(world, trial, counter);
  world.runTo(WARM_UP_MS);

  // Partition the cluster, and write on both sides.
  const isCutOff = (hostNumber: number): boolean => hostNumber < cutOffCount;
  world.decideDelivery = (from, to) => (isCutOff(from) === isCutOff(to) ? 'pass' : 'drop');
  const totalRecordCount = scheduleWritesDuringPartition(world, hosts, trial);
  world.runTo(world.now + PARTITION_MS);

  // Heal the partition.
  const healedAt = world.now;
  counter.startCounting(hosts);
  let frozenHost: Host | undefined;
  if (trial.freezesDonor) {
    counter.onRepairStarted = (peerId) => {
      frozenHost ??= hosts.find(({ id }) => id === peerId);
      frozenHost?.freeze();
    };
  }
  world.decideDelivery = (_from, _to, lung) => (isHttpOnly && lung === 'p2p' ? 'drop' : 'pass');
  const stopWriting = startSteadyWrites(world, hosts, trial.writesPerSecond);

  // Wait until all hosts have caught up.
  const haveAllCaughtUp = (): boolean =>
    hosts.every((host) => host === frozenHost || counter.getPreHealRecordCount(host) >= totalRecordCount);
  const isCaughtUpInTime = world.pollUntil(haveAllCaughtUp, healedAt + CATCH_UP_TIMEOUT_MS, POLL_INTERVAL_MS);
  const tookMs = isCaughtUpInTime ? world.now - healedAt : null;
  world.runTo(world.now + EXTRA_COUNTING_MS);
  stopWriting();

  // Divide each host's received records by its missing records. A record was missing if it was new to the host.
  const ratios = counter.receivedCounts.map(
    (count, hostNumber) => count / (counter.newRecordCounts[hostNumber] ?? 0),
  );
  const worstRatio = Math.max(...ratios.slice(0, cutOffCount));
  return { receivedPerMissingRecord: worstRatio, tookMs };
}

function startCluster(world: World, trial: HealTrial, counter: ReceivedRecordCounter): readonly Host[] {
  const { seed, nodes: hostCount, lineBytesPerMs = null } = trial;
  const hosts = createHosts(world, {
    seed,
    // The hosts have fast disks and exact clocks.
    hosts: Array.from({ length: hostCount }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    // Null links every host with every other host.
    topology: createTopology(seed, hostCount, null),
    // Messages are passed as objects instead of being encoded, which is faster.
    wire: false,
    core: CORE_DEFAULTS,
    plantedBugs: {},
    observer: counter,
    keepsEvents: false,
  });

  for (const host of hosts) {
    host.exchanges.bandwidthBytesPerMs = lineBytesPerMs;
    host.start();
  }
  return hosts;
}

/** Spreads each host's writes over the first half of the partition. Returns the total number of records. */
function scheduleWritesDuringPartition(world: World, hosts: readonly Host[], trial: HealTrial): number {
  const { cutOffCount, missed: missedRecordCount, valueBytes = DEFAULT_VALUE_BYTES } = trial;
  const otherHostCount = hosts.length - cutOffCount;
  const writesPerHost = Math.round(missedRecordCount / otherHostCount / RECORDS_PER_WRITE);

  for (const host of hosts) {
    for (let index = 0; index < writesPerHost; index += 1) {
      const delayMs = (index * PARTITION_MS) / 2 / writesPerHost;
      world.scheduleAfter(delayMs, () =>
        writeRecords(host, `${host.number}/${index}`, RECORDS_PER_WRITE, valueBytes),
      );
    }
  }
  return writesPerHost * hosts.length * RECORDS_PER_WRITE;
}

/** Writes single records at a steady rate, on each host in turn. Returns a function that stops the writes. */
function startSteadyWrites(world: World, hosts: readonly Host[], writesPerSecond: number): () => void {
  let isStopped = false;
  let writeCount = 0;

  const writeNext = (): void => {
    const host = hosts[writeCount % hosts.length];
    if (isStopped || host === undefined) return;

    writeRecords(host, `${POST_HEAL_KEY_PREFIX}${writeCount}`, 1, DEFAULT_VALUE_BYTES);
    writeCount += 1;
    world.scheduleAfter(1_000 / writesPerSecond, writeNext);
  };

  if (writesPerSecond > 0) writeNext();
  return () => {
    isStopped = true;
  };
}

function writeRecords(host: Host, keyPrefix: string, recordCount: number, valueBytes: number): void {
  // The two quotation marks of the JSON string count towards the size.
  const value = JSON.stringify('v'.repeat(valueBytes - 2));
  const entries = Array.from({ length: recordCount }, (_, index) => ({
    key: `${keyPrefix}/${index}`,
    value,
  }));
  host.write(entries, () => {});
}

/** Counts the records that each host receives after `startCounting` has been called. */
export class ReceivedRecordCounter implements HostObserver {
  /** For each host number, the number of received records, including those that the host already had. */
  readonly receivedCounts: number[];
  /** For each host number, the number of received records that were new to the host. */
  readonly newRecordCounts: number[];
  /** Is called when host 0 finds that its state differs from a peer's state, and starts a repair with that peer. */
  onRepairStarted: (peerId: string) => void = () => {};
  /** For each host number, the number of stored records that were written before the partition healed. */
  readonly #preHealRecordCounts: number[];
  #isCounting = false;

  constructor(hostCount: number) {
    this.receivedCounts = Array.from({ length: hostCount }, () => 0);
    this.newRecordCounts = [...this.receivedCounts];
    this.#preHealRecordCounts = [...this.receivedCounts];
  }

  startCounting(hosts: readonly Host[]): void {
    this.#isCounting = true;
    for (const host of hosts) this.#preHealRecordCounts[host.number] = host.core.state.countKeys();
  }

  getPreHealRecordCount(host: Host): number {
    return this.#preHealRecordCounts[host.number] ?? 0;
  }

  /** Called for each input that a host's protocol core processes. */
  onStep(host: Host, input: Input): void {
    if (this.#isCounting) increaseCount(this.receivedCounts, host, countRecords(input));
  }

  /** Called when a host has stored new records on its disk. */
  onDurable(host: Host, addedRecords: readonly VerifiedRecord[]): void {
    if (!this.#isCounting) return;

    for (const record of addedRecords) {
      const isOwnWrite = record.dot.author === host.id;
      if (isOwnWrite) continue;

      increaseCount(this.newRecordCounts, host, 1);
      if (!record.key.startsWith(POST_HEAL_KEY_PREFIX)) increaseCount(this.#preHealRecordCounts, host, 1);
    }
  }

  onEvent(host: Host, event: LatticeEvent): void {
    if (this.#isCounting && host.number === 0 && event.type === 'divergence')
      this.onRepairStarted(event.peer);
  }
}

function increaseCount(countsByHost: number[], host: Host, amount: number): void {
  countsByHost[host.number] = (countsByHost[host.number] ?? 0) + amount;
}

/** Returns the number of records that an input delivers to a host's protocol core. */
function countRecords(input: Input): number {
  if (input.type === 'gossip' || input.type === 'response-arriving') return input.records.length;
  if (input.type === 'request-received' || input.type === 'response-received')
    return getMessageRecords(input.message).length;
  return 0;
}
