/**
 * Keeps a partly downloaded backup on disk, so that `aethel backup` can resume the download after a broken connection
 * or an interrupted command (ADR 46).
 *
 * For a backup named FILE, the directory `FILE.part` holds the bytes that each attempt received, in files named 0, 1, 2
 * and so on. A later attempt reports to the node which records have already arrived. The node then sends only the ids
 * of those records, and `finish` copies the records themselves from the files of the earlier attempts.
 */
import { createWriteStream, lstatSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { flushDirectory } from '../system/files.ts';
import {
  BackupWriter,
  MAX_RESUME_AUTHORS,
  type BackupPart,
  type ResumePosition,
} from '../protocol/backup/format.ts';
import { CodecError } from '../protocol/codec.ts';
import type { NodeId, RecordId } from '../protocol/ids.ts';
import type { SignedRecord } from '../protocol/state/record.ts';
import { readBackupParts, verifyBackup } from './backup-file.ts';

/** Only the owner may read the files, because a backup contains all data in plain text. */
const PRIVATE_FILE_OPTIONS = { mode: 0o600, flush: true } as const;

/** The name of the file in which the attempts are assembled into one backup. */
const ASSEMBLED_FILE_NAME = 'joined';

/** How much has arrived of the records of one author. An author is a node, and numbers its records in sequence. */
interface AuthorProgress {
  readonly highestSequence: number;
  readonly recordCount: number;
}

/** The parts of one backup that have arrived so far, kept in the directory `FILE.part`. */
export class PartialDownload {
  readonly #backupPath: string;
  readonly directory: string;

  constructor(backupPath: string) {
    this.#backupPath = backupPath;
    this.directory = `${backupPath}.part`;
  }

  get isEmpty(): boolean {
    return this.#listAttemptFiles().length === 0;
  }

  /**
   * Returns the highest sequence number that has arrived from each author. The result must fit into a URL, so it is
   * limited to the authors with the most records.
   */
  async readReceivedSequences(): Promise<ResumePosition> {
    const progressByAuthor = new Map<NodeId, AuthorProgress>();
    for await (const records of readResumableRecords(this.#listAttemptFiles())) {
      for (const record of records) {
        const { author, sequence } = record.dot;
        const progress = progressByAuthor.get(author) ?? { highestSequence: 0, recordCount: 0 };
        progressByAuthor.set(author, {
          highestSequence: Math.max(progress.highestSequence, sequence),
          recordCount: progress.recordCount + 1,
        });
      }
    }

    const mostRecordsFirst = [...progressByAuthor].toSorted(([, a], [, b]) => b.recordCount - a.recordCount);
    const topAuthors = mostRecordsFirst.slice(0, MAX_RESUME_AUTHORS);
    return new Map(topAuthors.map(([author, progress]) => [author, progress.highestSequence]));
  }

  /** Creates the file for the next attempt, and returns a stream that writes to it. */
  createAttemptStream(): Writable {
    mkdirSync(this.directory, { recursive: true, mode: 0o700 });
    const attemptNumber = this.#listAttemptFiles().length;
    return createWriteStream(join(this.directory, String(attemptNumber)), PRIVATE_FILE_OPTIONS);
  }

  /**
   * Assembles and verifies the backup after an attempt has completed, and moves it to its destination. The directory of
   * attempts is removed, whether or not the backup is valid.
   *
   * @param isResumed True if the last attempt requested only the records that earlier attempts lacked. This cannot be
   *   inferred from the files, because another command may have deleted the earlier ones.
   * @param destination The path of the finished backup. The default is FILE. Any other path must be in the same
   *   directory.
   * @returns The error that makes the backup invalid, or null if the backup is valid and has been moved.
   */
  async finish(isResumed: boolean, destination = this.#backupPath): Promise<CodecError | null> {
    const attemptFiles = this.#listAttemptFiles();
    const earlierAttempts = attemptFiles.slice(0, -1);
    const lastAttempt = attemptFiles.at(-1) ?? '';
    const completeFile = isResumed ? join(this.directory, ASSEMBLED_FILE_NAME) : lastAttempt;

    try {
      if (isResumed) {
        const chunks = assembleBackup(earlierAttempts, lastAttempt);
        await pipeline(chunks, createWriteStream(completeFile, PRIVATE_FILE_OPTIONS));
      }
      await verifyBackup(completeFile);
    } catch (error) {
      if (!(error instanceof CodecError)) throw error;
      this.clear();
      return error;
    }

    renameSync(completeFile, destination);
    flushDirectory(dirname(this.#backupPath));
    this.clear();
    return null;
  }

  clear(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Returns the paths of the attempts' files, oldest first. */
  #listAttemptFiles(): string[] {
    const hasDirectory = lstatSync(this.directory, { throwIfNoEntry: false }) !== undefined;
    if (!hasDirectory) return [];

    const names = readdirSync(this.directory).filter((name) => name !== ASSEMBLED_FILE_NAME);
    const areAllNumbered = names.every((name) => /^\d+$/.test(name));
    if (!areAllNumbered)
      throw new Error(
        `${this.directory} has files that are not part of a backup; move them ` +
          'away, or choose another name for the backup',
      );

    const sortedNames = names.toSorted((a, b) => Number(a) - Number(b));
    return sortedNames.map((name) => join(this.directory, name));
  }
}

/**
 * Yields the records that a later attempt can build on. Resuming needs records that are sorted by author and sequence
 * number, and only the beginning of each file is sorted. From the first part of type `anew`, the node resends keys that
 * changed during the backup, so the rest is ignored.
 */
async function* readResumableRecords(
  attemptFiles: readonly string[],
): AsyncGenerator<readonly SignedRecord[], void, undefined> {
  for (const file of attemptFiles) {
    for await (const part of readIntactParts(file)) {
      if (part.type === 'anew') break;
      if (part.type === 'records') yield part.records;
    }
  }
}

/** Yields the parts of a file up to the first decoding error, because an attempt may end in the middle of a part. */
async function* readIntactParts(file: string): AsyncGenerator<BackupPart, void, undefined> {
  try {
    yield* readBackupParts(file);
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
  }
}

/**
 * Yields the bytes of a complete backup. The records that the last attempt lists only by id, in its `held` parts, come
 * first and are taken from the earlier attempts. The other parts of the last attempt follow.
 */
async function* assembleBackup(
  earlierAttempts: readonly string[],
  lastAttempt: string,
): AsyncGenerator<Uint8Array, void, undefined> {
  const missingIds = new Set<RecordId>();
  for await (const part of readBackupParts(lastAttempt)) {
    if (part.type !== 'held') continue;
    for (const id of part.ids) missingIds.add(id);
  }

  const writer = new BackupWriter();
  for await (const part of readBackupParts(lastAttempt)) {
    if (part.type !== 'held') yield writer.copy(part);
    if (part.type !== 'begin') continue;

    for await (const records of readResumableRecords(earlierAttempts)) {
      // `delete` returns true only the first time, so a record that two attempts received is copied once.
      const missingRecords = records.filter((record) => missingIds.delete(record.id));
      yield writer.encodeRecords(missingRecords);
    }
  }
}
