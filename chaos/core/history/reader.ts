/**
 * Reads the history of a run from a file that has one operation (`Op`) on each line, as JSON. An operation records one
 * thing that happened, such as a client's call or a fault.
 *
 * The reader streams the file, validates every operation and limits the length of a line. Large files therefore need
 * little memory, and malicious files are refused.
 */
import { createReadStream } from 'node:fs';
import { HistoryUnreadableError, Op } from './op.ts';

/** This size is enough for a response that lists 1,000 entries with values of 4 KiB. */
const MAX_LINE_BYTES = 4 * 1024 * 1024;
/** This number is enough for a run that records 200 operations per second for a day. */
const MAX_LINES = 20_000_000;
const NEWLINE = 0x0a;

/**
 * Yields the operations in the order of the file. Errors of the file system reach the caller unchanged.
 *
 * @throws HistoryUnreadableError if the file is not a valid history
 */
export async function* readHistory(file: string): AsyncGenerator<Op, void, undefined> {
  let lineNumber = 0;
  for await (const line of splitIntoLines(createReadStream(file))) {
    lineNumber += 1;
    if (lineNumber > MAX_LINES)
      throw createLineError(lineNumber, `the history has more than ${MAX_LINES} lines`);
    yield parseLine(line, lineNumber);
  }
}

function parseLine(line: Uint8Array, lineNumber: number): Op {
  let json: unknown;
  try {
    json = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(line));
  } catch (error) {
    throw createLineError(lineNumber, 'not JSON in UTF-8', { cause: error });
  }

  const result = Op.safeParse(json);
  if (result.success) return result.data;

  const [issue] = result.error.issues;
  const fieldPath = issue?.path.join('.') ?? '';
  throw createLineError(lineNumber, `${fieldPath} ${issue?.message ?? 'is not a valid history entry'}`);
}

function createLineError(
  lineNumber: number,
  problem: string,
  options?: ErrorOptions,
): HistoryUnreadableError {
  return new HistoryUnreadableError(`line ${lineNumber}: ${problem}`, options);
}

/** Yields each line of a byte stream without its newline. */
async function* splitIntoLines(source: AsyncIterable<Buffer>): AsyncGenerator<Uint8Array, void, undefined> {
  // A line may span several chunks. These pieces are the beginning of a line whose newline has not arrived yet.
  let pendingPieces: Uint8Array[] = [];
  let pendingBytes = 0;
  let lineNumber = 1;

  for await (const chunk of source) {
    let lineStart = 0;
    let lineEnd = chunk.indexOf(NEWLINE);
    while (lineEnd !== -1) {
      yield Buffer.concat([...pendingPieces, chunk.subarray(lineStart, lineEnd)]);
      pendingPieces = [];
      pendingBytes = 0;
      lineNumber += 1;
      lineStart = lineEnd + 1;
      lineEnd = chunk.indexOf(NEWLINE, lineStart);
    }

    pendingBytes += chunk.length - lineStart;
    if (pendingBytes > MAX_LINE_BYTES)
      throw createLineError(lineNumber, `the line is longer than ${MAX_LINE_BYTES} bytes`);
    if (lineStart < chunk.length) pendingPieces.push(chunk.subarray(lineStart));
  }

  if (pendingBytes > 0) throw createLineError(lineNumber, 'the file is truncated: it has no final newline');
}
