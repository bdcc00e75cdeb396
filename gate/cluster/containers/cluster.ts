/** The lattice on Docker: the repository's own docker-compose.yml, scaled, under a project name of the lab. */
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
import { waitForAll } from '../../util/errors.ts';
import { NUMBER_LABEL } from './compose-labels.ts';
import { Bank } from '../bank.ts';
import { LATTICE_PORTS, LATTICE_SERVICE } from '../ports.ts';
import type { Guest, LatticeCluster, LatticeOptions } from '../cluster.ts';
import {
  CHECKOUT,
  ensureGuestImage,
  ensureNodeImage,
  guestImageOf,
  nodeImageOf,
  requireOtherImage,
} from './image.ts';
import { LatticeContainer, STATE_ROOT } from './node.ts';
import { openCpuReader } from './cpu-reader.ts';
import type { CpuReader } from './cpu-reader.ts';
import type { ClusterCpuTimes } from '../cpu-times.ts';
import { firstBytes } from './first-byte.ts';

/** Larger clusters grow in waves. When fifty nodes started together on a busy machine, one did not answer in time. */
const AT_ONCE_MAX = 20;
const WAVE = 5;
/** The engine would run the first health check only after five seconds. */
const EARLY_CHECKS = { start_period: '60s', start_interval: '500ms' };
/** Its name in docker-compose.yml. */
const STATE_VOLUME = 'state';
const BANK_OVERLAYS = ['compose/operator.yml', 'compose/tokens.yml', 'compose/tls.yml'];
/** See guest.Dockerfile. */
const GUEST_SOURCE = '/source';

/** @throws BackendUnavailableError, NodeStartError, BadFileError, or the signal's reason */
export async function startContainerCluster(options: LatticeOptions): Promise<ContainerCluster> {
  const { prepare, checkout, signal, progress = () => undefined } = options;
  const engine = await connectEngine();
  await ensureFaultsImage(engine, progress, signal);
  const ours = await ensureNodeImage(engine, progress, signal, checkout);
  if (prepare?.firstImage !== undefined) await requireOtherImage(engine, prepare.firstImage, ours);
  if (prepare?.guests === true) await ensureGuestImage(engine, progress, signal, checkout);

  signal?.throwIfAborted();
  const cluster = new ContainerCluster(engine, options, randomBytes(24).toString('base64url'));
  const giveUp = (): void => cluster.nodes.forEach((node) => void node.abandon());
  signal?.addEventListener('abort', giveUp);
  try {
    progress(`starting ${options.nodes} nodes`);
    await cluster.open();
    signal?.throwIfAborted();
    return cluster;
  } catch (error) {
    const report = await cluster.close();
    options.onCleanUp?.(report);
    signal?.throwIfAborted();
    throw error;
  } finally {
    signal?.removeEventListener('abort', giveUp);
  }
}

export class ContainerCluster extends ComposeCluster<LatticeContainer> implements LatticeCluster {
  readonly bank: Bank | null;
  readonly apiToken: string | null;
  readonly portRoles = Object.keys(LATTICE_PORTS);
  readonly isAdopted: boolean = false;
  /** the image under test */
  readonly image: string;
  readonly #options: LatticeOptions;
  #localImages: ReadonlySet<string> = new Set();
  /** a replica as compose made it */
  #template: ContainerInspection | null = null;
  readonly #adding = new PQueue({ concurrency: 1 });
  readonly #detached: LatticeContainer[] = [];
  #newcomers = 0;
  #hasLeavers = false;
  #cpuReader: Promise<CpuReader> | null = null;
  /** the volume on the disk that all replicas share; null: none */
  #sharedDisk: string | null = null;

  constructor(
    engine: ContainerRuntimeClient,
    options: LatticeOptions,
    apiToken: string | null,
    project?: string,
  ) {
    super(engine, options.runId, project);
    this.bank = options.setup === 'bank' ? new Bank() : null;
    this.apiToken = this.bank?.apiToken ?? apiToken;
    this.image = nodeImageOf(options.checkout);
    this.#options = options;
  }

  override explainMissingCapability(capability: Capability): string | null {
    if (capability === 'clock' && this.#options.prepare?.clocks !== true)
      return 'the cluster was opened without separate clocks for the nodes';
    const needsOwnNodes = capability === 'startCpuHogs' || capability === 'startElsewhere';
    return needsOwnNodes && this.isAdopted
      ? 'it needs a lattice that the lab has started'
      : super.explainMissingCapability(capability);
  }

  async cpuTimes(): Promise<ClusterCpuTimes> {
    return (await (this.#cpuReader ??= openCpuReader(this)))(this.nodes);
  }

  /** The node's command line, for the lab's machine. */
  get program(): string {
    return path.join(this.#options.checkout ?? CHECKOUT, 'node/main.ts');
  }

  /** Whether the engine had this image when the cluster started. */
  hasImage(name: string): boolean {
    return this.#localImages.has(name);
  }

  async open(): Promise<void> {
    const { nodes: count, checkout = CHECKOUT, prepare, signal, progress } = this.#options;
    const { bank } = this;
    const names = ['docker-compose.yml', ...(bank === null ? [] : BANK_OVERLAYS)];
    const files = names.map((name) => path.join(checkout, name));
    const images = await this.engine.container.dockerode.listImages();
    this.#localImages = new Set(images.flatMap(({ RepoTags }) => RepoTags ?? []));
    if ((prepare?.disks?.nodesMin ?? 0) >= count) this.#sharedDisk = await this.disks.create();
    // Podman cannot check earlier than the image says, which is after 30 s. `untilServing` waits for the nodes anyway.
    const waitsForHealth = !(await isPodman(this.engine));
    await this.up({
      files,
      override: this.#createOverride(files, waitsForHealth ? EARLY_CHECKS : undefined),
      // Every variable of the file is set, so that neither the user's shell nor a .env changes the run.
      env: {
        AETHEL_TAG: this.image.split(':')[1] ?? '',
        AETHEL_PORTS: '0',
        AETHEL_API_TOKEN: bank === null ? (this.apiToken ?? '') : '',
        AETHEL_API_READS: '',
        AETHEL_LOG_LEVEL: '',
        AETHEL_LOG_FORMAT: '',
        ...bank?.env,
      },
      scale: { [LATTICE_SERVICE]: Math.min(count, AT_ONCE_MAX) },
      beforeStart: async () => {
        this.#template = (await this.nodes[0]?.inspect()) ?? null;
        if (bank !== null) {
          const script = 'umask 077; printf %s "$0" >"$AETHEL_API_TOKENS_FILE"';
          await this.#runInit('tokens', { entrypoint: ['sh', '-c', script], command: [bank.tokensFile] });
        }
        if (prepare?.clocks === true) await createClockVolume(this.engine, this.runId, this.#clocks);
        await waitForAll(this.nodes.map((node) => this.#prepare(node)));
      },
      ...(waitsForHealth && { waitFor: () => Wait.forHealthCheck() }),
      signal,
    }).catch(async (error: unknown) => {
      const logs = await Promise.all(this.nodes.map((node) => node.logs()));
      const said = logs.find((log) => log !== '');
      if (!(error instanceof BadFileError) || said === undefined) throw error;
      throw new NodeStartError('a node', error.message.split('\n', 1)[0] ?? '', said);
    });
    bank?.trust((await this.nodes[0]?.runInside('cat /run/aethel/ca.pem')) ?? '');
    await waitForAll(this.nodes.map((node) => node.untilServing()));
    await bank?.admitFirst(this.nodes);
    while (this.nodes.length < count) {
      signal?.throwIfAborted();
      progress?.(`${this.nodes.length} nodes answer`);
      const length = Math.min(WAVE, count - this.nodes.length);
      await waitForAll(Array.from({ length }, () => this.grow()));
    }
  }

  /** Starts one more node, with the next name and an empty state. @param guest default: a normal node */
  async grow(guest?: Guest): Promise<LatticeContainer> {
    const node = await this.#adding.add(() => this.#add(guest));
    await node.start();
    return node;
  }

  /** Starts a normal node that is not among `nodes`. No fault affects it, and it stays until the cluster closes. */
  async startDetached(name: string): Promise<LatticeContainer> {
    assert(this.#template !== null, 'an adopted project gets no further nodes');
    const { id } = await cloneContainer(this.engine, this.#template, { name: `${this.project}-${name}` });
    const node = new LatticeContainer(this, {
      id,
      name,
      serviceName: LATTICE_SERVICE,
      onDeath: () => undefined,
    });
    this.#detached.push(node);
    // The node must neither take the slot of a replica, nor use a disk that faults unmount.
    const ownDisk = this.#sharedDisk === null ? null : await this.disks.create();
    await node.pin(`${STATE_ROOT}/${name}`, ownDisk === null ? {} : { [STATE_ROOT]: ownDisk });
    await node.start();
    return node;
  }

  override async close(): Promise<CloseReport> {
    await Promise.allSettled(this.#detached.map((node) => node.abandon()));
    return super.close();
  }

  /** Ends the last node and forgets it. */
  async shrink(): Promise<void> {
    await this.members.at(-1)?.remove();
    this.members.pop();
    this.#hasLeavers = true;
  }

  /** As `docker compose run --rm init WORDS`: a command that changes keys or tokens. @returns what it printed */
  administer(...words: readonly string[]): Promise<string> {
    return this.#runInit(words.slice(0, 2).join('-'), { command: [...words] });
  }

  async #runInit(name: string, changes: ContainerChanges): Promise<string> {
    const init = await this.engine.container.getById(`${this.project}-init-1`).inspect();
    const job = await cloneContainer(this.engine, init, { ...changes, name: `${this.project}-${name}` });
    const { code, output } = await runToEnd(job);
    if (code !== 0) throw new FaultError(`${name}: ${output}`);
    return output;
  }

  protected override createNetworkHooks(): NetworkHooks {
    return this.isAdopted ? {} : { measureDelay: (spec) => firstBytes(spec, this.nodes) };
  }

  protected createNodes(replicas: readonly Replica[]): LatticeContainer[] {
    return replicas
      .filter(({ serviceName }) => serviceName === LATTICE_SERVICE)
      .map(({ id, number }) => this.#nodeOf(id, number, this.#options.onDeath));
  }

  get #clocks(): string {
    return `${this.project}-clocks`;
  }

  #nodeOf(id: string, number: number, died: LatticeOptions['onDeath']): LatticeContainer {
    const onDeath = died ?? (() => undefined);
    return new LatticeContainer(this, { id, name: `node${number}`, serviceName: LATTICE_SERVICE, onDeath });
  }

  /** All that the lab adds to the compose file: its labels, earlier health checks, and what the caller asked for. */
  #createOverride(files: readonly string[], healthcheck: object | undefined) {
    const { env: environment = {}, prepare } = this.#options;
    const labels = getRunLabels(this.runId);
    const parts = files.map((file) => parse(readFileSync(file, 'utf8')) as Partial<Record<string, object>>);
    const labelled = (section: string): object =>
      Object.fromEntries(
        parts.flatMap((part) => Object.keys(part[section] ?? {})).map((name) => [name, { labels }]),
      );
    const node = { labels, environment, image: prepare?.firstImage, healthcheck };
    return {
      services: { ...labelled('services'), [LATTICE_SERVICE]: node },
      networks: labelled('networks'),
      volumes: {
        ...labelled('volumes'),
        ...(this.#sharedDisk !== null && { [STATE_VOLUME]: { external: true, name: this.#sharedDisk } }),
      },
    };
  }

  /** Gives a node that has not run yet what differs between replicas. Most runs need nothing. */
  async #prepare(node: LatticeContainer): Promise<void> {
    const { zones, prepare } = this.#options;
    const zone = zones?.[this.nodes.indexOf(node)];
    const env = {
      ...(zone !== undefined && { AETHEL_ZONE: zone }),
      ...(prepare?.clocks === true && getClockEnvironment(node.name)),
    };
    // A fault of the shared disk would hit all replicas. So that it can spare some, each gets a disk of its own.
    const own = prepare?.disks === undefined || this.#sharedDisk !== null ? null : await this.disks.create();
    node.disk = this.disks.findByVolume(own ?? this.#sharedDisk);
    const volumes = {
      ...(prepare?.clocks === true && { [CLOCKS_DIRECTORY]: this.#clocks }),
      ...(own !== null && { [STATE_ROOT]: own }),
    };
    if (Object.keys({ ...env, ...volumes }).length > 0) await node.recreate({ env, volumes });
  }

  async #add({ program, env = {} }: Partial<Guest> = {}): Promise<LatticeContainer> {
    assert(this.#template !== null, 'compose scales the nodes of an adopted project');
    assert(program === undefined || this.#options.prepare?.guests, 'the cluster was not prepared for guests');
    const number = this.nodes.length + 1;
    const changes: ContainerChanges = {
      name: `${this.project}-${LATTICE_SERVICE}-${number}`,
      labels: { [NUMBER_LABEL]: String(number) },
      env,
      ...(program !== undefined && {
        image: guestImageOf(this.#options.checkout),
        entrypoint: ['node', path.posix.join(GUEST_SOURCE, program)],
      }),
    };
    const { id } = await cloneContainer(this.engine, this.#template, changes);
    const node = this.#nodeOf(id, number, program === undefined ? this.#options.onDeath : undefined);
    this.members.push(node);
    await this.#prepare(node);
    // A free slot may be that of a node that is down, or of an earlier newcomer.
    const hasFreeSlot =
      this.#hasLeavers || this.nodes.slice(0, this.#options.nodes).some((one) => one !== node && !one.isUp);
    if (hasFreeSlot) await node.pin(`${STATE_ROOT}/newcomer-${(this.#newcomers += 1)}`);
    return node;
  }
}
