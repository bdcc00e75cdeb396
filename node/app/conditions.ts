/**
 * Everything that can be wrong with a running node, each with its remedy. Whatever the node refuses or has stopped
 * doing has a row here. This one table feeds `/ready`, the status, the log, the metrics and `aethel doctor`.
 * docs/how-to/monitor.md lists the names.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/config.ts';
import { findTestSettings } from '../config/test-settings.ts';
import { expiring, notValid } from '../config/tls.ts';
import type { Check } from '../observe/condition-watch.ts';
import type { Incidents } from '../observe/incidents.ts';
import { ACCEPT_LOSS_FILE } from '../ports.ts';
import type { ReadView } from '../protocol/read-view.ts';
import { describeClock } from '../protocol/upkeep/own-clock.ts';
import { NEARLY_FULL } from '../runtime/disk-reserve.ts';
import type { Driver } from '../runtime/driver.ts';
import type { Leaving } from '../runtime/leaving.ts';
import type { Lungs } from './lungs.ts';
import { isAlone, summaryOf, type OpenState } from './open-state.ts';

/** A part that the node can run without. `failure`: why it does not work now; null: it works. */
interface Fallible {
  readonly failure: string | null;
}

/** The parts of a node that the health checks read. */
export interface CheckedParts extends OpenState {
  readonly driver: Driver;
  readonly leaving: Leaving;
  readonly lungs: Lungs;
  readonly settings: Fallible & {
    readonly config: Config;
    /** names of settings that a reload could not apply */
    readonly unapplied: readonly string[];
  };
  readonly incidents: Incidents;
  readonly addresses: Fallible;
  readonly memberFile: Fallible;
  readonly verifier: Fallible;
  readonly logger: Fallible;
  readonly audit: Fallible;
  readonly traces: Fallible | null;
  readonly discovery: Fallible | null;
  readonly lostProtections: () => readonly string[];
}

/** Three times as long as one lung takes to introduce a member to the other. */
const NETWORK_PATIENCE_MS = 30_000;
/** Longer than a start needs to meet the members. */
const START_PATIENCE_MS = 5_000;
/** Many sessions of anti-entropy, and rounds of the collection. A guess. */
const SYNC_PATIENCE_MS = 60_000;
/** A text names at most this many members. */
const NAMED_MAX = 5;
const SALVAGE =
  'stop the nodes, then `aethel salvage` and `aethel restore --replace` (docs/how-to/recover.md)';
const RENEW = 'Renew it and replace the file; no restart is needed. `aethel tls init` renews what it made.';

/** All health checks: first those that block readiness, then the warnings. */
export function checksOf(parts: CheckedParts): readonly Check[] {
  const blocking = reasonsOf(parts).map((check): Check => ({ ...check, blocksReadiness: true }));
  return [
    ...blocking,
    ...createRecoveryChecks(parts),
    ...warningsOf(parts),
    ...suspensionsOf(parts),
    ...refusalsOf(parts),
  ];
}

/** Why a node is not ready: clients are better off at another one. */
function reasonsOf({ config, core, driver, loss, leaving, stateWatch }: CheckedParts): readonly Check[] {
  return [
    { name: 'stopping', find: () => !driver.acceptsWrites && 'stopping', remedy: 'Use another node.' },
    {
      name: 'healing',
      find: () => {
        if (!core.isHealing) return null;
        const reached = reachedBy(core);
        const isAll = reached.length > 0 && reached.every(({ isHealing }) => isHealing);
        const others = isAll
          ? 'every member that it reaches has lost records too'
          : 'waiting for a member that knew it';
        return `healing: this node has lost records (${summaryOf(loss?.lost ?? [])}); ${others}`;
      },
      remedy: () =>
        `Start a sound member from before the loss; new nodes do not help. If there is none: ${SALVAGE}. To go on ` +
        `without the records instead, create ${join(config.stateDir, ACCEPT_LOSS_FILE)} and restart.`,
    },
    {
      name: 'store',
      find: () => prefixed('store', (stateWatch.failure ?? driver.failure)?.message),
      remedy: 'Look at the disk: free space, permissions, errors of the kernel.',
    },
    {
      name: 'identity',
      find: () => prefixed('identity', core.retirement),
      remedy: 'Two processes run with one identity. Stop one of them, and empty its state directory.',
    },
    {
      name: 'members',
      find: () =>
        leaving.isUnderWay
          ? 'members: this node is leaving the cluster'
          : // A lost store has lost the admissions too.
            !core.isHealing &&
            !core.members().isMember &&
            'members: the operator has revoked this node, or has not admitted it',
      remedy: 'Use another node, or admit this one: aethel member admit ID --operator DIR.',
    },
    {
      name: 'clock',
      find: () => !core.clock().isSane && `clock: ${describeClock(core.clock())}`,
      remedy: 'Correct the clock of this machine, for example with NTP.',
    },
    {
      name: 'lungs',
      find: () => !isAlone(config) && core.mode().mode === 'NONE' && 'no lung reaches a member',
      remedy:
        'Start other members (compose: --scale node=5). ' +
        'Check AETHEL_LATTICE_NODES, AETHEL_P2P_BOOTSTRAP or AETHEL_DISCOVERY_DNS, and the firewall.',
    },
    {
      name: 'catching_up',
      find: () =>
        core.initialSync !== 'done' &&
        !core.isHealing &&
        'catching up: members may have records that this node lacks',
      remedy: 'Wait, or start the other members. If they are gone for good: aethel member forget ID.',
    },
  ];
}

/** The rule for a node that has lost records. Such a node serves reads and plain writes, so it may be ready. */
function createRecoveryChecks({ config, core, memberFile }: CheckedParts): readonly Check[] {
  const describeRemedy = (): string => {
    const awaited = core.getRecoveryReport()?.awaited.slice(0, NAMED_MAX) ?? [];
    const members = awaited.length > 0 ? `these members: ${awaited.join(' ')}` : 'the other members';
    const remedy = `Start or reconnect ${members}. If they are gone for good: aethel member forget ID.`;
    if (core.countsForQuorum)
      return `${remedy} Or admit this new node again while it runs. If it is the only member, admit a second one.`;
    return (
      `${remedy} To override this, create ${join(config.stateDir, ACCEPT_LOSS_FILE)} and restart. ` +
      'In both cases, confirmed writes and revocations may then be missing (docs/how-to/recover.md).'
    );
  };

  return [
    {
      name: 'recovering',
      find: () => {
        if (core.countsForQuorum) return null;
        const report = core.getRecoveryReport();
        const progress =
          report?.stage === 'records'
            ? `it has caught up with ${report.received} of the ${report.needed} members that it needs`
            : 'it is waiting for the member list';
        return `this node has lost records, so it counts for no quorum and refuses conditional writes; ${progress}`;
      },
      remedy: describeRemedy,
    },
    {
      name: 'member_list',
      afterMs: START_PATIENCE_MS,
      find: () => {
        const report = core.getRecoveryReport();
        // A node that the operator has not admitted reports `members` instead.
        if (report?.stage !== 'member_list' || !core.members().isMember) return null;
        return (
          'this node takes no records from members until it has the member list; ' +
          `${report.received} of the ${report.needed} members that it needs have sent their lists`
        );
      },
      remedy: describeRemedy,
    },
    {
      name: 'member_file',
      find: () => prefixed('the copy of the member list cannot be written', memberFile.failure),
      remedy: 'Check free space and the permissions of members.json in the state directory.',
    },
  ];
}

/** What has stopped working, or soon will. A full node is ready: all fill up together, and deletes must reach them. */
function warningsOf(parts: CheckedParts): readonly Check[] {
  const { core, reserve, lungs, settings, verifier, logger, audit, traces, discovery } = parts;
  const quota = (of: 'memory' | 'store', setting: string): Check => ({
    name: `${of}_quota`,
    find: () => {
      const { bytes, bytesMax } = core.usage()[of];
      const percent = Math.round((100 * bytes) / bytesMax);
      return (
        bytes >= NEARLY_FULL * bytesMax && `records take ${percent} % of ${setting}; writes end at 100 %`
      );
    },
    remedy: () => `${core.howToFreeSpace()} Or raise ${setting}.`,
  });
  return [
    quota('memory', 'AETHEL_STATE_BYTES_MAX'),
    quota('store', 'AETHEL_STORE_BYTES_MAX'),
    {
      name: 'disk',
      find: () => reserve.isNearlyFull && 'the disk is nearly full, and writes may get 507',
      remedy: () => `${core.howToFreeSpace()} Or enlarge the disk.`,
    },
    {
      name: 'missing_records',
      find: () =>
        core.usage().isShort && 'this node is full, and other members have records that are missing here',
      remedy: 'Make room, and it fetches them. Until then, reads and backups at this node lack them.',
    },
    {
      name: 'damaged_values',
      find: () => {
        const values = core.damagedValues.lost + core.damagedValues.unreachable;
        return values > 0 && `${values} values are damaged in the store`;
      },
      remedy: () =>
        core.damagedValues.unreachable > 0
          ? 'A page of the database is damaged. Run `aethel backup` while the node runs; it names these keys. ' +
            'Then restart it if members have the data, else `aethel restore --replace` (docs/how-to/recover.md).'
          : 'Check the disk. If no member returns them, write these keys again; `aethel list` names them.',
    },
    {
      name: 'store_set_aside',
      find: () => {
        const files = core.isHealing ? [] : parts.setAside.filter((file) => existsSync(file));
        return files.length > 0 && `writes that no other member had may be left in ${files.join(', ')}`;
      },
      remedy: `Delete the file if you have salvaged it, or do not need them. To get them back: ${SALVAGE}.`,
    },
    {
      name: 'member_healing',
      find: () => {
        const ids = core.isHealing
          ? []
          : reachedBy(core).flatMap(({ id, isHealing }) => (isHealing ? id : []));
        return (
          ids.length > 0 &&
          `these members have lost records, which may be missing here too: ${summaryOf(ids)}`
        );
      },
      remedy: 'If it lasts, run `aethel doctor` at those members.',
    },
    {
      name: 'threads',
      find: () => verifier.failure,
      remedy: 'Check the limits on memory, threads and open files, then restart the node.',
    },
    {
      name: 'lost_protection',
      find: () => prefixed('this node now runs without', parts.lostProtections().join(', ') || null),
      remedy:
        'Start it with its former settings; with compose, check COMPOSE_FILE in .env, and use no -f. If this is ' +
        'intended, delete the file `protections` in its state directory, and restart it.',
    },
    {
      name: 'test_settings',
      find: () =>
        findTestSettings(parts.config.test)
          .map(({ name, risk }) => `the test setting ${name} is on: ${risk}`)
          .join('; '),
      remedy: 'Unless this node is part of a test, remove the setting and restart the node.',
    },
    { name: 'certificate_expiring', find: () => expiring(settings.config.certificates), remedy: RENEW },
    { name: 'certificate_invalid', find: () => notValid(settings.config.certificates), remedy: RENEW },
    {
      name: 'reload',
      find: () => prefixed('the last reload failed, so the old settings stay', settings.failure),
      remedy:
        'Correct what the log or `aethel config check` names, then send SIGHUP. A restart may fail until then.',
    },
    {
      name: 'second_lung',
      afterMs: NETWORK_PATIENCE_MS,
      find: () => deadLung(core, lungs),
      remedy: 'Allow TCP between the members on both ports (8000 and 9000 by default).',
    },
    {
      name: 'discovery',
      afterMs: NETWORK_PATIENCE_MS,
      find: () => discovery?.failure && `AETHEL_DISCOVERY_DNS ${discovery.failure}`,
      remedy: 'Check the name and the DNS server.',
    },
    {
      name: 'invented_members',
      find: () =>
        core
          .members()
          .suspects.map(({ id, members }) => `${id} admitted ${members} members that this node never heard`)
          .join('; '),
      remedy: () => {
        const ids = core.members().suspects.map(({ id }) => id);
        return `So w=majority fails. If they do not exist, run at each node: aethel member revoke ${ids.join(' ')}`;
      },
    },
    {
      name: 'log',
      find: () => prefixed('log lines cannot be written', logger.failure),
      remedy: 'Check the reader of standard output, and the disk and permissions of AETHEL_LOG_FILE.',
    },
    {
      name: 'audit_log',
      find: () => prefixed('the last line of the audit log was not written', audit.failure),
      remedy: 'Check free space and the permissions of audit.jsonl. The log of the node has the lost lines.',
    },
    {
      name: 'traces',
      find: () => prefixed('traces are lost', traces?.failure),
      remedy: 'Check the receiver at AETHEL_TRACES_URL.',
    },
  ];
}

/** Work that the node has put off, mostly because it waits for members. */
function suspensionsOf({ core, settings, incidents, addresses }: CheckedParts): readonly Check[] {
  const startOrForget =
    'Start them, or check the network. If they are gone for good: aethel member forget ID.';
  return [
    {
      name: 'absent_members',
      afterMs: NETWORK_PATIENCE_MS,
      find: () => {
        const { counted, reachable, majority } = core.members();
        const refused = reachable < majority ? 'w=majority and w=all' : 'w=all';
        return (
          reachable < counted &&
          `${reachable} of ${counted} members answer, so writes with ${refused} are refused`
        );
      },
      remedy: `\`aethel members\` names the others. ${startOrForget}`,
    },
    {
      name: 'expiry',
      afterMs: START_PATIENCE_MS,
      find: () =>
        prefixed('expiry is suspended, so values outlive their time-to-live', core.expirySuspension),
      remedy: `Check the clock. The node must be ready and hear other members. ${startOrForget}`,
    },
    {
      name: 'tombstones',
      afterMs: SYNC_PATIENCE_MS,
      find: () => {
        const awaited = core.awaitedByTombstones().slice(0, NAMED_MAX).join(' ');
        return awaited && `tombstones are not collected while these members are away: ${awaited}`;
      },
      remedy: startOrForget,
    },
    {
      name: 'sync',
      afterMs: SYNC_PATIENCE_MS,
      restartsOnChange: true,
      find: () => laggard(core),
      remedy: 'Look for [RECONCILIATION] in the log, and run `aethel doctor` at that member.',
    },
    {
      name: 'slow_disk',
      find: () =>
        prefixed(
          'the disk is slow, and writes and reads wait for it. Last slow flush',
          incidents.last('slow_flush')?.detail,
        ),
      remedy: 'Check the disk, and what else uses it. Until then, send clients to another node.',
    },
    {
      name: 'addresses',
      find: () =>
        prefixed(
          "the members' addresses cannot be stored, so a restart may not find them",
          addresses.failure,
        ),
      remedy: 'Check free space and the permissions of addresses.json in the state directory.',
    },
    {
      name: 'restart_needed',
      find: () =>
        settings.unapplied.length > 0 &&
        `changed settings are not in force: ${settings.unapplied.join(', ')}`,
      remedy: 'Restart the node, or change them back and send SIGHUP.',
    },
  ];
}

/** What the node has refused lately. Each text ends with the last case. */
function refusalsOf({ core, incidents }: CheckedParts): readonly Check[] {
  const lately = (kind: Parameters<Incidents['last']>[0], what: string) => () =>
    prefixed(what, incidents.last(kind)?.detail);
  return [
    {
      name: 'refused_members',
      find: () => {
        const { peer = null, detail } = incidents.last('outsider') ?? {};
        return (
          peer !== null &&
          !core.isHealing &&
          !core.counting().includes(peer) &&
          prefixed('a node is refused as a member', detail)
        );
      },
      remedy: 'Stop that node, or admit it (aethel member admit ID). Check its clock and AETHEL_MEMBERS_MAX.',
    },
    {
      name: 'refused_strangers',
      find: lately('stranger', 'a node that has another cluster key, topic or cluster name is refused'),
      remedy: 'If it is a member, give it the settings of this node. See docs/how-to/secure.md.',
    },
    {
      name: 'refused_records',
      find: lately('record', 'records of members are refused'),
      remedy:
        'For stamps that are ahead, correct the clocks. Revoke a member that keeps sending bad signatures.',
    },
    {
      name: 'refused_messages',
      find: lately('message', 'messages of members are refused'),
      remedy: 'Check the load on this node and its disk, and the version of that member.',
    },
    {
      name: 'message_size',
      find: lately('size_limit', 'large messages are dropped on their way, so some records may not be sent'),
      remedy: 'Raise the limit on request bodies in the proxy between the members, and check the MTU.',
    },
    {
      name: 'overloaded',
      find: lately('overload', 'clients are refused because this node is at a limit'),
      remedy: 'Spread the clients over more nodes, or let them send less at once.',
    },
    {
      name: 'refused_clients',
      find: lately('unauthorized', 'clients keep being refused'),
      remedy: 'Check their tokens or certificates, and AETHEL_HTTP_NAMES.',
    },
  ];
}

/** The reachable member with another root that has confirmed least. Its text changes with each confirmation. */
function laggard(core: ReadView): string | null {
  const { activeView } = core.members();
  const [last] = core
    .peers()
    .filter(
      ({ id, p2p, http }) =>
        (p2p.state === 'alive' || http.state === 'alive') && (activeView?.includes(id) ?? true),
    )
    .filter(({ root }) => root !== null && root !== core.state.root())
    .toSorted((a, b) => a.stableSerial - b.stableSerial);
  if (last === undefined) return null;
  return `${last.id} answers, but its state stays different; it has confirmed ${last.stableSerial} records`;
}

function reachedBy(core: ReadView): ReturnType<ReadView['peers']> {
  return core.peers().filter(({ p2p, http }) => p2p.state === 'alive' || http.state === 'alive');
}

function prefixed(prefix: string, detail: string | null = null): string | null {
  return detail === null ? null : `${prefix}: ${detail}`;
}

/** The usual cause: the container inherited HTTP_PROXY, and the proxy swallows requests to members. */
function deadLung(core: ReadView, { http, p2p }: Lungs): string | null {
  // Passive members are rarely asked, so their last answer is stale.
  const { activeView } = core.members();
  const overHttp = http.answering.some((peer) => activeView?.includes(peer) ?? true);
  if (p2p === null || overHttp === core.peers().some((peer) => peer.p2p.state === 'alive')) return null;
  const [dead, other] = overHttp ? ['P2P', 'HTTP'] : ['HTTP', 'P2P'];
  const proxies = overHttp ? '' : http.proxiesInUse().join(', ');
  const through =
    proxies && `. It uses the proxy ${proxies}; add members on this node's own network to NO_PROXY`;
  return `${dead} reaches no member, but ${other} does: if ${other} fails, this node is isolated${through}`;
}
