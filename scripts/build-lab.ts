/**
 * The chaos lab as the npm package aethel-chaos, for use in other projects. It has the API and the commands for targets
 * and packs, and nothing of the node, the simulator or the gate.
 */
import { cpSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { BuildOptions } from 'esbuild';
import manifest from '../chaos/package.json' with { type: 'json' };
import { noticeOf } from './licences.ts';
import { compile, copyPages, npmPack, ROOT, run, writeJson, type Job } from './packing.ts';

const PAGES = ['chaos/README.md', 'docs/reference/{targets,scenarios,faults,sweep,lab-*}.md'];
/** Files that the lab reads at run time, by their name in the package. */
const FILES = {
  'probe.pl': 'chaos/backends/docker/probe.pl',
  'proxy-program.ts': 'chaos/backends/proxy/proxy-program.ts',
  'proxy.ts': 'chaos/backends/proxy/proxy.ts',
  'pipe.ts': 'chaos/backends/proxy/pipe.ts',
  'tunnel-server.cjs': 'chaos/backends/proxy/tunnel-server.cjs',
  'doctor-project.yml': 'chaos/cli/doctor-project.yml',
  'faults.Dockerfile': 'chaos/backends/docker/faults.Dockerfile',
};

/** These are inlined. birpc is only an ES module, which the API could not require under jest. */
const BUNDLED_PACKAGES = ['birpc'];

const BUNDLE: BuildOptions = {
  absWorkingDir: ROOT,
  bundle: true,
  external: Object.keys(manifest.dependencies),
  platform: 'node',
};

export async function packLab(job: Job): Promise<void> {
  const { directory } = job;
  await buildPrograms(directory);
  await buildApi(directory);
  await buildTypes(directory);
  copyPages(globSync(PAGES, { cwd: ROOT }), directory);
  for (const [name, source] of Object.entries(FILES))
    cpSync(path.join(ROOT, source), path.join(directory, name), { recursive: true });
  const bundled = BUNDLED_PACKAGES.map((name) =>
    fileURLToPath(new URL('.', import.meta.resolve(`${name}/package.json`))),
  );
  writeFileSync(path.join(directory, 'NOTICE'), noticeOf(bundled));
  await writeSchemas(path.join(directory, 'schemas'));

  // The workspace exports its sources. As in pnpm and Yarn, `publishConfig` has the fields that differ in the tarball.
  const { publishConfig, ...shared } = manifest;
  const onlyForTests = { scripts: undefined, devDependencies: undefined, optionalDependencies: undefined };
  await npmPack(job, { ...shared, ...onlyForTests, ...publishConfig });
}

/** JSON Schemas, with which editors complete and check the files. */
async function writeSchemas(directory: string): Promise<void> {
  const printSchema = (...args: readonly string[]): Promise<string> =>
    run(process.execPath, 'chaos/main.ts', 'target', 'schema', ...args);
  mkdirSync(directory);
  writeFileSync(path.join(directory, 'target.json'), await printSchema());
  writeFileSync(path.join(directory, 'scenario.json'), await printSchema('scenario'));
}

async function buildPrograms(outdir: string): Promise<void> {
  await build({
    ...BUNDLE,
    outdir,
    entryPoints: {
      main: 'chaos/main.ts',
      // In the same build, so that a plug-in shares its classes with the command and the session.
      plugin: 'chaos/plugin.ts',
      docker: 'chaos/docker.ts',
      session: 'chaos/session/main.ts',
      'reaper-process': 'chaos/backends/reaper-process.ts',
    },
    outExtension: { '.js': '.mjs' },
    format: 'esm',
    target: 'node24',
    // The launcher must run before the rest is parsed.
    splitting: true,
  });
}

/** Only as CommonJS, which `import` loads too. So there is one list of running labs, however a test loads the API. */
async function buildApi(outdir: string): Promise<void> {
  const shared = { path: './lab-process.js', external: true };
  await build({
    ...BUNDLE,
    outdir,
    entryPoints: ['chaos/api/index.ts', 'chaos/api/jest.ts', 'chaos/api/lab-process.ts'],
    format: 'cjs',
    target: 'node20',
    define: { 'import.meta.url': 'moduleUrl' },
    banner: { js: "'use strict';\nconst moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
    plugins: [
      { name: 'shared', setup: (on) => on.onResolve({ filter: /^\.\/lab-process\.ts$/ }, () => shared) },
    ],
  });
}

/** TypeScript takes a declaration's module format from its package.json, and the entry points differ in that. */
async function buildTypes(outdir: string): Promise<void> {
  const commonJsTypes = path.join(outdir, 'types');
  await compile('scripts/lab.tsconfig.json', commonJsTypes);

  const moduleTypes = path.join(outdir, 'types-esm');
  cpSync(commonJsTypes, moduleTypes, { recursive: true });
  writeJson(path.join(moduleTypes, 'package.json'), { type: 'module' });
}
