/** Checks at the start whether `AETHEL_LOG_FILE` can be written, so that a mistake is reported in one line. */
import { accessSync, closeSync, constants, mkdirSync, openSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { codeOf } from '../errors.ts';
import { clip } from './values.ts';

const FULL = new Set(['ENOSPC', 'EDQUOT']);

/** Creates the directory and the file. @returns the problem, or null */
export function prepareLogFile(path: string): string | null {
  const problem = checkLogFile(path);
  if (problem !== null) return problem;
  return problemOf(path, () => {
    if (isDevice(path)) return;
    mkdirSync(dirname(path), { recursive: true });
    try {
      closeSync(openSync(path, 'a'));
    } catch (error) {
      // A full disk may have space again later. Until then the log continues without the file.
      if (!FULL.has(codeOf(error))) throw error;
    }
  });
}

/** Like `prepareLogFile`, as far as that can be checked without creating anything. */
export function checkLogFile(path: string): string | null {
  return problemOf(path, () => {
    if (isDevice(path)) return;
    let nearest = resolve(path);
    while (statSync(nearest, { throwIfNoEntry: false }) === undefined) nearest = dirname(nearest);
    const isThere = nearest === resolve(path);
    if (statSync(nearest).isDirectory() === isThere) throw codeError(isThere ? 'EISDIR' : 'ENOTDIR');
    accessSync(nearest, constants.W_OK);
  });
}

/** Opening a pipe without a reader would block. */
function isDevice(path: string): boolean {
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat !== undefined && !stat.isFile() && !stat.isDirectory();
}

function problemOf(path: string, attempt: () => void): string | null {
  try {
    attempt();
    return null;
  } catch (error) {
    return `${clip(path)} cannot be written (${codeOf(error)})`;
  }
}

function codeError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
