/**
 * The names of the node's failpoints, and what a test needs to use them. The core has none: they lie where its effects
 * are performed (app/failpoints.ts). The list stands here because the lab reads it, and visits each point.
 */

/** Each point with its cause. `clients`: writes and deletes lead there. `key-change`: a changed cluster key does. */
export const FAILPOINTS = {
  /** of a group with this node's own writes */
  'before-flush': 'clients',
  'after-flush': 'clients',
  /** Before it, watchers know of the writes. After it, the writers do too, but no member does. */
  'before-acknowledgement': 'clients',
  'after-acknowledgement': 'clients',
  /** around the flush that removes collected tombstones */
  'before-purge': 'clients',
  'after-purge': 'clients',
  'before-key-change': 'key-change',
  'after-key-change': 'key-change',
} as const;

export type Failpoint = keyof typeof FAILPOINTS;

/** Resolves when the operation that has reached this point may go on. */
export type ReachFailpoint = (point: Failpoint) => Promise<void>;

/** In the state directory. */
export const FAILPOINTS_FILE = 'failpoints';

/** The messages of the log: at each start, and before each action. */
export const FAILPOINT_LOG = {
  on: 'TEST MODE: failpoints are on, and may crash this node',
  fires: 'TEST MODE: a failpoint fires',
} as const;
