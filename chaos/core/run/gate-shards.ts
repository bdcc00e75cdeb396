/**
 * Divides a gate into shards that take about equally long. A shard consists of consecutive entries, which tend to share
 * a cluster. Each shard computes the division by itself, so neither the seed nor the machine may affect it.
 */
import type { LabBackend } from '../cluster.ts';
import { listGateEntries } from '../target.ts';
import type { GateEntry, Target } from '../target.ts';
import { guessScenarioDurationMs, TYPICAL_DURATIONS_MS } from './duration-guess.ts';

interface Division {
  readonly shards: readonly (readonly GateEntry[])[];
  /** The sum of the squares of the shards' durations, which is smallest if the durations are equal. */
  readonly cost: number;
}

const CLUSTER_OVERHEAD_MS = TYPICAL_DURATIONS_MS.start + TYPICAL_DURATIONS_MS.end;

/** Returns the entries of each shard. If the gate has fewer than `count` entries, it has one shard for each. */
export function divideGate(target: Target, backend: LabBackend, count: number): Division['shards'] {
  const entries = listGateEntries(target, backend);
  const durationsMs = entries.map((entry) => estimateDurationMs(entry, target, backend));
  const simulationsMs = estimateSimulationsMs(target, backend, count);

  const computeShardMs = (shardIndex: number, start: number, end: number): number => {
    const cluster = entries[start]?.cluster;
    const splitsCluster = cluster !== undefined && cluster === entries[start - 1]?.cluster;
    const overheadMs = splitsCluster && backend !== 'simulated' ? CLUSTER_OVERHEAD_MS : 0;
    return (simulationsMs[shardIndex] ?? 0) + overheadMs + sum(durationsMs.slice(start, end));
  };

  // This maps a number of leading entries to their best division into the shards so far.
  let bestByEnd = new Map<number, Division>([[0, { shards: [], cost: 0 }]]);
  for (let shardIndex = 0; shardIndex < Math.min(count, entries.length); shardIndex += 1) {
    const nextBestByEnd = new Map<number, Division>();
    for (const [start, earlier] of bestByEnd) {
      for (let end = start + 1; end <= entries.length; end += 1) {
        const cost = earlier.cost + computeShardMs(shardIndex, start, end) ** 2;
        if (cost < (nextBestByEnd.get(end)?.cost ?? Infinity))
          nextBestByEnd.set(end, { shards: [...earlier.shards, entries.slice(start, end)], cost });
      }
    }
    bestByEnd = nextBestByEnd;
  }
  return bestByEnd.get(entries.length)?.shards ?? [];
}

/** Returns whether a gate on this backend first runs on simulated nodes. */
export function hasPreliminarySimulation(target: Target, backend: LabBackend): boolean {
  return backend !== 'simulated' && target.backends?.includes('simulated') === true;
}

/** Estimates how long each shard spends on its part of the preliminary simulation. */
function estimateSimulationsMs(target: Target, backend: LabBackend, count: number): readonly number[] {
  if (!hasPreliminarySimulation(target, backend)) return [];

  return divideGate(target, 'simulated', count).map((entries) =>
    sum(entries.map((entry) => estimateDurationMs(entry, target, 'simulated'))),
  );
}

function estimateDurationMs(entry: GateEntry, target: Target, backend: LabBackend): number {
  const { scenario, nodes = null, cluster, measuredDurationsMs } = entry;
  const measuredMs = measuredDurationsMs?.[backend];
  if (measuredMs !== undefined) return measuredMs;

  const guessMs = guessScenarioDurationMs({ target, scenario, nodes, seed: 1, rounds: 1, durationMs: null });
  return cluster === undefined ? guessMs + CLUSTER_OVERHEAD_MS : guessMs;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
