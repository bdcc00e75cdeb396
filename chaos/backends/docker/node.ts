/**
 * One container of a compose project. The lab knows its ports by role, and nothing of what runs in it. Every start may
 * change its namespace, addresses, published ports and side container, so these are looked up again after each one,
 * whoever started it. All times come from the lab's clock; the engine may have another one.
 */
import type { Readable } from 'node:stream';
import type { ContainerRuntimeClient } from 'testcontainers';
import { endOfLog, HOG_SECONDS_MAX, NodeStartError } from '../../core/cluster.ts';
import type {
  PortReaction,
  ClusterNode,
  Death,
  Endpoint,
  FreezeMethod,
  CpuHogs,
  NodeState,
  ProcessStatus,
  StateChange,
  StateChecksums,
  StopReport,
  Syscalls,
} from '../../core/cluster.ts';
import { FaultError } from '../../core/fault.ts';
import { poll } from '../../core/util/poll.ts';
import { Serial } from '../../core/util/serial.ts';
import type { Disk } from '../disk.ts';
import { isTcp, numberOf } from '../../core/util/port.ts';
import type { Port } from '../../core/util/port.ts';
import { parseProcStat } from '../proc-stat.ts';
import type { ProcStat } from '../proc-stat.ts';
import { Tunnel } from '../proxy/tunnel.ts';
import { changeFiles } from '../state.ts';
import { runBeside } from './beside.ts';
import { cloneContainer } from './clone.ts';
import type { ContainerChanges } from './clone.ts';
import { demultiplexed, executeIn, isPodman, getRunLabels, pauseContainer, runOnce } from './engine.ts';
import type { Container, ContainerInspection } from './engine.ts';
import type { EngineFeatures } from './engine-features.ts';
import { FAULTS_IMAGE } from './image.ts';
import { portsAt } from './network-rules.ts';
import type { NetworkRules, RuledNode } from './network-rules.ts';
import { Sidecar } from './sidecar.ts';
import { syscallsOf } from './strace.ts';

export interface ContainerNodeContext {
  readonly engine: ContainerRuntimeClient;
  readonly runId: string;
  readonly rules: NetworkRules;
  readonly features: EngineFeatures;
}

export interface ContainerNodeOptions {
  readonly name: string;
  /** of its container */
  readonly id: string;
  readonly serviceName: string;
  readonly ports: Readonly<Record<string, Port>>;
  /** it belongs to a service that the target does not list */
  readonly isUnlisted?: boolean;
  /** Called when it exits without the lab ending it, even if its restart policy has already brought it back. */
  readonly onDeath?: (death: Death) => void;
}

/** The maximum number of commands running at once. The engine cannot cancel a command that has timed out. */
const COMMANDS_MAX = 16;
/** The engine gives out the first free address, which is the old one. A placeholder container takes it meanwhile. */
const MOVES_MAX = 4;
/** The exit code of a process that SIGKILL ended. */
const KILLED = 137;
/** The engine doubles its delay with each early exit, from 100 ms on. This covers eight in a row. */
const RESTART = { everyMs: 50, budgetMs: 30_000 };

export class ContainerNode implements RuledNode, ClusterNode {
  readonly name: string;
  readonly serviceName: string;
  readonly ports: Readonly<Record<string, Port>>;
  readonly isUnlisted: boolean;
  /** the lab's disk that holds its state; null: none */
  disk: Disk | null = null;
  /** with `network_mode: service:x`, the container of x */
  networkOwner: ContainerNode = this;
  /** the containers whose `networkOwner` it is */
  sharers: readonly ContainerNode[] = [];
  readonly syscalls: Syscalls = syscallsOf((script, mayEnd) =>
    this.#serial.run(() => this.#beside(script, mayEnd)),
  );
  protected readonly modules: ContainerNodeContext;
  readonly #onDeath: ContainerNodeOptions['onDeath'];
  readonly #serial = new Serial();
  #id: string;
  /** of the process that runs now; null: none */
  #info: ContainerInspection | null = null;
  #sidecar: Sidecar | null = null;
  /** leads to the TCP ports that the engine has not published on the lab's loopback */
  #tunnel: Tunnel | null = null;
  #state: NodeState = 'stopped';
  #frozenBy: FreezeMethod = 'cgroup';
  #launchedAt = 0;
  /** the engine's count of restarts by policy, as last seen */
  #restarts = 0;
  /** it has exited, and its restart policy is bringing it back */
  #isRestarting = false;
  /** The engine forgets it at a restart. */
  #exitCode: number | null = null;
  #commands = 0;
  #isAbandoned = false;
  /** logs of its removed containers */
  #oldLogs = '';

  constructor(modules: ContainerNodeContext, options: ContainerNodeOptions) {
    this.modules = modules;
    this.name = options.name;
    this.serviceName = options.serviceName;
    this.ports = options.ports;
    this.isUnlisted = options.isUnlisted ?? false;
    this.#onDeath = options.onDeath;
    this.#id = options.id;
  }

  get id(): string {
    return this.#id;
  }

  get state(): NodeState {
    return this.#state;
  }

  /** Whether clients can send it requests. After a start, this is true before `state` becomes `running`. */
  get isUp(): boolean {
    return this.#info !== null;
  }

  /** of its first process, on the engine's machine; null: it does not run */
  get pid(): number | null {
    return this.#info?.State.Pid ?? null;
  }

  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  /** when the lab started it, or noticed its start; ms since the epoch */
  get launchedAt(): number {
    return this.#launchedAt;
  }

  /** Where its data is, as a path in the container; null: unknown. */
  get stateDirectory(): string | null {
    return null;
  }

  /** An image may expose ports on which nothing listens. */
  get mayRefuse(): boolean {
    return true;
  }

  get networks(): ReadonlyMap<string, readonly string[]> {
    const joined = Object.entries(this.networkOwner.#info?.NetworkSettings.Networks ?? {});
    return new Map(
      joined.map(([name, one]) => [name, [one.IPAddress, one.GlobalIPv6Address].filter(Boolean)]),
    );
  }

  get gateways(): readonly string[] {
    const joined = Object.values(this.networkOwner.#info?.NetworkSettings.Networks ?? {});
    // An internal network names none, but has one at its first address.
    return joined.flatMap(({ Gateway, IPAddress }) => Gateway || IPAddress.replace(/\d+$/, '1') || []);
  }

  get address(): string {
    return [...this.networks.values()].flat()[0] ?? '';
  }

  get sidecar(): Sidecar {
    return this.#whileRunning(this.#sidecar);
  }

  /** SIGSTOP needs a shell and an init process in the container. */
  get freezeMethods(): readonly FreezeMethod[] {
    return this.#canPause ? ['cgroup'] : [];
  }

  /** The role of the port that clients use. */
  get clientRole(): string {
    return Object.keys(this.ports)[0] ?? '';
  }

  endpoint(role = this.clientRole): Endpoint {
    const port = Object.hasOwn(this.ports, role) ? this.ports[role] : undefined;
    if (port === undefined) throw new RangeError(`${this.name} has no port ${role}`);
    const owner = this.networkOwner;
    const info = owner.#whileRunning(owner.#info);
    const tunnelled = isTcp(port) ? owner.#tunnel?.findEndpoint(port) : undefined;
    // No tunnel carries UDP. An unpublished UDP port is in reach only if the lab shares the engine's network.
    return tunnelled ?? findPublishedEndpoint(info, port) ?? { host: this.address, port: numberOf(port) };
  }

  inspect(): Promise<ContainerInspection> {
    return this.#container.inspect();
  }

  async status(): Promise<ProcessStatus> {
    const { State } = await this.inspect();
    if (!isRunning(State)) return { state: 'stopped', life: null };
    // The engine knows nothing of SIGSTOP.
    const isFrozen = State.Paused || (this.#state === 'frozen' && this.#frozenBy === 'sigstop');
    return { state: isFrozen ? 'frozen' : 'running', life: State.StartedAt };
  }

  async probe(_limitMs: number): Promise<PortReaction | null> {
    return null;
  }

  /** The volume that holds its state, where that is mounted, and the state's path in it. @throws FaultError */
  async findStateVolume(): Promise<{
    readonly volume: string;
    readonly at: string;
    readonly subpath: string;
  }> {
    const [{ Mounts, HostConfig }, path] = [await this.inspect(), this.stateDirectory];
    if (path === null) throw new FaultError(`the target names no disk for ${this.name}`);
    const mount = Mounts.filter(({ Destination }) => `${path}/`.startsWith(`${Destination}/`)).toSorted(
      (a, b) => b.Destination.length - a.Destination.length,
    )[0];
    if (mount?.Name === undefined || Mounts.some(({ Destination }) => Destination.startsWith(`${path}/`)))
      throw new FaultError(`${path} of ${this.name} is not in one volume`);
    const at = mount.Destination;
    const root = HostConfig.Mounts?.find(({ Target }) => Target === at)?.VolumeOptions?.Subpath ?? '.';
    return { volume: mount.Name, at, subpath: root + path.slice(at.length) };
  }

  /** Runs a bash script in its state directory, as root of another container. @throws FaultError */
  async runInStateDirectory(script: string): Promise<string> {
    const { volume, subpath } = await this.findStateVolume();
    const { code, output } = await runOnce(this.modules.engine, {
      runId: this.modules.runId,
      image: FAULTS_IMAGE,
      script: `set -e; cd '/volume/${subpath.replaceAll("'", String.raw`'\''`)}'; ${script}`,
      volume,
      capabilities: ['CHOWN', 'DAC_OVERRIDE', 'FOWNER'],
    });
    if (code !== 0) throw new FaultError(`the state of ${this.name}: ${output}`);
    return output;
  }

  changeState(change: StateChange): Promise<StateChecksums> {
    return changeFiles(this, change);
  }

  async exec(command: readonly string[]): Promise<{ readonly exitCode: number; readonly output: string }> {
    if (this.#commands >= COMMANDS_MAX) throw new Error(`${COMMANDS_MAX} commands still run on ${this.name}`);
    this.#commands += 1;
    const executing = this.modules.engine.container.exec(this.#container, [...command], { log: false });
    return executing.finally(() => (this.#commands -= 1));
  }

  runInside(script: string): Promise<string> {
    return executeIn(this.#container, ['sh', '-c', script]);
  }

  /** Since its start. */
  async cpuMs(): Promise<number> {
    if (this.state === 'stopped') return 0;
    const { cpu_stats: cpu } = await this.#container.stats({ stream: false, 'one-shot': true });
    return cpu.cpu_usage.total_usage / 1e6;
  }

  /** Everything that it has written, over all its starts. */
  async logs(): Promise<string> {
    const options = { follow: false, stdout: true, stderr: true, timestamps: true } as const;
    return this.#oldLogs + demultiplexed(await this.#container.logs(options).catch(() => Buffer.alloc(0)));
  }

  /** Collects its output, in case somebody removes the container. @returns how to stop, and whether to keep it */
  async recordLogs(): Promise<(isKept: boolean) => void> {
    // Podman cannot attach to a container before the owner of its network has started.
    if (this.networkOwner !== this && (await isPodman(this.modules.engine))) return () => undefined;
    const stream = (await this.#container.attach({ stream: true, stdout: true, stderr: true })) as unknown;
    const chunks: Buffer[] = [];
    const output = (stream as Readable).on('data', (chunk: Buffer) => chunks.push(chunk));
    output.on('error', () => undefined);
    return (isKept) => {
      output.destroy();
      if (isKept) this.#oldLogs += demultiplexed(Buffer.concat(chunks));
    };
  }

  /**
   * Starts it on the state that it had. Does nothing if it runs.
   * @param before runs once it has a side container, while its program is still paused
   */
  start(before?: () => Promise<void>): Promise<{ readonly launchedAt: number }> {
    return this.#serial.run(async () => {
      await this.#catchUp();
      if (this.#info !== null || this.#isAbandoned) return { launchedAt: this.#launchedAt };
      this.#refuseStartThroughCut();
      await this.#awaitNetwork();
      const launchedAt = Date.now();
      await this.#container.start().catch(unlessUnchanged);
      this.#restarts = 0;
      // Otherwise it would pass through a cut until its new namespace has the rules.
      const waits = before !== undefined || this.modules.rules.areActive;
      const isPaused =
        waits && this.#canPause && (await pauseContainer(this.#container).then(() => true, unlessUnchanged));
      await this.#enter(await this.inspect(), launchedAt);
      if (isPaused) {
        await before?.();
        await this.#thaw();
      }
      return { launchedAt };
    });
  }

  /** Through the engine, which then suspends the restart policy. @returns when the lab asked, ms since the epoch */
  kill(): Promise<number> {
    return this.#end((container) => container.kill({ signal: 'SIGKILL' }));
  }

  /** With its stop signal and grace period. */
  async stop(): Promise<StopReport> {
    const at = await this.#end((container) => container.stop());
    const { ExitCode: exitCode } = (await this.inspect()).State;
    return { tookMs: Date.now() - at, exitCode, graceful: exitCode !== KILLED };
  }

  /** Kills it the way the OOM killer would, so that its restart policy applies. @returns when, ms since the epoch */
  crash(): Promise<number> {
    return this.#serial.run(async () => {
      const at = Date.now();
      await this.#beside('kill -KILL $first && echo killed', true);
      return at;
    });
  }

  /** @returns when the lab asked; the engine needs some tens of milliseconds more */
  freeze(how: FreezeMethod = 'cgroup'): Promise<number> {
    return this.#serial.run(async () => {
      const at = Date.now();
      if (this.#state !== 'running') return at;
      await (how === 'cgroup' ? pauseContainer(this.#container) : this.runInside('kill -STOP -1'));
      [this.#state, this.#frozenBy] = ['frozen', how];
      return at;
    });
  }

  thaw(): Promise<number> {
    return this.#serial.run(() => this.#thaw());
  }

  /** Kills the node and restarts it while a placeholder holds its old address. @returns both addresses */
  async startElsewhere(): Promise<{
    readonly launchedAt: number;
    readonly from: string;
    readonly to: string;
  }> {
    const from = this.address;
    const [network = ''] = this.networks.keys();
    const holders: Container[] = [];
    try {
      for (let move = 0; move < MOVES_MAX; move += 1) {
        await this.kill();
        const holder = await this.modules.engine.container.dockerode.createContainer({
          Image: FAULTS_IMAGE,
          Labels: getRunLabels(this.modules.runId),
          HostConfig: { NetworkMode: network, CapDrop: ['ALL'], Init: true },
        });
        holders.push(holder);
        await holder.start();
        const { launchedAt } = await this.start();
        if (this.address !== from) return { launchedAt, from, to: this.address };
      }
    } finally {
      await Promise.allSettled(holders.map((holder) => holder.remove({ force: true })));
    }
    throw new NodeStartError(this.name, `it kept getting its old address ${from}`, '');
  }

  /** Runs the hogs in the node's own container, so that they compete for its CPU share. */
  async startCpuHogs(count: number): Promise<CpuHogs> {
    const spin = `timeout ${HOG_SECONDS_MAX} sh -c 'while :; do :; done' >/dev/null 2>&1 & echo $!`;
    const started = await this.runInside(`for i in $(seq ${count}); do ${spin}; done`);
    const pids = started.split(/\s+/).filter((pid) => /^\d+$/.test(pid));
    // The loop is a child of GNU's timeout, but replaces that of BusyBox.
    const isHog = (pid: number): boolean => pids.includes(String(pid));
    const running = async (): Promise<readonly ProcStat[]> =>
      (await this.runInside('cat /proc/[0-9]*/stat 2>/dev/null; true'))
        .split('\n')
        .map(parseProcStat)
        .filter(({ pid, parent, isZombie }) => !isZombie && (isHog(pid) || isHog(parent)));
    return {
      countAlive: async () => (await running()).filter(({ pid }) => isHog(pid)).length,
      cpuMs: async () => (await running()).reduce((sum, { usedMs }) => sum + usedMs, 0),
      stop: async () => void (await this.runInside(`kill -TERM ${pids.join(' ')} 2>/dev/null; true`)),
    };
  }

  /** Replaces the container of a stopped node with one that has these changes. Named volumes stay. */
  recreate(changes: Omit<ContainerChanges, 'name'>): Promise<void> {
    return this.#serial.run(async () => {
      if (this.#isAbandoned) return;
      const original = await this.inspect();
      this.#oldLogs = await this.logs();
      await this.#container.remove({ v: true });
      this.#id = (await cloneContainer(this.modules.engine, original, changes)).id;
      this.#restarts = 0;
    });
  }

  /** Removes its container for good. */
  async remove(): Promise<void> {
    await this.stop();
    await this.abandon();
    this.#oldLogs = await this.logs();
    await this.#container.remove({ force: true, v: true });
  }

  /** Catches up with the container: it may have started or ended by itself. @param exitCode from the engine's event */
  async refresh(exitCode?: number): Promise<void> {
    this.#exitCode = exitCode ?? this.#exitCode;
    await this.#serial.run(async () => this.#isAbandoned || this.#catchUp());
  }

  /** Waits while its restart policy is bringing it back. */
  async awaitRestart(): Promise<void> {
    await poll(async () => (this.#isRestarting && !this.#isAbandoned ? null : true), RESTART);
  }

  /** Creates and starts nothing from now on. Resolves when nothing is under way. */
  abandon(): Promise<void> {
    this.#isAbandoned = true;
    return this.#serial.run(async () => this.#tunnel?.close());
  }

  /** What its log says about its end. */
  protected extractExitMessage(log: string): string {
    return endOfLog(log);
  }

  protected reportDeath(death: Death): void {
    this.#onDeath?.(death);
  }

  get #container(): Container {
    return this.modules.engine.container.getById(this.#id);
  }

  get #canPause(): boolean {
    return this.modules.features.missing.freeze === undefined;
  }

  #whileRunning<T>(part: T | null): T {
    if (part === null) throw new Error(`${this.name} does not run`);
    return part;
  }

  /** A node that cannot be paused would run for a moment without its rules, and a checker could blame it for that. */
  #refuseStartThroughCut(): void {
    const reason = this.modules.features.missing.freeze;
    if (reason !== undefined && this.modules.rules.hasCut)
      throw new FaultError(`${this.name} cannot be started during a partition, because ${reason}`);
  }

  /** The engine starts a container only while the owner of its network runs. Both may be starting now. */
  async #awaitNetwork(): Promise<void> {
    const owner = this.networkOwner;
    const isThere = async (): Promise<true | null> => owner.isUp || this.#isAbandoned || null;
    if (owner !== this && (await poll(isThere, RESTART)) === null)
      throw new FaultError(`${this.name} cannot start while ${owner.name} is down, whose network it uses`);
  }

  #end(how: (container: Container) => Promise<unknown>): Promise<number> {
    return this.#serial.run(async () => {
      await this.#catchUp();
      await this.#thaw();
      const at = Date.now();
      await how(this.#container).catch(unlessUnchanged);
      await this.#container.wait();
      await this.#leave();
      await this.#catchUp({ isExpected: true });
      return at;
    });
  }

  /** Runs a script that sees the machine's processes; see ./strace.ts. @param mayEnd its end meanwhile is no death */
  async #beside(script: string, mayEnd: boolean): Promise<string> {
    const { engine, runId } = this.modules;
    const { Pid } = (await this.#catchUp()).State;
    if (Pid < 2) throw new FaultError(`${this.name} does not run`);
    const life = this.#info?.State.StartedAt;
    const { code, output } = await runBeside(engine, runId, { id: this.#id, pid: Pid }, script);
    if (code !== 0) throw new FaultError(`${this.name} is out of reach: ${output}`);
    if (mayEnd && /^killed$/m.test(output))
      await poll(async () => ((await this.status()).life === life ? null : true), RESTART);
    await this.#catchUp({ isExpected: mayEnd });
    return output;
  }

  async #thaw(): Promise<number> {
    if (this.#state === 'frozen') {
      await (this.#frozenBy === 'cgroup' ? this.#container.unpause() : this.runInside('kill -CONT -1'));
      this.#state = 'running';
    }
    return Date.now();
  }

  async #catchUp({ isExpected = false } = {}): Promise<ContainerInspection> {
    const info = await this.inspect();
    const { State, RestartCount } = info;
    if (isRunning(State) && State.StartedAt === this.#info?.State.StartedAt) return info;
    // The count also reveals a life that was too short to be seen.
    const hasDied = !isExpected && (this.#info !== null || RestartCount > this.#restarts);
    this.#restarts = RestartCount;
    this.#isRestarting = State.Running;
    if (hasDied) await this.#reportDeath(isRunning(State) ? this.#exitCode : State.ExitCode);
    await this.#leave();
    if (isRunning(State) && !this.#isAbandoned) await this.#enter(info, Date.now());
    return info;
  }

  async #reportDeath(exitCode: number | null): Promise<void> {
    this.reportDeath({ node: this.name, exitCode, said: this.extractExitMessage(await this.logs()) });
  }

  /** Starts the side container in the new namespace, and loads the rules that are in force. */
  async #enter(info: ContainerInspection, launchedAt: number): Promise<void> {
    const { engine, runId, rules } = this.modules;
    const name = `${info.Name.slice(1)}-faults`;
    const sidecar = Promise.withResolvers<Sidecar>();
    this.#tunnel = await this.#openTunnel(info, sidecar.promise);
    [this.#info, this.#launchedAt] = [info, launchedAt];
    try {
      sidecar.resolve(Sidecar.start(this.name, name, info, getRunLabels(runId)));
      this.#sidecar = await sidecar.promise;
    } catch (error) {
      this.#info = null;
      this.#tunnel.close();
      const { State, RestartCount } = await this.inspect();
      if (isRunning(State) && State.StartedAt === info.State.StartedAt) throw error;
      // It ended at once, for example because it cannot read its data. That is a finding, not a failure of the lab.
      [this.#restarts, this.#isRestarting] = [RestartCount, State.Running];
      await this.#reportDeath(isRunning(State) ? this.#exitCode : State.ExitCode);
      await engine.container
        .getById(name)
        .remove({ force: true })
        .catch(() => undefined);
      return;
    }
    [this.#state, this.#frozenBy] = [info.State.Paused ? 'frozen' : 'running', 'cgroup'];
    this.#isRestarting = false;
    await rules.reassert(this.name, launchedAt);
  }

  /**
   * Forwards the ports that the lab cannot reach directly. Even a local engine may report a port late, and it publishes
   * none of an internal network.
   * @param sidecar connections that arrive before it has started wait for it
   */
  async #openTunnel(info: ContainerInspection, sidecar: Promise<Sidecar>): Promise<Tunnel> {
    const tunnel = new Tunnel(async () => (await sidecar).startTunnelServer());
    // A server may treat the loopback differently from the address that its real clients use.
    const networks = Object.values(info.NetworkSettings.Networks ?? {});
    const host = networks.find(({ IPAddress }) => IPAddress)?.IPAddress ?? '127.0.0.1';
    const ports = this.networkOwner === this ? portsAt(this).map(([, port]) => port) : [];

    for (const port of new Set(ports.filter(isTcp))) {
      const isLocal = this.modules.features.hasLocalPorts && findPublishedEndpoint(info, port) !== undefined;
      if (!isLocal) await tunnel.forward({ host, port });
    }
    return tunnel;
  }

  /** The side container keeps the old namespace alive, so the rules' counters can be read one last time. */
  async #leave(): Promise<void> {
    const sidecar = this.#sidecar;
    [this.#info, this.#sidecar, this.#state] = [null, null, 'stopped'];
    if (sidecar === null) return;
    await this.modules.rules.keepProof(this, sidecar);
    this.#tunnel?.close();
    await sidecar.remove();
  }
}

function findPublishedEndpoint({ NetworkSettings }: ContainerInspection, port: Port): Endpoint | undefined {
  const published = NetworkSettings.Ports[isTcp(port) ? `${port}/tcp` : port]?.[0]?.HostPort;
  return published ? { host: '127.0.0.1', port: Number(published) } : undefined;
}

/** The engine also calls a container running while it waits to restart it. */
function isRunning({ Running, Restarting }: ContainerInspection['State']): boolean {
  return Running && !Restarting;
}

/** The engine refuses to start a container that runs, and to end or pause one that does not. */
function unlessUnchanged(error: Error & { readonly statusCode?: number }): false {
  if (error.statusCode === 304 || error.statusCode === 409) return false;
  // Podman reports some of these refusals as errors of the server.
  if (error.message.includes('container state improper')) return false;
  throw error;
}
