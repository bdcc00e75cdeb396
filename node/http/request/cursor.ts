/**
 * Encodes and decodes the cursor with which a client requests the next page of a listing. The cursor contains the last
 * key of the previous page, in a form that needs no escaping in a URL:
 *
 *   k1.<base64url of the key's UTF-8 bytes>
 *
 * A cursor only identifies a position in the order of keys. It therefore never expires, and is valid on every node.
 */
import { MAX_KEY_BYTES } from '../schemas.ts';

/** Identifies the format of the cursor. */
const CURSOR_PREFIX = 'k1.';
/** Throws on invalid UTF-8. `ignoreBOM` keeps a leading byte order mark, which would be part of the key. */
const strictUtf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns the `next_cursor` for a page that ends with this key. */
export function encodeListingCursor(lastKey: string): string {
  return CURSOR_PREFIX + Buffer.from(lastKey).toString('base64url');
}

/** Returns the last key of the previous page, or null if the cursor is malformed. */
export function decodeListingCursor(cursor: string): string | null {
  if (!cursor.startsWith(CURSOR_PREFIX)) return null;

  const encodedKey = cursor.slice(CURSOR_PREFIX.length);
  const keyBytes = Buffer.from(encodedKey, 'base64url');
  if (keyBytes.length === 0 || keyBytes.length > MAX_KEY_BYTES) return null;

  // `Buffer.from` silently skips characters that are not base64url. Encoding the bytes again detects such input.
  const isCanonical = keyBytes.toString('base64url') === encodedKey;
  if (!isCanonical) return null;

  try {
    return strictUtf8Decoder.decode(keyBytes);
  } catch {
    return null;
  }
}
