/** The container of a node, with the restrictions that docker-compose.yml has. */
import path from 'node:path';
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
    // could reach it and bypass the rules.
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

/** See guest.Dockerfile. */
const SOURCE = '/source';

/** @param program a module, from the project's root */
export function entryTo(program: string): string[] {
  return ['node', path.posix.join(SOURCE, program)];
}

/** The lab itself polls a node over HTTP after every start, so testcontainers need not wait. */
export class NoWait extends StartupCheckStrategy {
  async checkStartupState(): Promise<StartupStatus> {
    return 'SUCCESS';
  }
}
