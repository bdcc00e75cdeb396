/**
 * Verifies a backup, and computes which of its records belong to the final state. The commands that check and restore
 * backups use this class.
 *
 * A backup may contain records that a later part of the file supersedes (see format.ts). The records that remain must
 * have the Merkle root that the node signed at the end of the file. Only the ids of the records are stored here, which
 * takes about 100 bytes of memory per record.
 */
import { createHash } from 'node:crypto';
import { CodecError } from '../codec.ts';
import type { Digest, RecordId } from '../ids.ts';
import { MerkleTrie } from '../state/memory/merkle-trie.ts';
import { computeKeyPath } from '../state/merkle.ts';
import {
  getSignedStatement,
  verifySignedStatement,
  type SignedStatement,
  type SignedRecord,
} from '../state/record.ts';
import type { StateNote } from '../state/proof/state-note.ts';
import type { ReplicaHistory } from '../state/replacement-checker.ts';
import type { BackupFormat, BackupPart } from './format.ts';
import { verifyHistory } from './history.ts';

/** Applies the parts of a backup in order, and verifies the signatures of the records and the final Merkle root. */
export class BackupContent {
  /** Holds the ids of the current records of each key. The trie addresses a key by its path, a hash of the key. */
  readonly #trie = new MerkleTrie();
  /** Holds the ids of the collected tombstones in the same way. */
  readonly #collectedTrie = new MerkleTrie();
  readonly #tombstonesHash = createHash('sha256');
  #format: BackupFormat | null = null;
  #historyPart: (BackupPart & { type: 'history' }) | null = null;
  /** The signature that was verified last. Records that were signed together share it, so it is verified only once. */
  #lastVerifiedSignature: SignedStatement | null = null;
  /** The node's signed statement about the final state, or null until the `end` part has been added. */
  #note: StateNote | null = null;
  /** The keys for which a record is missing from the backup, because the node could not read that record. */
  readonly omittedKeys: string[] = [];

  /** @throws CodecError if a signature or the root is wrong, or if the part refers to records outside this backup. */
  add(part: BackupPart): void {
    switch (part.type) {
      case 'begin':
        this.#format = part.format;
        return;
      case 'anew':
        // These keys start anew: their earlier records in the file no longer count.
        for (const path of part.paths) {
          this.#trie.set(path, []);
          this.#collectedTrie.set(path, []);
        }
        return;
      case 'records':
        for (const record of part.records) this.#addRecord(record, this.#trie);
        return;
      case 'collected':
        for (const record of part.records) {
          this.#addRecord(record, this.#collectedTrie);
          this.#tombstonesHash.update(record.id, 'hex');
        }
        return;
      case 'history':
        this.#historyPart = part;
        return;
      case 'omitted':
        for (const key of part.keys) this.omittedKeys.push(key);
        return;
      case 'held':
        // This part names records that the reader has already received, so it occurs only when a backup is resumed.
        throw new CodecError('this is only the rest of an interrupted backup');
      case 'end': {
        this.#note = part.note;
        const root = this.#trie.getRoot();
        if (root !== part.note.root) {
          throw new CodecError(`the records have the root ${root}, but ${part.note.root} was signed`);
        }
        this.#verifyProofOfDeletes(part.note);
      }
    }
  }

  /** What the node knew about forgotten deletes, or null in version 2 of the format, which has no proof of deletes. */
  get history(): ReplicaHistory | null {
    return this.#historyPart?.history ?? null;
  }

  /**
   * The node's signed statement about the final state.
   *
   * @throws CodecError if the `end` part has not been added yet.
   */
  get note(): StateNote {
    if (this.#note === null) throw new CodecError('the backup is cut off');
    return this.#note;
  }

  /** The Merkle root of the current records, after the parts that have been added so far. */
  get root(): Digest {
    return this.#trie.getRoot();
  }

  /** The number of keys that have records. This includes deleted keys and the cluster's internal keys. */
  get keyCount(): number {
    return this.#trie.size;
  }

  /** Returns the number of current records of this key. */
  countRecords(key: string): number {
    // `Infinity` means that the number of listed ids is not limited.
    return this.#trie.listRecordIds(computeKeyPath(key), Infinity).length;
  }

  /**
   * Removes the record, and returns whether it was one of the current records. A caller that reads the backup a second
   * time can use this to select the records of the final state. The result is true at most once for each record, so
   * duplicates in the file are skipped too.
   *
   * @param partType The type of the part that contains the record.
   */
  remove({ key, id }: SignedRecord, partType: 'records' | 'collected' = 'records'): boolean {
    const trie = partType === 'records' ? this.#trie : this.#collectedTrie;
    const path = computeKeyPath(key);
    const ids = trie.listRecordIds(path, Infinity);
    if (!ids.includes(id)) return false;

    const remainingIds = ids.filter((otherId) => otherId !== id);
    trie.set(path, remainingIds);
    return true;
  }

  #verifyProofOfDeletes(note: StateNote): void {
    const body = this.#historyPart?.body;
    const isValid =
      body === undefined
        ? this.#format === 'aethel/backup/v2' && this.#collectedTrie.size === 0
        : verifyHistory(body, note, this.#tombstonesHash.digest());
    if (!isValid) throw new CodecError('the proof of deletes is not the one that was signed');
  }

  #addRecord(record: SignedRecord, trie: MerkleTrie): void {
    const signature = getSignedStatement(record);
    const isValid = signature === this.#lastVerifiedSignature || verifySignedStatement(signature);
    if (!isValid)
      throw new CodecError(`a record of the key ${JSON.stringify(record.key)} has a wrong signature`);
    this.#lastVerifiedSignature = signature;

    const path = computeKeyPath(record.key);
    const ids: readonly RecordId[] = trie.listRecordIds(path, Infinity);
    if (!ids.includes(record.id)) trie.set(path, [...ids, record.id]);
  }
}
