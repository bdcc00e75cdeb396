/**
 * Records what goes over the network of one container: tcpdump in a side container, which shares the network and alone
 * may read its packets.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { FAULTS_IMAGE } from '../../chaos/backends/containers/image.ts';
import { poll } from '../../chaos/kernel/poll.ts';
import { Recording } from '../support/wire-tap.ts';
import { docker } from './docker.ts';

const START_BUDGET_MS = 30_000;
const READY = 'listening on';

export class Listener {
  readonly recording = new Recording();
  readonly #name: string;
  readonly #child: ChildProcess;
  #said = '';

  /** @returns why nobody can listen here; null: somebody can */
  static async whyNot(): Promise<string | null> {
    const look = [
      'run',
      '--rm',
      '--pull',
      'never',
      '--network',
      'none',
      FAULTS_IMAGE,
      'tcpdump',
      '--version',
    ];
    return docker(look).then(
      () => null,
      () => `${FAULTS_IMAGE} is missing or has no tcpdump; run scripts/base-image.sh`,
    );
  }

  /**
   * @param container id
   * @param label of everything that the clean-up removes
   * @param filter as tcpdump takes it
   */
  constructor(container: string, label: string, filter: string) {
    this.#name = `listener-${container.slice(0, 12)}`;
    // It opens the network as root, and listens as another user.
    const rights = ['NET_RAW', 'SETUID', 'SETGID'].flatMap((right) => ['--cap-add', right]);
    const place = [
      '--network',
      `container:${container}`,
      '--read-only',
      '--pull',
      'never',
      '--cap-drop',
      'ALL',
    ];
    const tcpdump = [
      'tcpdump',
      '-i',
      'eth0',
      '-p',
      '--immediate-mode',
      '-U',
      '-B',
      '16384',
      '-w',
      '-',
      filter,
    ];
    const names = ['--name', this.#name, '--label', label];
    this.#child = spawn('docker', ['run', '--rm', ...names, ...place, ...rights, FAULTS_IMAGE, ...tcpdump], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#child.stdout?.on('data', (chunk: Buffer) => this.recording.add(chunk));
    this.#child.stderr?.on('data', (chunk: Buffer) => (this.#said += chunk.toString()));
  }

  async ready(signal: AbortSignal): Promise<void> {
    const isReady = async (): Promise<true | null> => (this.#said.includes(READY) ? true : null);
    if ((await poll(isReady, { everyMs: 20, budgetMs: START_BUDGET_MS, signal })) === null)
      throw new Error(`tcpdump does not listen: ${this.#said.trim()}`);
  }

  /** Sends an HTTP request from the container's own address, and waits for the answer. */
  async ask(host: string, port: number, path: string): Promise<void> {
    const script =
      'exec 3<>"/dev/tcp/$1/$2"; printf "GET %s HTTP/1.0\\r\\n\\r\\n" "$3" >&3; timeout 5 cat <&3 >/dev/null';
    await docker(['exec', this.#name, 'bash', '-c', script, 'ask', host, String(port), path]);
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode !== null) return;
    const closed = once(this.#child, 'close');
    await docker(['kill', '--signal', 'INT', this.#name]);
    await closed;
  }
}
