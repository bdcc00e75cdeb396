/**
 * The volume with a node's state. The lab fills it, or damages the store on it. A small disk is a file system in
 * memory, kept by a container of its own.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { FaultError } from '../../kernel/fault.ts';
import { placeOfDamage } from '../lab-node.ts';
import type { Damage } from '../lab-node.ts';
import { DISK_MEGABYTES } from '../small-disk.ts';
import { executeIn, labelsOf, runOnce } from './engine.ts';
import type { Container } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';

const NODE_USER = '1000:1000';
const STORE = 'store/data.mdb';
const STORE_COPY = 'lab-copy';

type Locate = () => Promise<{ readonly volume: string; readonly subpath: string }>;

export class NodeVolume {
  /** of the small disk's volume */
  readonly name: string;
  readonly #locate: Locate;
  readonly #engine: ContainerRuntimeClient;
  readonly #node: string;
  readonly #runId: string;
  #diskKeeper: Container | null = null;

  /** @param node name of the node */
  constructor(engine: ContainerRuntimeClient, node: string, runId: string, locate: Locate) {
    this.#locate = locate;
    this.#engine = engine;
    this.#node = node;
    this.#runId = runId;
    this.name = `aethel-lab-${runId}-${node}`;
  }

  /** A file system in memory disappears with the last container that uses it, so this container stays. */
  async keepDisk(): Promise<string> {
    const { dockerode } = this.#engine.container;
    await dockerode.createVolume({
      Name: this.name,
      Labels: labelsOf(this.#runId),
      DriverOpts: {
        type: 'tmpfs',
        device: 'tmpfs',
        o: `size=${DISK_MEGABYTES}m,uid=1000,gid=1000,mode=0750`,
      },
    });
    const keeper = await dockerode.createContainer({
      Image: FAULTS_IMAGE,
      User: NODE_USER,
      Labels: labelsOf(this.#runId),
      HostConfig: {
        NetworkMode: 'none',
        CapDrop: ['ALL'],
        Init: true,
        Binds: [`${this.name}:/volume`],
      },
    });
    await keeper.start();
    this.#diskKeeper = keeper;
    return this.name;
  }

  async fillDisk(): Promise<void> {
    const write = (bytes: number): string => `dd if=/dev/zero bs=${bytes} 2>/dev/null >> lab-filler`;
    await this.#onDisk(`${write(65_536)}; ${write(1)}; true`);
  }

  async emptyDisk(): Promise<void> {
    await this.#onDisk('rm -f lab-filler');
  }

  async freeBytes(): Promise<number> {
    return Number((await this.#onDisk('df --output=avail -B1 .')).split('\n').at(-1));
  }

  async damageStore(how: 'torn' | 'flipped', seed: number): Promise<Damage> {
    const [size = '0', before = ''] = (
      await this.run(`cp ${STORE} ${STORE_COPY} && stat -c %s ${STORE} && sha256sum < ${STORE}`)
    ).split('\n');
    const bytes = Number(size);
    const { at, bit } = placeOfDamage(seed, bytes);
    const read = `old=$(od -An -tu1 -j${at} -N1 ${STORE})`;
    const write = `dd of=${STORE} bs=1 seek=${at} conv=notrunc status=none`;
    const turn = `${read}; printf "\\x$(printf %x $((old ^ ${1 << bit})))" | ${write}`;
    const after = await this.run(
      `${how === 'torn' ? `truncate -s ${at} ${STORE}` : turn} && sha256sum < ${STORE}`,
    );
    return { bytes, at, before, after };
  }

  async restoreStore(): Promise<void> {
    await this.run(`cp ${STORE_COPY} ${STORE}`);
  }

  async #onDisk(script: string): Promise<string> {
    if (this.#diskKeeper === null) throw new FaultError(`${this.#node} has no disk of its own`);
    return executeIn(this.#diskKeeper, ['sh', '-c', `cd /volume; ${script}`]);
  }

  /** Runs a script as the node's user, while the node is down. @returns its output. Throws FaultError. */
  async run(script: string): Promise<string> {
    const { volume, subpath } = await this.#locate();
    const { code, output } = await runOnce(this.#engine, {
      runId: this.#runId,
      image: FAULTS_IMAGE,
      script: `set -e; cd /volume/${subpath}; ${script}`,
      volume,
      user: NODE_USER,
    });
    if (code !== 0) throw new FaultError(`${this.#node}: its volume: ${output}`);
    return output;
  }
}
