/**
 * A compose project as a cluster, which a target extends with what it knows about its nodes. Testcontainers starts
 * the project. A side container per container shares its network namespace, for faults and probes. The engine's events
 * report starts and exits that the lab did not cause.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { ContainerRuntimeClient, DockerComposeEnvironment, WaitStrategy } from 'testcontainers';
import type { Capability, CloseReport, Cluster, Network } from '../../core/cluster.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import { BadFileError } from '../../core/util/files.ts';
import { allOrFirstError } from '../../core/util/settle.ts';
import { Reaper } from '../reaper.ts';
import { compose, composeError, writeComposeFile } from './compose.ts';
import type { ComposeProject } from './compose.ts';
import { Disks } from './disks.ts';
import { NUMBER_LABEL, PROJECT_LABEL, removeRun, SERVICE_LABEL } from './engine.ts';
import { detectEngineFeatures } from './engine-features.ts';
import type { EngineFeatures } from './engine-features.ts';
import { watchContainers } from './events.ts';
import { NetworkRules } from './network-rules.ts';
import type { NetworkHooks } from './network/network.ts';
import { networkOf } from './network/network.ts';
import { ContainerNode } from './node.ts';
import { registerWithRyuk } from './ryuk.ts';

/** A container of the project. */
export interface Replica {
  readonly id: string;
  readonly serviceName: string;
  /** from 1 */
  readonly number: number;
  readonly image: string;
}

export interface UpOptions {
  /** compose files that run as they are */
  readonly files: readonly string[];
  /** a further compose file, as JSON; it must give everything the run's labels */
  readonly override: ComposeProject;
  /** for the variables in the files */
  readonly env: Readonly<Record<string, string>>;
  /** replicas by service, as `--scale` */
  readonly scale?: Readonly<Record<string, number>>;
  /** compose builds the images first */
  readonly builds?: boolean;
  /** The containers exist, and none has run. The place to call `recreate` of a node. */
  readonly beforeStart?: () => Promise<void>;
  /**
   * Rules are in force, and must be there before the first connection. These services start before all others, and the
   * others get their rules as soon as the engine reports their start.
   */
  readonly first?: readonly string[] | undefined;
  /** when a node has started; default: as soon as it runs */
  readonly waitFor?: () => WaitStrategy;
  readonly signal?: AbortSignal | undefined;
}

const START_LIMIT_MS = 60_000;
const SUPERVISE_EVERY_MS = 250;
const BUILD_PROJECT = 'aethel-target';

export abstract class ComposeCluster<Node extends ContainerNode = ContainerNode> implements Cluster {
  readonly backend = 'containers';
  readonly engine: ContainerRuntimeClient;
  readonly runId: string;
  /** compose's name for it */
  readonly project: string;
  readonly rules: NetworkRules = new NetworkRules(() =>
    this.#containers.filter((one) => one.networkOwner === one),
  );
  readonly disks: Disks;
  abstract readonly portRoles: readonly string[];
  protected members: Node[] = [];
  /** The project's other containers. A cut must reach them too. */
  #unlisted: readonly ContainerNode[] = [];
  #replicas: readonly Replica[] = [];
  #features: EngineFeatures | undefined;
  #reaper: Reaper | null = null;
  #unwatch: (() => void) | undefined;
  #isAdopted = false;
  #closed: Promise<CloseReport> | null = null;

  constructor(engine: ContainerRuntimeClient, runId: string, project = `aethel-lab-${runId}`) {
    this.engine = engine;
    this.runId = runId;
    this.project = project;
    this.disks = new Disks(engine, runId);
  }

  get nodes(): readonly Node[] {
    return this.members;
  }

  get features(): EngineFeatures {
    assert(this.#features !== undefined, 'the cluster has not been started');
    return this.#features;
  }

  /** The names of the images that the nodes started with. */
  get images(): readonly string[] {
    const services = new Set(this.members.map(({ serviceName }) => serviceName));
    return [
      ...new Set(
        this.#replicas.flatMap(({ serviceName, image }) => (services.has(serviceName) ? image : [])),
      ),
    ];
  }

  get network(): Network {
    const hooks = this.createNetworkHooks();
    const findUnsupportedReason: NetworkHooks['findUnsupportedReason'] = (spec) =>
      (spec['how'] === 'reset' ? this.features.missing.reset : null) ??
      hooks.findUnsupportedReason?.(spec) ??
      null;
    return networkOf(this.rules, { ...hooks, findUnsupportedReason });
  }

  explainMissingCapability(capability: Capability, _names?: readonly string[]): string | null {
    return capability === 'disk' ? this.disks.lack : (this.features.missing[capability] ?? null);
  }

  refuseOtherDiskUsers(names: readonly string[]): Promise<void> {
    return this.disks.refuseOtherUsers(this.members.filter(({ name }) => names.includes(name)));
  }

  /** Removes everything that has the run's labels, and checks that it is gone. Idempotent; never throws. */
  close(): Promise<CloseReport> {
    this.#closed ??= (async () => {
      if (this.#isAdopted) await this.#healAll();
      this.#unwatch?.();
      this.rules.close();
      await Promise.allSettled(this.#containers.map((node) => node.abandon()));
      return removeRun(this.engine, this.runId, this.#reaper);
    })();
    return this.#closed;
  }

  /** @param replicas in the order of their numbers. @returns those that are nodes */
  protected abstract createNodes(replicas: readonly Replica[]): Node[];

  protected createNetworkHooks(): NetworkHooks {
    return {};
  }

  /** Starts the project. Call `close` also when this fails. @throws BadFileError, or the signal's reason */
  protected async up(options: UpOptions): Promise<void> {
    const { scale = {}, builds = false, first, waitFor, signal } = options;
    const hasRyuk = await registerWithRyuk(this.engine, this.runId);
    this.#reaper = Reaper.start('containers', this.runId);
    this.#features = await detectEngineFeatures(this.engine, this.runId);
    // Tunnels replace ports that are not local. If the engine reported such a port late, testcontainers would give up.
    const override = writeComposeFile(options.override, { publishesTcp: this.#features.hasLocalPorts });
    try {
      const files = [...options.files, ...override.files];
      // With the user's COMPOSE_PROJECT_NAME, compose would replace the user's project.
      const env = { ...options.env, ...override.env, COMPOSE_PROJECT_NAME: this.project };
      const args = ['-p', this.project, ...files.flatMap((file) => ['-f', file])];
      const flags = ['--no-build', ...Object.entries(scale).flatMap((one) => ['--scale', one.join('=')])];
      // Compose labels an image with the name of its project. With the run's name, each run would leave a new image.
      if (builds)
        await compose([...args.with(1, BUILD_PROJECT), 'build'], { env, ...(signal && { signal }) });
      // Not abortable: the engine would go on creating containers after an interrupt, and the clean-up would miss them.
      await compose([...args, 'up', '--no-start', '--quiet-pull', ...flags], { env });
      await this.#find({ hasUnlisted: true });
      await options.beforeStart?.();
      if (first !== undefined) {
        // Not with their own `start`: that pauses them, which the engine takes for a failed health check.
        const leaves = this.members.filter(({ serviceName }) => first.includes(serviceName));
        await allOrFirstError(leaves.map(({ id }) => this.engine.container.getById(id).start()));
        await this.#follow();
      }
      signal?.throwIfAborted();
      const { DockerComposeEnvironment, Wait } = await import('testcontainers');
      const environment = new DockerComposeEnvironment(path.dirname(files[0] ?? ''), files)
        .withProjectName(this.project)
        .withEnvironment(env)
        .withClientOptions({ commandOptions: ['--no-recreate', ...flags] })
        .withAutoCleanup(hasRyuk)
        .withStartupTimeout(START_LIMIT_MS)
        .withDefaultWaitStrategy(Wait.forAll([]));
      if (waitFor !== undefined)
        for (const { serviceName, number } of this.#replicas)
          if (this.members.some((node) => node.serviceName === serviceName))
            environment.withWaitStrategy(`${serviceName}-${number}`, waitFor());
      await this.#start(environment, options);
    } finally {
      override[Symbol.dispose]();
    }
    await this.#follow();
  }

  /**
   * Takes containers that already run. The lab may be one of the project's services, so cuts spare the unlisted ones.
   * @param containers their ids, by service; default: those of the project. @throws BadFileError
   */
  protected async adopt(containers?: Readonly<Record<string, readonly string[]>>): Promise<void> {
    this.#reaper = Reaper.start('containers', this.runId);
    this.#features = await detectEngineFeatures(this.engine, this.runId);
    if (containers === undefined) await this.#find({ hasUnlisted: false });
    else {
      const found = Object.entries(containers).flatMap(([serviceName, ids]) =>
        ids.map(async (id, i): Promise<Replica> => {
          const info = await this.engine.container
            .getById(id)
            .inspect()
            .catch(() => null);
          if (info?.State.Running !== true)
            throw new BadFileError(`the container ${id} of ${serviceName} does not run`);
          if (
            info.HostConfig.AutoRemove === true ||
            /^(host$|container:)/.test(info.HostConfig.NetworkMode ?? '')
          )
            throw new BadFileError(
              `${serviceName} must have a network of its own, and must not be removed when it stops`,
            );
          return { id: info.Id, serviceName, number: i + 1, image: info.Config.Image };
        }),
      );
      this.#replicas = await Promise.all(found);
      this.members = this.createNodes(this.#replicas);
    }
    this.#isAdopted = true;
    await this.#follow(containers && { container: this.#replicas.map(({ id }) => id) });
  }

  /** Adopted containers stay, so they must be as before. */
  async #healAll(): Promise<void> {
    await this.rules.withdrawAll().catch(() => undefined);
    // The state may not show a freeze that is under way. Both calls wait for it, and do nothing if they need not.
    await Promise.allSettled(this.members.map((node) => node.thaw().then(() => node.start())));
  }

  get #containers(): readonly ContainerNode[] {
    return [...this.members, ...this.#unlisted];
  }

  #list(all: boolean) {
    const filters = { label: [`${PROJECT_LABEL}=${this.project}`] };
    return this.engine.container.dockerode.listContainers({ all, filters });
  }

  async #find({ hasUnlisted }: { readonly hasUnlisted: boolean }): Promise<void> {
    // Podman's list of containers lacks their network mode.
    const listed = await this.#list(hasUnlisted);
    const inspections = await Promise.all(
      listed.map(({ Id }) => this.engine.container.getById(Id).inspect()),
    );
    const found = inspections
      .map(({ Id, Config, HostConfig: { NetworkMode = '' } }) => ({
        id: Id,
        serviceName: Config.Labels[SERVICE_LABEL] ?? '',
        number: Number(Config.Labels[NUMBER_LABEL]),
        image: Config.Image,
        joined: /^container:(.*)/.exec(NetworkMode)?.[1],
        hasNetwork: !/^(none$|container:)/.test(NetworkMode),
      }))
      .toSorted((a, b) => a.number - b.number);
    this.#replicas = found;
    this.members = this.createNodes(found);
    this.#unlisted = found
      .filter(
        ({ id, hasNetwork }) => hasUnlisted && hasNetwork && !this.members.some((node) => node.id === id),
      )
      .map(
        ({ id, serviceName, number }) =>
          new ContainerNode(this, {
            id,
            serviceName,
            name: `${serviceName}-${number}`,
            ports: {},
            isUnlisted: true,
          }),
      );
    const ownerOf = (id: string): string => {
      const joined = found.find((one) => one.id === id)?.joined;
      return joined === undefined ? id : ownerOf(joined);
    };
    for (const owner of this.#containers) {
      owner.sharers = this.members.filter((node) => node !== owner && ownerOf(node.id) === owner.id);
      for (const node of owner.sharers) node.networkOwner = owner;
    }
  }

  /**
   * Testcontainers cannot be interrupted, and waits to its limit for a container that keeps restarting. But it gives up
   * when the container has exited. After a failure it removes the containers with their logs.
   */
  async #start(environment: DockerComposeEnvironment, { waitFor, signal }: UpOptions): Promise<void> {
    const recordings = await Promise.all(this.members.map((node) => node.recordLogs()));
    const starting = environment.up().then(
      () => null,
      (error: unknown) => composeError(errorMessage(error)),
    );
    while ((await Promise.race([starting, delay(SUPERVISE_EVERY_MS, 'waiting')])) === 'waiting')
      for (const { Id, State } of await this.#list(false).catch(() => []))
        if (signal?.aborted === true || (waitFor !== undefined && State === 'restarting'))
          await this.engine.container
            .getById(Id)
            .kill()
            .catch(() => undefined);
    const failure = await starting;
    for (const end of recordings) end(failure !== null);
    signal?.throwIfAborted();
    if (failure !== null) throw failure;
  }

  async #follow(
    which: Readonly<Record<string, string[]>> = { label: [`${PROJECT_LABEL}=${this.project}`] },
  ): Promise<void> {
    this.#unwatch ??= await watchContainers(this.engine, which, (id, exitCode) => {
      const node = this.#containers.find((one) => one.id === id);
      node?.refresh(exitCode).catch(() => undefined);
    });
    await allOrFirstError(this.#containers.map((node) => node.refresh()));
  }
}
