/**
 * A store that is missing or empty beside a known identity: a loss, never a first start. Alone the node says so and
 * changes nothing, with members it heals, and the operator may go on without it by a file of that name.
 */
import {
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { StateResponse } from '../http/schemas.ts';
import { useClosables } from '../../test/support/closables.ts';
import { environment, freePort, NodeProcess, startedNode, until } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { volume } from '../../chaos/test/support/volume.ts';

const BUDGET_MS = 20_000;
const KEYS = 30;

/** Each takes something out of the state directory of a node that was killed. */
const LOSSES: readonly (readonly [string, (stateDir: string) => void, RegExp])[] = [
  [
    'data.mdb is cut to nothing',
    (stateDir) => truncateSync(join(stateDir, 'store', 'data.mdb')),
    /data\.mdb: the file is empty, although this directory had a store/,
  ],
  [
    'data.mdb is gone',
    (stateDir) => rmSync(join(stateDir, 'store', 'data.mdb')),
    /data\.mdb: the file is missing, although this directory had a store/,
  ],
  [
    'the store is gone as a whole',
    (stateDir) => rmSync(join(stateDir, 'store'), { recursive: true }),
    /data\.mdb: the file is missing, although this directory had a store/,
  ],
  [
    'the key of the node is gone',
    (stateDir) => rmSync(join(stateDir, 'identity.key')),
    /identity\.key: is missing, although this directory has a store/,
  ],
];

const nodes = useClosables<NodeProcess>();

describe.each(volume(LOSSES.slice(0, 1), LOSSES))('%s', (_what, lose, said) => {
  it('makes a lone node exit 3, say how to recover, and create nothing', async () => {
    const { node, env, stateDir } = await filled();
    lose(stateDir);
    const before = readdirSync(stateDir).toSorted();
    for (const _start of ['the first', 'the second']) {
      const from = node.output.length;
      node.start(env);
      expect(await node.ended(BUDGET_MS)).toBe(3);
      expect(node.output.slice(from)).toMatch(said);
      expect(node.output.slice(from)).toMatch(/restore .*(accept-loss|continue without them)/);
    }
    expect(readdirSync(stateDir).toSorted()).toEqual(before);
  }, 60_000);
});

it('an operator may accept the loss: it is recorded, and the permission counts once', async () => {
  const { node, env, stateDir, url } = await filled();
  truncateSync(join(stateDir, 'store', 'data.mdb'));
  writeFileSync(join(stateDir, 'accept-loss'), '');
  node.start(env);
  await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
  expect((await talk(keyUrl(url, 'key-1'))).status).toBe(404);
  expect((await talk(keyUrl(url, 'anew'), 'PUT', { value: 1 })).status).toBe(201);
  expect(existsSync(join(stateDir, 'accept-loss'))).toBe(false);
  const [record = ''] = readdirSync(stateDir).filter((name) => name.startsWith('loss-accepted-'));
  expect(readFileSync(join(stateDir, record), 'utf8')).toContain('the file is empty');
  await node.says('the operator accepted the loss of damaged records', BUDGET_MS);

  node.kill('SIGKILL');
  await node.ended(BUDGET_MS);
  truncateSync(join(stateDir, 'store', 'data.mdb'));
  node.start(env);
  expect(await node.ended(BUDGET_MS)).toBe(3);
}, 60_000);

it('has a new incarnation after each loss and in a copy, and keeps it over a restart', async () => {
  const { node, env, stateDir, url } = await filled();
  const runAndReadIncarnation = async (): Promise<unknown> => {
    node.start(env);
    await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
    await talk(keyUrl(url, 'anew'), 'PUT', { value: 1 });
    const { incarnation } = (await talk(keyUrl(url, 'anew'))).body;
    expect((await talk(`${url}/api/lattice/p2p/identity`)).body['incarnation']).toBe(incarnation);
    node.kill('SIGKILL');
    await node.ended(BUDGET_MS);
    return incarnation;
  };
  const loseStore = (): void => {
    truncateSync(join(stateDir, 'store', 'data.mdb'));
    writeFileSync(join(stateDir, 'accept-loss'), '');
  };

  expect(await runAndReadIncarnation()).toBeUndefined();
  loseStore();
  const first = await runAndReadIncarnation();
  expect([typeof first, await runAndReadIncarnation()]).toEqual(['string', first]);
  loseStore();
  const second = await runAndReadIncarnation();
  expect(second).not.toBe(first);

  // The operator reports the rollback of a snapshot.
  writeFileSync(join(stateDir, 'recovering'), '');
  const third = await runAndReadIncarnation();
  expect(third).not.toBe(second);

  // The node recognises a copy by the creation time of its key, which not every file system keeps.
  const { birthtimeNs, ctimeNs } = statSync(stateDir, { bigint: true });
  if (birthtimeNs === 0n || birthtimeNs === ctimeNs) return;
  cpSync(stateDir, `${stateDir}.copy`, { recursive: true });
  rmSync(stateDir, { recursive: true });
  renameSync(`${stateDir}.copy`, stateDir);
  expect(await runAndReadIncarnation()).not.toBe(third);
}, 60_000);

it('a store without a mark is marked, and its loss is noticed from then on', async () => {
  const { node, env, stateDir, url } = await filled();
  rmSync(join(stateDir, 'store.made'));
  node.start(env);
  await until(async () => ((await talk(keyUrl(url, 'key-1'))).status === 200 ? true : null), nodes);
  expect(existsSync(join(stateDir, 'store.made'))).toBe(true);
});

it('a node killed before it made its first store starts normally', async () => {
  const { node, env, stateDir, url } = await filled();
  rmSync(join(stateDir, 'store'), { recursive: true });
  rmSync(join(stateDir, 'store.made'));
  node.start(env);
  await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
});

it('a node with members heals from them, and says so until then', async () => {
  const peerPort = await freePort();
  const { node, env, stateDir, url } = await filled({ AETHEL_LATTICE_NODES: `http://127.0.0.1:${peerPort}` });
  const peer = new NodeProcess();
  nodes.push(peer);
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  const peerEnv = environment(peerPort, { AETHEL_LATTICE_NODES: url });
  node.start(env);
  peer.start(peerEnv);
  const areEqual = async (): Promise<true | null> => {
    const [ours, theirs] = await Promise.all([root(url), root(peerUrl)]);
    return ours === theirs ? true : null;
  };
  await until(areEqual, nodes);
  // A member that has never caught up ends no loss.
  await until(async () => (await talk(`${peerUrl}/ready`)).status === 200 || null, nodes);
  peer.kill('SIGTERM');
  node.kill('SIGKILL');
  await Promise.all([peer.ended(BUDGET_MS), node.ended(BUDGET_MS)]);
  rmSync(join(stateDir, 'store'), { recursive: true });

  node.start(env);
  await until(
    async () => (JSON.stringify((await talk(`${url}/ready`)).body).includes('healing') ? true : null),
    nodes,
  );
  expect((await talk(keyUrl(url, 'key-1'))).status).toBe(503);
  peer.start(peerEnv);
  await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes);
  await until(areEqual, nodes);
  for (let n = 0; n < KEYS; n += 1) expect((await talk(keyUrl(url, `key-${n}`))).body['value']).toBe(n);
}, 60_000);

it('a restored backup starts without complaint', async () => {
  const { node, env, stateDir, url } = await filled();
  cpSync(stateDir, `${stateDir}.backup`, { recursive: true });
  rmSync(join(stateDir, 'store'), { recursive: true });
  node.start(env);
  expect(await node.ended(BUDGET_MS)).toBe(3);
  rmSync(stateDir, { recursive: true });
  renameSync(`${stateDir}.backup`, stateDir);
  node.start(env);
  await until(async () => ((await talk(keyUrl(url, 'key-1'))).status === 200 ? true : null), nodes);
});

/** A node that was given keys, and was killed. */
async function filled(more: Readonly<Record<string, string>> = {}) {
  const { node, env, stateDir, url } = await startedNode(nodes, more);
  const entries = Array.from({ length: KEYS }, (_, n) => ({ key: `key-${n}`, value: n }));
  expect((await talk(`${url}/api/lattice/state?w=1`, 'POST', { entries })).status).toBe(200);
  node.kill('SIGKILL');
  await node.ended(BUDGET_MS);
  return { node, env, stateDir, url };
}

async function root(url: string): Promise<string> {
  return StateResponse.parse((await talk(`${url}/api/lattice/state`)).body).merkle_root;
}
