/**
 * The messages to and from the writing thread, each in one piece of memory that is transferred, not copied. Frames of
 * the journal have the same form. Numbers are little-endian; slots are f64.
 *
 *     u32 1, u32 epoch, u32 bytes that the metadata follows (0: it replaces)
 *     u32 records, u32 values, u32 removes, u32 bytes of metadata + 1 (0: none)
 *     f64 sequence, f64 wallMs, f64 counter
 *     records × (slot, u32 length, canonical bytes)
 *     values × (slot, u32 length, bytes as they are stored)
 *     removes × slot
 *     metadata
 *     u32 commits, commits × (f64 first, u32 leaves, 32 hash)
 *
 * The answer is u32 0; or u32 1, u32 length and the failure as JSON text.
 */
import type { BatchMeta, KeptBatch, StoreBatch } from '../ports.ts';
import { HASH_BYTES } from '../protocol/state/log/commit-tree.ts';
import { keptFormOf } from '../protocol/state/kept-record.ts';
import { StorageFailedError } from '../errors.ts';

const BATCH = 1;
const FAILED = 1;
const HEAD_BYTES = 7 * 4 + 3 * 8;
const ENTRY_HEAD_BYTES = 8 + 4;
const COMMIT_BYTES = 8 + 4 + HASH_BYTES;
const ANSWER_HEAD_BYTES = 2 * 4;
/** Even when escaped and wrapped in JSON, this much text fits into the smallest message. */
const DETAIL_CHARS_MAX = 300;

/** A slot with its canonical or stored bytes. */
interface Entry {
  readonly slot: number;
  readonly bytes: Uint8Array;
}

/** @param memoryOf returns at least the requested size, and enough for any answer */
export function writeBatch(
  batch: KeptBatch | StoreBatch,
  epoch: number,
  memoryOf: (bytes: number) => ArrayBuffer,
): ArrayBuffer {
  const { remove, meta, commits = [] } = batch;
  const { records, values } = entriesOf(batch);
  const metadata = meta.metadata ?? NO_BYTES;
  let bytes = HEAD_BYTES + 8 * remove.length + metadata.length + 4 + commits.length * COMMIT_BYTES;
  const entries = records.concat(values);
  for (const entry of entries) bytes += ENTRY_HEAD_BYTES + entry.bytes.length;
  const message = new Writer(memoryOf(bytes));
  for (const number of [BATCH, epoch, meta.follows ?? 0]) message.u32(number);
  for (const list of [records, values, remove]) message.u32(list.length);
  message.u32(meta.metadata === null ? 0 : metadata.length + 1);
  for (const number of [meta.sequence, meta.wallMs, meta.counter]) message.f64(number);
  for (const { slot, bytes: content } of entries) message.entry(slot, content);
  for (const slot of remove) message.f64(slot);
  message.bytes(metadata);
  message.u32(commits.length);
  for (const { first, leaves, hash } of commits) {
    message.f64(first);
    message.u32(leaves);
    message.bytes(hash);
  }
  return message.memory;
}

/** Records that came from members have their stored form already; the thread converts the others. */
function entriesOf(batch: KeptBatch | StoreBatch): Readonly<Record<'records' | 'values', readonly Entry[]>> {
  if (!isKept(batch)) return { records: [], values: batch.put };
  const records: Entry[] = [];
  const values: Entry[] = [];
  for (const [slot, { bytes, kept }] of batch.put)
    if (kept === undefined) records.push({ slot, bytes });
    else values.push({ slot, bytes: kept });
  return { records, values };
}

/** Whether the batch holds the core's records rather than stored bytes. */
export function isKept(batch: KeptBatch | StoreBatch): batch is KeptBatch {
  return batch.put instanceof Map;
}

/** A batch as the thread reads it. All bytes are copies. */
export function readBatch(memory: ArrayBuffer): { readonly epoch: number; readonly batch: StoreBatch } {
  const message = new Reader(memory);
  const [kind, epoch, follows = 0] = times(3, () => message.u32());
  if (kind !== BATCH) throw new Error('the message is not a batch');
  const [records, values, removes] = times(3, () => message.u32()) as Numbers;
  const metadataBytes = message.u32();
  const [sequence, wallMs, counter] = times(3, () => message.f64()) as Numbers;
  const put: Entry[] = times(records, () => {
    const { slot, bytes } = message.entry();
    return { slot, bytes: keptFormOf(bytes) };
  });
  put.push(
    ...times(values, () => {
      const { slot, bytes } = message.entry();
      return { slot, bytes: Buffer.from(bytes) };
    }),
  );
  const remove = times(removes, () => message.f64());
  const metadata = metadataBytes === 0 ? null : Buffer.from(message.bytes(metadataBytes - 1));
  const meta: BatchMeta = { sequence, wallMs, counter, metadata, ...(follows > 0 && { follows }) };
  const commits = times(message.u32(), () => ({
    first: message.f64(),
    leaves: message.u32(),
    hash: new Uint8Array(message.bytes(HASH_BYTES)),
  }));
  return { epoch: epoch ?? 0, batch: { put, remove, meta, commits } };
}

type Numbers = [number, number, number];

/** A batch for the journal. @param memory holds the result, if it fits */
export function encodeBatch(batch: StoreBatch, memory = new ArrayBuffer(0)): Uint8Array {
  let length = 0;
  const written = writeBatch(batch, 0, (bytes) => {
    length = bytes;
    return bytes <= memory.byteLength ? memory : new ArrayBuffer(bytes);
  });
  return new Uint8Array(written, 0, length);
}

/** @param bytes as encoded; their checksum was verified */
export function decodeBatch(bytes: Uint8Array): StoreBatch {
  return readBatch(new Uint8Array(bytes).buffer).batch;
}

/** Writes the answer into the memory of the batch. */
export function writeAnswer(memory: ArrayBuffer, failure: StorageFailedError | null): void {
  const message = Buffer.from(memory);
  message.writeUInt32LE(failure === null ? 0 : FAILED, 0);
  if (failure === null) return;
  const { code, detail } = failure;
  const text = JSON.stringify({ code, detail: detail.slice(0, DETAIL_CHARS_MAX) });
  message.writeUInt32LE(message.write(text, ANSWER_HEAD_BYTES), 4);
}

/** @returns why the batch was not written; null: it is durable */
export function readAnswer(memory: ArrayBuffer): StorageFailedError | null {
  const message = Buffer.from(memory);
  if (message.readUInt32LE(0) !== FAILED) return null;
  const text = message.toString('utf8', ANSWER_HEAD_BYTES, ANSWER_HEAD_BYTES + message.readUInt32LE(4));
  return new StorageFailedError(JSON.parse(text) as { readonly code: string; readonly detail: string });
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

  entry(slot: number, value: Uint8Array): void {
    this.f64(slot);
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

  entry(): { readonly slot: number; readonly bytes: Buffer } {
    const slot = this.f64();
    return { slot, bytes: this.bytes(this.u32()) };
  }
}
