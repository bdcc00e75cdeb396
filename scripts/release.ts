/**
 * Implements `npm run release`, which builds the files of a release but does not publish them. release-parts.ts defines
 * the files, and `--help` lists the options. The files are built in a temporary directory, so a run that fails or is
 * interrupted leaves the output directory unchanged.
 */
import { hash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import path from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Command, Option } from 'commander';
import { connectEngine } from '../chaos/backends/docker/engine.ts';
import { getErrorMessage } from '../chaos/core/util/error-message.ts';
import { listenForInterrupts } from '../chaos/core/util/interrupt.ts';
import project from '../package.json' with { type: 'json' };
import { ROOT, runProgram, writeJson } from './packing.ts';
import { RELEASE_PARTS } from './release-parts.ts';
import { listVersionMismatches } from './versions.ts';

const CHECKSUMS_FILE = 'SHA256SUMS';
/** The file that records from which source, and in which environment, the release was built. */
const PROVENANCE_FILE = 'provenance.json';
const EXIT_USAGE = 2;

interface ReleaseOptions {
  /** The names of the parts to build. If undefined, the full release is built. */
  readonly only?: readonly string[];
  /** The output directory. */
  readonly out: string;
  /** If true, the working tree may have uncommitted changes. */
  readonly draft?: true;
}

const options = parseCommandLine();
const isFullRelease = options.only === undefined;
const selectedParts = RELEASE_PARTS.filter(({ name }) => isFullRelease || options.only.includes(name));
const { signal, getExitCode } = listenForInterrupts();

try {
  await checkPreconditions();
  await buildRelease();
} catch (error) {
  // Ctrl-C also ends the child processes, and their failure can arrive before this process has handled the signal.
  // The first wait may end before the event loop has polled for signals again, but the second cannot.
  await setImmediate();
  await setImmediate();
  console.error(signal.aborted ? 'Interrupted. No file was written.' : getErrorMessage(error));
  process.exitCode = signal.aborted ? getExitCode() : 1;
}

function parseCommandLine(): ReleaseOptions {
  const partNames = RELEASE_PARTS.map(({ name }) => name);
  const partsHelp = RELEASE_PARTS.map(({ name, file }) => `  ${name.padEnd(11)}${file}`).join('\n');
  const onlyOption = new Option(
    '--only <part...>',
    'only these parts and their checksums; allows uncommitted changes',
  ).choices(partNames);

  return new Command('npm run release --')
    .description(
      `Builds version ${project.version}: all parts, ${PROVENANCE_FILE} and ${CHECKSUMS_FILE}. Publishes nothing.`,
    )
    .addOption(onlyOption)
    .option('--out <directory>', 'a new or empty directory for the files', 'release')
    .option('--draft', 'allow uncommitted changes; the provenance records that')
    .addHelpText('after', `\nParts:\n${partsHelp}`)
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE))
    .parse()
    .opts<ReleaseOptions>();
}

/** Throws an error for the user if the release cannot be built, before any slow work has started. */
async function checkPreconditions(): Promise<void> {
  if (existsSync(options.out) && readdirSync(options.out).length > 0)
    throw new Error(`${options.out} is not empty. Remove it, or name another directory with --out.`);

  const mismatches = listVersionMismatches();
  if (mismatches.length > 0) throw new Error(mismatches.join('\n'));

  if (isFullRelease) {
    const changes = await listUncommittedChanges();
    if (changes !== '' && options.draft !== true)
      throw new Error(`A release is built from a commit. Commit these changes, or add --draft:\n${changes}`);
  }

  const needsDocker = selectedParts.some(({ name }) => name === 'image');
  if (!needsDocker) return;
  await connectEngine().catch((error: unknown) => {
    throw new Error(
      `The image needs Docker; --only builds the other parts without it.\n${getErrorMessage(error)}`,
    );
  });
}

/** Returns git's list of changed files, which is empty if everything is committed. */
function listUncommittedChanges(): Promise<string> {
  return runProgram('git', 'status', '--porcelain');
}

async function buildRelease(): Promise<void> {
  // Source maps contain relative paths. For a reproducible build, the staging directory must therefore be at the same
  // depth inside the repository on every machine.
  const stagingDirectory = mkdtempSync(path.join(ROOT, '.release-'));
  const computeChecksum = (file: string): string =>
    hash('sha256', readFileSync(path.join(stagingDirectory, file)));

  try {
    await buildParts(stagingDirectory);
    const files = selectedParts.map(({ file }) => file);

    if (isFullRelease) {
      const artifacts = files.map((name) => ({ name, digest: { sha256: computeChecksum(name) } }));
      writeJson(path.join(stagingDirectory, PROVENANCE_FILE), await createProvenance(artifacts));
      files.push(PROVENANCE_FILE);
    }

    const checksumLines = files.map((file) => `${computeChecksum(file)}  ${file}\n`);
    writeFileSync(path.join(stagingDirectory, CHECKSUMS_FILE), checksumLines.join(''));

    // This is the last point at which Ctrl-C can abort the release. The copying below is synchronous, so an interrupt
    // cannot leave only some of the files in the output directory.
    await setImmediate(null, { signal });
    mkdirSync(options.out, { recursive: true });
    for (const file of [...files, CHECKSUMS_FILE])
      copyFileSync(path.join(stagingDirectory, file), path.join(options.out, file));
    console.log(`The release is in ${path.resolve(options.out)}.`);
  } finally {
    rmSync(stagingDirectory, { recursive: true, force: true });
  }
}

async function buildParts(stagingDirectory: string): Promise<void> {
  for (const [index, part] of selectedParts.entries()) {
    signal.throwIfAborted();
    console.log(`[${index + 1}/${selectedParts.length}] ${part.file}`);

    const workingDirectory = path.join(stagingDirectory, part.name);
    mkdirSync(workingDirectory);
    await part.build({ file: path.join(stagingDirectory, part.file), directory: workingDirectory, signal });
  }
}

/**
 * Describes how the release was built, in a standard format: an in-toto statement with SLSA provenance v1.
 *
 * @param artifacts the name and the checksum of each built file
 */
async function createProvenance(artifacts: readonly object[]): Promise<object> {
  const gitCommit = await runProgram('git', 'rev-parse', 'HEAD');
  const isDraft = (await listUncommittedChanges()) !== '';
  const lockfileChecksum = hash('sha256', readFileSync(path.join(ROOT, 'package-lock.json')));

  return {
    _type: 'https://in-toto.io/Statement/v1',
    subject: artifacts,
    predicateType: 'https://slsa.dev/provenance/v1',
    predicate: {
      buildDefinition: {
        buildType: 'https://slsa.dev/provenance/v1#npm-run-release',
        externalParameters: { command: 'npm ci && npm run release' },
        internalParameters: { node: process.version, platform: `${process.platform}-${process.arch}` },
        resolvedDependencies: [
          { name: 'source', digest: { gitCommit }, annotations: { isDraft } },
          { name: 'package-lock.json', digest: { sha256: lockfileChecksum } },
        ],
      },
      runDetails: { builder: { id: process.env['AETHEL_BUILDER'] ?? 'urn:aethel:builder:unnamed' } },
    },
  };
}
