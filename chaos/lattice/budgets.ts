/**
 * The budgets of DESIGN section 8 that runs and benches are checked against. Times are in ms, and each is a p99 on a
 * quiet machine unless its name says otherwise.
 */
export const BUDGETS_MS = {
  /** a write is acknowledged on one node → it is readable on all */
  gossip: 100,
  gossipMedian: 20,
  /** one lung of a node is cut → it says so and uses the other */
  failover: 1_500,
  /** until a new write is readable on the other nodes, whatever happens to one lung */
  unseen: 1_000,
  /** a cut is lifted → P2P everywhere, and a new write of every node is readable on all */
  recovery: 2_000,
  /** a node is killed → all others count it as gone */
  noticed: 300,
} as const;

/**
 * The longest times that pass. The simulator is exact. Real nodes share their machine, so their limits are generous,
 * and the same under any load. Each is below ten times the budget of a failover or a recovery.
 */
const LIMITS_MS = {
  failover: { simulated: BUDGETS_MS.failover, real: 8_000 },
  unseen: { simulated: BUDGETS_MS.unseen, real: 8_000 },
  noticed: { simulated: BUDGETS_MS.noticed, real: 8_000 },
  recovery: { simulated: BUDGETS_MS.recovery, real: 15_000 },
  /** a running node answers a client */
  answer: { simulated: 2_000, real: 8_000 },
} as const;

/** A run fails if this takes longer. */
export function limitMs(what: keyof typeof LIMITS_MS, backend: string): number {
  return LIMITS_MS[what][backend === 'simulated' ? 'simulated' : 'real'];
}

/** The names of measured times. */
export const RECOVERY = 'healed → all on P2P, new writes everywhere';

export function modeAfterCut(node: string, mode: string): string {
  return `${node} cut off → sync_mode ${mode}`;
}
