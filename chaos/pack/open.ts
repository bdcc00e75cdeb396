/**
 * Unpacks an evidence pack without trusting it. Nothing is written before the signer, the signature of the manifest
 * and the hash of every file are checked.
 *
 * Tar programs disagree about unknown entry types, extended headers and data behind the end. So the archive must have
 * exactly the bytes that `pack` writes for its files. Then every program unpacks the files that were judged here.
 */
import { createPublicKey, hash, verify } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { Header } from 'tar';
import { errorMessage } from '../core/util/error-message.ts';
import { oneLine } from '../report/text.ts';
import { fingerprintOf } from './key.ts';
import { FILES_MAX, Manifest, MANIFEST, PACK_BYTES_MAX } from './manifest.ts';
import { BLOCK_BYTES, tarOf } from './write.ts';
import type { Entry } from './write.ts';

/** The message says in one line what is wrong with the pack. */
export class PackRefusedError extends Error {
  readonly code = 'pack_refused';

  constructor(message: string) {
    super(oneLine(message));
  }
}

export interface Opened {
  readonly manifest: Manifest;
  /** the fingerprint of the key that signed the manifest */
  readonly signer: string;
}

/**
 * Throws PackRefusedError.
 *
 * @param trusted the fingerprint of the key that must have signed it; null: any
 * @param directory an empty directory for the files
 */
export function openPack(file: string, trusted: string | null, directory: string): Opened {
  try {
    const tar = gunzipSync(readFileSync(file), { maxOutputLength: PACK_BYTES_MAX });
    const { files, ...opened } = checkArchive(tar, trusted);
    for (const [name, content] of files) {
      const place = path.join(directory, name);
      mkdirSync(path.dirname(place), { recursive: true });
      writeFileSync(place, content, { flag: 'wx', mode: 0o600 });
    }
    return opened;
  } catch (error) {
    // An archive from outside may make a library throw anything. That is a refusal, not a crash.
    throw error instanceof PackRefusedError
      ? error
      : new PackRefusedError(`unreadable archive: ${errorMessage(error)}`);
  }
}

function checkArchive(tar: Buffer, trusted: string | null): Opened & { readonly files: readonly Entry[] } {
  const entries = entriesOf(tar);
  const contentOf = (name: string): Buffer => entries.get(name) ?? refuse(`${name} is missing`);
  const [text, signature] = [contentOf(MANIFEST.text), contentOf(MANIFEST.signature)];
  const key = createPublicKey(contentOf(MANIFEST.signer));
  const signer = fingerprintOf(key);
  if (trusted !== null && signer !== trusted) refuse(`signed by ${signer}, not by the trusted ${trusted}`);
  if (key.asymmetricKeyType !== 'ed25519' || !verify(null, text, key, signature))
    refuse('the signature of its manifest is wrong');
  const { data: manifest, error } = Manifest.safeParse(JSON.parse(String(text)));
  if (manifest === undefined)
    refuse(`${MANIFEST.text}: ${error.issues[0]?.path.join('.')} ${error.issues[0]?.message}`);
  const files = manifest.files.map(({ path: name, sha256 }): Entry => {
    if (hash('sha256', contentOf(name)) !== sha256) refuse(`${name} does not match its hash in the manifest`);
    return [name, contentOf(name)];
  });
  if (!tarOf(text, signature, key, files).equals(tar))
    refuse('its archive has entries or headers that the lab does not write');
  return { manifest, signer, files };
}

/** The first entry of each name, up to the end of the archive or the most that a pack may have. */
function entriesOf(tar: Buffer): ReadonlyMap<string, Buffer> {
  const entries = new Map<string, Buffer>();
  const countMax = FILES_MAX + Object.keys(MANIFEST).length;
  for (let at = 0, count = 0; at + BLOCK_BYTES <= tar.length && count < countMax; count += 1) {
    const { path: name = '', size = 0, cksumValid } = new Header(tar, at);
    if (!cksumValid) break;
    at += BLOCK_BYTES;
    if (!entries.has(name)) entries.set(name, tar.subarray(at, at + size));
    at += Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
  return entries;
}

function refuse(why: string): never {
  throw new PackRefusedError(why);
}
