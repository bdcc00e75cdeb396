/**
 * Creates the disks on which containers keep their data during a run with disk faults, using only the Docker API.
 *
 * For each disk, a privileged helper container creates a file system on a loop device (../disk.ts) and keeps it
 * mounted. A Docker volume makes the same device available to the nodes. Removing the containers and volumes of the run
 * frees all these resources.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { getErrorMessage } from '../../core/util/error-message.ts';
import { FaultError } from '../../core/fault.ts';
import { Disk } from '../disk.ts';
import type { BashRunner } from '../disk.ts';
import { REMEDY_BY_FEATURE } from './engine-features.ts';
import { getRunLabels } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

/** The path at which the helper container mounts its disk. */
const MOUNT_POINT = '/images/disk';

const NO_DISKS_REQUESTED_REASON = 'the cluster was opened without separate disks for the nodes';

/** A node that may keep its data on one of the disks. */
interface DiskUser {
  /** The id of the node's container. */
  readonly id: string;
  readonly disk: Disk | null;
}

/** The disks of one run. */
export class Disks {
  /** The reason why disk faults cannot be injected in this run, or null if the run has all the disks that it needs. */
  unavailableReason: string | null = NO_DISKS_REQUESTED_REASON;
  readonly #engine: ContainerRuntimeClient;
  readonly #runId: string;
  readonly #disksByVolume = new Map<string, Disk>();
  #lastDiskNumber = 0;

  constructor(engine: ContainerRuntimeClient, runId: string) {
    this.#engine = engine;
    this.#runId = runId;
  }

  /**
   * Creates a new disk, and a volume through which a node can mount it.
   *
   * @param sourceVolume A volume whose files are copied to the new disk. By default, the disk is empty.
   * @returns the name of the new volume, or null if the engine cannot create a disk. In that case, `unavailableReason`
   *   gives the reason.
   */
  async create(sourceVolume?: string): Promise<string | null> {
    // The run does use disks, so the initial reason no longer applies. The reason from an earlier failure is kept.
    if (this.unavailableReason === NO_DISKS_REQUESTED_REASON) this.unavailableReason = null;
    this.#lastDiskNumber += 1;
    const volume = `aethel-lab-${this.#runId}-disk-${this.#lastDiskNumber}`;

    try {
      const disk = await this.#createDiskAndVolume(volume, sourceVolume);
      this.#disksByVolume.set(volume, disk);
      return volume;
    } catch (error) {
      const [firstErrorLine] = getErrorMessage(error).trim().split('\n');
      this.unavailableReason = `the Docker engine cannot create a disk (${firstErrorLine}); ${REMEDY_BY_FEATURE.disk}`;
      return null;
    }
  }

  /** Returns the disk behind a volume, or null if `volume` is null or was not created by this class. */
  findByVolume(volume: string | null): Disk | null {
    return this.#disksByVolume.get(volume ?? '') ?? null;
  }

  /**
   * Checks that only these nodes use their disks. A power loss can be simulated only after every container has
   * unmounted the disk.
   *
   * @throws FaultError if another running container uses one of the disks
   */
  async requireExclusiveUse(nodes: readonly DiskUser[]): Promise<void> {
    const volumes: string[] = [];
    for (const [volume, disk] of this.#disksByVolume) {
      if (nodes.some((node) => node.disk === disk)) volumes.push(volume);
    }

    const filters = { volume: volumes };
    const containersWithVolume = await this.#engine.container.dockerode.listContainers({ filters });
    const nodeIds = new Set(nodes.map((node) => node.id));
    const otherContainer = containersWithVolume.find((container) => !nodeIds.has(container.Id));
    if (otherContainer === undefined) return;

    // The engine reports a container's name with a leading slash.
    const containerName = otherContainer.Names[0]?.slice(1);
    throw new FaultError(
      `cannot inject the disk fault, because the container ${containerName} also uses the disk; give the node ` +
        'a volume that no other container mounts',
    );
  }

  async #createDiskAndVolume(volume: string, sourceVolume: string | undefined): Promise<Disk> {
    const containerClient = this.#engine.container;
    const labels = getRunLabels(this.#runId);

    const helper = await containerClient.dockerode.createContainer({
      name: volume,
      Image: FAULTS_IMAGE,
      Labels: labels,
      Volumes: { '/images': {} },
      HostConfig: {
        Privileged: true,
        NetworkMode: 'none',
        Init: true,
        Binds: sourceVolume ? [`${sourceVolume}:/from:ro`] : [],
      },
    });
    await helper.start();

    const runInHelper: BashRunner = async (script, ...args) => {
      // The first argument after the script becomes $0, so `args` start at $1.
      const command = ['bash', '-ec', script, 'disk', ...args];
      const { exitCode, output } = await containerClient.exec(helper, command);
      if (exitCode !== 0) throw new FaultError(output.trim());
      return output.trim();
    };

    // A container's own /dev does not show the loop devices that the kernel adds after the container has started.
    await runInHelper('mount -t devtmpfs devtmpfs /dev; mkdir "$1"', MOUNT_POINT);
    const disk = await Disk.mount(runInHelper, MOUNT_POINT);

    // The volume must not refer to /dev/loopN directly. After a reboot, a leftover container would mount whichever
    // device has that number then. The volume refers to a symbolic link inside the helper, which disappears with it.
    //
    // `findmnt` prints /dev/loopN, so the link is /<volume> -> ./dev/loopN.
    const createLinkCommand = 'ln -s ".$(findmnt --noheadings --output SOURCE "$1")" "/$2"';
    // The script creates the link, and then copies the files of the source volume, if there is one.
    await runInHelper(
      `${createLinkCommand}; if [ -d /from ]; then cp -a /from/. "$1"; fi`,
      MOUNT_POINT,
      volume,
    );

    // The engine reaches the link through /proc/<pid>/root, which leads to the helper's file system.
    const helperInspection = await helper.inspect();
    const device = `/proc/${helperInspection.State.Pid}/root/${volume}`;

    await containerClient.dockerode.createVolume({
      Name: volume,
      Labels: labels,
      DriverOpts: { type: 'ext4', device },
    });
    return disk;
  }
}
