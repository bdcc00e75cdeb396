/**
 * Implements `aethel doctor`, which runs the checks that an operator makes first when something is wrong. It checks the
 * settings, the node, the node's connections to the other members over both transports (P2P and HTTP), the clocks and
 * versions of the members, and the free disk space. Each problem comes with advice.
 */
import { existsSync, statfsSync } from 'node:fs';
import { realFileSystem } from '../config/exposure.ts';
import { inspectConfig } from '../config/config.ts';
import { EXIT_CODE, formatConfigProblem, getErrorMessage, type ConfigProblem } from '../errors.ts';
import type { StatusResponse } from '../http/schemas.ts';
import type { ConnectionStep } from '../ports.ts';
import { VERSION } from '../version.ts';
import type { Command } from './command.ts';
import { probeMembers, type ProbeResult, type SkippedProbe } from './member-probes.ts';
import type { NodeClient } from './node-client.ts';
import { fetchNodeStatus } from './node-commands.ts';
import { readLocalSetting } from './settings.ts';

/** The result of one check. `aethel doctor --json` prints these objects as they are. */
export interface DoctorFinding {
  /** The subject of the check. `room` is the free disk space. */
  readonly about: 'settings' | 'node' | 'members' | 'addresses' | 'clocks' | 'versions' | 'room';
  /** False if the check found a problem. */
  readonly isFine: boolean;
  /** Present if the check could not be made. That is not a problem, so `isFine` is true. */
  readonly isSkipped?: true;
  readonly text: string;
  /** What the operator should do, or null if there is nothing to do. */
  readonly advice: string | null;
}

type PeerStatus = StatusResponse['peers'][number];
type AddressFailure = NonNullable<StatusResponse['address_failures']>[number];

/**
 * A larger difference between two clocks is a problem. The limit lies between the resolution of the HTTP Date header,
 * which is 1 s, and the 60 s of skew at which members start to refuse records.
 */
const MAX_CLOCK_SKEW_MS = 5_000;
const MIN_FREE_DISK_FRACTION = 0.15;

/** Matches the names of the settings that point to TLS certificates. */
const CERTIFICATE_SETTING_PATTERN = /^AETHEL_TLS_(CERT|CLIENT_CA)_/;
/** Matches the reason of an address failure that quotes a 5xx status. Proxies differ in the status that they choose. */
const SERVER_ERROR_PATTERN = /\bstatus 5\d\d\b/;

const CONNECTION_STEP_TEXTS: Readonly<Record<ConnectionStep, { name: string; advice: string }>> = {
  dns: { name: 'the DNS lookup', advice: 'Check the spelling of the host name, and the name servers.' },
  proxy: {
    name: 'the proxy',
    advice:
      'Check HTTP_PROXY and HTTPS_PROXY, and that the proxy allows this host. If the host is reachable without ' +
      'the proxy, you can add it to NO_PROXY. Restart the node after a change.',
  },
  connect: {
    name: 'the TCP connection',
    advice:
      'Check that a node listens there, and that no firewall blocks the port. Remove an address that is obsolete.',
  },
  tls: {
    name: 'the TLS handshake',
    advice:
      'Check the certificate of that address. NODE_EXTRA_CA_CERTS adds a private certificate authority.',
  },
  response: {
    name: 'the response',
    advice: 'Check that the node there is running and not overloaded, and check any gateway in between.',
  },
  authentication: {
    name: 'the authentication',
    advice: 'Check the port and the path, and that the node there has the same cluster key, name and topic.',
  },
};

export const DOCTOR_COMMAND: Command = {
  name: 'doctor',
  summary: 'diagnose problems of a node and its cluster, and suggest fixes',
  needsNode: true,
  help:
    'Checks the settings, the node, its P2P and HTTP connections to other members, clocks, versions and disk ' +
    'space. Exits with 7 if it finds a problem. A check that cannot be made is shown as SKIPPED, and is not a ' +
    'problem. The API token is sent only to the node itself, never to the other members.',
  examples: ['docker compose exec node aethel doctor'],
  run: async (context) => {
    const isRemoteNode = context.getOption('at') !== undefined;
    const settingsFindings = checkLocalSettings(isRemoteNode);
    const nodeFindings = await checkRunningNode(context.createClient);
    const findings = [...settingsFindings, ...nodeFindings];

    const areAllFine = findings.every((finding) => finding.isFine);
    context.printResult(findings.map(formatFinding).join('\n'), { ok: areAllFine, findings });
    return areAllFine ? EXIT_CODE.ok : EXIT_CODE.negativeResult;
  },
};

function formatFinding({ isFine, isSkipped, about, text, advice }: DoctorFinding): string {
  const resultLabel = isFine ? 'ok     ' : 'PROBLEM';
  const label = isSkipped === true ? 'SKIPPED' : resultLabel;
  const adviceLine = advice === null ? '' : `\n         -> ${advice}`;
  return `${label}  ${about}: ${text}${adviceLine}`;
}

/** Runs all checks apart from the settings. If the node cannot be reached, that is the only finding. */
async function checkRunningNode(createClient: () => NodeClient): Promise<readonly DoctorFinding[]> {
  let client: NodeClient;
  let status: StatusResponse;
  try {
    client = createClient();
    status = await fetchNodeStatus(client);
  } catch (error) {
    const advice =
      'Start the node, or read the end of its log. If the node is ' +
      'running, check the URL (--at) and the API token.';
    return [{ about: 'node', isFine: false, text: getErrorMessage(error), advice }];
  }

  const probes = await probeMembers(client, status);

  // A failing address comes first, because it is often the cause of the problems of the node and its members.
  return [
    ...checkAddresses(status),
    ...checkNodeConditions(status),
    ...checkMembers(status),
    ...checkClocksAndVersions(probes.results),
    ...reportSkippedProbes(probes.skipped),
    ...checkDiskSpace(),
  ];
}

function checkLocalSettings(isRemoteNode: boolean): readonly DoctorFinding[] {
  const { problems, warnings, secrets, clusterKeyFile } = inspectConfig(process.env, realFileSystem);

  // Without a cluster key, this is probably the operator's own machine. It runs no node, so its settings do not matter.
  const hasClusterKey = clusterKeyFile !== null || secrets.has('AETHEL_CLUSTER_KEY');
  if (isRemoteNode && !hasClusterKey) return [];

  if (problems.length === 0 && warnings.length === 0) return [createOkFinding('settings', 'no problems')];

  const problemFindings = problems.map((problem) => createSettingsFinding(problem, { isFine: false }));
  const warningFindings = warnings.map((warning) => {
    // A warning about a certificate means that it is invalid or will expire soon, so it counts as a problem.
    const isAboutCertificate = CERTIFICATE_SETTING_PATTERN.test(warning.name);
    return createSettingsFinding(warning, { isFine: !isAboutCertificate });
  });
  return [...problemFindings, ...warningFindings];
}

function createSettingsFinding(
  problem: ConfigProblem,
  { isFine }: Pick<DoctorFinding, 'isFine'>,
): DoctorFinding {
  return {
    about: 'settings',
    isFine,
    text: formatConfigProblem(problem),
    advice: 'Change this setting in the environment or in .env. `aethel config check` shows all settings.',
  };
}

/** Reports whether the node is ready, and each problem that the node has detected itself (its *conditions*). */
export function checkNodeConditions(status: StatusResponse): readonly DoctorFinding[] {
  const { conditions = [] } = status;
  const findings: DoctorFinding[] = [];

  const isReady = !conditions.some((condition) => condition.blocks_readiness);
  if (isReady) findings.push(createOkFinding('node', 'the node is ready'));

  for (const { text, remedy } of conditions)
    findings.push({ about: 'node', isFine: false, text, advice: remedy });
  return findings;
}

/**
 * Reports the members that the node reaches over only one transport, or not at all.
 *
 * In a large cluster, a node has connections to only a few members, which are called its *active view*. Of the other
 * members, it knows only which are absent.
 */
export function checkMembers(status: StatusResponse): readonly DoctorFinding[] {
  // In a small cluster, the status has no active view, and every peer counts.
  const reachedPeers = status.peers.filter((peer) => {
    const isInActiveView = status.members?.active_view?.includes(peer.peer_id) ?? true;
    return isInActiveView && (peer.p2p.state === 'alive' || peer.http.state === 'alive');
  });

  // A site that may only dial out usually does so through an HTTP proxy, so it is not expected to have P2P.
  const expectsP2p = (peer: PeerStatus): boolean =>
    status.enabled && status.dial_out_only !== true && peer.dial_out_only !== true;
  const transportProblems = reachedPeers.flatMap((peer) => checkTransports(peer, expectsP2p(peer)));
  const problems = [...transportProblems, ...checkAbsentMembers(status)];
  if (problems.length > 0) return problems;

  // The Merkle root is a hash of a node's whole state, so a peer with another root has different data.
  const divergedPeers = reachedPeers.filter(
    (peer) => peer.merkle_root !== null && peer.merkle_root !== status.merkle_root,
  );
  const rootsNote =
    divergedPeers.length === 0
      ? ''
      : `; ${divergedPeers.length} have different data (another Merkle root), which is normal while clients write`;
  return [createOkFinding('members', `${reachedPeers.length} other members are reachable${rootsNote}`)];
}

/** Reports each configured address that fails, with the step that failed and the latest error. */
function checkAddresses(status: StatusResponse): readonly DoctorFinding[] {
  return (status.address_failures ?? []).map((failure) => {
    const { address, step, reason, duration_ms: durationMs } = failure;
    const stepName = CONNECTION_STEP_TEXTS[step].name;
    const text = `${address} has failed for ${Math.round(durationMs / 1_000)} s, at ${stepName}: ${reason}`;
    return { about: 'addresses', isFine: false, text, advice: getAddressAdvice(failure, status) };
  });
}

function getAddressAdvice({ address, step, reason }: AddressFailure, status: StatusResponse): string {
  // Behind a proxy, the proxy resolves the host name, so a misspelt name never fails at the step `dns`.
  if (SERVER_ERROR_PATTERN.test(reason))
    return (
      'A proxy or gateway may be unable to resolve or reach the host. Check the spelling of the host name and the ' +
      'port, and that the node there is running.'
    );

  const { advice } = CONNECTION_STEP_TEXTS[step];
  const isDirectAttempt = step === 'dns' || step === 'connect';
  const mayNeedProxy = status.dial_out_only === true && isDirectAttempt && address.startsWith('http');
  if (!mayNeedProxy) return advice;
  return `${advice} To use a proxy, set HTTP_PROXY for http:// URLs and HTTPS_PROXY for https:// URLs.`;
}

/** Returns a finding if one of the two transports to a reachable peer does not work, and an empty list otherwise. */
function checkTransports(peer: PeerStatus, expectsP2p: boolean): readonly DoctorFinding[] {
  const isP2pOk = peer.p2p.state === 'alive' || !expectsP2p;
  const isHttpAlive = peer.http.state === 'alive';
  // While P2P works, the node may not have contacted the peer over HTTP yet.
  const isHttpOk = isHttpAlive || peer.http.state === 'unknown';
  if (isP2pOk && isHttpOk) return [];

  const peerName = `${peer.peer_id} (${peer.url ?? 'URL unknown'})`;
  const workingTransport = isHttpAlive ? 'HTTP' : 'P2P';
  const blockedPort = isHttpAlive ? 'P2P port (9000 by default)' : 'HTTP port (8000 by default)';
  const text = `${peerName} is reachable over ${workingTransport} only`;
  const advice = `Allow TCP connections to the ${blockedPort} of that member, in both directions.`;
  return [{ about: 'members', isFine: false, text, advice }];
}

function checkAbsentMembers(status: StatusResponse): readonly DoctorFinding[] {
  const absentMembers = status.members?.absent ?? [];
  return absentMembers.map(({ peer_id: peerId }): DoctorFinding => {
    const url = status.peers.find((peer) => peer.peer_id === peerId)?.url ?? null;
    const memberName = url === null ? peerId : `${peerId} (${url})`;
    const advice = getAbsentMemberAdvice(status, url);
    return { about: 'members', isFine: false, text: `${memberName} is unreachable`, advice };
  });
}

/** @param url The URL at which the node has reached the member before, or null if there is none. */
function getAbsentMemberAdvice(status: StatusResponse, url: string | null): string {
  const hasFailingAddresses = (status.address_failures ?? []).length > 0;
  const addressAdvice = hasFailingAddresses ? 'Fix the failing addresses first. ' : '';

  // Only a node that accepts connections learns that a member only dials out, so this node cannot be sure.
  const mayBothOnlyDialOut = status.dial_out_only === true && url === null;
  if (mayBothOnlyDialOut)
    return (
      `${addressAdvice}This node only dials out. If that member does too, it may be healthy: two such sites cannot ` +
      'reach each other, and exchange their data through the other sites. Run `aethel doctor` at a site that ' +
      'accepts connections to see whether the member is running.'
    );

  return (
    `${addressAdvice}Start that member, or check the network. Remove the member with \`aethel member forget ID\` ` +
    'only if it will never return.'
  );
}

/**
 * Compares the clocks and the versions of the nodes.
 *
 * @param probes The results for the nodes that responded. The first node is the reference for the others.
 */
export function checkClocksAndVersions(probes: readonly ProbeResult[]): readonly DoctorFinding[] {
  const [reference, ...peers] = probes;
  if (reference === undefined) return [];
  return [...checkClocks(reference, peers), ...checkVersions(reference, peers)];
}

function checkClocks(reference: ProbeResult, peers: readonly ProbeResult[]): readonly DoctorFinding[] {
  if (peers.length === 0)
    return [createSkippedFinding('clocks', 'there is no second clock to compare with', null)];

  const skewedPeers = peers.filter(
    (peer) => Math.abs(peer.clockOffsetMs - reference.clockOffsetMs) > MAX_CLOCK_SKEW_MS,
  );
  if (skewedPeers.length === 0)
    return [createOkFinding('clocks', `the clocks of ${peers.length + 1} nodes agree`)];

  return skewedPeers.map((peer): DoctorFinding => {
    const skewSeconds = Math.round((peer.clockOffsetMs - reference.clockOffsetMs) / 1_000);
    const direction = skewSeconds > 0 ? 'ahead' : 'behind';
    const text = `the clock of ${peer.url} is ${Math.abs(skewSeconds)} s ${direction}`;
    return { about: 'clocks', isFine: false, text, advice: 'Correct the clocks, for example with NTP.' };
  });
}

/**
 * Reports the versions in use. Mixed versions get advice, but are not a problem, as they are normal during upgrades.
 */
function checkVersions(reference: ProbeResult, peers: readonly ProbeResult[]): readonly DoctorFinding[] {
  const allVersions = [reference, ...peers].map((probe) => probe.version);
  const versions = [...new Set(allVersions)];
  const hasOneVersion = versions.length === 1;
  const subject = peers.length === 0 ? `${reference.url} runs` : `${allVersions.length} nodes run`;
  const text = hasOneVersion
    ? `${subject} ${versions[0]}`
    : `the nodes run different versions: ${versions.join(', ')}`;
  const advice = hasOneVersion ? null : 'Finish the upgrade: run one version on all nodes.';

  const findings: DoctorFinding[] = [{ about: 'versions', isFine: true, text, advice }];
  if (reference.version !== VERSION)
    findings.push(createOkFinding('versions', `this command-line tool is version ${VERSION}`));
  return findings;
}

/** Names the members whose clocks and versions are unknown, in one finding for each reason. */
function reportSkippedProbes(skippedProbes: readonly SkippedProbe[]): readonly DoctorFinding[] {
  const reasons = [...new Set(skippedProbes.map((probe) => probe.reason))];

  return reasons.map((reason, index) => {
    const names = skippedProbes.filter((probe) => probe.reason === reason).map((probe) => probe.name);
    const text = `clock and version not checked for ${names.join(', ')}: ${reason}`;
    const isLast = index === reasons.length - 1;
    const advice = isLast ? 'On the machines of those members, run `date -u` and `aethel --version`.' : null;
    return createSkippedFinding('clocks', text, advice);
  });
}

/** Checks the disk that holds the state directory. Returns an empty list if that directory is not on this machine. */
function checkDiskSpace(): readonly DoctorFinding[] {
  // Both settings are paths. AETHEL_STATE_SLOTS names a directory in which several nodes keep their state directories.
  const candidates = [readLocalSetting('AETHEL_STATE_SLOTS'), readLocalSetting('AETHEL_STATE_DIR')];
  const directory = candidates.find((path) => path !== null && existsSync(path)) ?? null;
  if (directory === null) return [];

  const { bavail: freeBlocks, blocks: totalBlocks } = statfsSync(directory);
  const freePercent = Math.round((100 * freeBlocks) / totalBlocks);
  const text = `the disk with the state directory has ${freePercent} % left`;
  if (freeBlocks >= MIN_FREE_DISK_FRACTION * totalBlocks) return [createOkFinding('room', text)];
  return [{ about: 'room', isFine: false, text, advice: 'Free some space, or move to a larger disk.' }];
}

function createSkippedFinding(
  about: DoctorFinding['about'],
  text: string,
  advice: string | null,
): DoctorFinding {
  return { about, isFine: true, isSkipped: true, text, advice };
}

function createOkFinding(about: DoctorFinding['about'], text: string): DoctorFinding {
  return { about, isFine: true, text, advice: null };
}
