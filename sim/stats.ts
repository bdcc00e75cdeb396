/**
 * Computes the statistics in the report of a simulation (run.ts): the traffic, how quickly gossip spread, and how much
 * anti-entropy was needed. Anti-entropy is the process in which two nodes compare their states and repair the
 * difference, and one such comparison is a session.
 */
import type { LatticeEvent } from '../node/protocol/events.ts';
import type { Host } from './host.ts';
import type { MessageTotals, MessageKind } from './traffic.ts';
import type { World } from './world.ts';

/** The percentiles of a repeated measurement. All fields are 0 if there are no samples. */
interface Distribution {
  readonly count: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** The statistics of one run. They are part of the output of `npm run sim -- --json`. */
export interface RunStats {
  readonly nodes: number;
  /** The number of attempted writes. */
  readonly writes: number;
  readonly messages: Readonly<Record<MessageKind, MessageTotals>>;
  /** The total size of all messages. */
  readonly bytes: number;
  /** The number of distinct batches of records that were published by gossip. */
  readonly batches: number;
  /** How many times any batch was sent over a link, including duplicates. */
  readonly batchMessages: number;
  /** The number of gossip messages in the whole cluster per write, or 0 if there were no writes. */
  readonly messagesPerWrite: number;
  /**
   * The number of hops from the publisher of a batch to the farthest host that received it by gossip. Only batches that
   * reached at least half of the other hosts are included.
   */
  readonly lastHop: Distribution;
  /** For the same batches, the virtual time until the last host received the batch. */
  readonly lastDeliveryMs: Distribution;
  /** The number of anti-entropy sessions in the whole run. */
  readonly sessions: number;
  /** The number of round trips in those sessions. */
  readonly roundTrips: number;
  /**
   * The number of anti-entropy sessions during healing, which lasts from the end of the last fault until all hosts have
   * the same state.
   */
  readonly healSessions: number;
  /** The total size of all messages during healing. */
  readonly healBytes: number;
  /** How many events of each type the nodes have emitted. */
  readonly events: Readonly<Partial<Record<LatticeEvent['type'], number>>>;
}

/** Collects the statistics of the simulated world and its hosts. Each host runs one node. */
export function computeRunStats(
  world: World,
  hosts: readonly Host[],
  writeCount: number,
  healSessions: number,
  healBytes: number,
): RunStats {
  const eventCounts: Partial<Record<LatticeEvent['type'], number>> = {};
  let sessions = 0;
  let roundTrips = 0;
  for (const { counters } of hosts) {
    sessions += counters.sessions;
    roundTrips += counters.roundTrips;
    for (const [type, count] of counters.events) eventCounts[type] = (eventCounts[type] ?? 0) + count;
  }

  // `counts` has the totals for each kind of message. A spread records how far and how fast one batch has travelled.
  const { counts, spreads, batchCount } = world.traffic;
  const otherHostCount = hosts.length - 1;
  const widespreadBatches = spreads.filter((spread) => spread.reachedHostCount >= otherHostCount / 2);
  const hopCounts = widespreadBatches.map((spread) => spread.maxHops);
  const deliveryTimesMs = widespreadBatches.map((spread) => spread.lastDeliveryAt - spread.publishedAt);

  return {
    nodes: hosts.length,
    writes: writeCount,
    messages: { ...counts },
    bytes: Object.values(counts).reduce((sum, { bytes }) => sum + bytes, 0),
    batches: batchCount,
    batchMessages: counts.batch.messages,
    messagesPerWrite: writeCount === 0 ? 0 : counts.batch.messages / writeCount,
    lastHop: computeDistribution(hopCounts),
    lastDeliveryMs: computeDistribution(deliveryTimesMs),
    sessions,
    roundTrips,
    healSessions,
    healBytes,
    events: eventCounts,
  };
}

function computeDistribution(samples: readonly number[]): Distribution {
  // A typed array sorts numerically, without a comparison function.
  const sortedSamples = Float64Array.from(samples).sort();
  const getQuantile = (fraction: number): number => {
    const index = Math.min(sortedSamples.length - 1, Math.floor(fraction * sortedSamples.length));
    return sortedSamples[index] ?? 0;
  };

  return { count: sortedSamples.length, p50: getQuantile(0.5), p99: getQuantile(0.99), max: getQuantile(1) };
}
