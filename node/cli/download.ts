/** Fetches a backup from a node: to standard output in one try, or into a file in as many tries as it takes. */
import { existsSync, lstatSync, statSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { BackupDraft } from '../backup/draft.ts';
import { codeOf, CommandError, DamagedBackupError, EXIT, messageOf, RefusedError } from '../errors.ts';
import { BackupReader } from '../protocol/backup/format.ts';
import type { Call } from './command.ts';

const BACKUP = '/api/lattice/backup';
/** The pauses between tries are 1, 2, … 7 s. Together that is long enough for a node to start again. */
const TRIES_MAX = 8;
const PAUSE_MS = 1_000;
const STATUS_SERVER_ERROR = 500;
const NO_ROOM: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/** A backup that has arrived. */
export interface Download {
  /** "-": standard output */
  readonly file: string;
  readonly bytes: number;
  /** keys whose values the node could not read */
  readonly omitted: readonly string[];
}

/**
 * Does not verify the records. This command usually runs in the node's container: verifying would take the node's
 * memory, and the node gives up on a slow reader.
 */
export async function printBackup(call: Call): Promise<Download> {
  const response = await openBackup(call, BACKUP);
  let bytes = 0;
  const omitted: string[] = [];
  try {
    for await (const piece of checked(response, omitted)) {
      bytes += piece.length;
      await call.write(piece);
    }
  } catch (error) {
    throw incomplete(error, '');
  }
  return { file: '-', bytes, omitted };
}

/**
 * Resumes what an earlier command left. Verifies after the download, because a node gives up on a slow reader.
 *
 * A backup that omits values does not replace an existing file, which may have the last copy of them.
 */
export async function saveBackup(call: Call, file: string): Promise<Download> {
  const { warn } = call;
  if (!isReplaceable(file))
    throw new CommandError(
      `"${file}" is not a regular file; name one, or "-" for standard output`,
      EXIT.store,
    );
  const draft = new BackupDraft(file);
  for (let tries = 1; ; tries++) {
    const held = Array.from(await draft.held(), ([author, sequence]) => `${author}:${sequence}`).join();
    try {
      const response = await openBackup(call, held === '' ? BACKUP : `${BACKUP}?held=${held}`);
      const omitted: string[] = [];
      await pipeline(checked(response, omitted), draft.next());
      const name = omitted.length > 0 && existsSync(file) ? `${file}.incomplete` : file;
      const flaw = await draft.finish(held !== '', name);
      if (flaw === null) return { file: name, bytes: statSync(name).size, omitted };
      if (held === '') throw new DamagedBackupError(flaw);
      throw new Error('the partial download does not match the state of the node');
    } catch (error) {
      if (error instanceof DamagedBackupError) throw error;
      const status = error instanceof RefusedError ? error.status : null;
      if (status !== null && status < STATUS_SERVER_ERROR) throw error;
      else if (error instanceof CommandError && tries === 1 && draft.isEmpty) throw error;
      if (tries === TRIES_MAX || isOfFile(error))
        throw incomplete(error, draft.isEmpty ? '' : `; the same command resumes from ${draft.directory}`);
      warn(`${messageOf(error)}; ${draft.isEmpty ? 'starting over' : 'resuming'} in ${tries} s`);
      await sleep(tries * PAUSE_MS);
    }
  }
}

/** The finished backup is renamed to `file`. That would destroy a device, a named pipe or a symbolic link. */
function isReplaceable(file: string): boolean {
  if (file === '' || file.endsWith('/')) return false;
  return lstatSync(file, { throwIfNoEntry: false })?.isFile() ?? true;
}

async function openBackup({ node, has, warn }: Call, path: string): Promise<IncomingMessage> {
  const response = await node().open(path);
  // The backup is not refused, because this node may have the only copy of some records.
  if ('aethel-recovering' in response.headers)
    warn(
      'this node is recovering from a loss, so its backup may lack confirmed writes; ' +
        'keep the earlier backups, and take one at another node',
    );

  if (!('aethel-incomplete' in response.headers) || has('incomplete')) return response;
  response.destroy();
  throw new CommandError(
    'this node is full, so its backup lacks records; use another node, or back up each one with --incomplete',
    EXIT.refused,
  );
}

/** Checks the form and the checksum, and adds to `omitted`. @throws when the backup is cut off */
async function* checked(
  response: IncomingMessage,
  omitted: string[],
): AsyncGenerator<Buffer, void, undefined> {
  const reader = new BackupReader();
  for await (const chunk of response) {
    for (const part of reader.push(chunk as Buffer)) if (part.type === 'omitted') omitted.push(...part.keys);
    yield chunk as Buffer;
  }
  reader.end();
}

/** Whether it is a local file error, which a retry would not fix. */
function isOfFile(error: unknown): boolean {
  return error instanceof Error && ('path' in error || NO_ROOM.has(codeOf(error)));
}

function incomplete(cause: unknown, advice: string): CommandError {
  const exitCode = isOfFile(cause) ? EXIT.store : EXIT.refused;
  return new CommandError(`the backup is not complete: ${messageOf(cause)}${advice}`, exitCode, { cause });
}
