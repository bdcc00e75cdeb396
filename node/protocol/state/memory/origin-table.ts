/**
 * Numbers the origins, so that a dot takes only a few bytes. An origin is an author with a base sequence. Origins
 * outlive their records, as authors do in the version vector.
 */
import { nodeIdOf, PUBLIC_KEY_BYTES } from '../../ids.ts';
import type { Dot } from '../record.ts';
import { areEqual } from './hash-words.ts';

/** The difference between a sequence and its origin's takes up to three bytes. */
const SEQUENCES_PER_ORIGIN = 2 ** 21;
/**
 * Honest authors need one origin per start and one per two million writes. If an author scatters sequences to fill the
 * memory, further origins count from sequence 0.
 */
const ORIGINS_MAX = 65_536;
/**
 * Contexts add origins only while the table is smaller than this. Any member can name invented authors in a context,
 * and no quota counts the table.
 */
const CONTEXT_ORIGINS_MAX = 4_096;
/** Places of the cache, a power of two. A guess: with five members that restarted a few times, few share a place. */
const RECENT_PLACES = 256;

/** Interns authors and base sequences as small numbers. */
export class OriginTable {
  readonly #numbers = new Map<string, number>();
  readonly #origins: Dot[] = [];
  #keys = Buffer.alloc(0);
  /** a direct-mapped cache of origin numbers: a search in `#numbers` makes two strings */
  readonly #recent = new Uint32Array(RECENT_PLACES);

  /** @param bytes with a public key at `at` */
  numberOf(bytes: Buffer, at: number, sequence: number): number {
    const place = ((bytes[at] ?? 0) + Math.floor(sequence / SEQUENCES_PER_ORIGIN)) & (RECENT_PLACES - 1);
    const recent = this.#recent[place] ?? 0;
    if (this.#fits(recent, bytes, at, sequence)) return recent;
    return (this.#recent[place] = this.#look(bytes, at, sequence));
  }

  /** As `numberOf`, for an entry of a context. @returns null if that would add an origin to a large table */
  numberInContext(bytes: Buffer, at: number, sequence: number): number | null {
    if (this.#origins.length < CONTEXT_ORIGINS_MAX) return this.numberOf(bytes, at, sequence);
    const key = bytes.toString('latin1', at, at + PUBLIC_KEY_BYTES);
    return this.#numbers.get(`${key}${baseOf(sequence)}`) ?? null;
  }

  originOf(number: number): Dot {
    const origin = this.#origins[number];
    if (origin === undefined) throw new RangeError(`no origin ${number}`);
    return origin;
  }

  writeKey(number: number, target: Buffer, at: number): void {
    this.#keys.copy(target, at, number * PUBLIC_KEY_BYTES, (number + 1) * PUBLIC_KEY_BYTES);
  }

  #fits(number: number, bytes: Buffer, at: number, sequence: number): boolean {
    const more = sequence - (this.#origins[number]?.sequence ?? Infinity);
    if (more < 0 || more >= SEQUENCES_PER_ORIGIN) return false;
    return areEqual(bytes, at, this.#keys, number * PUBLIC_KEY_BYTES, PUBLIC_KEY_BYTES);
  }

  #look(bytes: Buffer, at: number, sequence: number): number {
    const key = bytes.toString('latin1', at, at + PUBLIC_KEY_BYTES);
    const first = baseOf(sequence);
    const known = this.#numbers.get(`${key}${first}`);
    if (known !== undefined) return known;
    const origin = this.#origins.length < ORIGINS_MAX ? first : 0;
    return this.#numbers.get(`${key}${origin}`) ?? this.#add(bytes, at, key, origin);
  }

  #add(bytes: Buffer, at: number, key: string, sequence: number): number {
    const number = this.#origins.length;
    const end = (number + 1) * PUBLIC_KEY_BYTES;
    if (end > this.#keys.length)
      this.#keys = Buffer.concat([this.#keys], Math.max(4 * PUBLIC_KEY_BYTES, end * 2));
    bytes.copy(this.#keys, end - PUBLIC_KEY_BYTES, at, at + PUBLIC_KEY_BYTES);
    this.#origins.push({ author: nodeIdOf(bytes.subarray(at, at + PUBLIC_KEY_BYTES)), sequence });
    this.#numbers.set(`${key}${sequence}`, number);
    return number;
  }
}

function baseOf(sequence: number): number {
  return sequence - (sequence % SEQUENCES_PER_ORIGIN);
}
