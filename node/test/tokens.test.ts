/** Tokens with rights of their own, made and revoked while a node runs. */
import { join } from 'node:path';
import { runTokenCommand } from '../cli/token-command.ts';
import { useClosables } from '../../test/support/closables.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { environment, freePort, NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 60_000;
const nodes = useClosables<NodeProcess>();

it(
  'a running node takes a new token, and refuses a revoked one',
  async () => {
    const file = join(newDirectory(), 'api.tokens');
    const first = runTokenCommand(['add', 'first', 'read', 'write:a/'], file);
    const { url } = await startedNode(nodes, { AETHEL_API_TOKENS_FILE: file, AETHEL_API_READS: 'open' });
    const put = async (token: string, key: string): Promise<number> =>
      (await talk(keyUrl(url, key), 'PUT', { value: 1 }, { Authorization: `Bearer ${token}` })).status;
    expect(await put(first, 'a/1')).toBe(201);
    expect(await put(first, 'b/1')).toBe(403);
    expect((await talk(keyUrl(url, 'a/1'), 'PUT', { value: 1 })).status).toBe(401);

    const second = runTokenCommand(['add', 'second', 'write'], file);
    runTokenCommand(['revoke', 'first'], file);
    await until(async () => ((await put(second, 'b/1')) < 300 ? true : null), nodes, BUDGET_MS);
    // The node may have read the file between the two commands.
    await until(async () => ((await put(first, 'a/1')) === 401 ? true : null), nodes, BUDGET_MS);
  },
  2 * BUDGET_MS,
);

it(
  'a node refuses a token that was revoked while it started',
  async () => {
    const file = join(newDirectory(), 'api.tokens');
    const headers = { Authorization: `Bearer ${runTokenCommand(['add', 'leaked', 'write'], file)}` };
    const node = new NodeProcess();
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    nodes.push(node);
    node.start(environment(port, { AETHEL_API_TOKENS_FILE: file }));
    // The node listens after it has read its settings, and before it loads its state.
    await until(() => talk(`${url}/health`), nodes, BUDGET_MS);
    runTokenCommand(['revoke', 'leaked'], file);
    const put = async (): Promise<number> =>
      (await talk(keyUrl(url, 'a'), 'PUT', { value: 1 }, headers)).status;
    await until(async () => ((await put()) === 401 ? true : null), nodes, BUDGET_MS);
  },
  2 * BUDGET_MS,
);

it(
  'a watch gets nothing once its token is refused',
  async () => {
    const file = join(newDirectory(), 'api.tokens');
    const bearer = (name: string, role: string) => ({
      Authorization: `Bearer ${runTokenCommand(['add', name, role], file)}`,
    });
    const reader = bearer('reader', 'read');
    const writer = bearer('writer', 'write');
    const node = new NodeProcess();
    const port = await freePort();
    const url = `http://127.0.0.1:${port}`;
    nodes.push(node);
    node.start(environment(port, { AETHEL_API_TOKENS_FILE: file }));
    await node.says('LATTICE READY', BUDGET_MS);
    const watch = await fetch(`${url}/api/lattice/watch`, { headers: reader });
    let delivered = '';
    const ended = (async () => {
      for await (const chunk of watch.body ?? []) delivered += Buffer.from(chunk as Uint8Array).toString();
    })().catch(() => undefined);
    runTokenCommand(['revoke', 'reader'], file);
    await until(
      async () => (await talk(keyUrl(url, 'k'), 'GET', undefined, reader)).status === 401 || null,
      nodes,
    );
    expect((await talk(keyUrl(url, 'k'), 'PUT', { value: 'secret' }, writer)).status).toBe(201);
    await ended;
    expect([watch.status, delivered.includes('secret')]).toEqual([200, false]);
  },
  BUDGET_MS,
);
