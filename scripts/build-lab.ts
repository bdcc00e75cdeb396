/**
 * Builds the npm package aethel-chaos for a release, so that other projects can use our chaos-testing tool, the "lab".
 * The package contains the lab's command line, an API for users' tests and an API for plug-ins.
 */
import { cpSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { BuildOptions, Plugin } from 'esbuild';
import manifest from '../chaos/package.json' with { type: 'json' };
import { createLicenceNotice } from './licences.ts';
import {
  compileTypeScript,
  copyPages,
  packNpmPackage,
  ROOT,
  runProgram,
  writeJson,
  type ReleaseJob,
} from './packing.ts';

/** Glob patterns for the documents that the package includes. */
const DOCUMENT_PATTERNS = [
  'chaos/README.md',
  'docs/img/sweep.png',
  'docs/tutorials/own-system.md',
  'docs/how-to/ci.md',
  'docs/reference/{targets,scenarios,faults,sweep,effects,races,protocols,tls,outside-hosts,shared-files,lab-*}.md',
];
/** Maps the name of each file that the lab reads at run time to its source in the repository. */
const RUNTIME_FILES = {
  'probe.pl': 'chaos/backends/docker/probe.pl',
  'proxy-program.ts': 'chaos/backends/proxy/proxy-program.ts',
  'proxy.ts': 'chaos/backends/proxy/proxy.ts',
  'pipe.ts': 'chaos/backends/proxy/pipe.ts',
  'message-splitter.ts': 'chaos/backends/proxy/message-splitter.ts',
  'words.ts': 'chaos/backends/proxy/words.ts',
  protocols: 'chaos/backends/proxy/protocols',
  tls: 'chaos/backends/proxy/tls',
  'tunnel-server.cjs': 'chaos/backends/proxy/tunnel-server.cjs',
  'stand-in-program.ts': 'chaos/compose/outside/stand-in-program.ts',
  'resolver-program.ts': 'chaos/compose/outside/resolver-program.ts',
  'doctor-project.yml': 'chaos/cli/doctor-project.yml',
  'faults.Dockerfile': 'chaos/backends/docker/faults.Dockerfile',
};

/**
 * The dependencies whose code is copied into the bundles. birpc is published only as an ES module, which the API could
 * not load with `require` under jest.
 */
const BUNDLED_PACKAGES = ['birpc'];

const COMMON_BUILD_OPTIONS: BuildOptions = {
  absWorkingDir: ROOT,
  bundle: true,
  external: Object.keys(manifest.dependencies),
  platform: 'node',
};

/** Builds the package in the job's working directory, and packs it into a tarball. */
export async function packLab(job: ReleaseJob): Promise<void> {
  const { directory } = job;
  await buildPrograms(directory);
  await buildApi(directory);
  await buildTypes(directory);

  copyPages(globSync(DOCUMENT_PATTERNS, { cwd: ROOT }), directory);
  for (const [name, source] of Object.entries(RUNTIME_FILES))
    cpSync(path.join(ROOT, source), path.join(directory, name), { recursive: true });

  const bundledPackageDirectories = BUNDLED_PACKAGES.map(resolvePackageDirectory);
  writeFileSync(path.join(directory, 'NOTICE'), createLicenceNotice(bundledPackageDirectories));
  await writeSchemas(path.join(directory, 'schemas'));

  // The package.json in the repository points to the TypeScript sources. Its `publishConfig` holds the fields that
  // replace those in the published package, following the convention of pnpm and Yarn.
  const { publishConfig, ...commonFields } = manifest;
  // These fields serve only the tests. Setting them to undefined leaves them out of the written JSON.
  const omittedFields = { scripts: undefined, devDependencies: undefined };
  await packNpmPackage(job, { ...commonFields, ...omittedFields, ...publishConfig });
}

function resolvePackageDirectory(packageName: string): string {
  const manifestUrl = import.meta.resolve(`${packageName}/package.json`);
  return fileURLToPath(new URL('.', manifestUrl));
}

/** Writes the JSON Schemas with which editors complete and validate the lab's target files and scenario files. */
async function writeSchemas(directory: string): Promise<void> {
  const generateSchema = (...args: readonly string[]): Promise<string> =>
    runProgram(process.execPath, 'chaos/main.ts', 'target', 'schema', ...args);

  mkdirSync(directory);
  writeFileSync(path.join(directory, 'target.json'), await generateSchema());
  writeFileSync(path.join(directory, 'scenario.json'), await generateSchema('scenario'));
}

/** Bundles the command line, the API for plug-ins and the lab's helper processes as ES modules. */
async function buildPrograms(outdir: string): Promise<void> {
  await build({
    ...COMMON_BUILD_OPTIONS,
    outdir,
    entryPoints: {
      main: 'chaos/main.ts',
      // A plug-in must use the same classes as the programs that load it (`main` and `session`), so they are all built
      // together.
      plugin: 'chaos/plugin.ts',
      docker: 'chaos/docker.ts',
      session: 'chaos/session/main.ts',
      'reaper-process': 'chaos/backends/reaper-process.ts',
    },
    outExtension: { '.js': '.mjs' },
    format: 'esm',
    target: 'node26',
    // Splitting puts dynamically imported modules into separate files. The start-up code can then run before Node.js
    // parses the rest of the program.
    splitting: true,
  });
}

/**
 * Bundles the API that users call from their tests. It is built only as CommonJS, which both `require` and `import` can
 * load. With two formats, a test process could load two copies of the API, each with its own list of running labs.
 */
async function buildApi(outdir: string): Promise<void> {
  // lab-process.ts holds the list of running labs. The other entry points import it, and do not bundle a copy.
  const externalLabProcess = { path: './lab-process.js', external: true };
  const shareLabProcess: Plugin = {
    name: 'shared',
    setup: (pluginBuild) =>
      pluginBuild.onResolve({ filter: /^\.\/lab-process\.ts$/ }, () => externalLabProcess),
  };

  await build({
    ...COMMON_BUILD_OPTIONS,
    outdir,
    entryPoints: ['chaos/api/index.ts', 'chaos/api/jest.ts', 'chaos/api/lab-process.ts'],
    format: 'cjs',
    target: 'node26',
    // CommonJS has no `import.meta.url`, so the banner defines a variable that takes its place.
    define: { 'import.meta.url': 'moduleUrl' },
    banner: { js: "'use strict';\nconst moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
    plugins: [shareLabProcess],
  });
}

/**
 * Writes the type declarations twice, once as CommonJS and once as ES modules, because the package has entry points in
 * both formats. TypeScript takes the format of a declaration file from the nearest package.json.
 */
async function buildTypes(outdir: string): Promise<void> {
  const commonJsTypesDirectory = path.join(outdir, 'types');
  await compileTypeScript('scripts/lab.tsconfig.json', commonJsTypesDirectory);

  const esModuleTypesDirectory = path.join(outdir, 'types-esm');
  cpSync(commonJsTypesDirectory, esModuleTypesDirectory, { recursive: true });
  writeJson(path.join(esModuleTypesDirectory, 'package.json'), { type: 'module' });
}
