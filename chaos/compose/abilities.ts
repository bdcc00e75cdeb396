/** Which capabilities a service lacks because of its settings or its image. No container runs to find that out. */
import type { ContainerRuntimeClient } from 'testcontainers';
import { getRunLabels } from '../backends/docker/engine.ts';
import type { Container } from '../backends/docker/engine.ts';
import type { Capability } from '../core/cluster.ts';
import type { Project } from './project.ts';

/** by capability: why */
export type Lacks = Readonly<Partial<Record<Capability, string>>>;

/** This file is part of glibc since 2.34, which the libfaketime of the side containers needs. */
const GLIBCS = ['x86_64', 'aarch64'].map((cpu) => `/usr/lib/${cpu}-linux-gnu/libc_malloc_debug.so.0`);

export function lacksInProject(name: string, { services }: Project): Lacks {
  const isShared = Object.entries(services).some(([other, { network_mode: mode }]) =>
    other === name ? mode !== undefined : mode === `service:${name}`,
  );
  if (isShared)
    return { startElsewhere: 'it has no network for itself', clock: 'it has no network for itself' };
  const isFixed = JSON.stringify(services[name]?.['networks'] ?? {}).includes('"ipv4_address"');
  return isFixed ? { startElsewhere: 'its address is fixed' } : {};
}

export async function lacksInContainer(container: Container): Promise<Lacks> {
  const has = (path: string): Promise<boolean> =>
    container.infoArchive({ path }).then(
      () => true,
      () => false,
    );
  if (!(await has('/bin/sh')))
    return { startCpuHogs: 'its image has no shell', clock: 'its image has no shell' };
  for (const file of GLIBCS) if (await has(file)) return {};
  return { clock: 'its image is neither Debian 12, Ubuntu 22.04 nor a later one' };
}

/** @returns nothing for an image that is not on this machine */
export async function lacksInImage(
  engine: ContainerRuntimeClient,
  image: string,
  runId: string,
): Promise<Lacks> {
  const container = await engine.container.dockerode
    .createContainer({
      Image: image,
      Cmd: ['none'],
      Labels: getRunLabels(runId),
      HostConfig: { NetworkMode: 'none' },
    })
    .catch(() => null);
  try {
    return container === null ? {} : await lacksInContainer(container);
  } finally {
    await container?.remove({ v: true });
  }
}
