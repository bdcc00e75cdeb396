/**
 * Reads and verifies a backup file as a stream, so that the file may be larger than memory. A backup is a sequence of
 * *parts*, such as a list of records or the signed summary at its end. protocol/backup/format.ts defines them.
 *
 * This folder holds the logic behind the backup commands of the command line. Read these files next:
 *
 * - partial-download.ts resumes an interrupted download.
 * - directory-restore.ts restores a backup into the state directory of a stopped node.
 * - cluster-restore.ts rolls a running cluster back to a backup.
 * - salvage.ts merges what is left of damaged stores and backups.
 */
import { createReadStream } from 'node:fs';
import { BackupContent } from '../protocol/backup/content.ts';
import { BackupReader, type BackupPart } from '../protocol/backup/format.ts';

/** The path of a backup, or a function that returns a new stream of the backup's bytes each time it is called. */
export type BackupFile = string | (() => AsyncIterable<Buffer>);

/**
 * Yields the parts of a backup in order. The signatures of the records are not checked.
 *
 * @throws CodecError if the file is not a complete backup. Errors of the file system are passed on.
 */
export async function* readBackupParts(file: BackupFile): AsyncGenerator<BackupPart, void, undefined> {
  const reader = new BackupReader();
  const chunks = typeof file === 'string' ? createReadStream(file) : file();
  for await (const chunk of chunks) yield* reader.push(chunk as Buffer);
  reader.end();
}

/**
 * Reads the whole backup, and checks every signature and the Merkle root of the records.
 *
 * @returns An index of the records that make up the final state of the backup.
 * @throws CodecError if the file is not a complete backup, or if a signature or the root is wrong. Errors of the file
 *   system are passed on.
 */
export async function verifyBackup(file: BackupFile): Promise<BackupContent> {
  const content = new BackupContent();
  for await (const part of readBackupParts(file)) content.add(part);
  return content;
}
