/**
 * 32 bits of a digest or of a dot that nobody can predict without the secret. Otherwise an attacker who tries keys or
 * values for a while could give many of them one place in the table, and each search there would walk past all of them.
 *
 * Simple tabulation: a secret word per digit and place, which is enough for linear probing.
 *
 * @see Pătrașcu, Thorup: The Power of Simple Tabulation Hashing, 2012
 */
import { hash } from 'node:crypto';
import type { NodeId } from '../../ids.ts';
import type { Dot } from '../record.ts';

/** of a digest */
const FINGERPRINTED_BYTES = 8;
const DIGITS = 2 * FINGERPRINTED_BYTES;
/** hex digits of a sequence below 2^53 */
const SEQUENCE_DIGITS = 14;
const WORDS = 16 * (DIGITS + SEQUENCE_DIGITS);
/** Twice the most members. Refused records are looked up too, and a liar can invent their authors. */
const AUTHORS_CACHED_MAX = 8_192;

/** A keyed 32-bit hash of digests and dots. */
export class Fingerprinter {
  readonly #words: Uint32Array;
  readonly #authors = new Map<NodeId, number>();

  constructor(secret: Uint8Array) {
    const seed = hash('sha256', secret, 'hex');
    const blocks = Array.from({ length: WORDS / 8 }, (_, i) =>
      hash('sha256', `aethel/fingerprint/v1\0${seed}${i}`, 'hex'),
    );
    const bytes = Buffer.from(blocks.join(''), 'hex');
    this.#words = Uint32Array.from({ length: WORDS }, (_, i) => bytes.readUInt32BE(4 * i));
  }

  /** @param digest lower-case hex, at least 16 digits */
  of(digest: string): number {
    if (digest.length < DIGITS) throw new RangeError('a digest has at least 16 digits');
    const words = this.#words;
    let fingerprint = 0;
    for (let i = 0; i < DIGITS; i++) {
      const unit = digest.charCodeAt(i);
      fingerprint ^= words[16 * i + (unit & 15) + (unit >> 6) * 9] ?? 0;
    }
    return fingerprint >>> 0;
  }

  /** As `of` the digest whose bytes are at `from`. */
  in(bytes: Uint8Array, from: number): number {
    const words = this.#words;
    let fingerprint = 0;
    for (let i = 0; i < FINGERPRINTED_BYTES; i++) {
      const byte = bytes[from + i] ?? 0;
      fingerprint ^= (words[32 * i + (byte >>> 4)] ?? 0) ^ (words[32 * i + 16 + (byte & 15)] ?? 0);
    }
    return fingerprint >>> 0;
  }

  ofDot({ author, sequence }: Dot): number {
    const words = this.#words;
    let fingerprint = this.#ofAuthor(author);
    let low = sequence % 2 ** 32;
    let high = Math.floor(sequence / 2 ** 32);
    for (let at = 16 * DIGITS; at < words.length; at += 16) {
      fingerprint ^= words[at + (low & 15)] ?? 0;
      low = (low >>> 4) | (high << 28);
      high >>>= 4;
    }
    return fingerprint >>> 0;
  }

  #ofAuthor(author: NodeId): number {
    const known = this.#authors.get(author);
    if (known !== undefined) return known;
    const fingerprint = this.of(hash('sha256', author, 'hex'));
    if (this.#authors.size >= AUTHORS_CACHED_MAX) this.#authors.clear();
    this.#authors.set(author, fingerprint);
    return fingerprint;
  }
}
