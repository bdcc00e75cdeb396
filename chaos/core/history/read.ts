/**
 * Reads a history from a file, line by line. It checks the shape of every operation and bounds its length, so that
 * large files need little memory and hostile ones are refused.
 */
import { createReadStream } from 'node:fs';
import { HistoryUnreadableError, Op } from './op.ts';

/** A page of 1000 entries with values of 4 KiB. */
const LINE_BYTES_MAX = 4 * 1024 * 1024;
/** A day of 200 lines a second. */
const LINES_MAX = 20_000_000;
const NEWLINE = 0x0a;

/** Throws HistoryUnreadableError; file system errors pass through unchanged. */
export async function* readHistory(file: string): AsyncGenerator<Op, void, undefined> {
  let number = 0;
  for await (const bytes of rows(createReadStream(file))) {
    number += 1;
    if (number > LINES_MAX) throw unreadable(number, `more than ${LINES_MAX} lines`);
    yield parse(bytes, number);
  }
}

function parse(bytes: Uint8Array, number: number): Op {
  let found: unknown;
  try {
    found = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (error) {
    throw unreadable(number, 'not JSON in UTF-8', { cause: error });
  }
  const parsed = Op.safeParse(found);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw unreadable(number, `${issue?.path.join('.') ?? ''} ${issue?.message ?? 'no history'}`);
}

function unreadable(line: number, what: string, options?: ErrorOptions): HistoryUnreadableError {
  return new HistoryUnreadableError(`line ${line}: ${what}`, options);
}

async function* rows(source: AsyncIterable<Buffer>): AsyncGenerator<Uint8Array, void, undefined> {
  let pieces: Uint8Array[] = [];
  let held = 0;
  let number = 1;
  for await (const chunk of source) {
    let from = 0;
    for (let end = chunk.indexOf(NEWLINE); end !== -1; end = chunk.indexOf(NEWLINE, from)) {
      yield Buffer.concat([...pieces, chunk.subarray(from, end)]);
      pieces = [];
      held = 0;
      from = end + 1;
      number += 1;
    }
    held += chunk.length - from;
    if (held > LINE_BYTES_MAX) throw unreadable(number, `longer than ${LINE_BYTES_MAX} bytes`);
    if (from < chunk.length) pieces.push(chunk.subarray(from));
  }
  if (held > 0) throw unreadable(number, 'cut short: no final newline');
}
