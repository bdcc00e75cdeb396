/**
 * Registers a run with Ryuk, the clean-up container of testcontainers. Ryuk removes the containers, networks and
 * volumes of the run if the lab is killed. Its image comes from Docker Hub, so it may be unavailable. Only the
 * reaper (../reaper.ts) and `chaos clean` then remove them.
 */
import type { getReaper } from 'testcontainers';
import type { ContainerRuntimeClient } from 'testcontainers';
import { findLocalBaseImage } from './image.ts';

type RyukClient = Awaited<ReturnType<typeof getReaper>>;

/** The lab tries to start Ryuk only once per process, because pulling the image may take a long time to fail. */
let pendingRyuk: Promise<RyukClient | null> | undefined;

/** Makes Ryuk responsible for every resource that has the run's labels. Returns false if Ryuk is unavailable. */
export async function registerWithRyuk(engine: ContainerRuntimeClient, runId: string): Promise<boolean> {
  pendingRyuk ??= startRyuk(engine);
  const ryuk = await pendingRyuk;
  if (ryuk === null) return false;

  ryuk.addSession(runId);
  return true;
}

/** Starts Ryuk, or returns null if that is not possible. */
async function startRyuk(engine: ContainerRuntimeClient): Promise<RyukClient | null> {
  const isWorthTrying = await canObtainRyukImage(engine);
  if (!isWorthTrying) return null;

  const testcontainers = await import('testcontainers');
  return testcontainers.getReaper(engine).catch(() => null);
}

/** Returns false only if the engine lacks Ryuk's image and is known to be unable to pull it. */
async function canObtainRyukImage(engine: ContainerRuntimeClient): Promise<boolean> {
  // The user has named another image, which is assumed to be available.
  if ('RYUK_CONTAINER_IMAGE' in process.env) return true;

  // A locally built base image is a sign of an offline machine. Without that sign, assume that the pull will work.
  const localBaseImageName = await findLocalBaseImage(engine);
  if (localBaseImageName === null) return true;

  const filters = { reference: ['testcontainers/ryuk'] };
  const ryukImages = await engine.container.dockerode.listImages({ filters });
  return ryukImages.length > 0;
}
