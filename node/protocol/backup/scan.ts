/**
 * Salvages the intact parts of a damaged backup file. A backup is a sequence of parts (format.ts), and the scan looks
 * for four kinds:
 *
 * - A `records` part holds groups of records.
 * - An `anew` part supersedes the earlier records of some keys, because those keys changed during the backup.
 * - A `collected` part holds tombstones that are not part of the root. If the part is damaged, its intact groups are
 *   found as ordinary records.
 * - The `end` part holds the note, which is the node's signed summary of its final state.
 *
 * The scan trusts neither the header of the file nor the length of any part. Instead, it checks at every offset whether
 * a group of records with a valid signature begins there (see record-list.ts). It therefore finds the next group even
 * after bytes that were changed, removed or inserted. The records of a group share one signature, so damage to one
 * record loses the whole group.
 */
import { ByteReader, CodecError } from '../codec.ts';
import { mayBeginGroup, readRecordGroup } from '../record-list.ts';
import { getSignedStatement, verifySignedStatement, type SignedRecord } from '../state/record.ts';
import {
  decodePart,
  PART_HEADER_BYTES,
  PART_KIND,
  MAX_PART_BYTES,
  PART_LENGTH_OFFSET,
  type BackupPart,
} from './format.ts';

/**
 * A scan reads up to this many bytes beyond its end offset, because it accepts an `anew` part only together with the
 * records that follow that part.
 */
export const SCAN_LOOKAHEAD_BYTES = MAX_PART_BYTES;

/** The node's signed note at the end of a backup begins with this text, and is only a few lines long. */
const NOTE_PREFIX = Buffer.from('aethel/note/');
const MAX_NOTE_BYTES = 1_024;

interface GroupMatch {
  readonly records: readonly SignedRecord[];
  /** The offset of the first byte after the group. */
  readonly endOffset: number;
}

/**
 * Yields the intact records, `anew` parts and signed notes that begin before `endOffset`. All signatures are verified.
 *
 * @returns The offset at which the next scan must continue.
 */
export function* scanBackup(
  bytes: Buffer,
  endOffset = bytes.length,
): Generator<BackupPart, number, undefined> {
  let offset = 0;
  while (offset < Math.min(endOffset, bytes.length)) {
    const group = findGroup(bytes, offset);
    if (group !== null) {
      yield { type: 'records', records: group.records };
      offset = group.endOffset;
      continue;
    }

    const collectedBody = findPartBody(bytes, offset, PART_KIND.collected);
    const collectedPart = collectedBody && decodeIntactTombstones(collectedBody);
    if (collectedBody !== null && collectedPart !== null) {
      yield collectedPart;
      offset += PART_HEADER_BYTES + collectedBody.length;
      continue;
    }

    const part = findAnewPart(bytes, offset) ?? findNote(bytes, offset);
    if (part !== null) yield part;

    // The scan advances by one byte even if it has found a part, because no signature protects the part's length.
    offset += 1;
  }
  return offset;
}

/** Returns the correctly signed group of records that begins at this offset, or null if there is none. */
function findGroup(bytes: Buffer, offset: number): GroupMatch | null {
  if (!mayBeginGroup(bytes, offset)) return null;

  const reader = new ByteReader(bytes.subarray(offset));
  const records = tryDecode(() => readRecordGroup(reader, MAX_PART_BYTES));
  if (records === null || !hasOnlyValidSignatures(records)) return null;

  return { records, endOffset: bytes.length - reader.remainingBytes };
}

/** Returns the `collected` part with this body, or null unless the body consists of correctly signed tombstones. */
function decodeIntactTombstones(body: Buffer): BackupPart | null {
  const part = tryDecode(() => decodePart(PART_KIND.collected, body));
  const isIntact =
    part?.type === 'collected' && part.records.length > 0 && hasOnlyValidSignatures(part.records);
  return isIntact ? part : null;
}

/**
 * Returns the `anew` part that begins at this offset, or null if there is none. Such a part discards the earlier
 * records of some keys, and the next part holds their replacements. So the `anew` part is accepted only if the next
 * part is intact too.
 */
function findAnewPart(bytes: Buffer, offset: number): BackupPart | null {
  const body = findPartBody(bytes, offset, PART_KIND.anew);
  if (body === null) return null;

  const nextOffset = offset + PART_HEADER_BYTES + body.length;
  // An `anew` part is followed either by records or by the end of the backup.
  const nextKind = bytes[nextOffset] === PART_KIND.end ? PART_KIND.end : PART_KIND.records;
  const nextBody = findPartBody(bytes, nextOffset, nextKind);
  if (nextBody === null) return null;

  const nextPart = tryDecode(() => decodePart(nextKind, nextBody));
  if (nextPart === null) return null;
  if (nextPart.type === 'records' && !hasOnlyValidSignatures(nextPart.records)) return null;

  return tryDecode(() => decodePart(PART_KIND.anew, body));
}

/** Returns the signed note that begins at this offset as an `end` part, or null if there is no valid note. */
function findNote(bytes: Buffer, offset: number): BackupPart | null {
  // Comparing the first byte is a cheap way to rule out most offsets.
  if (bytes[offset] !== NOTE_PREFIX[0]) return null;
  const hasNotePrefix = bytes.subarray(offset, offset + NOTE_PREFIX.length).equals(NOTE_PREFIX);
  if (!hasNotePrefix) return null;

  // A note ends with an empty line and then one line with the signature.
  const text = bytes.subarray(offset, offset + MAX_NOTE_BYTES);
  const signatureLineOffset = text.indexOf('\n\n') + 2;
  const noteLength = text.indexOf('\n', signatureLineOffset) + 1;
  return tryDecode(() => decodePart(PART_KIND.end, text.subarray(0, noteLength)));
}

/** Returns the body of the part at this offset, or null if the part has another kind or is cut off. */
function findPartBody(bytes: Buffer, offset: number, kind: number): Buffer | null {
  const bodyOffset = offset + PART_HEADER_BYTES;
  if (bytes[offset] !== kind || bodyOffset > bytes.length) return null;

  const bodyEnd = bodyOffset + bytes.readUInt32BE(offset + PART_LENGTH_OFFSET);
  if (bodyEnd > bytes.length) return null;
  return bytes.subarray(bodyOffset, bodyEnd);
}

function hasOnlyValidSignatures(records: readonly SignedRecord[]): boolean {
  // The records of a group share one signed statement, which therefore needs only one check.
  const distinctStatements = new Set(records.map(getSignedStatement));
  return [...distinctStatements].every(verifySignedStatement);
}

/** Returns the result of `decode`, or null if it throws a `CodecError`. */
function tryDecode<T>(decode: () => T): T | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}
