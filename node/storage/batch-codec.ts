/**
 * A batch as the content of a journal frame. Numbers are little-endian; serials are f64.
 *
 *     u32 1, u32 0, u32 bytes that the replica metadata follows (0: it replaces)
 *     u32 0, u32 values, u32 removes, u32 bytes of replica metadata + 1 (0: none)
 *     f64 sequence, f64 wallMs, f64 counter
 *     values × (serial, u32 length, bytes as they are stored)
 *     removes × serial
 *     replica metadata
 *     u32 commits, commits × (f64 first, u32 leaves, 32 hash)
 */
import type { BatchMeta, StoreBatch } from '../ports.ts';
import { HASH_BYTES } from '../protocol/state/log/commit-tree.ts';

const VERSION = 1;
const RESERVED = 0;
const HEAD_BYTES = 7 * 4 + 3 * 8;
const ENTRY_HEAD_BYTES = 8 + 4;
const COMMIT_BYTES = 8 + 4 + HASH_BYTES;

/** @param memory holds the result, if it fits */
export function encodeBatch(batch: StoreBatch, memory = new ArrayBuffer(0)): Uint8Array {
  const { put, remove, meta, commits = [] } = batch;
  const metadata = meta.metadata ?? NO_BYTES;
  let length = HEAD_BYTES + 8 * remove.length + metadata.length + 4 + commits.length * COMMIT_BYTES;
  for (const { bytes } of put) length += ENTRY_HEAD_BYTES + bytes.length;
  const frame = new Writer(length <= memory.byteLength ? memory : new ArrayBuffer(length));
  for (const number of [VERSION, RESERVED, meta.follows ?? 0, RESERVED, put.length, remove.length])
    frame.u32(number);
  frame.u32(meta.metadata === null ? 0 : metadata.length + 1);
  for (const number of [meta.sequence, meta.wallMs, meta.counter]) frame.f64(number);
  for (const { serial, bytes } of put) frame.entry(serial, bytes);
  for (const serial of remove) frame.f64(serial);
  frame.bytes(metadata);
  frame.u32(commits.length);
  for (const { first, leaves, hash } of commits) {
    frame.f64(first);
    frame.u32(leaves);
    frame.bytes(hash);
  }
  return new Uint8Array(frame.memory, 0, length);
}

/** @param bytes as encoded; their checksum was verified. The result does not refer to them */
export function decodeBatch(bytes: Uint8Array): StoreBatch {
  const frame = new Reader(new Uint8Array(bytes).buffer);
  const [version, , follows = 0] = times(3, () => frame.u32());
  if (version !== VERSION) throw new Error('the frame is not a batch');
  const [, values = 0, removes = 0, metadataBytes = 0] = times(4, () => frame.u32());
  const [sequence = 0, wallMs = 0, counter = 0] = times(3, () => frame.f64());
  const put = times(values, () => frame.entry());
  const remove = times(removes, () => frame.f64());
  const metadata = metadataBytes === 0 ? null : frame.bytes(metadataBytes - 1);
  const meta: BatchMeta = { sequence, wallMs, counter, metadata, ...(follows > 0 && { follows }) };
  const commits = times(frame.u32(), () => ({
    first: frame.f64(),
    leaves: frame.u32(),
    hash: new Uint8Array(frame.bytes(HASH_BYTES)),
  }));
  return { put, remove, meta, commits };
}

const NO_BYTES = new Uint8Array(0);

function times<T>(count: number, make: () => T): T[] {
  const made: T[] = [];
  while (made.length < count) made.push(make());
  return made;
}

class Writer {
  readonly memory: ArrayBuffer;
  readonly #bytes: Buffer;
  #at = 0;

  constructor(memory: ArrayBuffer) {
    this.memory = memory;
    this.#bytes = Buffer.from(memory);
  }

  u32(value: number): void {
    this.#at = this.#bytes.writeUInt32LE(value, this.#at);
  }

  f64(value: number): void {
    this.#at = this.#bytes.writeDoubleLE(value, this.#at);
  }

  bytes(value: Uint8Array): void {
    this.#bytes.set(value, this.#at);
    this.#at += value.length;
  }

  entry(serial: number, value: Uint8Array): void {
    this.f64(serial);
    this.u32(value.length);
    this.bytes(value);
  }
}

class Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(memory: ArrayBuffer) {
    this.#bytes = Buffer.from(memory);
  }

  u32(): number {
    this.#at += 4;
    return this.#bytes.readUInt32LE(this.#at - 4);
  }

  f64(): number {
    this.#at += 8;
    return this.#bytes.readDoubleLE(this.#at - 8);
  }

  bytes(length: number): Buffer {
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  entry(): { readonly serial: number; readonly bytes: Buffer } {
    const serial = this.f64();
    return { serial, bytes: this.bytes(this.u32()) };
  }
}
