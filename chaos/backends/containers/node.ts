/**
 * One node in a container, as the compose file runs it: unprivileged, read-only, without capabilities, its state on its
 * own volume. Every start may change its namespace, address, published port and side container, so these are looked up
 * again after each one, whoever started it.
 */
import { PullPolicy } from 'testcontainers';
import type { ContainerRuntimeClient } from 'testcontainers';
import { clockEnvironment, HOG_SECONDS_MAX } from '../lab-node.ts';
import type { Damage, Hogs, LabNode } from '../lab-node.ts';
import { HTTP_PORT, P2P_PORT } from '../ports.ts';
import { Serial } from '../../kernel/serial.ts';
import { Sidecar } from './sidecar.ts';
import { FAULTS_IMAGE } from './image.ts';
import { timeOf, tryWriteTo } from '../ask-node.ts';
import { isCrash } from '../crash.ts';
import { demultiplexed, executeIn, labelsOf } from './engine.ts';
import type { Container } from './engine.ts';
import { KEY_DIRECTORY } from './key-volume.ts';
import { CLOCK_LIBRARY, CLOCKS_DIRECTORY } from './lend-clocks.ts';
import { endOfLog, NodeStartError } from '../../kernel/cluster.ts';
import type { Death, FreezeHow, NodeState, StartReport, StopReport } from '../../kernel/cluster.ts';
import { entryTo, NoWait, NodeContainer } from './node-container.ts';
import { NodeVolume } from './node-volume.ts';
import { patienceAmong, watchStart } from '../watch-start.ts';

const ABANDONED = 'it was given up';
const ENDED = 'it ended';
/** The contract is five seconds from SIGTERM; Docker kills it after this longer limit. */
const STOP_BUDGET_SECONDS = 10;
/** The engine gives out the first free address, which is the old one. A placeholder container takes it meanwhile. */
const MOVES_MAX = 4;

const STATE_DIRECTORY = '/var/lib/aethel';

export interface ContainerNodeOptions {
  readonly name: string;
  readonly network: string;
  readonly runId: string;
  readonly image: string;
  readonly env: Readonly<Record<string, string>>;
  /** a module that runs instead of the image's own program, from the project's root; null: none */
  readonly program: string | null;
  /** The id of a container that somebody else manages; null: the lab makes one. */
  readonly adopted: string | null;
  /** by its published port on 127.0.0.1, or by its network address if the lab runs in the same network */
  readonly reachedBy: 'port' | 'address';
  readonly apiToken: string | null;
  /** how many nodes run on this machine; default: few */
  readonly sharesMachineWith?: () => number;
  /** its state lies on a small file system in memory, which a container beside it keeps */
  readonly hasSmallDisk: boolean;
  /** the volume with libfaketime and its clock file; null: it uses the machine's clock */
  readonly clocks: string | null;
  /** the volume with the cluster's key; null: somebody else gives it the key */
  readonly key: string | null;
  /** Called when the node has a namespace, before anybody waits for its answer. @param since ms since the epoch */
  readonly onNamespace: (name: string, since: number) => Promise<void>;
  readonly onDeath: (death: Death) => void;
}

type Inspection = Awaited<ReturnType<Container['inspect']>>;

/** Where a running node is. */
interface Place {
  readonly url: string;
  readonly address: string;
  readonly sidecar: Sidecar;
  readonly startedAt: string;
}

export class ContainerNode implements LabNode {
  readonly name: string;
  readonly ports = [P2P_PORT, HTTP_PORT];
  readonly #engine: ContainerRuntimeClient;
  readonly #options: ContainerNodeOptions;
  readonly #serial = new Serial();
  readonly #volume: NodeVolume;
  #image: string;
  #id: string | null = null;
  #place: Place | null = null;
  #state: NodeState = 'stopped';
  #frozen: FreezeHow = 'cgroup';
  #abandoned = false;
  /** true from a successful start by the lab until the node stops */
  #serves = false;
  #started: StartReport = { launchedAt: 0, answersAt: 0, servesAt: 0 };
  /** logs of the node's removed containers */
  #oldLogs = '';

  constructor(engine: ContainerRuntimeClient, options: ContainerNodeOptions) {
    this.#engine = engine;
    this.#options = options;
    this.name = options.name;
    this.#image = options.image;
    this.#id = options.adopted;
    this.#volume = new NodeVolume(engine, options.name, options.network, options.runId);
  }

  get state(): NodeState {
    return this.#state;
  }

  get url(): string {
    return this.#here.url;
  }

  get address(): string {
    return this.#here.address;
  }

  get sidecar(): Sidecar {
    return this.#here.sidecar;
  }

  get image(): string {
    return this.#image;
  }

  get volume(): string {
    return this.#volume.name;
  }

  /** Cancels a start in progress at its next step, and prevents new starts. */
  abandon(): void {
    this.#abandoned = true;
  }

  /** Resolves when all queued operations on the node have ended. */
  settled(): Promise<void> {
    return this.#serial.run(async () => undefined);
  }

  start(): Promise<StartReport> {
    return this.#serial.run(() => this.#start());
  }

  kill(): Promise<number> {
    return this.#serial.run(() => this.#kill());
  }

  stop(): Promise<StopReport> {
    return this.#serial.run(() => this.#stop());
  }

  /** @returns when the freeze was requested; the engine needs some tens of milliseconds more */
  freeze(how: FreezeHow = 'cgroup'): Promise<number> {
    return this.#serial.run(async () => {
      const struckAt = Date.now();
      if (this.#id !== null && this.#state === 'running') {
        const container = this.#container;
        await (how === 'cgroup' ? container.pause() : executeIn(container, signalAll('STOP')));
        this.#frozen = how;
        this.#state = 'frozen';
      }
      return struckAt;
    });
  }

  thaw(): Promise<number> {
    return this.#serial.run(() => this.#thaw());
  }

  /** Kills the node and restarts it while a placeholder holds its old address. @returns both addresses */
  startElsewhere(): Promise<{ readonly launchedAt: number; readonly from: string; readonly to: string }> {
    return this.#serial.run(async () => {
      const from = this.address;
      await this.#kill();
      const holders: Container[] = [];
      try {
        for (let move = 0; move < MOVES_MAX; move += 1) {
          holders.push(await this.#holdAddress());
          const { launchedAt } = await this.#start();
          if (this.address !== from) return { launchedAt, from, to: this.address };
          await this.#kill();
        }
      } finally {
        await Promise.allSettled(holders.map((holder) => holder.remove({ force: true })));
      }
      throw new NodeStartError(this.name, `it kept getting its old address ${from}`, '');
    });
  }

  /** Ends it, and starts it on the same state from another image. */
  changeImage(image: string): Promise<StartReport> {
    return this.#serial.run(async () => {
      await this.#stop();
      this.#oldLogs += await this.#logs();
      if (this.#id !== null) await this.#container.remove({ force: true });
      this.#id = null;
      this.#image = image;
      return this.#start();
    });
  }

  /** Ends it and removes its container and its state. */
  discard(): Promise<void> {
    return this.#serial.run(async () => {
      await this.#stop();
      if (this.#id !== null) await this.#container.remove({ force: true });
      this.#id = null;
      await this.#volume.remove();
    });
  }

  inside(script: string): Promise<string> {
    return executeIn(this.#container, ['bash', '-c', script]);
  }

  /** Runs the hogs in the node's own container, so that they compete for its CPU share. */
  async hog(count: number): Promise<Hogs> {
    const inside = (script: string): Promise<string> => executeIn(this.#container, ['sh', '-c', script]);
    const spin = `timeout ${HOG_SECONDS_MAX} sh -c 'while :; do :; done' >/dev/null 2>&1 & echo $!`;
    const started = await inside(`for i in $(seq ${count}); do ${spin}; done`);
    const pids = started
      .split(/\s+/)
      .filter((pid) => /^\d+$/.test(pid))
      .join(' ');
    return {
      alive: async () =>
        Number(await inside(`n=0; for p in ${pids}; do kill -0 $p 2>/dev/null && n=$((n+1)); done; echo $n`)),
      cpuMs: () => this.cpuMs(),
      stop: async () => void (await inside(`kill -TERM ${pids} 2>/dev/null; true`)),
    };
  }

  get launchedAt(): number {
    return this.#started.launchedAt;
  }

  async setClock(text: string): Promise<void> {
    const script = `echo '${text}' > ${this.#clockFile}.draft && mv ${this.#clockFile}.draft ${this.#clockFile}`;
    await executeIn(this.#container, ['sh', '-c', script]);
  }

  time(): Promise<number | null> {
    return timeOf({ url: this.url, apiToken: this.#options.apiToken });
  }

  fillDisk(): Promise<void> {
    return this.#volume.fillDisk();
  }

  emptyDisk(): Promise<void> {
    return this.#volume.emptyDisk();
  }

  freeBytes(): Promise<number> {
    return this.#volume.freeBytes();
  }

  tryWrite(characters: number): Promise<{ readonly taken: boolean; readonly said: string }> {
    return tryWriteTo({ url: this.url, apiToken: this.#options.apiToken }, characters);
  }

  damageStore(how: 'torn' | 'flipped', seed: number): Promise<Damage> {
    return this.#volume.damageStore(how, seed);
  }

  restoreStore(): Promise<void> {
    return this.#volume.restoreStore();
  }

  onState(script: string): Promise<string> {
    return this.#volume.run(script);
  }

  /** Docker reports a start. If the lab did not start the container, its address, port and namespace are new. */
  noticeStart(): Promise<void> {
    return this.#serial.run(async () => {
      if (this.#id === null || this.#abandoned) return;
      const info = await this.#container.inspect();
      if (!info.State.Running || info.State.StartedAt === this.#place?.startedAt) return;
      await this.#ended();
      await this.#settle(info);
    });
  }

  /** Docker reports an end. If the lab did not end the container, the node crashed. */
  noticeEnd(): Promise<void> {
    return this.#serial.run(async () => {
      if (this.#id === null || this.#state === 'stopped') return;
      const { Running, ExitCode } = (await this.#container.inspect()).State;
      if (Running) return;
      const served = this.#serves;
      await this.#ended();
      const said = endOfLog(await this.#logs());
      if (served) this.#options.onDeath({ node: this.name, exitCode: ExitCode, said });
    });
  }

  async cpuMs(): Promise<number> {
    if (this.#id === null || this.#state === 'stopped') return 0;
    const stats = await this.#container.stats({ stream: false, 'one-shot': true });
    return stats.cpu_stats.cpu_usage.total_usage / 1e6;
  }

  async logs(): Promise<string> {
    return this.#oldLogs + (await this.#logs());
  }

  get #here(): Place {
    if (this.#place === null) throw new Error(`${this.name} has no address: it does not run`);
    return this.#place;
  }

  get #container(): Container {
    return this.#engine.container.getById(this.#id ?? '');
  }

  async #start(): Promise<StartReport> {
    if (this.#state !== 'stopped' || this.#abandoned) return this.#started;
    this.#id ??= await this.#create();
    if (this.#abandoned) return this.#started;
    let info = await this.#container.inspect();
    if (!info.State.Running) {
      await this.#container.start();
      info = await this.#container.inspect();
    }
    await this.#settle(info);
    const seen = await this.#untilServing(this.url);
    this.#serves = seen !== null;
    if (seen !== null) this.#started = { launchedAt: Date.parse(info.State.StartedAt), ...seen };
    return this.#started;
  }

  /** Looks up its address and port, starts the side container, and reports the new namespace. */
  async #settle(info: Inspection): Promise<void> {
    const port = info.NetworkSettings.Ports[`${HTTP_PORT}/tcp`]?.[0]?.HostPort;
    const address = info.NetworkSettings.Networks[this.#options.network]?.IPAddress;
    const { reachedBy } = this.#options;
    if ((port === undefined && reachedBy === 'port') || address === undefined || address === '') {
      await this.#ended();
      throw new NodeStartError(this.name, 'it has no address', await this.#logs());
    }
    const { network, runId } = this.#options;
    const sidecar = await Sidecar.start(
      this.name,
      `${network}-${this.name}-faults`,
      info.Id,
      labelsOf(runId),
    );
    const host = reachedBy === 'port' ? `127.0.0.1:${port}` : `${address}:${HTTP_PORT}`;
    this.#place = { url: `http://${host}`, address, sidecar, startedAt: info.State.StartedAt };
    this.#state = 'running';
    await this.#options.onNamespace(this.name, Date.parse(info.State.StartedAt));
  }

  async #kill(): Promise<number> {
    let struckAt = Date.now();
    await this.#end(async (container) => {
      // Kill from inside the container: the engine takes tens of milliseconds, and does not tell when the signal
      // arrived.
      const said = this.#place === null ? '' : await executeIn(container, signalAll('KILL')).catch(() => '');
      if (/^\d{13}$/.test(said)) struckAt = Number(said);
      else await container.kill({ signal: 'SIGKILL' });
    });
    return struckAt;
  }

  async #stop(): Promise<StopReport> {
    const startedAt = performance.now();
    const served = this.#serves;
    await this.#end((container) => container.stop({ t: STOP_BUDGET_SECONDS }));
    const tookMs = performance.now() - startedAt;
    const state = this.#id === null ? null : (await this.#container.inspect()).State;
    const exitCode = state?.ExitCode ?? null;
    if (served && isCrash(exitCode, null))
      this.#options.onDeath({ node: this.name, exitCode, said: endOfLog(await this.#logs()) });
    return { tookMs, exitCode, graceful: exitCode !== 137 };
  }

  async #thaw(): Promise<number> {
    if (this.#id !== null && this.#state === 'frozen') {
      const container = this.#container;
      await (this.#frozen === 'cgroup' ? container.unpause() : executeIn(container, signalAll('CONT')));
      this.#state = 'running';
    }
    return Date.now();
  }

  async #end(how: (container: Container) => Promise<unknown>): Promise<void> {
    if (this.#id === null || this.#state === 'stopped') return;
    await this.#thaw();
    const container = this.#container;
    await how(container);
    await container.wait();
    await this.#ended();
  }

  async #ended(): Promise<void> {
    this.#state = 'stopped';
    this.#serves = false;
    await this.#leave();
  }

  /** The side container sits in a dead namespace now; the next start makes a new one. */
  async #leave(): Promise<void> {
    const old = this.#place?.sidecar;
    this.#place = null;
    await old?.remove();
  }

  async #logs(): Promise<string> {
    if (this.#id === null) return '';
    try {
      return demultiplexed(await this.#container.logs({ follow: false, stdout: true, stderr: true }));
    } catch {
      return '';
    }
  }

  async #create(): Promise<string> {
    const labels = labelsOf(this.#options.runId);
    if (this.#options.hasSmallDisk) await this.#volume.keepDisk();
    const container = new NodeContainer(this.#image, this.#options.network, this.#mounts());
    if (this.#options.program !== null) container.withEntrypoint(entryTo(this.#options.program));
    const started = await container
      .withName(`${this.#options.network}-${this.name}`)
      .withHostname(this.name)
      .withEnvironment({ ...this.#options.env, ...this.#clockEnvironment, AETHEL_NODE_NAME: this.name })
      .withLabels(labels)
      .withExposedPorts(HTTP_PORT)
      .withPullPolicy(PullPolicy.neverPull())
      .withWaitStrategy(new NoWait())
      .start();
    return started.getId();
  }

  #mounts(): readonly object[] {
    const { clocks, key, runId } = this.#options;
    const state = {
      Type: 'volume',
      Source: this.volume,
      Target: STATE_DIRECTORY,
      VolumeOptions: { NoCopy: false, Labels: labelsOf(runId) },
    };
    return [
      state,
      ...(clocks === null ? [] : [{ Type: 'volume', Source: clocks, Target: CLOCKS_DIRECTORY }]),
      ...(key === null ? [] : [{ Type: 'volume', Source: key, Target: KEY_DIRECTORY, ReadOnly: true }]),
    ];
  }

  get #clockFile(): string {
    return `${CLOCKS_DIRECTORY}/${this.name}`;
  }

  get #clockEnvironment(): Readonly<Record<string, string>> {
    return this.#options.clocks === null ? {} : clockEnvironment(CLOCK_LIBRARY, this.#clockFile);
  }

  /** Takes the first free address of the lab's network, which is the one that the node has just left. */
  async #holdAddress(): Promise<Container> {
    const { network, runId } = this.#options;
    const holder = await this.#engine.container.dockerode.createContainer({
      Image: FAULTS_IMAGE,
      Labels: labelsOf(runId),
      HostConfig: { NetworkMode: network, CapDrop: ['ALL'], Init: true },
    });
    await holder.start();
    return holder;
  }

  /** @returns null if the start was abandoned */
  async #untilServing(url: string): Promise<Omit<StartReport, 'launchedAt'> | null> {
    const patience = patienceAmong(this.#options.sharesMachineWith?.() ?? 1);
    const seen = await watchStart({
      url: () => url,
      over: async () => {
        if (this.#abandoned) return ABANDONED;
        return (await this.#container.inspect()).State.Running ? null : ENDED;
      },
      ...patience,
    });
    if (typeof seen === 'object' && seen !== null) return seen;
    if (seen === ABANDONED) return null;
    if (seen === ENDED) await this.#ended();
    const reason = seen ?? `it does not serve within ${patience.budgetMs} ms`;
    throw new NodeStartError(this.name, reason, await this.#logs());
  }
}

/** Prints the time, then signals every process except init and the shell. After a KILL, init exits with its child. */
function signalAll(signal: 'KILL' | 'STOP' | 'CONT'): string[] {
  return ['sh', '-c', `date +%s%3N; kill -${signal} -1`];
}
