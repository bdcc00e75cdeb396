/**
 * Builds the demo's web page (demo/page) with Vite, and loads the resulting files into memory for the demo's server.
 *
 * Each build is cached on disk under a hash of its sources. Only the first start after a change therefore has to wait
 * for Vite, and no start serves an outdated page.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, readdirSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { fileURLToPath } from 'node:url';

interface PageFile {
  /** The value of the `Content-Type` header. */
  readonly type: string;
  readonly body: Buffer;
}

/** The files of the built page, keyed by their URL path, such as `/index.html` or `/assets/…`. */
export type PageFiles = ReadonlyMap<string, PageFile>;

const DEMO_DIRECTORY = fileURLToPath(new URL('.', import.meta.url));
const PROJECT_ROOT = path.join(DEMO_DIRECTORY, '..');
const CACHE_DIRECTORY = path.join(PROJECT_ROOT, 'dist/page');

/**
 * The files and directories that the page is built from. The lock file is included so that a package update causes a
 * new build.
 */
const SOURCE_PATHS = ['demo', 'node/protocol/ids.ts', 'node/protocol/events.ts', 'package-lock.json'];
/** The subdirectories of demo/ that do not affect the page. */
const IGNORED_DIRECTORIES = ['server', 'test'];
/** The number of hexadecimal digits of the source hash that name a cached build. */
const HASH_LENGTH = 16;
/** The largest allowed size of all the page's scripts together, after compression. */
const MAX_GZIPPED_SCRIPT_BYTES = 150_000;

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/**
 * Returns the files of the page, and builds them first if they are not cached.
 *
 * @throws if the build fails or the page's scripts are too large.
 */
export async function buildPage(): Promise<PageFiles> {
  const directory = path.join(CACHE_DIRECTORY, computeSourceHash());
  if (!existsSync(directory)) await runViteBuild(directory);

  const files = readPageFiles(directory);
  const scriptBytes = computeGzippedScriptBytes(files);
  if (scriptBytes > MAX_GZIPPED_SCRIPT_BYTES) {
    throw new RangeError(
      `the page's script is ${scriptBytes} bytes after gzip, but the limit is ` +
        `${MAX_GZIPPED_SCRIPT_BYTES}. Make the script smaller, or raise MAX_GZIPPED_SCRIPT_BYTES in ` +
        'demo/build.ts',
    );
  }
  return files;
}

/** Builds into a temporary directory and then renames it, so that other processes never see a partial build. */
async function runViteBuild(directory: string): Promise<void> {
  const temporaryDirectory = `${directory}.${process.pid}`;
  const { build } = await import('vite');
  await build({
    configFile: path.join(DEMO_DIRECTORY, 'vite.config.ts'),
    logLevel: 'warn',
    build: { outDir: temporaryDirectory, emptyOutDir: true },
  });

  try {
    renameSync(temporaryDirectory, directory);
  } catch {
    // Another process has built the same sources in the meantime, so this copy is not needed.
    rmSync(temporaryDirectory, { recursive: true, force: true });
  }
}

function computeGzippedScriptBytes(files: PageFiles): number {
  let totalBytes = 0;
  for (const [urlPath, file] of files) {
    if (urlPath.endsWith('.js')) totalBytes += gzipSync(file.body).length;
  }
  return totalBytes;
}

function readPageFiles(directory: string): PageFiles {
  const files = new Map<string, PageFile>();
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;

    const filePath = path.join(entry.parentPath, entry.name);
    const contentType = CONTENT_TYPES[path.extname(filePath)] ?? 'application/octet-stream';
    const relativePath = path.relative(directory, filePath).replaceAll(path.sep, '/');
    files.set(`/${relativePath}`, { type: contentType, body: readFileSync(filePath) });
  }
  return files;
}

/** Hashes the names and contents of all source files of the page. */
function computeSourceHash(): string {
  const hash = createHash('sha256');
  for (const sourcePath of SOURCE_PATHS) {
    const absolutePath = path.join(PROJECT_ROOT, sourcePath);
    const hasFileExtension = sourcePath.includes('.');
    const files = hasFileExtension ? [absolutePath] : listSourceFiles(absolutePath);

    for (const file of files) {
      hash.update(`${path.relative(PROJECT_ROOT, file)}\n`);
      hash.update(readFileSync(file));
    }
  }
  return hash.digest('hex').slice(0, HASH_LENGTH);
}

/** Lists the files below a directory in sorted order, without tests and without the server's code. */
function listSourceFiles(directory: string): string[] {
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  const sourceEntries = entries
    .filter((entry) => entry.isFile() && !entry.name.endsWith('.test.ts'))
    .filter((entry) => !IGNORED_DIRECTORIES.includes(path.relative(DEMO_DIRECTORY, entry.parentPath)));
  return sourceEntries.map((entry) => path.join(entry.parentPath, entry.name)).toSorted();
}
