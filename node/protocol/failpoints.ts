/**
 * Lists the node's failpoints, which are named places in the code at which a test can make the node pause or crash. The
 * chaos tests import this list in order to trigger every failpoint. app/failpoints.ts activates them in the node.
 */

/**
 * Maps each failpoint to the activity that makes a node reach it. `clients` means writes and deletes by clients, and
 * `key-change` means a change of the cluster key.
 */
export const FAILPOINTS = {
  // These two points surround a flush to disk that contains this node's own writes.
  'before-flush': 'clients',
  'after-flush': 'clients',
  // These two points surround the acknowledgement of a write. Before it, only the clients that watch the key know of
  // the write. After it, the writing client knows too, but no other node does.
  'before-acknowledgement': 'clients',
  'after-acknowledgement': 'clients',
  // These two points surround the flush that removes garbage-collected tombstones (the records of deletes).
  'before-purge': 'clients',
  'after-purge': 'clients',
  // These two points surround the change of the cluster key.
  'before-key-change': 'key-change',
  'after-key-change': 'key-change',
} as const;

export type Failpoint = keyof typeof FAILPOINTS;

/** Reports that an operation has reached a failpoint. The promise resolves when the operation may continue. */
export type FailpointHook = (point: Failpoint) => Promise<void>;

/** The name of the file in the node's state directory from which the node reads the failpoints to activate. */
export const FAILPOINTS_FILE = 'failpoints';

/** The log messages about failpoints, which tests search for. */
export const FAILPOINT_LOG_MESSAGES = {
  /** This message is logged at each start of a node whose failpoints are enabled. */
  enabled: 'TEST MODE: failpoints are on, and may crash this node',
  /** This message is logged before a failpoint pauses or crashes the node. */
  triggered: 'TEST MODE: a failpoint fires',
} as const;
