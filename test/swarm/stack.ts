/** The deployed stack: the commands that an operator gives, and the nodes that run on the machines. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setDefaultCACertificates } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import { poll } from '../../chaos/core/util/poll.ts';
import { initTls } from '../../node/cli/certificates.ts';
import { StatusResponse } from '../../node/http/schemas.ts';
import { talk } from '../support/talk.ts';
import type { Machine } from './machines.ts';

export const IMAGES = { before: 'aethel/node:before', after: 'aethel/node:after' } as const;
export const SERVICE = 'aethel_node';

/** Variables of the stack file. */
export type Variables = Readonly<Record<`AETHEL_${string}`, string>>;

export interface Node {
  readonly machine: Machine;
  readonly container: string;
  readonly image: string;
  readonly url: string;
  readonly status: StatusResponse;
}

const BUDGET_MS = 300_000;
const LOOK_EVERY_MS = 2_000;
const LOG_LINES = 15;

export class Stack {
  readonly machines: readonly Machine[];
  readonly token = randomBytes(32).toString('hex');
  /**
   * No connection is kept. A machine that dies closes none, and after its reboot the same ports answer the next
   * request on such a connection with a reset.
   */
  readonly headers = { Authorization: `Bearer ${this.token}`, Connection: 'close' };
  /** Machines that are dead or cut off. They get no commands, and their nodes are not looked at. */
  readonly lost = new Set<Machine>();
  readonly #file: string;
  #variables: Variables = {};
  #nodes: readonly Node[] = [];

  constructor(machines: readonly Machine[], file: string) {
    this.machines = machines;
    this.#file = file;
  }

  /** Runs a command on a manager that has a quorum. */
  manage(args: readonly string[], variables: Variables = {}): Promise<string> {
    const [manager] = this.#present();
    if (manager === undefined) throw new Error('all machines are lost');
    return manager.docker(args, variables);
  }

  /** Creates the secrets of the guide, and makes this process trust the nodes' certificate. */
  async createSecrets(directory: string): Promise<void> {
    const secrets = { 'aethel-cluster-key': randomBytes(32).toString('hex'), 'aethel-api-token': this.token };
    for (const [name, secret] of Object.entries(secrets)) {
      writeFileSync(path.join(directory, name), `${secret}\n`, { mode: 0o600 });
      await this.manage(['secret', 'create', name, path.join(directory, name)]);
    }

    const addresses = this.machines.map(({ address }) => address);
    const tls = await initTls(path.join(directory, 'authority'), directory, addresses);
    await this.manage(['secret', 'create', 'aethel-tls', tls.node]);
    setDefaultCACertificates([readFileSync(tls.ca, 'utf8')]);
  }

  /** Deploys with these variables changed, and the others as before. Resolves before Swarm has acted on it. */
  async deploy(changes: Variables): Promise<void> {
    const variables = {
      AETHEL_IMAGE: IMAGES.before,
      AETHEL_ZONE_LETTERS: '3',
      ...this.#variables,
      ...changes,
    };
    if (isDeepStrictEqual(variables, this.#variables)) return;
    const isDeployed = 'AETHEL_IMAGE' in this.#variables;
    const hadFixedPort = this.#hasFixedPort;
    this.#variables = variables;
    // Swarm keeps a fixed port when a deploy asks for any free one.
    if (isDeployed && hadFixedPort && !this.#hasFixedPort) await this.#remove();
    await this.manage(['stack', 'deploy', '--resolve-image=never', '-c', this.#file, 'aethel'], variables);
  }

  /** Where a client of this machine sends its requests: the fixed port, or those of the tasks that were last seen. */
  urlsOn(machine: Machine): readonly string[] {
    if (this.#hasFixedPort) return [`https://${machine.address}:8000`];
    return this.#nodes.filter((node) => node.machine === machine).map(({ url }) => url);
  }

  /** Does what the guide asks of an operator after tasks were removed or have moved. */
  async #forgetAbsentMembers({ url, status }: Node): Promise<void> {
    const members = (status.members?.absent ?? []).map(({ peer_id: peerId }) => peerId);
    if (members.length > 0)
      await talk(`${url}/api/lattice/members`, 'POST', { word: 'forget', members }, this.headers);
  }

  /** All replicas, once no update is under way, each reaches all others, and all other members are forgotten. */
  async settled(): Promise<readonly Node[]> {
    const count = Number(this.#variables['AETHEL_REPLICAS'] ?? 3);
    return this.until(`${count} nodes are linked, and only they count`, async (nodes) => {
      if (areLinked(nodes, count)) await Promise.all(nodes.map((node) => this.#forgetAbsentMembers(node)));
      const isWhole =
        areLinked(nodes, count) && nodes.every(({ status }) => status.members?.counted === count);
      return isWhole && !['updating', 'rollback_started'].includes(await this.updateState());
    });
  }

  /** @throws an Error that says what there was instead */
  async until(
    what: string,
    isSo: (nodes: readonly Node[]) => boolean | Promise<boolean>,
  ): Promise<readonly Node[]> {
    const nodes = await poll(
      async () => {
        this.#nodes = (await Promise.all(this.#present().map((machine) => this.#nodesOn(machine)))).flat();
        return (await isSo(this.#nodes)) ? this.#nodes : null;
      },
      { everyMs: LOOK_EVERY_MS, budgetMs: BUDGET_MS },
    );
    if (nodes !== null) return nodes;
    const seen = this.#nodes.map(
      ({ status }) => `${status.name} with ${status.peer_count} peers, ${status.members?.counted} counted`,
    );
    throw new Error(`waited in vain until ${what}: ${seen.join('; ') || 'no node is healthy'}`);
  }

  /** '': there was no update. While the managers elect a leader, it counts as `updating`. */
  updateState(): Promise<string> {
    const format = '{{with .UpdateStatus}}{{.State}}{{end}}';
    return this.manage(['service', 'inspect', '--format', format, SERVICE]).catch(() => 'updating');
  }

  /** The tasks, and the end of each node's log. */
  async diagnosis(): Promise<string> {
    const parts = [await this.manage(['service', 'ps', '--no-trunc', SERVICE]).catch(String)];
    for (const { machine, container, status } of this.#nodes) {
      const log = await machine.docker(['logs', '--tail', String(LOG_LINES), container]).catch(String);
      parts.push(`-- ${status.name}\n${log}`);
    }
    return parts.join('\n\n');
  }

  get #hasFixedPort(): boolean {
    return this.#variables['AETHEL_PUBLISHED_PORT'] !== '0';
  }

  /** Resolves when all nodes have stopped, so that their slots are free. */
  async #remove(): Promise<void> {
    await this.manage(['service', 'rm', SERVICE]);
    await this.until('all nodes have stopped', async () => {
      const running = await Promise.all(this.machines.map((machine) => machine.docker(['ps', '--quiet'])));
      return running.join('') === '';
    });
  }

  #present(): readonly Machine[] {
    return this.machines.filter((machine) => !this.lost.has(machine));
  }

  /** The nodes that pass their health check and answer. */
  async #nodesOn(machine: Machine): Promise<readonly Node[]> {
    const format = '{{.ID}} {{.Image}} {{.Ports}}';
    const listed = await machine.docker(['ps', '--filter', 'health=healthy', '--format', format]);
    const nodes = [...listed.matchAll(/^(\S+) (\S+) .*?:(\d+)->8000/gm)].map(
      async ([, container = '', image = '', port]) => {
        const url = `https://${machine.address}:${port}`;
        const answer = await talk(`${url}/api/lattice/p2p/status`, 'GET', undefined, this.headers).catch(
          () => null,
        );
        if (answer?.status !== 200) return [];
        return [{ machine, container, image, url, status: StatusResponse.parse(answer.body) }];
      },
    );
    return (await Promise.all(nodes)).flat();
  }
}

/** There are so many nodes, and P2P of each reaches exactly the others. */
export function areLinked(nodes: readonly Node[], count: number): boolean {
  return nodes.length === count && nodes.every(({ status }) => status.peer_count === count - 1);
}
