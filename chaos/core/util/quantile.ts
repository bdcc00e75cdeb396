/**
 * Computes a quantile of measured values, for reports and benchmarks. The function uses the nearest-rank method, so the
 * result is always one of the values and is never interpolated.
 *
 * @param fraction a number from 0 to 1, such as 0.5 for the median or 0.99 for the 99th percentile
 * @throws RangeError if there are no values
 */
export function computeQuantile(values: readonly number[], fraction: number): number {
  const sortedValues = values.toSorted((a, b) => a - b);
  const rank = Math.max(1, Math.ceil(fraction * sortedValues.length));
  const value = sortedValues[rank - 1];
  if (value === undefined) throw new RangeError('no values for a quantile');
  return value;
}
