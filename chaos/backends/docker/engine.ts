/** What the lab needs from Docker beyond testcontainers: finding and removing its own resources by their labels. */
import type { ContainerRuntimeClient } from 'testcontainers';
import { findSelectedEngine } from './docker-context.ts';
import { troubleHere, troubleWithDockerHost } from './engine-trouble.ts';
import type { EngineTrouble } from './engine-trouble.ts';
import { BackendUnavailableError } from '../../core/cluster.ts';
import type { CloseReport } from '../../core/cluster.ts';
import { PID_SPACE, type Owner } from '../pid-space.ts';

/** value: the run's id */
const RUN_LABEL = 'aethel.lab';
/** value: process id of the lab that started it, on the machine that runs it */
const HARNESS_LABEL = 'aethel.lab.harness';
/** value: where that process id is valid */
const PID_SPACE_LABEL = 'aethel.lab.pid-space';
/** Ryuk removes what has this label, see ./ryuk.ts */
const SESSION_LABEL = 'org.testcontainers.session-id';
export const PROJECT_LABEL = 'com.docker.compose.project';
export const SERVICE_LABEL = 'com.docker.compose.service';
export const NUMBER_LABEL = 'com.docker.compose.container-number';

/** Testcontainers has one engine for the life of a process, so its components are requested once. */
let engineComponents: readonly { readonly Name: string }[] | undefined;

export function getRunLabels(runId: string): Record<string, string> {
  return {
    [RUN_LABEL]: runId,
    [SESSION_LABEL]: runId,
    [HARNESS_LABEL]: String(process.pid),
    [PID_SPACE_LABEL]: PID_SPACE,
  };
}

/**
 * Connects to the engine that the `docker` command uses. Afterwards DOCKER_HOST names that engine in the environment of
 * this process, so that Compose and the lab's child processes cannot end up on another one.
 *
 * @throws BackendUnavailableError with the reason and a remedy, if that engine does not respond
 */
export async function connectEngine(): Promise<ContainerRuntimeClient> {
  const selected = await findSelectedEngine(process.env);
  const trouble = await troubleWithDockerHost({ ...process.env, ...selected?.variables }, selected?.context);
  if (trouble !== null) throw unavailable(trouble);
  Object.assign(process.env, selected?.variables);

  // Loaded only here: the process cluster works without it, and it takes half a second.
  const { getContainerRuntimeClient } = await import('testcontainers');
  const engine = await getContainerRuntimeClient().catch(async () => {
    throw selected === null ? unavailable(await troubleHere(process.env)) : createUnusableEngineError();
  });

  const address = getEngineAddress(engine);
  if (selected !== null && !isSameAddress(address, selected.variables.DOCKER_HOST))
    throw createUnusableEngineError();
  if (selected === null) process.env['DOCKER_HOST'] = address;
  // Podman has no BuildKit. The docker command would start one in a container, which cannot see Podman's images.
  if (await isPodman(engine)) process.env['DOCKER_BUILDKIT'] = '0';
  return engine;
}

/** If testcontainers cannot use the selected engine, it does not say why, and tries others. */
function createUnusableEngineError(): BackendUnavailableError {
  const remedy =
    process.env['DOCKER_TLS_VERIFY'] === '1'
      ? `for TLS, it needs ca.pem, cert.pem and key.pem in ${process.env['DOCKER_CERT_PATH']}`
      : 'remove any tc.host from ~/.testcontainers.properties';
  return new BackendUnavailableError(
    'testcontainers does not connect to the engine that the docker command uses',
    `${remedy} (DEBUG=testcontainers* shows more)`,
  );
}

/** @returns the address at which testcontainers has found the engine, in the form of DOCKER_HOST, without a password */
export function getEngineAddress(engine: ContainerRuntimeClient): string {
  const { socketPath, host, port } = engine.container.dockerode.modem as {
    readonly socketPath?: string;
    readonly host?: string;
    readonly port?: string;
  };
  if (host) return port ? `tcp://${host}:${port}` : `tcp://${host}`;
  return `${process.platform === 'win32' ? 'npipe' : 'unix'}://${socketPath}`;
}

function isSameAddress(first: string, second: string): boolean {
  const getPlace = (address: string): string => {
    const url = new URL(address.replace(/^https?:/, 'tcp:'));
    return url.host || url.pathname.replace('//.\\pipe\\', '//pipe/');
  };
  return getPlace(first) === getPlace(second);
}

function unavailable({ what, remedy }: EngineTrouble): BackendUnavailableError {
  return new BackendUnavailableError(what, remedy);
}

/** @returns a text such as `Docker 26.1.5, kernel 6.12.0` */
export async function describeEngineVersion(engine: ContainerRuntimeClient): Promise<string> {
  const { Version, KernelVersion } = await engine.container.dockerode.version();
  return `${(await isPodman(engine)) ? 'Podman' : 'Docker'} ${Version}, kernel ${KernelVersion}`;
}

export async function isPodman(engine: ContainerRuntimeClient): Promise<boolean> {
  engineComponents ??= (await engine.container.dockerode.version()).Components ?? [];
  return engineComponents.some(({ Name }) => Name === 'Podman Engine');
}

export type Container = ReturnType<ContainerRuntimeClient['container']['getById']>;
export type ContainerInspection = Awaited<ReturnType<Container['inspect']>>;

/** Runs a command in it, as its user. @returns what it printed, when it has ended */
export async function executeIn(container: Container, command: readonly string[]): Promise<string> {
  const exec = await container.exec({ Cmd: [...command], AttachStdout: true });
  const stream = await exec.start({});
  const chunks: Buffer[] = [];
  for await (const chunk of stream) if (Buffer.isBuffer(chunk)) chunks.push(chunk);
  return demultiplexed(Buffer.concat(chunks)).trim();
}

/** A script to run in a temporary container. */
interface Errand {
  readonly runId: string;
  readonly image: string;
  readonly script: string;
  /** a volume, mounted at /volume */
  readonly volume?: string;
  readonly capabilities?: readonly string[];
  /** shares the PID namespace of the engine's machine */
  readonly seesProcesses?: boolean;
}

/** Without a network. @returns its exit code, and what it wrote to both outputs */
export async function runOnce(
  engine: ContainerRuntimeClient,
  { runId, image, script, volume, capabilities = [], seesProcesses = false }: Errand,
): Promise<{ readonly code: number; readonly output: string }> {
  const container = await engine.container.dockerode.createContainer({
    Image: image,
    Cmd: ['bash', '-c', script],
    Labels: getRunLabels(runId),
    HostConfig: {
      CapDrop: ['ALL'],
      CapAdd: [...capabilities],
      NetworkMode: 'none',
      ...(seesProcesses && { PidMode: 'host' }),
      ...(volume === undefined ? {} : { Binds: [`${volume}:/volume`] }),
    },
  });
  return runToEnd(container);
}

/** Starts it, and removes it when it has ended. @returns as `runOnce` */
export async function runToEnd(
  container: Container,
): Promise<{ readonly code: number; readonly output: string }> {
  try {
    await container.start();
    const { StatusCode } = (await container.wait()) as { readonly StatusCode: number };
    const frames = await container.logs({ stdout: true, stderr: true, follow: false });
    return { code: StatusCode, output: demultiplexed(frames).trim() };
  } finally {
    await container.remove({ force: true, v: true });
  }
}

export interface Labelled extends Owner {
  readonly kind: 'container' | 'network' | 'volume';
  readonly id: string;
  readonly name: string;
  readonly run: string;
}

/** @param runId null: of every run */
export async function listLabelled(
  engine: ContainerRuntimeClient,
  runId: string | null,
): Promise<readonly Labelled[]> {
  const { dockerode } = engine.container;
  const filters = { label: [runId === null ? RUN_LABEL : `${RUN_LABEL}=${runId}`] };
  const containers = await dockerode.listContainers({ all: true, filters });
  const networks = await dockerode.listNetworks({ filters });
  const volumes = await dockerode.listVolumes({ filters: JSON.stringify(filters) });
  return [
    ...containers.map((found) => labelled('container', found.Id, found.Names[0] ?? found.Id, found.Labels)),
    ...networks.map((found) => labelled('network', found.Id, found.Name, found.Labels ?? {})),
    ...volumes.Volumes.map((found) => labelled('volume', found.Name, found.Name, found.Labels)),
  ];
}

/** Removes these; containers with their anonymous volumes. What is already gone is fine. */
export async function removeLabelled(
  engine: ContainerRuntimeClient,
  things: readonly Labelled[],
): Promise<void> {
  const { dockerode } = engine.container;
  const containers = things.filter((thing) => thing.kind === 'container');
  await Promise.allSettled(containers.map(({ id }) => removeContainer(dockerode.getContainer(id))));
  // A network or a volume can be removed only after everything that uses it has gone.
  const networks = things.filter((thing) => thing.kind === 'network');
  await Promise.allSettled(networks.map(({ id }) => dockerode.getNetwork(id).remove()));
  const volumes = things.filter((thing) => thing.kind === 'volume');
  await Promise.allSettled(volumes.map(({ id }) => dockerode.getVolume(id).remove()));
}

/** With cgroup v1, runc gives up after a moment if a process is in a long system call, and thaws the container. */
export async function pauseContainer(container: Container, triesLeft = 3): Promise<void> {
  await container.pause().catch((error: Error) => {
    if (triesLeft <= 1 || !error.message.includes('unable to freeze')) throw error;
    return pauseContainer(container, triesLeft - 1);
  });
}

/** Removes it at once, with its anonymous volumes. */
export async function removeContainer(container: Container): Promise<void> {
  // For a forced removal, Podman first waits ten seconds for SIGTERM to end the container.
  await container.kill().catch(() => undefined);
  await container.remove({ force: true, v: true });
}

/** How often leftovers are looked for again: a container whose creation was under way appears late. */
const SWEEPS_MAX = 40;

/** Removes everything of a run, checks that it is gone, and dismisses its reaper. Never throws. */
export async function removeRun(
  engine: ContainerRuntimeClient,
  runId: string,
  reaper: { dismiss(): Promise<boolean> } | null,
): Promise<CloseReport> {
  const removed = new Set<string>();
  let left: readonly string[] = [];
  try {
    for (let sweep = 0; sweep < SWEEPS_MAX; sweep += 1) {
      const things = await listLabelled(engine, runId);
      left = things.map((thing) => `${thing.kind} ${thing.name}`);
      if (things.length === 0) break;
      for (const thing of things) removed.add(thing.id);
      await removeLabelled(engine, things);
    }
  } catch (error) {
    left = [...left, `the engine did not answer: ${String(error)}`];
  }
  if ((await reaper?.dismiss()) === false) left = [...left, 'the reaper did not leave'];
  return { leftovers: left, removed: removed.size };
}

function labelled(
  kind: Labelled['kind'],
  id: string,
  name: string,
  labels: Record<string, string>,
): Labelled {
  return {
    kind,
    id,
    name: name.replace(/^\//, ''),
    run: labels[RUN_LABEL] ?? '',
    harness: Number(labels[HARNESS_LABEL] ?? 0),
    pidSpace: labels[PID_SPACE_LABEL] ?? null,
  };
}

/** Docker's log frames: stream (1 byte), three zero bytes, length (4 bytes, big-endian), text. */
export function demultiplexed(frames: Buffer): string {
  // A container with a terminal sends plain text.
  if (frames[1] !== 0) return frames.toString();
  const texts: string[] = [];
  for (let offset = 0; offset + 8 <= frames.length;) {
    const length = frames.readUInt32BE(offset + 4);
    texts.push(frames.toString('utf8', offset + 8, offset + 8 + length));
    offset += 8 + length;
  }
  return texts.join('');
}
