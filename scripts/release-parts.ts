/**
 * Defines the parts of a release, such as the npm packages, the Helm chart and the Docker image, and how each part is
 * built. release.ts runs these builds. Except for the image, the builds are reproducible: the same source and the same
 * tools produce the same bytes.
 */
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
import { create as createTarball } from 'tar';
import { connectEngine } from '../chaos/backends/docker/engine.ts';
import { chooseBaseImage, buildOnBaseImage, inspectImage } from '../chaos/backends/docker/image.ts';
import clientManifest from '../client/package.json' with { type: 'json' };
import nodeManifest from '../node/package.json' with { type: 'json' };
import project from '../package.json' with { type: 'json' };
import { packLab } from './build-lab.ts';
import {
  compileTypeScript,
  copyPages,
  packNpmPackage,
  ROOT,
  runProgram,
  writeJson,
  type ReleaseJob,
} from './packing.ts';

const { version } = project;
const NODE_README = `# ${project.name}

One node of an Aethel Lattice. \`npx aethel\` starts it, and \`npx aethel --help\` lists the commands for operators.
To run a node inside your own program, import \`createNode\` from this package.
`;

interface ReleasePart {
  /** The name with which `npm run release -- --only` selects the part. */
  readonly name: string;
  /** The name of the file that the part adds to the release. */
  readonly file: string;
  readonly build: (job: ReleaseJob) => Promise<void> | void;
}

export const RELEASE_PARTS: readonly ReleasePart[] = [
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

/**
 * Builds the npm package of the node. The package includes its dependencies with native code, so installing it
 * downloads nothing else, and it runs only on the platform on which it was built.
 */
async function packNode(job: ReleaseJob): Promise<void> {
  const toPackagePath = (name: string): string => path.join(job.directory, name);
  await runProgram(process.execPath, 'scripts/build.ts', job.directory, '--library');

  // The library exports one function, and create-node.d.ts contains all of its types. The other files are not needed.
  await compileTypeScript('scripts/library.tsconfig.json', toPackagePath('types'));
  renameSync(toPackagePath('types/node/create-node.d.ts'), toPackagePath('create-node.d.ts'));
  rmSync(toPackagePath('types'), { recursive: true });

  writeFileSync(toPackagePath('README.md'), NODE_README);

  const manifestFiles = globSync('node_modules/{*,@*/*}/package.json', { cwd: job.directory }).toSorted();
  const includedPackages = manifestFiles.map(
    (file) => JSON.parse(readFileSync(toPackagePath(file), 'utf8')) as { name: string; version: string },
  );
  await packNpmPackage(job, {
    ...nodeManifest.publishConfig,
    // The included native code works only on the operating system and processor of this build.
    os: [process.platform],
    cpu: [process.arch],
    dependencies: Object.fromEntries(includedPackages.map((manifest) => [manifest.name, manifest.version])),
    bundleDependencies: includedPackages.map(({ name }) => name),
  });
}

async function packClient(job: ReleaseJob): Promise<void> {
  await compileTypeScript('client', path.join(job.directory, 'dist'));
  copyPages(['client/README.md'], job.directory);
  // Setting `private` to undefined leaves the field out, so that the package can be published.
  await packNpmPackage(job, { ...clientManifest, private: undefined });
}

/** Packs the Helm chart. A chart's archive is only a tarball of its folder, so Helm need not be installed. */
async function packChart({ file }: ReleaseJob): Promise<void> {
  const chartDirectory = path.join(ROOT, 'kubernetes/chart');
  const entries = globSync('**', { cwd: chartDirectory });
  const files = entries.filter((name) => statSync(path.join(chartDirectory, name)).isFile());

  // Sorting the files, and omitting their owners and times, makes the archive reproducible.
  await createTarball(
    { file, cwd: chartDirectory, prefix: 'aethel', gzip: true, portable: true, noMtime: true },
    files.toSorted(),
  );
}

/** A software bill of materials (SBOM) in the format CycloneDX. Only the fields that this file uses are declared. */
interface Sbom {
  serialNumber?: string;
  readonly metadata: { timestamp: string; readonly component: { name: string; readonly 'bom-ref': string } };
  components: readonly { readonly 'bom-ref': string }[];
  dependencies: readonly { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

/**
 * Writes the SBOM of the node, which lists the node's dependencies. npm generates the document, and this function
 * removes or replaces the fields that would differ between two builds of the same commit.
 */
async function writeSbom({ file }: ReleaseJob): Promise<void> {
  const sbomJson = await runProgram('npm', 'sbom', '--sbom-format', 'cyclonedx', '--workspace', 'node');
  const sbom = JSON.parse(sbomJson) as Sbom;
  removeUnshippedPackages(sbom);

  delete sbom.serialNumber;
  // The time of the last commit replaces the time of the build.
  sbom.metadata.timestamp = await runProgram('git', 'log', '-1', '--format=%cI');
  sbom.metadata.component.name = project.name;
  writeJson(file, sbom);
}

/**
 * Removes from the SBOM every package that the node does not need at run time. npm's option `--omit dev` is no
 * substitute, because it also omits a run-time dependency if a development tool needs the same package.
 */
function removeUnshippedPackages(sbom: Sbom): void {
  const nodeRef = `${nodeManifest.name}@${nodeManifest.version}`;
  const devDependencyRefs = Object.entries(nodeManifest.devDependencies).map(
    ([name, pinnedVersion]) => `${name}@${pinnedVersion}`,
  );

  // This is a breadth-first search from the node's package. A loop over a Set also visits the entries that it adds. A
  // "ref" identifies a package in the SBOM, as `name@version`.
  const shippedRefs = new Set([nodeRef]);
  for (const parent of shippedRefs) {
    const children = sbom.dependencies
      .filter(({ ref }) => ref === parent)
      .flatMap(({ dependsOn }) => dependsOn);
    for (const child of children) {
      if (!devDependencyRefs.includes(child)) shippedRefs.add(child);
    }
  }

  sbom.components = sbom.components.filter((component) => shippedRefs.has(component['bom-ref']));
  const shippedEdges = sbom.dependencies
    .filter(({ ref }) => shippedRefs.has(ref))
    .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((child) => shippedRefs.has(child)) }));
  const rootEdge = { ref: sbom.metadata.component['bom-ref'], dependsOn: [nodeRef] };
  sbom.dependencies = [rootEdge, ...shippedEdges];
}

/**
 * Builds the node's Docker image, and saves it as a compressed archive. The image's tag is then removed from the Docker
 * engine, unless the tag existed before.
 */
async function saveImage({ file, directory, signal }: ReleaseJob): Promise<void> {
  const tag = `aethel/node:${version}`;
  const engine = await connectEngine();
  const doesTagExist = async (): Promise<boolean> => (await inspectImage(engine, tag)) !== null;
  const didTagExistBefore = await doesTagExist();

  const baseImage = await chooseBaseImage(engine);
  // With `--exclude=*`, git ignores all tags. It prints the commit's full hash, plus `-dirty` if there are uncommitted
  // changes.
  const revision = await runProgram('git', 'describe', '--always', '--dirty', '--abbrev=40', '--exclude=*');
  const buildArguments = [`--build-arg=AETHEL_VERSION=${version}`, `--build-arg=AETHEL_REVISION=${revision}`];
  const archive = path.join(directory, 'image.tar');

  try {
    console.log(`      building ${tag} on ${baseImage.name}; the first build takes minutes`);
    await buildOnBaseImage(baseImage, ['--tag', tag, ...buildArguments, ROOT], signal);
    console.log('      saving it');
    await runProgram('docker', 'save', '--output', archive, tag);
  } finally {
    const wasTagAdded = !didTagExistBefore && (await doesTagExist());
    if (wasTagAdded) await runProgram('docker', 'rmi', tag);
  }

  await pipeline(createReadStream(archive), createGzip(), createWriteStream(file), { signal });
}
