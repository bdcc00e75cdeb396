/** A member that missed a delete returns to a cluster that was restored after the tombstone had been collected. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { runCommand, startedNode, until, type NodeProcess } from '../../test/support/node-process.ts';
import { keyUrl, metricOf, talk } from '../../test/support/talk.ts';

const BUDGET_MS = 60_000;
const nodes: NodeProcess[] = [];
const directory = newDirectory();
const backup = join(directory, 'backup');
const oldStateDir = join(directory, 'old-member');
const lastStateDir = join(directory, 'last-member');

beforeAll(async () => {
  const last = await startedNode(nodes, { AETHEL_STATE_DIR: lastStateDir });
  const old = await startedNode(nodes, { AETHEL_STATE_DIR: oldStateDir, AETHEL_LATTICE_NODES: last.url });
  for (const key of ['deleted', 'kept'])
    await waitFor(async () => (await talk(`${keyUrl(last.url, key)}?w=2`, 'PUT', { value: 1 })).status < 300);
  const oldId = String((await talk(`${old.url}/api/lattice/p2p/status`)).body['peer_id']);
  await old.node.halt();

  await talk(`${keyUrl(last.url, 'deleted')}?w=1`, 'DELETE');
  const forget = { word: 'forget', members: [oldId] };
  await waitFor(async () => (await talk(`${last.url}/api/lattice/members`, 'POST', forget)).status === 200);
  await waitFor(async () => (await metricOf(last.url, 'aethel_state_tombstones')) === 0);

  await runCommand({}, 'backup', backup, '--at', last.url);
  await last.node.halt();
}, 3 * BUDGET_MS);

afterEach(() => Promise.all(nodes.splice(0).map((node) => node.close())));

it.each<[string, () => Promise<string>]>([
  ['a backup', () => startRestored(backup)],
  ['a salvaged store', async () => startRestored(await salvage(lastStateDir))],
  ['a salvaged backup', async () => startRestored(await salvage(backup))],
  ['a salvaged backup whose end is lost', async () => startRestored(await salvage(cutEnd(backup)))],
  ['a backup, into a running cluster', startAndRestoreOverHttp],
])(
  'keeps the value deleted after a restore of %s',
  async (_source, restore) => {
    const restoredUrl = await restore();
    const stateDir = join(newDirectory(), 'state');
    cpSync(oldStateDir, stateDir, { recursive: true });
    // The copy would wait for its former member, which is gone.
    writeFileSync(join(stateDir, 'accept-loss'), '');
    const returned = await startedNode(nodes, {
      AETHEL_STATE_DIR: stateDir,
      AETHEL_LATTICE_NODES: restoredUrl,
    });

    const urls = [restoredUrl, returned.url];
    await waitFor(async () => new Set(await Promise.all(urls.map(readRoot))).size === 1);
    for (const url of urls) {
      await waitFor(async () => (await talk(keyUrl(url, 'deleted'))).status !== 503);
      expect((await talk(keyUrl(url, 'deleted'))).status).toBe(404);
      expect((await talk(keyUrl(url, 'kept'))).status).toBe(200);
    }
  },
  2 * BUDGET_MS,
);

async function startRestored(file: string): Promise<string> {
  const env = { AETHEL_STATE_DIR: join(newDirectory(), 'state') };
  expect(await runCommand(env, 'restore', file)).toContain('records restored');
  return (await startedNode(nodes, env)).url;
}

async function startAndRestoreOverHttp(): Promise<string> {
  const { url } = await startedNode(nodes);
  expect(await runCommand({}, 'restore', backup, '--cluster', '--at', url)).toContain('1 keys written');
  return url;
}

async function salvage(source: string): Promise<string> {
  const file = join(newDirectory(), 'salvaged');
  await runCommand({}, 'salvage', source, '--out', file);
  return file;
}

function cutEnd(file: string): string {
  const damagedFile = join(newDirectory(), 'damaged');
  writeFileSync(damagedFile, readFileSync(file).subarray(0, -100));
  return damagedFile;
}

async function readRoot(url: string): Promise<unknown> {
  return (await talk(`${url}/api/lattice/p2p/status`)).body['merkle_root'];
}

function waitFor(condition: () => Promise<boolean>): Promise<boolean> {
  return until(async () => (await condition()) || null, nodes, BUDGET_MS);
}
