/**
 * The sizes and intervals that tune the files of node/storage. The options that decide when the store is flushed are in
 * runtime/group-commit.ts.
 */

export const STORAGE_OPTIONS = {
  /**
   * How many full pages the commit log keeps (stored-log.ts). That log lists the commits (groups of records) that this
   * node has signed. Each page holds 64 commits in 4 KiB, so the default keeps 262,144 commits in 16 MiB. Changing the
   * value makes all log pages of existing stores unreadable, except the newest page.
   */
  maxLogPages: 4_096,
  /** After this many commits, the node reads the newest log page, in order to report damage to the log. Default 256. */
  commitsPerLogCheck: 256,

  /**
   * The amount by which the database file is extended at once (preallocation.ts). Default 1 MiB, which is enough for
   * about 90 transactions of 32 records. A larger step would waste space if the store has few records.
   */
  preallocationStepBytes: 1_048_576,
  /**
   * The database file is extended when it has less unused space than this. Default 256 KiB. The value must be less than
   * `preallocationStepBytes`.
   */
  minPreallocatedBytes: 262_144,

  /**
   * The number of bytes that are kept from the start of each damaged record, for the report. Default 640, which is
   * enough for the record's author, its sequence number and the longest key.
   */
  maxDamagedRecordBytes: 640,

  /** The pause between two checks that the state directory still exists (state-watch.ts). Default 500 ms. */
  stateCheckIntervalMs: 500,

  /**
   * Replicas that share a volume each take one state directory on it, called a slot (slots.ts). A starting replica
   * waits this long before it takes a free slot that holds another replica's state, because that replica may be about
   * to start. Default 3 s, because replicas that start together take their slots within a second or two of each other.
   */
  slotGracePeriodMs: 3_000,
  /** The pause between two checks of the slots while a replica waits. Default 50 ms. */
  slotPollIntervalMs: 50,
  /**
   * Starting replicas choose their slots one at a time, under a lock. This is the longest wait for that lock, so that a
   * frozen replica cannot block the others. Default 2 s. Choosing a slot takes 1–2 ms.
   */
  slotSelectionLockTimeoutMs: 2_000,
} as const;
