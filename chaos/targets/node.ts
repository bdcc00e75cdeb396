/** One container of a target. The lab knows its ports by role, and nothing of what runs in it. */
import type { ContainerRuntimeClient } from 'testcontainers';
import type { NodeState } from '../kernel/cluster.ts';
import { FaultError } from '../kernel/fault.ts';
import { poll } from '../kernel/poll.ts';
import { Serial } from '../kernel/serial.ts';
import { demultiplexed, executeIn, labelsOf, runOnce } from '../backends/containers/engine.ts';
import type { Container } from '../backends/containers/engine.ts';
import { FAULTS_IMAGE } from '../backends/containers/image.ts';
import type { RuledNode } from '../backends/containers/network-rules.ts';
import { Sidecar } from '../backends/containers/sidecar.ts';
import type { Endpoint } from '../backends/containers/sidecar.ts';
import type { Asked } from './adapter-types.ts';
import type { Service } from './target.ts';

type Inspection = Awaited<ReturnType<Container['inspect']>>;

export interface TargetNodeOptions {
  readonly name: string;
  readonly serviceName: string;
  readonly service: Service;
  readonly clientRole: string;
  readonly id: string;
  /** where this machine sees its data; null: not on a disk of the lab */
  readonly disk: string | null;
  readonly runId: string;
  /** Called when the node has a new network namespace. @param since ms since the epoch */
  readonly onNamespace: (name: string, since: number) => Promise<void>;
  /** Called when the node exits without the lab stopping it. */
  readonly onDeath: (name: string) => void;
}

/** The maximum number of commands running at once. The engine cannot cancel a command that has timed out. */
const COMMANDS_MAX = 16;

export class TargetNode implements RuledNode, Asked {
  readonly name: string;
  readonly serviceName: string;
  readonly service: Service;
  readonly disk: string | null;
  readonly mayRefuse = true;
  readonly #engine: ContainerRuntimeClient;
  readonly #options: TargetNodeOptions;
  readonly #container: Container;
  readonly #serial = new Serial();
  /** null: its process does not run */
  #info: Inspection | null = null;
  #sidecar: Sidecar | null = null;
  #commands = 0;
  #state: NodeState = 'stopped';
  #isAbandoned = false;

  constructor(engine: ContainerRuntimeClient, options: TargetNodeOptions) {
    this.name = options.name;
    this.serviceName = options.serviceName;
    this.service = options.service;
    this.disk = options.disk;
    this.#engine = engine;
    this.#options = options;
    this.#container = engine.container.getById(options.id);
  }

  get state(): NodeState {
    return this.#state;
  }

  /** Whether clients can send it requests. After a start, this is true before `state` becomes `running`. */
  get isUp(): boolean {
    return this.#info !== null;
  }

  get ports(): readonly number[] {
    return [...new Set(Object.values(this.service.ports))];
  }

  get address(): string {
    return [...this.networks.values()].flat()[0] ?? '';
  }

  get networks(): ReadonlyMap<string, readonly string[]> {
    const joined = Object.entries(this.#info?.NetworkSettings.Networks ?? {});
    return new Map(
      joined.map(([name, one]) => [name, [one.IPAddress, one.GlobalIPv6Address].filter(Boolean)]),
    );
  }

  get sidecar(): Sidecar {
    return this.#running(this.#sidecar);
  }

  /** As seen from this machine. A restart changes it. */
  endpoint(role = this.#options.clientRole): Endpoint {
    const port = this.service.ports[role] ?? 0;
    const published = this.#running(this.#info).NetworkSettings.Ports[`${port}/tcp`]?.[0]?.HostPort;
    // An internal network publishes nothing.
    return published === undefined
      ? { host: this.address, port }
      : { host: '127.0.0.1', port: Number(published) };
  }

  async execute(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }> {
    if (this.#commands >= COMMANDS_MAX) throw new Error(`${COMMANDS_MAX} commands still run on ${this.name}`);
    this.#commands += 1;
    const executing = this.#engine.container.exec(this.#container, [...command], { log: false });
    return executing.finally(() => (this.#commands -= 1));
  }

  inside(script: string): Promise<string> {
    return executeIn(this.#container, ['sh', '-c', script]);
  }

  /** The container's current state, from the engine. */
  async inspect(): Promise<Inspection['State']> {
    return (await this.#container.inspect()).State;
  }

  /** Memory excludes the page cache. */
  async usage(): Promise<{ readonly cpuMs: number; readonly memoryBytes: number }> {
    const { cpu_stats: cpu, memory_stats: memory } = await this.#container.stats({
      stream: false,
      'one-shot': true,
    });
    // The name depends on the version of control groups. A stopped container has neither.
    const { anon, rss } = (memory.stats as Partial<Record<string, number>> | undefined) ?? {};
    return { cpuMs: cpu.cpu_usage.total_usage / 1e6, memoryBytes: anon ?? rss ?? 0 };
  }

  /** Catches up with the container: it may have started or ended by itself. */
  refresh(): Promise<void> {
    return this.#serial.run(async () => {
      if (this.#isAbandoned) return;
      const info = await this.#container.inspect();
      const isRunning = info.State.Running && !info.State.Restarting;
      if (isRunning && info.State.StartedAt === this.#info?.State.StartedAt) return;
      if (this.#info !== null) {
        this.#options.onDeath(this.name);
        await this.#leave();
      }
      if (isRunning) await this.#settle(info);
    });
  }

  /** The engine applies the restart policy only after a crash. @returns when, ms since the epoch */
  end(how: 'kill' | 'stop' | 'crash'): Promise<number> {
    return this.#serial.run(async () => {
      const at = Date.now();
      if (how === 'crash') await this.#crash();
      else {
        await (how === 'kill' ? this.#container.kill({ signal: 'SIGKILL' }) : this.#container.stop());
        await this.#container.wait();
      }
      await this.#leave();
      return at;
    });
  }

  /** @returns when its process began, ms since the epoch */
  start(): Promise<number> {
    return this.#serial.run(async () => {
      await this.#container.start();
      const info = await this.#container.inspect();
      await this.#settle(info);
      return Date.parse(info.State.StartedAt);
    });
  }

  /** @returns when, ms since the epoch */
  setFrozen(isFrozen: boolean): Promise<number> {
    return this.#serial.run(async () => {
      const at = Date.now();
      await (isFrozen ? this.#container.pause() : this.#container.unpause());
      this.#state = isFrozen ? 'frozen' : 'running';
      return at;
    });
  }

  async logs(): Promise<string> {
    const { Config } = await this.#container.inspect();
    const frames = await this.#container.logs({
      follow: false,
      stdout: true,
      stderr: true,
      timestamps: true,
    });
    return Config.Tty ? frames.toString() : demultiplexed(frames);
  }

  /** Starts no side container from now on. Resolves when nothing is under way. */
  abandon(): Promise<void> {
    this.#isAbandoned = true;
    return this.#serial.run(async () => undefined);
  }

  /** Kills the node the way the OOM killer would. Only a process outside the container can do that. */
  async #crash(): Promise<void> {
    const { Pid, StartedAt } = await this.inspect();
    if (Pid < 2) throw new FaultError(`${this.name} does not run`);
    // If the process ends first, another one may get its PID.
    const script = `grep -q ${this.#options.id} /proc/${Pid}/cgroup && kill -KILL ${Pid}`;
    const errand = { runId: this.#options.runId, image: FAULTS_IMAGE, script };
    const { code, output } = await runOnce(this.#engine, {
      ...errand,
      capabilities: ['KILL'],
      seesProcesses: true,
    });
    if (code !== 0) throw new FaultError(`${this.name} cannot be killed: ${output}`);
    const isGone = async (): Promise<true | null> => {
      const now = await this.inspect();
      return now.Pid !== Pid || now.StartedAt !== StartedAt ? true : null;
    };
    await poll(isGone, { everyMs: 50, budgetMs: 10_000 });
  }

  #running<T>(part: T | null): T {
    if (part === null) throw new Error(`${this.name} does not run`);
    return part;
  }

  async #settle(info: Inspection): Promise<void> {
    const name = `${info.Name.slice(1)}-faults`;
    this.#info = info;
    try {
      this.#sidecar = await Sidecar.start(this.name, name, info.Id, labelsOf(this.#options.runId));
    } catch (error) {
      this.#info = null;
      const { Running, Restarting, StartedAt } = await this.inspect();
      if (Running && !Restarting && StartedAt === info.State.StartedAt) throw error;
      // It ended at once, for example because it cannot read its data. That is a finding, not a failure of the lab.
      this.#options.onDeath(this.name);
      await this.#engine.container
        .getById(name)
        .remove({ force: true })
        .catch(() => undefined);
      return;
    }
    this.#state = 'running';
    await this.#options.onNamespace(this.name, Date.parse(info.State.StartedAt));
  }

  async #leave(): Promise<void> {
    const sidecar = this.#sidecar;
    [this.#info, this.#sidecar, this.#state] = [null, null, 'stopped'];
    await sidecar?.remove();
  }
}
