/**
 * The cursor of a listing: the last key of the previous page, as one word that needs no encoding in a URL.
 *
 *   k1.<base64url of the key's UTF-8>
 *
 * It names a position in the order of keys, so it never expires and is valid on every node.
 */
import { KEY_BYTES_MAX } from '../schemas.ts';

const FORM = 'k1.';
const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** The `next_cursor` of a page that ends with this key. */
export function cursorAfter(key: string): string {
  return FORM + Buffer.from(key).toString('base64url');
}

/** @returns the last key of the previous page; null for a cursor that no node made */
export function keyOfCursor(cursor: string): string | null {
  if (!cursor.startsWith(FORM)) return null;
  const text = cursor.slice(FORM.length);
  const bytes = Buffer.from(text, 'base64url');
  // Buffer skips characters that are not base64url, so only the canonical spelling is accepted.
  if (bytes.length === 0 || bytes.length > KEY_BYTES_MAX || bytes.toString('base64url') !== text) return null;
  try {
    return strictUtf8.decode(bytes);
  } catch {
    return null;
  }
}
