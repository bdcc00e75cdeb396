/**
 * The types of a write: its entries, its result, and its stored records. The inputs and effects use them too.
 */
import type { NodeId } from '../ids.ts';
import type { Dot, DraftRecord, SignedRecord } from './record.ts';

/** One put or delete of a write. The entries of one write are applied together or not at all. */
export interface WriteEntry {
  readonly key: string;
  /** JSON text; null deletes */
  readonly value: string | null;
  /** as in a record */
  readonly expiresAt?: number | undefined;
  /** the core turns this into `expiresAt`, see `Expiries.dated` */
  readonly ttlMs?: number;
  /** the entry is left out if the key has no value */
  readonly skipsAbsent?: true;
}

/** HTTP's conditional requests (RFC 9110 section 13) on one key: `*` or a list of versions. */
export interface Precondition {
  readonly ifMatch?: readonly string[] | '*';
  readonly ifNoneMatch?: readonly string[] | '*';
}

/** What a writer learns about a live or just replaced record: enough to recognise its own write. */
export interface RecordSummary {
  /** its id, which is the key's version when no sibling lives */
  readonly version: string;
  readonly author: NodeId;
  /** ms since the epoch, from its stamp */
  readonly timestamp: number;
  /** JSON text; null: a tombstone; '': lost or left out */
  readonly value: string | null;
}

/** What the writer is told about one entry that became a record. */
export interface Written {
  readonly key: string;
  /** id of the new record, tombstones included */
  readonly version: string;
  readonly dot: Dot;
  /** the key had no value before */
  readonly created: boolean;
  /** if the key was in conflict: its previous live records, greatest first; else empty */
  readonly replaced: readonly RecordSummary[];
}

/**
 * Nothing was written because of a key's current state. `winner`: the greatest of its records, maybe a tombstone; null:
 * nothing is known of it
 */
export type Mismatch =
  | {
      readonly ok: false;
      readonly reason: 'precondition';
      readonly version: string | null;
      readonly winner: RecordSummary | null;
    }
  /** `index`: the entry that would delete a key without a value */
  | {
      readonly ok: false;
      readonly reason: 'not-found';
      readonly key: string;
      readonly index: number;
      readonly winner: RecordSummary | null;
    };

/** A record with the local number under which the store keeps it. */
export interface StoredRecord {
  readonly serial: number;
  readonly record: SignedRecord;
  /** the store has this serial already, with damaged bytes */
  readonly isRepair?: true;
}

/** An own record that still has to be sealed; see `DraftRecord`. */
export interface StoredDraft extends StoredRecord {
  readonly record: DraftRecord;
}

/** The bytes that the records use, and their limit; Infinity: no limit. */
export interface Usage {
  readonly bytes: number;
  readonly bytesMax: number;
}

/** Keeps the last entry for each key, at the position of the key's first entry. */
export function lastOfEach(entries: readonly WriteEntry[]): Iterable<WriteEntry> {
  return entries.length === 1 ? entries : new Map(entries.map((entry) => [entry.key, entry])).values();
}
