/**
 * The types and formatting helpers that the benchmarks of `npm run sim -- scale` share. scale.ts runs the benchmarks,
 * and each of them produces one table.
 */

/** Receives a short progress message from a long-running benchmark. */
export type ProgressReporter = (message: string) => void;

export interface ScaleBenchmarkResult {
  /** The measurements, as a Markdown table. */
  readonly markdown: string;
  /** A description of each check that failed during the benchmark. */
  readonly failures: readonly string[];
}

/** Formats a Markdown table whose columns are right-aligned. */
export function formatTable(headers: readonly string[], rows: readonly (readonly string[])[]): string {
  const formatRow = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  const separators = headers.map(() => '---:');
  return [headers, separators, ...rows].map(formatRow).join('\n');
}

/** Rounds to an integer and adds thousands separators, as in "12,345". */
export function formatInteger(value: number): string {
  return Math.round(value).toLocaleString('en');
}

/** Rounds to at most one decimal place and adds thousands separators, as in "1,234.5". */
export function formatDecimal(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: 1 });
}
