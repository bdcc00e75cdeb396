/**
 * `npx node scripts/build-lab.ts [DIRECTORY]`: the chaos lab as the npm package aethel-chaos, for use in other projects. It
 * has the API and the commands for targets and packs, but not the node or its libraries for networking and storage.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { BuildOptions } from 'esbuild';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const OUT = path.resolve(process.argv[2] ?? path.join(ROOT, 'release'));
/** Files that the lab reads at run time, by their name in the package. */
const FILES = {
  'probe.pl': 'chaos/backends/containers/probe.pl',
  'delay-proxy.pl': 'chaos/backends/containers/delay-proxy.pl',
  'faults.Dockerfile': 'chaos/backends/containers/faults.Dockerfile',
  shipped: 'chaos/lattice/scenarios/shipped',
};

interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly devDependencies: Readonly<Record<string, string>>;
}

const directory = mkdtempSync(path.join(tmpdir(), 'aethel-chaos-'));
const bundle: BuildOptions = {
  absWorkingDir: ROOT,
  outdir: directory,
  bundle: true,
  packages: 'external',
  platform: 'node',
};
try {
  const imported = await buildPrograms();
  await buildApi();
  writeDocuments();
  for (const [name, source] of Object.entries(FILES))
    cpSync(path.join(ROOT, source), path.join(directory, name), { recursive: true });
  writeFileSync(path.join(directory, 'package.json'), JSON.stringify(manifestOf(imported), null, 2));
  mkdirSync(OUT, { recursive: true });
  const packed = execFileSync('npm', ['pack', '--silent', '--pack-destination', OUT], { cwd: directory });
  console.log(path.join(OUT, String(packed).trim()));
} finally {
  rmSync(directory, { recursive: true, force: true });
}

/** @returns what they import */
async function buildPrograms(): Promise<readonly string[]> {
  const { metafile } = await build({
    ...bundle,
    entryPoints: {
      main: 'chaos/launcher.ts',
      session: 'chaos/session/main.ts',
      'reaper-process': 'chaos/backends/reaper-process.ts',
    },
    outExtension: { '.js': '.mjs' },
    format: 'esm',
    target: 'node24',
    // The launcher must run before the rest is parsed.
    splitting: true,
    metafile: true,
  });
  return Object.values(metafile.outputs).flatMap(({ imports }) => imports.map((one) => one.path));
}

/** Only as CommonJS, which `import` loads too. So there is one list of running labs, however a test loads the API. */
async function buildApi(): Promise<void> {
  const shared = { path: './lab-process.js', external: true };
  await build({
    ...bundle,
    entryPoints: ['index', 'jest', 'lab-process'].map((name) => `chaos/api/${name}.ts`),
    format: 'cjs',
    target: 'node20',
    define: { 'import.meta.url': 'moduleUrl' },
    banner: { js: "'use strict';\nconst moduleUrl = require('node:url').pathToFileURL(__filename).href;" },
    plugins: [
      { name: 'shared', setup: (on) => on.onResolve({ filter: /^\.\/lab-process\.ts$/ }, () => shared) },
    ],
  });
  const tsc = [path.join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', 'scripts/lab.tsconfig.json'];
  execFileSync(process.execPath, [...tsc, '--outDir', path.join(directory, 'types')], {
    cwd: ROOT,
    stdio: ['ignore', 2, 2],
  });
}

/** Links to other files of the repository become plain text. */
function writeDocuments(): void {
  for (const source of ['chaos/README.md', 'docs/reference/targets.md']) {
    const text = readFileSync(path.join(ROOT, source), 'utf8')
      .replaceAll('](../docs/reference/targets.md', '](TARGETS.md')
      .replaceAll(/\[([^\]]+)\]\((?!#|https:|TARGETS\.md)[^)]+\)/g, '$1');
    writeFileSync(path.join(directory, path.basename(source)), text);
  }
}

/** The packages that the bundle imports, in the versions that this project pins. */
function manifestOf(imported: readonly string[]): object {
  const own = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as Manifest;
  const pinned = Object.entries({ ...own.dependencies, ...own.devDependencies });
  const needed = imported
    .filter((name) => !isBuiltin(name))
    .map((name) => /^(@[^/]+\/)?[^/]+/.exec(name)?.[0]);
  return {
    name: 'aethel-chaos',
    version: own.version,
    description:
      'Breaks a compose project, proves that each fault took effect, and judges what its clients saw.',
    license: own.license,
    type: 'commonjs',
    engines: { node: '>=24' },
    bin: { 'aethel-chaos': 'main.mjs' },
    exports: {
      '.': { types: './types/api/index.d.ts', default: './index.js' },
      './jest': { types: './types/api/jest.d.ts', default: './jest.js' },
      './package.json': './package.json',
    },
    // For `moduleResolution: node10`, which does not read `exports`.
    types: 'types/api/index.d.ts',
    typesVersions: { '*': { jest: ['types/api/jest.d.ts'] } },
    dependencies: Object.fromEntries(pinned.filter(([name]) => needed.includes(name))),
  };
}
