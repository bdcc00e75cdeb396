/**
 * Computes the fingerprints (32-bit hashes) under which record-index.ts files records in its hash tables. The input is
 * either a SHA-256 digest or a dot, which is a record's author and sequence number.
 *
 * The hash function depends on a secret of this node, so nobody else can predict a fingerprint. If the function had no
 * secret, an attacker could search for many keys or values that fall into the same slot of a hash table. Every lookup
 * in that slot would then have to step through all of them.
 *
 * The function is simple tabulation hashing. Each digit position of the input has its own table of 16 secret words, and
 * the fingerprint is the XOR of the words that the input's hex digits select. This is random enough for hash tables
 * with linear probing.
 *
 * @see Pătrașcu, Thorup: The Power of Simple Tabulation Hashing, 2012
 */
import { hash } from 'node:crypto';
import type { NodeId } from '../../ids.ts';
import type { Dot } from '../record.ts';
import { HASH_WORDS, WORD_BYTES } from './digest-buffers.ts';

/** Only this many bytes at the start of a digest contribute to its fingerprint. */
const DIGEST_PREFIX_BYTES = 8;
const DIGEST_DIGITS = 2 * DIGEST_PREFIX_BYTES;
/** A sequence number is below 2^53, so it has at most this many hex digits. */
const SEQUENCE_DIGITS = 14;

const BITS_PER_DIGIT = 4;
const DIGIT_MASK = 0xf;
const WORDS_PER_TABLE = 16;
const TOTAL_TABLE_WORDS = WORDS_PER_TABLE * (DIGEST_DIGITS + SEQUENCE_DIGITS);

/**
 * The most authors whose fingerprints are cached. It is twice the maximum number of members in a cluster. A limit is
 * needed because a malicious member can invent any number of authors. The node refuses their records, but still
 * computes their fingerprints.
 */
const MAX_CACHED_AUTHORS = 8_192;

export class Fingerprinter {
  /** The tables for the digits of a digest, followed by the tables for the digits of a sequence number. */
  readonly #tables: Uint32Array;
  readonly #fingerprintsByAuthor = new Map<NodeId, number>();

  constructor(secret: Uint8Array) {
    // The tables are filled by hashing the secret together with a counter.
    const seed = hash('sha256', secret, 'hex');
    const hexDigests = Array.from({ length: TOTAL_TABLE_WORDS / HASH_WORDS }, (_, counter) =>
      hash('sha256', `aethel/fingerprint/v1\0${seed}${counter}`, 'hex'),
    );
    const tableBytes = Buffer.from(hexDigests.join(''), 'hex');
    this.#tables = Uint32Array.from({ length: TOTAL_TABLE_WORDS }, (_, wordIndex) =>
      tableBytes.readUInt32BE(WORD_BYTES * wordIndex),
    );
  }

  /** @param digest At least 16 hex digits in lower case. */
  hashHexDigest(digest: string): number {
    if (digest.length < DIGEST_DIGITS) throw new RangeError('a digest has at least 16 digits');

    let fingerprint = 0;
    for (let position = 0; position < DIGEST_DIGITS; position++) {
      const digit = decodeHexDigit(digest.charCodeAt(position));
      fingerprint ^= this.#getTableWord(position, digit);
    }
    return fingerprint >>> 0;
  }

  /** Returns the same fingerprint as `hashHexDigest`, for a digest whose raw bytes begin at `offset`. */
  hashBinaryDigest(bytes: Uint8Array, offset: number): number {
    let fingerprint = 0;
    for (let i = 0; i < DIGEST_PREFIX_BYTES; i++) {
      // Each byte consists of two hex digits.
      const byte = bytes[offset + i] ?? 0;
      fingerprint ^= this.#getTableWord(2 * i, byte >>> BITS_PER_DIGIT);
      fingerprint ^= this.#getTableWord(2 * i + 1, byte & DIGIT_MASK);
    }
    return fingerprint >>> 0;
  }

  hashDot({ author, sequence }: Dot): number {
    let fingerprint = this.#hashAuthor(author);

    // Bit operators work on 32 bits, so the sequence number is split into two halves.
    let lowHalf = sequence % 2 ** 32;
    let highHalf = Math.floor(sequence / 2 ** 32);
    for (let position = 0; position < SEQUENCE_DIGITS; position++) {
      fingerprint ^= this.#getTableWord(DIGEST_DIGITS + position, lowHalf & DIGIT_MASK);

      // Shift the whole number to the right by one digit.
      lowHalf = (lowHalf >>> BITS_PER_DIGIT) | (highHalf << (32 - BITS_PER_DIGIT));
      highHalf >>>= BITS_PER_DIGIT;
    }
    return fingerprint >>> 0;
  }

  #getTableWord(tableIndex: number, digit: number): number {
    return this.#tables[WORDS_PER_TABLE * tableIndex + digit] ?? 0;
  }

  #hashAuthor(author: NodeId): number {
    const cachedFingerprint = this.#fingerprintsByAuthor.get(author);
    if (cachedFingerprint !== undefined) return cachedFingerprint;

    const fingerprint = this.hashHexDigest(hash('sha256', author, 'hex'));
    if (this.#fingerprintsByAuthor.size >= MAX_CACHED_AUTHORS) this.#fingerprintsByAuthor.clear();
    this.#fingerprintsByAuthor.set(author, fingerprint);
    return fingerprint;
  }
}

/**
 * Converts the character code of a hex digit to its value, without a branch. The codes of 0 to 9 are 0x30 to 0x39, so
 * their low four bits are the value. The codes of a to f are 0x61 to 0x66, so they have bit 6 set, and their value is
 * the low four bits plus 9.
 */
function decodeHexDigit(charCode: number): number {
  const letterBit = charCode >> 6;
  return (charCode & DIGIT_MASK) + letterBit * 9;
}
