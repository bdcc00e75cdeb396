/** The stream of GET /api/lattice/watch, above a lattice that tells what the test says. */
import { connect, type Socket } from 'node:net';
import { apiServer, type ApiOptions } from '../../../test/support/api-server.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { call, eventually } from '../../test/support/http-client.ts';
import { NodeHealingError } from '../../errors.ts';
import type { ReadEntry } from '../../ports.ts';
import type { NodeId } from '../../protocol/ids.ts';
import type { HttpServer } from '../server/server.ts';

const PATH = '/api/lattice/watch';
const servers: HttpServer[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

it('writes each kind of event with its cursor, on lines of its own', async () => {
  const { lattice, port } = await start();
  const stream = open(port, '?prefix=a%2F');
  await eventually(() => lattice.watching.length === 1);
  const [watching] = lattice.watching;
  expect(watching).toMatchObject({ prefix: 'a/', cursor: null });
  watching?.tell({ type: 'snapshot', cursor: 'w1.a' });
  watching?.tell({ type: 'put', entry: entry('{"x":\n\r1}'), cursor: 'w1.b' });
  watching?.tell({ type: 'live', cursor: 'w1.c' });
  watching?.tell({ type: 'delete', key: 'a/"', cursor: 'w1.d' });
  await eventually(() => stream.text.includes('w1.d'));
  const put = '{"key":"a/k","value":{"x":  1},"version":"v","author":"a","timestamp":1,"conflict":false}';
  for (const event of [
    'event: snapshot\nid: w1.a\ndata: {}\n\n',
    `event: put\nid: w1.b\ndata: ${put}\n\n`,
    'event: live\nid: w1.c\ndata: {}\n\n',
    'event: delete\nid: w1.d\ndata: {"key":"a/\\""}\n\n',
  ])
    expect(stream.text).toContain(event);
  stream.socket.destroy();
  await eventually(() => lattice.watching.length === 0);
});

it('goes on from Last-Event-ID, then from `from`, and refuses a `from` that no node made', async () => {
  const { lattice, port } = await start();
  open(port, '?from=w1.old');
  await eventually(() => lattice.watching.length === 1);
  open(port, '?from=w1.old', 'Last-Event-ID: w1.new\r\n');
  await eventually(() => lattice.watching.length === 2);
  expect(lattice.watching.map(({ cursor }) => cursor)).toEqual(['w1.old', 'w1.new']);
  expect((await call(port, 'GET', `${PATH}?from=k1.YQ`)).status).toBe(400);
});

it('tells a quiet reader how far it is', async () => {
  const { port } = await start({ streamHeartbeatMs: 10 });
  const stream = open(port);
  await eventually(() => stream.text.includes(': still here\n\nid: w1.fake\n\n'));
});

it('disconnects a reader that takes nothing, and ends when the node can no longer tell the truth', async () => {
  const { lattice, port } = await start({ streamHeartbeatMs: 10 });
  const stuck = open(port);
  stuck.socket.pause();
  await eventually(() => lattice.watching.length === 1);
  const large = { ...entry('1'), value: JSON.stringify('x'.repeat(12_000_000)) };
  lattice.watching[0]?.tell({ type: 'put', entry: large, cursor: 'w1.a' });
  await eventually(() => lattice.watching.length === 0);

  const reading = open(port);
  await eventually(() => lattice.watching.length === 1);
  lattice.broken = new NodeHealingError('a value is lost');
  lattice.watching[0]?.tell({ type: 'live', cursor: 'w1.b' });
  await eventually(() => reading.socket.destroyed);
  expect(reading.text).not.toContain('w1.b');
  expect((await call(port, 'GET', PATH)).status).toBe(503);
});

it('gives one address half of the places, and ends all streams when the server closes', async () => {
  const { lattice, port, server } = await start({
    pools: { watchers: { capacity: 4 } },
    apiToken: 'secret',
    readsNeedToken: false,
  });
  open(port);
  open(port);
  await eventually(() => lattice.watching.length === 2);
  expect((await call(port, 'GET', PATH)).status).toBe(503);
  await server.close();
  expect(lattice.watching).toEqual([]);
});

it('takes as many watchers as configured, and names the limit and its setting to the next one', async () => {
  const { lattice, port } = await start({ maxWatchers: 600, apiToken: 'secret', readsNeedToken: false });
  for (let count = 0; count < 300; count += 1) open(port);
  await eventually(() => lattice.watching.length === 300);

  const refused = open(port);
  await eventually(() => refused.text.includes('}'));
  expect(refused.text).toMatch(/503.*300 per IP address.*AETHEL_WATCHERS_MAX/s);
});

function entry(value: string): ReadEntry {
  return { key: 'a/k', value, version: 'v', author: 'a' as NodeId, timestamp: 1, siblings: [] };
}

async function start(
  options: ApiOptions = {},
): Promise<{ lattice: FakeLattice; port: number; server: HttpServer }> {
  const lattice = new FakeLattice();
  const server = apiServer({ api: lattice }, { drainMs: 50, ...options });
  servers.push(server);
  return { lattice, server, port: await server.listen() };
}

function open(port: number, query = '', headers = ''): { readonly socket: Socket; text: string } {
  const socket = connect(port, '127.0.0.1');
  sockets.push(socket);
  const stream = { socket, text: '' };
  socket.on('data', (bytes) => {
    stream.text += String(bytes);
  });
  socket.on('error', () => undefined);
  socket.write(`GET ${PATH}${query} HTTP/1.1\r\nHost: x\r\n${headers}\r\n`);
  return stream;
}
