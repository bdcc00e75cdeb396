/** The parts of a release. Except for the image, the same source and tools give the same bytes. */
import {
  createReadStream,
  createWriteStream,
  globSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { create } from 'tar';
import { connectEngine } from '../chaos/backends/docker/engine.ts';
import { chooseBaseImage, buildOnBaseImage, inspectImage } from '../chaos/backends/docker/image.ts';
import client from '../client/package.json' with { type: 'json' };
import nodeManifest from '../node/package.json' with { type: 'json' };
import project from '../package.json' with { type: 'json' };
import { packLab } from './build-lab.ts';
import { compile, copyPages, npmPack, ROOT, run, writeJson, type Job } from './packing.ts';

const { version } = project;
const NODE_README = `# ${project.name}

One node of an Aethel Lattice. \`npx aethel\` starts it, and \`npx aethel --help\` lists the commands for operators.
To run a node inside your own program, import \`createNode\` from this package.
`;

interface Part {
  readonly name: string;
  readonly file: string;
  readonly build: (job: Job) => Promise<void> | void;
}

export const PARTS: readonly Part[] = [
  { name: 'node', file: `aethel-lattice-${version}.tgz`, build: packNode },
  { name: 'client', file: `aethel-client-${version}.tgz`, build: packClient },
  { name: 'lab', file: `aethel-chaos-${version}.tgz`, build: packLab },
  { name: 'chart', file: `aethel-${version}.tgz`, build: packChart },
  {
    name: 'changelog',
    file: 'CHANGELOG.md',
    build: ({ file }) => copyPages(['CHANGELOG.md'], path.dirname(file)),
  },
  { name: 'sbom', file: 'sbom.cdx.json', build: writeSbom },
  { name: 'image', file: `aethel-node-${version}.image.tar.gz`, build: saveImage },
];

/** It includes its native packages, so installing it fetches nothing, and it runs on this platform only. */
async function packNode(job: Job): Promise<void> {
  const inside = (name: string): string => path.join(job.directory, name);
  await run(process.execPath, 'scripts/build.ts', job.directory, '--library');
  await compile('scripts/library.tsconfig.json', inside('types'));
  // This file holds all the types of the library's one function.
  renameSync(inside('types/node/create-node.d.ts'), inside('create-node.d.ts'));
  rmSync(inside('types'), { recursive: true });
  writeFileSync(inside('README.md'), NODE_README);
  const bundled = globSync('node_modules/{*,@*/*}/package.json', { cwd: job.directory })
    .toSorted()
    .map((file) => JSON.parse(readFileSync(inside(file), 'utf8')) as { name: string; version: string });
  await npmPack(job, {
    ...nodeManifest.publishConfig,
    // The bundled native packages fit only the machine of this build.
    os: [process.platform],
    cpu: [process.arch],
    dependencies: Object.fromEntries(bundled.map((one) => [one.name, one.version])),
    bundleDependencies: bundled.map(({ name }) => name),
  });
}

async function packClient(job: Job): Promise<void> {
  await compile('client', path.join(job.directory, 'dist'));
  copyPages(['client/README.md'], job.directory);
  await npmPack(job, { ...client, private: undefined });
}

/** A chart's archive is a tarball of its folder, so this needs no Helm. */
async function packChart({ file }: Job): Promise<void> {
  const cwd = path.join(ROOT, 'kubernetes/chart');
  const files = globSync('**', { cwd }).filter((name) => statSync(path.join(cwd, name)).isFile());
  await create({ file, cwd, prefix: 'aethel', gzip: true, portable: true, noMtime: true }, files.toSorted());
}

/** The parts of a CycloneDX document that a release changes. */
interface Sbom {
  serialNumber?: string;
  readonly metadata: { timestamp: string; readonly component: { name: string; readonly 'bom-ref': string } };
  components: readonly { readonly 'bom-ref': string }[];
  dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

/** npm's list of the node's dependencies (CycloneDX), without what differs from run to run. */
async function writeSbom({ file }: Job): Promise<void> {
  const sbom = JSON.parse(
    await run('npm', 'sbom', '--sbom-format', 'cyclonedx', '--workspace', 'node'),
  ) as Sbom;
  removeUnshipped(sbom);

  delete sbom.serialNumber;
  sbom.metadata.timestamp = await run('git', 'log', '-1', '--format=%cI');
  sbom.metadata.component.name = project.name;
  writeJson(file, sbom);
}

/** npm's own `--omit dev` also omits a shipped package if a development tool needs it too. */
function removeUnshipped(sbom: Sbom): void {
  const nodeRef = `${nodeManifest.name}@${nodeManifest.version}`;
  const toolRefs = Object.entries(nodeManifest.devDependencies).map(([name, pinned]) => `${name}@${pinned}`);

  // The loop also visits the entries that it adds.
  const shipped = new Set([nodeRef]);
  for (const parent of shipped) {
    const children = sbom.dependencies
      .filter(({ ref }) => ref === parent)
      .flatMap(({ dependsOn }) => dependsOn);
    for (const child of children) if (!toolRefs.includes(child)) shipped.add(child);
  }

  sbom.components = sbom.components.filter((component) => shipped.has(component['bom-ref']));
  const shippedEdges = sbom.dependencies
    .filter(({ ref }) => shipped.has(ref))
    .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((child) => shipped.has(child)) }));
  sbom.dependencies = [{ ref: sbom.metadata.component['bom-ref'], dependsOn: [nodeRef] }, ...shippedEdges];
}

/** The engine keeps the tag only if it had it before. */
async function saveImage({ file, directory, signal }: Job): Promise<void> {
  const tag = `aethel/node:${version}`;
  const engine = await connectEngine();
  const hasTag = async (): Promise<boolean> => (await inspectImage(engine, tag)) !== null;
  const hadTag = await hasTag();
  const base = await chooseBaseImage(engine);
  const revision = await run('git', 'describe', '--always', '--dirty', '--abbrev=40', '--exclude=*');
  const labels = [`--build-arg=AETHEL_VERSION=${version}`, `--build-arg=AETHEL_REVISION=${revision}`];
  const archive = path.join(directory, 'image.tar');
  try {
    console.log(`      building ${tag} on ${base.name}; the first build takes minutes`);
    await buildOnBaseImage(base, ['--tag', tag, ...labels, ROOT], signal);
    console.log('      saving it');
    await run('docker', 'save', '--output', archive, tag);
  } finally {
    if (!hadTag && (await hasTag())) await run('docker', 'rmi', tag);
  }
  await pipeline(createReadStream(archive), createGzip(), createWriteStream(file), { signal });
}
