/** The options of the store. Those of the group commit are in runtime/group-commit.ts. */
export const STORAGE_OPTIONS = {
  /**
   * One half of the journal. Default 1 MiB: some 80 groups of 32 writes. Raising it makes a start after a crash replay
   * more.
   */
  journalHalfBytes: 1_048_576,
  /**
   * A half of the journal is written to LMDB at this size. Default 256 KiB, some 600 records. Below `journalHalfBytes`.
   */
  journalDueBytes: 262_144,
  /**
   * Under a trickle of writes, it is written when its first batch is this old. Default 5 s, a guess. It must be far
   * below `scrubPauseMs`, because the scrub reads only LMDB and takes a value that stays missing for damaged.
   */
  journalDueMs: 5_000,
  /**
   * The journal is also written to LMDB when no batch has come for this long. Default 250 ms, well above the time
   * between two flushes of gossip: each write to LMDB costs as much as two batches in the journal.
   */
  journalQuietMs: 250,

  /**
   * Full pages of the log of own commits that are kept, 64 commits and 4 KiB each (ADR 73). Default 4096: 262,144
   * commits in 16 MiB. Changing it makes the pages of existing stores unreadable, except the newest.
   */
  logPages: 4_096,
  /** After this many commits, the node checks the newest page, to report a log that has ended. Default 256. */
  logCheckEntries: 256,
  /**
   * A checkpoint that waits for LMDB asks the writer for it this often. Default 50 ms, a guess. So readers cause at
   * most 20 transactions a second. Raising it delays a checkpoint that follows a write.
   */
  logPollMs: 50,
  /** It waits no longer than this, and then covers fewer commits. Default 2 s, a guess for a failing disk. */
  logWaitMsMax: 2_000,

  /**
   * LMDB's file grows by this much at once (preallocation.ts). Default 1 MiB: some 90 transactions of 32 records,
   * little for a small store.
   */
  preallocatedBytes: 1_048_576,
  /** It grows when less than this is free for the next transaction. Default 256 KiB. Below `preallocatedBytes`. */
  preallocatedBytesMin: 262_144,
  /**
   * Before the journal is written to LMDB, the file gets room for two more such writes, but at most this much. Then
   * clients seldom wait for it to grow (ADR 80). Default 2 MiB: `journalDueBytes` of new keys need about 0.7 MiB. A
   * hundred overwrites in a large store may need more. Raising it takes room from other files on a small disk.
   */
  spareBytesMax: 2_097_152,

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
