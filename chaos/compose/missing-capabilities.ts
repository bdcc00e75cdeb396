/**
 * Finds the capabilities that a compose service lacks because of its settings or its image. A capability is something
 * that a fault needs from a node, such as a clock that can be shifted. `target check` and the cluster use the result to
 * explain why a fault is unsupported. No container has to run for these checks.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { getRunLabels } from '../backends/docker/engine.ts';
import type { Container } from '../backends/docker/engine.ts';
import type { Capability } from '../core/cluster.ts';
import type { Project } from './project.ts';

/** Maps each missing capability to the reason why it is missing. */
export type MissingCapabilities = Readonly<Partial<Record<Capability, string>>>;

/**
 * An image has one of these files if its glibc is version 2.34 or later. The lab shifts clocks with libfaketime, and
 * its build of that library needs such a glibc.
 */
const RECENT_GLIBC_FILES = ['x86_64', 'aarch64'].map(
  (architecture) => `/usr/lib/${architecture}-linux-gnu/libc_malloc_debug.so.0`,
);

/**
 * Returns the capabilities that the service's network settings in the compose files rule out:
 *
 * - `startElsewhere` restarts a node at another address.
 * - `clock` shifts a node's clock. The lab must recreate the container for that, which needs a network of its own.
 */
export function findMissingCapabilitiesInProject(
  serviceName: string,
  { services }: Project,
): MissingCapabilities {
  const lacksExclusiveNetwork = Object.entries(services).some(([name, service]) => {
    // Either the service itself sets a `network_mode`, or another service joins its network.
    if (name === serviceName) return service.network_mode !== undefined;
    return service.network_mode === `service:${serviceName}`;
  });
  if (lacksExclusiveNetwork) {
    return {
      startElsewhere: 'the service has no network of its own (see `network_mode`)',
      clock: 'the service has no network of its own (see `network_mode`)',
    };
  }

  // Searching the JSON text finds the key in any of the service's networks.
  const networkSettings = JSON.stringify(services[serviceName]?.['networks'] ?? {});
  const hasFixedAddress = networkSettings.includes('"ipv4_address"');
  return hasFixedAddress ? { startElsewhere: 'the service has a fixed IP address (`ipv4_address`)' } : {};
}

/** Returns the capabilities that need files which the container does not have. */
export async function findMissingCapabilitiesInContainer(container: Container): Promise<MissingCapabilities> {
  const hasFile = (path: string): Promise<boolean> =>
    container.infoArchive({ path }).then(
      () => true,
      () => false,
    );

  const hasShell = await hasFile('/bin/sh');
  if (!hasShell)
    return { startCpuHogs: 'its image has no shell (/bin/sh)', clock: 'its image has no shell (/bin/sh)' };

  for (const file of RECENT_GLIBC_FILES) {
    if (await hasFile(file)) return {};
  }
  return {
    clock: 'its image lacks glibc 2.34 or later. Use an image based on Debian 12, Ubuntu 22.04 or later',
  };
}

/**
 * Returns the capabilities that need files which the image does not have. The function examines a temporary container,
 * which it never starts. If the image is not on this machine, no capability is reported as missing.
 */
export async function findMissingCapabilitiesInImage(
  engine: ContainerRuntimeClient,
  image: string,
  runId: string,
): Promise<MissingCapabilities> {
  const container = await engine.container.dockerode
    .createContainer({
      Image: image,
      // The engine requires a command, but this placeholder is never run.
      Cmd: ['none'],
      Labels: getRunLabels(runId),
      HostConfig: { NetworkMode: 'none' },
    })
    .catch(() => null);

  try {
    return container === null ? {} : await findMissingCapabilitiesInContainer(container);
  } finally {
    // The option `v` also removes the container's anonymous volumes.
    await container?.remove({ v: true });
  }
}
