/**
 * Converts the errors of LMDB (the store's database) and of the operating system into `StorageFailedError`s with a
 * readable code, such as `ENOSPC` or `MDB_CORRUPTED`.
 */
import assert from 'node:assert/strict';
import { statfs } from 'node:fs/promises';
import { getSystemErrorName } from 'node:util';
import { StorageFailedError } from '../errors.ts';

/**
 * With less free space than this, an incomplete write is assumed to mean a full disk. The value is a guess, and is
 * about the size of the largest transactions.
 */
const MIN_FREE_BYTES = 4_194_304;

/** The names of LMDB's own error codes, which are negative. */
const LMDB_ERROR_NAMES: Readonly<Record<number, string>> = {
  [-30797]: 'MDB_PAGE_NOTFOUND',
  [-30796]: 'MDB_CORRUPTED',
  [-30795]: 'MDB_PANIC',
  [-30794]: 'MDB_VERSION_MISMATCH',
  [-30793]: 'MDB_INVALID',
  [-30792]: 'MDB_MAP_FULL',
};

/** Converts the error of a failed transaction in the store at `dir`, and finds out its real cause. */
export async function diagnoseTransactionError(error: unknown, dir: string): Promise<StorageFailedError> {
  let failure = toStorageFailure(error);

  // The lmdb package reports the cause through a rejected promise, `commitError`. That promise must be awaited, because
  // an unhandled rejection would end the process.
  if (typeof error === 'object' && error !== null && 'commitError' in error) {
    try {
      await error.commitError;
    } catch (cause) {
      failure = toStorageFailure(cause);
    }
  }
  if (failure.code !== 'EIO') return failure;

  // LMDB also reports EIO if a full disk has cut a write short.
  const diskStats = await statfs(dir).catch(() => null);
  const isDiskFull = diskStats !== null && diskStats.bavail * diskStats.bsize < MIN_FREE_BYTES;
  if (!isDiskFull) return failure;
  return new StorageFailedError({ code: 'ENOSPC', detail: 'the disk is full' }, { cause: failure });
}

/** Converts an error without looking for a hidden cause. A failed assertion is a bug, and is thrown again. */
export function toStorageFailure(error: unknown): StorageFailedError {
  if (error instanceof StorageFailedError) return error;
  if (error instanceof assert.AssertionError) throw error;

  // `instanceof Error` is avoided, because it is false for Node's own errors if this code runs in another JavaScript
  // realm, such as a test sandbox.
  const errorFields: { message?: unknown; code?: unknown } =
    typeof error === 'object' && error !== null ? error : {};
  const detail = typeof errorFields.message === 'string' ? errorFields.message : String(error);
  return new StorageFailedError({ code: getErrorCodeName(errorFields.code), detail }, { cause: error });
}

function getErrorCodeName(code: unknown): string {
  if (typeof code === 'string') return code;
  if (typeof code !== 'number') return 'UNKNOWN';

  // LMDB passes on system errors as positive numbers, but Node expects them to be negative.
  if (code > 0) return getSystemErrorName(-code);
  return LMDB_ERROR_NAMES[code] ?? `MDB_${code}`;
}
