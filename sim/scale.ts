/**
 * Implements `npm run sim -- scale`, which measures the traffic and the latency of clusters with 30 to 10,000 nodes in
 * virtual time. The benchmarks themselves are in scale-views.ts and scale-rings.ts.
 */
import type { SimVerdict } from './run.ts';
import type { ScaleBenchmarkResult, ProgressReporter } from './scale-report.ts';
import { runRingsBenchmark } from './scale-rings.ts';
import { runChurnBenchmark, runPartitionBenchmark, runViewsBenchmark } from './scale-views.ts';

type Benchmark = (maxNodes: number, reportProgress: ProgressReporter) => ScaleBenchmarkResult;

/** The command-line options of `scale`. */
interface ScaleOptions {
  /** The names of the benchmarks to run. */
  readonly only: readonly string[];
  /** The largest number of nodes that a benchmark may use. */
  readonly most: number;
}

/** The keys are the names that the option `--only` accepts. */
const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  views: runViewsBenchmark,
  rings: runRingsBenchmark,
  churn: runChurnBenchmark,
  partition: runPartitionBenchmark,
};

export const SCALE_BENCHMARK_NAMES = Object.keys(BENCHMARKS);

/**
 * Runs the selected benchmarks, and prints a table for each.
 *
 * @returns `pass`, or `safety` for a violation of a safety property, such as a lost write or diverged nodes.
 */
export function runScaleCommand({ only: selectedNames, most: maxNodes }: ScaleOptions): SimVerdict {
  let hasFailed = false;

  for (const [name, runBenchmark] of Object.entries(BENCHMARKS)) {
    if (!selectedNames.includes(name)) continue;

    const result = runBenchmark(maxNodes, (message) => console.error(`… ${name}: ${message}`));
    console.log(`${result.markdown}\n`);
    for (const failure of result.failures) console.error(failure);
    if (result.failures.length > 0) hasFailed = true;
  }
  return hasFailed ? 'safety' : 'pass';
}
