/**
 * Defines the interface of a benchmark suite, and a few helpers that all suites share. A suite is a subcommand of `npm
 * run bench` that takes measurements and returns them as the rows of a table. main.ts runs the suite and prints the
 * table.
 */
import { Option } from 'commander';
import type { Sandbox } from './sandbox.ts';

export interface Suite<Options> {
  /** The name of the subcommand. */
  readonly name: string;
  /** A one-line description for `--help`. */
  readonly description: string;
  readonly options: readonly Option[];
  /**
   * Takes the measurements.
   *
   * @throws If a measurement could not be taken. The suite must first stop everything that it has started outside
   *   the sandbox.
   */
  run(options: Options, context: SuiteContext): Promise<readonly ResultRow[]>;
}

export interface SuiteContext {
  /** Holds temporary files and child processes, which are removed after the run. */
  readonly sandbox: Sandbox;
  /** Aborts when the user presses Ctrl-C. */
  readonly signal: AbortSignal;
  /** Shows the user a line about what the suite is doing. */
  readonly reportProgress: (line: string) => void;
}

/** One measured value, which becomes one row of the printed table. */
export interface ResultRow {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
  /**
   * The same measurement of another system, such as etcd or another build. `ratio` is our value divided by the other
   * system's value.
   */
  readonly reference?: { readonly name: string; readonly value: number; readonly ratio: number };
  /** A limit for the ratio if the row has a reference, and for the value otherwise. */
  readonly threshold?: Threshold;
}

type Threshold = { readonly atLeast: number } | { readonly atMost: number };

/**
 * Returns whether a row meets its threshold, and true if the row has no threshold. A value that could not be measured
 * (NaN) never meets a threshold.
 */
export function isThresholdMet({ value, reference, threshold }: ResultRow): boolean {
  if (threshold === undefined) return true;

  const checkedValue = reference?.ratio ?? value;
  return 'atLeast' in threshold ? checkedValue >= threshold.atLeast : checkedValue <= threshold.atMost;
}

/** Creates the option `--only`, which selects some of a suite's measurements. By default, all are selected. */
export function createOnlyOption(measurementNames: readonly string[]): Option {
  return new Option('--only <measures...>', 'run only these measurements')
    .choices(measurementNames)
    .default(measurementNames, 'all');
}

/**
 * Computes the median. For an even number of values, the median is the mean of the two middle values.
 *
 * @throws RangeError if the list is empty.
 */
export function computeMedian(values: readonly number[]): number {
  const sortedValues = values.toSorted((a, b) => a - b);
  const upperMiddle = sortedValues[Math.floor(sortedValues.length / 2)];
  const lowerMiddle = sortedValues[Math.floor((sortedValues.length - 1) / 2)];
  if (upperMiddle === undefined || lowerMiddle === undefined)
    throw new RangeError('cannot compute the median of an empty list');

  return (lowerMiddle + upperMiddle) / 2;
}
