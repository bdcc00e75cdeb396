/**
 * Unpacks an evidence pack without trusting it. The seal is checked first, then the manifest and its signature, then
 * the size and hash of every file. Files that the manifest does not name are refused, as are oversized files and paths
 * that lead outside the directory.
 *
 * Tar programs disagree about unknown entry types, extended headers and data behind the end. So the archive must have
 * exactly the bytes that `pack` writes for its files. Then every program unpacks the files that were judged here.
 */
import { createHash, createPublicKey, verify } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import type { EventEmitter } from 'node:events';
import {
  appendFileSync,
  createReadStream,
  mkdirSync,
  openSync,
  readSync,
  closeSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { createGunzip } from 'node:zlib';
import { Parser } from 'tar';
import type { ReadEntry } from 'tar';
import { errorMessage } from '../kernel/error-message.ts';
import { oneLine } from '../reports/text.ts';
import { fingerprintOf } from './key.ts';
import { Manifest, MANIFEST, MANIFEST_BYTES_MAX, PACK_BYTES_MAX } from './manifest.ts';
import type { PackedFile } from './manifest.ts';
import { isSealedBy, readSeal, SEAL_BYTES } from './seal.ts';
import { headerOf } from './write.ts';

/** The message says in one line what is wrong with the pack. */
export class PackRefusedError extends Error {
  readonly code = 'pack_refused';

  constructor(message: string) {
    super(oneLine(message));
  }
}

/** headers, names and padding of tar, on top of the files themselves */
const OVERHEAD_BYTES_MAX = 2 ** 26;
const BLOCK_BYTES = 512;

/** An archive whose seal is valid. It is not unpacked yet. */
export interface Sealed {
  readonly file: string;
  /** where the seal begins */
  readonly end: number;
  readonly publicKey: KeyObject;
  /** of the whole file */
  readonly sha256: string;
}

/** Throws PackRefusedError. */
export async function checkSeal(file: string): Promise<Sealed> {
  const { size } = statSync(file);
  const end = size - SEAL_BYTES;
  if (end <= 0) throw new PackRefusedError('too short for an evidence pack');
  if (size > PACK_BYTES_MAX) throw new PackRefusedError(`larger than ${PACK_BYTES_MAX} bytes`);
  const sealBytes = readAt(file, end, SEAL_BYTES);
  const seal = readSeal(sealBytes);
  if (seal === null)
    throw new PackRefusedError('no seal at its end: truncated, extended, or not an evidence pack');
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file, { end: end - 1 })) hash.update(chunk);
  if (hash.copy().digest('hex') !== seal.sha256)
    throw new PackRefusedError('its bytes are not those that were sealed');
  if (!isSealedBy(seal)) throw new PackRefusedError('the signature of its seal is wrong');
  return { file, end, publicKey: seal.publicKey, sha256: hash.update(sealBytes).digest('hex') };
}

/** @param directory an empty directory for the files. Throws PackRefusedError. */
export function openPack({ file, end, publicKey }: Sealed, directory: string): Promise<Manifest> {
  return new Unpacking(directory, publicKey).read(file, end);
}

class Unpacking {
  readonly #directory: string;
  readonly #publicKey: KeyObject;
  readonly #fingerprint: string;
  readonly #found = new Set<string>();
  /** of the archive that `pack` would write for the entries so far */
  readonly #expected = createHash('sha256');
  #manifestBytes: Buffer | null = null;
  #manifest: Manifest | null = null;
  #files: ReadonlyMap<string, PackedFile> = new Map();

  constructor(directory: string, publicKey: KeyObject) {
    this.#directory = directory;
    this.#publicKey = publicKey;
    this.#fingerprint = fingerprintOf(publicKey);
  }

  async read(file: string, end: number): Promise<Manifest> {
    const gunzip = createReadStream(file, { end: end - 1 }).pipe(createGunzip());
    const parser = new Parser({ strict: true });
    const actual = createHash('sha256');
    let failure: unknown = null;
    let work = Promise.resolve();
    parser.on('entry', (entry: ReadEntry) => {
      work = work
        .then(() => {
          // After a refusal the caller removes the directory, so no entry may create it again.
          if (failure !== null) throw failure;
          return this.#take(entry);
        })
        .catch((error: unknown) => {
          failure ??= error;
          entry.resume();
        });
    });
    const parsed = new Promise<void>((resolve, reject) => {
      parser.on('end', resolve);
      parser.on('error', reject);
    });
    // `parsed` is awaited later. Until then, a rejection must not crash the process.
    parsed.catch(() => undefined);
    try {
      let bytes = 0;
      for await (const chunk of gunzip) {
        bytes += Buffer.byteLength(chunk);
        if (bytes > PACK_BYTES_MAX + OVERHEAD_BYTES_MAX) throw new PackRefusedError('it unpacks to too much');
        if (failure !== null) throw failure;
        actual.update(chunk);
        if (!parser.write(chunk)) await drained(parser);
      }
      parser.end();
      await parsed;
      await work;
    } catch (error) {
      failure ??= error;
    }
    if (failure !== null) throw refusal(failure);
    return this.#complete(actual.digest('hex'));
  }

  /** @param sha256 of the archive without gzip */
  #complete(sha256: string): Manifest {
    if (this.#manifest === null) throw new PackRefusedError('it has no manifest');
    const missing = [...this.#files.keys(), MANIFEST.signature, MANIFEST.signer].find(
      (name) => !this.#found.has(name),
    );
    if (missing !== undefined) throw new PackRefusedError(`${missing} is missing`);
    if (this.#expected.update(Buffer.alloc(2 * BLOCK_BYTES)).digest('hex') !== sha256)
      throw new PackRefusedError('its archive has entries or headers that the lab does not write');
    return this.#manifest;
  }

  async #take(entry: ReadEntry): Promise<void> {
    const name = entry.path;
    if (entry.type !== 'File') throw new PackRefusedError(`${shown(name)} is not a plain file`);
    if (this.#found.has(name)) throw new PackRefusedError(`${shown(name)} is in it twice`);
    this.#found.add(name);
    switch (name) {
      case MANIFEST.text:
        this.#manifestBytes = await this.#content(entry, MANIFEST_BYTES_MAX);
        return;
      case MANIFEST.signature:
        this.#checkManifest(await this.#content(entry, MANIFEST_BYTES_MAX));
        return;
      case MANIFEST.signer:
        this.#checkSigner(await this.#content(entry, MANIFEST_BYTES_MAX));
        return;
      default:
        await this.#takeFile(entry, name);
    }
  }

  #checkManifest(signature: Buffer): void {
    const bytes = this.#manifestBytes;
    if (bytes === null) throw new PackRefusedError(`it does not begin with ${MANIFEST.text}`);
    if (!verify(null, bytes, this.#publicKey, signature))
      throw new PackRefusedError('the signature of its manifest is wrong');
    const parsed = Manifest.safeParse(jsonOf(bytes));
    if (!parsed.success) {
      const [issue] = parsed.error.issues;
      throw new PackRefusedError(`${MANIFEST.text}: ${issue?.path.join('.') ?? ''} ${issue?.message ?? ''}`);
    }
    if (parsed.data.fingerprint !== this.#fingerprint)
      throw new PackRefusedError(`its manifest names another key, ${parsed.data.fingerprint}`);
    this.#manifest = parsed.data;
    this.#files = new Map(parsed.data.files.map((file) => [file.path, file]));
  }

  #checkSigner(pem: Buffer): void {
    if (fingerprintOf(createPublicKey(pem)) !== this.#fingerprint)
      throw new PackRefusedError(`${MANIFEST.signer} is not the key that sealed the pack`);
  }

  async #takeFile(entry: ReadEntry, name: string): Promise<void> {
    const wanted = this.#files.get(name);
    if (wanted === undefined) throw new PackRefusedError(`${shown(name)} is not in its manifest`);
    if (entry.size !== wanted.bytes)
      throw new PackRefusedError(`${name} has ${entry.size} bytes, not ${wanted.bytes}`);
    const place = path.join(this.#directory, name);
    mkdirSync(path.dirname(place), { recursive: true });
    const hash = createHash('sha256');
    writeFileSync(place, '', { flag: 'wx', mode: 0o600 });
    for await (const chunk of this.#chunksOf(entry)) {
      hash.update(chunk);
      appendFileSync(place, chunk);
    }
    if (hash.digest('hex') !== wanted.sha256)
      throw new PackRefusedError(`${name} does not match its hash in the manifest`);
  }

  async #content(entry: ReadEntry, bytesMax: number): Promise<Buffer> {
    if (entry.size > bytesMax)
      throw new PackRefusedError(`${shown(entry.path)} is larger than ${bytesMax} bytes`);
    const chunks: Buffer[] = [];
    for await (const chunk of this.#chunksOf(entry)) chunks.push(chunk);
    return Buffer.concat(chunks);
  }

  /** Also adds the entry to the expected archive. */
  async *#chunksOf(entry: ReadEntry): AsyncGenerator<Buffer> {
    const header = Buffer.alloc(BLOCK_BYTES);
    headerOf(entry.path, entry.size).encode(header);
    this.#expected.update(header);
    for await (const chunk of entry) {
      this.#expected.update(chunk);
      yield chunk;
    }
    this.#expected.update(Buffer.alloc(entry.startBlockSize - entry.size));
  }
}

function jsonOf(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch {
    throw new PackRefusedError(`${MANIFEST.text} is not JSON`);
  }
}

/** An archive from outside may make the library throw anything. That is a refusal, not a crash. */
function refusal(error: unknown): PackRefusedError {
  if (error instanceof PackRefusedError) return error;
  return new PackRefusedError(`unreadable archive: ${errorMessage(error)}`);
}

function drained(stream: EventEmitter): Promise<void> {
  return new Promise((resolve) => {
    stream.once('drain', () => resolve());
  });
}

function readAt(file: string, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length);
  const handle = openSync(file, 'r');
  try {
    readSync(handle, bytes, 0, length, position);
    return bytes;
  } finally {
    closeSync(handle);
  }
}

function shown(name: string): string {
  return JSON.stringify(name.slice(0, 120));
}
