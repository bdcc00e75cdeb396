/**
 * Builds demo/page with Vite, as files in memory. A build is cached under the hash of its sources, so only
 * the first start after a change has to wait, and no start shows an old page.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, readdirSync, renameSync, rmSync } from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { fileURLToPath } from 'node:url';

interface PageFile {
  readonly type: string;
  readonly body: Buffer;
}

/** by path: `/index.html`, `/assets/…` */
export type PageFiles = ReadonlyMap<string, PageFile>;

const HERE = fileURLToPath(new URL('.', import.meta.url));
const ROOT = path.join(HERE, '..');
const BUILDS = path.join(ROOT, 'dist/page');
/** The sources of the page. The lock file stands for its packages. */
const INGREDIENTS = ['demo', 'node/protocol/ids.ts', 'node/protocol/events.ts', 'package-lock.json'];
const SCRIPT_GZIP_BYTES_MAX = 150_000;

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** Throws if the build fails or its script is too large. */
export async function buildPage(): Promise<PageFiles> {
  const directory = path.join(BUILDS, hashOfIngredients());
  if (!existsSync(directory)) {
    const fresh = `${directory}.${process.pid}`;
    const { build } = await import('vite');
    await build({
      configFile: path.join(HERE, 'vite.config.ts'),
      logLevel: 'warn',
      build: { outDir: fresh, emptyOutDir: true },
    });
    try {
      renameSync(fresh, directory);
    } catch {
      // Another process has built the same sources in the meantime.
      rmSync(fresh, { recursive: true, force: true });
    }
  }
  const files = filesIn(directory);
  const scriptBytes = scriptGzipBytes(files);
  if (scriptBytes > SCRIPT_GZIP_BYTES_MAX)
    throw new RangeError(`the page's script weighs ${scriptBytes} bytes, at most ${SCRIPT_GZIP_BYTES_MAX}`);
  return files;
}

function scriptGzipBytes(files: PageFiles): number {
  let bytes = 0;
  for (const [name, { body }] of files) if (name.endsWith('.js')) bytes += gzipSync(body).length;
  return bytes;
}

function filesIn(directory: string): PageFiles {
  const files = new Map<string, PageFile>();
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const file = path.join(entry.parentPath, entry.name);
    const type = TYPES[path.extname(file)] ?? 'application/octet-stream';
    files.set(`/${path.relative(directory, file).replaceAll(path.sep, '/')}`, {
      type,
      body: readFileSync(file),
    });
  }
  return files;
}

function hashOfIngredients(): string {
  const hash = createHash('sha256');
  for (const name of INGREDIENTS) {
    const whole = path.join(ROOT, name);
    const files = name.includes('.')
      ? [whole]
      : readdirSync(whole, { recursive: true, withFileTypes: true })
          .filter((entry) => entry.isFile() && !entry.name.endsWith('.test.ts'))
          .filter((entry) => !['server', 'test'].includes(path.relative(HERE, entry.parentPath)))
          .map((entry) => path.join(entry.parentPath, entry.name))
          .toSorted();
    for (const file of files) hash.update(`${path.relative(ROOT, file)}\n`).update(readFileSync(file));
  }
  return hash.digest('hex').slice(0, 16);
}
