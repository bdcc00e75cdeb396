/**
 * Starts an etcd cluster of five members with etcd's default settings. The benchmarks compare our nodes with it.
 *
 * Requests go through etcd's JSON gateway, so that the transport and the body format are the same as for our nodes.
 * Reads use etcd's "serializable" mode, in which a member responds from its local state, as our nodes do.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { poll } from '../../chaos/core/util/poll.ts';
import { reserveFreePorts } from '../../gate/cluster/free-ports.ts';
import type { Sandbox } from '../sandbox.ts';
import {
  getElementAt,
  SERVER_COUNT,
  SAMPLE_VALUE_JSON,
  type ListeningCluster,
  type SwapResult,
} from './cluster-under-test.ts';
import { getSuccessBody, HttpPool } from './http-pool.ts';

const START_TIMEOUT_MS = 20_000;
const POLL_INTERVAL_MS = 50;
/** The result of `findLeader` while no member considers itself the leader. */
const NO_LEADER = -1;

/**
 * The response from `/v3/maintenance/status`, reduced to the fields that we use. etcd sends 64-bit numbers as strings.
 */
interface MemberStatus {
  readonly header: { readonly member_id: string };
  /** The id of the leader. It is absent if the member knows no leader. */
  readonly leader?: string;
  readonly raftAppliedIndex: string;
}

/** The response from `/v3/kv/txn`. etcd omits fields that are false or empty. */
interface TransactionResponse {
  readonly header: { readonly revision: string };
  readonly succeeded?: true;
  readonly responses: readonly {
    readonly response_range?: {
      readonly kvs?: readonly { readonly mod_revision: string; readonly value: string }[];
    };
  }[];
}

export interface EtcdCluster extends ListeningCluster {
  /**
   * Sends a POST request to a member, and returns the body of the response.
   *
   * @throws If the response does not have a success status.
   */
  post(serverIndex: number, path: string, body: string): Promise<string>;
  /** Fetches the status of every member. */
  fetchStatuses(): Promise<readonly MemberStatus[]>;
}

interface EtcdOptions {
  /**
   * Puts a proxy in front of a member's peer port, and returns the port to which the other members must connect
   * instead. It is called once for each member, in order. By default, the members connect directly.
   */
  readonly startPeerProxy?: (peerPort: number) => Promise<number>;
  /** Whether each member's process runs in its own Unix session, as with the option `detached` of `spawn`. */
  readonly detached?: boolean;
}

/** Starts the five members, and waits until they have elected a leader. */
export async function startEtcd(
  sandbox: Sandbox,
  { startPeerProxy, detached }: EtcdOptions = {},
): Promise<EtcdCluster> {
  const ports = await reserveFreePorts(2 * SERVER_COUNT);
  const clientPorts = ports.slice(0, SERVER_COUNT);
  const peerPorts = ports.slice(SERVER_COUNT);

  const advertisedPorts: number[] = [];
  for (const peerPort of peerPorts) {
    const proxyPort = await startPeerProxy?.(peerPort);
    advertisedPorts.push(proxyPort ?? peerPort);
  }

  const servers = clientPorts.map((clientPort, memberIndex) => {
    const flags = {
      name: `m${memberIndex}`,
      'data-dir': sandbox.createDirectory('etcd'),
      'listen-client-urls': toLoopbackUrl(clientPort),
      'advertise-client-urls': toLoopbackUrl(clientPort),
      'listen-peer-urls': toLoopbackUrl(getElementAt(peerPorts, memberIndex)),
      'initial-advertise-peer-urls': toLoopbackUrl(getElementAt(advertisedPorts, memberIndex)),
      'initial-cluster': advertisedPorts.map((port, i) => `m${i}=${toLoopbackUrl(port)}`).join(','),
      logger: 'zap',
      // One benchmark sends up to 1,000 payments in one transaction, and each payment writes three keys.
      'max-txn-ops': '3000',
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    return sandbox.registerProcess(spawn('etcd', args, { stdio: 'ignore', detached }));
  });

  const etcd = createHandle(servers, clientPorts);
  await waitForLeader(etcd, sandbox.signal);
  return etcd;
}

/** Returns the first line that `etcd --version` prints, or null if etcd is not installed. */
export function readEtcdVersion(): string | null {
  const { stdout, error } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  if (error !== undefined) return null;
  return stdout.split('\n')[0] ?? 'etcd';
}

/** Encodes a key or a value as etcd's JSON gateway expects it. */
export function toBase64(text: string): string {
  return Buffer.from(text).toString('base64');
}

/** Creates the object through which a benchmark sends requests to the started members. */
function createHandle(servers: readonly ChildProcess[], clientPorts: readonly number[]): EtcdCluster {
  const pools = clientPorts.map((port) => new HttpPool(port));

  const post = async (serverIndex: number, path: string, body: string): Promise<string> => {
    const response = await getElementAt(pools, serverIndex).request('POST', path, body);
    return getSuccessBody(response);
  };

  const fetchStatuses = async (): Promise<readonly MemberStatus[]> => {
    const requests = pools.map((_, serverIndex) => post(serverIndex, '/v3/maintenance/status', '{}'));
    const responseBodies = await Promise.all(requests);
    return responseBodies.map((body) => JSON.parse(body) as MemberStatus);
  };

  return {
    name: 'etcd',
    servers,
    urls: clientPorts.map(toLoopbackUrl),
    pools,
    post,
    fetchStatuses,
    put: async (serverIndex, key, valueJson = SAMPLE_VALUE_JSON) => {
      await post(serverIndex, '/v3/kv/put', `{"key":"${toBase64(key)}","value":"${toBase64(valueJson)}"}`);
    },
    compareAndSet: async (serverIndex, key, expectedVersion, valueJson) => {
      const keyField = { key: toBase64(key) };
      // A key without a value has the revision 0.
      const transaction = {
        compare: [{ ...keyField, target: 'MOD', mod_revision: expectedVersion ?? '0' }],
        success: [{ request_put: { ...keyField, value: toBase64(valueJson) } }],
        failure: [{ request_range: keyField }],
      };
      return parseSwapResult(await post(serverIndex, '/v3/kv/txn', JSON.stringify(transaction)), valueJson);
    },
    hasKey: async (serverIndex, key) => {
      const countRequest = `{"key":"${toBase64(key)}","serializable":true,"count_only":true}`;
      const responseBody = await post(serverIndex, '/v3/kv/range', countRequest);
      // etcd omits the field `count` if it is zero.
      return responseBody.includes('"count"');
    },
    isConverged: async () => {
      const memberStatuses = await fetchStatuses();
      const appliedIndexes = new Set(memberStatuses.map((status) => status.raftAppliedIndex));
      return appliedIndexes.size === 1;
    },
    findLeader: async () => {
      const memberStatuses = await fetchStatuses();
      return memberStatuses.findIndex((status) => status.header.member_id === status.leader);
    },
    close: () => pools.forEach((pool) => pool.close()),
  };
}

function parseSwapResult(responseBody: string, sentValueJson: string): SwapResult {
  const { header, succeeded, responses } = JSON.parse(responseBody) as TransactionResponse;
  if (succeeded === true) return { isWritten: true, version: header.revision, valueJson: sentValueJson };

  const current = responses[0]?.response_range?.kvs?.[0];
  if (current === undefined) throw new Error(`etcd has lost a key of the benchmark: ${responseBody}`);
  return { isWritten: false, version: current.mod_revision, valueJson: atob(current.value) };
}

async function waitForLeader(etcd: EtcdCluster, signal: AbortSignal): Promise<void> {
  // `poll` repeats this check for as long as it returns null.
  const checkForLeader = async (): Promise<true | null> => {
    const leaderIndex = await etcd.findLeader().catch(() => NO_LEADER);
    return leaderIndex === NO_LEADER ? null : true;
  };

  const pollOptions = { everyMs: POLL_INTERVAL_MS, budgetMs: START_TIMEOUT_MS, signal };
  const pollResult = await poll(checkForLeader, pollOptions);
  if (pollResult === null)
    throw new Error(
      `the etcd cluster did not elect a leader within ${START_TIMEOUT_MS / 1_000} s. ` +
        'Check that the machine is not overloaded, and run the benchmark again',
    );
}

function toLoopbackUrl(port: number): string {
  return `http://127.0.0.1:${port}`;
}
