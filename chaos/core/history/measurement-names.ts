/**
 * Defines the names under which the lab records measured durations in the history of a run. Checkers and reports find
 * a measurement by its name.
 */

/** The name of the measurement of the longest outage in a run. */
export const LONGEST_GAP_MEASUREMENT = 'longest time without a successful write or probe';

/** Returns the name of the measurement of how long the system took to recover from this fault. */
export function formatRecoveryMeasurementName(faultId: number): string {
  return `fault ${faultId} healed → all nodes are ready and serve as before`;
}

/** Returns whether the measurement with this name begins when a fault is healed. */
export function isRecoveryMeasurement(measurementName: string): boolean {
  return measurementName.includes('healed → ');
}

/**
 * Replaces the node or the fault number in the name of a measurement with a placeholder. Measurements that differ only
 * in their node or fault then have the same name, and count as samples of one series.
 */
export function getSeriesName(measurementName: string): string {
  // The names have the forms `node3 cut off → …` and `fault 7 healed → …`.
  const nameWithoutNode = measurementName.replace(/^\S+(?= cut off → )/, 'a node');
  return nameWithoutNode.replace(/^fault \d+(?= healed → )/, 'fault N');
}
