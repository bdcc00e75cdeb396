/** The images of the node and of guests, built from a checkout. */
import { createHash } from 'node:crypto';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import type { ContainerRuntimeClient } from 'testcontainers';
import { BackendUnavailableError } from 'aethel-chaos/plugin';
import { ensureImage, inspectImage } from 'aethel-chaos/docker';

export const CHECKOUT = fileURLToPath(new URL('../../../', import.meta.url));
export const NODE_IMAGE = nodeImageOf();

/** The files that .dockerignore lets through. */
export const INGREDIENTS = [
  'Dockerfile',
  '.dockerignore',
  '.npmrc',
  'package.json',
  'package-lock.json',
  'scripts/build.ts',
  'scripts/licences.ts',
  'scripts/licences',
  'client/server-sent-events.ts',
  'node',
];

/** Each checkout has its own tag, so a build replaces neither the user's image nor that of another checkout's lab. */
export function nodeImageOf(checkout = CHECKOUT): string {
  return `aethel/node:lab-${createHash('sha256').update(path.resolve(checkout)).digest('hex').slice(0, 8)}`;
}

export function guestImageOf(checkout = CHECKOUT): string {
  return `${nodeImageOf(checkout)}-guest`;
}

/**
 * @returns the id of the image that `nodeImageOf` names now. Throws BackendUnavailableError where it cannot be built.
 */
export async function ensureNodeImage(
  engine: ContainerRuntimeClient,
  progress: (line: string) => void,
  signal: AbortSignal | undefined,
  checkout = CHECKOUT,
): Promise<string> {
  const recipe = { name: nodeImageOf(checkout), context: checkout, ingredients: INGREDIENTS, args: [] };
  return ensureImage(engine, recipe, progress, signal);
}

/** Builds the image of guests, always from this repository's source. Call `ensureNodeImage` first. */
export async function ensureGuestImage(
  engine: ContainerRuntimeClient,
  progress: (line: string) => void,
  signal: AbortSignal | undefined,
  checkout = CHECKOUT,
): Promise<void> {
  const file = fileURLToPath(new URL('guest.Dockerfile', import.meta.url));
  const args = ['--file', file, '--build-arg', `NODE_IMAGE=${nodeImageOf(checkout)}`];
  const ingredients = [...INGREDIENTS, 'sim', 'chaos', 'gate'];
  await ensureImage(
    engine,
    { name: guestImageOf(checkout), context: CHECKOUT, ingredients, args },
    progress,
    signal,
  );
}

/** Throws BackendUnavailableError unless the engine has this image, and its id is not `ours`. */
export async function requireOtherImage(
  engine: ContainerRuntimeClient,
  name: string,
  ours: string,
): Promise<void> {
  const image = await inspectImage(engine, name);
  if (image === null)
    throw new BackendUnavailableError(`the engine has no image ${name}`, 'pull or build it first');
  if (image.id === ours)
    throw new BackendUnavailableError(
      `${name} is the image under test`,
      'name another one, or run rolling-restart',
    );
}
