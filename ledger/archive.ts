/**
 * The entries that have left the lattice: one file for each segment, `<site>-<first sequence>.jsonl.gz`. All processes
 * of a site write the same files, so they may share a directory, and their directories may be merged.
 */
import { randomUUID } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdir, open, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzipSync, gzip } from 'node:zlib';
import type { Kept } from './core/book.ts';

/** Resolves when the segment is on disk. */
export async function archive(directory: string, site: string, entries: readonly Kept[]): Promise<void> {
  const file = join(directory, `${site}-${String(entries[0]?.sequence).padStart(12, '0')}.jsonl.gz`);
  if (existsSync(file)) return;
  await mkdir(directory, { recursive: true });
  const part = `${file}.${randomUUID()}.part`;
  await writeFile(part, await promisify(gzip)(entries.map(lineOf).join('')), { flush: true });
  await rename(part, file);
  // Windows cannot flush a directory, and does not need to.
  if (process.platform === 'win32') return;
  const handle = await open(directory);
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export function lineOf({ sealed }: Kept): string {
  return `${JSON.stringify(sealed)}\n`;
}

/** The lines of a site's files, oldest first. @throws if a file is damaged */
export function* archivedLines(directories: readonly string[], site: string): Generator<string> {
  const isOwn = (name: string): boolean => name.startsWith(`${site}-`) && name.endsWith('.jsonl.gz');
  const files = directories.flatMap((one) =>
    readdirSync(one)
      .filter(isOwn)
      .map((name) => ({ name, path: join(one, name) })),
  );
  for (const { path } of files.toSorted((a, b) => a.name.localeCompare(b.name))) {
    try {
      yield* gunzipSync(readFileSync(path)).toString().split('\n');
    } catch (cause) {
      throw new Error(`${path} cannot be read: ${String(cause)}`, { cause });
    }
  }
}
