/**
 * Starts an etcd cluster of five members with etcd's default settings. The benchmarks compare our nodes with it.
 *
 * Requests go through etcd's JSON gateway, so that the transport and the body format are the same as for our nodes.
 * Reads use etcd's "serializable" mode, in which a member responds from its local state, as our nodes do.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { poll } from '../../chaos/core/util/poll.ts';
import { freePorts } from '../../gate/cluster/processes/free-ports.ts';
import type { Sandbox } from '../sandbox.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import { bodyOf, HttpPool } from './http-pool.ts';

const START_TIMEOUT_MS = 20_000;
const POLL_INTERVAL_MS = 50;
const NO_LEADER = -1;
const VALUE_BASE64 = base64(VALUE);

/** The fields that we use of the response from `/v3/maintenance/status`. etcd sends 64-bit numbers as strings. */
interface MemberStatus {
  readonly header: { readonly member_id: string };
  /** The id of the leader. It is absent if the member knows no leader. */
  readonly leader?: string;
  readonly raftAppliedIndex: string;
}

export interface Etcd extends Contender {
  /** The URLs at which the members serve clients. */
  readonly urls: readonly string[];
  /**
   * Sends a POST request to a member, and returns the body of the response.
   *
   * @throws If the response does not have a success status.
   */
  post(serverIndex: number, path: string, body: string): Promise<string>;
  /** Fetches the status of every member. */
  statuses(): Promise<readonly MemberStatus[]>;
}

interface EtcdOptions {
  /**
   * Puts a proxy in front of a member's peer port, and returns the port to which the other members must connect
   * instead. It is called once for each member, in order. By default, the members connect directly.
   */
  readonly proxy?: (peerPort: number) => Promise<number>;
  /** Whether each member's process runs in its own Unix session. */
  readonly detached?: boolean;
}

/** Starts the five members, and waits until they have elected a leader. */
export async function startEtcd(sandbox: Sandbox, { proxy, detached }: EtcdOptions = {}): Promise<Etcd> {
  const ports = await freePorts(2 * SERVERS);
  const clientPorts = ports.slice(0, SERVERS);
  const peerPorts = ports.slice(SERVERS);

  const advertisedPorts: number[] = [];
  for (const peerPort of peerPorts) {
    const proxyPort = await proxy?.(peerPort);
    advertisedPorts.push(proxyPort ?? peerPort);
  }

  const servers = clientPorts.map((clientPort, memberIndex) => {
    const flags = {
      name: `m${memberIndex}`,
      'data-dir': sandbox.newDirectory('etcd'),
      'listen-client-urls': toLoopbackUrl(clientPort),
      'advertise-client-urls': toLoopbackUrl(clientPort),
      'listen-peer-urls': toLoopbackUrl(memberOf(peerPorts, memberIndex)),
      'initial-advertise-peer-urls': toLoopbackUrl(memberOf(advertisedPorts, memberIndex)),
      'initial-cluster': advertisedPorts.map((port, i) => `m${i}=${toLoopbackUrl(port)}`).join(','),
      logger: 'zap',
      // The ledger benchmark sends up to 1,000 transfers in one transaction, and each transfer writes three keys.
      'max-txn-ops': '3000',
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    return sandbox.adopt(spawn('etcd', args, { stdio: 'ignore', detached }));
  });

  const etcd = createHandle(servers, clientPorts);
  await waitForLeader(etcd, sandbox.signal);
  return etcd;
}

/** Returns the first line that `etcd --version` prints, or null if etcd is not installed. */
export function etcdVersion(): string | null {
  const { stdout, error } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  if (error !== undefined) return null;
  return stdout.split('\n')[0] ?? 'etcd';
}

/** Encodes a key or a value as etcd's JSON gateway expects it. */
export function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}

/** Creates the object through which a benchmark sends requests to the started members. */
function createHandle(servers: readonly ChildProcess[], clientPorts: readonly number[]): Etcd {
  const pools = clientPorts.map((port) => new HttpPool(port));

  const post = async (serverIndex: number, path: string, body: string): Promise<string> => {
    const response = await memberOf(pools, serverIndex).request('POST', path, body);
    return bodyOf(response);
  };

  const statuses = async (): Promise<readonly MemberStatus[]> => {
    const requests = pools.map((_, serverIndex) => post(serverIndex, '/v3/maintenance/status', '{}'));
    const responseBodies = await Promise.all(requests);
    return responseBodies.map((body) => JSON.parse(body) as MemberStatus);
  };

  return {
    name: 'etcd',
    servers,
    urls: clientPorts.map(toLoopbackUrl),
    post,
    statuses,
    put: async (serverIndex, key) => {
      await post(serverIndex, '/v3/kv/put', `{"key":"${base64(key)}","value":"${VALUE_BASE64}"}`);
    },
    has: async (serverIndex, key) => {
      const countRequest = `{"key":"${base64(key)}","serializable":true,"count_only":true}`;
      const responseBody = await post(serverIndex, '/v3/kv/range', countRequest);
      // etcd omits the field `count` if it is zero.
      return responseBody.includes('"count"');
    },
    isConverged: async () => {
      const memberStatuses = await statuses();
      const appliedIndexes = new Set(memberStatuses.map((status) => status.raftAppliedIndex));
      return appliedIndexes.size === 1;
    },
    leader: async () => {
      const memberStatuses = await statuses();
      return memberStatuses.findIndex((status) => status.header.member_id === status.leader);
    },
    close: () => pools.forEach((pool) => pool.close()),
  };
}

async function waitForLeader(etcd: Etcd, signal: AbortSignal): Promise<void> {
  // `poll` repeats this check for as long as it returns null.
  const checkForLeader = async (): Promise<true | null> => {
    const leaderIndex = await etcd.leader().catch(() => NO_LEADER);
    return leaderIndex === NO_LEADER ? null : true;
  };

  const pollOptions = { everyMs: POLL_INTERVAL_MS, budgetMs: START_TIMEOUT_MS, signal };
  const pollResult = await poll(checkForLeader, pollOptions);
  if (pollResult === null) throw new Error('etcd has no leader');
}

function toLoopbackUrl(port: number): string {
  return `http://127.0.0.1:${port}`;
}
