/** Reads a backup for `aethel salvage`: all of an intact file, and what still verifies of a damaged one. */
import { setImmediate as turn } from 'node:timers/promises';
import { codeOf } from '../errors.ts';
import { BackupContent } from '../protocol/backup/content.ts';
import { BackupFormatError, type BackupPart } from '../protocol/backup/format.ts';
import { SCAN_LOOKAHEAD_BYTES, scanBackup } from '../protocol/backup/scan.ts';
import { CodecError } from '../protocol/codec.ts';
import type { StateNote } from '../protocol/state/proof/state-note.ts';
import { trustStored, type VerifiedRecord } from '../protocol/state/record.ts';
import { partsOf, verifyBackup } from './file.ts';
import type { StoreFile } from './store-file.ts';

/** What is wrong with a backup. */
interface BackupDamage {
  /** Why `aethel verify` refuses the file. */
  readonly reason: string;
  /** The recovered records have the signed root, so none is missing. */
  readonly isComplete: boolean;
}

/** A backup whose signatures have been checked. */
export interface OpenedBackup {
  /** Null if the note is damaged or cut off. */
  readonly note: StateNote | null;
  /** Null if the file is intact. */
  readonly damage: BackupDamage | null;
  readonly hasRecords: boolean;
  /** The records that count. They can be read once. */
  readonly records: AsyncIterable<VerifiedRecord>;
}

const WINDOW_BYTES = 4_194_304;

/** @throws BackupFormatError if the file has another format, and no record that this version can read */
export async function openBackup(file: StoreFile): Promise<OpenedBackup> {
  try {
    const content = await verifyBackup(file.path);
    const records = readLiveRecords(partsOf(file.path), content);
    return { note: content.note, damage: null, hasRecords: content.keyCount > 0, records };
  } catch (error) {
    if (!(error instanceof CodecError) && codeOf(error) !== 'EIO') throw error;
    const isOtherFormat = error instanceof BackupFormatError;
    const reason = error instanceof CodecError ? error.reason : 'the disk cannot read all of it';
    const backup = await openDamagedBackup(file, isOtherFormat ? 'its header names another format' : reason);
    if (isOtherFormat && !backup.hasRecords) throw error;
    return backup;
  }
}

async function openDamagedBackup(file: StoreFile, reason: string): Promise<OpenedBackup> {
  const content = new BackupContent();
  let note: StateNote | null = null;
  for await (const part of scanFile(file)) {
    if (part.type === 'end') note = part.note;
    else content.add(part);
  }

  const damage = { reason, isComplete: content.root === note?.root };
  return {
    note,
    damage,
    hasRecords: content.keyCount > 0,
    records: readLiveRecords(scanFile(file), content),
  };
}

/** `content` has verified each record that it holds. */
async function* readLiveRecords(
  parts: AsyncIterable<BackupPart>,
  content: BackupContent,
): AsyncIterable<VerifiedRecord> {
  for await (const part of parts) {
    if (part.type !== 'records') continue;
    for (const record of part.records) if (content.remove(record)) yield trustStored(record);
  }
}

async function* scanFile(file: StoreFile): AsyncIterable<BackupPart> {
  let start = 0;
  while (start < file.bytes) {
    const window = file.read(start, Math.min(WINDOW_BYTES + SCAN_LOOKAHEAD_BYTES, file.bytes - start));
    start += yield* scanBackup(window, WINDOW_BYTES);
    await turn();
  }
}
