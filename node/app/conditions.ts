/**
 * Defines the node's health checks. Each check detects one problem that a running node can have, called a condition,
 * and gives the operator a remedy for it. Everything that the node refuses to do, or has stopped doing, has a check
 * here.
 *
 * observe/condition-watch.ts runs the checks. Their results feed `/ready`, the status, the log, the metrics and `aethel
 * doctor`. docs/how-to/monitor.md lists the names of the conditions.
 *
 * Terms:
 * - The core is the protocol's state machine.
 * - A lung is one of the node's two transports, libp2p (P2P) or HTTP.
 * - A quorum is the number of members that must store a write before it is confirmed. It is a majority by default.
 * - A node that has lost records is "healing" until it has fetched them again.
 * - Such a node is also "recovering" until it counts towards quorums again.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { listActiveTestSettings } from '../config/test-settings.ts';
import { describeExpiringCertificate, describeInvalidCertificate } from '../config/tls.ts';
import type { HealthCheck } from '../observe/condition-watch.ts';
import type { Incidents } from '../observe/incidents.ts';
import { ACCEPT_LOSS_FILE } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import type { PeerReport, ReadView } from '../protocol/read-view.ts';
import { describeClockProblem } from '../protocol/upkeep/own-clock.ts';
import { NEARLY_FULL_RATIO } from '../runtime/disk-reserve.ts';
import type { Driver } from '../runtime/driver.ts';
import type { ClusterDeparture } from '../runtime/cluster-departure.ts';
import type { Lungs } from './lungs.ts';
import { isStandaloneNode, formatTruncatedList, type NodeState } from './node-state.ts';

/** A module whose failure does not stop the node. */
interface FailureReporter {
  /** The reason why the module currently does not work, or null if it works. */
  readonly failure: string | null;
}

/** The modules of a node that the health checks inspect. */
export interface HealthCheckDependencies extends NodeState {
  readonly driver: Driver;
  readonly departure: ClusterDeparture;
  readonly lungs: Lungs;
  /** The current settings. Their `failure` is the reason why the last reload failed. */
  readonly settings: FailureReporter & {
    readonly config: Config;
    /** The names of the changed settings that take effect only after a restart. */
    readonly namesNeedingRestart: readonly string[];
  };
  /** Recent refusals and slow flushes. */
  readonly incidents: Incidents;
  /** The module that saves the addresses of the other members. */
  readonly addresses: FailureReporter;
  /** The module that saves a copy of the member list. */
  readonly memberFile: FailureReporter;
  /** The threads that verify signatures. */
  readonly verifier: FailureReporter;
  readonly logger: FailureReporter;
  /** The audit log. */
  readonly audit: FailureReporter;
  /** The exporter of traces, or null if tracing is off. */
  readonly traces: FailureReporter | null;
  /** The discovery of members by DNS, or null if no DNS name is configured. */
  readonly discovery: FailureReporter | null;
  /** Lists the security features that were enabled earlier and are now off. */
  readonly listLostProtections: () => readonly string[];
}

/**
 * How long a network problem must last before it is reported. A shorter problem may be normal: after one lung has found
 * a member, the other lung needs about 10 s to find that member too.
 */
const NETWORK_GRACE_MS = 30_000;
/**
 * Some problems are normal until a starting node has contacted the other members. They are reported only after this
 * time, which is enough for that contact.
 */
const STARTUP_GRACE_MS = 5_000;
/**
 * How long replication must be stalled before that is reported. The value is an estimate that allows for many rounds of
 * synchronisation and of garbage collection.
 */
const SYNC_GRACE_MS = 60_000;
/** The most member ids that one message lists. */
const MAX_LISTED_MEMBERS = 5;

const SALVAGE_REMEDY =
  'stop the nodes, copy the intact records to a backup with `aethel salvage`, and load that backup with `aethel ' +
  'restore --replace` (see docs/how-to/recover.md)';
const RENEWAL_REMEDY =
  'Renew the certificate and replace its file; no restart is needed. If `aethel tls init` created the ' +
  'certificate, run that command again to renew it.';
const OFFLINE_MEMBERS_REMEDY =
  'Start the offline members, or check the network. If a member is permanently gone, remove it with `aethel ' +
  'member forget ID`.';

/** Creates all health checks. The checks that block readiness come first, followed by the warnings. */
export function createHealthChecks(dependencies: HealthCheckDependencies): readonly HealthCheck[] {
  const blockingChecks = createReadinessChecks(dependencies).map((check): HealthCheck => ({
    ...check,
    blocksReadiness: true,
  }));
  return [
    ...blockingChecks,
    ...createRecoveryChecks(dependencies),
    ...createCapacityChecks(dependencies),
    ...createDamageChecks(dependencies),
    ...createOperationChecks(dependencies),
    ...createDelayedWorkChecks(dependencies),
    ...createRefusalChecks(dependencies),
  ];
}

/** Creates the checks for conditions in which the node is not ready, and clients should use another node. */
function createReadinessChecks(dependencies: HealthCheckDependencies): readonly HealthCheck[] {
  const { config, core, driver, loss, departure, stateWatch } = dependencies;
  return [
    {
      name: 'stopping',
      findProblem: () => (driver.isAcceptingWrites ? null : 'stopping'),
      remedy: 'This node is shutting down. Send requests to another node.',
    },
    {
      name: 'healing',
      findProblem: () => {
        if (!core.isHealing) return null;

        const peers = listReachablePeers(core);
        const areAllPeersHealing = peers.length > 0 && peers.every((peer) => peer.isHealing);
        const outlook = areAllPeersHealing
          ? 'every reachable member has lost records too'
          : 'it is waiting to fetch them from a member that it was in contact with before the loss';
        return `healing: this node has lost records (${formatTruncatedList(loss?.lost ?? [])}); ${outlook}`;
      },
      remedy: () =>
        'Start an undamaged member that was in the cluster before the loss; new nodes cannot restore the records. ' +
        `If there is no such member, ${SALVAGE_REMEDY}. To continue without the lost records instead, create the ` +
        `empty file ${join(config.stateDir, ACCEPT_LOSS_FILE)} and restart this node.`,
    },
    {
      name: 'store',
      findProblem: () => {
        // `stateWatch` fails if the node's files disappear, and the driver fails if it cannot write to the store.
        const error = stateWatch.failure ?? driver.failure;
        return describeIfPresent('store', error?.message);
      },
      remedy:
        'Check the free space and permissions of the state directory, and look for disk errors in the kernel ' +
        'log. If the state directory has disappeared, put it back before you stop the node (see ' +
        'docs/how-to/recover.md).',
    },
    {
      name: 'identity',
      findProblem: () => describeIfPresent('identity', core.writeStopReason),
      remedy:
        'Two processes are running with the same node key, usually because a state directory was copied. Stop ' +
        'one of them, and empty its state directory so that it gets a new key (see docs/how-to/recover.md).',
    },
    {
      name: 'members',
      findProblem: () => {
        if (departure.isInProgress) return 'members: this node is leaving the cluster';
        // A healing node may have lost the record of its own admission, so it cannot know whether it is a member.
        if (core.isHealing || core.getMembersReport().isMember) return null;
        return 'members: this node is not a cluster member, because the operator has revoked it or has not admitted it';
      },
      remedy:
        'Send requests to another node, or admit this node with `aethel member admit ID --operator DIR`.',
    },
    {
      name: 'clock',
      findProblem: () =>
        core.getClockReport().isSane ? null : `clock: ${describeClockProblem(core.getClockReport())}`,
      remedy: 'Correct the clock of this machine, for example with NTP.',
    },
    {
      name: 'lungs',
      findProblem: () => {
        const isIsolated = !isStandaloneNode(config) && core.getModeReport().mode === 'NONE';
        return isIsolated ? 'this node cannot reach any other cluster member over P2P or HTTP' : null;
      },
      remedy: () => describeIsolationRemedy(config),
    },
    {
      name: 'catching_up',
      findProblem: () => {
        if (core.initialSync === 'done' || core.isHealing) return null;
        return 'catching up: other members may have records that this node has not fetched since it started';
      },
      remedy:
        'Wait for the node to catch up, and start any members that are offline. If a member is permanently gone, ' +
        'remove it with `aethel member forget ID`.',
    },
  ];
}

/** Advises a node that reaches no member. The advice depends on how the node finds the other members. */
function describeIsolationRemedy({ discoveryDns }: Config): string {
  if (discoveryDns === null) {
    return (
      'Start the other members. If they are running, check the firewall, and the addresses in ' +
      'AETHEL_LATTICE_NODES and AETHEL_P2P_BOOTSTRAP.'
    );
  }

  return (
    'Start more replicas of this service (Docker Compose has the option --scale). If they are running, check the ' +
    `firewall, and that the name "${discoveryDns}" in AETHEL_DISCOVERY_DNS resolves to their addresses.`
  );
}

/**
 * Creates the checks for a node that is recovering from a loss of records, or is waiting for the member list. They do
 * not block readiness, because such a node serves reads and unconditional writes.
 */
function createRecoveryChecks({ config, core, memberFile }: HealthCheckDependencies): readonly HealthCheck[] {
  // The remedy for the checks `recovering` and `member_list`, in both of which the node waits for other members.
  const describeRemedy = (): string => {
    const awaitedIds = core.getRecoveryReport()?.awaited.slice(0, MAX_LISTED_MEMBERS) ?? [];
    const members = awaitedIds.length > 0 ? `these members: ${awaitedIds.join(' ')}` : 'the other members';
    const remedy =
      `Start or reconnect ${members}. ` +
      'If a member is permanently gone, remove it with `aethel member forget ID`.';

    // A waiting node is either new or recovering, and each has another alternative. Only a new one counts for quorums.
    const isNewNode = core.countsForQuorum;
    if (isNewNode) {
      return (
        `${remedy} Alternatively, run \`aethel member admit\` for this new node again while it is running. If this ` +
        'node is the only member, admit a second member.'
      );
    }
    return (
      `${remedy} To stop waiting instead, create the empty file ${join(config.stateDir, ACCEPT_LOSS_FILE)} and ` +
      'restart this node. If you remove a member or stop waiting, confirmed writes and revocations may be missing ' +
      'afterwards (see docs/how-to/recover.md).'
    );
  };

  return [
    {
      name: 'recovering',
      findProblem: () => {
        if (core.countsForQuorum) return null;

        const report = core.getRecoveryReport();
        const progress =
          report?.stage === 'records'
            ? `it has caught up with ${report.received} of the ${report.needed} members that it needs`
            : 'it is waiting for other members to send the member list';
        return (
          'this node has lost records, so it does not count towards write quorums and refuses conditional writes ' +
          `until it has recovered; ${progress}`
        );
      },
      remedy: describeRemedy,
    },
    {
      name: 'member_list',
      minDurationMs: STARTUP_GRACE_MS,
      findProblem: () => {
        const report = core.getRecoveryReport();
        // A node that the operator has not admitted reports the condition `members` instead.
        if (report?.stage !== 'member_list' || !core.getMembersReport().isMember) return null;
        return (
          'this node accepts no records from other members until it has received the cluster’s member list; ' +
          `${report.received} of the ${report.needed} members that it needs have sent their lists`
        );
      },
      remedy: describeRemedy,
    },
    {
      name: 'member_file',
      findProblem: () =>
        describeIfPresent('this node cannot save its copy of the member list', memberFile.failure),
      remedy: 'Check free space and the permissions of members.json in the state directory.',
    },
  ];
}

/**
 * Creates the warnings about a lack of space. They must not block readiness, because all nodes hold the same records
 * and fill up together. If they all became unready, clients could not send the deletes that free the space.
 */
function createCapacityChecks({ core, diskReserve }: HealthCheckDependencies): readonly HealthCheck[] {
  const createQuotaCheck = (resource: 'memory' | 'store', settingName: string): HealthCheck => ({
    name: `${resource}_quota`,
    findProblem: () => {
      const { bytes, maxBytes } = core.getSpaceUsage()[resource];
      const isNearlyFull = bytes >= NEARLY_FULL_RATIO * maxBytes;
      if (!isNearlyFull) return null;

      const percent = Math.round((100 * bytes) / maxBytes);
      return `records use ${percent} % of the limit ${settingName}; at 100 %, this node refuses writes`;
    },
    remedy: () => `${core.getFreeSpaceAdvice()} Alternatively, raise ${settingName}.`,
  });

  return [
    createQuotaCheck('memory', 'AETHEL_STATE_BYTES_MAX'),
    createQuotaCheck('store', 'AETHEL_STORE_BYTES_MAX'),
    {
      name: 'disk',
      findProblem: () =>
        diskReserve.isNearlyFull
          ? 'the disk is nearly full, so writes may be refused with HTTP status 507'
          : null,
      remedy: () => `${core.getFreeSpaceAdvice()} Alternatively, enlarge the disk.`,
    },
    {
      name: 'missing_records',
      findProblem: () => {
        if (!core.getSpaceUsage().lacksSpace) return null;
        return 'this node is out of space, and other members have records that are missing here';
      },
      remedy:
        'Delete keys, enlarge the disk, or raise the limit that was reached (AETHEL_STATE_BYTES_MAX or ' +
        'AETHEL_STORE_BYTES_MAX). The node then fetches the missing records. Until then, reads and backups at ' +
        'this node are incomplete.',
    },
  ];
}

/** Creates the warnings about damaged stores, at this node and at other members. */
function createDamageChecks(dependencies: HealthCheckDependencies): readonly HealthCheck[] {
  const { core } = dependencies;
  return [
    {
      name: 'damaged_values',
      findProblem: () => {
        // `lost` counts the values whose own bytes are damaged. `unreachable` counts the values that cannot be found
        // because a page of the database is damaged.
        const damagedCount = core.damagedValues.lost + core.damagedValues.unreachable;
        return damagedCount > 0
          ? `${damagedCount} values are damaged on this node’s disk and cannot be read`
          : null;
      },
      remedy: () => {
        const hasDamagedPage = core.damagedValues.unreachable > 0;
        if (!hasDamagedPage) {
          return (
            'Check the disk for errors. The node tries to fetch the values from other members. If the warning ' +
            'stays, run `aethel list` to see the affected keys, and write those keys again.'
          );
        }
        return (
          'A page of the database is damaged. Run `aethel backup` before you stop the node; the command lists the ' +
          'affected keys. If other members have the data, then restart the node. Otherwise, stop the node and load ' +
          'the backup with `aethel restore --replace` (see docs/how-to/recover.md).'
        );
      },
    },
    {
      name: 'store_set_aside',
      findProblem: () => {
        if (core.isHealing) return null;

        const remainingFiles = dependencies.damagedStoreFiles.filter((file) => existsSync(file));
        if (remainingFiles.length === 0) return null;
        return (
          'this node has replaced a damaged database file; writes that had not reached another member may exist ' +
          `only in ${remainingFiles.join(', ')}`
        );
      },
      remedy:
        `To recover those writes, ${SALVAGE_REMEDY}. If you have already done so, or do not need the writes, ` +
        'delete the damaged file.',
    },
    {
      name: 'member_healing',
      findProblem: () => {
        if (core.isHealing) return null;

        const healingPeers = listReachablePeers(core).filter((peer) => peer.isHealing);
        if (healingPeers.length === 0) return null;
        const healingIds = healingPeers.map((peer) => peer.id);
        return (
          'these members have lost records, which may be missing on this node too: ' +
          `${formatTruncatedList(healingIds)}`
        );
      },
      remedy:
        'Those members normally fetch the records again by themselves. If the warning stays, run `aethel doctor` ' +
        'on them.',
    },
  ];
}

/** Creates the warnings about unsafe settings, and about parts of the node that have stopped working or soon will. */
function createOperationChecks(dependencies: HealthCheckDependencies): readonly HealthCheck[] {
  const { config, core, lungs, settings, verifier, logger, audit, traces, discovery } = dependencies;
  return [
    {
      name: 'threads',
      findProblem: () => verifier.failure,
      remedy: 'Check the process’s limits on memory, threads and open files, then restart the node.',
    },
    {
      name: 'lost_protection',
      findProblem: () => {
        const protectionNames = dependencies.listLostProtections();
        if (protectionNames.length === 0) return null;
        // The result reads "... now runs without: <names>".
        return describeIfPresent(
          'security features that were enabled earlier are off, and this node now runs without',
          protectionNames.join(', '),
        );
      },
      remedy:
        'Restart the node with its former settings. With Docker Compose, check COMPOSE_FILE in .env, and do not ' +
        'pass -f, which overrides it. If the change is intended, delete the file `protections` in the node’s state ' +
        'directory, and restart the node.',
    },
    {
      name: 'test_settings',
      findProblem: () => {
        const testSettings = listActiveTestSettings(dependencies.config.test);
        if (testSettings.length === 0) return null;
        return testSettings.map(({ name, risk }) => `the test setting ${name} is on: ${risk}`).join('; ');
      },
      remedy: 'Unless this node is part of a test, remove the setting and restart the node.',
    },
    {
      name: 'certificate_expiring',
      findProblem: () => describeExpiringCertificate(settings.config.certificates),
      remedy: RENEWAL_REMEDY,
    },
    {
      name: 'certificate_invalid',
      findProblem: () => describeInvalidCertificate(settings.config.certificates),
      remedy: RENEWAL_REMEDY,
    },
    {
      name: 'reload',
      findProblem: () =>
        describeIfPresent(
          'the last reload of the settings failed, so the old settings remain in effect',
          settings.failure,
        ),
      remedy:
        'Correct the errors that the log or `aethel config check` reports, then send SIGHUP to the node to ' +
        'reload its settings. Until then, a restart may fail.',
    },
    {
      name: 'second_lung',
      minDurationMs: NETWORK_GRACE_MS,
      findProblem: () => describeFailedLung(core, lungs, config),
      remedy:
        'Allow TCP connections between the members on both the HTTP port (8000 by default) and the P2P port ' +
        '(9000 by default).',
    },
    {
      name: 'discovery',
      minDurationMs: NETWORK_GRACE_MS,
      findProblem: () => (discovery?.failure ? `AETHEL_DISCOVERY_DNS ${discovery.failure}` : null),
      remedy:
        'Check the host name in AETHEL_DISCOVERY_DNS, and the records that the DNS server returns for it.',
    },
    {
      // A suspect is a member that may have admitted nodes that do not exist.
      name: 'invented_members',
      findProblem: () => {
        const { suspects } = core.getMembersReport();
        if (suspects.length === 0) return null;
        return suspects
          .map(
            ({ id, members }) =>
              `member ${id} admitted ${members} members from which this node has never received a message`,
          )
          .join('; ');
      },
      remedy: () => {
        const ids = core.getMembersReport().suspects.map(({ id }) => id);
        return (
          'Those members count towards the majority, so writes are not confirmed. If they do not exist, revoke ' +
          'the member that admitted them by running this command on each node: aethel member revoke ' +
          `${ids.join(' ')}`
        );
      },
    },
    {
      name: 'log',
      findProblem: () => describeIfPresent('log lines cannot be written', logger.failure),
      remedy:
        'Check that the program that collects the node’s standard output is still reading. If AETHEL_LOG_FILE is ' +
        'set, check the free space and permissions for that file.',
    },
    {
      name: 'audit_log',
      findProblem: () =>
        describeIfPresent('the latest entry of the audit log could not be written', audit.failure),
      remedy:
        'Check free space and the permissions of audit.jsonl. The missing entries are in the node’s regular log.',
    },
    {
      name: 'traces',
      findProblem: () =>
        describeIfPresent('traces are lost because they cannot be exported', traces?.failure),
      remedy: 'Check that the trace collector at AETHEL_TRACES_URL is running and reachable.',
    },
  ];
}

/** Creates the warnings about work that is delayed, mostly because the node is waiting for other members. */
function createDelayedWorkChecks({
  core,
  settings,
  incidents,
  addresses,
}: HealthCheckDependencies): readonly HealthCheck[] {
  return [
    {
      name: 'no_majority',
      minDurationMs: STARTUP_GRACE_MS,
      findProblem: () => {
        const { counted: memberCount, reachable: reachableCount, majority } = core.getMembersReport();
        if (reachableCount >= majority) return null;
        return (
          `only ${reachableCount} of ${memberCount} members are reachable, which is no majority, so writes are ` +
          'stored but not confirmed (status 202)'
        );
      },
      remedy: () => {
        const command = `aethel member forget ${core.getMembersReport().unreachable.join(' ')}`;
        const instruction =
          settings.config.operator === null
            ? `run this at each remaining node: ${command}`
            : `run: ${command} --operator DIR`;
        return (
          'Start the offline members, or check the network. ' +
          `If they are all gone for good, and not just cut off, ${instruction}`
        );
      },
    },
    {
      name: 'absent_members',
      minDurationMs: NETWORK_GRACE_MS,
      findProblem: () => {
        const { counted: memberCount, reachable: reachableCount, majority } = core.getMembersReport();
        if (reachableCount >= memberCount || reachableCount < majority) return null;
        return `only ${reachableCount} of ${memberCount} members are reachable, so writes with w=all are refused`;
      },
      remedy: `Run \`aethel members\` to see which members are offline. ${OFFLINE_MEMBERS_REMEDY}`,
    },
    {
      name: 'expiry',
      minDurationMs: STARTUP_GRACE_MS,
      findProblem: () =>
        describeIfPresent(
          'expiry is suspended, so values outlive their time-to-live',
          core.expirySuspensionReason,
        ),
      remedy:
        'Check this machine’s clock. A node expires values only while it is ready and other members confirm its ' +
        `time. ${OFFLINE_MEMBERS_REMEDY}`,
    },
    {
      // A tombstone is the record of a delete. It can be discarded only after all members have received it.
      name: 'tombstones',
      minDurationMs: SYNC_GRACE_MS,
      findProblem: () => {
        const awaitedIds = core.listMembersDelayingCollection().slice(0, MAX_LISTED_MEMBERS);
        if (awaitedIds.length === 0) return null;
        return (
          'deleted keys keep using space, because their deletion markers (tombstones) cannot be purged while these ' +
          `members are offline: ${awaitedIds.join(' ')}`
        );
      },
      remedy: OFFLINE_MEMBERS_REMEDY,
    },
    {
      name: 'sync',
      minDurationMs: SYNC_GRACE_MS,
      restartsOnChange: true,
      findProblem: () => describeLaggingPeer(core),
      remedy:
        'Look for lines tagged [RECONCILIATION] in this node’s log, and run `aethel doctor` on that member.',
    },
    {
      name: 'slow_disk',
      findProblem: () =>
        describeIfPresent(
          'the disk is slow, which delays writes and reads. Last slow flush',
          incidents.findLatest('slow_flush')?.detail,
        ),
      remedy:
        'Check the health of the disk, and whether other programs are using it heavily. In the meantime, send ' +
        'requests to another node.',
    },
    {
      name: 'addresses',
      findProblem: () =>
        describeIfPresent(
          "this node cannot save the other members' addresses, so it may not find those members after a restart",
          addresses.failure,
        ),
      remedy: 'Check free space and the permissions of addresses.json in the state directory.',
    },
    {
      name: 'restart_needed',
      findProblem: () => {
        if (settings.namesNeedingRestart.length === 0) return null;
        return `these changed settings take effect only after a restart: ${settings.namesNeedingRestart.join(', ')}`;
      },
      remedy:
        'Restart the node. Alternatively, undo the changes and send SIGHUP to the node to reload its settings.',
    },
  ];
}

type IncidentKind = Parameters<Incidents['findLatest']>[0];

/** Creates the warnings about peers, messages and clients that the node has recently refused. */
function createRefusalChecks({ core, incidents }: HealthCheckDependencies): readonly HealthCheck[] {
  /** Returns the summary followed by the latest incident of this kind, or null if there was no recent incident. */
  const describeIncident = (kind: IncidentKind, summary: string): string | null =>
    describeIfPresent(summary, incidents.findLatest(kind)?.detail);

  return [
    {
      name: 'refused_members',
      findProblem: () => {
        const incident = incidents.findLatest('outsider');
        const refusedPeer = incident?.peer ?? null;
        // A healing node may have lost the record of the peer's admission.
        if (refusedPeer === null || core.isHealing) return null;

        const hasBeenAdmittedSince = core.listCountedMembers().includes(refusedPeer);
        if (hasBeenAdmittedSince) return null;
        return describeIfPresent(
          'this node refuses to accept another node as a cluster member',
          incident?.detail,
        );
      },
      remedy:
        'If that node does not belong to the cluster, stop it. Otherwise, admit it with `aethel member admit ' +
        'ID`, check its clock, and check that the cluster has not reached AETHEL_MEMBERS_MAX.',
    },
    {
      name: 'refused_strangers',
      findProblem: () =>
        describeIncident(
          'stranger',
          'this node refuses connections from a node that has a different cluster key, topic or cluster name',
        ),
      remedy:
        'If that node should be a member, give it the same cluster key, AETHEL_P2P_TOPIC and AETHEL_CLUSTER_NAME ' +
        'as this node. See docs/how-to/secure.md.',
    },
    {
      name: 'refused_records',
      findProblem: () => describeIncident('record', 'this node refuses records that another member sends'),
      remedy:
        'If the records have timestamps in the future, correct the clocks of the machines. If a member keeps ' +
        'sending invalid signatures, revoke it with `aethel member revoke ID`.',
    },
    {
      name: 'refused_messages',
      findProblem: () => describeIncident('message', 'this node refuses messages that another member sends'),
      remedy:
        'Check the load on this node and its disk, and check that the other member runs a compatible version.',
    },
    {
      name: 'message_size',
      findProblem: () =>
        describeIncident(
          'size_limit',
          'large messages between members are being dropped, so some records may not be replicated',
        ),
      remedy:
        'If there is a proxy between the members, raise its size limit for request bodies. Also check the MTU of ' +
        'the network.',
    },
    {
      name: 'overloaded',
      findProblem: () => describeIncident('overload', 'this node is overloaded and refuses client requests'),
      remedy:
        'Spread the clients over more nodes, or reduce the number and size of their concurrent requests.',
    },
    {
      name: 'refused_clients',
      findProblem: () =>
        describeIncident('unauthorized', 'client requests are repeatedly refused as unauthorized'),
      remedy:
        'Check the clients’ API tokens or TLS certificates, and that AETHEL_HTTP_NAMES includes the host name ' +
        'that they use.',
    },
  ];
}

/**
 * Describes the peer that is furthest behind, among the reachable peers whose Merkle root differs from this node's.
 *
 * The text changes whenever that peer confirms more records. Each change restarts the waiting time of the check `sync`
 * (`restartsOnChange`), so the check reports only a peer that makes no progress.
 *
 * @returns The description, or null if no such peer exists.
 */
function describeLaggingPeer(core: ReadView): string | null {
  // The active view lists the members with which this node keeps links.
  const { activeView } = core.getMembersReport();
  const activePeers = listReachablePeers(core).filter((peer) => isInActiveView(activeView, peer.id));
  const differingPeers = activePeers.filter(({ root }) => root !== null && root !== core.state.getRoot());

  // This node numbers its records consecutively. A peer has confirmed all records up to the number `stableSerial`.
  const [slowestPeer] = differingPeers.toSorted((a, b) => a.stableSerial - b.stableSerial);
  if (slowestPeer === undefined) return null;
  const { id, stableSerial: confirmedCount } = slowestPeer;
  return (
    `replication to member ${id} is stalled: the member responds, but its data still differs from this node’s; it ` +
    `has confirmed ${confirmedCount} records`
  );
}

/** Describes the problem if only one of the two lungs reaches other members. Otherwise returns null. */
function describeFailedLung(core: ReadView, { http, p2p }: Lungs, config: Config): string | null {
  // Members outside the active view are ignored. They are rarely polled, so their last response may be out of date.
  const { activeView } = core.getMembersReport();
  const isHttpWorking = http.respondingPeers.some((peer) => isInActiveView(activeView, peer));
  if (p2p === null) return null;

  const isP2pWorking = core.getPeerReports().some((peer) => peer.p2p.state === 'alive');
  if (isHttpWorking === isP2pWorking) return null;

  // A site that may only dial out usually does so through an HTTP proxy, so it is not expected to have P2P.
  const expectsP2p = !config.isDialOutOnly && http.respondingPeers.some((peer) => !http.isDialOutOnly(peer));
  if (isHttpWorking && !expectsP2p) return null;

  const failedLung = isHttpWorking ? 'P2P' : 'HTTP';
  const workingLung = isHttpWorking ? 'HTTP' : 'P2P';
  const proxyHint = isHttpWorking ? '' : formatProxyHint(http.listProxiesInUse());
  return (
    `no other member is reachable over ${failedLung}, so replication depends on ${workingLung} alone: ` +
    `if ${workingLung} fails too, this node will be isolated${proxyHint}`
  );
}

/**
 * Formats advice about the HTTP lung's proxies, or returns an empty string if it uses none. When only HTTP fails, the
 * usual cause is that the container has inherited HTTP_PROXY, and that the proxy drops the requests to other members.
 */
function formatProxyHint(proxies: readonly string[]): string {
  if (proxies.length === 0) return '';
  return (
    `. HTTP requests go through the proxy ${proxies.join(', ')}; ` +
    "add members on this node's own network to NO_PROXY"
  );
}

/** Lists the peers that at least one lung currently reaches. */
function listReachablePeers(core: ReadView): readonly PeerReport[] {
  return core.getPeerReports().filter(({ p2p, http }) => p2p.state === 'alive' || http.state === 'alive');
}

/**
 * Returns whether this node keeps a link with the member. In a large cluster, it links only with the members in its
 * active view. In a small cluster, the active view is null, and the node links with all members.
 */
function isInActiveView(activeView: readonly NodeId[] | null, member: NodeId): boolean {
  return activeView?.includes(member) ?? true;
}

/** Joins a summary and its detail into one text. Returns null, which means no problem, if there is no detail. */
function describeIfPresent(summary: string, detail: string | null | undefined): string | null {
  if (detail === null || detail === undefined) return null;
  return `${summary}: ${detail}`;
}
