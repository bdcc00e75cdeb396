/**
 * Hashes the usual bucket, in which every key has one record, from bytes to bytes. `hashLeaf` in merkle.ts does the
 * same for any entries, more slowly.
 */
import { BUCKET_MAX } from '../merkle.ts';
import { HASH_WORDS, PAIR_BYTES, PAIR_WORDS, sha256 } from './hash-words.ts';

/** path, u16 count, one id */
const ENTRY_BYTES = PAIR_BYTES + 2;

/** Scratch memory for the preimage; its content is valid only during one call of the trie. */
const preimage = new DataView(new ArrayBuffer(1 + BUCKET_MAX * ENTRY_BYTES));
/** by number of entries: views of the same memory */
const preimages = Array.from(
  { length: BUCKET_MAX + 1 },
  (_, count) => new Uint8Array(preimage.buffer, 0, 1 + count * ENTRY_BYTES),
);

/** Puts path and id, which are at `from`, into the preimage as its entry of this number. */
export function putInBucket(number: number, words: Uint32Array, from: number): void {
  let to = 1 + number * ENTRY_BYTES;
  for (let i = 0; i < HASH_WORDS; i++, to += 4) preimage.setUint32(to, words[from + i] ?? 0, true);
  preimage.setUint16(to, 1);
  to += 2;
  for (let i = HASH_WORDS; i < PAIR_WORDS; i++, to += 4) preimage.setUint32(to, words[from + i] ?? 0, true);
}

/** The digest of the first `count` entries that were put. */
export function hashBucket(count: number): string {
  const hashed = preimages[count];
  if (hashed === undefined) throw new RangeError(`${count} entries in a bucket`);
  return sha256(hashed);
}
