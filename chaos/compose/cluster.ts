/** A copy of a target's compose project, started and removed by the lab. */
import { randomBytes } from 'node:crypto';
import type { ContainerRuntimeClient } from 'testcontainers';
import { ComposeCluster } from '../backends/docker/cluster.ts';
import type { Replica } from '../backends/docker/cluster.ts';
import { getClockEnvironment, CLOCKS_DIRECTORY, createClockVolume } from '../backends/docker/clock.ts';
import { getRunLabels } from '../backends/docker/engine.ts';
import type { ContainerInspection } from '../backends/docker/engine.ts';
import { localBaseImage } from '../backends/docker/image.ts';
import type { NetworkHooks } from '../backends/docker/network/network.ts';
import { standingProxies } from '../backends/docker/network/proxied.ts';
import type { StableEndpoint } from '../backends/docker/network/proxied.ts';
import { TcpProxy } from '../backends/proxy/proxy.ts';
import { findFaultsNeeding } from '../core/fault-kind.ts';
import { isTcp } from '../core/util/port.ts';
import { BUILT_IN_FAULTS } from '../faults/index.ts';
import { lacksInContainer, lacksInProject } from './abilities.ts';
import type { Lacks } from './abilities.ts';
import { withDisks, withVolumes } from './disks.ts';
import { endOfLog } from '../core/cluster.ts';
import type { Capability, CloseReport, Death, Preparation } from '../core/cluster.ts';
import { FaultError } from '../core/fault.ts';
import { BadFileError } from '../core/util/files.ts';
import { allOrFirstError } from '../core/util/settle.ts';
import { NotSteadyError } from '../core/lab.ts';
import { poll, pollProblem } from '../core/util/poll.ts';
import { MountCopier } from './mount-copier.ts';
import { withCopiedMounts } from './mounts.ts';
import { networksOf, whyNotOnNetworks } from './networks.ts';
import { TargetNode } from './node.ts';
import { ask, isOk } from './probe.ts';
import type { Probe } from './probe.ts';
import { copyOf, readProject } from './project.ts';
import type { Project } from './project.ts';
import { refuseUnfit } from './refusals.ts';
import { dependenciesOf, environmentOf, nodeNameOf, nodeNamesOf, servesClients } from './target.ts';
import type { Description } from './target.ts';
import type { Variables } from './template.ts';

export interface TargetClusterOptions {
  readonly runId: string;
  readonly variables: Variables;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
  readonly preparation: Preparation;
  /** Gets the project's settings before anything is built or started. */
  readonly onProject?: (project: Project) => void;
  readonly died?: (death: Death) => void;
}

/** Guesses, both generous: a timeout should mean a broken target, not a slow machine. */
export const START_LIMIT_MS = 120_000;
const LEADER_LIMIT_MS = 20_000;
/** For the lab's own probes, such as readiness. A guess: a busy machine takes a second to run a command. */
const PROBE_TIMEOUT_MS = 3_000;

export class TargetCluster extends ComposeCluster<TargetNode> {
  readonly target: Description;
  /** with `secret`, which is random for each run */
  readonly variables: Variables;
  /** Until the first fault, a node that ends with 0 is a job and has not crashed. */
  hasFaults = false;
  readonly stableEndpoints: StableEndpoint[] = [];
  readonly #options: TargetClusterOptions;
  /** by node, of those that were prepared for a clock of their own */
  readonly #clocks = new Map<string, Lacks>();
  /** Before that, a service may well exit until those that it needs are there. */
  #isOpen = false;
  #project: Project | undefined;
  #inspections: Promise<readonly ContainerInspection[]> | undefined;

  constructor(engine: ContainerRuntimeClient, target: Description, options: TargetClusterOptions) {
    super(engine, options.runId);
    this.target = target;
    this.variables = { ...options.variables, secret: randomBytes(24).toString('hex') };
    this.#options = options;
  }

  get portRoles(): readonly string[] {
    return [...new Set(Object.values(this.target.services).flatMap(({ ports }) => Object.keys(ports)))];
  }

  /** The nodes that clients use. */
  get servers(): readonly TargetNode[] {
    return this.nodes.filter(({ service }) => servesClients(service, this.target));
  }

  get dependencies(): readonly (readonly [from: string, to: string])[] {
    const { target } = this;
    return dependenciesOf({ ...target, project: this.#project }).flatMap(([from, to]) =>
      nodeNamesOf(from, target).flatMap((one) =>
        nodeNamesOf(to, target).map((other) => [one, other] as const),
      ),
    );
  }

  override explainMissingCapability(capability: Capability, names: readonly string[] = []): string | null {
    const unprepared: Lacks = { clock: 'it was started without a clock of its own; a test needs prepareFor' };
    for (const { name, serviceName } of this.nodes.filter((node) => names.includes(node.name))) {
      const ofProject = this.#project && lacksInProject(serviceName, this.#project);
      const why = ofProject?.[capability] ?? (this.#clocks.get(name) ?? unprepared)[capability];
      if (why !== undefined) return `${name}: ${why}`;
    }
    return super.explainMissingCapability(capability);
  }

  /** Call `close` also when this fails. @throws BadFileError */
  async open(): Promise<void> {
    if (this.target.containers === undefined) await this.#start();
    else await this.adopt(this.target.containers);
    for (const node of this.nodes)
      for (const role of Object.keys(node.ports).filter((one) => isTcp(node.ports[one] ?? 0))) {
        const proxy = new TcpProxy(() => node.endpoint(role));
        const isPerReplica = this.servers.length > 1 && this.servers.includes(node);
        this.stableEndpoints.push({ node: node.name, role, proxy, isPerReplica });
        // A command expects the ports that the compose file publishes.
        const usual = this.#project?.services[node.serviceName]?.ports?.find(
          (one) => one.target === node.ports[role],
        );
        const isFirst = this.nodes.find(({ serviceName }) => serviceName === node.serviceName) === node;
        const port = (this.target.command !== undefined && isFirst && Number(usual?.published)) || 0;
        await proxy.listen(port).catch((cause: unknown) => {
          throw new BadFileError(
            `the command needs the port ${port}, which is in use; stop your project first`,
            { cause },
          );
        });
      }
    this.#isOpen = true;
  }

  override async close(): Promise<CloseReport> {
    await Promise.all(this.stableEndpoints.map(({ proxy }) => proxy.close()));
    return super.close();
  }

  async #start(): Promise<void> {
    const { preparation, signal, progress } = this.#options;
    const hasDisks = findFaultsNeeding('disk', BUILT_IN_FAULTS, preparation.faults).length > 0;
    const env = await this.#environment();
    const project = await readProject(this.target, this.project, { env, signal });
    this.#options.onProject?.(project);
    this.#project = project;
    await refuseUnfit(project, this.target);
    const copier = new MountCopier(this.engine, {
      ...this.#options,
      limitMib: this.target['copy-limit-mib'],
    });
    const copy = await withCopiedMounts(copyOf(project, this.target, getRunLabels(this.runId)), copier);
    const isolated = withVolumes(copy, this.target);
    const proxied = this.#proxied();
    if (proxied.length > 0)
      await this.rules.enforce(
        standingProxies(({ serviceName }) => proxied.includes(serviceName)),
        true,
      );
    const isLeaf = (name: string): boolean => project.services[name]?.depends_on === undefined;
    progress('building and starting the project');
    await this.up({
      files: [],
      override: hasDisks ? await withDisks(isolated, this.target, this.disks) : isolated,
      env,
      builds: true,
      first: proxied.length === 0 ? undefined : proxied.filter(isLeaf),
      beforeStart: async () => {
        if (hasDisks) await allOrFirstError(this.nodes.map((node) => this.#findDisk(node)));
        await this.#lendClocks();
      },
      signal,
    }).catch(async (error: unknown) => {
      // Another lab may have taken a fixed subnet in the meantime.
      await refuseUnfit(project, this.target);
      throw error;
    });
  }

  /** How much longer than usual the nodes may take to get ready: the longest `start_period` of their health checks. */
  async startPeriodMs(): Promise<number> {
    const all = await (this.#inspections ??= Promise.all(this.nodes.map((node) => node.inspect())));
    return Math.max(0, ...all.map(({ Config }) => (Config.Healthcheck?.StartPeriod ?? 0) / 1e6));
  }

  /** Waiting would not help a node that has ended before any fault. @throws NotSteadyError */
  async requireRunning(): Promise<void> {
    for (const node of this.nodes.filter(({ state }) => state === 'stopped')) {
      const { Status, ExitCode } = (await node.inspect()).State;
      if (
        ExitCode === 0 &&
        (Status === 'exited' || (Status === 'restarting' && !node.service['may-restart']))
      )
        throw new NotSteadyError(
          `${node.name} ended with 0 before any fault, so it is a job. Remove it from the target's services and steps`,
        );
      if (Status === 'exited')
        throw new NotSteadyError(
          `${node.name} ended with ${ExitCode} before any fault: ${endOfLog(await node.logs())}`,
        );
    }
  }

  /** Waits until nothing is wrong before the first fault. @throws NotSteadyError */
  async require(what: string, findProblem: () => Promise<string | null>): Promise<void> {
    const budgetMs = this.target['start-limit'] ?? START_LIMIT_MS + (await this.startPeriodMs());
    const { signal } = this.#options;
    const problem = await pollProblem(() => this.requireRunning().then(findProblem), {
      everyMs: 200,
      budgetMs,
      signal,
    });
    if (problem !== null)
      throw new NotSteadyError(
        `${what} after ${budgetMs / 1000} s: ${problem}. The target's start-limit sets this time`,
      );
  }

  /** @returns null if the probe is ok, else its answer or why there is none */
  async trouble(node: TargetNode, probe: Probe, timeoutMs = PROBE_TIMEOUT_MS): Promise<string | null> {
    try {
      const answer = await ask(node, probe, this.variables, AbortSignal.timeout(timeoutMs));
      return isOk(probe, answer) ? null : answer.slice(0, 200);
    } catch (error) {
      return (error as Error).message;
    }
  }

  async findLeader(): Promise<string | null> {
    const { leader: probe } = this.target;
    if (probe === undefined) return null;
    const onlyLeader = async (): Promise<string | null> => {
      // A frozen leader would only delay the answer.
      const running = this.servers.filter(({ state }) => state === 'running');
      const troubles = await Promise.all(running.map((node) => this.trouble(node, probe)));
      const [first, ...others] = running.filter((_node, i) => troubles[i] === null);
      return others.length === 0 ? (first?.name ?? null) : null;
    };
    const { signal } = this.#options;
    const leader = await poll(onlyLeader, { everyMs: 200, budgetMs: LEADER_LIMIT_MS, signal });
    if (leader === null) throw new FaultError('there is no single leader');
    return leader;
  }

  /** @returns null if the node is ready, else why not */
  whyNotReady(node: TargetNode): Promise<string | null> {
    return node.whyNotReady();
  }

  /**
   * Flushes what the project wrote during set-up, so that it survives a power loss as it would after a day in service.
   * @throws FaultError if it wrote nothing: then its data is elsewhere, and a fault of this disk proves nothing
   */
  async flushDisks(): Promise<void> {
    for (const { name, disk } of this.nodes)
      if ((await disk?.flush()) === false) throw new FaultError(`${name} has no files on its disk`);
  }

  protected override createNetworkHooks(): NetworkHooks {
    return {
      findUnsupportedReason: (spec) =>
        whyNotOnNetworks(spec, networksOf({ ...this.target, project: this.#project })),
      endpoints: this.stableEndpoints,
    };
  }

  protected createNodes(replicas: readonly Replica[]): TargetNode[] {
    return Object.entries(this.target.services).flatMap(([serviceName, service]) => {
      const found = replicas.filter((replica) => replica.serviceName === serviceName);
      if (found.length !== service.replicas)
        throw new BadFileError(`compose created ${found.length} of ${serviceName}, not ${service.replicas}`);
      const onDeath = (death: Death): void => {
        const isJob = death.exitCode === 0 && !this.hasFaults;
        if (this.#isOpen && !isJob)
          this.#options.died?.({ ...death, ...(service['may-restart'] && { isExcused: true }) });
      };
      return found.map(
        ({ id, number }) =>
          new TargetNode(this, service, {
            id,
            serviceName,
            name: nodeNameOf(serviceName, service, number),
            onDeath,
          }),
      );
    });
  }

  /** The services that planned faults of this kind name. A fault of the leader may hit any of its replicas. */
  #victimsOf(kind: string): readonly string[] {
    const { faults } = this.#options.preparation;
    const named = faults.flatMap((spec) => (spec.kind === kind ? (spec.nodes ?? []) : []));
    return Object.keys(this.target.services).filter((service) =>
      nodeNamesOf(service, this.target).some((node) => named.includes(node)),
    );
  }

  /** The services that get a proxy from the start. A later one must reset their connections to get into the path. */
  #proxied(): readonly string[] {
    const { target } = this;
    const dialled = dependenciesOf({ ...target, project: this.#project }).map(([, to]) => to);
    const { faults, hasAllProxies = false } = this.#options.preparation;
    const isMeant = ([name, service]: [string, Description['services'][string]]): boolean =>
      hasAllProxies ||
      findFaultsNeeding('delay', BUILT_IN_FAULTS, faults).length > 0 ||
      this.#victimsOf('link').includes(name) ||
      (target.isOpenEnded === true && (dialled.includes(name) || !servesClients(service, target)));
    const listening = Object.entries(target.services).filter(([, { ports }]) =>
      Object.values(ports).some(isTcp),
    );
    return listening.filter(isMeant).map(([name]) => name);
  }

  async #lendClocks(): Promise<void> {
    const volume = `${this.project}-clocks`;
    const victims = this.nodes.filter(({ serviceName }) => this.#victimsOf('clock').includes(serviceName));
    if (victims.length > 0) await createClockVolume(this.engine, this.runId, volume);
    for (const node of victims) {
      this.#clocks.set(node.name, await lacksInContainer(this.engine.container.getById(node.id)));
      if (this.explainMissingCapability('clock', [node.name]) === null)
        await node.recreate({ env: getClockEnvironment(node.name), volumes: { [CLOCKS_DIRECTORY]: volume } });
    }
  }

  /** A named volume is on a disk already. A replica's own volume is replaced by one that is. */
  async #findDisk(node: TargetNode): Promise<void> {
    if (node.stateDirectory === null) return;
    try {
      const { volume, at } = await node.findStateVolume();
      // A container that is replaced cannot keep its place in a shared network.
      if (this.disks.findByVolume(volume) === null && node.networkOwner.sharers.length > 0)
        throw new FaultError(`${node.name} shares a network, so its disk must be a named volume`);
      const own = this.disks.findByVolume(volume) === null ? await this.disks.create() : null;
      if (own !== null) await node.recreate({ volumes: { [at]: own } });
      node.disk = this.disks.findByVolume(own ?? volume);
    } catch (error) {
      if (!(error instanceof FaultError)) throw error;
      this.disks.lack = error.message;
    }
  }

  async #environment(): Promise<Readonly<Record<string, string>>> {
    const base = await localBaseImage(this.engine);
    return {
      ...(base !== null && { AETHEL_BASE_IMAGE: base }),
      ...environmentOf(this.target, this.variables),
    };
  }
}
