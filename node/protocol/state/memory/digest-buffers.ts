/**
 * Helpers for computing, copying and comparing SHA-256 digests that are stored in shared buffers. The Merkle trees use
 * them to avoid creating an object for each digest.
 *
 * A digest has 32 bytes, which can also be read as eight 32-bit words in the processor's byte order. An entry of the
 * Merkle trie consists of two digests, which are a path (the hash of a key) and a record id.
 */
import { hash } from 'node:crypto';

/** The size of one element of a `Uint32Array`. */
export const WORD_BYTES = 4;
/** The number of hex digits in one word. */
export const DIGITS_PER_WORD = 2 * WORD_BYTES;
export const HASH_BYTES = 32;
export const HASH_WORDS = HASH_BYTES / WORD_BYTES;
export const PATH_AND_ID_BYTES = 2 * HASH_BYTES;
export const PATH_AND_ID_WORDS = 2 * HASH_WORDS;

/** An error message quotes at most this many characters of an invalid input. */
export const MAX_QUOTED_CHARACTERS = 80;

/** Returns the digest as a string with one character for each byte, which is the fastest output of `node:crypto`. */
export function computeSha256(bytes: Uint8Array): string {
  return hash('sha256', bytes, 'binary');
}

/** Writes a digest that `computeSha256` returned into a buffer, as 32 bytes. */
export function writeDigest(digest: string, target: Buffer, offset: number): void {
  target.write(digest, offset, HASH_BYTES, 'latin1');
}

/**
 * Writes a digest that is given in hex into a buffer, as 32 bytes.
 *
 * @throws RangeError if the text is not 64 hex digits.
 */
export function writeHexDigest(text: string, target: Buffer, offset: number): void {
  const hasCorrectLength = text.length === 2 * HASH_BYTES;
  // `Buffer.write` stops at the first character that is not a hex digit.
  const writtenBytes = hasCorrectLength ? target.write(text, offset, 'hex') : 0;
  if (writtenBytes !== HASH_BYTES)
    throw new RangeError(`not 64 hex digits: ${text.slice(0, MAX_QUOTED_CHARACTERS)}`);
}

/** Copies the 32 bytes of a digest. For so few bytes, a loop is three times as fast as `Buffer.copy`. */
export function copyDigest(
  source: Uint8Array,
  sourceOffset: number,
  target: Uint8Array,
  targetOffset: number,
): void {
  for (let i = 0; i < HASH_BYTES; i++) target[targetOffset + i] = source[sourceOffset + i] ?? 0;
}

/** Returns whether two ranges of bytes are equal. Up to a few hundred bytes, this is faster than `Buffer.compare`. */
export function areByteRangesEqual(
  a: Uint8Array,
  offsetA: number,
  b: Uint8Array,
  offsetB: number,
  byteCount: number,
): boolean {
  for (let i = 0; i < byteCount; i++) {
    if (a[offsetA + i] !== b[offsetB + i]) return false;
  }
  return true;
}

/**
 * Compares two paths in the order of their bytes.
 *
 * @returns A negative number if path A comes first, a positive number if path B comes first, and 0 if they are equal.
 */
export function comparePaths(
  wordsA: Uint32Array,
  wordOffsetA: number,
  wordsB: Uint32Array,
  wordOffsetB: number,
): number {
  for (let i = 0; i < HASH_WORDS; i++) {
    const wordA = wordsA[wordOffsetA + i] ?? 0;
    const wordB = wordsB[wordOffsetB + i] ?? 0;
    if (wordA !== wordB) return toBigEndian(wordA) - toBigEndian(wordB);
  }
  return 0;
}

/**
 * Reverses the bytes of a word that was read from memory, so that its first byte becomes the most significant. Such
 * numbers sort in the same order as their bytes.
 *
 * This assumes a little-endian processor. All processors that Node.js supports are little-endian, except for s390x.
 */
export function toBigEndian(word: number): number {
  const firstByte = word & 0xff;
  const secondByte = (word >>> 8) & 0xff;
  const thirdByte = (word >>> 16) & 0xff;
  const fourthByte = word >>> 24;
  // `>>> 0` makes the result unsigned.
  return ((firstByte << 24) | (secondByte << 16) | (thirdByte << 8) | fourthByte) >>> 0;
}

/**
 * Returns the value of one hex digit of the bytes.
 *
 * @param digitIndex Counts from the start of the buffer. Each byte has two digits, of which the high digit comes first.
 */
export function readHexDigit(bytes: Buffer, digitIndex: number): number {
  const byte = bytes[digitIndex >>> 1] ?? 0;
  const isHighDigit = (digitIndex & 1) === 0;
  return isHighDigit ? byte >>> 4 : byte & 0xf;
}
