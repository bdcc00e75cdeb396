import { connect, type Socket } from 'node:net';
import { apiServer } from '../../../test/support/api-server.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { eventually } from '../../test/support/http-client.ts';
import type { HttpServer } from './server.ts';

const BODY = '{"value":42}';
const PUT = [
  'PUT /api/lattice/state/k HTTP/1.1',
  'Host: x',
  'Content-Type: application/json',
  `Content-Length: ${BODY.length}`,
  '',
  BODY,
].join('\r\n');
const GET = 'GET /api/lattice/state/k HTTP/1.1\r\nHost: x\r\n\r\n';

const servers: HttpServer[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

it('refuses a write that announces no body', async () => {
  const { say } = await start();
  const client = say(PUT.replace(/Content-Length.*/s, '\r\n'), 'and ends');
  await eventually(() => client.isClosed);
  expect(client.heard).toContain('The request body is empty.');
});

it.each([
  [100, '201'],
  [101, '431'],
  [900, '431'],
])('answers a request with %i headers with %s', async (count, status) => {
  const { say } = await start();
  const client = say(PUT.replace('\r\n\r\n', `${'\r\na: b'.repeat(count - 3)}\r\n\r\n`), 'and ends');
  await eventually(() => client.isClosed);
  expect(statuses(client.heard)).toEqual([status]);
});

it.each([
  ['a key of 1 MB', `GET /api/lattice/state/${'k'.repeat(1_000_000)} HTTP/1.1`, '414', 'The URL is longer'],
  ['a long cookie', `GET /health HTTP/1.1\r\nCookie: ${'c'.repeat(20_000)}`, '431', 'remove some headers'],
  [
    'a URL and a header that are too long together',
    `GET /${'k'.repeat(10_000)} HTTP/1.1\r\nCookie: ${'c'.repeat(10_000)}`,
    '431',
    'Shorten the URL',
  ],
])('names the cause when it refuses %s', async (_name, head, status, advice) => {
  const { say } = await start();
  const client = say(`${head}\r\nHost: x\r\n\r\n`);
  await eventually(() => client.heard.endsWith('}'));
  expect(statuses(client.heard)).toEqual([status]);
  expect(client.heard).toContain(advice);
});

it('stores the same value however its body is cut into chunks', async () => {
  const { say, lattice } = await start();
  const value = JSON.stringify(Array.from({ length: 9_000 }, (_, i) => i));
  const body = `{"value":${value}}`;
  for (const sizes of [[1], [2_047], [2_048], [1, 2_047, 3, 5_000]]) {
    let request = PUT.replace(/Content-Length.*/s, 'Transfer-Encoding: chunked\r\n\r\n');
    for (let at = 0, i = 0; at < body.length; i += 1) {
      const chunk = body.slice(at, at + (sizes[i % sizes.length] ?? 1));
      request += `${chunk.length.toString(16)}\r\n${chunk}\r\n`;
      at += chunk.length;
    }
    lattice.values.clear();
    const client = say(`${request}0\r\n\r\n`, 'and ends');
    await eventually(() => client.isClosed);
    expect(lattice.values.get('k')?.value).toBe(value);
  }
});

describe('a client that half-closes after its request', () => {
  it('gets its answer, and the connection ends', async () => {
    const { say, lattice } = await start();
    const client = say(PUT, 'and ends');
    await eventually(() => client.isClosed);
    expect(statuses(client.heard)).toEqual(['201']);
    expect(client.heard).toContain('"success":true');
    expect(lattice.values.get('k')?.value).toBe('42');
  });

  it('gets the answers to all requests that it sent before', async () => {
    const { say } = await start();
    const client = say(PUT + GET, 'and ends');
    await eventually(() => client.isClosed);
    expect(statuses(client.heard)).toEqual(['201', '200']);
    expect(client.heard).toContain('"value":42');
  });

  it('gets the answer to its write first when garbage follows', async () => {
    const { say, lattice } = await start();
    const client = say(`${PUT}gar bage\r\n\r\n`, 'and ends');
    await eventually(() => client.isClosed);
    expect(statuses(client.heard)).toEqual(['201', '400']);
    expect(lattice.values.get('k')?.value).toBe('42');
  });

  it('gets a problem when it half-closes within the body', async () => {
    const { say, lattice } = await start();
    const client = say(PUT.slice(0, -3), 'and ends');
    await eventually(() => client.isClosed);
    expect(statuses(client.heard)).toEqual(['400']);
    expect(lattice.values.size).toBe(0);
  });

  it('gets the answer to a long poll at once, also when it half-closes later', async () => {
    const { say, lattice } = await start();
    const poll = 'GET /api/lattice/state?wait=30 HTTP/1.1\r\nHost: x\r\n\r\n';
    const early = say(poll, 'and ends');
    const late = say(poll);
    await eventually(() => lattice.waiting > 0 && early.isClosed);
    late.socket.end();
    await eventually(() => late.isClosed);
    expect([statuses(early.heard), statuses(late.heard)]).toEqual([['200'], ['200']]);
    expect(lattice.waiting).toBe(0);
  });

  it('cannot keep an event stream open', async () => {
    const { say, lattice } = await start();
    const client = say('GET /api/lattice/events HTTP/1.1\r\nHost: x\r\n\r\n');
    await eventually(() => lattice.listeners === 1);
    client.socket.end();
    await eventually(() => client.isClosed && lattice.listeners === 0);
  });

  it('cannot keep an idle connection open', async () => {
    const { say } = await start();
    const client = say('', 'and ends');
    await eventually(() => client.isClosed);
  });
});

describe('the Host header of a request', () => {
  it.each([
    ['two', 'Host: a\r\nHost: b\r\n', 'HTTP/1.1', '400'],
    ['the same twice', 'Host: a\r\nHost: a\r\n', 'HTTP/1.1', '400'],
    ['two in one', 'Host: a, b\r\n', 'HTTP/1.1', '400'],
    ['none', '', 'HTTP/1.1', '400'],
    ['one', 'hOST: [::1]:8000\r\n', 'HTTP/1.1', '200'],
    ['an empty one', 'Host:\r\n', 'HTTP/1.1', '200'],
    ['none before 1.1', '', 'HTTP/1.0', '200'],
  ])('must be exactly one: %s', async (_what, headers, version, status) => {
    for (const path of ['/health', '/openapi.json', '/api/lattice/state']) {
      const { say } = await start();
      const client = say(`GET ${path} ${version}\r\n${headers}Connection: close\r\n\r\n`);
      await eventually(() => client.isClosed);
      expect(statuses(client.heard)).toEqual([status]);
      if (status === '400') expect(client.heard).toMatch(/urn:aethel:problem:bad-request.*Host header/);
    }
  });

  it('must be exactly one for a write too, and nothing is written otherwise', async () => {
    const { say, lattice } = await start();
    const client = say(PUT.replace('Host: x\r\n', 'Host: x\r\nHost: y\r\n'));
    await eventually(() => client.isClosed);
    expect(statuses(client.heard)).toEqual(['400']);
    expect(lattice.values.size).toBe(0);
  });
});

it('refuses a second Content-Type', async () => {
  const { say, lattice } = await start();
  const client = say(PUT.replace('\r\n\r\n', '\r\nContent-Type: text/plain\r\n\r\n'), 'and ends');
  await eventually(() => client.isClosed);
  expect(statuses(client.heard)).toEqual(['415']);
  expect(lattice.values.size).toBe(0);
});

function statuses(heard: string): readonly string[] {
  return heard.match(/(?<=HTTP\/1\.1 )\d+/g) ?? [];
}

async function start() {
  const ignore = (): void => undefined;
  const lattice = new FakeLattice();
  const server = apiServer({ api: lattice }, { drainMs: 50 });
  servers.push(server);
  const port = await server.listen();
  const say = (text: string, ending?: 'and ends') => {
    const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    sockets.push(socket);
    const client = { socket, heard: '', isClosed: false };
    socket.on('data', (bytes) => {
      client.heard += String(bytes);
    });
    // The server has answered everything, so the client closes too.
    socket.on('end', () => {
      client.isClosed = true;
      socket.destroy();
    });
    socket.on('error', ignore);
    if (ending === undefined) socket.write(text);
    else socket.end(text);
    return client;
  };
  return { say, lattice };
}
