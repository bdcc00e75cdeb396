/** One node as a process on loopback: the product's own main, in its own directory and process group. */
import { execFile, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { changeFiles, HOG_SECONDS_MAX, NodeStartError } from 'aethel-chaos/plugin';
import type {
  PortReaction,
  Death,
  Endpoint,
  CpuHogs,
  NodeState,
  ProcessStatus,
  StateChange,
  StateChecksums,
  StopReport,
} from 'aethel-chaos/plugin';
import { ask } from '../ask-node.ts';
import { parseUsedMs } from '../cpu-times.ts';
import { spawnBusy } from './busy.ts';
import { isCrash } from '../crash.ts';
import { getLogTail } from '../../util/errors.ts';
import { poll } from '../../util/poll.ts';
import type { Bank } from '../bank.ts';
import type { LatticeNode, StartReport } from '../cluster.ts';
import { watchStart } from '../watch-start.ts';

const REDIRECT = new URL('./redirect.ts', import.meta.url).href;

/** A node answers within a second or two; a busy machine may take longer. */
const START_BUDGET_MS = 30_000;
/** also the measurement error of a start time */
const LOOK_EVERY_MS = 10;
/** The contract is five seconds from SIGTERM. */
const STOP_BUDGET_MS = 8_000;

interface ProcessNodeOptions {
  readonly name: string;
  readonly directory: string;
  /** the Node executable, and its flags */
  readonly command: readonly [string, ...string[]];
  readonly main: string;
  /** called at every start, because the addresses in it may have changed */
  readonly env: () => Readonly<Record<string, string>>;
  /** undefined: it has no such port */
  readonly portOf: (role: string) => number | undefined;
  /** assigns another address, which applies from the next start */
  readonly move: () => Promise<void>;
  readonly bank: Bank | null;
  /** a start ends when this has resolved */
  readonly onServing: () => Promise<void>;
  readonly onChange: () => void;
  readonly onDeath: (death: Death) => void;
}

export class ProcessNode implements LatticeNode {
  readonly name: string;
  readonly freezeMethods = process.platform === 'win32' ? [] : (['sigstop'] as const);
  /** It is armed with a failpoint, so an end by SIGKILL is no death. */
  expectsSigkill = false;
  readonly #options: ProcessNodeOptions;
  readonly #logFile: string;
  #child: ChildProcess | null = null;
  #state: NodeState = 'stopped';
  /** true from a successful start until the node exits or the lab stops it */
  #serves = false;
  #started: StartReport = { launchedAt: 0 };

  constructor(options: ProcessNodeOptions) {
    this.#options = options;
    this.name = options.name;
    this.#logFile = path.join(options.directory, 'node.log');
    mkdirSync(this.stateDirectory, { recursive: true });
  }

  get state(): NodeState {
    return this.#state;
  }

  get url(): string {
    return `${this.#options.bank === null ? 'http' : 'https'}://127.0.0.1:${this.endpoint().port}`;
  }

  endpoint(role = 'http'): Endpoint {
    const port = this.#options.portOf(role);
    if (port === undefined) throw new RangeError(`${this.name} has no port ${role}`);
    return { host: '127.0.0.1', port };
  }

  get directory(): string {
    return this.#options.directory;
  }

  /** null when no process runs */
  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  async status(): Promise<ProcessStatus> {
    return { state: this.#state, life: this.pid?.toString() ?? null };
  }

  probe(limitMs: number): Promise<PortReaction> {
    return ask(this.url, limitMs);
  }

  async start(): Promise<StartReport> {
    if (this.#child !== null) return this.#started;
    const launchedAt = Date.now();
    const log = openSync(this.#logFile, 'a');
    const [executable, ...flags] = this.#options.command;
    const child = spawn(executable, [...flags, '--import', REDIRECT, this.#options.main], {
      // Run in its own directory, so that no .env overrides the lab's settings.
      cwd: this.#options.directory,
      env: { ...inherited(), ...this.#options.env() },
      // Its own process group, so that a terminal's Ctrl-C reaches the lab only; the IPC channel ends the node if the
      // lab dies.
      detached: true,
      stdio: ['ignore', log, log, 'ipc'],
    });
    closeSync(log);
    child.on('error', () => this.#ended(child));
    child.on('exit', () => this.#ended(child));
    this.#child = child;
    this.#state = 'running';
    this.#options.onChange();

    const seen = await watchStart({
      url: () => this.url,
      apiToken: this.#options.bank?.apiToken ?? null,
      over: async () =>
        this.#child === child ? null : `it ended with ${child.exitCode ?? child.signalCode}`,
      everyMs: LOOK_EVERY_MS,
      budgetMs: START_BUDGET_MS,
    });
    if (typeof seen === 'object' && seen !== null) {
      this.#started = { launchedAt };
      this.#serves = this.#child === child;
      await this.#options.onServing();
      return this.#started;
    }
    const reason = seen ?? `it does not serve within ${START_BUDGET_MS} ms`;
    await this.kill();
    throw new NodeStartError(this.name, reason, await this.logs());
  }

  async kill(): Promise<number> {
    const sentAt = Date.now();
    await this.#end('SIGKILL', STOP_BUDGET_MS);
    return sentAt;
  }

  async stop(): Promise<StopReport> {
    const child = this.#child;
    const startedAt = performance.now();
    const graceful = await this.#end('SIGTERM', STOP_BUDGET_MS);
    if (!graceful) await this.#end('SIGKILL', STOP_BUDGET_MS);
    if (child !== null && isCrash(child.exitCode, child.signalCode)) await this.#tellDeath(child.exitCode);
    return { tookMs: performance.now() - startedAt, exitCode: child?.exitCode ?? null, graceful };
  }

  async freeze(): Promise<number> {
    const sentAt = Date.now();
    if (this.#child?.kill('SIGSTOP') === true) this.#state = 'frozen';
    return sentAt;
  }

  async thaw(): Promise<number> {
    if (this.#child?.kill('SIGCONT') === true) this.#state = 'running';
    return Date.now();
  }

  /** Kills it and starts it again at another address. @returns both, as URLs */
  async startElsewhere(): Promise<{
    readonly launchedAt: number;
    readonly from: string;
    readonly to: string;
  }> {
    const from = this.url;
    await this.kill();
    await this.#options.move();
    const { launchedAt } = await this.start();
    return { launchedAt, from, to: this.url };
  }

  async startCpuHogs(count: number): Promise<CpuHogs> {
    const busy = Array.from({ length: count }, () => spawnBusy(HOG_SECONDS_MAX * 1_000));
    const alive = (): readonly number[] =>
      busy
        .filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null)
        .flatMap(({ pid }) => pid ?? []);
    return {
      countAlive: async () => alive().length,
      cpuMs: async () => {
        const used = await Promise.all(alive().map(processorMs));
        return used.reduce((sum, ms) => sum + ms, 0);
      },
      stop: async () => {
        const ends = busy
          .filter(({ pid }) => pid !== undefined && alive().includes(pid))
          .map((hog) => once(hog, 'exit'));
        for (const hog of busy) hog.kill('SIGKILL');
        await Promise.all(ends);
      },
    };
  }

  async runInStateDirectory(script: string): Promise<string> {
    const { stdout } = await promisify(execFile)('bash', ['-ec', script], { cwd: this.stateDirectory });
    return stdout.trim();
  }

  /** Runs `aethel` with the node's settings, as its operator would. @returns what it printed. Rejects if it fails. */
  async runCommand(args: readonly string[]): Promise<string> {
    const { main, directory, bank } = this.#options;
    const env = { ...inherited(), ...this.#options.env(), ...(bank && { AETHEL_API_TOKEN: bank.apiToken }) };
    const { stdout } = await promisify(execFile)(process.execPath, [main, ...args], { cwd: directory, env });
    return stdout;
  }

  changeState(change: StateChange): Promise<StateChecksums> {
    return changeFiles(this, change);
  }

  get stateDirectory(): string {
    return path.join(this.#options.directory, 'state');
  }

  async cpuMs(): Promise<number> {
    return this.pid === null ? 0 : processorMs(this.pid);
  }

  async logs(): Promise<string> {
    try {
      return await readFile(this.#logFile, 'utf8');
    } catch {
      return '';
    }
  }

  /** @returns whether the process is gone */
  async #end(signal: 'SIGTERM' | 'SIGKILL', budgetMs: number): Promise<boolean> {
    const child = this.#child;
    if (child === null) return true;
    this.#serves = false;
    // A frozen process handles SIGTERM only after it is thawed.
    if (this.#state === 'frozen') await this.thaw();
    // On Windows, `kill` would end the node without a shutdown. ./redirect.ts raises the signal inside the node.
    if (signal === 'SIGTERM' && process.platform === 'win32') child.send(signal, () => undefined);
    else child.kill(signal);
    const gone = await poll(async () => (this.#child === child ? null : true), { everyMs: 5, budgetMs });
    return gone !== null;
  }

  #ended(child: ChildProcess): void {
    if (this.#child !== child) return;
    this.#child = null;
    this.#state = 'stopped';
    this.#options.onChange();
    const isExpected = this.expectsSigkill && child.signalCode === 'SIGKILL';
    if (this.#serves && !isExpected) void this.#tellDeath(child.exitCode);
    this.#serves = false;
  }

  async #tellDeath(exitCode: number | null): Promise<void> {
    this.#options.onDeath({ node: this.name, exitCode, said: getLogTail(await this.logs()) });
  }
}

/** The environment that a node inherits: ours, without the AETHEL_ settings and NODE_OPTIONS. */
export function inherited(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !name.startsWith('AETHEL_') && name !== 'NODE_OPTIONS'),
  );
}

async function processorMs(pid: number): Promise<number> {
  return parseUsedMs(await readFile(`/proc/${pid}/stat`, 'utf8'));
}
