/** A node with closed reads, and its members, which have no token and still keep in sync over HTTP. */
import { createHmac, hash, hkdfSync, randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { useClosables } from '../../test/support/closables.ts';
import {
  CLUSTER_KEY,
  environment,
  freePort,
  NodeProcess,
  startedNode,
  until,
} from '../../test/support/node-process.ts';
import { testIdentity } from '../../test/support/records.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 60_000;
const TOKEN = randomBytes(32).toString('hex');
const nodes = useClosables<NodeProcess>();

it(
  'shows no data without the token, and keeps in sync over HTTP',
  async () => {
    const one = await freePort();
    const other = await freePort();
    for (const [port, peer] of [
      [one, other],
      [other, one],
    ] as const) {
      const node = new NodeProcess();
      nodes.push(node);
      node.start(
        environment(port, {
          AETHEL_P2P_ENABLED: 'false',
          AETHEL_LATTICE_NODES: `http://127.0.0.1:${peer}`,
          AETHEL_API_TOKEN: TOKEN,
        }),
      );
    }
    const [first, second] = [`http://127.0.0.1:${one}`, `http://127.0.0.1:${other}`];
    const headers = { Authorization: `Bearer ${TOKEN}` };
    const put = async (): Promise<true | null> => {
      const { status } = await talk(keyUrl(first, 'account'), 'PUT', { value: 'secret' }, headers);
      return status === 201 || status === 200 ? true : null;
    };
    await until(put, nodes, BUDGET_MS);
    const read = async (): Promise<true | null> =>
      (await talk(keyUrl(second, 'account'), 'GET', undefined, headers)).status === 200 ? true : null;
    await until(read, nodes, BUDGET_MS);
    for (const path of ['state?entries=1', 'state/account', 'state', 'log', 'watch', 'events'])
      expect((await talk(`${second}/api/lattice/${path}`)).status).toBe(401);
    for (const path of ['health', 'metrics', 'api/lattice/p2p/status', 'api/lattice/nodes']) {
      const response = await fetch(`${second}/${path}`);
      expect(response.status).toBe(200);
      expect(await response.text()).not.toMatch(/account|secret/);
    }
  },
  3 * BUDGET_MS,
);

it(
  'answers 401 to an unencrypted request, even with a MAC of the cluster key',
  async () => {
    const node = new NodeProcess();
    const port = await freePort();
    nodes.push(node);
    node.start(environment(port, { AETHEL_API_TOKEN: TOKEN, AETHEL_API_READS: 'token' }));
    await node.says('LATTICE READY', BUDGET_MS);
    const url = `http://127.0.0.1:${port}`;
    const bearer = { Authorization: `Bearer ${TOKEN}` };
    expect((await talk(keyUrl(url, 'account'), 'PUT', { value: 'secret' }, bearer)).status).toBe(201);
    const to = String(
      (await talk(`${url}/api/lattice/p2p/identity`, 'GET', undefined, bearer)).body['peer_id'],
    );
    const statuses: number[] = [];
    for (const path of ['state', 'state/account', 'state?entries=1', 'p2p/status', 'backup', 'sync']) {
      const method = path === 'sync' ? 'POST' : 'GET';
      const target = `/api/lattice/${path}`;
      statuses.push((await fetch(url + target, { method, headers: macHeaders(method, target, to) })).status);
    }
    expect(statuses).toEqual([401, 401, 401, 401, 401, 401]);
  },
  BUDGET_MS,
);

it(
  'warns at every start after it has lost a protection, until the operator accepts that',
  async () => {
    const { node, env, url, stateDir } = await startedNode(nodes, {
      AETHEL_API_TOKEN: TOKEN,
      AETHEL_API_READS: 'open',
    });
    const restart = async (more: Readonly<Record<string, string>>): Promise<void> => {
      await node.halt();
      node.output = '';
      node.start({ ...env, ...more });
      await node.says('LATTICE READY', BUDGET_MS);
    };
    const warnings = async (): Promise<unknown> => (await talk(`${url}/ready`)).body['warnings'] ?? [];
    await restart({ AETHEL_API_READS: 'token' });
    await restart({});
    expect(await warnings()).toEqual([expect.stringContaining('without: closed reads')]);
    await restart({});
    await node.says(/Degraded.*lost_protection/, BUDGET_MS);
    const metrics = await (await fetch(`${url}/metrics`)).text();
    expect(metrics).toContain('aethel_degraded{condition="lost_protection"} 1');
    rmSync(join(stateDir, 'protections'));
    await restart({});
    expect(await warnings()).toEqual([]);
  },
  3 * BUDGET_MS,
);

/** A valid request of `aethel/http/v1`, the member protocol without encryption. */
function macHeaders(method: string, target: string, to: string): Record<string, string> {
  const key = Buffer.from(hkdfSync('sha256', Buffer.from(CLUSTER_KEY, 'hex'), '', 'aethel/http/v1', 32));
  const claims = {
    'aethel-member': testIdentity(9).id,
    'aethel-to': to,
    'aethel-time': String(Date.now()),
    'aethel-nonce': randomBytes(16).toString('hex'),
  };
  const digest = hash('sha256', '');
  const text = ['aethel/http-request/v1', method, target, ...Object.values(claims), '', digest].join('\n');
  return {
    ...claims,
    'aethel-digest': digest,
    'aethel-mac': createHmac('sha256', key).update(text).digest('hex'),
  };
}
