/** Writes an evidence pack, a tar.gz, from the directory of a run. */
import { hash, sign } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { Header } from 'tar';
import type { Verdict } from '../core/verdict.ts';
import type { Environment } from '../core/run/results.ts';
import type { SigningKey } from './key.ts';
import { FILES_MAX, isPackable, MANIFEST, PACK_BYTES_MAX, renderManifest } from './manifest.ts';

export const BLOCK_BYTES = 512;

export type Entry = readonly [name: string, content: Buffer];

interface Packed {
  /** of the run, or of the gate */
  readonly run: string;
  readonly verdict: Verdict;
  readonly environment: Pick<Environment, 'commit' | 'dirty'>;
}

/** @returns the number of files. Throws RangeError if there are more or larger files than `verify` accepts. */
export function writePack(directory: string, packed: Packed, key: SigningKey, out: string): number {
  const { run, verdict, environment } = packed;
  const entries = filesOf(realpathSync(directory)).map((name): Entry => [
    name,
    readFileSync(path.join(directory, name)),
  ]);
  const manifest = renderManifest({
    run,
    verdict,
    packedAt: new Date().toISOString(),
    commit: environment.commit,
    dirty: environment.dirty,
    files: entries.map(([name, content]) => ({ path: name, sha256: hash('sha256', content) })),
  });
  const tar = tarOf(manifest, sign(null, manifest, key.privateKey), key.publicKey, entries);
  if (entries.length > FILES_MAX || tar.length > PACK_BYTES_MAX)
    throw new RangeError(
      `${directory} is too large for a pack: ${entries.length} files, ${tar.length} bytes`,
    );
  writeFileSync(out, gzipSync(tar), { mode: 0o644 });
  return entries.length;
}

/** The only archive that `verify` accepts for these contents. It has no owners and no times. */
export function tarOf(
  manifest: Buffer,
  signature: Buffer,
  signer: KeyObject,
  files: readonly Entry[],
): Buffer {
  const entries: readonly Entry[] = [
    [MANIFEST.text, manifest],
    [MANIFEST.signature, signature],
    [MANIFEST.signer, Buffer.from(signer.export({ type: 'spki', format: 'pem' }))],
    ...files,
  ];
  const blocks = entries.flatMap(([name, content]) => {
    const header = Buffer.alloc(BLOCK_BYTES);
    new Header({ path: name, size: content.length, type: 'File', mode: 0o644, mtime: new Date(0) }).encode(
      header,
    );
    return [header, content, Buffer.alloc((BLOCK_BYTES - (content.length % BLOCK_BYTES)) % BLOCK_BYTES)];
  });
  return Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]);
}

/** The regular files of a run or a gate, by name. Links, and names that a pack may not contain, are left out. */
function filesOf(directory: string): readonly string[] {
  return (
    readdirSync(directory, { withFileTypes: true, recursive: true })
      // The listing follows links, such as `latest` in the directory of a gate.
      .filter((entry) => entry.isFile() && realpathSync(entry.parentPath) === entry.parentPath)
      .map(({ parentPath, name }) =>
        path.relative(directory, path.join(parentPath, name)).replaceAll(path.sep, '/'),
      )
      .filter(isPackable)
      .toSorted()
  );
}
