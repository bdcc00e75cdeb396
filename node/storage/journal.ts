/**
 * The journal: a file of fixed size beside LMDB's. Appending a batch is one write that is durable when it returns; a
 * transaction of LMDB writes twice as many pages and flushes twice (ADR 19). The journal has two halves: while one is
 * being written to LMDB (journaled-writer.ts), the other one fills.
 *
 *     frame   u32 0x314a4541, u32 CRC-32 of what follows, u64 name, u32 number, u32 length, content; zeros up to
 *             the next sector of 512 bytes
 *     mark    u64 name, u32 number of the first frame that LMDB lacks; LMDB keeps the mark (JOURNAL_KEY)
 *
 * All numbers are little-endian. Each time a half is refilled (a round), its frames get the next name: even names in
 * the first half, odd ones in the second. So frames of earlier rounds are never mistaken for current ones. Names start
 * at a random number. Frame numbers continue from round to round, modulo 2^32.
 *
 * A broken last frame counts as a write torn by a power failure, which was never acknowledged. Later damage to that
 * frame looks the same. If an intact frame follows a broken one, the file is damaged.
 */
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  fsyncSync,
  openSync,
  readFileSync,
  write,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { crc32 } from 'node:zlib';
import { flushDirectory } from '../system/files.ts';
import { assertLinked } from './open-file.ts';
import { STORAGE_OPTIONS } from './options.ts';

/** In a store's directory. */
export const JOURNAL_NAME = 'journal';
const MAGIC = 0x314a_4541;
const SECTOR = 512;
const HEAD_BYTES = 24;
const NAME_BYTES = 8;
const CHECKED_FROM = 8;
const HALF_BYTES = STORAGE_OPTIONS.journalHalfBytes;
const FILE_BYTES = 2 * HALF_BYTES;

/** The name of all frames of one round through a half. */
type JournalName = bigint;

/** Where a round begins. */
export interface JournalMark {
  readonly name: JournalName;
  /** of its first frame */
  readonly number: number;
}

/** A mark as LMDB stores it: 12 bytes. */
export function encodeMark({ name, number }: JournalMark): Buffer {
  const bytes = Buffer.alloc(NAME_BYTES + 4);
  bytes.writeUInt32LE(number, bytes.writeBigUInt64LE(name, 0));
  return bytes;
}

/** The inverse of `encodeMark`. */
export function decodeMark(bytes: Buffer): JournalMark {
  return { name: bytes.readBigUInt64LE(0), number: bytes.readUInt32LE(NAME_BYTES) };
}

function startOf(name: JournalName): number {
  return name % 2n === 0n ? 0 : HALF_BYTES;
}

/** The open journal file, for appending. `readJournal` reads it. */
export class Journal {
  readonly #descriptor: number;
  readonly #file: string;
  #mark: JournalMark;
  /** of the next frame */
  #number: number;
  /** bytes of this round's frames */
  #used = 0;
  /** memory for the frame that is being written; only the part in use takes pages */
  readonly #frame = Buffer.allocUnsafeSlow(HALF_BYTES);

  /**
   * Creates the file if there is none, at its full size and durably.
   *
   * @param number of the first frame
   * @throws the system's error
   */
  constructor(dir: string, number = 0) {
    // below 2^63, so that the names never run out
    this.#mark = { name: randomBytes(NAME_BYTES).readBigUInt64LE() >> 1n, number };
    this.#number = number;
    const file = join(dir, JOURNAL_NAME);
    this.#file = file;
    // mutation point: flush-journal
    this.#descriptor = openSync(file, constants.O_RDWR | constants.O_CREAT | constants.O_DSYNC, 0o600);
    try {
      const { size } = fstatSync(this.#descriptor);
      if (size < FILE_BYTES) writeAllSync(this.#descriptor, Buffer.alloc(FILE_BYTES - size), size);
      fsyncSync(this.#descriptor);
      // also for an existing file: its creator may have been killed before this
      flushDirectory(dir);
    } catch (error) {
      closeSync(this.#descriptor);
      throw error;
    }
  }

  /** Where the current round begins. */
  get mark(): JournalMark {
    return this.#mark;
  }

  /** Where the next round would begin if it began now. */
  get nextMark(): JournalMark {
    return { name: this.#mark.name + 1n, number: this.#number };
  }

  /** Bytes of the current round's frames. */
  get bytes(): number {
    return this.#used;
  }

  /** Begins a round in the other half, whose frames must be in LMDB. */
  turn(): void {
    this.#mark = this.nextMark;
    this.#used = 0;
  }

  hasRoomFor(content: Uint8Array): boolean {
    return this.#used + frameBytes(content.length) <= HALF_BYTES;
  }

  /**
   * Resolves when the frame is durable. One call at a time, and no `turn` meanwhile. libuv's threads wait for the disk,
   * so a stalled disk does not block the event loop.
   *
   * @throws the system's error, or StorageFailedError when the file was removed; then nothing was appended
   */
  async append(content: Uint8Array): Promise<void> {
    const frame = this.#frameOf(content);
    await writeAll(this.#descriptor, frame, this.#end);
    this.#appended(frame);
  }

  close(): void {
    closeSync(this.#descriptor);
  }

  /** Where the next frame begins in the file. */
  get #end(): number {
    return startOf(this.#mark.name) + this.#used;
  }

  #frameOf(content: Uint8Array): Buffer {
    const frame = this.#frame.subarray(0, frameBytes(content.length)).fill(0, HEAD_BYTES + content.length);
    frame.writeUInt32LE(MAGIC, 0);
    frame.writeBigUInt64LE(this.#mark.name, CHECKED_FROM);
    frame.writeUInt32LE(this.#number, CHECKED_FROM + NAME_BYTES);
    frame.writeUInt32LE(content.length, CHECKED_FROM + NAME_BYTES + 4);
    frame.set(content, HEAD_BYTES);
    frame.writeUInt32LE(crc32(frame.subarray(CHECKED_FROM, HEAD_BYTES + content.length)), 4);
    return frame;
  }

  #appended({ length }: Buffer): void {
    assertLinked(this.#descriptor, this.#file);
    this.#used += length;
    this.#number = (this.#number + 1) >>> 0;
  }
}

/** What a journal holds from a mark on. */
export interface JournalContent {
  readonly frames: readonly Buffer[];
  /** a frame that was fully written is now broken; the frames after it are in `frames` */
  readonly isDamaged: boolean;
  /** the frame after `frames` was begun but is broken; without its name and number, it looks like a clean end */
  readonly hasBrokenEnd: boolean;
}

/** The frames of the round that begins at the mark, then those of the next round. */
export function readJournal(dir: string, { name, number }: JournalMark): JournalContent {
  const path = join(dir, JOURNAL_NAME);
  const file = existsSync(path) ? readFileSync(path) : Buffer.alloc(0);
  const found = [...framesOf(file, name), ...framesOf(file, name + 1n)];
  const next = ((found.at(-1)?.number ?? number - 1) + 1) >>> 0;
  return {
    frames: found.map(({ content }) => content),
    isDamaged: file.length < FILE_BYTES || found.some((frame, i) => frame.number !== (number + i) >>> 0),
    // The head of a frame has its name and number in the form of a mark.
    hasBrokenEnd: [name, name + 1n].some((round) => file.includes(encodeMark({ name: round, number: next }))),
  };
}

interface Frame {
  readonly number: number;
  readonly content: Buffer;
}

/** The whole frames of a round. */
function framesOf(file: Buffer, name: JournalName): readonly Frame[] {
  const frames: Frame[] = [];
  const start = startOf(name);
  for (let at = start; at + HEAD_BYTES <= Math.min(start + HALF_BYTES, file.length);) {
    const content = frameAt(file, at, name);
    if (content !== null) frames.push({ number: file.readUInt32LE(at + CHECKED_FROM + NAME_BYTES), content });
    at += content === null ? SECTOR : frameBytes(content.length);
  }
  return frames;
}

/** @returns the content of the frame, or null when there is no whole frame of this name */
function frameAt(file: Buffer, at: number, name: JournalName): Buffer | null {
  if (file.readUInt32LE(at) !== MAGIC || file.readBigUInt64LE(at + CHECKED_FROM) !== name) return null;
  const end = at + HEAD_BYTES + file.readUInt32LE(at + HEAD_BYTES - 4);
  if (end > file.length) return null;
  return crc32(file.subarray(at + CHECKED_FROM, end)) === file.readUInt32LE(at + 4)
    ? file.subarray(at + HEAD_BYTES, end)
    : null;
}

function frameBytes(length: number): number {
  return Math.ceil((HEAD_BYTES + length) / SECTOR) * SECTOR;
}

const writeAsync = promisify(write);

async function writeAll(descriptor: number, bytes: Buffer, position: number): Promise<void> {
  for (let from = 0; from < bytes.length;) {
    const { bytesWritten } = await writeAsync(descriptor, bytes, from, bytes.length - from, position + from);
    from += bytesWritten;
  }
}

function writeAllSync(descriptor: number, bytes: Buffer, position: number): void {
  for (let from = 0; from < bytes.length;)
    from += writeSync(descriptor, bytes, from, bytes.length - from, position + from);
}
