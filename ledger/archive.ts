/**
 * Reads and writes the ledger's archive files. Each site of the ledger records its payments in a hash chain of entries.
 * Old entries are removed from the key-value nodes, and remain only in these files.
 *
 * Checkpoints divide a chain into *segments*, and a file holds the entries of one segment. The file's name is
 * `<site>-<first sequence number>-<hash of its last entry>.jsonl.gz`. Release 2.0 wrote names without the hash.
 *
 * After a lost site has been recovered, its chain may have an abandoned branch. The hash in the name keeps the files of
 * the two branches apart. All processes of a site write identical files, so they may share a directory, and their
 * directories may be merged.
 */
import { randomUUID } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir, open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzip, gunzipSync, gzip } from 'node:zlib';
import type { RetainedEntry } from './core/book.ts';
import type { Entry } from './core/schema.ts';
import { tryParseJson, type LedgerSigner } from './signer.ts';

/** The limit for the decompressed size of a file from an untrusted source. The largest segment has about 25 MB. */
const MAX_DECOMPRESSED_BYTES = 64 * 2 ** 20;
/** Captures the site and the first sequence number in a file's name. */
const FILE_NAME_PATTERN = /^([a-z0-9]+)-(\d+).*\.jsonl\.gz$/;

const gzipAsync = promisify(gzip);
const gunzipAsync = promisify(gunzip);

export interface ArchiveFile {
  readonly name: string;
  /** The entries as JSON lines, compressed with gzip. */
  readonly content: Buffer;
}

export function getArchiveFileName(site: string, segment: readonly RetainedEntry[]): string {
  const firstSequence = String(segment[0]?.sequence).padStart(12, '0');
  const shortLastHash = segment.at(-1)?.hash.slice(0, 16);
  return `${site}-${firstSequence}-${shortLastHash}.jsonl.gz`;
}

export async function createArchiveFile(
  site: string,
  segment: readonly RetainedEntry[],
): Promise<ArchiveFile> {
  const content = await gzipAsync(segment.map(formatEntryLine).join(''));
  return { name: getArchiveFileName(site, segment), content };
}

/** Returns whether the file holds an unbroken chain of validly signed entries that matches the file's name. */
export async function isGenuineArchiveFile(
  signer: LedgerSigner,
  site: string,
  file: ArchiveFile,
): Promise<boolean> {
  // A file that cannot be decompressed is treated as one empty line, which fails the verification below.
  const content = await gunzipAsync(file.content, { maxOutputLength: MAX_DECOMPRESSED_BYTES }).catch(
    () => '',
  );
  const lines = content.toString().trimEnd().split('\n');

  const entries: Entry[] = [];
  for (const line of lines) {
    const entry = signer.verifyEntry(tryParseJson(line), site);
    if (entry === null) return false;

    const previousEntry = entries.at(-1);
    if (previousEntry !== undefined && entry.previous !== previousEntry.hash) return false;
    entries.push(entry);
  }
  return getArchiveFileName(site, entries) === file.name;
}

/**
 * Resolves when the directory has a durable file with exactly these entries. An incomplete or damaged file of that name
 * is replaced, and a failed write leaves no file behind.
 *
 * @throws The error of the file system.
 */
export async function writeArchiveFile(directory: string, file: ArchiveFile): Promise<void> {
  const path = join(directory, file.name);
  const isAlreadyStored = await hasSameEntries(path, file.content);

  if (!isAlreadyStored) {
    await mkdir(directory, { recursive: true });
    const temporaryPath = `${path}.${randomUUID()}.part`;
    try {
      await writeFile(temporaryPath, file.content, { flush: true });
      await rename(temporaryPath, path);
    } finally {
      await rm(temporaryPath, { force: true });
    }
  }

  // The directory is flushed even if the file existed. Another process may have created the file, and may not have
  // flushed the directory yet.
  await flushDirectory(directory);
}

/** Returns an entry in its signed form (`sealed`) as one line of JSON, which is the format of archives and exports. */
export function formatEntryLine(entry: RetainedEntry): string {
  return `${JSON.stringify(entry.sealed)}\n`;
}

/** @throws If the directory cannot be read. */
export function hasArchiveFiles(directory: string, site: string): boolean {
  return readdirSync(directory).some((fileName) => FILE_NAME_PATTERN.exec(fileName)?.[1] === site);
}

/**
 * Yields the lines of a site's archive files, oldest first.
 *
 * @param minFirstSequence Files that begin before the entry with this sequence number are skipped.
 * @throws If a file is damaged.
 */
export function* readArchivedLines(
  directories: readonly string[],
  site: string,
  minFirstSequence = 0,
): Generator<string> {
  const isWanted = (fileName: string): boolean => {
    const match = FILE_NAME_PATTERN.exec(fileName);
    if (match === null) return false;

    const [, fileSite, firstSequence] = match;
    return fileSite === site && Number(firstSequence) >= minFirstSequence;
  };
  const files = directories.flatMap((directory) => {
    const names = readdirSync(directory).filter(isWanted);
    return names.map((name) => ({ name, path: join(directory, name) }));
  });

  // The sequence numbers in the names are padded with zeros, so the order of the names is the order of age.
  const oldestFirst = files.toSorted((a, b) => a.name.localeCompare(b.name));
  for (const { path } of oldestFirst) {
    try {
      const text = gunzipSync(readFileSync(path)).toString();
      yield* text.split('\n');
    } catch (cause) {
      throw new Error(`${path} cannot be read: ${String(cause)}`, { cause });
    }
  }
}

/**
 * Returns whether the file exists and has the same entries as the compressed content. Two versions of zlib may compress
 * the same text differently, so this function compares the decompressed texts.
 */
async function hasSameEntries(path: string, compressedContent: Buffer): Promise<boolean> {
  try {
    const storedText = await gunzipAsync(await readFile(path));
    const expectedText = await gunzipAsync(compressedContent);
    return storedText.equals(expectedText);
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
