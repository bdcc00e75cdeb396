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
  /** a running node answers a client; only the lab has this budget */
  answer: 2_000,
} as const;

/** Real nodes may take this multiple of a budget, on the clock of ./unstarved-clock.ts. */
const TOLERANCE = 3;
/** The budgets are for this many nodes. More nodes on one machine get more time in proportion. */
const NODES = 5;

/** The longest time that passes. The simulator is exact. */
export function limitMs(budgetMs: number, backend: string, nodeCount: number): number {
  return backend === 'simulated' ? budgetMs : budgetMs * TOLERANCE * Math.max(1, nodeCount / NODES);
}

/** The names of measured times. */
export const RECOVERY = 'healed → all on P2P, new writes everywhere';

export function modeAfterCut(node: string, mode: string): string {
  return `${node} cut off → sync_mode ${mode}`;
}
