/** Runs steps on five nodes of the lattice. The gate's own clients and observer take all times. */
import { getSeriesName } from '../../chaos/core/history/measures.ts';
import type { Results } from '../../chaos/core/run/results.ts';
import { run } from '../../chaos/core/run/run.ts';
import type { RunOptions } from '../../chaos/core/run/run.ts';
import { lattice } from '../../gate/target.ts';
import type { Build } from '../../gate/target.ts';
import type { Context } from '../suite.ts';

export interface LabRunOptions extends Pick<RunOptions, 'backend' | 'listener' | 'act'> {
  readonly build: Build;
  /** As in a scenario file. */
  readonly steps: readonly object[];
  /** How often the steps are repeated. Each round draws its victim anew, so a node may be hit twice in a row. */
  readonly rounds: number;
}

export interface MeasuredSeries {
  /** In ms. Infinity stands for an event that never happened. */
  readonly times: readonly number[];
  readonly budgetMs: number | null;
}

export const NODE_COUNT = 5;
/** Silently drops the libp2p port of one node, in both directions. */
export const BLACK_HOLE = { isolate: 'one', ports: ['p2p'], after: '1s', for: '3s' };

/** A time can be too long by one polling interval, so polls are faster than in the gate, and other calls rarer. */
const SETTINGS = {
  'status-every': '50ms',
  clients: { facts: { writeEveryMs: 250, readEveryMs: 10 }, scriptEveryMs: 5_000, operationEveryMs: 500 },
};

/** @throws the reason of the signal; BackendUnavailableError */
export async function runSteps(
  { build, steps, ...options }: LabRunOptions,
  { sandbox, signal }: Pick<Context, 'sandbox' | 'signal'>,
): Promise<Results> {
  const target = lattice(build);
  const fields = { name: 'bench', steps, claims: { recovery: 'budget' }, ...SETTINGS };
  const { results } = await run({
    ...options,
    target,
    scenario: target.parse(fields, { file: 'bench', nodes: NODE_COUNT }),
    nodes: NODE_COUNT,
    durationMs: null,
    seed: 1,
    resultsIn: sandbox.newDirectory('lab'),
    signal,
    progress: () => undefined,
  });
  signal.throwIfAborted();
  return results;
}

/** Returns the times of a run by what they measure, whichever node they concern. */
export function groupMeasurements({
  measurements,
}: Pick<Results, 'measurements'>): ReadonlyMap<string, MeasuredSeries> {
  const groups = Map.groupBy(measurements, ({ what }) => getSeriesName(what));
  return new Map(
    Array.from(groups, ([name, samples]) => [
      name,
      { times: samples.map(({ ms }) => ms ?? Infinity), budgetMs: samples[0]?.budgetMs ?? null },
    ]),
  );
}

/** Prints why a run is no pass, because its times then deserve no trust. @returns whether it has passed */
export function reportUnlessPassed(label: string, { verdict, reasons }: Results): boolean {
  if (verdict !== 'pass') console.log(`note: ${label}: ${verdict}: ${reasons.slice(0, 3).join('; ')}`);
  return verdict === 'pass';
}
