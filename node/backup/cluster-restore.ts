/**
 * Rolls a running cluster back to a backup, for `aethel restore --cluster`.
 *
 * Values that were overwritten or deleted since the backup are restored as new writes. Sending the old records would
 * not work, because the nodes remember which records were replaced and refuse them. Keys that are not in the backup are
 * deleted only on request. A restored value keeps its expiry time, and a value that has already expired is treated as
 * absent from the backup.
 *
 * The backup's tombstones are sent as they are, for the keys that end up without a value. A cluster that never had
 * them can then refuse the deleted values if an old member returns.
 *
 * A rollback takes about 300 bytes of memory per key, and more for a key with conflicting values. Clients should not
 * write during a rollback: a write is undone if it happens before the rollback has read its key, and survives if it
 * happens later.
 */
import { hash } from 'node:crypto';
import type { BackupContent } from '../protocol/backup/content.ts';
import { compareRecords, type RankedRecord } from '../protocol/state/merge.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import type { StateNote } from '../protocol/state/proof/state-note.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import { readBackupParts, verifyBackup, type BackupFile } from './backup-file.ts';

/** A key with its value as JSON text and its expiry time. Writing an entry whose value is null deletes the key. */
export type KeyValueEntry = Pick<SignedRecord, 'key' | 'value' | 'expiresAt'>;

/** The operations that a rollback needs from the running cluster, which it reaches through one node. */
export interface ClusterClient {
  /**
   * Records in the node's audit log that an operator restores this backup. It is called before any write.
   *
   * @param backup The signed summary of the state that the backup contains.
   */
  recordRestore(backup: StateNote): Promise<void>;
  /** Lists every key that has a value. */
  listEntries(): AsyncIterable<KeyValueEntry>;
  /**
   * Writes or deletes the given keys. Deleting a key that is already gone is not an error.
   *
   * @returns The keys for which the HTTP API refused the key or the value.
   */
  write(entries: readonly KeyValueEntry[]): Promise<readonly string[]>;
  /** Hands signed tombstones to the node, which ignores those that it already knows. */
  addTombstones(tombstones: readonly SignedRecord[]): Promise<void>;
}

/** What a rollback changed. `aethel restore --cluster --json` prints this object as it is. */
export interface ClusterRestoreResult {
  readonly written: number;
  readonly deleted: number;
  readonly unchanged: number;
  /** The number of keys that are not in the backup and were not deleted. */
  readonly others: number;
  /** The keys that could not be written or deleted. Only a node that bypasses the HTTP API can create such keys. */
  readonly refused: readonly string[];
  /** False for a backup in version 2 of the format. */
  readonly has_proof_of_deletes: boolean;
}

/** A batch is sent as soon as it reaches one of these two limits. */
const MAX_BATCH_ENTRIES = 500;
const MAX_BATCH_BYTES = 400_000;

/** The number of base64 characters that a fingerprint keeps of a SHA-256 hash. */
const FINGERPRINT_LENGTH = 24;

/**
 * Writes each value of the backup that differs from the current value in the cluster.
 *
 * @throws CodecError if the backup fails verification. Nothing has been written in that case.
 */
export async function restoreCluster(
  file: BackupFile,
  cluster: ClusterClient,
  options: { readonly shouldDeleteOtherKeys: boolean },
): Promise<ClusterRestoreResult> {
  const content = await verifyBackup(file);
  await cluster.recordRestore(content.note);

  // Each key is removed from this map when it turns up in the backup, so only the other keys remain at the end.
  const currentFingerprints = new Map<string, string>();
  for await (const entry of cluster.listEntries())
    currentFingerprints.set(entry.key, computeFingerprint(entry));

  const writer = new BatchWriter(cluster);
  let unchanged = 0;
  const restoredKeys = new Set<string>();
  const restoreRecord = async ({ key, value, expiresAt }: SignedRecord): Promise<void> => {
    const isDeletedOrExpired = value === null || (expiresAt ?? Infinity) <= Date.now();
    if (isDeletedOrExpired) return;

    const isUnchanged = currentFingerprints.get(key) === computeFingerprint({ value, expiresAt });
    if (isUnchanged) unchanged += 1;
    else await writer.add({ key, value, expiresAt });
    currentFingerprints.delete(key);
    restoredKeys.add(key);
  };
  for await (const record of readWinningRecords(file, content)) await restoreRecord(record);
  await writer.flush();
  const written = writer.acceptedCount;

  // The backup omits these keys because their values were unreadable when it was made. The keys did exist, so they must
  // not be deleted.
  for (const key of content.omittedKeys) {
    currentFingerprints.delete(key);
    restoredKeys.add(key);
  }

  if (options.shouldDeleteOtherKeys) {
    for (const key of currentFingerprints.keys()) await writer.add({ key, value: null });
  }
  await writer.flush();
  const deleted = writer.acceptedCount - written;

  const keepsValue = (key: string): boolean =>
    restoredKeys.has(key) || (!options.shouldDeleteOtherKeys && currentFingerprints.has(key));
  await sendTombstones(file, cluster, keepsValue);

  return {
    written,
    deleted,
    unchanged,
    others: currentFingerprints.size - deleted,
    refused: writer.refusedKeys,
    has_proof_of_deletes: content.history !== null,
  };
}

/** Sends the backup's live and collected tombstones, except for the keys whose value must stay. */
async function sendTombstones(
  file: BackupFile,
  cluster: ClusterClient,
  keepsValue: (key: string) => boolean,
): Promise<void> {
  let batch: SignedRecord[] = [];
  let batchBytes = 0;
  for await (const part of readBackupParts(file)) {
    if (part.type !== 'records' && part.type !== 'collected') continue;

    for (const record of part.records) {
      if (record.value !== null || isReserved(record.key) || keepsValue(record.key)) continue;

      batch.push(record);
      batchBytes += record.bytes.length;
      if (batch.length < MAX_BATCH_ENTRIES && batchBytes < MAX_BATCH_BYTES) continue;

      await cluster.addTombstones(batch);
      batch = [];
      batchBytes = 0;
    }
  }
  if (batch.length > 0) await cluster.addTombstones(batch);
}

/**
 * Yields one record for each key that clients wrote, and skips the keys that are reserved for the cluster itself. If a
 * key has several conflicting records, the record that wins the conflict is yielded. Those winners are fetched in a
 * second pass over the file, because their values may not fit in memory.
 *
 * @param content An index of the backup's live records, which are those that no later record has replaced. This
 *   function removes each record from the index as it reads the record.
 */
async function* readWinningRecords(
  file: BackupFile,
  content: BackupContent,
): AsyncGenerator<SignedRecord, void, undefined> {
  // For each key with a conflict, this map holds the best record so far.
  const conflictWinners = new Map<string, RankedRecord>();
  for await (const record of readRecords(file)) {
    const winnerSoFar = conflictWinners.get(record.key);
    const isOnlyRecordOfKey = winnerSoFar === undefined && content.countRecords(record.key) === 1;

    // `remove` returns false for a replaced record or a duplicate. It lowers the key's record count, so it must come
    // after `countRecords`.
    const isLive = content.remove(record);
    if (!isLive || isReserved(record.key)) continue;

    if (isOnlyRecordOfKey) {
      yield record;
    } else if (winnerSoFar === undefined || compareRecords(record, winnerSoFar) > 0) {
      conflictWinners.set(record.key, toRankingFields(record));
    }
  }
  if (conflictWinners.size === 0) return;

  for await (const record of readRecords(file)) {
    const isWinner = conflictWinners.get(record.key)?.id === record.id;
    if (!isWinner) continue;

    conflictWinners.delete(record.key);
    yield record;
  }
}

/**
 * Keeps only what decides a conflict: the record's author and sequence number (`dot`), its timestamp and its id. The
 * value is dropped to save memory, as it only matters whether there is one.
 */
function toRankingFields({ value, dot, stamp, id }: SignedRecord): RankedRecord {
  return { value: value === null ? null : '', dot, stamp, id };
}

async function* readRecords(file: BackupFile): AsyncGenerator<SignedRecord, void, undefined> {
  for await (const part of readBackupParts(file)) {
    if (part.type === 'records') yield* part.records;
  }
}

/** Collects entries, and writes them to the cluster in requests of a limited size. */
export class BatchWriter {
  readonly #cluster: Pick<ClusterClient, 'write'>;
  #pendingEntries: KeyValueEntry[] = [];
  #pendingBytes = 0;
  /** The number of writes and deletes that the cluster has accepted so far. */
  acceptedCount = 0;
  readonly refusedKeys: string[] = [];

  constructor(cluster: Pick<ClusterClient, 'write'>) {
    this.#cluster = cluster;
  }

  /** Queues an entry, and sends the batch if it is full. Call `flush` after the last entry. */
  async add(entry: KeyValueEntry): Promise<void> {
    this.#pendingEntries.push(entry);
    this.#pendingBytes += Buffer.byteLength(JSON.stringify(entry.key)) + Buffer.byteLength(entry.value ?? '');

    const isFull = this.#pendingEntries.length >= MAX_BATCH_ENTRIES || this.#pendingBytes >= MAX_BATCH_BYTES;
    if (isFull) await this.flush();
  }

  /** Sends the queued entries. */
  async flush(): Promise<void> {
    const entries = this.#pendingEntries;
    if (entries.length === 0) return;
    this.#pendingEntries = [];
    this.#pendingBytes = 0;

    const refusedKeys = await this.#cluster.write(entries);
    this.refusedKeys.push(...refusedKeys);
    this.acceptedCount += entries.length - refusedKeys.length;
  }
}

/** Returns a short hash of a value and its expiry time, so that values can be compared without being kept in memory. */
function computeFingerprint({ value, expiresAt }: Omit<KeyValueEntry, 'key'>): string {
  return hash('sha256', `${expiresAt} ${value}`, 'base64').slice(0, FINGERPRINT_LENGTH);
}
