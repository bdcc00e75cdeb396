/** The ledger's processes on real nodes: their API, their commands, and what they do when a node fails. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openCluster, type Cluster } from '../../chaos/faults/cluster.ts';
import { poll } from '../../chaos/kernel/poll.ts';
import { Ledger, TWO_SITES, type LedgerProcess } from '../../chaos/lattice/ledger/sites.ts';
import { LatticeClient } from '../../client/index.ts';

const WAIT_MS = 30_000;
const transfer = (id: string, amount: number) => ({ id, from: 'ana', to: 'bia', amount });

let cluster: Cluster;
let ledger: Ledger;
let north: LedgerProcess;
let south: LedgerProcess;

beforeAll(async () => {
  const main = process.env['BUILT_NODE'] ?? '';
  cluster = await openCluster('processes', { nodes: 4, runId: `ledger-test-${process.pid}`, main });
  ledger = await Ledger.start({ cluster, sites: TWO_SITES, issued: { ana: 1_000, bia: 1_000 } });
  [north, south] = ledger.processes as [LedgerProcess, LedgerProcess];
}, 120_000);

afterAll(async () => {
  await ledger.close();
  await cluster.close();
});

it('answers bad input with a problem, and changes nothing', async () => {
  const before = (await north.report())?.accounts;
  const good = transfer('north.bad', 1);
  const post = async (body: unknown, token = north.token, query = '') => {
    const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' };
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    const { status, headers: got } = await fetch(`${north.url}/transfers${query}`, {
      method: 'POST',
      headers,
      body: text,
    });
    expect(got.get('Content-Type')).toContain('application/problem+json');
    return status;
  };
  const changes = [
    ...[0, -1, 1.5, '1', 2 ** 53, null].map((amount) => ({ amount })),
    ...['bad', 'west.1', 'north.', 'north.a/b'].map((id) => ({ id })),
    ...['ana', 'nobody', 'constructor'].map((to) => ({ to })),
    { memo: 'x' },
  ];
  for (const body of ['', '{', '[]', 'x'.repeat(2_000), ...changes.map((change) => ({ ...good, ...change }))])
    expect([body, await post(body)]).toEqual([body, 400]);
  expect([await post(good, 'wrong'), await post(good, north.token, '?wait_ms=-1')]).toEqual([401, 400]);
  expect((await fetch(`${north.url}/accounts`)).status).toBe(401);
  expect((await north.report())?.accounts).toEqual(before);
});

it('gives an id one outcome at both sites and after a kill, with a receipt that an export confirms', async () => {
  const paid = await north.pay(transfer('north.1', 700), WAIT_MS);
  expect(paid.outcome).toBe('settled');
  await north.kill();
  await north.start();
  await north.untilServing();
  expect(await north.pay(transfer('north.1', 700), WAIT_MS)).toEqual(paid);
  expect((await south.pay(transfer('north.1', 700), WAIT_MS)).outcome).toBe('settled');
  expect((await south.pay(transfer('north.1', 701), WAIT_MS)).outcome).toBe('id-reused');
  expect((await south.pay(transfer('south.1', 301), WAIT_MS)).outcome).toBe('no-funds');

  const text = JSON.stringify(paid);
  expect(await ledger.run(['receipt', '-'], text)).toEqual({
    exitCode: 0,
    output: expect.stringContaining('700 centavos'),
  });
  expect((await ledger.run(['receipt', '-'], text.replace(':700', ':900'))).exitCode).toBe(1);
  const file = join(ledger.directory, 'receipt.json');
  writeFileSync(file, text);
  const exported = await ledger.export('south');
  expect(await ledger.run(['audit', '-', file], exported)).toEqual({
    exitCode: 0,
    output: expect.stringContaining('1 settled'),
  });
  expect(await ledger.run(['audit', '-'], exported.replace(':700', ':900'))).toMatchObject({ exitCode: 1 });
}, 120_000);

it('refuses two names of one node as witnesses', async () => {
  const url = cluster.nodes[0]?.url ?? '';
  const words = [
    'serve',
    '--site',
    'north',
    '--port',
    '0',
    '--witness',
    url,
    url.replace('127.0.0.1', 'localhost'),
  ];
  expect(await ledger.run(words)).toEqual({
    exitCode: 2,
    output: expect.stringContaining('different nodes'),
  });
});

it('pauses a site while one of its nodes is down, and shows its share as frozen', async () => {
  await cluster.nodes[1]?.kill();
  expect((await north.pay(transfer('north.2', 1), 500)).outcome).toBe('pending');
  await until(async () => (await south.report())?.sites[0]?.frozen === true);
  expect((await north.report())?.status).toBe('paused');
  expect((await south.pay({ id: 'south.2', from: 'bia', to: 'ana', amount: 501 }, WAIT_MS)).outcome).toBe(
    'funds-unreachable',
  );
  await cluster.nodes[1]?.start();
  await until(async () => (await north.report())?.status === 'serving');
}, 120_000);

it('pauses an idle site that reaches none of its nodes', async () => {
  const nodes = cluster.nodes.slice(2);
  await Promise.all(nodes.map((node) => node.kill()));
  await until(async () => (await south.report())?.status === 'paused');
  await Promise.all(nodes.map((node) => node.start()));
  await until(async () => (await south.report())?.status === 'serving');
}, 120_000);

it('stops a site whose next slot holds something else, and says so', async () => {
  const lattice = new LatticeClient({ endpoints: cluster.nodes[2]?.url ?? '' });
  const keys = [];
  for await (const key of lattice.keys({ prefix: 'ledger/' })) keys.push(key);
  const sequence = ((await south.report())?.sites[1]?.sequence ?? 0) + 1;
  await lattice.put(`ledger/${keys[0]?.split('/')[1]}/south/${String(sequence).padStart(12, '0')}`, 'rival');
  expect((await south.pay(transfer('south.3', 1), 500)).outcome).toBe('pending');
  await until(async () => (await south.report())?.status === 'forked');
}, 60_000);

async function until(holds: () => Promise<boolean>): Promise<void> {
  expect(await poll(async () => (await holds()) || null, { everyMs: 100, budgetMs: WAIT_MS })).toBe(true);
}
