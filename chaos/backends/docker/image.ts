/**
 * Builds the Docker images that a run needs, unless they are up to date. Each image has a label with a hash of all the
 * inputs of its build. The image is built again if the current inputs have a different hash.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ContainerRuntimeClient } from 'testcontainers';
import { BackendUnavailableError } from '../../core/cluster.ts';

/** The image of the lab's helper containers, with tools such as nftables and strace. See ./faults.Dockerfile. */
export const FAULTS_IMAGE = process.env['AETHEL_FAULTS_IMAGE'] ?? 'aethel/faults:1';

/** This label holds the hash of the inputs from which an image was built. */
export const SOURCE_HASH_LABEL = 'aethel.source';

/** The base image that scripts/bootstrap/base-image.sh creates on a machine that cannot reach a registry. */
const LOCAL_BASE_IMAGE = 'aethel/base:26';
const PUBLIC_BASE_IMAGE = 'node:26-bookworm-slim';

const SOURCE_HASH_HEX_DIGITS = 16;

/** How many lines of the output of a failed build the error message includes. */
const MAX_ERROR_LINES = 30;

interface ImageDefinition {
  readonly name: string;
  /** The directory that is the build context. */
  readonly context: string;
  /** The files and directories from which the image is built, relative to the build context. */
  readonly inputPaths: readonly string[];
  /** Further arguments for `docker build`. */
  readonly args: readonly string[];
}

interface BaseImage {
  readonly name: string;
  /** The id of the image, or an empty string if the engine has not pulled the image yet. */
  readonly id: string;
}

interface ImageDetails {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The ports that the image exposes, such as `80/tcp`. */
  readonly ports: readonly string[];
}

/**
 * Builds the image if it is missing or if its inputs have changed, and returns the id of the image.
 *
 * @throws BackendUnavailableError if the image cannot be built
 */
export async function ensureImage(
  engine: ContainerRuntimeClient,
  definition: ImageDefinition,
  reportProgress: (line: string) => void,
  signal: AbortSignal | undefined,
): Promise<string> {
  const { name, context, inputPaths, args } = definition;

  const base = await chooseBaseImage(engine);
  const sourceHash = computeSourceHash(base, context, inputPaths);
  const existingImage = await inspectImage(engine, name);
  if (existingImage !== null && existingImage.labels[SOURCE_HASH_LABEL] === sourceHash)
    return existingImage.id;

  reportProgress(`building ${name} on ${base.name}`);
  const labelAndTagArguments = ['--label', `${SOURCE_HASH_LABEL}=${sourceHash}`, '--tag', name];
  await buildOnBaseImage(base, [...labelAndTagArguments, ...args, context], signal);

  const builtImage = await inspectImage(engine, name);
  if (builtImage === null)
    throw new BackendUnavailableError(
      `the image ${name} does not exist, although its build succeeded`,
      'check with `docker images` that builds are stored in this Docker engine',
    );
  return builtImage.id;
}

/**
 * Builds the image of the lab's helper containers if it is missing, or if its Dockerfile has changed. An existing image
 * that the user has named in AETHEL_FAULTS_IMAGE is never rebuilt.
 *
 * @throws BackendUnavailableError if the image cannot be built
 */
export async function ensureFaultsImage(
  engine: ContainerRuntimeClient,
  reportProgress: (line: string) => void,
  signal: AbortSignal | undefined,
): Promise<void> {
  const dockerfile = fileURLToPath(new URL('faults.Dockerfile', import.meta.url));
  // scripts/bootstrap/base-image.sh also builds this image, and computes the same hash for its label.
  const sourceHash = createHash('sha256').update(readFileSync(dockerfile)).digest('hex');

  const existingImage = await inspectImage(engine, FAULTS_IMAGE);
  if (existingImage !== null) {
    const isUpToDate = existingImage.labels[SOURCE_HASH_LABEL] === sourceHash;
    const isNamedByUser = 'AETHEL_FAULTS_IMAGE' in process.env;
    if (isUpToDate || isNamedByUser) return;
  }

  reportProgress(`building ${FAULTS_IMAGE}`);
  const localBase = await findLocalBaseImage(engine);
  // A machine without a registry may reach its package mirror only from the host's own network.
  const baseArguments = localBase === null ? [] : ['--network', 'host', '--build-arg', `BASE=${localBase}`];
  const labelAndTagArguments = ['--label', `${SOURCE_HASH_LABEL}=${sourceHash}`, '--tag', FAULTS_IMAGE];
  const context = path.dirname(dockerfile);
  await runDockerBuild([...baseArguments, ...labelAndTagArguments, '--file', dockerfile, context], signal);
}

/**
 * Finds the base image of a machine that cannot reach a registry. This is the image in AETHEL_BASE_IMAGE, or else the
 * image that scripts/bootstrap/base-image.sh has created.
 *
 * @returns the name of the image, or null if there is no local base image
 */
export async function findLocalBaseImage(engine: ContainerRuntimeClient): Promise<string | null> {
  const configuredName = process.env['AETHEL_BASE_IMAGE'];
  if (configuredName !== undefined) return configuredName;

  const bootstrapImage = await inspectImage(engine, LOCAL_BASE_IMAGE);
  return bootstrapImage === null ? null : LOCAL_BASE_IMAGE;
}

/** Returns the local base image if there is one, and otherwise the public Node.js image. */
export async function chooseBaseImage(engine: ContainerRuntimeClient): Promise<BaseImage> {
  const localName = await findLocalBaseImage(engine);
  const name = localName ?? PUBLIC_BASE_IMAGE;
  const image = await inspectImage(engine, name);
  return { name, id: image?.id ?? '' };
}

/**
 * Runs `docker build` with the base image as the build argument BASE_IMAGE. If this process trusts additional CA
 * certificates, the build gets them as a secret.
 *
 * @throws BackendUnavailableError if the build fails
 */
export function buildOnBaseImage(
  base: BaseImage,
  args: readonly string[],
  signal: AbortSignal | undefined,
): Promise<void> {
  const certificatesFile = process.env['NODE_EXTRA_CA_CERTS'];
  const isBuildKitEnabled = process.env['DOCKER_BUILDKIT'] !== '0';
  // Only BuildKit supports secrets.
  const canPassCertificates =
    isBuildKitEnabled && certificatesFile !== undefined && existsSync(certificatesFile);
  const secretArguments = canPassCertificates ? ['--secret', `id=ca,src=${certificatesFile}`] : [];

  return runDockerBuild(['--build-arg', `BASE_IMAGE=${base.name}`, ...secretArguments, ...args], signal);
}

/** Returns the details of an image, or null if the engine does not have the image or does not respond. */
export async function inspectImage(
  engine: ContainerRuntimeClient,
  name: string,
): Promise<ImageDetails | null> {
  try {
    const image = await engine.container.dockerode.getImage(name).inspect();
    return {
      id: image.Id,
      labels: image.Config.Labels ?? {},
      ports: Object.keys(image.Config.ExposedPorts ?? {}),
    };
  } catch {
    return null;
  }
}

/** Hashes the base image, and the path and content of every input file, in a fixed order. */
function computeSourceHash(base: BaseImage, context: string, inputPaths: readonly string[]): string {
  const hash = createHash('sha256').update(`${base.name} ${base.id}\n`);
  const files = inputPaths.flatMap((inputPath) => listInputFiles(context, inputPath));

  for (const file of files.toSorted()) {
    const content = readFileSync(path.join(context, file));
    const contentHash = createHash('sha256').update(content).digest('hex');
    const portablePath = file.replaceAll(path.sep, '/');
    hash.update(`${portablePath} ${contentHash}\n`);
  }

  return hash.digest('hex').slice(0, SOURCE_HASH_HEX_DIGITS);
}

/** Lists the files at or below an input path, relative to the build context. Tests in a directory are left out. */
function listInputFiles(context: string, inputPath: string): readonly string[] {
  const fullPath = path.join(context, inputPath);
  if (statSync(fullPath).isFile()) return [inputPath];

  const entries = readdirSync(fullPath, { recursive: true, withFileTypes: true });
  const fileEntries = entries.filter((entry) => entry.isFile() && !entry.name.endsWith('.test.ts'));
  const files = fileEntries.map((entry) => path.relative(context, path.join(entry.parentPath, entry.name)));

  const testDirectory = path.join(inputPath, 'test', path.sep);
  return files.filter((file) => !file.startsWith(testDirectory));
}

async function runDockerBuild(args: readonly string[], signal: AbortSignal | undefined): Promise<void> {
  const child = spawn('docker', ['build', ...args], {
    env: process.env,
    stdio: ['ignore', 'pipe', 'pipe'],
    signal,
  });

  let lastLines: string[] = [];
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      const newLines = text.split('\n').filter((line) => line.trim() !== '');
      lastLines = [...lastLines, ...newLines].slice(-MAX_ERROR_LINES);
    });
  }

  const pendingExitCode = new Promise<number | null>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', resolve);
  });
  // If `docker` cannot be started or is aborted, there is no exit code.
  const exitCode = await pendingExitCode.catch(() => null);
  signal?.throwIfAborted();
  if (exitCode === 0) return;

  throw new BackendUnavailableError(
    `docker build failed\n${lastLines.join('\n')}\nthe image cannot be built`,
    'fix the error above; if no registry is reachable, set AETHEL_BASE_IMAGE to a local image',
  );
}
