/** Three machines on one switch, each with a Docker engine (machine.sh), which together are a Swarm. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { poll } from '../../chaos/core/util/poll.ts';
import { docker, run } from '../../chaos/test/support/docker.ts';

const SCRIPT = fileURLToPath(new URL('machine.sh', import.meta.url));
const SITES = ['lisbon', 'porto', 'faro'];
/** For a boot or a command. Loading the image took more than two minutes on a busy machine. */
const BUDGET_MS = 300_000;

/**
 * All three are managers, so the Swarm survives the loss of any one. The caller must have a network of its own.
 *
 * @param directory holds `images.tar`, which every engine loads; its name is also that of the cgroup
 */
export async function formSwarm(directory: string): Promise<readonly Machine[]> {
  await run('ip', ['link', 'add', 'switch', 'address', '02:00:00:00:00:fe', 'up', 'type', 'bridge']);
  await run('ip', ['address', 'add', '10.213.0.254/24', 'dev', 'switch']);
  const machines = SITES.map((site, i) => new Machine(directory, site, i + 1));
  await Promise.all(
    machines.map(async (machine) => {
      await machine.boot();
      await machine.docker(['load', '--quiet', '--input', path.join(directory, 'images.tar')]);
    }),
  );
  let join: readonly string[] | null = null;
  for (const machine of machines) {
    await machine.docker(['swarm', ...(join ?? ['init']), '--advertise-addr', machine.address]);
    const token = await machine.docker(['swarm', 'join-token', '--quiet', 'manager']);
    join = ['join', '--token', token, machine.address];
    await machine.docker(['node', 'update', '--label-add', `aethel.site=${machine.name}`, machine.name]);
  }
  return machines;
}

/** Whether the kernel has the cipher and the protocol that an encrypted overlay network needs. */
export function hasIpsec(): Promise<boolean> {
  const state = `src 10.213.0.253 dst 10.213.0.254 proto esp spi 1 aead rfc4106(gcm(aes)) 0x${'5a'.repeat(20)} 64`;
  return run('ip', ['xfrm', 'state', 'add', ...state.split(' ')]).then(
    () => true,
    () => false,
  );
}

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #directory: string;
  readonly #arguments: readonly string[];
  #process: ChildProcess | null = null;

  constructor(parent: string, name: string, number: number) {
    this.name = name;
    this.address = `10.213.0.${number}`;
    this.#directory = path.join(parent, name);
    this.#arguments = [this.#directory, name, String(number), path.basename(parent)];
  }

  /** Of the caller's environment only PATH is passed on, so no context or variable can name another engine. */
  docker(args: readonly string[], variables: Readonly<Record<string, string>> = {}): Promise<string> {
    const env = { ...variables, PATH: process.env['PATH'], DOCKER_CONFIG: this.#directory };
    return docker(['--host', `unix://${this.#directory}/docker.sock`, ...args], { env, timeout: BUDGET_MS });
  }

  async boot(): Promise<void> {
    const child = spawn('bash', [SCRIPT, ...this.#arguments], { stdio: ['ignore', 'inherit', 'inherit'] });
    this.#process = child;
    const version = await poll(
      async () => {
        if (child.exitCode !== null) throw new Error(`${this.name} ended with code ${child.exitCode}`);
        return this.docker(['version']).catch(() => null);
      },
      { everyMs: 500, budgetMs: BUDGET_MS },
    );
    if (version === null) throw new Error(`the engine of ${this.name} does not answer`);
  }

  /** Ends the engine and all its containers at once. Unlike in a power failure, unflushed data reaches the disk. */
  async kill(): Promise<void> {
    // The cable goes first, or the kernel would close the connections of the dead for them.
    await run('ip', ['link', 'delete', this.name]);
    const child = this.#process;
    if (child?.kill('SIGKILL') === true) await once(child, 'exit');
  }

  /** Drops, or lets in again, all that comes from the other machine. Clients still reach both. */
  async hear(other: Machine, isHeard: boolean): Promise<void> {
    const rule = ['-t', 'mangle', isHeard ? '-D' : '-A', 'PREROUTING', '-s', other.address, '-j', 'DROP'];
    await run('nsenter', ['--target', String(this.#process?.pid), '--net', 'iptables', '--wait', ...rule]);
  }
}
