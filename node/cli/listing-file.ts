/**
 * Parses the output of `aethel list --json`, for `aethel import`. Each line of such a listing is the JSON of one entry.
 * The values keep their JSON text, because parsing and serialising a value could change it.
 */
import { z } from 'zod';
import type { KeyValueEntry } from '../backup/cluster-restore.ts';
import { CommandError, EXIT_CODE } from '../errors.ts';
import { parseListedEntry } from './entries-api.ts';

const ListedEntrySchema = z.object({
  key: z.string(),
  value: z.unknown().nonoptional(),
  expires_at: z.int().optional(),
});

/** Matches either a JSON string, which it captures, or a run of white space. */
const STRING_OR_WHITESPACE = /("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g;
const STRICT_UTF8_DECODER = new TextDecoder('utf-8', { fatal: true });
/** This is several times the size of the largest possible entry. */
const MAX_LINE_BYTES = 8_388_608;

/**
 * Yields the entries of a listing, and skips blank lines.
 *
 * @throws CommandError at the first line that is too long or is not an entry.
 */
export async function* parseListing(
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<KeyValueEntry, void, undefined> {
  let unparsedBytes = Buffer.alloc(0);
  let lineNumber = 1;

  // `readline` is not used for two reasons. It silently replaces invalid UTF-8. It also ends a line at the character
  // U+2028, which JSON strings may contain.
  for await (const chunk of chunks) {
    unparsedBytes = Buffer.concat([unparsedBytes, chunk]);

    let lineEnd = unparsedBytes.indexOf('\n');
    while (lineEnd >= 0) {
      const entry = parseLine(unparsedBytes.subarray(0, lineEnd), lineNumber);
      if (entry !== null) yield entry;

      lineNumber += 1;
      unparsedBytes = unparsedBytes.subarray(lineEnd + 1);
      lineEnd = unparsedBytes.indexOf('\n');
    }

    if (unparsedBytes.length > MAX_LINE_BYTES)
      throw new CommandError(
        `line ${lineNumber} is too long (more than ${MAX_LINE_BYTES} bytes); the input must ` +
          'be the output of "aethel list --json", with one entry per line',
        EXIT_CODE.store,
      );
  }

  // The last line may lack a newline.
  const lastEntry = parseLine(unparsedBytes, lineNumber);
  if (lastEntry !== null) yield lastEntry;
}

/** Returns the entry on a line, or null if the line is blank. */
function parseLine(line: Buffer, lineNumber: number): KeyValueEntry | null {
  try {
    const text = STRICT_UTF8_DECODER.decode(line);
    if (text.trim() === '') return null;

    // The schema only validates the line. `parseListedEntry` then cuts the value out of the text, and needs a text
    // without white space outside of strings. The replacement keeps each string (`$1`) and drops the white space.
    ListedEntrySchema.parse(JSON.parse(text));
    const compactText = text.replaceAll(STRING_OR_WHITESPACE, '$1');
    return parseListedEntry(compactText);
  } catch (cause) {
    throw new CommandError(
      `line ${lineNumber} is not an entry of "aethel list --json" in UTF-8; ` +
        'correct or remove that line of the input, and import again',
      EXIT_CODE.store,
      {
        cause,
      },
    );
  }
}
