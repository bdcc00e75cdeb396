/**
 * `npm run build:lab [-- DIRECTORY]`: the chaos lab as the npm package aethel-chaos, for use in other projects. It
 * has the commands for targets and packs, but not the node or its libraries for networking and storage.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
const OUT = path.resolve(process.argv[2] ?? path.join(ROOT, 'release'));
/** Files that the lab reads at run time, by their name in the package. */
const FILES = {
  'probe.pl': 'chaos/backends/containers/probe.pl',
  'delay-proxy.pl': 'chaos/backends/containers/delay-proxy.pl',
  'faults.Dockerfile': 'chaos/backends/containers/faults.Dockerfile',
  shipped: 'chaos/lattice/scenarios/shipped',
  'adapter.d.ts': 'chaos/targets/adapter-types.ts',
  'README.md': 'docs/TARGETS.md',
};

interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly dependencies: Readonly<Record<string, string>>;
  readonly devDependencies: Readonly<Record<string, string>>;
}

const directory = mkdtempSync(path.join(tmpdir(), 'aethel-chaos-'));
try {
  const { metafile } = await build({
    absWorkingDir: ROOT,
    entryPoints: { main: 'chaos/main.ts', 'reaper-process': 'chaos/backends/reaper-process.ts' },
    outdir: directory,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node24',
    metafile: true,
  });
  for (const [name, source] of Object.entries(FILES))
    cpSync(path.join(ROOT, source), path.join(directory, name), { recursive: true });
  const imported = Object.values(metafile.outputs).flatMap(({ imports }) => imports.map((one) => one.path));
  writeFileSync(path.join(directory, 'package.json'), JSON.stringify(manifestOf(imported), null, 2));
  mkdirSync(OUT, { recursive: true });
  const packed = execFileSync('npm', ['pack', '--silent', '--pack-destination', OUT], { cwd: directory });
  console.log(path.join(OUT, String(packed).trim()));
} finally {
  rmSync(directory, { recursive: true, force: true });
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
    type: 'module',
    engines: { node: '>=24' },
    bin: { 'aethel-chaos': 'main.mjs' },
    exports: { types: './adapter.d.ts' },
    dependencies: Object.fromEntries(pinned.filter(([name]) => needed.includes(name))),
  };
}
