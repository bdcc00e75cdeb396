/**
 * `npm run build -- [DIRECTORY] [--library]`: bundles one node into dist/. That directory runs anywhere with the pinned
 * Node.
 *
 *   aethel-node.mjs     the program, and beside it the chunks that it loads later
 *   *-worker.mjs        the programs of its threads
 *   create-node.mjs     with --library: the node for use in other programs
 *   node_modules/       what cannot be bundled: packages with native code, and the files of Swagger UI
 *   NOTICE              the licences of all of them (scripts/licences.ts)
 *
 * A bundle of some dozens of files starts three times as fast as a thousand small modules.
 */
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'esbuild';
import type { Metafile } from 'esbuild';
import { noticeOf } from './licences.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const USAGE = 'usage: npm run build -- [DIRECTORY] [--library]';
const EXIT_USAGE = 2;
/** The names that a build writes. esbuild ends the name of a chunk with a hash. */
const BUILT =
  /^(NOTICE|node_modules|(aethel-node|create-node|(verifying|writing)-worker|.+-[A-Z2-7]{8})\.mjs(\.map)?)$/;
const { dist: DIST, isLibrary } = readArguments();
const NATIVE = ['fs-native-extensions', 'lmdb', 'sodium-native'];
/** The files of Swagger UI that `/docs` serves, and their licences. The rest of the package takes 10 MB. */
const SWAGGER_UI = /^(|package\.json|LICENSE|NOTICE|swagger-ui\.css|swagger-ui-bundle\.js(\.LICENSE\.txt)?)$/;
/** The folder of this platform's prebuilt binaries, as prebuildify names it. */
const PREBUILT = `${process.platform}-${process.arch}`;

rmSync(DIST, { recursive: true, force: true });
const bundled = [
  await bundle('aethel-node', 'node/main.ts'),
  // A thread starts from a file of its own, beside the program.
  await bundle('verifying-worker', 'node/signing/verifying-worker.ts'),
  ...(isLibrary ? [await bundle('create-node', 'node/create-node.ts')] : []),
];
// The image links to it as `aethel`.
chmodSync(path.join(DIST, 'aethel-node.mjs'), 0o755);
const copied = new Set<string>();
for (const name of NATIVE) copyPackage(name, ROOT);
copySwaggerUi();
writeFileSync(path.join(DIST, 'NOTICE'), noticeOf([...copied, ...bundled.flatMap(packagesIn)]));
const files = readdirSync(DIST).filter((name) => name.endsWith('.mjs'));
for (const name of files) toAscii(path.join(DIST, name));
const bytes = files.reduce((sum, name) => sum + statSync(path.join(DIST, name)).size, 0);
console.log(
  `${path.join(DIST, 'aethel-node.mjs')}: ${Math.round(bytes / 1024)} KiB in ${files.length} files, ` +
    `and ${copied.size} packages beside them`,
);

async function bundle(name: string, source: string): Promise<Metafile> {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    metafile: true,
    entryPoints: [{ in: path.join(ROOT, source), out: name }],
    outdir: DIST,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    // Dynamically imported modules get their own chunks, so they do not delay the first answer.
    splitting: true,
    platform: 'node',
    format: 'esm',
    target: 'node24',
    external: NATIVE,
    // Names and lines stay, so that a stack trace can be read.
    minifyWhitespace: true,
    lineLimit: 160,
    sourcemap: 'linked',
    sourcesContent: false,
    // The licences are in NOTICE.
    legalComments: 'none',
    logLevel: 'warning',
    // CommonJS packages inside the bundle call require(), which an ES module does not have.
    banner: {
      js: [
        "import { createRequire as __createRequire } from 'node:module';",
        'const require = __createRequire(import.meta.url);',
      ].join('\n'),
    },
  });
  return metafile;
}

/**
 * V8 stores a source with two bytes per character if any character is outside Latin-1. esbuild leaves such characters
 * in regular expressions.
 */
function toAscii(file: string): void {
  const source = readFileSync(file, 'utf8');
  const escaped = source.replaceAll(
    /[^\0-\x7f]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  if (escaped !== source) writeFileSync(file, escaped);
}

/** The directories of the installed packages whose code is in a bundle. */
function packagesIn({ inputs }: Metafile): readonly string[] {
  const directories = Object.keys(inputs).map((file) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(file)?.[0]);
  return [...new Set(directories)].filter((name) => name !== undefined).map((name) => path.join(ROOT, name));
}

/** Copies an installed package and all its dependencies, nested as npm installed them. */
function copyPackage(name: string, importer: string): void {
  const source = locate(name, importer);
  // An optional dependency for another platform is not installed.
  if (source === null || copied.has(source)) return;
  copied.add(source);
  const target = path.join(DIST, path.relative(ROOT, source));
  mkdirSync(path.dirname(target), { recursive: true });
  cpSync(source, target, { recursive: true, filter: (file) => isWanted(path.relative(source, file)) });
  const manifest = JSON.parse(readFileSync(path.join(source, 'package.json'), 'utf8')) as {
    readonly dependencies?: Readonly<Record<string, string>>;
    readonly optionalDependencies?: Readonly<Record<string, string>>;
  };
  for (const needed of Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies })) {
    copyPackage(needed, source);
  }
}

function copySwaggerUi(): void {
  const source = path.join(ROOT, 'node_modules/swagger-ui-dist');
  copied.add(source);
  cpSync(source, path.join(DIST, 'node_modules/swagger-ui-dist'), {
    recursive: true,
    filter: (file) => SWAGGER_UI.test(path.relative(source, file)),
  });
}

/** Finds a package as Node does: in the nearest node_modules upwards. */
function locate(name: string, importer: string): string | null {
  for (let directory = importer; ; directory = path.dirname(directory)) {
    const candidate = path.join(directory, 'node_modules', name);
    if (existsSync(candidate)) return candidate;
    if (directory === ROOT || directory === path.dirname(directory)) return null;
  }
}

/** Leaves out nested packages, which are copied on their own, other platforms' binaries, and C sources. */
function isWanted(file: string): boolean {
  const [top, second] = file.split(path.sep);
  // Some packages ship their authors' editor settings.
  if (top?.startsWith('.') === true) return false;
  if (top === 'node_modules' || top === 'deps' || top === 'dependencies' || top === 'src') return false;
  if (top === 'prebuilds' && second !== undefined) return second === PREBUILT;
  return !file.endsWith('.map') && !file.endsWith('.md') && !file.endsWith('.c');
}

/** Exits on `--help` and on bad arguments. A build empties its directory, so that may hold only an earlier build. */
function readArguments(): { readonly dist: string; readonly isLibrary: boolean } {
  const { values, positionals } = parseArgs({ strict: false });
  const { help, library, ...unknown } = values;
  if (help === true) {
    console.log(USAGE);
    process.exit(0);
  }
  if (positionals.length > 1 || Object.keys(unknown).length > 0 || typeof library === 'string') refuse(USAGE);
  // The project's own dist/ holds only generated files, such as the demo's page.
  const own = path.join(ROOT, 'dist');
  const dist = path.resolve(positionals[0] ?? own);
  if (dist === own || !existsSync(dist)) return { dist, isLibrary: library === true };
  const found = readdirSync(dist);
  const foreign = found.includes('aethel-node.mjs') ? found.find((name) => !BUILT.test(name)) : found[0];
  if (foreign !== undefined)
    refuse(`${dist} holds ${foreign}, which a build would delete. Name another directory.`);
  return { dist: realpathSync(dist), isLibrary: library === true };
}

function refuse(message: string): never {
  console.error(message);
  process.exit(EXIT_USAGE);
}
