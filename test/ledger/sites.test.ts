/** The ledger's processes on real nodes: their API, their commands, and what they do when a node fails. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { openCluster, type RealCluster } from '../../chaos/lattice/cluster/open.ts';
import { poll } from '../../chaos/core/util/poll.ts';
import { Ledger, TWO_SITES, type LedgerProcess } from '../../chaos/lattice/ledger/sites.ts';
import { LatticeClient, type Json } from '../../client/index.ts';
import { Genesis } from '../../ledger/core/schema.ts';
import { Keys } from '../../ledger/keys.ts';

const WAIT_MS = 30_000;
const transfer = (id: string, amount: number) => ({ id, from: 'ana', to: 'bia', amount });

let cluster: RealCluster;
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

describe('a ledger that has lost its past', () => {
  let other: Ledger;
  let first: LedgerProcess;
  let second: LedgerProcess;
  let lattice: LatticeClient;
  /** north's chain, with its heartbeat */
  let prefix: string;
  const deleted = new Map<string, Json>();

  // A second ledger on the same nodes: ledgers with different keys do not disturb each other.
  beforeAll(async () => {
    lattice = new LatticeClient({ endpoints: cluster.nodes[0]?.url ?? '' });
    other = await Ledger.start({ cluster, sites: TWO_SITES, issued: { ana: 1_000, bia: 1_000 } });
    [first, second] = other.processes as [LedgerProcess, LedgerProcess];
    prefix = `${prefixOf(other)}/north/`;
    for (const [i, amount] of [496, 1, 1, 1, 1].entries())
      expect((await first.pay(transfer(`north.${i + 1}`, amount), WAIT_MS)).outcome).toBe('settled');
    await until(async () => (await second.report())?.accounts[0]?.balance === 500);
  }, 120_000);

  afterEach(async () => {
    for (const [key, value] of deleted) await lattice.put(key, value, { w: 'all' });
    deleted.clear();
    for (const one of [first, second]) {
      if (one.pid === null) await one.start();
      await one.untilServing();
    }
  }, 120_000);

  afterAll(() => other.close());

  it.each([
    ['its first entry', 1, 2],
    ['an entry in the middle', 3, 4],
    ['several entries', 2, 5],
  ])(
    'refuses to start without %s, and writes nothing into the gap',
    async (_, from, to) => {
      await first.kill();
      await remove(from, to, 'heartbeat');
      await first.start();
      await expectRefusal(first, 'incomplete', `Entry ${from} of north`);
      expect(await lattice.count({ start: slot(from), end: slot(to) })).toBe(0);
    },
    120_000,
  );

  it('refuses to start without the end of its chain, if its heartbeat has announced that', async () => {
    await until(async () => Number((await lattice.get(`${prefix}heartbeat`))?.value) >= 5);
    await first.kill();
    await remove(4, 1_000);
    await first.start();
    await expectRefusal(first, 'incomplete', 'Entry 4 of north');
  }, 120_000);

  it("refuses to start with a gap in another site's chain", async () => {
    await Promise.all([first.kill(), second.kill()]);
    await remove(2, 3);
    await second.start();
    await expectRefusal(second, 'incomplete', 'Entry 2 of north');
  }, 120_000);

  it('stops serving when one of its entries is deleted while it runs', async () => {
    await remove(2, 3);
    await expectRefusal(first, 'incomplete', 'Entry 2 of north');
  }, 120_000);

  it('refuses an edited genesis, and serves the original again', async () => {
    const file = join(other.directory, 'genesis.json');
    const text = readFileSync(file, 'utf8');
    const { sites, accounts } = Genesis.parse(JSON.parse(text));
    await first.kill();
    writeFileSync(file, JSON.stringify({ sites, accounts: [...accounts, { name: 'caio', shares: [0, 0] }] }));
    try {
      await first.start();
      await expectRefusal(first, 'wrong-genesis', prefix);
    } finally {
      await first.kill();
      writeFileSync(file, text);
    }
  }, 120_000);

  it('still knows its payments once everything is back', async () => {
    expect((await first.pay(transfer('north.1', 500), WAIT_MS)).outcome).toBe('id-reused');
    expect((await first.report())?.accounts[0]?.balance).toBe(500);
  });

  function slot(sequence: number): string {
    return prefix + String(sequence).padStart(12, '0');
  }

  /** Deletes north's entries from `from` up to, but without, `to`. They are put back after the test. */
  async function remove(from: number, to: number, ...others: readonly string[]): Promise<void> {
    for await (const { key, value } of lattice.list({ start: slot(from), end: slot(to) }))
      deleted.set(key, value);
    for (const key of [...deleted.keys(), ...others.map((name) => prefix + name)])
      await lattice.delete(key, { w: 'all' });
  }

  async function expectRefusal(site: LedgerProcess, status: string, reason: string): Promise<void> {
    let health: { readonly status?: string } = {};
    const isRefusing = async (): Promise<true | null> => {
      health = await fetch(`${site.url}/health`).then(
        async (answer) => (await answer.json()) as object,
        () => ({}),
      );
      return health.status === status || null;
    };
    await poll(isRefusing, { everyMs: 100, budgetMs: WAIT_MS });
    expect(health).toMatchObject({ status, reason: expect.stringContaining(reason) });
    const answer = await fetch(`${site.url}/transfers`, {
      method: 'POST',
      headers: { Authorization: `Bearer ${site.token}`, 'Content-Type': 'application/json' },
      body: JSON.stringify(transfer(`${site.site}.again`, 500)),
    });
    expect(await answer.json()).toMatchObject({ status: 503, detail: expect.stringContaining(reason) });
  }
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
  const sequence = ((await south.report())?.sites[1]?.sequence ?? 0) + 1;
  await lattice.put(`${prefixOf(ledger)}/south/${String(sequence).padStart(12, '0')}`, 'rival');
  expect((await south.pay(transfer('south.3', 1), 500)).outcome).toBe('pending');
  await until(async () => (await south.report())?.status === 'forked');
}, 60_000);

async function until(holds: () => Promise<boolean>): Promise<void> {
  expect(await poll(async () => (await holds()) || null, { everyMs: 100, budgetMs: WAIT_MS })).toBe(true);
}

function prefixOf({ directory }: Ledger): string {
  const genesis = Genesis.parse(JSON.parse(readFileSync(join(directory, 'genesis.json'), 'utf8')));
  return `ledger/${new Keys(genesis).genesisHash.slice(0, 16)}`;
}
