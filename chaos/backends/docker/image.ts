/**
 * Makes sure that an image was built from the present source. The image has a label with a hash of all its inputs,
 * and is built again if that hash differs.
 */
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ContainerRuntimeClient } from 'testcontainers';
import { BackendUnavailableError } from '../../core/cluster.ts';

/** The side container's image: chaos/backends/docker/faults.Dockerfile. */
export const FAULTS_IMAGE = process.env['AETHEL_FAULTS_IMAGE'] ?? 'aethel/faults:1';
export const SOURCE_LABEL = 'aethel.source';
const LOCAL_BASE = 'aethel/base:24';
const PUBLIC_BASE = 'node:24-bookworm-slim';
const OUTPUT_LINES_KEPT = 30;

interface Recipe {
  readonly name: string;
  readonly context: string;
  /** the files and directories of the context that it is built from */
  readonly ingredients: readonly string[];
  /** for `docker build` */
  readonly args: readonly string[];
}

/** @returns the id of the image. @throws BackendUnavailableError where it cannot be built */
export async function ensureImage(
  engine: ContainerRuntimeClient,
  { name, context, ingredients, args }: Recipe,
  progress: (line: string) => void,
  signal: AbortSignal | undefined,
): Promise<string> {
  const base = await baseImage(engine);
  const source = hashOf(base, context, ingredients);
  const present = await inspectImage(engine, name);
  if (present !== null && present.labels[SOURCE_LABEL] === source) return present.id;
  progress(`building ${name} on ${base.name}`);
  const names = ['--label', `${SOURCE_LABEL}=${source}`, '--tag', name];
  await buildOnBase(base, [...names, ...args, context], signal);
  const built = await inspectImage(engine, name);
  if (built === null)
    throw new BackendUnavailableError(`${name} is not there after its build`, 'see docker images');
  return built.id;
}

/**
 * Builds the image of the side containers if it is missing, or comes from another Dockerfile. An image that the user
 * has named is taken as it is. Throws BackendUnavailableError.
 */
export async function ensureFaultsImage(
  engine: ContainerRuntimeClient,
  progress: (line: string) => void,
  signal: AbortSignal | undefined,
): Promise<void> {
  const file = fileURLToPath(new URL('faults.Dockerfile', import.meta.url));
  // scripts/bootstrap/base-image.sh sets the same label.
  const source = createHash('sha256').update(readFileSync(file)).digest('hex');
  const present = await inspectImage(engine, FAULTS_IMAGE);
  if (present !== null && (present.labels[SOURCE_LABEL] === source || 'AETHEL_FAULTS_IMAGE' in process.env))
    return;
  progress(`building ${FAULTS_IMAGE}`);
  const base = await localBaseImage(engine);
  const from = base === null ? [] : ['--network', 'host', '--build-arg', `BASE=${base}`];
  const names = ['--label', `${SOURCE_LABEL}=${source}`, '--tag', FAULTS_IMAGE];
  await dockerBuild([...from, ...names, '--file', file, path.dirname(file)], signal);
}

/** The base image for a machine without a registry: AETHEL_BASE_IMAGE, or that of scripts/bootstrap/base-image.sh. */
export async function localBaseImage(engine: ContainerRuntimeClient): Promise<string | null> {
  return (
    process.env['AETHEL_BASE_IMAGE'] ??
    ((await inspectImage(engine, LOCAL_BASE)) === null ? null : LOCAL_BASE)
  );
}

interface BaseImage {
  readonly name: string;
  readonly id: string;
}

export async function baseImage(engine: ContainerRuntimeClient): Promise<BaseImage> {
  const name = (await localBaseImage(engine)) ?? PUBLIC_BASE;
  return { name, id: (await inspectImage(engine, name))?.id ?? '' };
}

/** `docker build`, with the certificates that this process trusts. Throws BackendUnavailableError. */
export function buildOnBase(
  base: BaseImage,
  args: readonly string[],
  signal: AbortSignal | undefined,
): Promise<void> {
  const ca = process.env['NODE_EXTRA_CA_CERTS'];
  const canPassSecrets = process.env['DOCKER_BUILDKIT'] !== '0';
  const secrets = canPassSecrets && ca !== undefined && existsSync(ca) ? ['--secret', `id=ca,src=${ca}`] : [];
  return dockerBuild(['--build-arg', `BASE_IMAGE=${base.name}`, ...secrets, ...args], signal);
}

interface Image {
  readonly id: string;
  readonly labels: Readonly<Record<string, string>>;
  /** those that it exposes, like `80/tcp` */
  readonly ports: readonly string[];
}

export async function inspectImage(engine: ContainerRuntimeClient, name: string): Promise<Image | null> {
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

/** Hashes the base image and every file, by name and content, in a fixed order. */
function hashOf(base: BaseImage, context: string, ingredients: readonly string[]): string {
  const hash = createHash('sha256').update(`${base.name} ${base.id}\n`);
  for (const file of ingredients.flatMap((name) => filesOf(context, name)).toSorted()) {
    const content = createHash('sha256')
      .update(readFileSync(path.join(context, file)))
      .digest('hex');
    hash.update(`${file.replaceAll(path.sep, '/')} ${content}\n`);
  }
  return hash.digest('hex').slice(0, 16);
}

function filesOf(context: string, name: string): readonly string[] {
  if (statSync(path.join(context, name)).isFile()) return [name];
  return readdirSync(path.join(context, name), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.endsWith('.test.ts'))
    .map((entry) => path.relative(context, path.join(entry.parentPath, entry.name)))
    .filter((file) => !file.startsWith(path.join(name, 'test', path.sep)));
}

async function dockerBuild(args: readonly string[], signal: AbortSignal | undefined): Promise<void> {
  const lines: string[] = [];
  const child = spawn('docker', ['build', ...args], {
    env: process.env,
    stdio: ['ignore', 'pipe', 'pipe'],
    ...(signal === undefined ? {} : { signal }),
  });
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      lines.push(...text.split('\n').filter((line) => line.trim() !== ''));
      lines.splice(0, lines.length - OUTPUT_LINES_KEPT);
    });
  }
  const code = await new Promise<number | null>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', resolve);
  }).catch(() => null);
  signal?.throwIfAborted();
  if (code === 0) return;
  throw new BackendUnavailableError(
    `docker build failed\n${lines.join('\n')}\nthe image cannot be built`,
    'without a registry, set AETHEL_BASE_IMAGE to a local image',
  );
}
