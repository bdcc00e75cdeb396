/**
 * Finds out what a container engine and its kernel can do, by trying it on a test container. A fault that needs a
 * missing feature is then unsupported, instead of failing in the middle of a run.
 */
import { randomUUID } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import type { ContainerRuntimeClient } from 'testcontainers';
import type { Capability } from '../../core/cluster.ts';
import { errorMessage } from '../../core/util/error-message.ts';
import { untilAborted } from '../../core/util/poll.ts';
import { allOrFirstError } from '../../core/util/settle.ts';
import { runBeside } from './beside.ts';
import { getRunLabels, pauseContainer, removeContainer } from './engine.ts';
import type { Container, ContainerInspection } from './engine.ts';
import { FAULTS_IMAGE } from './image.ts';
import type { Block } from './nft.ts';
import { renderTable } from './nft.ts';
import { openShell } from './shell.ts';
import type { Shell } from './shell.ts';

/** `reset` is the variant of `cut` that rejects packets instead of dropping them. */
type Feature = Capability | 'reset';

export interface EngineFeatures {
  /**
   * Whether a published port is on the lab's own loopback as soon as its container runs. That is not so if the engine
   * is in a virtual machine or on another host, or if the lab is in a container.
   */
  readonly hasLocalPorts: boolean;
  /** For each capability that the engine lacks: the reason, followed by the remedy. */
  readonly missing: Readonly<Partial<Record<Feature, string>>>;
}

const KERNEL_MODULES = 'run the engine on a kernel that has';
const CONTROL_GROUPS =
  'give the engine control groups (rootless: cgroup v2 with delegation, see https://rootlesscontaine.rs)';

/** What a user can do if a capability does not work. */
export const REMEDIES: Readonly<Partial<Record<Feature, string>>> = {
  cut: `${KERNEL_MODULES} nf_tables`,
  reset: `${KERNEL_MODULES} nft_reject_inet`,
  loss: `${KERNEL_MODULES} nf_tables`,
  dns: `${KERNEL_MODULES} nf_tables`,
  delay: `${KERNEL_MODULES} nft_nat, nft_redir and nft_reject_inet`,
  link: `${KERNEL_MODULES} nft_nat, nft_redir and nft_reject_inet`,
  freeze: CONTROL_GROUPS,
  crash: `allow containers with --pid=host, and ${CONTROL_GROUPS}`,
  syscalls: `allow containers with --pid=host and SYS_PTRACE, and ${CONTROL_GROUPS}`,
  disk: 'use an engine that runs as root, allows privileged containers and has loop devices',
  clock: `install libfaketime in the image ${FAULTS_IMAGE}`,
};

const PAIRS = [{ peer: '192.0.2.1', port: 9000 }];
const PROXY: Block = {
  kind: 'proxy',
  routes: [{ id: '', port: 9000, listen: 9001, sources: [], condition: {} }],
  gateways: ['192.0.2.1'],
};
/** One rule of each sort that the capabilities load. */
const RULES: readonly (readonly [Feature, Block])[] = [
  ['cut', { kind: 'pairs', how: 'drop', pairs: PAIRS }],
  ['reset', { kind: 'pairs', how: 'reset', pairs: PAIRS }],
  ['loss', { kind: 'loss', pairs: PAIRS, percent: 20 }],
  ['dns', { kind: 'dns' }],
  ['delay', PROXY],
  ['link', PROXY],
];

const TEST_PORT = 8000;
/** A random id that the kernel draws at boot. Two machines, or a machine and its guest, have different ones. */
const BOOT_ID_FILE = '/proc/sys/kernel/random/boot_id';
/** Listens, and leaves a child behind that sends the boot id and its argument to the first client. */
const TEST_SERVER = `my $server = IO::Socket::INET->new(LocalPort => ${TEST_PORT}, Listen => 1) or die $@;
exit if fork; my $client = $server->accept; print $client \`cat ${BOOT_ID_FILE}\`, $ARGV[0]`;
/** A local port responds within milliseconds. Giving up too early is harmless, because the lab then uses tunnels. */
const RESPONSE_TIMEOUT_MS = 2_000;

/** The reason why a capability does not work, or null if it does. */
type Finding = readonly [feature: Feature, problem: string | null];

const featuresByEngine = new WeakMap<ContainerRuntimeClient, EngineFeatures>();

/**
 * Takes about a second at the first call in a process. Later calls return the same result. The engine must have the
 * image of the side containers.
 *
 * @param runId labels the test containers, which are gone when this function returns
 * @throws the engine's error if it cannot run a container at all
 */
export async function detectEngineFeatures(
  engine: ContainerRuntimeClient,
  runId: string,
): Promise<EngineFeatures> {
  const features = featuresByEngine.get(engine) ?? (await tryFeatures(engine, runId));
  featuresByEngine.set(engine, features);
  return features;
}

async function tryFeatures(engine: ContainerRuntimeClient, runId: string): Promise<EngineFeatures> {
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

    const hasLocalPorts = await isPortLocal(engine, inspection, shell);
    const findings = await allOrFirstError([tryCommands(shell), tryProcessAccess(engine, runId, inspection)]);
    shell.close();
    const problems = [...findings.flat(), await tryFreezer(container)].filter(
      ([, problem]) => problem !== null,
    );
    const missing = problems.map(([feature, problem]) => [feature, `${problem}; ${REMEDIES[feature]}`]);
    return { hasLocalPorts, missing: Object.fromEntries(missing) as EngineFeatures['missing'] };
  } finally {
    await removeContainer(container);
  }
}

/** A virtual machine may forward this one port in time and the next one seconds late, so it never counts as local. */
async function isPortLocal(
  engine: ContainerRuntimeClient,
  inspection: ContainerInspection,
  shell: Shell,
): Promise<boolean> {
  const port = inspection.NetworkSettings.Ports[`${TEST_PORT}/tcp`]?.[0]?.HostPort;
  // Under WSL 2, Docker Desktop shares the kernel with the lab, but still forwards ports.
  const isDesktop = engine.info.containerRuntime.operatingSystem === 'Docker Desktop';
  if (port === undefined || isDesktop || process.platform !== 'linux') return false;

  const nonce = randomUUID();
  await shell.run(['perl', '-MIO::Socket::INET', '-e', TEST_SERVER, nonce]);
  const socket = net.connect(Number(port), '127.0.0.1');
  try {
    const response = await untilAborted(text(socket), AbortSignal.timeout(RESPONSE_TIMEOUT_MS));
    return response === (await readFile(BOOT_ID_FILE, 'utf8')) + nonce;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

async function tryCommands(shell: Shell): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const [feature, block] of RULES) {
    const rules = renderTable('aethel_lab_test', block, 60);
    const { exitCode, output } = await shell.run(['bash', '-c', 'nft -f - <<<"$0"', rules]);
    findings.push([feature, exitCode === 0 ? null : describeRefusedRule(output)]);
  }

  const { exitCode } = await shell.run(['bash', '-c', 'ls /usr/lib/*/faketime/libfaketimeMT.so.1']);
  findings.push(['clock', exitCode === 0 ? null : 'the side containers have no libfaketime']);
  return findings;
}

/** nft prints its error, the rule, and a line of carets that mark the refused part of the rule. */
function describeRefusedRule(output: string): string {
  const [error = '', rule = '', marks = ''] = output.trim().split('\n');
  const refusedPart = rule.slice(marks.indexOf('^'), marks.lastIndexOf('^') + 1);
  const reason = error.replace(/^.*Error: /, '');
  return `the kernel refuses ${refusedPart === '' ? 'a rule' : `"${refusedPart}"`} of nftables (${reason})`;
}

async function tryProcessAccess(
  engine: ContainerRuntimeClient,
  runId: string,
  { Id: id, State }: ContainerInspection,
): Promise<readonly Finding[]> {
  const script = `kill -0 $first 2>/dev/null && echo can-signal
exec 3< <(exec timeout 30 strace -p $first 2>&1); read -r -u 3 line; kill $!; echo "$line"`;
  const { code, output } = await runBeside(engine, runId, { id, pid: State.Pid }, script).catch(
    (error: unknown) => ({
      code: 1,
      output: errorMessage(error).trim(),
    }),
  );

  const unreachable = code === 0 ? null : `the lab cannot reach into a container: ${output}`;
  const cannotSignal = output.includes('can-signal') ? null : 'one container may not signal another';
  const cannotTrace = /Process \d+ attached/.test(output) ? null : 'ptrace is not allowed';
  return [
    ['crash', unreachable ?? cannotSignal],
    ['syscalls', unreachable ?? cannotSignal ?? cannotTrace],
  ];
}

async function tryFreezer(container: Container): Promise<Finding> {
  try {
    await pauseContainer(container);
  } catch (error) {
    return ['freeze', `the engine cannot pause a container (${errorMessage(error).trim()})`];
  }
  await container.unpause();
  return ['freeze', null];
}
