/**
 * Downloads a backup from a running node, for `aethel backup`. A download to standard output gets a single attempt. A
 * download to a file is resumed if the connection breaks.
 */
import { existsSync, lstatSync, statSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { PartialDownload } from '../backup/partial-download.ts';
import {
  getErrorCode,
  CommandError,
  DamagedBackupError,
  EXIT_CODE,
  getErrorMessage,
  RefusedError,
} from '../errors.ts';
import { BackupReader } from '../protocol/backup/format.ts';
import type { CommandContext } from './command.ts';

const BACKUP_PATH = '/api/lattice/backup';
/** The pauses between the attempts are 1, 2, … 7 s. Together they are long enough for a node to restart. */
const MAX_ATTEMPTS = 8;
const RETRY_DELAY_STEP_MS = 1_000;
const STATUS_SERVER_ERROR = 500;
const OUT_OF_SPACE_CODES: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/** The result of a completed download. `aethel backup --json` prints this object as it is. */
export interface DownloadResult {
  /** The path of the backup, or "-" if it was written to standard output. */
  readonly file: string;
  readonly bytes: number;
  /** The keys that are missing from the backup, because the node could not read their values. */
  readonly omitted: readonly string[];
}

/**
 * Writes a backup to standard output. The signatures of its records are not verified, for two reasons:
 *
 * - The command usually runs in the node's container, so verifying would take memory from the node.
 * - Verifying slows the download, and a node aborts a backup whose reader is too slow.
 */
export async function printBackup(context: CommandContext): Promise<DownloadResult> {
  const response = await requestBackup(context, BACKUP_PATH);

  let bytes = 0;
  const omittedKeys: string[] = [];
  try {
    for await (const chunk of readCheckedChunks(response, omittedKeys)) {
      bytes += chunk.length;
      await context.write(chunk);
    }
  } catch (error) {
    throw createIncompleteBackupError(error, '');
  }
  return { file: '-', bytes, omitted: omittedKeys };
}

/** Downloads a backup to a file. If an earlier command left a partial download of this file, it is resumed. */
export async function saveBackup(context: CommandContext, file: string): Promise<DownloadResult> {
  if (!canReplace(file))
    throw new CommandError(
      `"${file}" is not a regular file; give the path of a file for the backup, or "-" for standard output`,
      EXIT_CODE.store,
    );

  const partialDownload = new PartialDownload(file);
  // The loop ends by returning or throwing, after `MAX_ATTEMPTS` at the latest.
  for (let attempt = 1; ; attempt++) {
    const receivedSequences = await partialDownload.readReceivedSequences();
    try {
      return await attemptDownload(context, file, partialDownload, receivedSequences);
    } catch (error) {
      if (isPermanentFailure(error)) throw error;
      // A `CommandError` means that the request itself has failed. If that happens to the very first request, the
      // address or the credentials are probably wrong, so there is no retry.
      const hasFailedAtOnce = error instanceof CommandError && attempt === 1 && partialDownload.isEmpty;
      if (hasFailedAtOnce) throw error;

      if (attempt === MAX_ATTEMPTS || isLocalFileError(error)) {
        const advice = partialDownload.isEmpty
          ? ''
          : `; run the same command again to resume from ${partialDownload.directory}`;
        throw createIncompleteBackupError(error, advice);
      }

      const nextStep = partialDownload.isEmpty ? 'starting over' : 'resuming';
      context.warn(`${getErrorMessage(error)}; ${nextStep} in ${attempt} s`);
      await sleep(attempt * RETRY_DELAY_STEP_MS);
    }
  }
}

/**
 * Makes one attempt to complete the download. The backup is verified only after it has arrived, because a node aborts a
 * backup whose reader is too slow.
 *
 * @param receivedSequences For each node that wrote records, the highest sequence number that has already arrived.
 */
async function attemptDownload(
  context: CommandContext,
  file: string,
  partialDownload: PartialDownload,
  receivedSequences: ReadonlyMap<string, number>,
): Promise<DownloadResult> {
  const isResumed = receivedSequences.size > 0;
  const sequenceList = Array.from(receivedSequences, ([author, sequence]) => `${author}:${sequence}`).join();
  // `held` lists what has already arrived, so that the node sends only the rest.
  const path = isResumed ? `${BACKUP_PATH}?held=${sequenceList}` : BACKUP_PATH;
  const response = await requestBackup(context, path);

  const omittedKeys: string[] = [];
  await pipeline(readCheckedChunks(response, omittedKeys), partialDownload.createAttemptStream());

  // A backup that omits values must not replace an existing file, which may hold the last copy of those values.
  const mustKeepExistingFile = omittedKeys.length > 0 && existsSync(file);
  const destination = mustKeepExistingFile ? `${file}.incomplete` : file;

  const verificationError = await partialDownload.finish(isResumed, destination);
  if (verificationError === null)
    return { file: destination, bytes: statSync(destination).size, omitted: omittedKeys };

  if (!isResumed) throw new DamagedBackupError(verificationError);
  // The data from earlier attempts may have caused the failure. `finish` has discarded that data, so this error leads
  // to a retry that starts from the beginning.
  throw new Error('the partial download does not match the state of the node');
}

/** Returns whether a retry would fail in the same way: the node sent a damaged backup, or rejected the request. */
function isPermanentFailure(error: unknown): boolean {
  if (error instanceof DamagedBackupError) return true;
  return error instanceof RefusedError && error.status < STATUS_SERVER_ERROR;
}

/**
 * Returns whether the path is a regular file or does not exist yet. The finished backup is renamed to this path, which
 * would destroy a device, a named pipe or a symbolic link.
 */
function canReplace(file: string): boolean {
  if (file === '' || file.endsWith('/')) return false;

  const stats = lstatSync(file, { throwIfNoEntry: false });
  return stats === undefined || stats.isFile();
}

/** Sends the request, and acts on the headers with which a node reports that its backup may lack data. */
async function requestBackup(context: CommandContext, path: string): Promise<IncomingMessage> {
  const response = await context.createClient().requestStream(path);

  // The backup of a recovering node is still accepted, because that node may have the only copy of some records.
  if ('aethel-recovering' in response.headers)
    context.warn(
      'this node is recovering from a loss of data, so its backup may lack acknowledged writes; ' +
        'keep the earlier backups, and take a backup from another node with --at',
    );

  // A node that has reached its storage limit stops accepting the records of other members. It then marks its backups
  // as incomplete.
  const isNodeFull = 'aethel-incomplete' in response.headers;
  if (!isNodeFull || context.hasFlag('incomplete')) return response;

  response.destroy();
  throw new CommandError(
    'this node is full, so its backup lacks records of other members; back up another ' +
      'node with --at, or back up every node with --incomplete',
    EXIT_CODE.refused,
  );
}

/**
 * Yields the chunks of the response unchanged, while checking the structure and the checksum of the backup.
 *
 * @param omittedKeys Receives the keys that the backup lists as omitted.
 * @throws CodecError if the backup is malformed or truncated.
 */
async function* readCheckedChunks(
  response: IncomingMessage,
  omittedKeys: string[],
): AsyncGenerator<Buffer, void, undefined> {
  const reader = new BackupReader();
  for await (const chunk of response) {
    for (const part of reader.push(chunk as Buffer)) {
      if (part.type === 'omitted') omittedKeys.push(...part.keys);
    }
    yield chunk as Buffer;
  }
  reader.end();
}

/**
 * Returns whether the error comes from the local file system, so that a retry would not fix it. Most such errors have a
 * `path` property. An error for a full disk has none, so it is recognised by its code.
 */
function isLocalFileError(error: unknown): boolean {
  return error instanceof Error && ('path' in error || OUT_OF_SPACE_CODES.has(getErrorCode(error)));
}

function createIncompleteBackupError(cause: unknown, advice: string): CommandError {
  const exitCode = isLocalFileError(cause) ? EXIT_CODE.store : EXIT_CODE.refused;
  return new CommandError(`the backup is not complete: ${getErrorMessage(cause)}${advice}`, exitCode, {
    cause,
  });
}
