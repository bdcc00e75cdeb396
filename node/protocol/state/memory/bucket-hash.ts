/**
 * A fast way to hash a bucket of the Merkle trie. A bucket is a leaf of the trie with up to 16 entries, and an entry
 * consists of a path (the hash of a key) and the ids of the key's records.
 *
 * This file handles only the usual case, in which every key has exactly one record, and works directly on bytes.
 * merkle.ts specifies the hash, and has a slower implementation that handles all cases.
 *
 * To hash a bucket, call `writeBucketEntry` for each entry, and then call `hashBucket`. All callers share one buffer,
 * so they must finish one bucket before they begin the next.
 */
import { MAX_BUCKET_ENTRIES } from '../merkle.ts';
import {
  HASH_WORDS,
  PATH_AND_ID_BYTES,
  PATH_AND_ID_WORDS,
  computeSha256,
  WORD_BYTES,
} from './digest-buffers.ts';

/** The input of the hash begins with one zero byte, which marks it as a bucket. */
const PREFIX_BYTES = 1;
const ID_COUNT_BYTES = 2;
/** In the input of the hash, each entry consists of its path, the number of its ids, and its single id. */
const ENTRY_BYTES = PATH_AND_ID_BYTES + ID_COUNT_BYTES;
/**
 * Paths and ids arrive as 32-bit words in the processor's byte order, which is little-endian. Writing the words in the
 * same order reproduces the original bytes.
 */
const IS_LITTLE_ENDIAN = true;

const hashInput = new DataView(new ArrayBuffer(PREFIX_BYTES + MAX_BUCKET_ENTRIES * ENTRY_BYTES));
/**
 * Element n is a view of the part of `hashInput` that n entries fill. The views are created in advance, so that hashing
 * allocates none.
 */
const hashInputsByEntryCount = Array.from(
  { length: MAX_BUCKET_ENTRIES + 1 },
  (_, entryCount) => new Uint8Array(hashInput.buffer, 0, PREFIX_BYTES + entryCount * ENTRY_BYTES),
);

/**
 * Writes one entry of the bucket that is to be hashed next.
 *
 * @param entryIndex The position of the entry in the bucket.
 * @param source Contains the entry's path at `wordOffset`, followed by its id.
 */
export function writeBucketEntry(entryIndex: number, source: Uint32Array, wordOffset: number): void {
  let byteOffset = PREFIX_BYTES + entryIndex * ENTRY_BYTES;

  // Copy the path.
  for (let i = 0; i < HASH_WORDS; i++) {
    hashInput.setUint32(byteOffset, source[wordOffset + i] ?? 0, IS_LITTLE_ENDIAN);
    byteOffset += WORD_BYTES;
  }

  // Write the number of ids, which is big-endian.
  const idCount = 1;
  hashInput.setUint16(byteOffset, idCount);
  byteOffset += ID_COUNT_BYTES;

  // Copy the id.
  for (let i = HASH_WORDS; i < PATH_AND_ID_WORDS; i++) {
    hashInput.setUint32(byteOffset, source[wordOffset + i] ?? 0, IS_LITTLE_ENDIAN);
    byteOffset += WORD_BYTES;
  }
}

/**
 * Hashes the bucket whose entries were written with `writeBucketEntry`.
 *
 * @returns The digest as a string with one character for each byte.
 */
export function hashBucket(entryCount: number): string {
  const input = hashInputsByEntryCount[entryCount];
  if (input === undefined) throw new RangeError(`${entryCount} entries in a bucket`);
  return computeSha256(input);
}
