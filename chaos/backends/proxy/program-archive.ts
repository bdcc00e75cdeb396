/**
 * Packs the proxy program (./proxy-program.ts), together with the npm packages of its parsers, so that it can be
 * unpacked and run in a container that has only Node.js.
 */
import { execFile } from 'node:child_process';
import { existsSync, globSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gzipSync } from 'node:zlib';
import { createTarArchive } from '../tar-archive.ts';
import type { TarEntry } from '../tar-archive.ts';

export const PROXY_MAIN_FILE = 'proxy-program.mjs';

/** The program's own files, relative to this file. The build of the package copies them (see scripts/build-lab.ts). */
const SOURCE_PATTERNS = [
  'proxy-program.ts',
  'proxy.ts',
  'pipe.ts',
  'message-splitter.ts',
  'words.ts',
  'protocols/*.ts',
  'tls/*.ts',
];
/** The packages that those files import. */
const PARSER_PACKAGES = ['@ioredis/commands', 'bson', 'hpack.js', 'http-parser-js', 'pg-protocol'];
const UNNEEDED_FILE_PATTERN = /\.(test|d)\.[jt]s$|^(node_modules|test|bin|tools)\//;

/** Prints the files that its arguments name, without their types. In the lab's process, that would cause a warning. */
const STRIPPING_SCRIPT = `console.log(JSON.stringify(process.argv.slice(1).map(
  (file) => require('node:module').stripTypeScriptTypes(fs.readFileSync(file, 'utf8')))))`;
const MAX_SOURCE_BYTES = 16_000_000;

let cachedArchive: Promise<Buffer> | undefined;

/** Returns the program as a tar file that is compressed with gzip. */
export function getProxyProgramArchive(): Promise<Buffer> {
  cachedArchive ??= createArchive();
  return cachedArchive;
}

async function createArchive(): Promise<Buffer> {
  const directory = fileURLToPath(new URL('.', import.meta.url));
  const entries = [...(await readSources(directory)), ...readPackages(PARSER_PACKAGES, directory, '.', [])];
  return gzipSync(createTarArchive(entries));
}

/** Converts the program's own files to JavaScript. Each proxy would otherwise spend most of its start on that. */
async function readSources(directory: string): Promise<readonly TarEntry[]> {
  const files = listFiles(directory, SOURCE_PATTERNS);
  const { stdout } = await promisify(execFile)(process.execPath, ['--eval', STRIPPING_SCRIPT, ...files], {
    cwd: directory,
    // The user's options may preload modules that print something, or that exist only in the user's directory.
    env: { ...process.env, NODE_OPTIONS: '' },
    maxBuffer: MAX_SOURCE_BYTES,
  });
  const sources = JSON.parse(stdout) as readonly string[];
  return files.map((file, index) => [
    `./${file.replace(/\.ts$/, '.mjs')}`,
    Buffer.from(sources[index]?.replaceAll(/(?<= from '\.[^']*)\.ts'/g, ".mjs'") ?? ''),
  ]);
}

/**
 * Reads packages and their dependencies. Each package gets its own copy of its dependencies, so the
 * result does not depend on how the user's package manager has arranged them.
 *
 * @param importer The directory of the code that imports the packages.
 * @param destination The directory of that code in the archive.
 * @param ancestors The packages through which that code was reached, which need no further copy.
 */
function readPackages(
  names: readonly string[],
  importer: string,
  destination: string,
  ancestors: readonly string[],
): readonly TarEntry[] {
  return names.flatMap((name) => {
    if (ancestors.includes(name)) return [];

    const directory = findPackageDirectory(name, importer);
    const packageDestination = `${destination}/node_modules/${name}`;
    const manifestText = readFileSync(path.join(directory, 'package.json'), 'utf8');
    const { dependencies = {} } = JSON.parse(manifestText) as { readonly dependencies?: object };
    return [
      ...listFiles(directory, ['**/*.{js,mjs,json}']).map((file): TarEntry => [
        `${packageDestination}/${file}`,
        readFileSync(path.join(directory, file)),
      ]),
      ...readPackages(Object.keys(dependencies), directory, packageDestination, [...ancestors, name]),
    ];
  });
}

/** Searches as Node.js does. `require.resolve` would not do, because a package need not export its package.json. */
function findPackageDirectory(name: string, importer: string): string {
  // The slash makes Node.js search even if a built-in module has the same name, as `string_decoder` has.
  const searchPaths = createRequire(path.join(importer, 'index.js')).resolve.paths(`${name}/`) ?? [];
  const directory = searchPaths.map((searchPath) => path.join(searchPath, name)).find(existsSync);
  if (directory === undefined)
    throw new Error(`the package ${name} is missing. Install the lab's packages again`);
  return realpathSync(directory);
}

function listFiles(directory: string, patterns: readonly string[]): readonly string[] {
  return globSync([...patterns], { cwd: directory })
    .map((file) => file.replaceAll(path.sep, '/'))
    .filter((file) => !UNNEEDED_FILE_PATTERN.test(file));
}
