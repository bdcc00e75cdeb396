/** One bad page costs only what was on it: at a running node, after a restart, and in a cluster. */
import { execFile } from 'node:child_process';
import { closeSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { LOST_CONTROL_TOTAL } from '../storage/control-total.ts';
import { HEADER_KEY, openDatabase, readHeader, encodeStoredHeader } from '../storage/lmdb-environment.ts';
import { readLoss } from '../storage/state-directory.ts';
import { useClosables } from '../../test/support/closables.ts';
import { environment, freePort, NodeProcess, until } from '../../test/support/node-process.ts';
import { keyUrl, talk } from '../../test/support/talk.ts';
import { needs, SIGNALS } from '../../chaos/test/support/requirements.ts';

const MAIN = process.env['BUILT_NODE'] ?? '';
const BUDGET_MS = 60_000;
const PAGE = 4_096;
const BATCH = 500;

interface Member {
  readonly node: NodeProcess;
  readonly env: Readonly<Record<string, string>>;
  readonly url: string;
  readonly stateDir: string;
}

const nodes = useClosables<NodeProcess>();

it('a lone node with a bad page gets back at least 9,900 of 10,000 values', async () => {
  const [a] = await members(1);
  await serve(a);
  await fill(a, 10_000);
  const id = await idOf(a);
  await stop(a);
  zeroPageOf(a, 5_250);
  const damaged = readFileSync(fileOf(a));
  a.node.start(a.env);
  expect(await a.node.ended(BUDGET_MS)).toBe(3);

  const salvage = await aethel(a, 'salvage', '--out', 'salvaged');
  expect(salvage).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/\d+ entries are damaged.*bad pages/),
  });
  expect(readFileSync(fileOf(a)).equals(damaged)).toBe(true);
  expect((await aethel(a, 'salvage', '--out', fileOf(a))).code).toBe(3);
  expect((await aethel(a, 'restore', 'salvaged', '--replace')).code).toBe(0);

  await serve(a);
  expect((await valuesAt(a)).length).toBeGreaterThanOrEqual(9_900);
  expect((await talk(`${a.url}/api/lattice/p2p/identity`)).body['incarnation']).toEqual(expect.any(String));
  expect(await idOf(a)).toBe(id);
  expect((await talk(keyUrl(a.url, 'later'), 'PUT', { value: 1 })).status).toBe(201);
  expect((await aethel(a, 'restore', 'salvaged', '--replace')).stderr).toContain('in use by another process');
  expect((await aethel(a, 'salvage', '--out', 'again')).stderr).toContain('stop that node first');
}, 240_000);

it('three members with three different bad pages get back all values, and no deleted one', async () => {
  const all = await members(3);
  const [a] = all;
  await serve(...all);
  await fill(a, 10_001, 300, '?w=3');
  expect((await talk(`${keyUrl(a.url, 'key-10000')}?w=3`, 'DELETE')).status).toBe(200);
  await stop(...all);
  for (const [i, member] of all.entries()) zeroPageOf(member, 2_250 + 3_000 * i);
  for (const { node, env } of all) node.start(env);
  await until(async () => /every reachable member has lost/.exec(await readiness(a)), nodes, BUDGET_MS);
  expect(await aethel(a, 'doctor')).toMatchObject({
    code: 7,
    stdout: expect.stringContaining('aethel salvage'),
  });
  await stop(...all);

  expect((await aethel(a, 'salvage', ...all.map(({ stateDir }) => stateDir), '--out', 'merged')).code).toBe(
    0,
  );
  expect((await aethel(a, 'restore', 'merged', '--replace')).code).toBe(0);

  await serve(...all);
  for (const member of all) expect(await valuesAt(member)).toHaveLength(10_000);
  expect((await talk(`${keyUrl(a.url, 'later')}?w=all`, 'PUT', { value: 1 })).body['acks']).toBe(3);
  expect(await readiness(all[1] ?? a)).toContain('data.mdb.damaged-');
}, 300_000);

it.each([
  ['a page', (member: Member) => zeroPageOf(member, 250)],
  ['a byte', (member: Member) => overwrite(member, 250, (at) => [at, Buffer.from('X')])],
])(
  'new nodes do not end the loss of %s, and are not ready either, until the operator accepts it',
  async (_what, damage) => {
    const [a, ...newcomers] = await members(3);
    a.node.start(a.env);
    await until(
      async () => (await talk(`${a.url}/api/lattice/state`)).status === 200 || null,
      nodes,
      BUDGET_MS,
    );
    await fill(a, 1_000, 300, '?w=1');
    await stop(a);
    damage(a);
    a.node.start(a.env);
    await until(async () => /healing/.exec(await readiness(a)), nodes, BUDGET_MS);
    for (const { node, env } of newcomers) node.start(env);
    // Without the damage, they would be ready a second after they had met. The log names conditions every 5 s.
    for (const { node } of newcomers) await node.says(/member_healing/, BUDGET_MS);
    for (const { url } of [a, ...newcomers]) expect((await talk(`${url}/ready`)).status).toBe(503);

    // A write of its own and a restart do not make a new node an old one.
    const b = newcomers[0] ?? a;
    await fill(b, 1, 300, '?w=1');
    await stop(b);
    const restartedAt = b.node.output.length;
    b.node.start(b.env);
    await until(async () => /member_healing/.exec(b.node.output.slice(restartedAt)), nodes, BUDGET_MS);
    expect((await talk(`${b.url}/ready`)).status).toBe(503);

    // Not even a node that has caught up on its own ends the loss.
    await stop(a);
    await serving(b);
    const from = a.node.output.length;
    a.node.start(a.env);
    await until(async () => ((await rootOf(a)) === (await rootOf(b)) ? true : null), nodes, BUDGET_MS);
    await until(async () => /Not ready.*healing/.exec(a.node.output.slice(from)), nodes, BUDGET_MS);
    expect((await talk(keyUrl(a.url, 'key-1'))).status).toBe(503);

    await stop(a);
    writeFileSync(join(a.stateDir, 'accept-loss'), '');
    await serve(a);
    expect(readdirSync(a.stateDir).join()).toContain('loss-accepted-');
  },
  240_000,
);

it('one sound member from before the loss is enough for two that lost their stores', async () => {
  const all = await members(3);
  await serve(...all);
  await fill(all[0], 100, 300, '?w=3');
  await stop(...all);
  for (const member of all.slice(1)) rmSync(fileOf(member));
  await serve(...all);
  for (const member of all) expect(await valuesAt(member)).toHaveLength(100);
}, 240_000);

it('a directory that 1.0 left while it healed is still healing, and does not trust its list of members', async () => {
  const [a, b] = await members(2);
  b?.node.start(b.env);
  await serve(a);
  await stop(a);
  // 1.0 has no file `store.lost`. It leaves a control total that never fits.
  const db = openDatabase(join(a.stateDir, 'store'));
  const { meta } = readHeader(db) ?? {};
  if (meta !== undefined) await db.put(HEADER_KEY, encodeStoredHeader({ meta, total: LOST_CONTROL_TOTAL }));
  await db.close();
  rmSync(join(a.stateDir, 'members.json'));
  await b?.node.halt();
  a.node.start(a.env);
  await until(async () => /healing/.exec(await readiness(a)), nodes, BUDGET_MS);
  expect(readLoss(a.stateDir)).toMatchObject({ members: null });
}, 240_000);

it('under an operator, a member that never wrote gets its store back', async () => {
  const plain = await members(2);
  const init = await aethel(plain[0], 'operator', 'init', '--operator', 'operator');
  const [, key = ''] = /AETHEL_OPERATOR_KEY=(\w+)/.exec(init.stdout) ?? [];
  const [a = plain[0], b = a] = plain.map((one) => ({
    ...one,
    env: { ...one.env, AETHEL_OPERATOR_KEY: key },
  }));
  for (const { node, env } of [a, b]) node.start(env);
  for (const { node } of [a, b]) await node.says('LATTICE READY', BUDGET_MS);
  const ids = [await idOf(a), await idOf(b)];
  expect((await aethel(a, 'member', 'admit', ...ids, '--operator', 'operator')).code).toBe(0);
  await fill(a, 100, 300, '?w=2');
  await b.node.halt();
  rmSync(fileOf(b));
  await serve(b);
  expect(await valuesAt(b)).toHaveLength(100);
  expect(b.node.output).toContain('which knew this node before');
}, 240_000);

needs(SIGNALS).it(
  'a running node with a bad page lists, watches and backs up the rest, and names what it omits',
  async () => {
    const [a] = await members(1);
    await serve(a);
    await fill(a, 2_000, 1_000);
    expect((await aethel(a, 'backup', 'monday')).code).toBe(0);
    await stop(a);
    await serve(a);
    zeroPageOf(a, 1_250);

    const list = await aethel(a, 'list', '--json');
    const omitted: readonly string[] = list.stderr.match(/key-\d+/g) ?? [];
    expect([list.code, omitted.includes('key-1250'), omitted.length < 4]).toEqual([7, true, true]);
    expect(list.stdout.trim().split('\n')).toHaveLength(2_000 - omitted.length);
    expect((await aethel(a, 'list', '--keys')).stdout.trim().split('\n')).toHaveLength(2_000);
    // A client that has not asked for it never gets a page with a hole.
    expect((await talk(`${a.url}/api/lattice/state?entries=1&prefix=key-125`)).status).toBe(503);
    expect(await readiness(a)).toContain('values are damaged');
    expect((await aethel(a, 'doctor')).code).toBe(7);

    const watch = new NodeProcess();
    nodes.push(watch);
    watch.start(a.env, ['watch', '--all', '--json']);
    await watch.says('"type":"live"', BUDGET_MS);
    await watch.says('damaged at this node: key-1250', BUDGET_MS);
    watch.kill('SIGINT');
    expect(await watch.ended(BUDGET_MS)).toBe(7);

    expect((await talk(keyUrl(a.url, 'key-1250'), 'DELETE')).status).toBe(503);
    expect((await talk(keyUrl(a.url, 'later'), 'PUT', { value: 1 })).status).toBe(201);

    const backup = await aethel(a, 'backup', 'monday');
    expect([backup.code, backup.stderr.match(/key-\d+/g)?.toSorted()]).toEqual([7, omitted.toSorted()]);
    expect((await aethel(a, 'verify', 'monday.incomplete')).stdout).toContain(
      `${2_001 - omitted.length} keys`,
    );
    await stop(a);
    expect((await aethel(a, 'salvage', 'monday', 'monday.incomplete', '--out', 'both')).stdout).toContain(
      '2001 keys',
    );
  },
  240_000,
);

/** Nodes that have each other's addresses, and do not run yet. */
async function members(count: number): Promise<readonly [Member, ...Member[]]> {
  const ports: number[] = [];
  while (ports.length < count) ports.push(await freePort());
  const urlOf = (port: number): string => `http://127.0.0.1:${port}`;
  const all = ports.map((port): Member => {
    const node = new NodeProcess();
    nodes.push(node);
    const stateDir = join(node.directory, 'state');
    const others = ports.filter((other) => other !== port).map(urlOf);
    const env = environment(port, { AETHEL_STATE_DIR: stateDir, AETHEL_LATTICE_NODES: others.join() });
    return { node, env, stateDir, url: urlOf(port) };
  });
  return all as [Member, ...Member[]];
}

async function serve(...all: readonly Member[]): Promise<void> {
  for (const { node, env } of all) node.start(env);
  for (const member of all) await serving(member);
}

async function serving({ url }: Member): Promise<void> {
  await until(async () => (await talk(`${url}/ready`)).status === 200 || null, nodes, BUDGET_MS);
}

async function stop(...all: readonly Member[]): Promise<void> {
  for (const { node } of all) node.kill('SIGTERM');
  for (const { node } of all) expect(await node.ended(BUDGET_MS)).toBe(0);
}

async function fill({ url }: Member, count: number, bytes = 300, query = ''): Promise<void> {
  for (let from = 0; from < count; from += BATCH) {
    const entries = Array.from({ length: Math.min(BATCH, count - from) }, (_, i) => ({
      key: `key-${from + i}`,
      value: `the value of ${from + i} `.padEnd(bytes, 'x'),
    }));
    // Members count only once they have admitted each other.
    const write = async () =>
      (await talk(`${url}/api/lattice/state${query}`, 'POST', { entries })).status === 200;
    await until(async () => (await write()) || null, nodes, BUDGET_MS);
  }
}

/** The keys, each of which must have its own value. */
async function valuesAt(member: Member): Promise<readonly string[]> {
  const lines = (await aethel(member, 'list')).stdout.trim().split('\n');
  expect(lines.filter((line) => !/^key-(\d+)\t"the value of \1 x+"$/.test(line))).toEqual([]);
  return lines;
}

async function readiness({ url }: Member): Promise<string> {
  return JSON.stringify((await talk(`${url}/ready`)).body);
}

async function rootOf({ url }: Member): Promise<unknown> {
  return (await talk(`${url}/api/lattice/state`)).body['merkle_root'];
}

async function idOf({ url }: Member): Promise<string> {
  return String((await talk(`${url}/api/lattice/p2p/status`)).body['peer_id']);
}

function fileOf({ stateDir }: Member): string {
  return join(stateDir, 'store', 'data.mdb');
}

function zeroPageOf(member: Member, n: number): void {
  overwrite(member, n, (at) => [at - (at % PAGE), Buffer.alloc(PAGE)]);
}

/** Changes the file in place, at each copy of this value. */
function overwrite(member: Member, n: number, how: (at: number) => readonly [number, Buffer]): void {
  const content = readFileSync(fileOf(member));
  const text = `the value of ${n} `;
  expect(content.includes(text)).toBe(true);
  const file = openSync(fileOf(member), 'r+');
  for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + 1)) {
    const [position, bytes] = how(at);
    writeSync(file, bytes, 0, bytes.length, position);
  }
  closeSync(file);
}

function aethel({ node, env }: Member, ...words: readonly string[]) {
  return new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) => {
    execFile(
      process.execPath,
      [MAIN, ...words],
      { env, cwd: node.directory, maxBuffer: 2 ** 26 },
      (error, stdout, stderr) => resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}
