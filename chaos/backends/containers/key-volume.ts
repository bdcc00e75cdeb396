/**
 * The cluster's key in a volume, as docker-compose.yml keeps it. The node's own commands make and change it, each in a
 * container of its own.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { FaultError } from '../../kernel/fault.ts';
import type { KeyStep } from '../site.ts';
import { demultiplexed, labelsOf } from './engine.ts';
import { NODE_IMAGE } from './image.ts';

export const KEY_DIRECTORY = '/run/aethel';
export const KEY_FILE = `${KEY_DIRECTORY}/cluster.key`;

export class KeyVolume {
  readonly name: string;
  readonly #engine: ContainerRuntimeClient;
  readonly #runId: string;

  constructor(engine: ContainerRuntimeClient, runId: string, name: string) {
    this.#engine = engine;
    this.#runId = runId;
    this.name = name;
  }

  async create(): Promise<void> {
    const { dockerode } = this.#engine.container;
    await dockerode.createVolume({ Name: this.name, Labels: labelsOf(this.#runId) });
    await this.#run(['keygen', '--out', KEY_FILE]);
  }

  /** @returns what the command prints: the keys by fingerprint, the one in use first */
  change(step: KeyStep): Promise<string> {
    return this.#run(['key', step, '--file', KEY_FILE]);
  }

  async #run(words: readonly string[]): Promise<string> {
    const container = await this.#engine.container.dockerode.createContainer({
      Image: NODE_IMAGE,
      Cmd: [...words],
      Labels: labelsOf(this.#runId),
      HostConfig: { CapDrop: ['ALL'], NetworkMode: 'none', Binds: [`${this.name}:${KEY_DIRECTORY}`] },
    });
    try {
      await container.start();
      const { StatusCode } = (await container.wait()) as { readonly StatusCode: number };
      const said = demultiplexed(await container.logs({ stdout: true, stderr: true, follow: false })).trim();
      if (StatusCode !== 0) throw new FaultError(`${words.join(' ')}: ${said}`);
      return said;
    } finally {
      await container.remove({ force: true, v: true });
    }
  }
}
