/**
 * A bounds-checked writer and reader for the node's binary formats. They handle big-endian numbers, byte sequences of a
 * fixed length, and strings and byte blocks with a length prefix.
 *
 * Everything that is sent to other nodes or signed is built from these primitives. Each value has exactly one valid
 * encoding: numbers have a fixed width or the shortest possible length, text is strict UTF-8, and a reader must consume
 * all of its input. Every error is a `CodecError`, so callers need to catch only one class.
 */

/** Thrown for bytes or fields that are malformed or exceed a limit. */
export class CodecError extends Error {
  readonly code = 'codec';
  readonly reason: string;

  constructor(reason: string) {
    super(`codec: ${reason}`);
    this.name = 'CodecError';
    this.reason = reason;
  }
}

const MAX_U48 = 2 ** 48 - 1;
const INITIAL_BUFFER_BYTES = 512;
const HEX_32_PATTERN = /^[0-9a-f]{64}$/;

/** A varint is an integer of variable length. Each of its bytes holds one base-128 digit in the lower seven bits. */
const VARINT_BASE = 0x80;
const VARINT_DIGIT_MASK = 0x7f;
/** This bit is set in every byte of a varint except the last. */
const VARINT_CONTINUATION_BIT = 0x80;

/**
 * The option `ignoreBOM` keeps a leading byte order mark (U+FEFF) in the text. If the mark were dropped, two different
 * encodings would decode to the same text.
 */
const strictUtf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Appends big-endian numbers, strings and bytes to a buffer that grows as needed. */
export class ByteWriter {
  #buffer: Buffer;
  #length = 0;
  readonly #maxBytes: number;

  /** @param maxBytes The size limit. A write that would exceed the limit throws a `CodecError`. */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
    this.#buffer = Buffer.allocUnsafe(Math.min(maxBytes, INITIAL_BUFFER_BYTES));
  }

  get length(): number {
    return this.#length;
  }

  writeU8(value: number): this {
    const offset = this.#reserveForInteger(1, value, 0xff);
    this.#buffer.writeUInt8(value, offset);
    return this;
  }

  writeU16(value: number): this {
    const offset = this.#reserveForInteger(2, value, 0xffff);
    this.#buffer.writeUInt16BE(value, offset);
    return this;
  }

  writeU32(value: number): this {
    const offset = this.#reserveForInteger(4, value, 0xffff_ffff);
    this.#buffer.writeUInt32BE(value, offset);
    return this;
  }

  writeU48(value: number): this {
    const offset = this.#reserveForInteger(6, value, MAX_U48);
    this.#buffer.writeUIntBE(value, offset, 6);
    return this;
  }

  /** Writes eight bytes. The value must be a safe integer, which means at most 2^53-1. */
  writeU64(value: number): this {
    const offset = this.#reserveForInteger(8, value, Number.MAX_SAFE_INTEGER);
    this.#buffer.writeUInt32BE(Math.floor(value / 2 ** 32), offset);
    this.#buffer.writeUInt32BE(value % 2 ** 32, offset + 4);
    return this;
  }

  /** Writes a safe integer in as few bytes as possible, with seven bits per byte and the lowest bits first (LEB128). */
  writeVarint(value: number): this {
    if (!Number.isSafeInteger(value) || value < 0) throw new CodecError(`${value} is not an integer >= 0`);

    let offset = this.#reserve(countVarintBytes(value));
    let remainingValue = value;
    while (remainingValue >= VARINT_BASE) {
      this.#buffer[offset] = (remainingValue % VARINT_BASE) + VARINT_CONTINUATION_BIT;
      offset += 1;
      remainingValue = Math.floor(remainingValue / VARINT_BASE);
    }
    this.#buffer[offset] = remainingValue;
    return this;
  }

  /** Writes the bytes without a length prefix, so the reader must know their length. */
  writeBytes(value: Uint8Array): this {
    const offset = this.#reserve(value.length);
    this.#buffer.set(value, offset);
    return this;
  }

  /** Writes 32 bytes that are given as 64 lower-case hex characters, such as a digest or a record id. */
  writeHex32(value: string): this {
    if (!HEX_32_PATTERN.test(value)) throw new CodecError('not 64 lower-case hex characters');

    const offset = this.#reserve(32);
    this.#buffer.write(value, offset, 'hex');
    return this;
  }

  /** Writes the text's length in bytes as a u16, followed by at most 65535 bytes of UTF-8. */
  writeText16(value: string): this {
    const byteCount = countUtf8Bytes(value);
    return this.writeU16(byteCount).#writeUtf8(value, byteCount);
  }

  /** Writes the text's length in bytes as a u32, followed by the text in UTF-8. */
  writeText32(value: string): this {
    const byteCount = countUtf8Bytes(value);
    return this.writeU32(byteCount).#writeUtf8(value, byteCount);
  }

  /** Writes the length as a u32, followed by the bytes. */
  writeBlock32(value: Uint8Array): this {
    return this.writeU32(value.length).writeBytes(value);
  }

  /** Writes the length as a varint, followed by the bytes. */
  writeBlock(value: Uint8Array): this {
    return this.writeVarint(value.length).writeBytes(value);
  }

  /** Returns a copy of the bytes that have been written. */
  finish(): Uint8Array {
    const copy = Buffer.allocUnsafe(this.#length);
    this.#buffer.copy(copy, 0, 0, this.#length);
    return new Uint8Array(copy.buffer, copy.byteOffset, copy.length);
  }

  #writeUtf8(value: string, byteCount: number): this {
    const offset = this.#reserve(byteCount);
    this.#buffer.write(value, offset, 'utf8');
    return this;
  }

  /** Checks that the value is an integer from 0 to `maxValue`, reserves space for it, and returns the offset. */
  #reserveForInteger(byteCount: number, value: number, maxValue: number): number {
    if (!Number.isSafeInteger(value) || value < 0 || value > maxValue) {
      throw new CodecError(`${value} is not an integer from 0 to ${maxValue}`);
    }
    return this.#reserve(byteCount);
  }

  /** Reserves space at the end of the buffer, and returns the offset at which that space begins. */
  #reserve(byteCount: number): number {
    const offset = this.#length;
    const newLength = offset + byteCount;
    if (newLength > this.#maxBytes) throw new CodecError(`more than ${this.#maxBytes} bytes`);

    if (newLength > this.#buffer.length) {
      const desiredCapacity = Math.max(newLength, this.#buffer.length * 2);
      const largerBuffer = Buffer.allocUnsafe(Math.min(this.#maxBytes, desiredCapacity));
      largerBuffer.set(this.#buffer.subarray(0, offset));
      this.#buffer = largerBuffer;
    }

    this.#length = newLength;
    return offset;
  }
}

/** Counts the bytes that a `ByteWriter` would write, for callers that need only the size of a message. */
export class ByteCounter extends ByteWriter {
  #byteCount = 0;

  constructor() {
    // The inherited buffer is never used, so it gets the size 0.
    super(0);
  }

  override get length(): number {
    return this.#byteCount;
  }

  override writeU8(): this {
    return this.#add(1);
  }

  override writeU16(): this {
    return this.#add(2);
  }

  override writeU32(): this {
    return this.#add(4);
  }

  override writeU48(): this {
    return this.#add(6);
  }

  override writeU64(): this {
    return this.#add(8);
  }

  override writeVarint(value: number): this {
    return this.#add(countVarintBytes(value));
  }

  override writeBytes(value: Uint8Array): this {
    return this.#add(value.length);
  }

  override writeHex32(): this {
    return this.#add(32);
  }

  override writeText16(value: string): this {
    return this.#add(2 + countUtf8Bytes(value));
  }

  override writeText32(value: string): this {
    return this.#add(4 + countUtf8Bytes(value));
  }

  override writeBlock32(value: Uint8Array): this {
    return this.#add(4 + value.length);
  }

  override writeBlock(value: Uint8Array): this {
    return this.writeVarint(value.length).#add(value.length);
  }

  #add(byteCount: number): this {
    this.#byteCount += byteCount;
    return this;
  }
}

/**
 * Reads what a `ByteWriter` wrote. The methods throw a `CodecError` if the input ends early or is malformed. The
 * methods that take `maxBytes` reject a longer value before they read its content.
 */
export class ByteReader {
  readonly #buffer: Buffer;
  #offset = 0;

  /** The input is not copied, so the methods that return bytes return views of the input's memory. */
  constructor(bytes: Uint8Array) {
    this.#buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  get remainingBytes(): number {
    return this.#buffer.length - this.#offset;
  }

  readU8(): number {
    return this.#buffer.readUInt8(this.#consume(1));
  }

  readU16(): number {
    return this.#buffer.readUInt16BE(this.#consume(2));
  }

  readU32(): number {
    return this.#buffer.readUInt32BE(this.#consume(4));
  }

  readU48(): number {
    return this.#buffer.readUIntBE(this.#consume(6), 6);
  }

  readU64(): number {
    const offset = this.#consume(8);
    const value = this.#buffer.readUInt32BE(offset) * 2 ** 32 + this.#buffer.readUInt32BE(offset + 4);
    if (!Number.isSafeInteger(value)) throw new CodecError('number above 2^53-1');
    return value;
  }

  /** Reads a LEB128 number. An encoding that is longer than necessary is rejected as malformed. */
  readVarint(): number {
    let value = 0;
    for (let placeValue = 1; ; placeValue *= VARINT_BASE) {
      const byte = this.readU8();
      value += (byte & VARINT_DIGIT_MASK) * placeValue;
      if (!Number.isSafeInteger(value)) throw new CodecError('number above 2^53-1');

      const hasMoreBytes = byte >= VARINT_CONTINUATION_BIT;
      if (hasMoreBytes) continue;

      const isPaddedWithZero = byte === 0 && placeValue > 1;
      if (isPaddedWithZero) throw new CodecError('number in more bytes than it needs');
      return value;
    }
  }

  readBytes(length: number): Uint8Array {
    const offset = this.#consume(length);
    return new Uint8Array(this.#buffer.buffer, this.#buffer.byteOffset + offset, length);
  }

  /** Copies the next `length` bytes into `target` without consuming them. */
  peekInto(length: number, target: Buffer, targetOffset: number): void {
    // `#consume` is called for its bounds check, and the read position is then restored.
    const offset = this.#consume(length);
    this.#offset = offset;

    this.#buffer.copy(target, targetOffset, offset, offset + length);
  }

  /** Reads 32 bytes, and returns them as 64 lower-case hex characters. */
  readHex32(): string {
    const offset = this.#consume(32);
    return this.#buffer.toString('hex', offset, offset + 32);
  }

  /** Reads UTF-8 text that is preceded by its length in bytes as a u16. */
  readText16(maxBytes: number): string {
    return this.#readUtf8(this.readU16(), maxBytes);
  }

  /** Reads UTF-8 text that is preceded by its length in bytes as a u32. */
  readText32(maxBytes: number): string {
    return this.#readUtf8(this.readU32(), maxBytes);
  }

  /** Reads bytes that are preceded by their length as a u32. */
  readBlock32(maxBytes: number): Uint8Array {
    const length = this.readU32();
    if (length > maxBytes) throw new CodecError(`block of ${length} bytes, at most ${maxBytes}`);
    return this.readBytes(length);
  }

  /** Reads bytes that are preceded by their length as a varint. */
  readBlock(maxBytes: number): Uint8Array {
    const length = this.readVarint();
    if (length > maxBytes) throw new CodecError(`block of ${length} bytes, at most ${maxBytes}`);
    return this.readBytes(length);
  }

  /** Throws a `CodecError` if the input has unread bytes. */
  expectEnd(): void {
    if (this.remainingBytes > 0) throw new CodecError(`${this.remainingBytes} bytes too many`);
  }

  #readUtf8(length: number, maxBytes: number): string {
    if (length > maxBytes) throw new CodecError(`text of ${length} bytes, at most ${maxBytes}`);

    const offset = this.#consume(length);
    const text = this.#buffer.toString('utf8', offset, offset + length);
    if (!text.includes('\ufffd')) return text;

    // `toString` turns invalid UTF-8 into the replacement character U+FFFD, but valid text may contain that character
    // too. Only the strict decoder can distinguish the two cases.
    try {
      return strictUtf8Decoder.decode(this.#buffer.subarray(offset, offset + length));
    } catch {
      throw new CodecError('text is not UTF-8');
    }
  }

  /** Advances the read position by `byteCount` bytes, and returns the previous position. */
  #consume(byteCount: number): number {
    if (byteCount > this.remainingBytes)
      throw new CodecError(`${byteCount} bytes wanted, ${this.remainingBytes} left`);

    const offset = this.#offset;
    this.#offset += byteCount;
    return offset;
  }
}

/** Runs the operation and returns its result. If the operation throws a `CodecError`, returns an `invalid` result. */
export function catchCodecError<T>(operation: () => T): T | { ok: false; reason: 'invalid'; detail: string } {
  try {
    return operation();
  } catch (error) {
    if (error instanceof CodecError) return { ok: false, reason: 'invalid', detail: error.reason };
    throw error;
  }
}

function countVarintBytes(value: number): number {
  let byteCount = 1;
  let remainingValue = value;
  while (remainingValue >= VARINT_BASE) {
    byteCount += 1;
    remainingValue = Math.floor(remainingValue / VARINT_BASE);
  }
  return byteCount;
}

/** @throws CodecError if the text has a lone surrogate, which the encoder would silently replace. */
function countUtf8Bytes(text: string): number {
  if (!text.isWellFormed()) throw new CodecError('text with a lone surrogate');
  return Buffer.byteLength(text, 'utf8');
}
