import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { toAddressGroup } from './connections.ts';
import { resolveClientLimits } from './limits.ts';
import { apiServer } from '../../../test/support/api-server.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { eventually } from '../../test/support/http-client.ts';
import type { HttpServer } from '../server/server.ts';
import { LOOPBACK_RANGE, needs } from '../../../chaos/test/support/requirements.ts';

const HEALTH = '/health';
const STATUS = '/api/lattice/p2p/status';
const KEY = '/api/lattice/state/k';
/** The real header is a signature. These tests need only its name. */
const MEMBER = 'x-member: x\r\n';

const servers: HttpServer[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

describe('connections beyond the limit', () => {
  it('replace the connections that were idle longest', async () => {
    const { open, get } = await start({ maxConnections: 4 });
    const idle = [await open(), await open(), await open(), await open()];
    expect(await get(idle[0], HEALTH)).toBe('200');
    const late = await open();
    expect(await get(late, HEALTH)).toBe('200');
    await eventually(() => idle[1]?.isClosed === true);
    expect(idle.map(({ isClosed }) => isClosed)).toEqual([false, true, false, false]);
    expect(await get(idle[0], HEALTH)).toBe('200');
  });

  needs(LOOPBACK_RANGE).it(
    'replace only connections of their own address when that one has the most',
    async () => {
      const { open, get } = await start({ maxConnections: 5 });
      const other = await open('127.0.0.2');
      const crowd: Client[] = [];
      for (let i = 0; i < 20; i += 1) crowd.push(await open('127.0.0.1'));
      await eventually(() => crowd.filter(({ isClosed }) => !isClosed).length === 4);
      expect(await get(other, KEY)).toBe('404');
      expect(await get(await open('127.0.0.3'), KEY)).toBe('404');
    },
  );

  needs(LOOPBACK_RANGE).it('replace connections of the address that has the most', async () => {
    const { open, get } = await start({ maxConnections: 5 });
    const few = [await open('127.0.0.2')];
    for (let i = 0; i < 4; i += 1) await open('127.0.0.1');
    for (let i = 0; i < 2; i += 1) few.push(await open('127.0.0.2'));
    for (const one of few) expect(await get(one, KEY)).toBe('404');
  });

  it('are served only health, readiness, status and member calls while all others are busy', async () => {
    const { open, get, busy } = await start({ maxConnections: 5, requests: 3 });
    for (let i = 0; i < 3; i += 1) await busy();
    for (const path of [HEALTH, STATUS, '/ready']) expect(await get(await open(), path)).toBe('200');
    expect(await get(await open(), '/api/lattice/state', MEMBER)).toBe('200');
    const late = await open();
    expect(await get(late, KEY)).toBe('503');
    expect(late.heard).toMatch(/Retry-After: 1/);
    expect(late.heard).toMatch(/urn:aethel:problem:unavailable/);
    await eventually(() => late.isClosed);
  });

  it('get a place on the same connection once there is room', async () => {
    const { open, get, busy } = await start({ maxConnections: 3 });
    const first = await busy();
    const late = await open();
    expect(await get(late, HEALTH)).toBe('200');
    first.socket.destroy();
    await eventually(() => first.isClosed);
    await eventuallyAsync(async () => (await get(late, KEY)) === '404');
  });

  it('do not close the idle connection of a member that was answered', async () => {
    const { open, get } = await start({ maxConnections: 2 });
    const member = await open();
    expect(await get(member, '/api/lattice/state', MEMBER)).toBe('200');
    for (let i = 0; i < 5; i += 1) await open();
    expect(await get(member, '/api/lattice/state', MEMBER)).toBe('200');
  });

  it('close the idle connection of a client that only claims to be a member', async () => {
    const { open, get } = await start({ maxConnections: 2 });
    const liar = await open();
    expect(await get(liar, `${KEY}/none`, MEMBER)).toBe('404');
    for (let i = 0; i < 2; i += 1) await open();
    await eventually(() => liar.isClosed);
  });

  it('close no busy connection while one is idle, however many come', async () => {
    const { open, get, busy } = await start({ maxConnections: 4 });
    const writer = await busy();
    for (let i = 0; i < 30; i += 1) await open();
    expect(await get(await open(), HEALTH)).toBe('200');
    expect(writer.isClosed).toBe(false);
  });
});

needs(LOOPBACK_RANGE).it(
  'leave members and health served beside 4,300 idle connections of one address, at the default limits',
  async () => {
    const { open, get } = await start({});
    const crowd: Client[] = [];
    // In waves that fit the listen queue of the socket.
    while (crowd.length < 4_300)
      crowd.push(...(await Promise.all(Array.from({ length: 100 }, () => open('127.0.0.1')))));
    await eventually(() => crowd.filter(({ isClosed }) => !isClosed).length === 4_224);
    expect(await get(await open('127.0.0.1'), HEALTH)).toBe('200');
    expect(await get(await open('127.0.0.1'), '/api/lattice/state', MEMBER)).toBe('200');
    expect(await get(await open('127.0.0.2'), KEY)).toBe('404');
  },
);

it.each([
  [Infinity, 4224, 4096],
  [4100, 4100, 3976],
  [480, 480, 466],
  [16, 16, 12],
])('a process that can afford %d connections takes %d, and %d requests', (most, connections, requests) => {
  const { maxConnections, pools } = resolveClientLimits({ maxConnections: most });
  expect([maxConnections, pools.requests.capacity]).toEqual([connections, requests]);
});

it.each([
  ['10.0.0.1', '10.0.0.1'],
  ['::ffff:10.0.0.1', '10.0.0.1'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
  ['2001:db8:1:2::6', '2001:db8:1:2'],
  ['2001:db8::6', '2001:db8:0:0'],
  ['::1', '0:0:0:0'],
  ['fe80::1:2:3:4', 'fe80:0:0:0'],
  ['', ''],
])('counts %s as address %s', (address, group) => {
  expect(toAddressGroup(address)).toBe(group);
});

interface Client {
  readonly socket: Socket;
  heard: string;
  isClosed: boolean;
}

async function start({ maxConnections = Infinity, requests = 0 }) {
  const ignore = (): void => undefined;
  const pools = requests === 0 ? {} : { requests: { capacity: requests } };
  const server = apiServer(
    {
      api: new FakeLattice(),
      // Like the route that decrypts requests, this one replaces the headers of a member's request.
      extensions: [
        (request, _response, next) => {
          if (request.headers['x-member'] !== undefined) request.headers = { host: request.headers.host };
          next();
        },
      ],
      claimsToBeMember: ({ headers }) => headers['x-member'] !== undefined,
    },
    { drainMs: 50, maxConnections, pools },
  );
  servers.push(server);
  const port = await server.listen();

  const open = async (localAddress = '127.0.0.1'): Promise<Client> => {
    const socket = connect({ port, host: '127.0.0.1', localAddress });
    const client: Client = { socket, heard: '', isClosed: false };
    sockets.push(socket);
    socket.on('data', (bytes) => {
      client.heard += String(bytes);
    });
    socket.on('error', ignore);
    socket.on('close', () => {
      client.isClosed = true;
    });
    await once(socket, 'connect');
    return client;
  };
  /** The status of the answer; '' without one. */
  const get = async (client: Client | undefined, path: string, headers = ''): Promise<string> => {
    if (client === undefined) return '';
    client.heard = '';
    client.socket.write(`GET ${path} HTTP/1.1\r\nHost: x\r\n${headers}\r\n`);
    await eventually(() => client.heard.includes('\r\n\r\n') || client.isClosed);
    return /^HTTP\/1\.1 (\d+)/.exec(client.heard)?.[1] ?? '';
  };
  /** A client whose request lasts as long as its connection. */
  const busy = async (): Promise<Client> => {
    const client = await open();
    const headers = [
      'Host: x',
      'Expect: 100-continue',
      'Content-Type: application/json',
      'Content-Length: 50',
    ];
    client.socket.write([`PUT ${KEY} HTTP/1.1`, ...headers, '', ''].join('\r\n'));
    await eventually(() => client.heard.includes('100 Continue'));
    return client;
  };
  return { open, get, busy };
}

async function eventuallyAsync(claim: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + 5000;
  while (!(await claim())) if (performance.now() > deadline) throw new Error('did not come true within 5 s');
}
