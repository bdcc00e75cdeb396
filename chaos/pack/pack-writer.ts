/**
 * Writes an evidence pack for the command `pack`. An evidence pack is a signed tar.gz archive of the directory that
 * holds the results of one run, or of a gate (a set of runs). The pack's manifest lists the files with their hashes.
 */
import { hash, sign } from 'node:crypto';
import type { KeyObject } from 'node:crypto';
import { readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { createTarArchive } from '../backends/tar-archive.ts';
import type { TarEntry } from '../backends/tar-archive.ts';
import type { Verdict } from '../core/verdict.ts';
import type { Environment } from '../core/run/results.ts';
import { SHARED_FOLDER } from '../report/shared/folder.ts';
import type { SigningKey } from './key.ts';
import {
  MAX_PACKED_FILES,
  isPackable,
  MANIFEST_FILES,
  MAX_PACK_BYTES,
  serializeManifest,
} from './manifest.ts';

/** The facts about the packed run or gate that are copied into the pack's manifest. */
interface PackMetadata {
  /** The ID of the run or the gate. */
  readonly run: string;
  readonly verdict: Verdict;
  /** The Git commit that was tested, and whether the checkout had uncommitted changes (`dirty`). */
  readonly environment: Pick<Environment, 'commit' | 'dirty'>;
}

/**
 * Packs the files of a directory, signs their manifest, and writes the archive to `outputPath`.
 *
 * @returns The number of packed files.
 * @throws RangeError if the pack would have more files or more bytes than the command `verify` accepts.
 */
export function writePack(
  directory: string,
  metadata: PackMetadata,
  key: SigningKey,
  outputPath: string,
): number {
  const { run, verdict, environment } = metadata;
  const fileNames = listPackableFiles(realpathSync(directory));
  const entries = fileNames.map((name): TarEntry => [name, readFileSync(path.join(directory, name))]);

  const manifest = serializeManifest({
    run,
    verdict,
    packedAt: new Date().toISOString(),
    commit: environment.commit,
    dirty: environment.dirty,
    files: entries.map(([name, content]) => ({ path: name, sha256: hash('sha256', content) })),
  });
  // Ed25519 has a built-in hash algorithm, so Node.js requires null as the algorithm.
  const signature = sign(null, manifest, key.privateKey);

  const archive = createPackTarball(manifest, signature, key.publicKey, entries);
  if (entries.length > MAX_PACKED_FILES || archive.length > MAX_PACK_BYTES)
    throw new RangeError(
      `${directory} is too large for a pack: ${entries.length} files, ${archive.length} bytes. The limits ` +
        `are ${MAX_PACKED_FILES} files and ${MAX_PACK_BYTES} bytes; pack fewer or shorter runs`,
    );

  writeFileSync(outputPath, gzipSync(archive), { mode: 0o644 });
  return entries.length;
}

/**
 * Creates the uncompressed tar archive of a pack. The archive records neither owners nor times, so the same contents
 * always produce the same bytes. The command `verify` rebuilds the archive with this function, and accepts no other.
 */
export function createPackTarball(
  manifest: Buffer,
  signature: Buffer,
  publicKey: KeyObject,
  files: readonly TarEntry[],
): Buffer {
  const entries: readonly TarEntry[] = [
    [MANIFEST_FILES.manifest, manifest],
    [MANIFEST_FILES.signature, signature],
    [MANIFEST_FILES.publicKey, Buffer.from(publicKey.export({ type: 'spki', format: 'pem' }))],
    ...files,
  ];
  return createTarArchive(entries);
}

/**
 * Returns the sorted relative paths of the regular files below a directory. Symbolic links are left out, and so are
 * names that a pack may not contain, and the shared copies of local files.
 */
function listPackableFiles(directory: string): readonly string[] {
  const entries = readdirSync(directory, { withFileTypes: true, recursive: true });

  // The recursive listing follows links to directories, such as `latest` in the directory of a gate. A file that was
  // reached through such a link is recognised by a parent path that differs from its real path.
  const regularFiles = entries.filter(
    (entry) => entry.isFile() && realpathSync(entry.parentPath) === entry.parentPath,
  );

  const relativePaths = regularFiles.map((file) => {
    const relativePath = path.relative(directory, path.join(file.parentPath, file.name));
    return relativePath.replaceAll(path.sep, '/');
  });
  const isSharedCopy = (relativePath: string): boolean => relativePath.startsWith(`${SHARED_FOLDER}/`);
  return relativePaths
    .filter((relativePath) => isPackable(relativePath) && !isSharedCopy(relativePath))
    .toSorted();
}
