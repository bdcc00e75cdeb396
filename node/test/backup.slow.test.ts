/**
 * A backup of a node while clients write: it is the state of one moment, is restored with all versions and signatures,
 * and takes a cluster back.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTER_KEY } from '../../test/support/cluster-keys.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { startedNode, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';

const MAIN = process.env['BUILT_NODE'] ?? '';
const KEYS = 3_000;
const BATCH = 500;
const BIG = 'x'.repeat(5_000);
const nodes: NodeProcess[] = [];
const directory = newDirectory();
const file = join(directory, 'backup');
let url = '';

beforeAll(async () => {
  ({ url } = await startedNode(nodes));
  for (let n = 0; n < KEYS; n += BATCH) await write(url, n, n + BATCH, (i) => (i % 50 === 0 ? BIG : i));
}, 120_000);

afterAll(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.close()));
});

// First, before anything is deleted: a node's root changes when it collects tombstones.
it('restores the same state into an empty directory, and into no other', async () => {
  await talk(keyUrl(url, 'large'), 'PUT', { value: BIG });
  expect(aethel(['backup', file, '--at', url]).status).toBe(0);
  const stateDir = join(directory, 'state');
  expect(aethel(['restore', file], { AETHEL_STATE_DIR: stateDir })).toMatchObject({ status: 0 });
  expect(aethel(['restore', file], { AETHEL_STATE_DIR: stateDir }).stderr).toContain('is not empty');
  const signed = JSON.parse(aethel(['verify', file, '--json']).stdout) as { readonly root: string };
  const restored = await startedNode(nodes, { AETHEL_STATE_DIR: stateDir });
  const after = await talk(`${restored.url}/api/lattice/state`);
  expect(after.body['merkle_root']).toBe(signed.root);
  const [old, now] = await Promise.all([url, restored.url].map((one) => talk(keyUrl(one, 'large'))));
  expect(now?.body).toEqual({ ...old?.body, incarnation: expect.any(String) });
}, 120_000);

it('is whole although clients write, overwrite and delete meanwhile', async () => {
  const backup = spawn(process.execPath, [MAIN, 'backup', file, '--at', url], { env: {}, cwd: directory });
  const ended = once(backup, 'exit');
  let isOver = false;
  void ended.then(() => {
    isOver = true;
    return isOver;
  });
  for (let round = 0; !isOver; round += 1) {
    await write(url, round % KEYS, (round % KEYS) + 20, () => `round ${round}`);
    await talk(keyUrl(url, `k/${(round * 7) % KEYS}`), 'DELETE');
  }
  expect((await ended)[0]).toBe(0);
  expect(aethel(['verify', file])).toMatchObject({ status: 0, stdout: expect.stringContaining('valid:') });
}, 120_000);

it('is found to be damaged when a byte of a record has changed', () => {
  const bytes = readFileSync(file);
  const at = bytes.indexOf('"k/1');
  const middle = at < 0 ? Math.floor(bytes.length / 2) : at;
  bytes[middle] = (bytes[middle] ?? 0) ^ 1;
  const damaged = join(directory, 'damaged');
  writeFileSync(damaged, bytes);
  expect(aethel(['verify', damaged])).toMatchObject({
    status: 7,
    stdout: expect.stringContaining('invalid:'),
  });
  const env = { AETHEL_STATE_DIR: join(directory, 'nothing') };
  expect(aethel(['restore', damaged], env).status).toBe(3);
}, 120_000);

it('takes a running cluster back: old values return, and other keys go only when asked', async () => {
  for (const key of ['gone', 'changed']) await talk(keyUrl(url, key), 'PUT', { value: key });
  expect(aethel(['backup', file, '--at', url]).status).toBe(0);
  await talk(keyUrl(url, 'gone'), 'DELETE');
  await talk(keyUrl(url, 'changed'), 'PUT', { value: 'other' });
  await talk(keyUrl(url, 'later'), 'PUT', { value: 1 });
  expect(aethel(['restore', file, '--cluster', '--at', url]).stdout).toContain('2 keys written, 0 deleted');
  expect([await valueOf('gone'), await valueOf('changed'), await valueOf('later')]).toEqual([
    'gone',
    'changed',
    1,
  ]);
  const again = aethel(['restore', file, '--cluster', '--delete-others', '--at', url]);
  expect(again.stdout).toContain('0 keys written, 1 deleted');
  expect(await valueOf('later')).toBeUndefined();
}, 120_000);

it('rolls back a value that is too deeply nested for a batch, and the keys beside it', async () => {
  const deep: unknown = JSON.parse(`${'['.repeat(127)}${']'.repeat(127)}`);
  expect((await talk(keyUrl(url, 'deep'), 'PUT', { value: deep })).status).toBe(201);
  await talk(keyUrl(url, 'beside'), 'PUT', { value: 1 });
  expect(aethel(['backup', file, '--at', url]).status).toBe(0);
  for (const key of ['deep', 'beside']) await talk(keyUrl(url, key), 'DELETE');
  expect(aethel(['restore', file, '--cluster', '--at', url]).stdout).toContain('2 keys written');
  expect([await valueOf('deep'), await valueOf('beside')]).toEqual([deep, 1]);
}, 120_000);

it('takes a value back with the time at which it expires', async () => {
  const expiresAt = Date.now() + 3_600_000;
  await talk(keyUrl(url, 'lease'), 'PUT', { value: 'held', expires_at: expiresAt });
  expect(aethel(['backup', file, '--at', url]).status).toBe(0);
  expect(aethel(['restore', file, '--cluster', '--at', url]).stdout).toContain('0 keys written');
  await talk(keyUrl(url, 'lease'), 'PUT', { value: 'held' });
  expect(aethel(['restore', file, '--cluster', '--at', url]).stdout).toContain('1 keys written');
  expect((await talk(keyUrl(url, 'lease'))).body).toMatchObject({ value: 'held', expires_at: expiresAt });
}, 120_000);

async function valueOf(key: string): Promise<unknown> {
  return (await talk(keyUrl(url, key))).body['value'];
}

async function write(
  at: string,
  from: number,
  to: number,
  valueOfKey: (i: number) => unknown,
): Promise<void> {
  const entries = Array.from({ length: to - from }, (_, i) => ({
    key: `k/${from + i}`,
    value: valueOfKey(from + i),
  }));
  expect((await talk(`${at}/api/lattice/state`, 'POST', { entries })).status).toBe(200);
}

function aethel(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): { readonly status: number | null; readonly stdout: string; readonly stderr: string } {
  const given = { AETHEL_CLUSTER_KEY: CLUSTER_KEY, ...env };
  return spawnSync(process.execPath, [MAIN, ...args], { env: given, cwd: directory, encoding: 'utf8' });
}
