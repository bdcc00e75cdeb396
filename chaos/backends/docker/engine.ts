/**
 * Helpers for the container engine (Docker or Podman), for tasks that the library testcontainers does not cover. They
 * connect to the engine and run commands in containers. They also find and remove the containers, networks and volumes
 * of a run, which all carry the labels from `getRunLabels`.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ContainerRuntimeClient } from 'testcontainers';
import { findSelectedEngine } from './docker-context.ts';
import { diagnoseDefaultSockets, findDockerHostTrouble } from './engine-trouble.ts';
import type { EngineTrouble } from './engine-trouble.ts';
import { BackendUnavailableError } from '../../core/cluster.ts';
import type { CloseReport } from '../../core/cluster.ts';
import { PID_SPACE, type RunOwner } from '../pid-space.ts';

/** This label holds the id of the run to which a resource belongs. */
const RUN_LABEL = 'aethel.lab';
/** This label holds the process id of the lab that started the run. */
const LAB_PID_LABEL = 'aethel.lab.harness';
/** This label identifies the machine and the PID namespace in which that process id is valid. */
const PID_SPACE_LABEL = 'aethel.lab.pid-space';
/** Ryuk, the clean-up container of testcontainers, finds the resources to remove by this label. See ./ryuk.ts. */
const SESSION_LABEL = 'org.testcontainers.session-id';

// Docker Compose puts these labels on the containers that it creates.
export const PROJECT_LABEL = 'com.docker.compose.project';
export const SERVICE_LABEL = 'com.docker.compose.service';
export const REPLICA_NUMBER_LABEL = 'com.docker.compose.container-number';
/** Marks a container that runs a service's `pre_start` hook. It also has the labels of the project and the service. */
export const HOOK_LABEL = 'com.docker.compose.hook';

const MAX_PAUSE_ATTEMPTS = 3;

/**
 * The most times that the lab looks for remaining resources. Once is not enough, because a container that was still
 * being created appears late, and another process may be removing the same resources.
 */
const MAX_REMOVAL_ROUNDS = 40;
const REMOVAL_RETRY_DELAY_MS = 250;

/** The layout of a frame of a container's output, which `decodeOutputFrames` describes. */
const FRAME_HEADER_BYTES = 8;
const FRAME_LENGTH_OFFSET = 4;

/**
 * The components that the engine reports with its version. The list is requested only once, because testcontainers uses
 * the same engine for as long as the process runs.
 */
let cachedEngineComponents: readonly { readonly Name: string }[] | undefined;

/** Returns the labels that every container, network and volume of the run must have, so that it is cleaned up. */
export function getRunLabels(runId: string): Record<string, string> {
  return {
    [RUN_LABEL]: runId,
    [SESSION_LABEL]: runId,
    [LAB_PID_LABEL]: String(process.pid),
    [PID_SPACE_LABEL]: PID_SPACE,
  };
}

/** Returns the name of the Compose project of a run. */
export function getProjectName(runId: string): string {
  return `aethel-lab-${runId}`;
}

/**
 * Connects to the engine that the `docker` command uses. The function also sets DOCKER_HOST in the environment of this
 * process, so that Compose and the lab's other child processes use the same engine.
 *
 * @throws BackendUnavailableError with the reason and a remedy, if that engine does not respond
 */
export async function connectEngine(): Promise<ContainerRuntimeClient> {
  const selectedEngine = await findSelectedEngine(process.env);
  const selectedEnvironment = { ...process.env, ...selectedEngine?.variables };
  const trouble = await findDockerHostTrouble(selectedEnvironment, selectedEngine?.context);
  if (trouble !== null) throw toBackendUnavailableError(trouble);
  Object.assign(process.env, selectedEngine?.variables);

  // Testcontainers is loaded only here. Loading takes half a second, and a cluster of plain processes does not need it.
  const { getContainerRuntimeClient } = await import('testcontainers');
  const engine = await getContainerRuntimeClient().catch(async () => {
    // If no engine was selected through DOCKER_HOST or a Docker context, testcontainers has tried the default sockets.
    if (selectedEngine !== null) throw createUnusableEngineError();
    throw toBackendUnavailableError(await diagnoseDefaultSockets(process.env));
  });

  const connectedAddress = getEngineAddress(engine);
  if (selectedEngine === null) {
    process.env['DOCKER_HOST'] = connectedAddress;
  } else if (!isSameAddress(connectedAddress, selectedEngine.variables.DOCKER_HOST)) {
    throw createUnusableEngineError();
  }

  // BuildKit, Docker's image builder, is switched off for Podman. The `docker` command would start BuildKit in a
  // container, where it cannot see Podman's images.
  if (await isPodman(engine)) process.env['DOCKER_BUILDKIT'] = '0';

  return engine;
}

/**
 * Creates the error for a selected engine that testcontainers does not use. Testcontainers reports no reason and
 * silently tries other engines, so the remedy names the most likely cause.
 */
function createUnusableEngineError(): BackendUnavailableError {
  const remedy =
    process.env['DOCKER_TLS_VERIFY'] === '1'
      ? `for TLS, put ca.pem, cert.pem and key.pem in ${process.env['DOCKER_CERT_PATH']}`
      : 'remove any tc.host from ~/.testcontainers.properties';
  return new BackendUnavailableError(
    'the testcontainers library does not connect to the Docker engine that the docker command uses',
    `${remedy} (set DEBUG=testcontainers* for details)`,
  );
}

function toBackendUnavailableError(trouble: EngineTrouble): BackendUnavailableError {
  return new BackendUnavailableError(trouble.description, trouble.remedy);
}

/** Returns the address to which testcontainers is connected, in the format of DOCKER_HOST and without a password. */
export function getEngineAddress(engine: ContainerRuntimeClient): string {
  const { socketPath, host, port } = engine.container.dockerode.modem as {
    readonly socketPath?: string;
    readonly host?: string;
    readonly port?: string;
  };
  if (host) return port ? `tcp://${host}:${port}` : `tcp://${host}`;

  const scheme = process.platform === 'win32' ? 'npipe' : 'unix';
  return `${scheme}://${socketPath}`;
}

function isSameAddress(first: string, second: string): boolean {
  return normalizeAddress(first) === normalizeAddress(second);
}

/**
 * Reduces an engine's address to its host and port, or to its socket path, so that different spellings compare equal.
 */
function normalizeAddress(address: string): string {
  const url = new URL(address.replace(/^https?:/, 'tcp:'));
  if (url.host.length > 0) return url.host;

  // The path of a Windows named pipe has two spellings. See `toUrlSafeAddress` in ./docker-context.ts.
  return url.pathname.replace('//.\\pipe\\', '//pipe/');
}

/** Returns a text such as `Docker 26.1.5, kernel 6.12.0`. */
export async function describeEngineVersion(engine: ContainerRuntimeClient): Promise<string> {
  const { Version, KernelVersion } = await engine.container.dockerode.version();
  const productName = (await isPodman(engine)) ? 'Podman' : 'Docker';
  return `${productName} ${Version}, kernel ${KernelVersion}`;
}

export async function isPodman(engine: ContainerRuntimeClient): Promise<boolean> {
  if (cachedEngineComponents === undefined) {
    const version = await engine.container.dockerode.version();
    cachedEngineComponents = version.Components ?? [];
  }
  return cachedEngineComponents.some((component) => component.Name === 'Podman Engine');
}

/** A handle to a container, from dockerode, the Docker client that testcontainers uses. */
export type Container = ReturnType<ContainerRuntimeClient['container']['getById']>;

/** The data that `docker inspect` reports about a container. */
export type ContainerInspection = Awaited<ReturnType<Container['inspect']>>;

/** Runs a command in a running container as the container's user, and returns the command's standard output. */
export async function executeIn(container: Container, command: readonly string[]): Promise<string> {
  const execution = await container.exec({ Cmd: [...command], AttachStdout: true });
  const outputStream = await execution.start({});

  const chunks: Buffer[] = [];
  for await (const chunk of outputStream) {
    if (Buffer.isBuffer(chunk)) chunks.push(chunk);
  }
  return decodeOutputFrames(Buffer.concat(chunks)).trim();
}

/** Describes a bash script, and the temporary container in which it runs. */
interface ScriptOptions {
  readonly runId: string;
  readonly image: string;
  readonly script: string;
  /** The name of a volume to mount at /volume. */
  readonly volume?: string;
  /** The Linux capabilities that the script needs. All other capabilities are dropped. */
  readonly capabilities?: readonly string[];
  /** Whether the script sees all processes of the Docker host. Default: false. */
  readonly sharesHostPidNamespace?: boolean;
  /** Whether the script runs without Docker's AppArmor profile and SELinux label. Default: false. */
  readonly isUnconfined?: boolean;
  /** Further mounts, each in the form `volume:/path`. */
  readonly binds?: readonly string[];
  /** Called when the script has begun. The result is returned only after this function has finished too. */
  readonly onStarted?: () => Promise<void>;
}

/** The result of a container that has exited. */
export interface ContainerResult {
  readonly exitCode: number;
  /** What the container wrote to its standard output and its standard error. */
  readonly output: string;
}

/** Runs a bash script in a new container that has no network, and removes the container afterwards. */
export async function runInTemporaryContainer(
  engine: ContainerRuntimeClient,
  options: ScriptOptions,
): Promise<ContainerResult> {
  const { runId, image, script, volume, capabilities = [], sharesHostPidNamespace = false } = options;

  const hostConfig: ContainerInspection['HostConfig'] = {
    CapDrop: ['ALL'],
    CapAdd: [...capabilities],
    NetworkMode: 'none',
  };
  if (sharesHostPidNamespace) hostConfig.PidMode = 'host';
  if (options.isUnconfined === true) hostConfig.SecurityOpt = ['apparmor=unconfined', 'label=disable'];
  const volumeBinds = volume === undefined ? [] : [`${volume}:/volume`];
  hostConfig.Binds = [...volumeBinds, ...(options.binds ?? [])];

  const container = await engine.container.dockerode.createContainer({
    Image: image,
    Cmd: ['bash', '-c', script],
    Labels: getRunLabels(runId),
    HostConfig: hostConfig,
  });
  return runToEnd(container, options.onStarted);
}

/** Starts a container, waits until it exits, and then removes it together with its anonymous volumes. */
export async function runToEnd(
  container: Container,
  onStarted?: () => Promise<void>,
): Promise<ContainerResult> {
  try {
    await container.start();
    await onStarted?.();
    const { StatusCode } = (await container.wait()) as { readonly StatusCode: number };
    const frames = await container.logs({ stdout: true, stderr: true, follow: false });
    return { exitCode: StatusCode, output: decodeOutputFrames(frames).trim() };
  } finally {
    await container.remove({ force: true, v: true });
  }
}

/**
 * Pauses a container, with retries. With cgroup v1, a pause can fail if a process is in a long system call. The
 * container runtime (runc) then gives up after a moment, and leaves the container running.
 */
export async function pauseContainer(
  container: Container,
  remainingAttempts = MAX_PAUSE_ATTEMPTS,
): Promise<void> {
  await container.pause().catch((error: Error) => {
    const shouldRetry = remainingAttempts > 1 && error.message.includes('unable to freeze');
    if (!shouldRetry) throw error;
    return pauseContainer(container, remainingAttempts - 1);
  });
}

/** Removes a container immediately, together with its anonymous volumes. */
export async function removeContainer(container: Container): Promise<void> {
  // The container is killed first, because Podman's forced removal sends SIGTERM and then waits for ten seconds.
  await container.kill().catch(() => undefined);
  await container.remove({ force: true, v: true });
}

/** A container, network or volume that belongs to a run of the lab. */
export interface RunResource extends RunOwner {
  readonly kind: 'container' | 'network' | 'volume';
  readonly id: string;
  readonly name: string;
  readonly runId: string;
}

/** Lists the containers, networks and volumes of one run, or of all runs if `runId` is null. */
export async function listRunResources(
  engine: ContainerRuntimeClient,
  runId: string | null,
): Promise<readonly RunResource[]> {
  const { dockerode } = engine.container;
  const labelFilter = runId === null ? RUN_LABEL : `${RUN_LABEL}=${runId}`;
  const filters = { label: [labelFilter] };

  const containers = await dockerode.listContainers({ all: true, filters });
  const networks = await dockerode.listNetworks({ filters });
  const { Volumes: volumes } = await dockerode.listVolumes({ filters: JSON.stringify(filters) });

  const resources = [
    ...containers.map(({ Id, Names, Labels }) => toRunResource('container', Id, Names[0] ?? Id, Labels)),
    ...networks.map(({ Id, Name, Labels }) => toRunResource('network', Id, Name, Labels ?? {})),
    ...volumes.map(({ Name, Labels }) => toRunResource('volume', Name, Name, Labels)),
  ];
  return [...(await listUnlabelledHookContainers(engine, resources)), ...resources];
}

/**
 * Lists the containers of `pre_start` hooks that belong to the same runs as these resources. Before version 5.6,
 * Compose gives them none of the run's labels. It keeps the container of a hook that has failed.
 */
async function listUnlabelledHookContainers(
  engine: ContainerRuntimeClient,
  resources: readonly RunResource[],
): Promise<readonly RunResource[]> {
  const filters = { label: [HOOK_LABEL] };
  const containers = await engine.container.dockerode.listContainers({ all: true, filters });

  return containers.flatMap(({ Id, Names, Labels }) => {
    const sibling = resources.find(({ runId }) => getProjectName(runId) === Labels[PROJECT_LABEL]);
    if (sibling === undefined || RUN_LABEL in Labels) return [];

    const { kind, id, name } = toRunResource('container', Id, Names[0] ?? Id, Labels);
    return [{ ...sibling, kind, id, name }];
  });
}

function toRunResource(
  kind: RunResource['kind'],
  id: string,
  name: string,
  labels: Record<string, string>,
): RunResource {
  return {
    kind,
    id,
    // The engine reports a container's name with a leading slash.
    name: name.replace(/^\//, ''),
    runId: labels[RUN_LABEL] ?? '',
    // `harness` is the process id of the lab, or 0 if the label is missing.
    harness: Number(labels[LAB_PID_LABEL] ?? 0),
    pidSpace: labels[PID_SPACE_LABEL] ?? '',
  };
}

/**
 * Removes the resources, including the anonymous volumes of the containers. Errors are ignored, because a resource may
 * already be gone.
 */
async function removeRunResources(
  engine: ContainerRuntimeClient,
  resources: readonly RunResource[],
): Promise<void> {
  const { dockerode } = engine.container;

  // The containers go first, because a network or a volume cannot be removed while a container uses it.
  const containers = resources.filter((resource) => resource.kind === 'container');
  await Promise.allSettled(containers.map(({ id }) => removeContainer(dockerode.getContainer(id))));

  const networks = resources.filter((resource) => resource.kind === 'network');
  await Promise.allSettled(networks.map(({ id }) => dockerode.getNetwork(id).remove()));

  const volumes = resources.filter((resource) => resource.kind === 'volume');
  await Promise.allSettled(volumes.map(({ id }) => dockerode.getVolume(id).remove()));
}

/**
 * Removes all resources of a run, and checks that they are gone. The function never throws, but lists any problems in
 * the report.
 *
 * @param reaper The process that would have undone the run's faults if the lab had been killed (../reaper.ts), or null
 *   if none was started. The reaper is dismissed at the end.
 */
export async function removeRun(
  engine: ContainerRuntimeClient,
  runId: string,
  reaper: { dismiss(): Promise<boolean> } | null,
): Promise<CloseReport> {
  const report = await removeUntilGone(engine, () => listRunResources(engine, runId));

  const hasReaperExited = await reaper?.dismiss();
  if (hasReaperExited !== false) return report;
  return {
    ...report,
    leftovers: [...report.leftovers, "the lab's clean-up helper (the reaper), which did not exit"],
  };
}

/** Removes the resources that `listResources` returns, until it returns none. Problems are listed in the report. */
export async function removeUntilGone(
  engine: ContainerRuntimeClient,
  listResources: () => Promise<readonly RunResource[]>,
): Promise<CloseReport> {
  const seenIds = new Set<string>();
  let resources: readonly RunResource[] = [];
  const problems: string[] = [];

  try {
    resources = await listResources();
    for (let round = 0; round < MAX_REMOVAL_ROUNDS && resources.length > 0; round += 1) {
      if (round > 0) await delay(REMOVAL_RETRY_DELAY_MS);

      for (const resource of resources) seenIds.add(resource.id);
      await removeRunResources(engine, resources);
      resources = await listResources();
    }
  } catch (error) {
    problems.push(`possibly containers, because the Docker engine did not respond (${String(error)})`);
  }

  for (const resource of resources) seenIds.delete(resource.id);
  const leftovers = resources.map((resource) => `${resource.kind} ${resource.name}`);
  return { leftovers: [...leftovers, ...problems], removed: seenIds.size };
}

/**
 * Extracts the text from the output of a container. Docker sends the output in frames, each with this layout:
 *
 *   1 byte    stream (standard output or standard error)
 *   3 bytes   zero
 *   4 bytes   length of the text, big-endian
 *   the text
 */
export function decodeOutputFrames(frames: Buffer): string {
  // A container with a terminal sends plain text, which has no zero byte at the position where a header has one.
  if (frames[1] !== 0) return frames.toString();

  const texts: string[] = [];
  let frameStart = 0;
  while (frameStart + FRAME_HEADER_BYTES <= frames.length) {
    const textStart = frameStart + FRAME_HEADER_BYTES;
    const textEnd = textStart + frames.readUInt32BE(frameStart + FRAME_LENGTH_OFFSET);
    texts.push(frames.toString('utf8', textStart, textEnd));
    frameStart = textEnd;
  }
  return texts.join('');
}
