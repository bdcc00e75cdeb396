/**
 * Takes and evaluates paired measurements of a new and an old build, for the benchmark suite `compare`.
 *
 * The speed of a shared machine drifts within minutes. The two builds are therefore measured one directly after the
 * other, which gives a pair of values and their ratio. The result is the median of the ratios of all pairs.
 */
import { formatNumber } from '../report.ts';
import { computeMedian, type ResultRow } from '../suite.ts';

type BuildVersion = 'new' | 'old';
/** One value for the new build and one for the old build. */
export type Pair<T> = Readonly<Record<BuildVersion, T>>;

/** The result of measuring one build once: the value of each metric, by the metric's key. */
type Sample = Readonly<Record<string, number>>;
/** The name, unit and threshold of each compared metric, by the metric's key. */
export type ComparedMetrics = Readonly<Record<string, Pick<ResultRow, 'name' | 'unit' | 'threshold'>>>;

/**
 * Calls `action` for one build and then for the other. The build that goes first alternates with `pairIndex`, so that
 * a steady drift of the machine's speed favours neither build.
 */
export async function runForBothBuilds<T>(
  pairIndex: number,
  action: (version: BuildVersion) => Promise<T>,
): Promise<Pair<T>> {
  const isOldFirst = pairIndex % 2 === 0;
  if (isOldFirst) return { old: await action('old'), new: await action('new') };
  return { new: await action('new'), old: await action('old') };
}

/**
 * Creates a row for each measured metric, with the median of each build and the median of the pairs' ratios.
 *
 * @param referenceName What the table calls the old side of the pairs.
 */
export function createComparisonRows(
  metrics: ComparedMetrics,
  pairs: readonly Pair<Sample>[],
  referenceName = 'old',
): readonly ResultRow[] {
  const rows: ResultRow[] = [];
  for (const [metricKey, metric] of Object.entries(metrics)) {
    const wasMeasured = pairs.some((pair) => metricKey in pair.new);
    if (!wasMeasured) continue;

    const valuePairs = pairs.map((pair) => getMetricValues(pair, metricKey));
    const newValues = valuePairs.map((values) => values.new);
    const oldValues = valuePairs.map((values) => values.old);
    const ratios = valuePairs.map((values) => values.new / values.old);

    // If any measurement has failed, the ratio is NaN, which misses every threshold.
    const ratio = ratios.some(Number.isNaN) ? NaN : computeMedian(ratios);
    const reference = { name: referenceName, value: computeMedian(oldValues), ratio };
    rows.push({ ...metric, value: computeMedian(newValues), reference });
  }
  return rows;
}

/** Formats the new and the old value of each measured metric that has a threshold, on one line. */
export function describePair(metrics: ComparedMetrics, pair: Pair<Sample>): string {
  const descriptions: string[] = [];
  for (const [metricKey, { threshold }] of Object.entries(metrics)) {
    const wasMeasured = metricKey in pair.new;
    if (threshold === undefined || !wasMeasured) continue;

    const values = getMetricValues(pair, metricKey);
    descriptions.push(`${metricKey} ${formatNumber(values.new)} / ${formatNumber(values.old)}`);
  }
  return descriptions.join('; ');
}

/** Returns both builds' values of one metric. A missing value becomes NaN. */
function getMetricValues(pair: Pair<Sample>, metricKey: string): Pair<number> {
  return { new: pair.new[metricKey] ?? NaN, old: pair.old[metricKey] ?? NaN };
}
