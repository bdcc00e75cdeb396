/**
 * Five members of etcd with its defaults, asked through its JSON gateway, so transport and body format match ours.
 * Reads are serializable: the member answers from its own state, as our nodes do.
 */
import { spawn, spawnSync } from 'node:child_process';
import { poll } from '../../chaos/core/util/poll.ts';
import { freePorts } from '../../gate/cluster/processes/free-ports.ts';
import type { Sandbox } from '../sandbox.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import { bodyOf, HttpPool } from './http-pool.ts';

const START_LIMIT_MS = 20_000;
const POLL_EVERY_MS = 50;
export const base64 = (text: string): string => Buffer.from(text).toString('base64');
const VALUE_BASE64 = base64(VALUE);

/** Part of the answer of `/v3/maintenance/status`. 64-bit numbers are strings. */
interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly raftAppliedIndex: string;
}

export interface Etcd extends Contender {
  /** where the members serve clients */
  readonly urls: readonly string[];
  /** @returns the body of the answer. @throws unless it is a success */
  post(server: number, path: string, body: string): Promise<string>;
  statuses(): Promise<readonly Status[]>;
}

interface EtcdOptions {
  /** is called with each member's peer port in turn, and returns the port that the others must dial */
  readonly proxy?: (port: number) => Promise<number>;
  /** gives each member a session of its own */
  readonly detached?: boolean;
}

export async function startEtcd(sandbox: Sandbox, { proxy, detached }: EtcdOptions = {}): Promise<Etcd> {
  const ports = await freePorts(2 * SERVERS);
  const [clientPorts, peerPorts] = [ports.slice(0, SERVERS), ports.slice(SERVERS)];
  const dialled: number[] = [];
  for (const port of peerPorts) dialled.push((await proxy?.(port)) ?? port);
  const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
  const servers = clientPorts.map((port, i) => {
    const flags = {
      name: `m${i}`,
      'data-dir': sandbox.newDirectory('etcd'),
      'listen-client-urls': urlOf(port),
      'advertise-client-urls': urlOf(port),
      'listen-peer-urls': urlOf(memberOf(peerPorts, i)),
      'initial-advertise-peer-urls': urlOf(memberOf(dialled, i)),
      'initial-cluster': dialled.map((peer, member) => `m${member}=${urlOf(peer)}`).join(','),
      logger: 'zap',
      // A batch of 1,000 transfers.
      'max-txn-ops': '3000',
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    return sandbox.adopt(spawn('etcd', args, { stdio: 'ignore', detached }));
  });
  const pools = clientPorts.map((port) => new HttpPool(port));
  const post = async (server: number, path: string, body: string): Promise<string> =>
    bodyOf(await memberOf(pools, server).request('POST', path, body));
  const statuses = async (): Promise<readonly Status[]> => {
    const answers = await Promise.all(pools.map((_, i) => post(i, '/v3/maintenance/status', '{}')));
    return answers.map((answer) => JSON.parse(answer) as Status);
  };
  const leader = async (): Promise<number> =>
    (await statuses()).findIndex((status) => status.header.member_id === status.leader);

  const contender: Etcd = {
    name: 'etcd',
    servers,
    urls: clientPorts.map(urlOf),
    post,
    statuses,
    put: async (server, key) => {
      await post(server, '/v3/kv/put', `{"key":"${base64(key)}","value":"${VALUE_BASE64}"}`);
    },
    has: async (server, key) => {
      const range = `{"key":"${base64(key)}","serializable":true,"count_only":true}`;
      return (await post(server, '/v3/kv/range', range)).includes('"count"');
    },
    isConverged: async () =>
      new Set((await statuses()).map(({ raftAppliedIndex }) => raftAppliedIndex)).size === 1,
    leader,
    close: () => pools.forEach((pool) => pool.close()),
  };
  const isUp = async (): Promise<true | null> => ((await leader().catch(() => -1)) >= 0 ? true : null);
  const waiting = { everyMs: POLL_EVERY_MS, budgetMs: START_LIMIT_MS, signal: sandbox.signal };
  if ((await poll(isUp, waiting)) === null) throw new Error('etcd has no leader');
  return contender;
}

/** @returns null where etcd is not installed */
export function etcdVersion(): string | null {
  const { stdout, error } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  return error === undefined ? (stdout.split('\n')[0] ?? 'etcd') : null;
}
