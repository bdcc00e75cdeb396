/**
 * An encrypted message. Noise limits what is encrypted at once to 65,535 bytes, so a message has parts; all but the
 * last are full.
 *
 *   plain = u32 size of the head ‖ u32 size of the body ‖ head, JSON ‖ body
 *   nonce of a part = number of the message × 2^16 + number of the part
 *
 * Requests and answers may arrive out of order. So, as the specification advises for such transports, each message
 * carries its number, and the receiver accepts each number only once. An answer has the number of its request.
 */
import { decryptPart, encryptPart, TAG_BYTES, type CipherKey } from './cipher.ts';

export const PART_BYTES = 65_535;
const PLAIN_BYTES = PART_BYTES - TAG_BYTES;
const PARTS_MAX = 2 ** 16;
const SIZES_BYTES = 8;
/** As much room for headers as a proxy would allow. */
const HEAD_BYTES_MAX = 16_384;

/** A request or an answer, before encryption. */
export interface Message {
  /** JSON */
  readonly head: unknown;
  readonly body: Uint8Array;
}

/** Most bytes that an encrypted message with a body of that size has. */
export function encryptedBytesMax(bodyBytes: number): number {
  const plain = SIZES_BYTES + HEAD_BYTES_MAX + bodyBytes;
  return plain + Math.ceil(plain / PLAIN_BYTES) * TAG_BYTES;
}

/** @param number below 2^32, and new under this key */
export function encryptMessage(key: CipherKey, number: number, { head, body }: Message): Uint8Array {
  const headBytes = Buffer.from(JSON.stringify(head));
  const sizes = Buffer.alloc(SIZES_BYTES);
  sizes.writeUInt32BE(headBytes.length);
  sizes.writeUInt32BE(body.length, 4);
  const plain = Buffer.concat([sizes, headBytes, body]);
  const parts: Uint8Array[] = [];
  for (let from = 0; from < plain.length; from += PLAIN_BYTES) {
    // mutation point: encrypt-part
    parts.push(encryptPart(key, nonceOf(number, parts.length), plain.subarray(from, from + PLAIN_BYTES)));
  }
  return parts.length === 1 && parts[0] !== undefined ? parts[0] : Buffer.concat(parts);
}

/** @returns null when this is not the whole message of that number */
export function decryptMessage(key: CipherKey, number: number, encrypted: Uint8Array): Message | null {
  const decrypter = new MessageDecrypter(key, number);
  for (let from = 0; from < encrypted.length; from += PART_BYTES) {
    if (!decrypter.feed(encrypted.subarray(from, from + PART_BYTES))) return null;
  }
  const { head, body } = decrypter;
  return head === undefined || body === null ? null : { head, body };
}

/** Decrypts a message part by part, so that the receiver knows after the first part whether a member sent it. */
export class MessageDecrypter {
  readonly #key: CipherKey;
  readonly #number: number;
  readonly #pieces: Uint8Array[] = [];
  #parts = 0;
  #head: unknown = undefined;
  #missing = 0;

  constructor(key: CipherKey, number: number) {
    this.#key = key;
    this.#number = number;
  }

  /** known after the first part; undefined before */
  get head(): unknown {
    return this.#head;
  }

  /** bytes of the body that have not come yet */
  get missing(): number {
    return this.#missing;
  }

  /** null until it is complete */
  get body(): Uint8Array | null {
    if (this.#parts === 0 || this.#missing > 0) return null;
    const [only] = this.#pieces;
    return this.#pieces.length === 1 && only !== undefined ? only : Buffer.concat(this.#pieces);
  }

  /** @returns false when this is not the next part. The message cannot be decrypted then. */
  feed(part: Uint8Array): boolean {
    if (this.#parts > 0 && this.#missing === 0) return false;
    // mutation point: decrypt-part
    const plain = decryptPart(this.#key, nonceOf(this.#number, this.#parts), part);
    if (plain === null) return false;
    const piece = this.#parts === 0 ? this.#begin(plain) : plain;
    this.#parts += 1;
    if (piece === null || piece.length > this.#missing) return false;
    this.#pieces.push(piece);
    this.#missing -= piece.length;
    return true;
  }

  /** @returns the body bytes in the first part; null when it is malformed */
  #begin(plain: Uint8Array): Uint8Array | null {
    const bytes = Buffer.from(plain.buffer, plain.byteOffset, plain.length);
    if (bytes.length < SIZES_BYTES) return null;
    const bodyAt = SIZES_BYTES + bytes.readUInt32BE();
    if (bodyAt > bytes.length) return null;
    this.#missing = bytes.readUInt32BE(4);
    try {
      this.#head = JSON.parse(bytes.toString('utf8', SIZES_BYTES, bodyAt));
    } catch {
      return null;
    }
    return bytes.subarray(bodyAt);
  }
}

function nonceOf(message: number, part: number): number {
  if (part >= PARTS_MAX) throw new RangeError('a message with too many parts');
  return message * PARTS_MAX + part;
}
