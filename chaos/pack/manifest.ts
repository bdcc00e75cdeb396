/**
 * manifest.json of an evidence pack: its files with their SHA-256, and the run they belong to. It is the one thing
 * that is signed (manifest.sig, by the key in signer.pem), so `cosign verify-blob` and sha256sum can check a pack.
 */
import { z } from 'zod';
import { Verdict } from '../core/verdict.ts';

export const MANIFEST = { text: 'manifest.json', signature: 'manifest.sig', signer: 'signer.pem' } as const;

export const MANIFEST_FORM = { format: 'aethel-evidence-pack', version: 2 } as const;
export const FILES_MAX = 2_000;
/** Without compression. `pack` and `verify` hold the archive in memory twice. */
export const PACK_BYTES_MAX = 2 ** 31;

/**
 * A file of a run, or of one run of a gate. Names may not contain other directories, or anything that a file system
 * could interpret.
 */
const PATH = /^(?:[A-Za-z0-9][A-Za-z0-9_-]{0,99}\/)?[A-Za-z0-9][A-Za-z0-9._-]{0,99}$/;

export function isPackable(name: string): boolean {
  return PATH.test(name) && !name.includes('..') && !Object.values<string>(MANIFEST).includes(name);
}

const PackedFile = z.strictObject({
  path: z.string().refine(isPackable, 'is not a valid path in a pack'),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
});

export const Manifest = z.strictObject({
  format: z.literal(MANIFEST_FORM.format),
  version: z.literal(MANIFEST_FORM.version, 'is from another lab; this one reads version 2'),
  /** of the run, or of the gate */
  run: z.string().max(120),
  verdict: Verdict,
  /** ISO 8601 */
  packedAt: z.string().max(40),
  commit: z.string().max(64).nullable(),
  dirty: z.boolean(),
  files: z
    .array(PackedFile)
    .min(1)
    .max(FILES_MAX)
    .readonly()
    .refine(
      (files) => new Set(files.map((file) => file.path.toLowerCase())).size === files.length,
      'names a file twice',
    ),
});
export type Manifest = z.infer<typeof Manifest>;

export function renderManifest(manifest: Omit<Manifest, 'format' | 'version'>): Buffer {
  return Buffer.from(`${JSON.stringify({ ...MANIFEST_FORM, ...manifest }, null, 2)}\n`);
}
