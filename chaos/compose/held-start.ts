/**
 * Splits the first start of a compose project in two, so that the fault `start-up` can disturb the start of one
 * service. Compose starts everything except that service and its dependents. After the fault, this file starts the
 * rest, and restarts the nodes that the fault has made exit.
 *
 * Compose starts the rest one service at a time, and this file waits for their dependencies. The lab pauses a starting
 * container to load its firewall rules, the engine then marks the container as unhealthy, and Compose would give up on
 * the container's dependents.
 */
import type { ContainerRuntimeClient } from 'testcontainers';
import type { Replica } from '../backends/docker/cluster.ts';
import { NodeStartError } from '../core/cluster.ts';
import type { PendingStart } from '../core/cluster.ts';
import { getErrorMessage } from '../core/util/error-message.ts';
import { poll, pollUntilNoProblem, raceWithAbort } from '../core/util/poll.ts';
import { waitForAll } from '../core/util/promises.ts';
import type { TargetNode } from './node.ts';
import type { Project } from './project.ts';

/** The parts of the cluster that a held start uses. */
interface StartingCluster {
  readonly engine: ContainerRuntimeClient;
  readonly nodes: readonly TargetNode[];
  readonly replicas: readonly Replica[];
  readStartLimitMs(): Promise<number>;
  startServices(serviceNames: readonly string[], options: { skipsPostStart: boolean }): Promise<void>;
}

/** How often a node may exit after the fault has ended. A further exit shows that the node cannot start any more. */
const MAX_RESTARTS = 3;
/**
 * How long the fault waits for the nodes that Compose has started. The limit is short, because such a node may be
 * unable to get ready without a service that is held back.
 */
const STARTED_NODES_LIMIT_MS = 20_000;
const POLL_INTERVAL_MS = 200;
/** How long the fault waits for the hooks `pre_start`. They may in turn be waiting for the end of the fault. */
const PRE_START_LIMIT_MS = 20_000;
/** A new container must be noticed at once, because it runs without its firewall rules until the lab pauses it. */
const LAUNCH_POLL_INTERVAL_MS = 10;

export class HeldStart implements PendingStart {
  readonly signal: AbortSignal;
  readonly #cluster: StartingCluster;
  readonly #project: Project;
  readonly #heldServices: readonly string[];
  /** The starts that Compose is performing, by service. Each resolves with the reason of its failure, or with null. */
  readonly #composeStarts = new Map<string, Promise<string | null>>();
  readonly #restartCountByNode = new Map<string, number>();
  /** For each service, a promise that resolves when its containers have been started. */
  readonly #startsByService = new Map<string, Promise<void>>();
  #isPending = true;

  constructor(
    cluster: StartingCluster,
    project: Project,
    heldServices: readonly string[],
    signal: AbortSignal,
  ) {
    this.#cluster = cluster;
    this.#project = project;
    this.#heldServices = heldServices;
    this.signal = signal;
  }

  /** Whether `complete` has not been called yet. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Whether a node that exits will run again. This is false once a node has used up its restarts. */
  get restartsExitedNodes(): boolean {
    return [...this.#restartCountByNode.values()].every((count) => count <= MAX_RESTARTS);
  }

  async isReady(nodeName: string): Promise<boolean> {
    const nodes = this.#cluster.nodes.filter(({ name }) => name === nodeName);
    return (await findNotReadyReason(nodes)) === null;
  }

  /** Waits for a limited time until the nodes that are not held back are ready. */
  async waitForStartedNodes(): Promise<void> {
    const findProblem = () => findNotReadyReason(this.#cluster.nodes.filter(({ isUp }) => isUp));
    await pollUntilNoProblem(findProblem, {
      everyMs: POLL_INTERVAL_MS,
      budgetMs: STARTED_NODES_LIMIT_MS,
      signal: this.signal,
    });
  }

  async complete(): Promise<void> {
    this.#isPending = false;
    await waitForAll(Object.keys(this.#project.services).map((name) => this.#startService(name)));
  }

  /**
   * Lets Compose start the node's service, and returns as soon as the node's container has started.
   *
   * @returns False if the fault keeps the container from starting, for example by making a hook `pre_start` fail.
   * @throws NodeStartError if the container does not start after the fault.
   */
  async launch(node: TargetNode): Promise<boolean> {
    const isDuringFault = this.#isPending;
    const budgetMs = isDuringFault ? PRE_START_LIMIT_MS : await this.#cluster.readStartLimitMs();

    let composeProblem: string | null | undefined;
    void this.#startWithCompose(node.serviceName).then((problem) => {
      composeProblem = problem;
    });
    const checkStart = async (): Promise<boolean | null> => {
      const hasComposeEnded = composeProblem !== undefined;
      const { State } = await node.inspect();
      if (State.Status !== 'created') return true;
      return hasComposeEnded ? false : null;
    };
    const hasStarted = await poll(checkStart, {
      everyMs: LAUNCH_POLL_INTERVAL_MS,
      budgetMs,
      signal: this.signal,
    });

    if (hasStarted === true) return true;
    if (isDuringFault) return false;
    throw new NodeStartError(node.name, composeProblem ?? 'its hooks `pre_start` did not end', '');
  }

  /**
   * Reacts to the exit of a node. During the fault, the node stays down. Afterwards, it is started again, as an
   * orchestrator would do.
   *
   * @returns Whether the exit is allowed.
   */
  handleExit(nodeName: string): boolean {
    if (this.#isPending) return true;

    const restartCount = (this.#restartCountByNode.get(nodeName) ?? 0) + 1;
    this.#restartCountByNode.set(nodeName, restartCount);
    if (restartCount > MAX_RESTARTS) return false;

    // If the start fails, the node does not get ready, and the run reports that.
    const node = this.#cluster.nodes.find(({ name }) => name === nodeName);
    node?.start().catch(() => undefined);
    return true;
  }

  /** Starts the service once, after its dependencies. Compose has already refused cyclic dependencies. */
  #startService(serviceName: string): Promise<void> {
    const start = this.#startsByService.get(serviceName) ?? this.#startAfterDependencies(serviceName);
    this.#startsByService.set(serviceName, start);
    return start;
  }

  async #startAfterDependencies(serviceName: string): Promise<void> {
    const dependencies = Object.entries(this.#project.services[serviceName]?.depends_on ?? {});
    for (const [dependency, { condition }] of dependencies) {
      await this.#startService(dependency);
      if (condition === 'service_healthy') await this.#waitUntilReady(dependency);
      if (condition === 'service_completed_successfully') await this.#waitUntilExited(dependency);
    }

    // A start that began during the fault may still be running, and may still fail because of the fault.
    await this.#limitWait(serviceName, this.#composeStarts.get(serviceName));

    const nodes = this.#listNodes(serviceName);
    await waitForAll(nodes.map((node) => node.start()));
    if (!this.#heldServices.includes(serviceName)) return;

    if (nodes.length > 0) {
      await waitForAll(nodes.map(requirePostStart));
    } else {
      const problem = await this.#limitWait(serviceName, this.#startWithCompose(serviceName));
      if (problem !== null) throw new NodeStartError(serviceName, problem, '');
    }
  }

  /** The replicas of a service share one start. A node runs its hooks `post_start` itself, after its pause. */
  #startWithCompose(serviceName: string): Promise<string | null> {
    const skipsPostStart = this.#listNodes(serviceName).length > 0;
    const start =
      this.#composeStarts.get(serviceName) ??
      this.#cluster
        .startServices([serviceName], { skipsPostStart })
        .then(() => null, getErrorMessage)
        .finally(() => this.#composeStarts.delete(serviceName));
    this.#composeStarts.set(serviceName, start);
    return start;
  }

  /** @throws NodeStartError if a start by Compose outlasts the target's start limit. */
  async #limitWait(serviceName: string, start: Promise<string | null> | undefined): Promise<string | null> {
    if (start === undefined) return null;

    const timeout = AbortSignal.timeout(await this.#cluster.readStartLimitMs());
    return raceWithAbort(start, AbortSignal.any([this.signal, timeout])).catch(() => {
      this.signal.throwIfAborted();
      throw new NodeStartError(serviceName, 'its hooks did not end', '');
    });
  }

  async #waitUntilReady(serviceName: string): Promise<void> {
    const findProblem = async (): Promise<string | null> =>
      this.restartsExitedNodes ? findNotReadyReason(this.#listNodes(serviceName)) : null;
    const budgetMs = await this.#cluster.readStartLimitMs();
    const problem = await pollUntilNoProblem(findProblem, {
      everyMs: POLL_INTERVAL_MS,
      budgetMs,
      signal: this.signal,
    });
    if (problem !== null) throw new NodeStartError(serviceName, problem, '');
  }

  async #waitUntilExited(serviceName: string): Promise<void> {
    const timeout = AbortSignal.timeout(await this.#cluster.readStartLimitMs());
    const exits = waitForAll(this.#listContainers(serviceName).map((container) => container.wait()));
    await raceWithAbort(exits, AbortSignal.any([this.signal, timeout]));
  }

  #listNodes(serviceName: string): readonly TargetNode[] {
    return this.#cluster.nodes.filter((node) => node.serviceName === serviceName);
  }

  #listContainers(serviceName: string) {
    const replicas = this.#cluster.replicas.filter((replica) => replica.serviceName === serviceName);
    return replicas.map(({ id }) => this.#cluster.engine.container.getById(id));
  }
}

/** Lists the given services, and all services that depend on them directly or indirectly. */
export function listHeldServices(project: Project, disturbedServices: readonly string[]): readonly string[] {
  const heldServices = new Set(disturbedServices);
  // The iteration over a set also visits the entries that are added meanwhile.
  for (const heldService of heldServices) {
    for (const [name, service] of Object.entries(project.services)) {
      if (Object.hasOwn(service.depends_on ?? {}, heldService)) heldServices.add(name);
    }
  }
  return [...heldServices];
}

/** A node that has exited is no failure here, because it runs its hooks again after its restart. */
async function requirePostStart(node: TargetNode): Promise<void> {
  const { launchedAt } = node;
  const problem = await node.completePostStart();
  if (problem === null) return;

  const { state } = await node.readStatus();
  const hasExited = state === 'stopped' || node.launchedAt !== launchedAt;
  if (!hasExited) throw new NodeStartError(node.name, `a hook \`post_start\` has failed: ${problem}`, '');
}

/** Returns why one of the nodes is not ready, or null if all are ready. */
async function findNotReadyReason(nodes: readonly TargetNode[]): Promise<string | null> {
  // The check throws if the node exits meanwhile. The error's message then serves as the reason.
  const reasons = await Promise.all(nodes.map((node) => node.findNotReadyReason().catch(getErrorMessage)));
  return reasons.find((reason) => reason !== null) ?? null;
}
