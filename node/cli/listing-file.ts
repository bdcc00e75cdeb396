/** Reads what `aethel list --json` prints: one entry on each line. Values keep their exact JSON text. */
import { z } from 'zod';
import type { Entry } from '../backup/into-cluster.ts';
import { CommandError, EXIT } from '../errors.ts';
import { entryOf } from './whole-state.ts';

const Line = z.object({ key: z.string(), value: z.unknown().nonoptional(), expires_at: z.int().optional() });
const STRING_OR_BLANKS = /("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g;
const UTF8 = new TextDecoder('utf-8', { fatal: true });
/** Several times an entry with the most siblings and the largest values. */
const LINE_BYTES_MAX = 8_388_608;

/** @throws CommandError at a line that is no entry */
export async function* entriesIn(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Entry, void, undefined> {
  let rest = Buffer.alloc(0);
  let number = 1;
  // Not `readline`: it replaces bad UTF-8, and ends lines at U+2028, which JSON strings may contain.
  for await (const piece of bytes) {
    rest = Buffer.concat([rest, piece]);
    for (let end = rest.indexOf('\n'); end >= 0; end = rest.indexOf('\n')) {
      yield* parse(rest.subarray(0, end), number++);
      rest = rest.subarray(end + 1);
    }
    if (rest.length > LINE_BYTES_MAX) throw new CommandError(`line ${number} is too long`, EXIT.store);
  }
  yield* parse(rest, number);
}

/** @returns nothing for a blank line */
function parse(line: Buffer, number: number): readonly Entry[] {
  try {
    const text = UTF8.decode(line);
    if (text.trim() === '') return [];
    Line.parse(JSON.parse(text));
    return [entryOf(text.replaceAll(STRING_OR_BLANKS, '$1'))];
  } catch (cause) {
    throw new CommandError(`line ${number} is not an entry of "aethel list --json" in UTF-8`, EXIT.store, {
      cause,
    });
  }
}
