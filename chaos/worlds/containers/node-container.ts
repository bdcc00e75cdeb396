/** The container of a node, with the restrictions that docker-compose.yml has. */
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { GenericContainer, StartupCheckStrategy } from 'testcontainers';
import type { StartupStatus } from 'testcontainers';
import { HTTP_PORT } from '../ports.ts';

export class NodeContainer extends GenericContainer {
  readonly #network: string;
  readonly #mounts: readonly object[];

  constructor(image: string, network: string, mounts: readonly object[]) {
    super(image);
    this.#network = network;
    this.#mounts = mounts;
    // Not withNetwork + withNetworkAliases: that would put the node on Docker's default bridge as well, where its peers
    // could reach it past the rules.
    this.networkMode = network;
    this.createOpts.NetworkingConfig = { EndpointsConfig: { [network]: { Aliases: ['node'] } } };
  }

  protected override async beforeContainerCreated(): Promise<void> {
    Object.assign(this.hostConfig, {
      PortBindings: { [`${HTTP_PORT}/tcp`]: [{ HostIp: '127.0.0.1', HostPort: '' }] },
      Mounts: this.#mounts,
      ReadonlyRootfs: true,
      Tmpfs: { '/tmp': 'size=16m,mode=1777' },
      CapDrop: ['ALL'],
      SecurityOpt: ['no-new-privileges:true'],
      Init: true,
      PidsLimit: 128,
      Memory: 512 * 1024 * 1024,
    });
    if (this.createOpts.NetworkingConfig?.EndpointsConfig?.[this.#network] === undefined) {
      throw new Error('the node would start outside the lab network');
    }
  }
}

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
const SOURCE = '/source';

/** What a program of this project needs that is not in the image. It is lent to the container, to be read only. */
export const SOURCE_MOUNTS: readonly object[] = [
  'package.json',
  'node_modules',
  'node',
  'sim',
  'chaos',
  'test/versions',
].map((name) => ({
  Type: 'bind',
  Source: path.join(ROOT, name),
  Target: path.posix.join(SOURCE, name),
  ReadOnly: true,
}));

/** @param program a module, from the project's root */
export function entryTo(program: string): string[] {
  return ['node', path.posix.join(SOURCE, program)];
}

/** Whether a node is up is asked over HTTP, here as after every restart; testcontainers need not wait as well. */
export class NoWait extends StartupCheckStrategy {
  async checkStartupState(): Promise<StartupStatus> {
    return 'SUCCESS';
  }
}
