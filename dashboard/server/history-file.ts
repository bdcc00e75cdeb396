/** The history of a session, in a file of bounded size, because the control room may stay open for days. */
import { appendFileSync, mkdirSync, renameSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { FILES } from '../../chaos/plugin.ts';
import type { History } from '../../chaos/plugin.ts';

/** A fault among five nodes adds about 1 KB. */
const FILE_BYTES_MAX = 8 * 1024 * 1024;

/**
 * Appends each operation to `history.jsonl`. A full file replaces `history.jsonl.1`; the next repeats the first line.
 *
 * @param directory if it cannot be made, as in a read-only container, one in the temporary directory is used
 * @param failed gets the error of a line that was not written; the session goes on
 * @returns the path of the file
 */
export function recordHistory(
  history: History,
  directory: string,
  failed: (error: unknown) => void,
  bytesMax = FILE_BYTES_MAX,
): string {
  const file = path.resolve(makeDirectory(directory), FILES.history);
  let first: string | undefined;
  history.listen((op) => {
    const text = `${JSON.stringify(op)}\n`;
    first ??= text;
    try {
      const isFull = (statSync(file, { throwIfNoEntry: false })?.size ?? 0) >= bytesMax;
      if (isFull) renameSync(file, `${file}.1`);
      appendFileSync(file, isFull ? first + text : text);
    } catch (error) {
      failed(error);
    }
  });
  return file;
}

function makeDirectory(wanted: string): string {
  try {
    mkdirSync(wanted, { recursive: true });
    return wanted;
  } catch {
    const other = path.join(tmpdir(), path.basename(wanted));
    mkdirSync(other, { recursive: true, mode: 0o700 });
    return other;
  }
}
