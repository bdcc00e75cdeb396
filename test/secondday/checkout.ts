/** A directory with the compose file, as a user has it after `git clone`, and the cluster that compose makes of it. */
import { randomBytes } from 'node:crypto';
import { cpSync } from 'node:fs';
import path from 'node:path';
import { CHECKOUT, NODE_IMAGE } from '../../gate/cluster/containers/image.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import type { StatusResponse } from '../../node/http/schemas.ts';
import { deferCleanUp } from '../../chaos/test/support/clean-up.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { talk } from '../support/talk.ts';
import { docker, linesOf } from '../../chaos/test/support/docker.ts';

export interface Replica {
  readonly url: string;
  readonly status: StatusResponse;
}

const FILE = 'docker-compose.yml';
const PORTS = 8;
const ANSWER_BUDGET_MS = 90_000;
const LOOK_EVERY_MS = 200;
/** Arguments: the project, its directory, and its own image. */
const CLEAN_UP = `docker compose -p "$1" down --volumes --remove-orphans --timeout 0; status=$?
docker rmi "$3"; rm -rf "$2"; exit $status`;

export class Checkout {
  /** compose takes it from the directory's name */
  readonly project = `aethel-secondday-${randomBytes(3).toString('hex')}`;
  readonly urls: readonly string[];
  readonly #directory = path.join(newDirectory(), this.project);
  readonly #ownImage = `aethel/node:${this.project}`;
  readonly #env: NodeJS.ProcessEnv;
  #cleanUp: (() => Promise<void>) | undefined;

  constructor(firstPort: number) {
    this.urls = Array.from({ length: PORTS }, (_, i) => `http://127.0.0.1:${firstPort + i}`);
    // Nothing else of the caller's environment, which may name another project, another file or a token.
    const { PATH, HOME, DOCKER_HOST, DOCKER_CONTEXT } = process.env;
    const own = {
      AETHEL_TAG: NODE_IMAGE.split(':')[1],
      AETHEL_PORTS: `${firstPort}-${firstPort + PORTS - 1}`,
    };
    this.#env = { PATH, HOME, DOCKER_HOST, DOCKER_CONTEXT, ...own };
  }

  /** @throws if the compose file names its project, because two checkouts would then be one */
  async open(): Promise<void> {
    cpSync(path.join(CHECKOUT, FILE), path.join(this.#directory, FILE));
    this.#cleanUp = deferCleanUp(CLEAN_UP, this.project, this.#directory, this.#ownImage);
    expect(JSON.parse(await this.compose('config', '--format', 'json'))).toMatchObject({
      name: this.project,
    });
  }

  async close(): Promise<void> {
    await this.#cleanUp?.();
  }

  compose(...args: readonly string[]): Promise<string> {
    return docker(['compose', ...args], { cwd: this.#directory, env: this.#env });
  }

  up(replicas?: number): Promise<string> {
    return this.compose(
      'up',
      '-d',
      '--no-build',
      ...(replicas === undefined ? [] : ['--scale', `node=${replicas}`]),
    );
  }

  /** From now on, `up` uses another name of the same image. @returns that name */
  async retag(): Promise<string> {
    await docker(['tag', NODE_IMAGE, this.#ownImage]);
    this.#env['AETHEL_TAG'] = this.project;
    return this.#ownImage;
  }

  containers(): Promise<readonly string[]> {
    const ours = `label=com.docker.compose.project=${this.project}`;
    return linesOf(['ps', '-q', '--filter', ours, '--filter', 'label=com.docker.compose.service=node']);
  }

  /** The token that compose made for clients; '' for a compose file that makes none. */
  async token(): Promise<string> {
    const [container = ''] = await this.containers();
    return docker(['exec', container, 'bash', '-c', 'cat /run/aethel/api.token 2>/dev/null || true']);
  }

  volumes(): Promise<readonly string[]> {
    return linesOf(['volume', 'ls', '-q', '--filter', `label=com.docker.compose.project=${this.project}`]);
  }

  /**
   * All replicas, once there are so many, each another one that reaches all others and is ready; one alone never is.
   *
   * @throws an Error that says what there was instead
   */
  async replicas(count: number): Promise<readonly Replica[]> {
    let seen: readonly Replica[] = [];
    const all = await poll(
      async () => {
        seen = (await Promise.all(this.urls.map((url) => replicaAt(url, count > 1)))).filter(
          (replica) => replica !== null,
        );
        const ids = new Set(seen.map(({ status }) => status.peer_id));
        const isWhole = seen.every(({ status }) => status.peer_count >= count - 1);
        return seen.length === count && ids.size === count && isWhole ? seen : null;
      },
      { everyMs: LOOK_EVERY_MS, budgetMs: ANSWER_BUDGET_MS },
    );
    if (all !== null) return all;
    const told = seen.map(
      ({ status }) => `${status.name} slot ${status.slot} with ${status.peer_count} peers`,
    );
    throw new Error(`${count} replicas never stood together: ${told.join(', ') || 'none answers'}`);
  }
}

async function replicaAt(url: string, mustBeReady: boolean): Promise<Replica | null> {
  try {
    if (mustBeReady && (await talk(`${url}/ready`)).status !== 200) return null;
    const { status, body } = await talk(`${url}/api/lattice/p2p/status`);
    return status === 200 ? { url, status: body as unknown as StatusResponse } : null;
  } catch {
    return null;
  }
}
