/** The disks of a target: volumes of the lab's own copy, each on a file system that can be full or lose its power. */
import { execFile } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { promisify } from 'node:util';
import { FaultError, FaultUnsupportedError } from '../kernel/fault.ts';
import { mountPowerDisk } from '../backends/power-disk.ts';
import { mapValues } from './project.ts';
import type { Project } from './project.ts';
import type { Service, Target } from './target.ts';

/** Space for the logs that etcd and PostgreSQL preallocate. The file is sparse. */
const DISK_MEGABYTES = 1_024;

interface Mount {
  readonly Type: string;
  readonly Source: string;
  readonly Destination: string;
}

/**
 * Gives each disk a volume, unless it has one. Each replica gets its own.
 * @throws FaultUnsupportedError if the data would not be in a plain volume
 */
export function withDisks(project: Project, target: Pick<Target, 'services'>): Project {
  const services = mapValues(project.services, (service, name) => {
    const [disk, { volumes = [] }] = [target.services[name]?.disk, service];
    if (disk === undefined) return service;
    const mount = volumes.find((one) => one.target === disk);
    if (mount === undefined) return { ...service, volumes: [...volumes, { type: 'volume', target: disk }] };
    const { driver = 'local', driver_opts: options } = project.volumes[mount.source ?? ''] ?? {};
    if (
      mount.type !== 'volume' ||
      driver !== 'local' ||
      options !== undefined ||
      mount.volume?.subpath !== undefined
    )
      throw new FaultUnsupportedError(`${disk} of ${name} is not a plain volume of the project`);
    return service;
  });
  return { ...project, services };
}

/** @returns where the engine keeps the volume. @throws FaultUnsupportedError */
export function diskOf(mounts: readonly Mount[], { disk }: Pick<Service, 'disk'>): string | null {
  if (disk === undefined) return null;
  const below = mounts.find(({ Destination }) => Destination.startsWith(`${disk}/`));
  if (below !== undefined) throw new FaultUnsupportedError(`${below.Destination} is not on the disk ${disk}`);
  const mount = mounts.find(({ Type, Destination }) => Type === 'volume' && Destination === disk);
  if (mount === undefined) throw new FaultUnsupportedError(`${disk} is not a volume`);
  return mount.Source;
}

/** Call this before the containers start. @throws FaultUnsupportedError */
export function mountDisk(directory: string): void {
  if (!mountPowerDisk(directory, DISK_MEGABYTES))
    throw new FaultUnsupportedError('disk faults need root, loop devices, and an engine on this machine');
}

/**
 * Flushes what the project wrote during set-up, so that it survives a power cut as it would after a day in service.
 * @throws FaultError if it wrote nothing: then its data is elsewhere, and a fault of this disk proves nothing
 */
export async function flushDisk(directory: string, node: string): Promise<void> {
  if (readdirSync(directory).length === 0) throw new FaultError(`${node} has no files on its disk`);
  await promisify(execFile)('sync', ['--file-system', directory]);
}
