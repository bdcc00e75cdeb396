/**
 * Five members of etcd with its defaults, asked through its JSON gateway, so transport and body format match ours.
 * Reads are serializable: the member answers from its own state, as our nodes do.
 */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { poll } from '../../chaos/kernel/poll.ts';
import { freePorts } from '../../chaos/backends/processes/free-ports.ts';
import { memberOf, SERVERS, VALUE, type Contender } from './contender.ts';
import type { Ground } from './ground.ts';
import { bodyOf, HTTP } from './http.ts';
import { Pool } from './pool.ts';

const START_LIMIT_MS = 20_000;
const LOOK_EVERY_MS = 50;
const base64 = (text: string): string => Buffer.from(text).toString('base64');
const VALUE_BASE64 = base64(VALUE);

/** Part of the answer of `/v3/maintenance/status`. 64-bit numbers are strings. */
interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly raftAppliedIndex: string;
}

export async function startEtcd(ground: Ground): Promise<Contender> {
  const ports = await freePorts(2 * SERVERS);
  const [clientPorts, peerPorts] = [ports.slice(0, SERVERS), ports.slice(SERVERS)];
  const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
  const servers = clientPorts.map((port, i) => {
    const peerUrl = urlOf(memberOf(peerPorts, i));
    const flags = {
      name: `m${i}`,
      'data-dir': join(ground.directory, `etcd-${i}`),
      'listen-client-urls': urlOf(port),
      'advertise-client-urls': urlOf(port),
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': peerPorts.map((peer, member) => `m${member}=${urlOf(peer)}`).join(','),
      logger: 'zap',
    };
    const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, value]);
    return ground.adopt(spawn('etcd', args, { stdio: 'ignore' }));
  });
  const pools = clientPorts.map((port) => new Pool(port, HTTP));
  const ask = async (server: number, path: string, body: string): Promise<string> =>
    bodyOf(await memberOf(pools, server).ask({ method: 'POST', path, body }));
  const statuses = async (): Promise<readonly Status[]> => {
    const answers = await Promise.all(pools.map((_, i) => ask(i, '/v3/maintenance/status', '{}')));
    return answers.map((answer) => JSON.parse(answer) as Status);
  };
  const leader = async (): Promise<number> =>
    (await statuses()).findIndex((status) => status.header.member_id === status.leader);

  const contender: Contender = {
    name: 'etcd',
    about: 'synced to the disks of a majority, three of five',
    servers,
    put: async (server, key) => {
      await ask(server, '/v3/kv/put', `{"key":"${base64(key)}","value":"${VALUE_BASE64}"}`);
    },
    has: async (server, key) => {
      const range = `{"key":"${base64(key)}","serializable":true,"count_only":true}`;
      return (await ask(server, '/v3/kv/range', range)).includes('"count"');
    },
    isSettled: async () =>
      new Set((await statuses()).map(({ raftAppliedIndex }) => raftAppliedIndex)).size === 1,
    leader,
    close: () => pools.forEach((pool) => pool.close()),
  };
  const isUp = async (): Promise<true | null> => ((await leader().catch(() => -1)) >= 0 ? true : null);
  const waiting = { everyMs: LOOK_EVERY_MS, budgetMs: START_LIMIT_MS, signal: ground.signal };
  if ((await poll(isUp, waiting)) === null) throw new Error('etcd has no leader');
  return contender;
}
