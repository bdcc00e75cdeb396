/**
 * `npm run release [-- --out DIRECTORY] [--draft]`: builds the files of a release, in release/ by default. The same
 * commit gives the same bytes on every machine with the same platform. A draft may be built from files that are not
 * committed.
 *
 *   aethel-lattice-VERSION.tgz   the node as an npm package that needs nothing else: `npm install -g FILE`, `aethel`;
 *                                or `import { createNode } from 'aethel-lattice'`
 *   sbom.cdx.json                all packages in it (CycloneDX 1.5)
 *   provenance.json              which commit, Node and lock file it was built from (in-toto, SLSA provenance v1)
 *   SHA256SUMS                   of these three
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { globSync, mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

const ROOT = fileURLToPath(new URL('..', import.meta.url));
/** Source maps use paths relative to this directory, so its place must be the same on every machine. */
const PACKAGE = path.join(ROOT, '.release');
const BUILD_TYPE = 'https://slsa.dev/provenance/v1#npm-run-release';

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly description: string;
  readonly license: string;
  readonly engines: Readonly<Record<string, string>>;
}

const run = (command: string, ...args: readonly string[]): string =>
  execFileSync(command, args, { cwd: ROOT, encoding: 'utf8', maxBuffer: 64 * 1_024 * 1_024 });
const sha256 = (bytes: Uint8Array | string): string => createHash('sha256').update(bytes).digest('hex');
const json = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

const { values } = parseArgs({
  options: { out: { type: 'string', default: path.join(ROOT, 'release') }, draft: { type: 'boolean' } },
});
const out = path.resolve(values.out);
const changed = run('git', 'status', '--porcelain').trim();
if (changed !== '' && values.draft !== true) {
  console.error(`A release is built from a commit, and these files differ from it:\n${changed}`);
  process.exit(1);
}
const manifest = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as Manifest;
const [commit = '', committedAt = ''] = run('git', 'log', '-1', '--format=%H %cI').trim().split(' ');

mkdirSync(out, { recursive: true });
const names = [packNode(), writeSbom()];
names.push(writeProvenance(names));
writeFileSync(path.join(out, 'SHA256SUMS'), names.map((name) => `${digestOf(name)}  ${name}\n`).join(''));
console.log(`${manifest.name} ${manifest.version} from ${commit} in ${out}:`);
console.log(readFileSync(path.join(out, 'SHA256SUMS'), 'utf8').trimEnd());

/** The bundle as an npm package. It includes its native packages, so installing it fetches nothing. */
function packNode(): string {
  try {
    // A killed release leaves files that the build refuses to delete.
    rmSync(PACKAGE, { recursive: true, force: true });
    run(process.execPath, 'scripts/build.ts', PACKAGE, '--library');
    declareTypes();
    const { name, version, description, license, engines } = manifest;
    const bundled = packagesIn(path.join(PACKAGE, 'node_modules'));
    writeFileSync(
      path.join(PACKAGE, 'package.json'),
      json({
        name,
        version,
        description,
        license,
        engines,
        type: 'module',
        bin: { aethel: 'aethel-node.mjs' },
        exports: { types: './create-node.d.ts', default: './create-node.mjs' },
        os: [process.platform],
        cpu: [process.arch],
        dependencies: bundled,
        bundleDependencies: Object.keys(bundled),
      }),
    );
    const packed = run('npm', 'pack', PACKAGE, '--ignore-scripts', '--json', '--pack-destination', out);
    const [{ filename = '' } = {}] = JSON.parse(packed) as readonly { readonly filename?: string }[];
    return filename;
  } finally {
    rmSync(PACKAGE, { recursive: true, force: true });
  }
}

/** Keeps only create-node.d.ts, which holds all the types of the library's one function. */
function declareTypes(): void {
  const all = path.join(PACKAGE, 'types');
  const options = [
    '--declaration',
    '--emitDeclarationOnly',
    '--noEmit',
    'false',
    '--rootDir',
    '.',
    '--outDir',
    all,
  ];
  run('npx', 'tsc', '-p', 'scripts/library.tsconfig.json', ...options);
  const [found] = globSync('**/create-node.d.ts', { cwd: all });
  renameSync(path.join(all, found ?? ''), path.join(PACKAGE, 'create-node.d.ts'));
  rmSync(all, { recursive: true });
}

/** @returns the versions of the packages in node_modules */
function packagesIn(modules: string): Readonly<Record<string, string>> {
  const folders = readdirSync(modules).flatMap((name) =>
    name.startsWith('@') ? readdirSync(path.join(modules, name)).map((inner) => `${name}/${inner}`) : [name],
  );
  return Object.fromEntries(
    folders.toSorted().map((name) => {
      const { version } = JSON.parse(
        readFileSync(path.join(modules, name, 'package.json'), 'utf8'),
      ) as Manifest;
      return [name, version];
    }),
  );
}

/** npm's own list, without what differs from run to run. */
function writeSbom(): string {
  const sbom = JSON.parse(run('npm', 'sbom', '--sbom-format', 'cyclonedx', '--omit', 'dev')) as Sbom;
  delete sbom.serialNumber;
  sbom.metadata.timestamp = committedAt;
  sbom.metadata.component.name = manifest.name;
  return write('sbom.cdx.json', sbom);
}

interface Sbom {
  serialNumber?: string;
  readonly metadata: { timestamp: string; readonly component: { name: string } };
}

function writeProvenance(subjects: readonly string[]): string {
  return write('provenance.json', {
    _type: 'https://in-toto.io/Statement/v1',
    subject: subjects.map((name) => ({ name, digest: { sha256: digestOf(name) } })),
    predicateType: 'https://slsa.dev/provenance/v1',
    predicate: {
      buildDefinition: {
        buildType: BUILD_TYPE,
        externalParameters: { command: 'npm ci && npm run release' },
        internalParameters: { node: process.version, platform: `${process.platform}-${process.arch}` },
        resolvedDependencies: [
          { name: 'source', digest: { gitCommit: commit }, annotations: { isDraft: changed !== '' } },
          {
            name: 'package-lock.json',
            digest: { sha256: sha256(readFileSync(path.join(ROOT, 'package-lock.json'))) },
          },
        ],
      },
      runDetails: { builder: { id: process.env['AETHEL_BUILDER'] ?? 'urn:aethel:builder:unnamed' } },
    },
  });
}

function write(name: string, content: unknown): string {
  writeFileSync(path.join(out, name), json(content));
  return name;
}

function digestOf(name: string): string {
  return sha256(readFileSync(path.join(out, name)));
}
