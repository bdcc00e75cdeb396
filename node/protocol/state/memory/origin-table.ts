/**
 * Lets packed-record.ts store a dot in a few bytes instead of 40. A dot is a record's author and sequence number.
 *
 * An origin is an author together with a base sequence number. This table gives each origin a small number. A dot is
 * then stored as the number of its origin and the distance from the origin's base.
 *
 * Origins are never removed, even when their records are gone.
 */
import { toNodeId, PUBLIC_KEY_BYTES } from '../../ids.ts';
import type { Dot } from '../record.ts';
import { areByteRangesEqual } from './digest-buffers.ts';

/** Bases are multiples of this number, so that the distance from the base fits into a varint of three bytes. */
const SEQUENCES_PER_ORIGIN = 2 ** 21;
/**
 * Once the table has this many origins, new origins get the base 0, so each author can add only one more. This stops a
 * malicious author from filling the memory by scattering its sequence numbers.
 *
 * An honest author needs few origins: one for each restart, and one for every two million writes.
 */
const MAX_ORIGINS = 65_536;
/**
 * A record's context lists the dots of the records that it replaces. Such dots add origins only while the table is
 * smaller than this. The limit is low because a malicious member can invent authors in a context, and no other memory
 * limit covers this table.
 */
const MAX_ORIGINS_FOR_CONTEXTS = 4_096;
/**
 * The size of the lookup cache, which must be a power of two. The value is an estimate. It is large enough that the
 * origins of a typical cluster rarely share a slot.
 */
const CACHE_SLOT_COUNT = 256;
const MIN_PUBLIC_KEY_BUFFER_BYTES = 4 * PUBLIC_KEY_BYTES;

export class OriginTable {
  /** Maps the result of `formatLookupKey` to the origin's number. */
  readonly #numbersByLookupKey = new Map<string, number>();
  /** The author and the base of each origin, indexed by the origin's number. */
  readonly #origins: Dot[] = [];
  /** The public key of each origin's author, one after another. */
  #publicKeys = Buffer.alloc(0);
  /** A cache with one origin number per slot. A hit avoids the two strings that a lookup in the map has to create. */
  readonly #cachedNumbers = new Uint32Array(CACHE_SLOT_COUNT);

  /**
   * Returns the number of the origin for a dot, and adds the origin if it is new.
   *
   * @param bytes Contains the author's public key at `publicKeyOffset`.
   */
  intern(bytes: Buffer, publicKeyOffset: number, sequence: number): number {
    const firstKeyByte = bytes[publicKeyOffset] ?? 0;
    const cacheHash = firstKeyByte + Math.floor(sequence / SEQUENCES_PER_ORIGIN);
    const cacheSlot = cacheHash & (CACHE_SLOT_COUNT - 1);

    // The slot may hold another origin, or the initial value 0, so the cached number must be checked.
    const cachedNumber = this.#cachedNumbers[cacheSlot] ?? 0;
    if (this.#coversDot(cachedNumber, bytes, publicKeyOffset, sequence)) return cachedNumber;

    const originNumber = this.#findOrAddOrigin(bytes, publicKeyOffset, sequence);
    this.#cachedNumbers[cacheSlot] = originNumber;
    return originNumber;
  }

  /**
   * Works like `intern`, for a dot in a record's context.
   *
   * @returns null if the origin is new and the table is too large to add it.
   */
  internForContext(bytes: Buffer, publicKeyOffset: number, sequence: number): number | null {
    const canAddOrigin = this.#origins.length < MAX_ORIGINS_FOR_CONTEXTS;
    if (canAddOrigin) return this.intern(bytes, publicKeyOffset, sequence);

    const publicKeyText = readPublicKeyText(bytes, publicKeyOffset);
    const lookupKey = formatLookupKey(publicKeyText, computeBaseSequence(sequence));
    return this.#numbersByLookupKey.get(lookupKey) ?? null;
  }

  /** Returns the author and the base sequence number of an origin. */
  getOrigin(originNumber: number): Dot {
    const origin = this.#origins[originNumber];
    if (origin === undefined) throw new RangeError(`no origin ${originNumber}`);
    return origin;
  }

  /** Copies the public key of an origin's author into `target`. */
  writePublicKey(originNumber: number, target: Buffer, targetOffset: number): void {
    const sourceOffset = originNumber * PUBLIC_KEY_BYTES;
    this.#publicKeys.copy(target, targetOffset, sourceOffset, sourceOffset + PUBLIC_KEY_BYTES);
  }

  /** Returns whether the origin exists, has the dot's author, and has a base that is close enough below the dot. */
  #coversDot(originNumber: number, bytes: Buffer, publicKeyOffset: number, sequence: number): boolean {
    const origin = this.#origins[originNumber];
    if (origin === undefined) return false;

    const distance = sequence - origin.sequence;
    if (distance < 0 || distance >= SEQUENCES_PER_ORIGIN) return false;
    return areByteRangesEqual(
      bytes,
      publicKeyOffset,
      this.#publicKeys,
      originNumber * PUBLIC_KEY_BYTES,
      PUBLIC_KEY_BYTES,
    );
  }

  #findOrAddOrigin(bytes: Buffer, publicKeyOffset: number, sequence: number): number {
    const publicKeyText = readPublicKeyText(bytes, publicKeyOffset);
    const preferredBase = computeBaseSequence(sequence);
    const existingNumber = this.#numbersByLookupKey.get(formatLookupKey(publicKeyText, preferredBase));
    if (existingNumber !== undefined) return existingNumber;

    // A full table falls back to the base 0, for which the author may already have an origin.
    const isTableFull = this.#origins.length >= MAX_ORIGINS;
    const base = isTableFull ? 0 : preferredBase;
    const lookupKey = formatLookupKey(publicKeyText, base);
    return (
      this.#numbersByLookupKey.get(lookupKey) ?? this.#addOrigin(bytes, publicKeyOffset, base, lookupKey)
    );
  }

  #addOrigin(bytes: Buffer, publicKeyOffset: number, base: number, lookupKey: string): number {
    const originNumber = this.#origins.length;
    const targetOffset = originNumber * PUBLIC_KEY_BYTES;
    const requiredBytes = targetOffset + PUBLIC_KEY_BYTES;
    if (requiredBytes > this.#publicKeys.length) {
      // `Buffer.concat` pads its result to the given length.
      const newLength = Math.max(MIN_PUBLIC_KEY_BUFFER_BYTES, requiredBytes * 2);
      this.#publicKeys = Buffer.concat([this.#publicKeys], newLength);
    }

    const publicKey = bytes.subarray(publicKeyOffset, publicKeyOffset + PUBLIC_KEY_BYTES);
    publicKey.copy(this.#publicKeys, targetOffset);
    this.#origins.push({ author: toNodeId(publicKey), sequence: base });
    this.#numbersByLookupKey.set(lookupKey, originNumber);
    return originNumber;
  }
}

/** Rounds a sequence number down to the base of its origin. */
function computeBaseSequence(sequence: number): number {
  return sequence - (sequence % SEQUENCES_PER_ORIGIN);
}

/** Returns a public key as a string with one character for each byte. */
function readPublicKeyText(bytes: Buffer, offset: number): string {
  return bytes.toString('latin1', offset, offset + PUBLIC_KEY_BYTES);
}

function formatLookupKey(publicKeyText: string, base: number): string {
  return `${publicKeyText}${base}`;
}
