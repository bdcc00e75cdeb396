/** What a replica answers: to a write, to another node's record, and to the store. */
import type { LogEntry } from './log/log-page.ts';
import type { RecordChanges } from './pending-changes.ts';
import type { Full } from './quotas.ts';
import type { SignedRecord } from './record.ts';
import type { Mismatch, Written } from './write.ts';

export type WriteResult =
  | { readonly ok: true; readonly records: readonly SignedRecord[]; readonly written: readonly Written[] }
  | Mismatch
  | ({ readonly ok: false; readonly reason: 'full' } & Full);

/**
 * `fresh`: it is live now; `known`: it was live already; `covered`: it was replaced long ago, or by a live record;
 * `ahead`: refused, its stamp is too far in the future; `full`: refused, there is no room for it; `crowded`: refused,
 * because its key has too many siblings now
 */
export type MergeOutcome = 'fresh' | 'known' | 'covered' | 'ahead' | 'full' | 'crowded';

/** What must become durable together. */
export interface Changes extends RecordChanges {
  /** what this node signed */
  readonly commits: readonly LogEntry[];
  /** last sequence used by this node */
  readonly sequence: number;
  /** the clock: greatest stamp seen */
  readonly wallMs: number;
  readonly counter: number;
}
