/** What a suite is: a command that measures, and returns the rows of a table. A row may carry a threshold. */
import { Option } from 'commander';
import type { Sandbox } from './sandbox.ts';

export interface Suite<Options> {
  readonly name: string;
  /** one line for --help */
  readonly description: string;
  readonly options: readonly Option[];
  /** @throws if it could not measure; it has then ended all that it started outside the sandbox */
  run(options: Options, context: Context): Promise<readonly Row[]>;
}

export interface Context {
  /** removed after the run */
  readonly sandbox: Sandbox;
  /** aborted by Ctrl-C */
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

export interface Row {
  readonly name: string;
  readonly unit: string;
  readonly value: number;
  /** The same measure of something else, such as etcd or another build. `ratio` is ours divided by theirs. */
  readonly reference?: { readonly name: string; readonly value: number; readonly ratio: number };
  /** applies to the ratio if there is a reference, and else to the value */
  readonly threshold?: Threshold;
}

type Threshold = { readonly atLeast: number } | { readonly atMost: number };

/** A row without a threshold is met. A value that could not be measured (NaN) meets no threshold. */
export function isMet({ value, reference, threshold }: Row): boolean {
  if (threshold === undefined) return true;
  const measured = reference?.ratio ?? value;
  return 'atLeast' in threshold ? measured >= threshold.atLeast : measured <= threshold.atMost;
}

/** `--only`, which selects some of a suite's measures. Its value is all of them by default. */
export function onlyOption(measures: readonly string[]): Option {
  return new Option('--only <measures...>', 'run only these').choices(measures).default(measures, 'all');
}

/** The mean of the two middle values if their number is even. @throws RangeError for an empty list */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const upper = sorted[Math.floor(sorted.length / 2)];
  const lower = sorted[Math.floor((sorted.length - 1) / 2)];
  if (upper === undefined || lower === undefined) throw new RangeError('no values for a median');
  return (lower + upper) / 2;
}
