/**
 * Opens a backup file for `aethel salvage`, the command that rescues data from damaged files. An intact backup yields
 * all of its records. A damaged backup is scanned byte by byte, and yields the records whose signatures still verify.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { getErrorCode } from '../errors.ts';
import { BackupContent } from '../protocol/backup/content.ts';
import { BackupFormatError, type BackupPart } from '../protocol/backup/format.ts';
import { SCAN_LOOKAHEAD_BYTES, scanBackup } from '../protocol/backup/scan.ts';
import { CodecError } from '../protocol/codec.ts';
import type { StateNote } from '../protocol/state/proof/state-note.ts';
import { trustStoredRecord, type VerifiedRecord } from '../protocol/state/record.ts';
import type { ReplicaHistory } from '../protocol/state/replacement-checker.ts';
import { readBackupParts, verifyBackup } from './backup-file.ts';
import type { StoreFile } from './store-file.ts';

/** Describes what is wrong with a damaged backup. */
interface BackupDamage {
  /** The reason why `aethel verify` rejects the file. */
  readonly reason: string;
  /** True if the recovered records match the Merkle root that the node signed, which proves that none is missing. */
  readonly isComplete: boolean;
}

/** A backup whose signatures have been checked. */
export interface OpenedBackup {
  /**
   * The signed summary at the end of the backup, with the Merkle root and the time. It is null if the end of the file
   * is damaged or missing.
   */
  readonly note: StateNote | null;
  /** What is wrong with the file, or null if the file is intact. */
  readonly damage: BackupDamage | null;
  readonly hasRecords: boolean;
  /** Null unless the file is intact and has a history. In a damaged file, lost records would look like deleted ones. */
  readonly history: ReplicaHistory | null;
  /** The records and collected tombstones that no later part of the backup has replaced. They can be iterated once. */
  readonly records: AsyncIterable<VerifiedRecord>;
}

/** A damaged file is scanned in windows of this size, so that the whole file is never in memory. */
const SCAN_WINDOW_BYTES = 4_194_304;

/**
 * Verifies a backup. If that fails, scans the file for the records that are still intact.
 *
 * @throws BackupFormatError if the header names another format, and the file has no record that this version can read.
 */
export async function openBackup(file: StoreFile): Promise<OpenedBackup> {
  try {
    const content = await verifyBackup(file.path);
    const records = readLiveRecords(readBackupParts(file.path), content);
    return {
      note: content.note,
      history: content.history,
      damage: null,
      hasRecords: content.keyCount > 0,
      records,
    };
  } catch (error) {
    const isDamaged = error instanceof CodecError || getErrorCode(error) === 'EIO';
    if (!isDamaged) throw error;

    // A `BackupFormatError` means that the header names another format. The header may simply be damaged, so the file
    // is scanned in that case too. Only if the scan finds no record is the file taken to have another format.
    const backup = await openDamagedBackup(file, describeDamage(error));
    if (error instanceof BackupFormatError && !backup.hasRecords) throw error;
    return backup;
  }
}

function describeDamage(error: unknown): string {
  if (error instanceof BackupFormatError) return 'its header names another format';
  if (error instanceof CodecError) return error.reason;
  return 'part of the file cannot be read from the disk';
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
    history: null,
    damage,
    hasRecords: content.keyCount > 0,
    records: readLiveRecords(scanFile(file), content),
  };
}

/**
 * Makes a second pass over a backup, and yields each record of its final state once.
 *
 * @param content The result of the first pass. That pass verified the signatures, so they are not checked again.
 */
async function* readLiveRecords(
  parts: AsyncIterable<BackupPart>,
  content: BackupContent,
): AsyncIterable<VerifiedRecord> {
  for await (const part of parts) {
    if (part.type !== 'records' && part.type !== 'collected') continue;

    for (const record of part.records) {
      // `content` holds only the records of the final state. So `remove` returns false for a record that was replaced
      // later, and for a second copy of a record.
      const isLive = content.remove(record, part.type);
      if (isLive) yield trustStoredRecord(record);
    }
  }
}

/** Yields the intact parts of a damaged backup. */
async function* scanFile(file: StoreFile): AsyncIterable<BackupPart> {
  let offset = 0;
  while (offset < file.sizeBytes) {
    // The lookahead lets the scan finish a part that starts near the end of the window.
    const readBytes = Math.min(SCAN_WINDOW_BYTES + SCAN_LOOKAHEAD_BYTES, file.sizeBytes - offset);
    const window = file.read(offset, readBytes);
    const scannedBytes = yield* scanBackup(window, SCAN_WINDOW_BYTES);
    offset += scannedBytes;

    await yieldToEventLoop();
  }
}
