/** A copy of a target's compose project, started and removed by the lab. */
import { randomBytes } from 'node:crypto';
import type { ContainerRuntimeClient } from 'testcontainers';
import type { CloseReport } from '../kernel/cluster.ts';
import { labelsOf, listLabelled, removeRun } from '../backends/containers/engine.ts';
import { watchContainers } from '../backends/containers/events.ts';
import { localBaseImage } from '../backends/containers/image.ts';
import { NetworkRules } from '../backends/containers/network-rules.ts';
import { Guardian } from '../backends/guardian.ts';
import { diskOf, flushDisk, mountDisk, withDisks } from './disks.ts';
import { BadFileError } from '../kernel/files.ts';
import { MountCopier } from './mount-copier.ts';
import { withCopiedMounts } from './mounts.ts';
import { TargetNode } from './node.ts';
import { ask, isOk } from './probe.ts';
import type { Probe } from './probe.ts';
import { compose, copyOf, readProject } from './project.ts';
import type { Project } from './project.ts';
import { environmentOf, nodeNameOf, servesClients } from './target.ts';
import type { Target } from './target.ts';
import type { Variables } from './template.ts';

export interface TargetClusterOptions {
  readonly runId: string;
  readonly variables: Variables;
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
  /** The services that name a disk get one that the lab can fill up or cut the power of. */
  readonly hasDisks: boolean;
  /** Gets the project's settings before anything is built or started. */
  readonly onProject: (project: Project) => void;
  readonly onDeath: (node: string, isAllowed: boolean) => void;
}

/** For the lab's own probes, such as readiness. A guess: a busy machine takes a second to run a command. */
const PROBE_TIMEOUT_MS = 3_000;

export class TargetCluster {
  readonly target: Target;
  /** with `secret`, which is random for each run */
  readonly variables: Variables;
  readonly rules = new NetworkRules(() => this.#nodes);
  readonly #engine: ContainerRuntimeClient;
  readonly #options: TargetClusterOptions;
  #nodes: readonly TargetNode[] = [];
  #images: readonly string[] = [];
  #guardian: Guardian | null = null;
  #unwatch: () => void = () => undefined;

  constructor(engine: ContainerRuntimeClient, target: Target, options: TargetClusterOptions) {
    this.target = target;
    this.variables = { ...options.variables, secret: randomBytes(24).toString('hex') };
    this.#engine = engine;
    this.#options = options;
  }

  get nodes(): readonly TargetNode[] {
    return this.#nodes;
  }

  /** The nodes that clients use. */
  get servers(): readonly TargetNode[] {
    return this.#nodes.filter(({ service }) => servesClients(service, this.target));
  }

  /** The names of the images that the nodes run. */
  get images(): readonly string[] {
    return this.#images;
  }

  /** Call `close` also when this fails. @throws BadFileError */
  async open(): Promise<void> {
    const { runId, hasDisks, signal, progress } = this.#options;
    const name = `aethel-lab-${runId}`;
    const project = await readProject(this.target.compose, name, { env: await this.#environment(), signal });
    this.#options.onProject(project);
    const copier = new MountCopier(this.#engine, {
      ...this.#options,
      limitMib: this.target['copy-limit-mib'],
    });
    const isolated = await withCopiedMounts(copyOf(project, this.target, labelsOf(runId)), copier);
    const input = JSON.stringify(hasDisks ? withDisks(isolated, this.target) : isolated);
    this.#guardian = Guardian.over('containers', runId);
    progress('building and starting the project');
    // Without -p, COMPOSE_PROJECT_NAME would win over the file's name, and compose would replace the user's project.
    const copy = ['-p', name, '-f', '-'];
    await compose([...copy, 'build'], { input, signal });
    // Not abortable: the engine would go on creating containers after an interrupt, and the clean-up would miss them.
    await compose([...copy, 'up', '--no-start', '--no-build', '--quiet-pull'], { input });
    await this.#find(name);
    for (const disk of this.#disks.keys()) mountDisk(disk);
    await compose([...copy, 'up', '--detach', '--no-build', '--no-recreate'], { input, signal });
    this.#unwatch = await watchContainers(this.#engine, runId, (container) => {
      if (!container.endsWith('-faults'))
        for (const node of this.#nodes) node.refresh().catch(() => undefined);
    });
    // Wait for all nodes before throwing: nothing may still be starting while the clean-up runs.
    const found = await Promise.allSettled(this.#nodes.map((node) => node.refresh()));
    for (const result of found) if (result.status === 'rejected') throw result.reason;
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

  /** @returns null if the node is ready, else why not */
  async whyNotReady(node: TargetNode): Promise<string | null> {
    if (node.state !== 'running') return node.state;
    if (node.service.ready !== undefined) return this.trouble(node, node.service.ready);
    const { Health } = await node.inspect();
    if (Health !== undefined && Health.Status !== 'healthy') return `health check: ${Health.Status}`;
    // An image may expose ports that nothing listens on, so one open port is enough.
    const forClients = node.service.ports[this.target.clients.port];
    const ports = forClients === undefined ? node.ports : [forClients];
    const reaches = await node.sidecar.probe(ports.map((port) => ({ host: node.address, port })));
    return ports.length === 0 || reaches.includes('open') ? null : `nobody listens on ${ports.join(', ')}`;
  }

  /** @throws FaultError */
  async flushDisks(): Promise<void> {
    await Promise.all(Array.from(this.#disks, ([disk, node]) => flushDisk(disk, node)));
  }

  /** How many running containers of the project use this disk, nodes or not. */
  async usersOf(disk: string): Promise<number> {
    const things = await listLabelled(this.#engine, this.#options.runId);
    const users = things.filter(({ volumes = [] }) => volumes.includes(disk));
    const infos = await Promise.all(users.map(({ id }) => this.#engine.container.getById(id).inspect()));
    return infos.filter(({ State }) => State.Running).length;
  }

  /** Never throws. */
  async close(): Promise<CloseReport> {
    this.#unwatch();
    this.rules.close();
    await Promise.allSettled(this.#nodes.map((node) => node.abandon()));
    return removeRun(this.#engine, this.#options.runId, this.#guardian);
  }

  /** By directory, the name of a node that uses it. */
  get #disks(): ReadonlyMap<string, string> {
    return new Map(this.#nodes.flatMap(({ disk, name }) => (disk === null ? [] : [[disk, name] as const])));
  }

  async #environment(): Promise<Readonly<Record<string, string>>> {
    const base = await localBaseImage(this.#engine);
    return {
      ...(base !== null && { AETHEL_BASE_IMAGE: base }),
      ...environmentOf(this.target, this.variables),
    };
  }

  async #find(project: string): Promise<void> {
    const filters = { label: [`com.docker.compose.project=${project}`] };
    const listed = await this.#engine.container.dockerode.listContainers({ all: true, filters });
    const found = Object.entries(this.target.services).flatMap(([serviceName, service]) =>
      listed
        .filter(({ Labels }) => Labels['com.docker.compose.service'] === serviceName)
        .map((container) => ({
          container,
          number: Number(container.Labels['com.docker.compose.container-number']),
        }))
        .toSorted((a, b) => a.number - b.number)
        .map(({ container, number }) => ({ container, serviceName, service, number })),
    );
    const wanted = Object.values(this.target.services).reduce((sum, { replicas }) => sum + replicas, 0);
    if (found.length !== wanted)
      throw new BadFileError(`compose created ${found.length} nodes, not ${wanted}`);
    this.#images = [...new Set(found.map(({ container }) => container.Image))];
    this.#nodes = found.map(
      ({ container, serviceName, service, number }) =>
        new TargetNode(this.#engine, {
          name: nodeNameOf(serviceName, service, number),
          serviceName,
          service,
          clientRole: this.target.clients.port,
          id: container.Id,
          disk: this.#options.hasDisks ? diskOf(container.Mounts, service) : null,
          runId: this.#options.runId,
          onNamespace: (name, since) => this.rules.reassert(name, since),
          onDeath: (name) => this.#options.onDeath(name, service['may-restart'] === true),
        }),
    );
  }
}
