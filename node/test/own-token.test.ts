/** A node without a configured token creates its own, and the commands of `aethel` find it. */
import { once } from 'node:events';
import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { FILE_MODES } from '../../chaos/test/support/requirements.ts';
import { useClosables } from '../../test/support/closables.ts';
import { runCommand, startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { call } from './support/http-client.ts';

const BUDGET_MS = 120_000;
const DEFAULT_ACCESS = { AETHEL_API_INSECURE: '' };
const nodes = useClosables<NodeProcess>();

it(
  'refuses data to a local client without the token, and serves `aethel` with no further step',
  async () => {
    const { node, env, url, stateDir } = await startedNode(nodes, DEFAULT_ACCESS);
    await runCommand(env, 'put', 'account', 'secret');
    expect(await runCommand(env, 'get', 'account', '--at', url)).toBe('secret');

    const port = Number(new URL(url).port);
    const paths = ['state/account', 'entry?key=account', 'state?entries=1', 'watch', 'events', 'backup'];
    for (const path of paths) {
      const response = await call(port, 'GET', `/api/lattice/${path}`, {
        headers: { Host: 'printer.local' },
      });
      expect([path, response.status]).toEqual([path, 401]);
    }
    expect((await talk(keyUrl(url, 'account'), 'DELETE')).status).toBe(401);
    for (const path of ['/health', '/ready', '/api/lattice/p2p/status'])
      expect([path, (await talk(url + path)).status]).toEqual([path, 200]);

    const token = (await runCommand(env, 'token', 'show')).trim();
    if (FILE_MODES.isMet) expect(statSync(join(stateDir, 'api.token')).mode & 0o777).toBe(0o600);
    expect(node.output).not.toContain(token);

    await node.halt();
    node.start(env);
    const read = async (): Promise<unknown> =>
      (await talk(keyUrl(url, 'account'), 'GET', undefined, toHeaders(token))).body['value'] ?? null;
    expect(await until(read, nodes, BUDGET_MS)).toBe('secret');
  },
  BUDGET_MS,
);

it(
  'shares one token among the replicas of a volume',
  async () => {
    const slots = newDirectory();
    const settings = { ...DEFAULT_ACCESS, AETHEL_STATE_DIR: '', AETHEL_STATE_SLOTS: slots };
    const replicas = await Promise.all([startedNode(nodes, settings), startedNode(nodes, settings)]);

    const headers = toHeaders((await runCommand(settings, 'token', 'show')).trim());
    for (const { url } of replicas) {
      expect((await talk(keyUrl(url, 'missing'))).status).toBe(401);
      expect((await talk(keyUrl(url, 'missing'), 'GET', undefined, headers)).status).toBe(404);
    }
  },
  BUDGET_MS,
);

it(
  'stops accepting its own token once a token is configured, and does not start with an empty file',
  async () => {
    const { node, env, url, stateDir } = await startedNode(nodes, DEFAULT_ACCESS);
    const file = join(stateDir, 'api.token');
    const headers = toHeaders(readFileSync(file, 'utf8').trim());

    await node.halt();
    node.output = '';
    node.start({ ...env, AETHEL_API_TOKEN: 'J8kq2vXw7RtY4mNp9ZcL' });
    await node.says('LATTICE READY', BUDGET_MS);
    expect((await talk(keyUrl(url, 'missing'), 'GET', undefined, headers)).status).toBe(401);

    await node.halt();
    writeFileSync(file, '');
    node.start(env);
    expect(await node.ended(BUDGET_MS)).toBe(2);
    expect(node.output).toMatch(/api\.token.*If you delete the file/);
  },
  BUDGET_MS,
);

it(
  'does not send the token of the local node to another machine',
  async () => {
    const stateDir = newDirectory();
    writeFileSync(join(stateDir, 'api.token'), 'J8kq2vXw7RtY4mNp9ZcL\n');
    chmodSync(join(stateDir, 'api.token'), 0o600);

    // The server acts as the local node, and as the proxy for the other machine.
    const authorizations: unknown[] = [];
    const server = createServer((request, response) => {
      authorizations.push(request.headers.authorization);
      response.end('{"status":"ready"}');
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    try {
      const env = { AETHEL_STATE_DIR: stateDir, HTTP_PROXY: url };
      await runCommand(env, 'health', '--at', url);
      await runCommand(env, 'health', '--at', 'http://other.invalid:8000');
    } finally {
      server.close();
    }
    expect(authorizations).toEqual(['Bearer J8kq2vXw7RtY4mNp9ZcL', undefined]);
  },
  BUDGET_MS,
);

function toHeaders(token: string): Readonly<Record<string, string>> {
  return { Authorization: `Bearer ${token}` };
}
