/**
 * Ryuk is the reaper of testcontainers: it removes a run's containers, networks and volumes if the lab is killed. It is
 * an image from Docker Hub. Without it, `chaos clean` does that work.
 */
import type { getReaper } from 'testcontainers';
import type { ContainerRuntimeClient } from 'testcontainers';
import { localBaseImage } from './image.ts';

/** One attempt per process, because a pull may take long to fail. */
let ryuk: Promise<Awaited<ReturnType<typeof getReaper>> | null> | undefined;

/** Makes Ryuk watch everything that has the run's labels. @returns false if its image cannot be had */
export async function registerWithRyuk(engine: ContainerRuntimeClient, runId: string): Promise<boolean> {
  ryuk ??= mayBeAvailable(engine).then(async (may) =>
    may ? (await import('testcontainers')).getReaper(engine).catch(() => null) : null,
  );
  const reaper = await ryuk;
  reaper?.addSession(runId);
  return reaper !== null;
}

/** A local base image means that the machine reaches no registry. */
async function mayBeAvailable(engine: ContainerRuntimeClient): Promise<boolean> {
  if ('RYUK_CONTAINER_IMAGE' in process.env || (await localBaseImage(engine)) === null) return true;
  const filters = { reference: ['testcontainers/ryuk'] };
  return (await engine.container.dockerode.listImages({ filters })).length > 0;
}
