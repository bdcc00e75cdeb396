/**
 * A cluster that docker compose manages. The lab finds its containers by compose's labels, breaks and heals them like
 * its own, and leaves them as they were. Only the side containers belong to the lab.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import { BackendUnavailableError } from 'aethel-chaos/plugin';
import { connectEngine, executeIn, FAULTS_IMAGE, inspectImage } from 'aethel-chaos/docker';
import type { Death } from 'aethel-chaos/plugin';
import { waitForAll } from '../../util/errors.ts';
import { poll } from '../../util/poll.ts';
import { PROJECT_LABEL, SERVICE_LABEL } from './compose-labels.ts';
import { LATTICE_SERVICE } from '../ports.ts';
import { ContainerCluster } from './cluster.ts';

export interface ComposeClusterOptions {
  /**
   * the compose project. Its service `node` is the cluster, and the lab is in its network `lattice`.
   * null: the only project that runs
   */
  readonly project: string | null;
  readonly runId: string;
  readonly died: (death: Death) => void;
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
export async function adoptComposeCluster(options: ComposeClusterOptions): Promise<ContainerCluster> {
  const engine = await connectEngine();
  if ((await inspectImage(engine, FAULTS_IMAGE)) === null)
    throw new BackendUnavailableError(
      `the image ${FAULTS_IMAGE} is missing`,
      'run scripts/bootstrap/base-image.sh',
    );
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
  const token = await executeIn(engine.container.getById(found[0] ?? ''), TELL_TOKEN);
  const apiToken = token === '' ? null : token;
  const cluster = new AdoptedCluster(
    engine,
    { runId: options.runId, onDeath: options.died, nodes: found.length },
    apiToken,
    project,
  );
  try {
    await cluster.open();
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}

/** Finds the project that has a service `node` in a network `lattice`, as ours does. Throws if there are several. */
async function onlyProject(engine: ContainerRuntimeClient): Promise<string | null> {
  const label = [`${SERVICE_LABEL}=${LATTICE_SERVICE}`];
  const listed = await engine.container.dockerode.listContainers({ filters: { label } });
  const projects = new Set(
    listed.flatMap(({ Labels, NetworkSettings }) => {
      const project = Labels[PROJECT_LABEL] ?? '';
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

/** @returns the ids of their containers */
async function replicasOf(engine: ContainerRuntimeClient, project: string): Promise<readonly string[]> {
  const label = [`${PROJECT_LABEL}=${project}`, `${SERVICE_LABEL}=${LATTICE_SERVICE}`];
  return (await engine.container.dockerode.listContainers({ filters: { label } })).map(({ Id }) => Id);
}

class AdoptedCluster extends ContainerCluster {
  override readonly isAdopted = true;

  override async open(): Promise<void> {
    await this.adopt();
    await waitForAll(this.nodes.map((node) => node.untilServing()));
  }
}
