/**
 * Names and builds the Docker images for tests that run the nodes in containers (./cluster.ts). The node image is the
 * product under test. The guest image adds the source of the tests to the node image, so that a container can run a
 * test program such as a malicious cluster member.
 */
import { createHash } from 'node:crypto';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ContainerRuntimeClient } from 'testcontainers';
import { BackendUnavailableError } from 'aethel-chaos/plugin';
import type { LabBackend } from 'aethel-chaos/plugin';
import { connectEngine, ensureFaultsImage, ensureImage, inspectImage } from 'aethel-chaos/docker';

/** The root directory of the checkout that this code runs from. Functions below can also take another checkout. */
export const CHECKOUT = fileURLToPath(new URL('../../../', import.meta.url));
/** The name of the node image that is built from this repository. */
export const NODE_IMAGE = getNodeImageName();

/**
 * The files and directories from which the node image is built. They match the files that .dockerignore lets into the
 * build.
 */
export const NODE_IMAGE_INPUTS = [
  'Dockerfile',
  '.dockerignore',
  '.npmrc',
  'package.json',
  'package-lock.json',
  'scripts/build.ts',
  'scripts/licences.ts',
  'scripts/licences',
  'client/server-sent-events.ts',
  'client/text-blocks.ts',
  'node',
];

/**
 * Returns the name of the node image for a checkout. Each checkout has its own tag, so a build replaces neither the
 * user's own image nor the image of another checkout.
 */
export function getNodeImageName(checkout = CHECKOUT): string {
  const pathHash = createHash('sha256').update(path.resolve(checkout)).digest('hex');
  return `aethel/node:lab-${pathHash.slice(0, 8)}`;
}

export function getGuestImageName(checkout = CHECKOUT): string {
  return `${getNodeImageName(checkout)}-guest`;
}

/**
 * Builds the node image of a checkout, unless that image is already up to date.
 *
 * @returns The id of the image.
 * @throws BackendUnavailableError if the image cannot be built.
 */
export async function ensureNodeImage(
  engine: ContainerRuntimeClient,
  progress: (line: string) => void,
  signal: AbortSignal | undefined,
  checkout = CHECKOUT,
): Promise<string> {
  const buildOptions = {
    name: getNodeImageName(checkout),
    context: checkout,
    inputPaths: NODE_IMAGE_INPUTS,
    args: [],
  };
  return ensureImage(engine, buildOptions, progress, signal);
}

/**
 * Builds the guest image. Call `ensureNodeImage` first.
 *
 * @param checkout Selects the node image to build on. The source of the tests always comes from `CHECKOUT`.
 */
export async function ensureGuestImage(
  engine: ContainerRuntimeClient,
  progress: (line: string) => void,
  signal: AbortSignal | undefined,
  checkout = CHECKOUT,
): Promise<void> {
  const dockerfile = fileURLToPath(new URL('guest.Dockerfile', import.meta.url));
  const buildOptions = {
    name: getGuestImageName(checkout),
    context: CHECKOUT,
    inputPaths: [...NODE_IMAGE_INPUTS, 'sim', 'chaos', 'gate'],
    args: ['--file', dockerfile, '--build-arg', `NODE_IMAGE=${getNodeImageName(checkout)}`],
  };
  await ensureImage(engine, buildOptions, progress, signal);
}

/** Builds all images that the clusters of this backend may need. Two builds of one image at the same time collide. */
export async function buildImages(
  backend: LabBackend,
  progress: (line: string) => void,
  signal: AbortSignal,
  checkout = CHECKOUT,
): Promise<void> {
  if (backend !== 'containers') return;

  const engine = await connectEngine();
  await ensureFaultsImage(engine, progress, signal);
  await ensureNodeImage(engine, progress, signal, checkout);
  await ensureGuestImage(engine, progress, signal, checkout);
}

/**
 * Checks the image from which an upgrade test starts.
 *
 * @throws BackendUnavailableError if the engine lacks the image, or if it is the same as the image under test.
 */
export async function requireDifferentImage(
  engine: ContainerRuntimeClient,
  name: string,
  imageUnderTestId: string,
): Promise<void> {
  const image = await inspectImage(engine, name);
  if (image === null)
    throw new BackendUnavailableError(`Docker has no image named ${name}`, 'pull or build it first');
  if (image.id === imageUnderTestId)
    throw new BackendUnavailableError(
      `${name} is the same image as the one under test, so there is nothing to upgrade`,
      'pass an older image with --var from=IMAGE, or run the scenario rolling-restart instead',
    );
}
