/**
 * The files that hold the entries which have left the lattice. Each segment of a chain has one file, named
 * `<site>-<first sequence>-<hash of its last entry>.jsonl.gz`. Release 2.0 wrote names without the hash.
 *
 * The hash keeps a branch that a recovery has abandoned apart from the branch that continues. All processes of a site
 * write the same files, so they may share a directory, and their directories may be merged.
 */
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzip, gunzipSync, gzip } from 'node:zlib';
import type { Kept } from './core/book.ts';
import type { Entry } from './core/schema.ts';
import { jsonIn, type Keys } from './keys.ts';

/** The text of the largest segment has about 25 MB. */
const TEXT_BYTES_MAX = 64 * 2 ** 20;

export interface ArchiveFile {
  readonly name: string;
  /** The entries as JSON lines, compressed with gzip. */
  readonly content: Buffer;
}

export function getArchiveFileName(site: string, segment: readonly Kept[]): string {
  const firstSequence = String(segment[0]?.sequence).padStart(12, '0');
  return `${site}-${firstSequence}-${segment.at(-1)?.hash.slice(0, 16)}.jsonl.gz`;
}

export async function createArchiveFile(site: string, segment: readonly Kept[]): Promise<ArchiveFile> {
  const content = await promisify(gzip)(segment.map(lineOf).join(''));
  return { name: getArchiveFileName(site, segment), content };
}

/** Whether the file holds exactly the signed entries that its name promises. */
export async function isGenuineArchiveFile(keys: Keys, site: string, file: ArchiveFile): Promise<boolean> {
  const text = await promisify(gunzip)(file.content, { maxOutputLength: TEXT_BYTES_MAX }).catch(() => '');
  const entries: Entry[] = [];
  for (const line of text.toString().trimEnd().split('\n')) {
    const entry = keys.openEntry(jsonIn(line), site);
    if (entry === null || entry.previous !== (entries.at(-1)?.hash ?? entry.previous)) return false;
    entries.push(entry);
  }
  return getArchiveFileName(site, entries) === file.name;
}

/**
 * Resolves when the directory has a durable file with exactly these entries. A torn or damaged file of that name is
 * replaced, and a failed write leaves no file behind.
 *
 * @throws the error of the file system
 */
export async function writeArchiveFile(directory: string, file: ArchiveFile): Promise<void> {
  const path = join(directory, file.name);
  if (!(await hasSameEntries(path, file.content))) {
    await mkdir(directory, { recursive: true });
    const temporaryPath = `${path}.${randomUUID()}.part`;
    try {
      await writeFile(temporaryPath, file.content, { flush: true });
      await rename(temporaryPath, path);
    } finally {
      await rm(temporaryPath, { force: true });
    }
  }
  // Another process may have renamed the file without having flushed the directory yet.
  await flushDirectory(directory);
}

export function lineOf({ sealed }: Kept): string {
  return `${JSON.stringify(sealed)}\n`;
}

/**
 * Yields the lines of a site's files, oldest first.
 *
 * @param firstSequenceMin Files that begin before this entry are skipped.
 * @throws if a file is damaged
 */
export function* archivedLines(
  directories: readonly string[],
  site: string,
  firstSequenceMin = 0,
): Generator<string> {
  const isWanted = (name: string): boolean => {
    const [, owner, firstSequence] = /^([a-z0-9]+)-(\d+).*\.jsonl\.gz$/.exec(name) ?? [];
    return owner === site && Number(firstSequence) >= firstSequenceMin;
  };
  const files = directories.flatMap((one) =>
    readdirSync(one)
      .filter(isWanted)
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

/** Two versions of zlib may compress the same text differently, so this function compares the texts. */
async function hasSameEntries(path: string, content: Buffer): Promise<boolean> {
  try {
    const stored = await promisify(gunzip)(await readFile(path));
    return stored.equals(await promisify(gunzip)(content));
  } catch {
    return false;
  }
}

async function flushDirectory(directory: string): Promise<void> {
  // Windows cannot flush a directory, and does not need to.
  if (process.platform === 'win32') return;
  const handle = await open(directory);
  try {
    await handle.sync();
  } finally {
    await handle.close();
  }
}
