/**
 * SHA-256 digests in memory: 32 bytes, read as eight words in the processor's byte order. A pair is two of them, path
 * and record id, which is an entry of the Merkle trie.
 */
import { hash } from 'node:crypto';

export const HASH_BYTES = 32;
export const HASH_WORDS = HASH_BYTES / 4;
export const PAIR_BYTES = 2 * HASH_BYTES;
export const PAIR_WORDS = 2 * HASH_WORDS;

/** As text of one character per byte, the fastest way out of node:crypto. */
export function sha256(bytes: Uint8Array): string {
  return hash('sha256', bytes, 'binary');
}

/** @param digest as `sha256` returns it */
export function writeDigest(digest: string, target: Buffer, at: number): void {
  target.write(digest, at, HASH_BYTES, 'latin1');
}

/** @throws RangeError when the text is not 64 hex digits */
export function writeHex(text: string, target: Buffer, at: number): void {
  if (text.length !== 2 * HASH_BYTES || target.write(text, at, 'hex') !== HASH_BYTES)
    throw new RangeError(`not 64 hex digits: ${text.slice(0, 80)}`);
}

/** Copies a digest. For so few bytes a loop is three times as fast as `Buffer.copy`. */
export function copyDigest(bytes: Uint8Array, from: number, target: Uint8Array, at: number): void {
  for (let i = 0; i < HASH_BYTES; i++) target[at + i] = bytes[from + i] ?? 0;
}

/** Whether `count` bytes are equal, some hundred at most; faster than `Buffer.compare` for the same reason. */
export function areEqual(a: Uint8Array, atA: number, b: Uint8Array, atB: number, count: number): boolean {
  for (let i = 0; i < count; i++) if (a[atA + i] !== b[atB + i]) return false;
  return true;
}

/** The sign of the difference in path order: below 0, 0, or above 0. */
export function comparePaths(words: Uint32Array, from: number, others: Uint32Array, other: number): number {
  for (let i = 0; i < HASH_WORDS; i++) {
    const a = words[from + i] ?? 0;
    const b = others[other + i] ?? 0;
    if (a !== b) return bigEndian(a) - bigEndian(b);
  }
  return 0;
}

/**
 * The word with its first byte as the highest, which is the order of paths. Every processor that Node runs on has the
 * lowest byte first, except s390x.
 */
export function bigEndian(word: number): number {
  return ((word << 24) | ((word & 0xff00) << 8) | ((word >>> 8) & 0xff00) | (word >>> 24)) >>> 0;
}

/** One hex digit. @param at in half bytes */
export function nibble(bytes: Buffer, at: number): number {
  const byte = bytes[at >>> 1] ?? 0;
  return (at & 1) === 0 ? byte >>> 4 : byte & 0xf;
}
