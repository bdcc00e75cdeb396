/** Reads the file of a backup piece by piece, so that its size does not matter. */
import { createReadStream } from 'node:fs';
import { BackupContent } from '../protocol/backup/content.ts';
import { BackupReader, type BackupPart } from '../protocol/backup/format.ts';

/** A path, or a function that reads the bytes from their start. */
export type BackupFile = string | (() => AsyncIterable<Buffer>);

/** @throws CodecError on anything but a whole backup, and the system's errors */
export async function* partsOf(file: BackupFile): AsyncGenerator<BackupPart, void, undefined> {
  const reader = new BackupReader();
  const pieces = typeof file === 'string' ? createReadStream(file) : file();
  for await (const piece of pieces) yield* reader.push(piece as Buffer);
  reader.end();
}

/** Checks the whole file. @throws as `partsOf`, and when a signature or the root is wrong */
export async function verifyBackup(file: BackupFile): Promise<BackupContent> {
  const content = new BackupContent();
  for await (const part of partsOf(file)) content.add(part);
  return content;
}
