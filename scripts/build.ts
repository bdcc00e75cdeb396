/**
 * Implements `npm run build -- [DIRECTORY] [--library]`, which bundles the node program into DIRECTORY (default:
 * dist/). That directory is self-contained, and needs only the version of Node.js that the project pins. It contains:
 *
 *   aethel-node.mjs     the program, next to the chunks that it loads later
 *   *-worker.mjs        the code that runs in worker threads
 *   create-node.mjs     the node as a library for other programs (only with --library)
 *   node_modules/       what cannot be bundled: packages with native code, and the files of Swagger UI
 *   NOTICE              the licences of all included packages (see scripts/licences.ts)
 *
 * A bundle of a few dozen files starts three times as fast as a thousand small modules.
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
import { createLicenceNotice } from './licences.ts';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const USAGE = 'usage: npm run build -- [DIRECTORY] [--library]';
const EXIT_USAGE = 2;
/** Matches the names of the files that a build writes. The name of a chunk ends with a hash that esbuild adds. */
const BUILD_OUTPUT_PATTERN =
  /^(NOTICE|node_modules|(aethel-node|create-node|verifying-worker|.+-[A-Z2-7]{8})\.mjs(\.map)?)$/;
/** The packages with native code, which are copied because they cannot be bundled. */
const NATIVE_PACKAGES = ['fs-native-extensions', 'lmdb', 'sodium-native'];
/**
 * Matches the files of Swagger UI that the node serves at `/docs`, and their licences. The rest of the package would
 * take 10 MB. The empty alternative matches the package's directory itself.
 */
const SWAGGER_UI_FILE_PATTERN =
  /^(|package\.json|LICENSE|NOTICE|swagger-ui\.css|swagger-ui-bundle\.js(\.LICENSE\.txt)?)$/;
/** The name that the tool prebuildify gives to the folder with this platform's prebuilt binaries. */
const PREBUILD_FOLDER = `${process.platform}-${process.arch}`;

const { outputDirectory, isLibrary } = readArguments();
rmSync(outputDirectory, { recursive: true, force: true });

const metafiles = [
  await buildBundle('aethel-node', 'node/main.ts'),
  // A worker thread starts from a separate file next to the program.
  await buildBundle('verifying-worker', 'node/signing/verifying-worker.ts'),
];
if (isLibrary) metafiles.push(await buildBundle('create-node', 'node/create-node.ts'));
// The program must be executable, because the command `aethel` in the Docker image is a link to it.
chmodSync(path.join(outputDirectory, 'aethel-node.mjs'), 0o755);

/** The source directories of the packages that have been copied so far. */
const copiedPackages = new Set<string>();
for (const name of NATIVE_PACKAGES) copyPackage(name, ROOT);
copySwaggerUi();

const includedPackages = [...copiedPackages, ...metafiles.flatMap(listBundledPackages)];
writeFileSync(path.join(outputDirectory, 'NOTICE'), createLicenceNotice(includedPackages));

const bundleFiles = readdirSync(outputDirectory).filter((name) => name.endsWith('.mjs'));
for (const name of bundleFiles) escapeNonAsciiCharacters(path.join(outputDirectory, name));

const totalBytes = bundleFiles.reduce(
  (sum, name) => sum + statSync(path.join(outputDirectory, name)).size,
  0,
);
const programFile = path.join(outputDirectory, 'aethel-node.mjs');
console.log(
  `${programFile}: ${Math.round(totalBytes / 1024)} KiB in ${bundleFiles.length} files, ` +
    `and ${copiedPackages.size} packages beside them`,
);

/** Bundles one entry point, and returns esbuild's description of the bundle's inputs and outputs. */
async function buildBundle(outputName: string, entryPoint: string): Promise<Metafile> {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    metafile: true,
    entryPoints: [{ in: path.join(ROOT, entryPoint), out: outputName }],
    outdir: outputDirectory,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    // Dynamically imported modules get their own chunks, so that they do not delay the node's first response.
    splitting: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    external: NATIVE_PACKAGES,
    // Only whitespace is minified, and lines stay short, so that stack traces remain readable.
    minifyWhitespace: true,
    lineLimit: 160,
    sourcemap: 'linked',
    sourcesContent: false,
    // Licence comments can be dropped, because the file NOTICE contains the licences.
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
 * Rewrites a file so that every non-ASCII character is an escape sequence. This saves memory, because V8 stores a
 * source file with two bytes per character if any character is outside Latin-1. esbuild escapes such characters too,
 * but not in regular expressions.
 */
function escapeNonAsciiCharacters(file: string): void {
  const source = readFileSync(file, 'utf8');
  const escaped = source.replaceAll(
    /[^\0-\x7f]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
  if (escaped !== source) writeFileSync(file, escaped);
}

/** Lists the directories of the installed packages whose code is in a bundle. */
function listBundledPackages(metafile: Metafile): readonly string[] {
  const packageDirectories = new Set<string>();
  for (const inputFile of Object.keys(metafile.inputs)) {
    // The match ends after the package name, with its optional scope, that follows the last node_modules/.
    const packageDirectory = /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(inputFile)?.[0];
    if (packageDirectory !== undefined) packageDirectories.add(packageDirectory);
  }
  return [...packageDirectories].map((directory) => path.join(ROOT, directory));
}

/** Copies an installed package and all its dependencies, in the same directory structure in which npm put them. */
function copyPackage(name: string, importerDirectory: string): void {
  const source = findPackageDirectory(name, importerDirectory);
  // The package is missing if it is an optional dependency for another platform.
  if (source === null || copiedPackages.has(source)) return;
  copiedPackages.add(source);

  const target = path.join(outputDirectory, path.relative(ROOT, source));
  mkdirSync(path.dirname(target), { recursive: true });
  cpSync(source, target, { recursive: true, filter: (file) => shouldCopyFile(path.relative(source, file)) });

  const manifest = JSON.parse(readFileSync(path.join(source, 'package.json'), 'utf8')) as {
    readonly dependencies?: Readonly<Record<string, string>>;
    readonly optionalDependencies?: Readonly<Record<string, string>>;
  };
  const dependencyNames = Object.keys({ ...manifest.dependencies, ...manifest.optionalDependencies });
  for (const dependencyName of dependencyNames) copyPackage(dependencyName, source);
}

function copySwaggerUi(): void {
  const source = path.join(ROOT, 'node_modules/swagger-ui-dist');
  copiedPackages.add(source);
  cpSync(source, path.join(outputDirectory, 'node_modules/swagger-ui-dist'), {
    recursive: true,
    filter: (file) => SWAGGER_UI_FILE_PATTERN.test(path.relative(source, file)),
  });
}

/**
 * Finds a package as Node.js does, by searching the node_modules of the importer's directory and of its parents.
 *
 * @returns the package's directory, or null if the package is not installed in this project
 */
function findPackageDirectory(name: string, importerDirectory: string): string | null {
  for (let directory = importerDirectory; ; directory = path.dirname(directory)) {
    const candidate = path.join(directory, 'node_modules', name);
    if (existsSync(candidate)) return candidate;

    const isFileSystemRoot = directory === path.dirname(directory);
    if (directory === ROOT || isFileSystemRoot) return null;
  }
}

/**
 * Returns whether a file of a package belongs in the build. Source code, source maps, documents and the binaries of
 * other platforms are left out. So are nested packages, which `copyPackage` copies separately.
 *
 * @param file a path relative to the package's directory
 */
function shouldCopyFile(file: string): boolean {
  const [topLevelName = '', secondLevelName] = file.split(path.sep);
  // Some packages include their authors' editor settings in hidden files.
  if (topLevelName.startsWith('.')) return false;
  if (['node_modules', 'deps', 'dependencies', 'src'].includes(topLevelName)) return false;
  if (topLevelName === 'prebuilds' && secondLevelName !== undefined)
    return secondLevelName === PREBUILD_FOLDER;
  return !file.endsWith('.map') && !file.endsWith('.md') && !file.endsWith('.c');
}

/** Reads the command line. Ends the process on `--help`, on invalid arguments and on an unsafe output directory. */
function readArguments(): { readonly outputDirectory: string; readonly isLibrary: boolean } {
  const { values, positionals } = parseArgs({ strict: false });
  const { help, library, ...unknownOptions } = values;
  if (help === true) {
    console.log(USAGE);
    process.exit(0);
  }

  const hasUnknownOptions = Object.keys(unknownOptions).length > 0;
  const hasValueForFlag = typeof library === 'string';
  if (positionals.length > 1 || hasUnknownOptions || hasValueForFlag) exitWithUsageError(USAGE);

  return { outputDirectory: resolveOutputDirectory(positionals[0]), isLibrary: library === true };
}

/**
 * Returns the absolute path of the output directory. A build deletes the directory's contents, so this function ends
 * the process if the directory contains anything other than an earlier build.
 */
function resolveOutputDirectory(requestedDirectory: string | undefined): string {
  // The project's own dist/ needs no check, because it contains only generated files, such as the demo's web page.
  const defaultDirectory = path.join(ROOT, 'dist');
  const directory = path.resolve(requestedDirectory ?? defaultDirectory);
  if (directory === defaultDirectory || !existsSync(directory)) return directory;

  const existingNames = readdirSync(directory);
  const hasEarlierBuild = existingNames.includes('aethel-node.mjs');
  // A file counts as build output only if the directory also contains the program of an earlier build.
  const unrelatedName = hasEarlierBuild
    ? existingNames.find((name) => !BUILD_OUTPUT_PATTERN.test(name))
    : existingNames[0];
  if (unrelatedName !== undefined)
    exitWithUsageError(
      `${directory} holds ${unrelatedName}, which a build would delete. Name another directory.`,
    );
  return realpathSync(directory);
}

function exitWithUsageError(message: string): never {
  console.error(message);
  process.exit(EXIT_USAGE);
}
