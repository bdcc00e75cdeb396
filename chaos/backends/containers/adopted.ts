/**
 * A cluster that docker compose manages. The lab finds its containers by compose's labels, breaks and heals them like
 * its own, and leaves them as they were. Only the side containers belong to the lab.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { ContainerNode } from './node.ts';
import type { ContainerSite } from './cluster.ts';
import { connectEngine, executeIn, listLabelled, removeLabelled } from './engine.ts';
import { Guardian } from '../guardian.ts';
import { FAULTS_IMAGE, inspectImage } from './image.ts';
import { FaultUnsupportedError } from '../../kernel/fault.ts';
import { poll } from '../../kernel/poll.ts';
import { BackendUnavailableError } from '../../kernel/cluster.ts';
import type { CloseReport } from '../../kernel/cluster.ts';
import { FULLY_EQUIPPED } from '../site.ts';
import type { Equipment } from '../site.ts';
import { NetworkRules } from './network-rules.ts';

export interface ComposeClusterOptions {
  /**
   * the compose project. Its service `node` is the cluster, and the lab is in its network `lattice`.
   * null: the only project that runs
   */
  readonly project: string | null;
  readonly runId: string;
}

/** Prints the bearer token of a node's clients, or nothing. */
const TELL_TOKEN = [
  'bash',
  '-c',
  'cat "$AETHEL_API_TOKEN_FILE" 2>/dev/null || printf %s "$AETHEL_API_TOKEN"',
];

/** Compose starts the replicas one after the other. Replicas that come later are ignored. */
const APPEAR_BUDGET_MS = 60_000;
const LOOK_EVERY_MS = 500;
const NODES_MIN = 2;

/** Waits until the replicas exist and their number is stable. Throws BackendUnavailableError if that takes too long. */
export async function adoptComposeCluster(options: ComposeClusterOptions): Promise<ContainerSite> {
  const engine = await connectEngine();
  if ((await inspectImage(engine, FAULTS_IMAGE)) === null)
    throw new BackendUnavailableError(`the image ${FAULTS_IMAGE} is missing`, 'run scripts/base-image.sh');
  let { project } = options;
  let before = 0;
  const found = await poll(
    async () => {
      project ??= await onlyProject(engine);
      const replicas = project === null ? [] : await replicasOf(engine, project);
      const stands = replicas.length >= NODES_MIN && replicas.length === before;
      before = replicas.length;
      return stands ? replicas : null;
    },
    { everyMs: LOOK_EVERY_MS, budgetMs: APPEAR_BUDGET_MS },
  );
  if (found === null || project === null)
    throw new BackendUnavailableError(
      `fewer than ${NODES_MIN} nodes of ${project === null ? 'any compose project' : `the compose project ${project}`}`,
      'docker compose … up --scale node=5',
    );
  const token = await executeIn(engine.container.getById(found[0]?.id ?? ''), TELL_TOKEN);
  const apiToken = token === '' ? null : token;
  const cluster = new ComposeCluster(engine, { ...options, project, apiToken }, found);
  try {
    await cluster.open();
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}

interface Replica {
  readonly name: string;
  readonly id: string;
}

/** Finds the project that has a service `node` in a network `lattice`, as ours does. Throws if there are several. */
async function onlyProject(engine: ContainerRuntimeClient): Promise<string | null> {
  const label = ['com.docker.compose.service=node'];
  const listed = await engine.container.dockerode.listContainers({ filters: { label } });
  const projects = new Set(
    listed.flatMap(({ Labels, NetworkSettings }) => {
      const project = Labels['com.docker.compose.project'] ?? '';
      return Object.hasOwn(NetworkSettings.Networks, `${project}_lattice`) ? [project] : [];
    }),
  );
  const [first = null] = projects;
  if (projects.size < 2) return first;
  throw new BackendUnavailableError(
    `several compose projects run here: ${[...projects].toSorted().join(', ')}`,
    'set COMPOSE_PROJECT_NAME',
  );
}

/** In the order of compose's own numbers. */
async function replicasOf(engine: ContainerRuntimeClient, project: string): Promise<readonly Replica[]> {
  const label = [`com.docker.compose.project=${project}`, 'com.docker.compose.service=node'];
  const listed = await engine.container.dockerode.listContainers({ filters: { label } });
  return listed
    .map(({ Id, Labels }) => ({ id: Id, number: Number(Labels['com.docker.compose.container-number']) }))
    .toSorted((a, b) => a.number - b.number)
    .map(({ id, number }) => ({ id, name: `node${number}` }));
}

class ComposeCluster implements ContainerSite {
  readonly backend = 'containers';
  readonly runId: string;
  readonly apiToken: string | null;
  readonly nodes: readonly ContainerNode[];
  readonly #engine: ContainerRuntimeClient;
  readonly rules = new NetworkRules(() => this.nodes);
  readonly equipment: Equipment = { ...FULLY_EQUIPPED, isAdopted: true };
  #guardian: Guardian | null = null;
  #closed: Promise<CloseReport> | null = null;

  constructor(
    engine: ContainerRuntimeClient,
    options: ComposeClusterOptions & { readonly project: string; readonly apiToken: string | null },
    replicas: readonly Replica[],
  ) {
    this.#engine = engine;
    this.runId = options.runId;
    this.apiToken = options.apiToken;
    this.nodes = replicas.map(
      ({ name, id }) =>
        new ContainerNode(engine, {
          name,
          network: `${options.project}_lattice`,
          runId: options.runId,
          image: '',
          env: {},
          program: null,
          adopted: id,
          reachedBy: 'address',
          apiToken: options.apiToken,
          hasSmallDisk: false,
          clocks: null,
          key: null,
          onNamespace: (node, since) => this.rules.reassert(node, since),
          onDeath: () => undefined,
        }),
    );
  }

  async open(): Promise<void> {
    this.#guardian = Guardian.over('containers', this.runId);
    const started = await Promise.allSettled(this.nodes.map((node) => node.noticeStart()));
    for (const result of started) if (result.status === 'rejected') throw result.reason;
  }

  async grow(): Promise<never> {
    throw new FaultUnsupportedError('compose scales its own nodes');
  }

  async shrink(): Promise<never> {
    throw new FaultUnsupportedError('compose scales its own nodes');
  }

  async changeKey(): Promise<never> {
    throw new FaultUnsupportedError('the key of a compose project is not ours');
  }

  close(): Promise<CloseReport> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  /** Heals everything and removes the side containers, so that compose's containers are as before. */
  async #close(): Promise<CloseReport> {
    await this.rules.withdrawAll();
    await Promise.allSettled(
      this.nodes.map((node) => (node.state === 'frozen' ? node.thaw() : node.start())),
    );
    for (const node of this.nodes) node.abandon();
    const ours = await listLabelled(this.#engine, this.runId);
    await removeLabelled(this.#engine, ours);
    const left = (await listLabelled(this.#engine, this.runId)).map(({ kind, name }) => `${kind} ${name}`);
    if ((await this.#guardian?.dismiss()) === false) left.push('the guardian did not leave');
    return { leftovers: left, removed: ours.length };
  }
}
