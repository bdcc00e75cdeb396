/** The options of the store. Those of the group commit are in runtime/group-commit.ts. */
export const STORAGE_OPTIONS = {
  /**
   * Full pages of the log of own commits that are kept, 64 commits and 4 KiB each. Default 4096: 262,144
   * commits in 16 MiB. Changing it makes the pages of existing stores unreadable, except the newest.
   */
  logPages: 4_096,
  /** After this many commits, the node checks the newest page, to report a log that has ended. Default 256. */
  logCheckEntries: 256,

  /**
   * LMDB's file grows by this much at once (preallocation.ts). Default 1 MiB: some 90 transactions of 32 records,
   * little for a small store.
   */
  preallocatedBytes: 1_048_576,
  /** It grows when less than this is free for the next transaction. Default 256 KiB. Below `preallocatedBytes`. */
  preallocatedBytesMin: 262_144,

  /** Kept of each damaged record. Default 640 bytes, which include its dot and the longest key. */
  faultBytesMax: 640,

  /** Pause between two checks of the state directory (state-watch.ts). Default 500 ms. */
  watchMs: 500,

  /**
   * How long a replica leaves free slots with state to their previous owners (slots.ts). Default 3 s: replicas that
   * start together take their slots within a second or two of each other.
   */
  slotPatienceMs: 3_000,
  /** Pause between two checks of the slots while a replica waits. Default 50 ms. */
  slotLookMs: 50,
  /**
   * Starting replicas choose their slots one at a time; a frozen one delays the others by no more than this. Default 2
   * s; choosing takes 1–2 ms.
   */
  slotTurnMsMax: 2_000,
} as const;
