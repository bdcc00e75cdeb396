/**
 * Finds out which faults a container engine and its kernel support, by trying each feature on a test container. The lab
 * can then report a fault as unsupported before a run, instead of failing in the middle of the run.
 */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import type { ContainerRuntimeClient } from 'testcontainers';
import type { Capability } from '../../core/cluster.ts';
import { getErrorMessage } from '../../core/util/error-message.ts';
import { raceWithAbort } from '../../core/util/poll.ts';
import { waitForAll } from '../../core/util/promises.ts';
import { runWithProcessAccess } from './process-access.ts';
import { getRunLabels, pauseContainer, removeContainer } from './engine.ts';
import type { Container, ContainerInspection, ContainerResult } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';
import type { RuleBlock } from './nft.ts';
import { renderTable } from './nft.ts';
import { openShell } from './shell.ts';
import type { Shell } from './shell.ts';

/**
 * Something that a fault needs from the engine. The less obvious features are:
 *
 * - `cut` drops the packets between nodes, and `reset` rejects them.
 * - `delay` and `link` redirect traffic through a proxy.
 * - `crash` sends signals to a container's process, and `syscalls` attaches strace to it.
 */
type Feature = Capability | 'reset';

export interface EngineFeatures {
  /**
   * Whether a published port is reachable on the lab's loopback interface as soon as its container runs. This is false
   * if the engine runs in a virtual machine or on another host, or if the lab itself runs in a container.
   */
  readonly hasLocalPorts: boolean;
  /** Maps each feature that the engine lacks to a message with the reason and the remedy. */
  readonly missing: Readonly<Partial<Record<Feature, string>>>;
}

const KERNEL_REMEDY_PREFIX = 'run the Docker engine on a kernel that has';
const CONTROL_GROUPS_REMEDY =
  'enable cgroups for the Docker engine (rootless: cgroup v2 with delegation, see https://rootlesscontaine.rs)';

/** What a user can do if a feature does not work. */
export const REMEDY_BY_FEATURE: Readonly<Partial<Record<Feature, string>>> = {
  cut: `${KERNEL_REMEDY_PREFIX} nf_tables`,
  reset: `${KERNEL_REMEDY_PREFIX} nft_reject_inet`,
  loss: `${KERNEL_REMEDY_PREFIX} nf_tables`,
  dns: `${KERNEL_REMEDY_PREFIX} nf_tables`,
  delay: `${KERNEL_REMEDY_PREFIX} nft_nat, nft_redir and nft_reject_inet`,
  link: `${KERNEL_REMEDY_PREFIX} nft_nat, nft_redir and nft_reject_inet`,
  freeze: CONTROL_GROUPS_REMEDY,
  crash: `allow containers with --pid=host, and ${CONTROL_GROUPS_REMEDY}`,
  syscalls: `allow containers with --pid=host and SYS_PTRACE, and ${CONTROL_GROUPS_REMEDY}`,
  disk: 'use a Docker engine that runs as root, allows privileged containers and has loop devices',
  clock: `install libfaketime in the image ${FAULTS_IMAGE}`,
};

/**
 * The sample rules that test the kernel use an address that is reserved for documentation, so they affect no traffic.
 */
const SAMPLE_PAIRS = [{ peer: '192.0.2.1', port: 9000 }];
const SAMPLE_PROXY_RULES: RuleBlock = {
  kind: 'proxy',
  routes: [{ id: '', port: 9000, listen: 9001, sources: [], condition: {} }],
  gateways: ['192.0.2.1'],
};

/** For each network feature, a sample of the nftables rules that the feature loads. */
const SAMPLE_RULES: readonly (readonly [Feature, RuleBlock])[] = [
  ['cut', { kind: 'pairs', action: 'drop', pairs: SAMPLE_PAIRS }],
  ['reset', { kind: 'pairs', action: 'reset', pairs: SAMPLE_PAIRS }],
  ['loss', { kind: 'loss', pairs: SAMPLE_PAIRS, percent: 20 }],
  ['dns', { kind: 'dns' }],
  ['delay', SAMPLE_PROXY_RULES],
  ['link', SAMPLE_PROXY_RULES],
];
/** The rules that the lab loads always expire by themselves. The sample rules expire after this time. */
const SAMPLE_RULES_LEASE_SECONDS = 60;

const TEST_PORT = 8000;

/** Contains a random id that the kernel generates at boot. Each machine, real or virtual, has a different id. */
const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id';

/**
 * A Perl program that listens on the test port, and then forks. The parent exits, so that the caller can continue. The
 * child sends the boot id and the program's argument to the first client.
 */
const TEST_SERVER_PROGRAM = `my $server = IO::Socket::INET->new(LocalPort => ${TEST_PORT}, Listen => 1) or die $@;
exit if fork; my $client = $server->accept; print $client \`cat ${BOOT_ID_FILE}\`, $ARGV[0]`;

/**
 * A local port responds within milliseconds. Giving up too early is harmless. The lab then merely treats the ports as
 * not local, and reaches the containers through tunnels (../proxy/tunnel.ts).
 */
const RESPONSE_TIMEOUT_MS = 2_000;

interface FeatureTestResult {
  readonly feature: Feature;
  /** The reason why the feature does not work, or null if it works. */
  readonly problem: string | null;
}

const featuresByEngine = new WeakMap<ContainerRuntimeClient, EngineFeatures>();

/**
 * Returns the features of the engine. The first call in a process takes about a second, and later calls return the
 * cached result. The engine must already have the image with the lab's tools (see `ensureFaultsImage`).
 *
 * @param runId The test containers are labelled with this id. They are removed before the function returns.
 * @throws the engine's error if the engine cannot run a container at all
 */
export async function detectEngineFeatures(
  engine: ContainerRuntimeClient,
  runId: string,
): Promise<EngineFeatures> {
  const cachedFeatures = featuresByEngine.get(engine);
  if (cachedFeatures !== undefined) return cachedFeatures;

  const features = await testFeatures(engine, runId);
  featuresByEngine.set(engine, features);
  return features;
}

async function testFeatures(engine: ContainerRuntimeClient, runId: string): Promise<EngineFeatures> {
  const container = await engine.container.dockerode.createContainer({
    Image: FAULTS_IMAGE,
    Labels: getRunLabels(runId),
    ExposedPorts: { [`${TEST_PORT}/tcp`]: {} },
    HostConfig: {
      CapDrop: ['ALL'],
      CapAdd: ['NET_ADMIN'],
      PortBindings: { [`${TEST_PORT}/tcp`]: [{ HostIp: '127.0.0.1', HostPort: '' }] },
    },
  });

  try {
    await container.start();
    const inspection = await container.inspect();
    const shell = await openShell(container);

    const hasLocalPorts = await isTestPortLocal(engine, inspection, shell);
    const resultLists = await waitForAll([
      testRulesAndClockLibrary(shell),
      testProcessAccess(engine, runId, inspection),
    ]);
    shell.close();
    const freezeResult = await testFreezing(container);

    const missing: Partial<Record<Feature, string>> = {};
    for (const { feature, problem } of [...resultLists.flat(), freezeResult]) {
      if (problem !== null) missing[feature] = `${problem}; ${REMEDY_BY_FEATURE[feature]}`;
    }
    return { hasLocalPorts, missing };
  } finally {
    await removeContainer(container);
  }
}

/**
 * Returns whether the published port of the test container responds on the lab's loopback interface, and the container
 * runs on the same kernel as the lab.
 *
 * The second condition excludes an engine in a virtual machine. Such an engine forwards ports with a varying delay, so
 * one timely response proves nothing about the next port.
 */
async function isTestPortLocal(
  engine: ContainerRuntimeClient,
  inspection: ContainerInspection,
  shell: Shell,
): Promise<boolean> {
  const portBindings = inspection.NetworkSettings.Ports[`${TEST_PORT}/tcp`];
  const hostPort = portBindings?.[0]?.HostPort;
  // Docker Desktop forwards ports too. It is excluded by name, because under WSL 2 it has the same kernel as the lab.
  const isDockerDesktop = engine.info.containerRuntime.operatingSystem === 'Docker Desktop';
  if (hostPort === undefined || isDockerDesktop || process.platform !== 'linux') return false;

  // The nonce proves that the response comes from the test container, and not from another local server.
  const nonce = randomUUID();
  await shell.run(['perl', '-MIO::Socket::INET', '-e', TEST_SERVER_PROGRAM, nonce]);

  const socket = net.connect(Number(hostPort), '127.0.0.1');
  try {
    const response = await raceWithAbort(text(socket), AbortSignal.timeout(RESPONSE_TIMEOUT_MS));
    const localBootId = await readFile(BOOT_ID_FILE, 'utf8');
    return response === localBootId + nonce;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

/** Tests whether the kernel accepts each kind of nftables rule, and whether the image contains libfaketime. */
async function testRulesAndClockLibrary(shell: Shell): Promise<readonly FeatureTestResult[]> {
  const results: FeatureTestResult[] = [];

  for (const [feature, block] of SAMPLE_RULES) {
    const ruleset = renderTable('aethel_lab_test', block, SAMPLE_RULES_LEASE_SECONDS);
    const { exitCode, output } = await shell.run(['bash', '-c', 'nft -f - <<<"$0"', ruleset]);
    results.push({ feature, problem: exitCode === 0 ? null : describeRefusedRule(output) });
  }

  const libraryListing = await shell.run(['bash', '-c', 'ls /usr/lib/*/faketime/libfaketimeMT.so.1']);
  const hasLibrary = libraryListing.exitCode === 0;
  results.push({
    feature: 'clock',
    problem: hasLibrary ? null : "the lab's helper containers have no libfaketime",
  });

  return results;
}

/**
 * Summarises an error of `nft`. The output has three lines: the error message, the rule, and carets (^) below the part
 * of the rule that was refused.
 */
function describeRefusedRule(nftOutput: string): string {
  const [errorLine = '', ruleLine = '', caretLine = ''] = nftOutput.trim().split('\n');
  const refusedPart = ruleLine.slice(caretLine.indexOf('^'), caretLine.lastIndexOf('^') + 1);
  const refusedDescription = refusedPart === '' ? 'a rule' : `"${refusedPart}"`;
  const reason = errorLine.replace(/^.*Error: /, '');
  return `the kernel rejects ${refusedDescription} in nftables (${reason})`;
}

/** Tests whether a helper container can send signals to the test container's process, and attach strace to it. */
async function testProcessAccess(
  engine: ContainerRuntimeClient,
  runId: string,
  inspection: ContainerInspection,
): Promise<readonly FeatureTestResult[]> {
  // `runWithProcessAccess` sets `$first` to the id of the container's main process. The first line of the script tests
  // signals. The second line starts strace, reads one line of its output, ends strace, and prints that line.
  const script = `kill -0 $first 2>/dev/null && echo can-signal
exec 3< <(exec timeout 30 strace -p $first 2>&1); read -r -u 3 line; kill $!; echo "$line"`;
  const container = { id: inspection.Id, pid: inspection.State.Pid };
  const { exitCode, output } = await runWithProcessAccess(engine, runId, container, script).catch(
    toFailedResult,
  );

  const accessProblem =
    exitCode === 0 ? null : `the lab cannot access the processes of a container: ${output}`;
  const signalProblem = output.includes('can-signal')
    ? null
    : 'a container is not allowed to send signals to another container';
  const tracingProblem = /Process \d+ attached/.test(output) ? null : 'ptrace is not allowed';
  return [
    { feature: 'crash', problem: accessProblem ?? signalProblem },
    { feature: 'syscalls', problem: accessProblem ?? signalProblem ?? tracingProblem },
  ];
}

function toFailedResult(error: unknown): ContainerResult {
  return { exitCode: 1, output: getErrorMessage(error).trim() };
}

async function testFreezing(container: Container): Promise<FeatureTestResult> {
  try {
    await pauseContainer(container);
  } catch (error) {
    return {
      feature: 'freeze',
      problem: `the Docker engine cannot pause a container (${getErrorMessage(error).trim()})`,
    };
  }

  await container.unpause();
  return { feature: 'freeze', problem: null };
}
