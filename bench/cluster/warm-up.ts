/**
 * Warms up a cluster before the cluster benchmark measures it. The warm-up applies load in rounds until the write rate
 * stops rising.
 *
 * Our nodes need a warm-up because V8 compiles their code while it runs. For the first minute or more, a write costs
 * them up to twice as much as it does later.
 */
import { computeMedian } from '../suite.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { measureOneNodeWrites, measureSpreadWrites } from './measurements.ts';

// Each round applies 4 s of load, so the warm-up takes between 48 s and 3 min.
const MIN_ROUNDS = 12;
const MAX_ROUNDS = 45;
/** The rate counts as rising if it grows by this factor. A smaller rise is lost in the noise of a shared machine. */
const MIN_RISE_FACTOR = 1.05;

type WarmUpState = 'rising' | 'steady' | 'out of time';

export async function warmUp(
  cluster: ClusterUnderTest,
  reportProgress: (line: string) => void,
): Promise<void> {
  const writeRates: number[] = [];

  while (computeWarmUpState(writeRates) === 'rising') {
    // The clients first all write to one server, and are then spread over all servers.
    const { oneNode: oneNodeRate } = await measureOneNodeWrites(cluster);
    const { spread: spreadRate } = await measureSpreadWrites(cluster);

    const meanRate = (oneNodeRate + spreadRate) / 2;
    writeRates.push(meanRate);
    reportProgress(
      `warming up ${cluster.name}, round ${writeRates.length}: ${Math.round(meanRate)} writes/s`,
    );
  }

  console.log(
    `${cluster.name}: the warm-up ended after ${writeRates.length} rounds (${computeWarmUpState(writeRates)})`,
  );
}

/**
 * Decides whether the write rate is still rising, by comparing the last third of the rounds with the middle third.
 * Medians are compared so that single outliers have no effect. The thirds become longer as the warm-up continues, so
 * even a slow rise is detected.
 *
 * @param writeRates The write rate of each round so far, oldest first.
 */
export function computeWarmUpState(writeRates: readonly number[]): WarmUpState {
  if (writeRates.length < MIN_ROUNDS) return 'rising';

  const roundsPerThird = Math.floor(writeRates.length / 3);
  const lastThird = writeRates.slice(-roundsPerThird);
  const middleThird = writeRates.slice(-2 * roundsPerThird, -roundsPerThird);
  if (computeMedian(lastThird) < MIN_RISE_FACTOR * computeMedian(middleThird)) return 'steady';

  return writeRates.length < MAX_ROUNDS ? 'rising' : 'out of time';
}
