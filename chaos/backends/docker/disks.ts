/**
 * Disks for containers, through the Docker API alone. A privileged helper container makes a disk (../disk.ts) and keeps
 * it mounted. A volume gives the same device to the nodes. Removing the run's containers and volumes frees everything.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { errorMessage } from '../../core/util/error-message.ts';
import { FaultError } from '../../core/fault.ts';
import { Disk } from '../disk.ts';
import type { Bash } from '../disk.ts';
import { REMEDIES } from './engine-features.ts';
import { getRunLabels } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

const MOUNT_POINT = '/images/disk';
const UNPREPARED = 'the cluster was opened without separate disks for the nodes';

interface User {
  /** of its container */
  readonly id: string;
  readonly disk: Disk | null;
}

/** The disks of one run. */
export class Disks {
  /** why the run has no disks, or not all that it needs; null: it has */
  lack: string | null = UNPREPARED;
  readonly #engine: ContainerRuntimeClient;
  readonly #runId: string;
  readonly #byVolume = new Map<string, Disk>();
  #count = 0;

  constructor(engine: ContainerRuntimeClient, runId: string) {
    this.#engine = engine;
    this.#runId = runId;
  }

  /**
   * Creates a volume on a disk of its own.
   * @param from a volume whose files it gets
   * @returns its name; null if the engine cannot do it, and `lack` then says why
   */
  async create(from?: string): Promise<string | null> {
    if (this.lack === UNPREPARED) this.lack = null;
    const volume = `aethel-lab-${this.#runId}-disk-${(this.#count += 1)}`;
    try {
      this.#byVolume.set(volume, await this.#make(volume, from));
      return volume;
    } catch (error) {
      const [reason] = errorMessage(error).trim().split('\n');
      this.lack = `the engine cannot create a disk (${reason}); ${REMEDIES.disk}`;
      return null;
    }
  }

  findByVolume(volume: string | null): Disk | null {
    return this.#byVolume.get(volume ?? '') ?? null;
  }

  /** A disk can lose its power only if every container lets go of it. @throws FaultError */
  async refuseOtherUsers(nodes: readonly User[]): Promise<void> {
    const volumes = [...this.#byVolume].filter(([, disk]) => nodes.some((node) => node.disk === disk));
    const filters = { volume: volumes.map(([name]) => name) };
    const running = await this.#engine.container.dockerode.listContainers({ filters });
    const other = running.find(({ Id }) => !nodes.some(({ id }) => id === Id));
    if (other !== undefined)
      throw new FaultError(`the container ${other.Names[0]?.slice(1)} also uses the disk`);
  }

  async #make(volume: string, from: string | undefined): Promise<Disk> {
    const { container } = this.#engine;
    const Labels = getRunLabels(this.#runId);
    const helper = await container.dockerode.createContainer({
      name: volume,
      Image: FAULTS_IMAGE,
      Labels,
      Volumes: { '/images': {} },
      HostConfig: {
        Privileged: true,
        NetworkMode: 'none',
        Init: true,
        Binds: from ? [`${from}:/from:ro`] : [],
      },
    });
    await helper.start();
    const bash: Bash = async (script, ...args) => {
      const { exitCode, output } = await container.exec(helper, ['bash', '-ec', script, 'disk', ...args]);
      if (exitCode !== 0) throw new FaultError(output.trim());
      return output.trim();
    };
    // A container's own /dev lacks the loop devices that the kernel adds later.
    await bash('mount -t devtmpfs devtmpfs /dev; mkdir "$1"', MOUNT_POINT);
    const disk = await Disk.mount(bash, MOUNT_POINT);
    // The volume must not name /dev/loopN: after a reboot, a leftover container would mount whatever has that number
    // then. A path through the helper's root ends with the helper.
    const link = 'ln -s ".$(findmnt --noheadings --output SOURCE "$1")" "/$2"';
    await bash(`${link}; if [ -d /from ]; then cp -a /from/. "$1"; fi`, MOUNT_POINT, volume);
    const device = `/proc/${(await helper.inspect()).State.Pid}/root/${volume}`;
    await container.dockerode.createVolume({ Name: volume, Labels, DriverOpts: { type: 'ext4', device } });
    return disk;
  }
}
