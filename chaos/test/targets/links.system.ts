/** Links, stable endpoints, clocks and hogs on real containers: those of chaos/examples/shop. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { Lab } from 'aethel-chaos';
import 'aethel-chaos/jest';
import pg from 'pg';
import { docker } from '../support/docker.ts';
import { lab as command, ROOT, scratch } from './lab.ts';

const SHOP = path.join(ROOT, 'chaos/examples/shop');
const shop = Lab.target(path.join(SHOP, 'target.yml'))
  .resultsIn(scratch)
  .prepareFor({ clock: 'api', jumpMs: 1, driftPpm: 0 })
  .shared();

describe('in a shared project', () => {
  let logs = '';
  let last: Lab;
  afterEach(async () => {
    logs = await last.node('db').logs();
  });
  afterAll(() => shop.close());

  it('a link spares the other clients, takes a predicate, and shows the server who dials', async () => {
    const lab = await shop.start();
    last = lab;
    const sql = async (query: string) =>
      (await lab.node('db').exec(['psql', '-U', 'shop', '-Atc', query, 'postgres'])).output;
    const own = (await lab.node('api').exec(['hostname', '-i'])).output.trim();
    expect(await sql('select distinct client_addr from pg_stat_activity')).toContain(own);
    const asked: string[] = [];
    const match = (request: string): boolean => asked.push(request) > 3;
    await (await lab.link('worker', 'db').loseRequest({ match })).heal();
    expect(asked.filter((request) => !request.includes('update orders'))).toEqual([]);
    await expect(lab).toPass();
  });

  it("the user's afterEach has had the lab, and a status comes in place of the API's answer", async () => {
    expect(logs).toContain('ready to accept connections');
    const lab = await shop.start();
    last = lab;
    const { host, port } = await lab.node('proxy').endpoint();
    await lab.link('proxy', 'api').status(418, { http: 'GET /health', first: 2 });
    const statuses: number[] = [];
    for (let i = 0; i < 3; i += 1) statuses.push((await fetch(`http://${host}:${port}/health`)).status);
    expect(statuses).toEqual([418, 418, 200]);
    await expect(lab).toPass();
  });

  it('the proxy is there again after a restart of either end, and a cut still holds in front of it', async () => {
    const lab = await shop.claims({ recovery: '30s' }).start();
    last = lab;
    const slow = { link: 'db', from: 'api', latency: '20ms', for: '1s' } as const;
    await lab.run([{ kill: 'db', for: '1s' }, { 'restart-elsewhere': 'api', for: '1s' }, slow]);
    await lab.run([
      { isolate: 'db', ports: ['sql'], direction: 'in', for: '2s' },
      { latency: 'db', by: 20, for: '1s' },
    ]);
    await expect(lab).toPass();
  });

  it('a statement fails with an error of the database', async () => {
    const lab = await shop.start();
    last = lab;
    await (await lab.link('api', 'db').error('deadlock', { request: 'INSERT INTO orders' })).heal();
    await lab.run([{ link: 'redis', from: 'worker', error: 'read-only' }]);

    expect(await lab.node('db').logs()).toContain('an error that the chaos lab has injected');
    await expect(lab).toPass();
  });

  it('a clock jumps, and hogs run', async () => {
    const lab = await shop.start();
    last = lab;
    await lab.run([
      { clock: 'api', jumpMs: 60_000, driftPpm: 0, for: '4s' },
      { 'cpu-hog': 'api', hogs: 1, for: '3s' },
    ]);
    await expect(lab).toPass();
  });

  it('a fault that hits no request is not proven', async () => {
    const lab = await shop.start();
    last = lab;
    await expect((await lab.link('api', 'db').loseResponse({ match: 'drop table' })).heal()).rejects.toThrow(
      /0 times.*drop table.*observed requests were like .*INSERT/s,
    );
  });
});

it('a port on which nobody listens refuses connections, also behind a proxy', async () => {
  const services = { proxy: { ports: { http: 80 } }, api: { ports: { api: 3000, closed: 3001 } } };
  const fields = { services, clients: { port: 'http' }, steady: { http: 'GET /' } };
  await using lab = await Lab.compose(path.join(SHOP, 'compose.yml')).use(fields).resultsIn(scratch).start();
  const { output } = await lab
    .node('proxy')
    .exec(['bash', '-c', ': </dev/tcp/api/3000 && : </dev/tcp/api/3001']);
  expect(output).toMatch(/3001: Connection refused/);
});

it("faults of PostgreSQL in testcontainers hit a pool in the test's process", async () => {
  // Without a registry there is no Ryuk.
  if ('AETHEL_BASE_IMAGE' in process.env) process.env['TESTCONTAINERS_RYUK_DISABLED'] = 'true';
  const { GenericContainer, Wait } = await import('testcontainers');
  await docker(['compose', '--file', path.join(SHOP, 'compose.yml'), 'build', 'db']);
  const start =
    '[ -e $PGDATA ] || { initdb -U shop -N && echo "host all all all trust" >>$PGDATA/pg_hba.conf; }';
  await using db = await new GenericContainer('shop-servers')
    .withUser('postgres')
    .withEnvironment({ PGDATA: '/data/pg' })
    .withCommand(['sh', '-c', `${start}; exec postgres -h "*"`])
    .withExposedPorts(5432)
    .withWaitStrategy(Wait.forLogMessage('ready to accept'))
    .start();
  const ready = { command: ['pg_isready', '-h', '127.0.0.1'] };
  await using lab = await Lab.containers({ db })
    .use({ services: { db: { ready } } })
    .resultsIn(scratch)
    .start();
  const limits = { query_timeout: 2_000, connectionTimeoutMillis: 2_000, idleTimeoutMillis: 0 };
  const pool = new pg.Pool({
    ...(await lab.node('db').endpoint()),
    user: 'shop',
    database: 'postgres',
    ...limits,
  });
  const ask = (): Promise<string> => pool.query('select 1').then(() => 'ok', String);
  pool.on('error', () => undefined);
  const faults = [
    [() => lab.link('test', 'db').latency('3s', { on: 'response' }), /Query read timeout/],
    [() => lab.latency('db', '2s'), /Query read timeout/],
    [() => lab.partition('db'), /Query read timeout/],
    [() => lab.kill('db'), /ECONNRESET|terminated/],
  ] as const;
  for (const [inject, error] of faults) {
    expect(await ask()).toBe('ok');
    await using _fault = await inject();
    expect(await ask()).toMatch(error);
  }
  expect(await ask()).toBe('ok');
  await pool.end();
  await expect(lab).toPass();
});

it('`target check` says which faults a service cannot take, and refuses a scenario with one', async () => {
  await docker(['import', '/dev/null', 'aethel-target/empty']);
  const file = (name: string, content: object): string => {
    writeFileSync(path.join(scratch, name), JSON.stringify(content));
    return path.join(scratch, name);
  };
  const bare = { image: 'aethel-target/empty', networks: { default: { ipv4_address: '10.213.58.2' } } };
  const compose = [file('compose.json', { services: { bare }, networks: { default: {} } })];
  const target = {
    name: 'bare',
    compose,
    services: { bare: { ports: { tcp: 80 } } },
    clients: { port: 'tcp' },
    steady: { connect: true },
  };
  const said = await command(0, ['target', 'check', file('target.json', target)]);
  expect(said.match(/does not support the fault .*/g)).toEqual([
    'does not support the fault restart-elsewhere: the service has a fixed IP address (`ipv4_address`)',
    'does not support the fault clock: its image has no shell (/bin/sh)',
    'does not support the fault cpu-hog: its image has no shell (/bin/sh)',
  ]);
  const gate = [{ scenario: file('move.json', { name: 'move', steps: [{ 'restart-elsewhere': 'bare' }] }) }];
  await expect(command(0, ['target', 'check', file('target.json', { ...target, gate })])).rejects.toThrow(
    'has a fixed IP address',
  );
  await docker(['rmi', 'aethel-target/empty']);
});

it("a target's own protocol names the requests in the proxy's container", async () => {
  const protocolFile = path.join(scratch, 'protocol.mjs');
  writeFileSync(
    protocolFile,
    `export default {
      name: 'own',
      recognize: (data) => data.includes('GET /products'),
      createParser: () => ({
        parseClientData: ({ length }) => ({ length, request: { name: 'browse', kind: 'read' } }),
        parseServerData: ({ length }) => ({ length }),
      }),
    };`,
  );
  const targetFile = path.join(scratch, 'own-protocol.yml');
  const target = {
    name: 'shop',
    compose: [path.join(SHOP, 'compose.yml')],
    services: { proxy: { ports: { http: 80 } }, api: { ports: { api: 3000 } } },
    clients: { port: 'http' },
    steady: { http: 'GET /products' },
    protocols: [protocolFile],
  };
  writeFileSync(targetFile, JSON.stringify(target));
  const lab = await Lab.target(targetFile).resultsIn(scratch).start();

  await (await lab.link('proxy', 'api').loseRequest({ request: 'browse' })).heal();

  await expect(lab).toPass();
});
