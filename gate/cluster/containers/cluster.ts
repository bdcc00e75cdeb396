/**
 * Runs a cluster of our key-value nodes (the "lattice") in Docker containers, for the lab, our fault injection tool. It
 * starts the repository's docker-compose.yml under a separate project name, and scales the service `node` to the
 * requested number of replicas.
 *
 * Three terms recur:
 * - The `bank` is the hardened set-up with an operator, tokens and TLS (../bank.ts).
 * - A guest is an added node with a different program or different settings.
 * - The `preparation` lists what the planned faults need from the start, such as adjustable clocks or virtual disks.
 *
 * This is the main file of the folder, which is the backend for containers. Read ./node.ts next for a single node, and
 * ./image.ts for the Docker images.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { Wait } from 'testcontainers';
import type { ContainerRuntimeClient } from 'testcontainers';
import { parse } from 'yaml';
import { BadFileError, FaultError, NodeStartError } from 'aethel-chaos/plugin';
import {
  getClockEnvironment,
  CLOCKS_DIRECTORY,
  cloneContainer,
  ComposeCluster,
  connectEngine,
  ensureFaultsImage,
  isPodman,
  getRunLabels,
  createClockVolume,
  runToEnd,
} from 'aethel-chaos/docker';
import PQueue from 'p-queue';
import type { Capability, CloseReport } from 'aethel-chaos/plugin';
import type { ContainerChanges, ContainerInspection, NetworkHooks, Replica } from 'aethel-chaos/docker';
import { waitForAll } from '../../../chaos/core/util/promises.ts';
import { NUMBER_LABEL } from './compose-labels.ts';
import { BankSetup } from '../bank.ts';
import { LATTICE_PORTS, LATTICE_SERVICE } from '../ports.ts';
import type { GuestOptions, LatticeCluster, LatticeOptions } from '../cluster.ts';
import {
  CHECKOUT,
  ensureGuestImage,
  ensureNodeImage,
  getGuestImageName,
  getNodeImageName,
  requireDifferentImage,
} from './image.ts';
import { LatticeContainer, STATE_ROOT } from './node.ts';
import { openCpuReader } from './cpu-reader.ts';
import type { CpuReader } from './cpu-reader.ts';
import type { ClusterCpuTimes } from '../cpu-times.ts';
import { measureFirstByteDelays } from './first-byte.ts';

/**
 * At most this many nodes start together, and further nodes are added in batches. When fifty nodes started together on
 * a busy machine, one did not respond in time.
 */
const MAX_INITIAL_NODES = 20;
const GROWTH_BATCH_SIZE = 5;

/** Without these settings, Docker would run a container's first health check only after five seconds. */
const EARLY_HEALTH_CHECKS = { start_period: '60s', start_interval: '1s' };

/** The name, in docker-compose.yml, of the volume on which the nodes store their state. */
const STATE_VOLUME = 'state';

/** The further Compose files of the hardened set-up (../bank.ts). */
const BANK_COMPOSE_FILES = ['compose/operator.yml', 'compose/tokens.yml', 'compose/tls.yml'];

/** The directory into which ./guest.Dockerfile copies the repository's source. */
const GUEST_SOURCE_DIRECTORY = '/source';

/**
 * Builds the images if necessary, starts the cluster, and resolves when all nodes serve their API. If the start fails,
 * it removes the containers again.
 *
 * @throws BackendUnavailableError, NodeStartError, BadFileError, or the abort reason of `options.signal`.
 */
export async function startContainerCluster(options: LatticeOptions): Promise<ContainerCluster> {
  const { preparation, checkout, signal, reportProgress = () => undefined } = options;
  const engine = await connectEngine();
  await ensureFaultsImage(engine, reportProgress, signal);
  const nodeImageId = await ensureNodeImage(engine, reportProgress, signal, checkout);
  // An upgrade test starts with `firstImage`, and would be meaningless if that were the image under test.
  if (preparation?.firstImage !== undefined)
    await requireDifferentImage(engine, preparation.firstImage, nodeImageId);
  if (preparation?.needsGuests === true) await ensureGuestImage(engine, reportProgress, signal, checkout);
  signal?.throwIfAborted();

  const apiToken = randomBytes(24).toString('base64url');
  const cluster = new ContainerCluster(engine, options, apiToken);
  // After an abort, `abandon` stops each node from creating further containers, which the clean-up would miss.
  const abandonNodes = (): void => {
    for (const node of cluster.nodes) void node.abandon();
  };
  signal?.addEventListener('abort', abandonNodes);

  try {
    reportProgress(`starting ${options.nodes} nodes`);
    await cluster.open();
    signal?.throwIfAborted();
    return cluster;
  } catch (error) {
    const report = await cluster.close();
    options.onCleanUp?.(report);
    // If the start was aborted, the reason for that is more useful than the error that it caused.
    signal?.throwIfAborted();
    throw error;
  } finally {
    signal?.removeEventListener('abort', abandonNodes);
  }
}

export class ContainerCluster extends ComposeCluster<LatticeContainer> implements LatticeCluster {
  /** The hardened set-up, or null if the cluster uses the default set-up. */
  readonly bank: BankSetup | null;
  readonly apiToken: string | null;
  /** The names by which network faults select the nodes' ports. */
  readonly portRoles = Object.keys(LATTICE_PORTS);
  /** Whether the user, and not the lab, has started the containers (see ./adopted-cluster.ts). */
  readonly isAdopted: boolean = false;
  /** The name of the image under test. */
  readonly image: string;
  readonly #options: LatticeOptions;
  #localImageNames: ReadonlySet<string> = new Set();
  /** The configuration of a replica as Compose created it. Further nodes are cloned from it. */
  #replicaTemplate: ContainerInspection | null = null;
  /** Creates one node at a time, so that each gets the next number. */
  readonly #creationQueue = new PQueue({ concurrency: 1 });
  readonly #detachedNodes: LatticeContainer[] = [];
  /** The number of added nodes that were pinned, which means that they were given a fixed state directory. */
  #pinnedNewcomerCount = 0;
  #hasRemovedNodes = false;
  #cpuReader: Promise<CpuReader> | null = null;
  /** The volume of the virtual disk that all replicas share, or null if they share no such disk. */
  #sharedDiskVolume: string | null = null;

  /** @param project The name of an existing Compose project. By default, the lab creates a project of its own. */
  constructor(
    engine: ContainerRuntimeClient,
    options: LatticeOptions,
    apiToken: string | null,
    project?: string,
  ) {
    super(engine, options.runId, project);
    this.bank = options.setup === 'bank' ? new BankSetup() : null;
    this.apiToken = this.bank?.apiToken ?? apiToken;
    this.image = getNodeImageName(options.checkout);
    this.#options = options;
  }

  override explainMissingCapability(capability: Capability): string | null {
    if (capability === 'clock' && this.#options.preparation?.needsClocks !== true)
      return (
        'the nodes were started without separately adjustable clocks; put the clock fault in ' +
        'a scenario, so that the lab prepares the clocks before it starts the nodes'
      );

    // `startCpuHogs` starts processes that compete with a node for the CPU. `startElsewhere` restarts a node at another
    // address.
    const needsOwnNodes = capability === 'startCpuHogs' || capability === 'startElsewhere';
    if (needsOwnNodes && this.isAdopted)
      return (
        'this fault needs nodes that the lab has started itself, not ' +
        'an existing compose project; use --cluster containers'
      );

    return super.explainMissingCapability(capability);
  }

  async readCpuTimes(): Promise<ClusterCpuTimes> {
    this.#cpuReader ??= openCpuReader(this);
    const readTimes = await this.#cpuReader;
    return readTimes(this.nodes);
  }

  /** The path of the node's command-line program on the lab's machine, outside the containers. */
  get programPath(): string {
    return path.join(this.#options.checkout ?? CHECKOUT, 'node/main.ts');
  }

  /** Returns whether the container engine had this image when the cluster started. */
  hasImage(name: string): boolean {
    return this.#localImageNames.has(name);
  }

  /** Starts all nodes, and resolves when they serve their API. */
  async open(): Promise<void> {
    const { nodes: nodeCount, preparation } = this.#options;
    const images = await this.engine.container.dockerode.listImages();
    this.#localImageNames = new Set(images.flatMap((image) => image.RepoTags ?? []));

    // The nodes can share one virtual disk only if every disk fault affects all of them.
    const minAffectedNodeCount = preparation?.disks?.minAffectedNodes ?? 0;
    if (minAffectedNodeCount >= nodeCount) this.#sharedDiskVolume = await this.disks.create();

    await this.#startComposeProject();
    if (this.bank !== null) {
      const certificate = await this.nodes[0]?.runInside('cat /run/aethel/ca.pem');
      this.bank.trustCaCertificate(certificate ?? '');
    }
    await waitForAll(this.nodes.map((node) => node.waitUntilServing()));
    await this.bank?.admitInitialMembers(this.nodes);

    await this.#growInBatches(nodeCount);
  }

  /**
   * Starts one more node, with the next name and an empty state.
   *
   * @param guest A different program or different settings for the node. By default, it is a normal node.
   */
  async grow(guest?: GuestOptions): Promise<LatticeContainer> {
    const node = await this.#creationQueue.add(() => this.#createNextNode(guest));
    await node.start();
    return node;
  }

  /** Starts a normal node that is not listed in `nodes`. No fault affects it, and it stays until the cluster closes. */
  async startDetachedNode(name: string): Promise<LatticeContainer> {
    assert(
      this.#replicaTemplate !== null,
      'the lab cannot add nodes to a compose project that it did not start',
    );
    const { id } = await cloneContainer(this.engine, this.#replicaTemplate, {
      name: `${this.project}-${name}`,
    });
    const node = new LatticeContainer(this, {
      id,
      name,
      serviceName: LATTICE_SERVICE,
      onDeath: () => undefined,
    });
    this.#detachedNodes.push(node);

    // The node must neither take over the state directory of a replica, nor use the shared disk, which faults unmount.
    const ownDiskVolume = this.#sharedDiskVolume === null ? null : await this.disks.create();
    const volumes = ownDiskVolume === null ? {} : { [STATE_ROOT]: ownDiskVolume };
    await node.pinStateDirectory(`${STATE_ROOT}/${name}`, volumes);

    await node.start();
    return node;
  }

  override async close(): Promise<CloseReport> {
    await Promise.allSettled(this.#detachedNodes.map((node) => node.abandon()));
    return super.close();
  }

  /** Stops the last node, and removes it from the cluster. */
  async shrink(): Promise<void> {
    // `members` is the mutable array behind the read-only `nodes`.
    await this.members.at(-1)?.remove();
    this.members.pop();
    this.#hasRemovedNodes = true;
  }

  /**
   * Runs an `aethel` command that changes keys or tokens, as `docker compose run --rm init ARGS` would.
   *
   * @returns The command's output.
   */
  runAdminCommand(...args: readonly string[]): Promise<string> {
    // The command and its subcommand name the container, for example `key-add`.
    const jobName = args.slice(0, 2).join('-');
    return this.#runInitJob(jobName, { command: [...args] });
  }

  protected override createNetworkHooks(): NetworkHooks {
    return this.isAdopted ? {} : { measureDelay: (spec) => measureFirstByteDelays(spec, this.nodes) };
  }

  protected createNodes(replicas: readonly Replica[]): LatticeContainer[] {
    return replicas
      .filter(({ serviceName }) => serviceName === LATTICE_SERVICE)
      .map(({ id, number }) => this.#wrapContainer(id, number, this.#options.onDeath));
  }

  /** The name of the volume with the files through which faults shift the nodes' clocks. */
  get #clockVolume(): string {
    return `${this.project}-clocks`;
  }

  /** Runs `docker compose up` for the first nodes. */
  async #startComposeProject(): Promise<void> {
    const { nodes: nodeCount, checkout = CHECKOUT, signal } = this.#options;
    const extraFileNames = this.bank === null ? [] : BANK_COMPOSE_FILES;
    const files = ['docker-compose.yml', ...extraFileNames].map((name) => path.join(checkout, name));

    // Podman runs the first health check only after the image's interval of 30 s, so its result is not awaited there.
    // That is safe because `open` polls the nodes afterwards in any case.
    const isPodmanEngine = await isPodman(this.engine);
    const healthCheck = isPodmanEngine ? undefined : EARLY_HEALTH_CHECKS;
    const waitOptions = isPodmanEngine ? {} : { createWaitStrategy: () => Wait.forHealthCheck() };

    await this.runComposeUp({
      files,
      override: this.#createComposeOverride(files, healthCheck),
      env: this.#createComposeVariables(),
      scale: { [LATTICE_SERVICE]: Math.min(nodeCount, MAX_INITIAL_NODES) },
      onBeforeStart: () => this.#prepareCreatedContainers(),
      ...waitOptions,
      signal,
    }).catch((error: unknown) => this.#throwStartError(error));
  }

  /** Sets every variable of the Compose files, so that neither the user's shell nor a .env file affects the run. */
  #createComposeVariables() {
    const imageTag = this.image.split(':')[1] ?? '';
    // The hardened set-up uses a file of tokens instead of a single token.
    const singleToken = this.bank === null ? this.apiToken : null;
    return {
      AETHEL_TAG: imageTag,
      // Port 0 lets the engine choose a free port of the host for each node.
      AETHEL_PORTS: '0',
      AETHEL_API_TOKEN: singleToken ?? '',
      AETHEL_API_READS: '',
      AETHEL_LOG_LEVEL: '',
      AETHEL_LOG_FORMAT: '',
      ...this.bank?.env,
    };
  }

  /** Returns what the lab adds to the Compose files: its labels, the health check, and the caller's options. */
  #createComposeOverride(files: readonly string[], healthcheck: object | undefined) {
    const { env: environment = {}, preparation } = this.#options;
    const labels = getRunLabels(this.runId);
    const documents = files.map(
      (file) => parse(readFileSync(file, 'utf8')) as Partial<Record<string, object>>,
    );

    /** Returns an override that gives the labels to every entry of one section of the Compose files. */
    const labelEntries = (section: string): object => {
      const names = documents.flatMap((document) => Object.keys(document[section] ?? {}));
      return Object.fromEntries(names.map((name) => [name, { labels }]));
    };

    const nodeService = { labels, environment, image: preparation?.firstImage, healthcheck };
    const sharedDisk = this.#sharedDiskVolume;
    const stateVolumeOverride =
      sharedDisk === null ? {} : { [STATE_VOLUME]: { external: true, name: sharedDisk } };
    return {
      services: { ...labelEntries('services'), [LATTICE_SERVICE]: nodeService },
      networks: labelEntries('networks'),
      volumes: { ...labelEntries('volumes'), ...stateVolumeOverride },
    };
  }

  /** Runs after Compose has created the containers, and before it starts the nodes. */
  async #prepareCreatedContainers(): Promise<void> {
    const firstReplica = await this.nodes[0]?.inspect();
    this.#replicaTemplate = firstReplica ?? null;

    if (this.bank !== null) {
      // The shell receives the content of the tokens file as `$0`.
      const script = 'umask 077; printf %s "$0" >"$AETHEL_API_TOKENS_FILE"';
      await this.#runInitJob('tokens', {
        entrypoint: ['sh', '-c', script],
        command: [this.bank.tokensFileContent],
      });
    }
    if (this.#options.preparation?.needsClocks === true)
      await createClockVolume(this.engine, this.runId, this.#clockVolume);

    await waitForAll(this.nodes.map((node) => this.#applyPerNodeSettings(node)));
  }

  /**
   * Rethrows an error of `docker compose up`. The base class blames the Compose file for such errors. If a node has
   * logged something, however, that node is the more likely cause, so its log is reported instead.
   */
  async #throwStartError(error: unknown): Promise<never> {
    const logs = await Promise.all(this.nodes.map((node) => node.readLogs()));
    const nodeLog = logs.find((log) => log !== '');
    if (!(error instanceof BadFileError) || nodeLog === undefined) throw error;

    const firstLine = error.message.split('\n', 1)[0] ?? '';
    throw new NodeStartError('a node', firstLine, nodeLog);
  }

  async #growInBatches(nodeCount: number): Promise<void> {
    const { signal, reportProgress } = this.#options;
    while (this.nodes.length < nodeCount) {
      signal?.throwIfAborted();
      reportProgress?.(`${this.nodes.length} of ${nodeCount} nodes are responding`);

      const batchSize = Math.min(GROWTH_BATCH_SIZE, nodeCount - this.nodes.length);
      await waitForAll(Array.from({ length: batchSize }, () => this.grow()));
    }
  }

  /** Runs a clone of the Compose service `init`, which may write the key and token files, and returns its output. */
  async #runInitJob(name: string, changes: ContainerChanges): Promise<string> {
    const initContainer = await this.engine.container.getById(`${this.project}-init-1`).inspect();
    const job = await cloneContainer(this.engine, initContainer, {
      ...changes,
      name: `${this.project}-${name}`,
    });
    const { exitCode, output } = await runToEnd(job);
    if (exitCode !== 0) throw new FaultError(`${name}: ${output}`);
    return output;
  }

  /** Creates the node object for an existing container. */
  #wrapContainer(id: string, number: number, deathListener: LatticeOptions['onDeath']): LatticeContainer {
    const onDeath = deathListener ?? (() => undefined);
    return new LatticeContainer(this, { id, name: `node${number}`, serviceName: LATTICE_SERVICE, onDeath });
  }

  /**
   * Gives a node that has not run yet its own zone, clock and disk. Compose cannot configure replicas differently, so
   * the container is recreated. Most runs need none of these settings.
   */
  async #applyPerNodeSettings(node: LatticeContainer): Promise<void> {
    const { zones, preparation } = this.#options;
    const env: Record<string, string> = {};
    const volumes: Record<string, string> = {};

    const zone = zones?.[this.nodes.indexOf(node)];
    if (zone !== undefined) env.AETHEL_ZONE = zone;

    if (preparation?.needsClocks === true) {
      Object.assign(env, getClockEnvironment(node.name));
      volumes[CLOCKS_DIRECTORY] = this.#clockVolume;
    }

    // A fault of a shared disk would affect all replicas. If a fault must spare some, each replica gets its own disk.
    const needsOwnDisk = preparation?.disks !== undefined && this.#sharedDiskVolume === null;
    const ownDiskVolume = needsOwnDisk ? await this.disks.create() : null;
    node.disk = this.disks.findByVolume(ownDiskVolume ?? this.#sharedDiskVolume);
    if (ownDiskVolume !== null) volumes[STATE_ROOT] = ownDiskVolume;

    const hasChanges = Object.keys(env).length > 0 || Object.keys(volumes).length > 0;
    if (hasChanges) await node.recreate({ env, volumes });
  }

  /** Creates the container of one more node and adds the node to the cluster, without starting it. */
  async #createNextNode(guest: Partial<GuestOptions> = {}): Promise<LatticeContainer> {
    const { program, env = {} } = guest;
    const isNormalProgram = program === undefined;
    assert(
      this.#replicaTemplate !== null,
      'the lab cannot add nodes to a compose project that it did not start; use `docker compose up --scale`',
    );
    assert(
      isNormalProgram || this.#options.preparation?.needsGuests,
      'a node with a different program can be added only if the cluster was opened with `needsGuests`',
    );

    const number = this.nodes.length + 1;
    const programChanges = isNormalProgram ? {} : this.#createGuestProgramChanges(program);
    const changes: ContainerChanges = {
      name: `${this.project}-${LATTICE_SERVICE}-${number}`,
      labels: { [NUMBER_LABEL]: String(number) },
      env,
      ...programChanges,
    };
    const { id } = await cloneContainer(this.engine, this.#replicaTemplate, changes);

    // The exit of another program is not a failure of the system under test, so it is not reported.
    const node = this.#wrapContainer(id, number, isNormalProgram ? this.#options.onDeath : undefined);
    this.members.push(node);
    await this.#applyPerNodeSettings(node);

    if (this.#mayTakeOverExistingState(node)) {
      this.#pinnedNewcomerCount += 1;
      await node.pinStateDirectory(`${STATE_ROOT}/newcomer-${this.#pinnedNewcomerCount}`);
    }
    return node;
  }

  #createGuestProgramChanges(program: string): ContainerChanges {
    return {
      image: getGuestImageName(this.#options.checkout),
      entrypoint: ['node', path.posix.join(GUEST_SOURCE_DIRECTORY, program)],
    };
  }

  /**
   * Returns whether a new node might start with another node's state. A starting node takes any unlocked state
   * directory on the shared volume, and that could belong to a node that is down or was removed.
   */
  #mayTakeOverExistingState(newNode: LatticeContainer): boolean {
    if (this.#hasRemovedNodes) return true;

    const initialNodes = this.nodes.slice(0, this.#options.nodes);
    return initialNodes.some((node) => node !== newNode && !node.isUp);
  }
}
