/**
 * Finds the intact parts of a damaged backup (format.ts). The scan trusts neither the header nor the length of any
 * part. At each offset it looks for a group of records whose signature verifies, so it finds the next group after
 * changed, missing or inserted bytes. The records of a group share one signature, and are therefore lost together.
 */
import { ByteReader, CodecError } from '../codec.ts';
import { mayBeginGroup, readRecordGroup } from '../record-list.ts';
import { signedOf, verifySigned, type SignedRecord } from '../state/record.ts';
import { decodePart, HEAD_BYTES, KIND, PART_BYTES_MAX, type BackupPart } from './format.ts';

/** A scan needs this many bytes after its last offset: an `anew` part and the records that follow it. */
export const SCAN_LOOKAHEAD_BYTES = PART_BYTES_MAX;

/** The signed note is a few lines long, and begins with this text. */
const NOTE_START = Buffer.from('aethel/note/');
const NOTE_BYTES_MAX = 1_024;

/**
 * Yields the intact records, `anew` parts and signed notes that begin before `until`. All signatures are verified.
 *
 * @returns the offset at which the next scan must continue
 */
export function* scanBackup(bytes: Buffer, until = bytes.length): Generator<BackupPart, number, undefined> {
  let at = 0;
  while (at < Math.min(until, bytes.length)) {
    const group = findGroup(bytes, at);
    if (group !== null) {
      yield { type: 'records', records: group.records };
      at = group.end;
      continue;
    }

    // No signature covers the length of a part, so the scan never skips a part's body.
    const part = findAnew(bytes, at) ?? findNote(bytes, at);
    if (part !== null) yield part;
    at += 1;
  }
  return at;
}

function findGroup(
  bytes: Buffer,
  at: number,
): { readonly records: readonly SignedRecord[]; readonly end: number } | null {
  if (!mayBeginGroup(bytes, at)) return null;
  const reader = new ByteReader(bytes.subarray(at));
  const records = tryDecode(() => readRecordGroup(reader, PART_BYTES_MAX));
  return records !== null && areGenuine(records) ? { records, end: bytes.length - reader.remaining } : null;
}

/** An `anew` part withdraws earlier records. It counts only if the next part, which replaces them, is intact too. */
function findAnew(bytes: Buffer, at: number): BackupPart | null {
  const paths = findBody(bytes, at, KIND.anew);
  if (paths === null) return null;
  const nextAt = at + HEAD_BYTES + paths.length;
  const nextKind = bytes[nextAt] === KIND.end ? KIND.end : KIND.records;
  const nextBody = findBody(bytes, nextAt, nextKind);
  if (nextBody === null) return null;

  const next = tryDecode(() => decodePart(nextKind, nextBody));
  if (next === null || (next.type === 'records' && !areGenuine(next.records))) return null;
  return tryDecode(() => decodePart(KIND.anew, paths));
}

/** The note ends with the line of its signature, which follows an empty line. */
function findNote(bytes: Buffer, at: number): BackupPart | null {
  if (bytes[at] !== NOTE_START[0] || !bytes.subarray(at, at + NOTE_START.length).equals(NOTE_START))
    return null;
  const text = bytes.subarray(at, at + NOTE_BYTES_MAX);
  const end = text.indexOf('\n', text.indexOf('\n\n') + 2) + 1;
  return tryDecode(() => decodePart(KIND.end, text.subarray(0, end)));
}

/** Returns the body of the part at this offset, if that part has this kind and is not cut off. */
function findBody(bytes: Buffer, at: number, kind: number): Buffer | null {
  if (bytes[at] !== kind || at + HEAD_BYTES > bytes.length) return null;
  const end = at + HEAD_BYTES + bytes.readUInt32BE(at + 1);
  return end > bytes.length ? null : bytes.subarray(at + HEAD_BYTES, end);
}

function areGenuine(records: readonly SignedRecord[]): boolean {
  return [...new Set(records.map(signedOf))].every(verifySigned);
}

function tryDecode<T>(decode: () => T): T | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}
