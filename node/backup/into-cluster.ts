/**
 * Rolls a running cluster back to a backup. What was overwritten or deleted since comes back as new writes with the old
 * values, because members remember what was replaced and would refuse the old records. Keys that the backup does not
 * have are deleted only when that is asked for. A value keeps its expiry time; one that has already expired is treated
 * as absent from the backup.
 *
 * Takes about 200 bytes of memory per key, and more for a key in conflict. Clients should not write meanwhile: what
 * they write to a key after it was compared stays, and what they wrote before is replaced.
 */
import { hash } from 'node:crypto';
import type { BackupContent } from '../protocol/backup/content.ts';
import { compareRecords, type Ranked } from '../protocol/state/merge.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import type { StateNote } from '../protocol/state/proof/state-note.ts';
import { isReserved } from '../protocol/state/reserved.ts';
import { partsOf, verifyBackup, type BackupFile } from './file.ts';

/** What a rollback compares and writes of a record. */
export type Entry = Pick<SignedRecord, 'key' | 'value' | 'expiresAt'>;

/** The running cluster, reached through one of its nodes. */
export interface Cluster {
  /** Records the operator's action before anything is written. */
  announce(backup: StateNote): Promise<void>;
  /** every key that has a value, with its JSON text */
  entries(): AsyncIterable<Entry>;
  /**
   * Applies these writes and deletes. Deleting a key that is already gone is not an error.
   *
   * @returns the keys that the API does not accept, or whose values it does not accept
   */
  write(entries: readonly Entry[]): Promise<readonly string[]>;
}

/** What a rollback changed. */
export interface ClusterRestored {
  readonly written: number;
  readonly deleted: number;
  readonly unchanged: number;
  /** keys that the backup does not have, and that were left alone */
  readonly others: number;
  /** keys that could not be written or deleted. Only a member that bypasses the API can create them */
  readonly refused: readonly string[];
}

const BATCH_ENTRIES = 500;
const BATCH_BYTES = 400_000;

/** @throws CodecError before anything is written when the backup is not genuine */
export async function restoreCluster(
  file: BackupFile,
  cluster: Cluster,
  options: { readonly deletesOthers: boolean },
): Promise<ClusterRestored> {
  const content = await verifyBackup(file);
  await cluster.announce(content.note);
  const now = new Map<string, string>();
  for await (const entry of cluster.entries()) now.set(entry.key, printOf(entry));
  const batch = new Batch(cluster);
  let unchanged = 0;
  const bringBack = async ({ key, value, expiresAt }: SignedRecord): Promise<void> => {
    if (value === null || (expiresAt ?? Infinity) <= Date.now()) return;
    if (now.get(key) === printOf({ value, expiresAt })) unchanged += 1;
    else await batch.add({ key, value, expiresAt });
    now.delete(key);
  };
  for await (const winner of winnersIn(file, content)) await bringBack(winner);
  await batch.flush();
  const written = batch.count;
  for (const key of content.omitted) now.delete(key);
  if (options.deletesOthers) for (const key of now.keys()) await batch.add({ key, value: null });
  await batch.flush();
  const deleted = batch.count - written;
  return { written, deleted, unchanged, others: now.size - deleted, refused: batch.refused };
}

/** The winner of each client key. Conflicts take a second pass, because their values may not fit in memory. */
async function* winnersIn(
  file: BackupFile,
  content: BackupContent,
): AsyncGenerator<SignedRecord, void, undefined> {
  const leaders = new Map<string, Ranked>();
  for await (const record of recordsIn(file)) {
    const { key, value, dot, stamp, id } = record;
    const leader = leaders.get(key);
    const isAlone = leader === undefined && content.countOf(key) === 1;
    if (!content.remove(record) || isReserved(key)) continue;
    if (isAlone) yield record;
    else if (leader === undefined || compareRecords(record, leader) > 0)
      leaders.set(key, { value: value === null ? null : '', dot, stamp, id });
  }
  if (leaders.size === 0) return;
  for await (const record of recordsIn(file))
    if (leaders.get(record.key)?.id === record.id && leaders.delete(record.key)) yield record;
}

async function* recordsIn(file: BackupFile): AsyncGenerator<SignedRecord, void, undefined> {
  for await (const part of partsOf(file)) if (part.type === 'records') yield* part.records;
}

/** Collects entries, and writes them in requests of a bounded size. */
export class Batch {
  readonly #cluster: Pick<Cluster, 'write'>;
  #entries: Entry[] = [];
  #bytes = 0;
  count = 0;
  readonly refused: string[] = [];

  constructor(cluster: Pick<Cluster, 'write'>) {
    this.#cluster = cluster;
  }

  async add(entry: Entry): Promise<void> {
    this.#entries.push(entry);
    this.#bytes += Buffer.byteLength(JSON.stringify(entry.key)) + Buffer.byteLength(entry.value ?? '');
    if (this.#entries.length >= BATCH_ENTRIES || this.#bytes >= BATCH_BYTES) await this.flush();
  }

  async flush(): Promise<void> {
    const entries = this.#entries;
    if (entries.length === 0) return;
    this.#entries = [];
    this.#bytes = 0;
    const refused = await this.#cluster.write(entries);
    this.refused.push(...refused);
    this.count += entries.length - refused.length;
  }
}

function printOf({ value, expiresAt }: Omit<Entry, 'key'>): string {
  return hash('sha256', `${expiresAt} ${value}`, 'base64').slice(0, 24);
}
