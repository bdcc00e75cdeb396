/**
 * Extracts the key from the bytes of a damaged record, so that an error message can name the key. The result may be
 * wrong, and must not be used for anything else.
 */
import { ByteReader, CodecError } from '../codec.ts';
import { PUBLIC_KEY_BYTES } from '../ids.ts';
import { RECORD_LIMITS } from './record.ts';

/** The total size of the fields before the key (record.ts): version, flags, author, sequence, wall time and counter. */
const BYTES_BEFORE_KEY = 1 + 1 + PUBLIC_KEY_BYTES + 8 + 6 + 2;

/** Returns the key in a record's canonical encoding, or null if no key can be read. */
export function tryReadRecordKey(bytes: Uint8Array): string | null {
  try {
    const reader = new ByteReader(bytes);
    // The fields before the key are skipped.
    reader.readBytes(BYTES_BEFORE_KEY);
    const key = reader.readText16(RECORD_LIMITS.maxKeyBytes);
    return key === '' ? null : key;
  } catch (error) {
    if (error instanceof CodecError) return null;
    throw error;
  }
}
