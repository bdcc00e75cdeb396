/**
 * Defines manifest.json, the table of contents of an evidence pack (a signed archive of test results). The manifest
 * lists the pack's files with their SHA-256 hashes, and names the run or the gate (a set of runs) that they belong to.
 *
 * Only the manifest is signed. Its signature is in manifest.sig and the public key is in signer.pem, so the standard
 * tools `cosign verify-blob` and `sha256sum` are enough to check a pack.
 */
import { z } from 'zod';
import { Verdict } from '../core/verdict.ts';

/** The names of the three files that every pack contains in addition to the results. */
export const MANIFEST_FILES = {
  manifest: 'manifest.json',
  signature: 'manifest.sig',
  publicKey: 'signer.pem',
} as const;

export const MANIFEST_FORMAT = { format: 'aethel-evidence-pack', version: 2 } as const;
export const MAX_PACKED_FILES = 2_000;
/**
 * The maximum uncompressed size of a pack. The commands `pack` and `verify` each keep two copies of the archive in
 * memory.
 */
export const MAX_PACK_BYTES = 2 ** 31;

/**
 * Matches a file name that is preceded by at most one directory, because each run of a gate has its own directory. The
 * pattern excludes absolute paths, deeper directories, and all characters that are special to a file system.
 */
const SAFE_PATH_PATTERN = /^(?:[A-Za-z0-9][A-Za-z0-9_-]{0,99}\/)?[A-Za-z0-9][A-Za-z0-9._-]{0,99}$/;

/** Returns whether a result file with this relative path may be stored in a pack. */
export function isPackable(relativePath: string): boolean {
  const isReservedName = Object.values<string>(MANIFEST_FILES).includes(relativePath);
  return SAFE_PATH_PATTERN.test(relativePath) && !relativePath.includes('..') && !isReservedName;
}

const PackedFile = z.strictObject({
  path: z.string().refine(isPackable, 'is not a valid path in a pack'),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
});

export const Manifest = z.strictObject({
  format: z.literal(MANIFEST_FORMAT.format),
  version: z.literal(
    MANIFEST_FORMAT.version,
    'is not 2, the only pack format that this version of the lab reads; verify the pack with the version that ' +
      'created it',
  ),
  /** The ID of the packed run or gate. */
  run: z.string().max(120),
  verdict: Verdict,
  /** When the pack was created, in ISO 8601 format. */
  packedAt: z.string().max(40),
  /** The git commit that was tested, or null if the tests did not run in a git checkout. */
  commit: z.string().max(64).nullable(),
  /** Whether the checkout had uncommitted changes. */
  dirty: z.boolean(),
  files: z
    .array(PackedFile)
    .min(1)
    .max(MAX_PACKED_FILES)
    .readonly()
    .refine(hasUniquePaths, 'names a file twice'),
});
export type Manifest = z.infer<typeof Manifest>;

/** Returns the content of manifest.json, which is the exact sequence of bytes that is signed. */
export function serializeManifest(manifest: Omit<Manifest, 'format' | 'version'>): Buffer {
  const json = JSON.stringify({ ...MANIFEST_FORMAT, ...manifest }, null, 2);
  return Buffer.from(`${json}\n`);
}

/** Returns whether all paths differ. The comparison ignores case, as some file systems do. */
function hasUniquePaths(files: readonly z.infer<typeof PackedFile>[]): boolean {
  const distinctPaths = new Set(files.map((file) => file.path.toLowerCase()));
  return distinctPaths.size === files.length;
}
