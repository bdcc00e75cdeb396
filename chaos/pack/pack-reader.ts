/**
 * Unpacks an evidence pack (a signed archive of test results) from an untrusted source. The pack's manifest lists each
 * file with its hash. Nothing is written to disk until the signer, the signature of the manifest and the hash of every
 * file have been checked.
 *
 * Tar programs differ in how they treat unknown entry types, extended headers and data after the end of an archive. The
 * archive must therefore be byte for byte what the command `pack` would write for the same files. This guarantees that
 * every tar program unpacks the same files that were verified here.
 */
import { createPublicKey, hash, verify } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { Header } from 'tar';
import { getErrorMessage } from '../core/util/error-message.ts';
import { toSafeLine } from '../report/text.ts';
import { computeKeyFingerprint } from './key.ts';
import { MAX_PACKED_FILES, Manifest, MANIFEST_FILES, MAX_PACK_BYTES } from './manifest.ts';
import { TAR_BLOCK_BYTES } from '../backends/tar-archive.ts';
import type { TarEntry } from '../backends/tar-archive.ts';
import { createPackTarball } from './pack-writer.ts';

/** The last sentence of the error messages for an archive that differs from what its author has signed. */
const ALTERED_PACK_ADVICE = 'The pack may be damaged or altered; request a new copy from its author';

/** Thrown if a pack fails verification. The message gives the reason in a single line. */
export class PackRefusedError extends Error {
  readonly code = 'pack_refused';

  constructor(message: string) {
    super(toSafeLine(message));
  }
}

export interface OpenedPack {
  readonly manifest: Manifest;
  /** The fingerprint of the key that has signed the manifest. */
  readonly signer: string;
}

/** The contents of an archive that has passed all checks. */
interface CheckedArchive extends OpenedPack {
  readonly files: readonly TarEntry[];
}

/**
 * Checks a pack, and then writes its files to a directory.
 *
 * @param trustedFingerprint The fingerprint of the key that must have signed the pack, or null to accept any key.
 * @param outputDirectory An empty directory that receives the files.
 * @throws PackRefusedError if the pack is unreadable or fails a check.
 */
export function openPack(
  packPath: string,
  trustedFingerprint: string | null,
  outputDirectory: string,
): OpenedPack {
  try {
    const archive = gunzipSync(readFileSync(packPath), { maxOutputLength: MAX_PACK_BYTES });
    const { manifest, signer, files } = checkArchive(archive, trustedFingerprint);

    for (const [name, content] of files) {
      const destination = path.join(outputDirectory, name);
      mkdirSync(path.dirname(destination), { recursive: true });
      writeFileSync(destination, content, { flag: 'wx', mode: 0o600 });
    }
    return { manifest, signer };
  } catch (error) {
    if (error instanceof PackRefusedError) throw error;
    // A malformed archive can make a library throw any error. The pack is then refused, and the lab does not crash.
    throw new PackRefusedError(`unreadable archive: ${getErrorMessage(error)}. ${ALTERED_PACK_ADVICE}`);
  }
}

/** Checks the signer, the signature, the hash of each file and the exact bytes of an uncompressed tar archive. */
function checkArchive(archive: Buffer, trustedFingerprint: string | null): CheckedArchive {
  const entries = readTarEntries(archive);
  const getContent = (name: string): Buffer => {
    const content = entries.get(name);
    if (content === undefined)
      throw new PackRefusedError(`${name} is missing from the pack. ${ALTERED_PACK_ADVICE}`);
    return content;
  };

  const manifestBytes = getContent(MANIFEST_FILES.manifest);
  const signature = getContent(MANIFEST_FILES.signature);
  const publicKey = createPublicKey(getContent(MANIFEST_FILES.publicKey));
  const fingerprint = computeKeyFingerprint(publicKey);
  if (trustedFingerprint !== null && fingerprint !== trustedFingerprint)
    throw new PackRefusedError(
      `the pack is signed by ${fingerprint}, not by the trusted key ${trustedFingerprint}. Check the value of ` +
        '--trust; if it is correct, do not rely on this pack',
    );

  // Ed25519 has a built-in hash algorithm, so Node.js requires null as the algorithm.
  const isSignatureValid =
    publicKey.asymmetricKeyType === 'ed25519' && verify(null, manifestBytes, publicKey, signature);
  if (!isSignatureValid)
    throw new PackRefusedError(`the signature of the pack's manifest is invalid. ${ALTERED_PACK_ADVICE}`);

  const manifest = parseManifest(manifestBytes);
  const files = manifest.files.map((file): TarEntry => {
    const content = getContent(file.path);
    if (hash('sha256', content) !== file.sha256)
      throw new PackRefusedError(
        `${file.path} does not match its hash in the manifest. ${ALTERED_PACK_ADVICE}`,
      );
    return [file.path, content];
  });

  const expectedArchive = createPackTarball(manifestBytes, signature, publicKey, files);
  if (!expectedArchive.equals(archive))
    throw new PackRefusedError(
      `the archive has entries or headers that the lab does not write. ${ALTERED_PACK_ADVICE}`,
    );

  return { manifest, signer: fingerprint, files };
}

function parseManifest(manifestBytes: Buffer): Manifest {
  const result = Manifest.safeParse(JSON.parse(String(manifestBytes)));
  if (result.success) return result.data;

  const [firstIssue] = result.error.issues;
  throw new PackRefusedError(
    `${MANIFEST_FILES.manifest}: ${firstIssue?.path.join('.')} ${firstIssue?.message}`,
  );
}

/**
 * Returns the contents of a tar archive by file name. If a name occurs twice, the first entry is kept. Reading stops at
 * the end of the archive, or after the maximum number of entries that a pack may have.
 */
function readTarEntries(archive: Buffer): ReadonlyMap<string, Buffer> {
  const entries = new Map<string, Buffer>();
  const maxEntries = MAX_PACKED_FILES + Object.keys(MANIFEST_FILES).length;

  let offset = 0;
  for (let entryCount = 0; entryCount < maxEntries; entryCount += 1) {
    const hasRoomForHeader = offset + TAR_BLOCK_BYTES <= archive.length;
    if (!hasRoomForHeader) break;

    const { path: name = '', size = 0, cksumValid: isChecksumValid } = new Header(archive, offset);
    // A tar archive ends with blocks of zeros, which have no valid checksum.
    if (!isChecksumValid) break;

    // The header fills one block. The content follows it, and is padded to a whole number of blocks.
    const contentOffset = offset + TAR_BLOCK_BYTES;
    if (!entries.has(name)) entries.set(name, archive.subarray(contentOffset, contentOffset + size));
    offset = contentOffset + Math.ceil(size / TAR_BLOCK_BYTES) * TAR_BLOCK_BYTES;
  }
  return entries;
}
