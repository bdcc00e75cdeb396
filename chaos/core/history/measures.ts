/** The names of the measured times that checkers and reports look for in a history. */

export const RECOVERY = 'healed → all on P2P, new writes everywhere';
export const LONGEST_GAP = 'longest time without a successful write or probe';

export function modeAfterCut(node: string, mode: string): string {
  return `${node} cut off → sync_mode ${mode}`;
}

export function recoveryFrom(faultId: number): string {
  return `fault ${faultId} healed → all nodes are ready and serve as before`;
}

/** The name without its node or fault: the same measurement elsewhere is one more sample of it. */
export function seriesOf(what: string): string {
  return what.replace(/^\S+(?= cut off → )/, 'a node').replace(/^fault \d+(?= healed → )/, 'fault N');
}
