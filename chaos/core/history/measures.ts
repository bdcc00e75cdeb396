/** The names of the measured times that checkers and reports look for in a history. */

export const LONGEST_GAP = 'longest time without a successful write or probe';

export function recoveryFrom(faultId: number): string {
  return `fault ${faultId} healed → all nodes are ready and serve as before`;
}

export function isRecovery(what: string): boolean {
  return what.includes('healed → ');
}

/** The name without its node or fault: the same measurement elsewhere is one more sample of it. */
export function getSeriesName(what: string): string {
  return what.replace(/^\S+(?= cut off → )/, 'a node').replace(/^fault \d+(?= healed → )/, 'fault N');
}
