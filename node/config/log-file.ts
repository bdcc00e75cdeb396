/**
 * Checks whether the file that AETHEL_LOG_FILE names can be written. A node does this before it creates its logger, so
 * that a wrong path is reported in one clear line. `aethel config check` uses the check too.
 */
import { accessSync, closeSync, constants, mkdirSync, openSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { getErrorCode } from '../errors.ts';
import { redactValue } from './values.ts';

const DISK_FULL_CODES = new Set(['ENOSPC', 'EDQUOT']);

/**
 * Creates the log file and its directory, unless they exist.
 *
 * @returns A description of the problem, or null if the file can be used.
 */
export function prepareLogFile(path: string): string | null {
  const problem = checkLogFile(path);
  if (problem !== null) return problem;

  try {
    createLogFile(path);
    return null;
  } catch (error) {
    return describeWriteError(path, error);
  }
}

/**
 * Checks the path as far as that is possible without creating anything.
 *
 * @returns A description of the problem, or null if the file can be used.
 */
export function checkLogFile(path: string): string | null {
  try {
    assertWritable(path);
    return null;
  } catch (error) {
    return describeWriteError(path, error);
  }
}

function createLogFile(path: string): void {
  if (isSpecialFile(path)) return;

  mkdirSync(dirname(path), { recursive: true });
  try {
    closeSync(openSync(path, 'a'));
  } catch (error) {
    // A full disk may have space again later. Until then, the node logs without the file.
    if (!DISK_FULL_CODES.has(getErrorCode(error))) throw error;
  }
}

/** Throws unless the path is a writable file, or its nearest existing ancestor is a writable directory. */
function assertWritable(path: string): void {
  if (isSpecialFile(path)) return;

  const absolutePath = resolve(path);
  let nearestExistingPath = absolutePath;
  while (statSync(nearestExistingPath, { throwIfNoEntry: false }) === undefined) {
    nearestExistingPath = dirname(nearestExistingPath);
  }

  const pathExists = nearestExistingPath === absolutePath;
  const isDirectory = statSync(nearestExistingPath).isDirectory();
  if (pathExists && isDirectory) throw createSystemError('EISDIR');
  if (!pathExists && !isDirectory) throw createSystemError('ENOTDIR');
  accessSync(nearestExistingPath, constants.W_OK);
}

/** Returns whether the path is a device or a pipe. Those are not checked, because opening a pipe could block. */
function isSpecialFile(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats !== undefined && !stats.isFile() && !stats.isDirectory();
}

function describeWriteError(path: string, error: unknown): string {
  return `${redactValue(path)} cannot be written (${getErrorCode(error)}); choose a file that the node may write`;
}

function createSystemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
