/**
 * Defines the metrics of the cluster benchmark, collects their measured values, and converts the values into the rows
 * of the result table.
 */
import { computeMedian, type ResultRow } from '../suite.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';

/**
 * The name and the unit of each metric's row, in the order of the table. A name that starts with "…" continues the row
 * above it. "All five" are the five nodes of the cluster. A "gap" is a period in which no write was acknowledged.
 */
export const METRICS = {
  idlePercent: { name: 'processor time of an idle node', unit: '% of a core' },
  memoryMb: { name: 'memory of an idle node with 1,000 keys', unit: 'MB' },
  oneNode: { name: 'writes through one node, 64 clients', unit: '1/s' },
  oneNodeConverged: { name: '… until all five hold them', unit: '1/s' },
  oneNodeCpuUs: { name: '… processor time of all five, per write', unit: 'µs' },
  spread: { name: 'writes spread over all five, 64 clients', unit: '1/s' },
  spreadConverged: { name: '… until all five hold them', unit: '1/s' },
  spreadCpuUs: { name: '… processor time of all five, per write', unit: 'µs' },
  oneClientP50: { name: 'one client, p50', unit: 'ms' },
  oneClientP99: { name: 'one client, p99', unit: 'ms' },
  readable: { name: 'sent → readable on all five, p50', unit: 'ms' },
  overwrite: { name: 'overwrites of 5,000 keys through one node', unit: '1/s' },
  overwriteCpuUs: { name: '… processor time of all five, per overwrite', unit: 'µs' },
  healthyGap: { name: 'no write acknowledged, without a fault', unit: 'ms' },
  frozenGap: { name: 'no write acknowledged, one node frozen', unit: 'ms' },
  frozenBusyGap: { name: '… with 64 more clients', unit: 'ms' },
  killedGap: { name: 'no write acknowledged, one node killed', unit: 'ms' },

  // The metrics of the suite `conditions`.
  oneKey: { name: 'increments of one key, 5 clients', unit: '1/s' },
  oneKeyP50: { name: '… p50, with retries', unit: 'ms' },
  oneKeyP99: { name: '… p99, with retries', unit: 'ms' },
  healthyPause: { name: 'pause without a fault', unit: 'ms' },
  frozenPause: { name: 'pause, one node frozen', unit: 'ms' },
  frozenRivalPause: { name: '… while it writes the same key', unit: 'ms' },
  killedPause: { name: 'pause, one node killed', unit: 'ms' },
} as const satisfies Readonly<Record<string, Pick<ResultRow, 'name' | 'unit'>>>;

type MetricKey = keyof typeof METRICS;

/** The result of one measurement: values for some of the metrics, in the units that `METRICS` gives. */
export type Sample = Readonly<Partial<Record<MetricKey, number>>>;

/** Collects the samples of all clusters from all rounds of the benchmark. */
export class SampleCollector {
  readonly #samplesByCluster = new Map<ClusterUnderTest, readonly Sample[]>();

  add(cluster: ClusterUnderTest, sample: Sample): void {
    const earlierSamples = this.#samplesByCluster.get(cluster) ?? [];
    this.#samplesByCluster.set(cluster, [...earlierSamples, sample]);
  }

  /**
   * Creates a row with the median of each metric that was measured for the cluster.
   *
   * @param referenceCluster The cluster whose medians are shown for comparison, or null for no comparison.
   */
  createRows(cluster: ClusterUnderTest, referenceCluster: ClusterUnderTest | null): readonly ResultRow[] {
    const resultRows: ResultRow[] = [];
    for (const metricKey of Object.keys(METRICS) as MetricKey[]) {
      const value = this.#findMedian(cluster, metricKey);
      if (value === null) continue;

      const reference = this.#findReference(referenceCluster, metricKey);
      resultRows.push(createMetricRow(METRICS[metricKey], value, reference));
    }
    return resultRows;
  }

  /** Returns null if there is no reference cluster, or if the metric was not measured for it. */
  #findReference(referenceCluster: ClusterUnderTest | null, metricKey: MetricKey): ReferenceValue | null {
    if (referenceCluster === null) return null;

    const value = this.#findMedian(referenceCluster, metricKey);
    return value === null ? null : { name: referenceCluster.name, value };
  }

  /** Returns null if the metric was not measured for the cluster. */
  #findMedian(cluster: ClusterUnderTest, metricKey: MetricKey): number | null {
    const samples = this.#samplesByCluster.get(cluster) ?? [];
    const values = samples.map((sample) => sample[metricKey]).filter((value) => value !== undefined);
    return values.length === 0 ? null : computeMedian(values);
  }
}

/** The name of another system, and the value of a metric for that system. */
interface ReferenceValue {
  readonly name: string;
  readonly value: number;
}

/** Creates the row for a metric. Unless `reference` is null, the row includes the ratio of the two values. */
export function createMetricRow(
  metric: Pick<ResultRow, 'name' | 'unit'>,
  value: number,
  reference: ReferenceValue | null,
): ResultRow {
  if (reference === null) return { ...metric, value };

  const ratio = value / reference.value;
  return { ...metric, value, reference: { ...reference, ratio } };
}
