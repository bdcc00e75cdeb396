/**
 * Encrypts and decrypts the requests and responses of a Noise session between two members of the cluster. A message has
 * a head, which is a JSON value with the HTTP method or status and the headers, and a binary body. Its plaintext is:
 *
 *   size of the head (32 bits) + size of the body (32 bits) + head + body
 *
 * Noise limits one ciphertext to 65,535 bytes, so the plaintext is split into parts that are encrypted separately. All
 * parts except the last have the maximum size. The nonce of a part is:
 *
 *   message number × 2^16 + part index
 *
 * Messages may arrive out of order. As the Noise specification advises for such transports, each request is sent with
 * its message number, and the receiver accepts each number only once. A response has the same number as its request.
 */
import { decryptPart, encryptPart, TAG_BYTES, type CipherKey } from './cipher.ts';

/** The maximum size of one encrypted part, including its authentication tag. */
export const MAX_PART_BYTES = 65_535;
const PLAINTEXT_BYTES_PER_PART = MAX_PART_BYTES - TAG_BYTES;
const MAX_PART_COUNT = 2 ** 16;

/** The plaintext begins with the size of the head and the size of the body, which take four bytes each. */
const SIZE_FIELDS_BYTES = 8;
const BODY_SIZE_OFFSET = 4;

/** The head may be as large as the headers that a typical proxy allows. */
const MAX_HEAD_BYTES = 16_384;

/** An unencrypted request or response. */
export interface Message {
  /** Any value that can be serialized as JSON. */
  readonly head: unknown;
  readonly body: Uint8Array;
}

/** Returns the largest size that an encrypted message can have if its body has the given size. */
export function computeMaxEncryptedBytes(bodyBytes: number): number {
  const plaintextBytes = SIZE_FIELDS_BYTES + MAX_HEAD_BYTES + bodyBytes;
  const partCount = Math.ceil(plaintextBytes / PLAINTEXT_BYTES_PER_PART);
  return plaintextBytes + partCount * TAG_BYTES;
}

/**
 * Encrypts a message and returns its concatenated parts.
 *
 * @param messageNumber An integer below 2^32 that has never been used with this key.
 */
export function encryptMessage(key: CipherKey, messageNumber: number, message: Message): Uint8Array {
  const plaintext = encodePlaintext(message);

  const parts: Uint8Array[] = [];
  for (let offset = 0; offset < plaintext.length; offset += PLAINTEXT_BYTES_PER_PART) {
    const plaintextPart = plaintext.subarray(offset, offset + PLAINTEXT_BYTES_PER_PART);
    // mutation point: encrypt-part
    parts.push(encryptPart(key, computeNonce(messageNumber, parts.length), plaintextPart));
  }
  return concatenate(parts);
}

/** Decrypts a message. Returns null unless the ciphertext is the complete, authentic message with this number. */
export function decryptMessage(
  key: CipherKey,
  messageNumber: number,
  ciphertext: Uint8Array,
): Message | null {
  const decrypter = new MessageDecrypter(key, messageNumber);
  for (let offset = 0; offset < ciphertext.length; offset += MAX_PART_BYTES) {
    const isValidPart = decrypter.decryptNextPart(ciphertext.subarray(offset, offset + MAX_PART_BYTES));
    if (!isValidPart) return null;
  }

  const { head, body } = decrypter;
  if (head === undefined || body === null) return null;
  return { head, body };
}

/** Decrypts a message part by part, so that a server can authenticate a request before it reads the whole body. */
export class MessageDecrypter {
  readonly #key: CipherKey;
  readonly #messageNumber: number;
  readonly #bodyChunks: Uint8Array[] = [];
  #decryptedPartCount = 0;
  #head: unknown = undefined;
  #missingBodyBytes = 0;

  constructor(key: CipherKey, messageNumber: number) {
    this.#key = key;
    this.#messageNumber = messageNumber;
  }

  /** The head of the message, or undefined until the first part has been decrypted. */
  get head(): unknown {
    return this.#head;
  }

  /** The number of bytes of the body that have not arrived yet. It is known once the first part has been decrypted. */
  get missingBodyBytes(): number {
    return this.#missingBodyBytes;
  }

  /** The body of the message, or null until all parts have been decrypted. */
  get body(): Uint8Array | null {
    if (this.#decryptedPartCount === 0 || this.#missingBodyBytes > 0) return null;
    return concatenate(this.#bodyChunks);
  }

  /**
   * Decrypts the next part of the message.
   *
   * @returns False if the bytes are not the authentic next part. The caller must then discard the message.
   */
  decryptNextPart(part: Uint8Array): boolean {
    const isFirstPart = this.#decryptedPartCount === 0;
    const isAlreadyComplete = !isFirstPart && this.#missingBodyBytes === 0;
    if (isAlreadyComplete) return false;

    // mutation point: decrypt-part
    const plaintext = decryptPart(
      this.#key,
      computeNonce(this.#messageNumber, this.#decryptedPartCount),
      part,
    );
    if (plaintext === null) return false;

    const bodyChunk = isFirstPart ? this.#parseFirstPart(plaintext) : plaintext;
    this.#decryptedPartCount += 1;
    if (bodyChunk === null || bodyChunk.length > this.#missingBodyBytes) return false;

    this.#bodyChunks.push(bodyChunk);
    this.#missingBodyBytes -= bodyChunk.length;
    return true;
  }

  /**
   * Reads the sizes and the head from the plaintext of the first part.
   *
   * @returns The rest of the part, which is the beginning of the body, or null if the part is malformed.
   */
  #parseFirstPart(plaintext: Uint8Array): Uint8Array | null {
    const bytes = Buffer.from(plaintext.buffer, plaintext.byteOffset, plaintext.length);
    if (bytes.length < SIZE_FIELDS_BYTES) return null;

    const headSize = bytes.readUInt32BE();
    const bodyOffset = SIZE_FIELDS_BYTES + headSize;
    if (bodyOffset > bytes.length) return null;

    this.#missingBodyBytes = bytes.readUInt32BE(BODY_SIZE_OFFSET);
    try {
      this.#head = JSON.parse(bytes.toString('utf8', SIZE_FIELDS_BYTES, bodyOffset));
    } catch {
      return null;
    }
    return bytes.subarray(bodyOffset);
  }
}

function encodePlaintext({ head, body }: Message): Buffer {
  const encodedHead = Buffer.from(JSON.stringify(head));
  const sizeFields = Buffer.alloc(SIZE_FIELDS_BYTES);
  sizeFields.writeUInt32BE(encodedHead.length);
  sizeFields.writeUInt32BE(body.length, BODY_SIZE_OFFSET);
  return Buffer.concat([sizeFields, encodedHead, body]);
}

function computeNonce(messageNumber: number, partIndex: number): number {
  if (partIndex >= MAX_PART_COUNT) throw new RangeError('a message with too many parts');
  return messageNumber * MAX_PART_COUNT + partIndex;
}

/** Joins chunks of bytes. A single chunk is returned as it is, to avoid a copy. */
function concatenate(chunks: readonly Uint8Array[]): Uint8Array {
  const firstChunk = chunks[0];
  if (chunks.length === 1 && firstChunk !== undefined) return firstChunk;
  return Buffer.concat(chunks);
}
