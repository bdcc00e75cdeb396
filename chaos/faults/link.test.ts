/** The faults of a link on real sockets: with the proxy in this process, and as the program of a side container. */
import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { Readable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { loadProtocols } from '../backends/proxy/protocols/index.ts';
import { TcpProxy } from '../backends/proxy/proxy.ts';
import { PROXY_NODE_FLAGS, RemoteProxy } from '../backends/proxy/remote-proxy.ts';
import { parseSpec } from '../core/fault-kind.ts';
import type { LinkCondition } from '../core/link.ts';
import { readScenarioFile } from '../core/scenario/file.ts';
import { poll } from '../core/util/poll.ts';
import { BUILT_IN_FAULTS } from './index.ts';
import { createLinkConditionSelector } from './link.ts';
import { POSIX_TCP, needs } from '../test/support/requirements.ts';

const PROGRAM = fileURLToPath(new URL('../backends/proxy/proxy-program.ts', import.meta.url));
const HOST = '127.0.0.1';

interface Front {
  readonly port: number;
  /** null lifts it */
  set(condition: LinkCondition | null): Promise<void>;
}

const cleanUps: (() => unknown)[] = [];
afterEach(() => Promise.all(cleanUps.splice(0).map((cleanUp) => cleanUp())));

async function inThisProcess(port: number): Promise<Front> {
  const proxy = new TcpProxy(() => ({ host: HOST, port }), { protocols: await loadProtocols() });
  cleanUps.push(() => proxy.close());
  const set = async (condition: LinkCondition | null): Promise<void> => {
    for (const old of proxy.conditions) proxy.lift(old);
    if (condition !== null) proxy.impose(condition);
  };
  return { port: await proxy.listen(), set };
}

async function findFreePort(): Promise<number> {
  const placeholder = new TcpProxy(() => ({ host: HOST, port: 0 }));
  const port = await placeholder.listen();
  await placeholder.close();
  return port;
}

async function asProgram(port: number): Promise<Front> {
  const child = spawn(process.execPath, [...PROXY_NODE_FLAGS, PROGRAM], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  // The program ends with its input. Unlike a signal, that lets it write the compile cache for the next test.
  cleanUps.push(() => child.stdin.end());
  const remote = new RemoteProxy(child.stdin, child.stdout);
  const listen = await findFreePort();
  const route = { id: '', port, listen, sources: [HOST] };
  await remote.setRoutes('standing', [{ ...route, sources: [], condition: {} }]);
  return {
    port: listen,
    set: (condition) => remote.setRoutes('fault', condition ? [{ ...route, condition }] : []),
  };
}

describe.each(Object.entries({ inThisProcess, asProgram }))('a link, %s', (_where, frontOf) => {
  /** Serves behind a proxy. The default is an echo, which notes what it has received. */
  async function open(given?: net.Server) {
    const server = given ?? net.createServer({ allowHalfOpen: true }, (one) => one.pipe(one));
    const seen = { hits: 0, received: '' };
    server.on('connection', (socket: net.Socket) => {
      cleanUps.push(() => socket.destroy());
      socket.on('error', () => undefined);
      if (given === undefined)
        socket.on('data', (chunk) => {
          seen.received += String(chunk);
        });
    });
    await once(server.listen(0, HOST), 'listening');
    cleanUps.push(() => server.close());
    const front = await frontOf((server.address() as net.AddressInfo).port);
    const inject = (fields: object): Promise<void> => {
      const spec = parseSpec(BUILT_IN_FAULTS, { kind: 'link', nodes: ['db'], ...fields });
      const selectCondition = createLinkConditionSelector(spec as never, {
        evaluatePredicate: async (_id, text) => text.length === 2,
      });
      return front.set({
        ...selectCondition({ from: 'api', to: 'db', role: 'sql' }),
        onHit: () => {
          seen.hits += 1;
        },
      });
    };
    const dial = async () => {
      const socket = net.connect({ host: HOST, port: front.port, allowHalfOpen: true, noDelay: true });
      cleanUps.push(() => socket.destroy());
      const client = { socket, heard: '', ending: '' };
      socket.on('data', (chunk) => {
        client.heard += String(chunk);
      });
      socket
        .on('end', () => {
          client.ending ||= 'closed';
        })
        .on('error', () => {
          client.ending ||= 'reset';
        });
      await eventually(() => !socket.connecting);
      return client;
    };
    return { seen, inject, dial, front, heal: () => front.set(null), port: front.port };
  }

  it('passes 100 MB unchanged to a slow reader, which answers after the half-close', async () => {
    const block = randomBytes(1_000_000);
    const sent = createHash('sha256');
    const read = async (socket: net.Socket): Promise<void> => {
      const received = createHash('sha256');
      for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
        received.update(chunk as Buffer);
        for (let turn = 0; turn < 20; turn += 1) await nextTurn();
      }
      socket.end(received.digest('hex'));
    };
    const server = net.createServer({ allowHalfOpen: true }, (socket) => {
      void read(socket);
    });
    const { dial } = await open(server);
    const client = await dial();
    const blocks = Array.from({ length: 100 }, (_, i) => [Buffer.from(String(i)), block]).flat();
    for (const one of blocks) sent.update(one);
    Readable.from(blocks).pipe(client.socket);
    await eventually(() => client.ending !== '');
    expect([client.heard, client.ending]).toEqual([sent.digest('hex'), 'closed']);
  });

  it('loses no byte of an answer whose server has closed long before the client reads', async () => {
    const { dial } = await open(net.createServer((socket) => socket.end('x'.repeat(3_000_000))));
    const client = await dial();
    client.socket.end().on('data', () => {
      void nextTurn(client.socket.pause()).then((socket) => socket.resume());
    });
    await eventually(() => client.ending !== '');
    expect([client.heard.length, client.ending]).toEqual([3_000_000, 'closed']);
  });

  it.each([
    [{ latency: 150, jitter: 50 }, 200],
    [{ latency: 150, on: 'response' }, 150],
    [{ rate: 40, on: 'request' }, 250],
    [{ slice: 1 }, 10],
    [{ delay: 150, on: 'response' }, 150],
  ])('%j slows a connection that is open, and changes no byte', async (fields, leastMs) => {
    const { dial, inject, seen } = await open();
    const client = await dial();
    await inject(fields);
    const startedAt = performance.now();
    client.socket.write('0123456789');
    await eventually(() => client.heard === '0123456789' && seen.hits > 0);
    expect(performance.now() - startedAt).toBeGreaterThanOrEqual(leastMs);
    expect(client.ending).toBe('');
  });

  it.each([
    [{ 'black-hole': true }, ''],
    [{ 'black-hole': true, on: 'response' }, 'ab'],
    [{ delay: '10m' }, ''],
  ])('%j holds data and the close until the heal', async (fields, received) => {
    const { dial, inject, heal, seen } = await open();
    await inject(fields);
    const client = await dial();
    client.socket.end('ab');
    await eventually(() => seen.hits > 0);
    expect([seen.received, client.heard, client.ending]).toEqual([received, '', '']);
    await heal();
    await eventually(() => client.heard === 'ab' && client.ending === 'closed');
  });

  it('passes data at once, and the close late', async () => {
    const { dial, inject, heal, seen } = await open();
    await inject({ 'slow-close': '10m' });
    const client = await dial();
    client.socket.end('ab');
    await eventually(() => client.heard === 'ab' && seen.hits > 0);
    expect(client.ending).toBe('');
    await heal();
    await eventually(() => client.ending === 'closed');
  });

  it.each([
    [{ reset: true }, '', '', 'reset'],
    [{ 'close-after': 3, on: 'response' }, 'abcd', 'abc', 'closed'],
    [{ 'close-after': 1, on: 'request' }, 'a', '', 'closed'],
    [{ lose: 'request' }, '', '', 'closed'],
    [{ lose: 'response' }, 'abcd', '', 'closed'],
    [{ lose: 'half-response' }, 'abcd', 'ab', 'closed'],
  ])(
    'under %j, the server gets %j, the client %j, and the connection is %s',
    async (fields, received, heard, ending) => {
      const { dial, inject, seen } = await open();
      const client = await dial();
      await inject(fields);
      client.socket.write('abcd');
      await eventually(
        () => client.ending !== '' && seen.hits > 0 && seen.received.length >= received.length,
      );
      expect([seen.received, client.heard, client.ending]).toEqual([received, heard, ending]);
    },
  );

  it.each([
    [{ match: '^b', first: 2 }, ['a', '', '', 'bbb']],
    [{ match: '^b', first: 'all' }, ['a', '', '', '']],
    [{ bytes: 3 }, ['a', 'b', 'bb', '']],
    [{ match: '^b', reconnection: true }, ['a', '', '', 'bbb']],
    [{ predicate: 0 }, ['a', 'b', '', 'bbb']],
  ])('hits only the requests of %j', async (aim, wanted) => {
    const { dial, inject } = await open();
    await inject({ lose: 'request', ...aim });
    const answers: string[] = [];
    for (const request of ['a', 'b', 'bb', 'bbb']) {
      const client = await dial();
      client.socket.end(request);
      await eventually(() => client.ending !== '');
      answers.push(client.heard);
    }
    expect(answers).toEqual(wanted);
  });

  it.each([
    ['request', ['GET /orders/1', 'POST /order', 'POST /orders/3']],
    ['response', ['GET /orders/1', 'POST /order', 'POST /orders/2?a', 'POST /orders/3']],
  ])('answers with a status by method and path, on the %s', async (on, served) => {
    const acted: string[] = [];
    const server = http.createServer(({ method, url }, response) =>
      response.end(`${acted.push(`${method} ${url}`)}`),
    );
    const { inject, port } = await open(server);
    await inject({ status: 503, http: 'POST /orders/*', on });
    const statuses: number[] = [];
    for (const [method = '', path] of [
      ['GET', 'orders/1'],
      ['POST', 'order'],
      ['POST', 'orders/2?a'],
      ['POST', 'orders/3'],
    ])
      statuses.push((await fetch(`http://${HOST}:${port}/${path}`, { method })).status);
    expect({ statuses, acted }).toEqual({ statuses: [200, 200, 503, 200], acted: served });
  });

  it('closes the open connections first, if it aims at a handshake', async () => {
    const { dial, inject } = await open();
    const client = await dial();
    client.socket.write('a');
    await eventually(() => client.heard === 'a');
    await inject({ lose: 'request', fresh: true });
    await eventually(() => client.ending === 'closed');
  });

  needs(POSIX_TCP).it('passes on an early answer to an upload, although the server has closed', async () => {
    const refusing = net.createServer((socket) =>
      socket.once('data', () => socket.write('no', () => socket.destroy())),
    );
    const { dial } = await open(refusing);
    for (let tries = 0; tries < 10; tries += 1) {
      const client = await dial();
      client.socket.write(Buffer.alloc(200_000));
      await eventually(() => client.ending !== '');
      expect(client.heard).toBe('no');
    }
  });

  it('lets a healed fault, which still waits for its answer, hide no later one', async () => {
    let received = '';
    const { dial, inject, heal } = await open(
      net.createServer((one) =>
        one.on('data', (data) => {
          received += String(data);
        }),
      ),
    );
    const client = await dial();
    await inject({ lose: 'response' });
    client.socket.write('a');
    await eventually(() => received === 'a');
    await heal();
    await inject({ lose: 'request' });
    client.socket.write('b');
    await eventually(() => client.ending === 'closed');
    expect(received).toBe('a');
  });

  it('holds a response until its client gives up, and only then counts the hit', async () => {
    const { dial, inject, seen } = await open();
    await inject({ hold: '10m' });
    const client = await dial();
    client.socket.write('a');
    await eventually(() => seen.received === 'a');
    const otherClient = await dial();
    otherClient.socket.write('b');
    await eventually(() => otherClient.heard === 'b');
    expect([client.heard, seen.hits]).toEqual(['', 0]);

    client.socket.destroy();
    await eventually(() => seen.hits === 1);
  });

  it('delivers a held response to a client that waits', async () => {
    const { dial, inject, seen } = await open();
    await inject({ hold: 150 });
    const client = await dial();
    client.socket.write('a');
    await eventually(() => client.heard === 'a' && seen.hits === 1);
    expect(client.ending).toBe('');
  });

  it('hits a retry, and no other request', async () => {
    const { dial, inject } = await open();
    await inject({ lose: 'request', retry: true });
    const answers: string[] = [];
    for (const request of ['a', 'b', 'a', 'b']) {
      const client = await dial();
      client.socket.end(request);
      await eventually(() => client.ending !== '');
      answers.push(client.heard);
    }
    expect(answers).toEqual(['a', 'b', '', 'b']);
  });

  it('keeps refusing writes on old connections after a failover has been healed', async () => {
    const { dial, inject, heal } = await open(
      net.createServer((socket) => socket.on('data', () => socket.write('+OK\r\n'))),
    );
    const send = async (client: Awaited<ReturnType<typeof dial>>, command: string): Promise<string> => {
      client.heard = '';
      client.socket.write(`*2\r\n$${command.length}\r\n${command}\r\n$1\r\nk\r\n`);
      await eventually(() => client.heard !== '');
      return client.heard.split(/\s/)[0] ?? '';
    };
    const oldClient = await dial();
    await send(oldClient, 'incr');

    await inject({ failover: true });
    const responses = [await send(await dial(), 'incr')];
    await heal();
    responses.push(
      await send(oldClient, 'get'),
      await send(oldClient, 'incr'),
      await send(oldClient, 'incr'),
    );

    expect(responses).toEqual(['+OK', '+OK', '-READONLY', '-READONLY']);
  });

  it('shows each request to an observer', async () => {
    const { dial, front } = await open();
    const texts: string[] = [];
    await front.set({ onRequest: ({ text }) => texts.push(text) });
    const client = await dial();
    client.socket.write('a');
    await eventually(() => client.heard === 'a' && texts.length > 0);
    expect(texts).toEqual(['a']);
  });

  it('writes no status into another protocol', async () => {
    const { dial, inject, seen } = await open();
    await inject({ status: 503 });
    const client = await dial();
    client.socket.end('\x16\x03\x01 GET / HTTP/1.1\r\n');
    await eventually(() => client.ending !== '');
    expect([client.heard, seen.hits]).toEqual([seen.received, 0]);
  });
});

it.each([
  [{}, 'exactly one of these options: latency'],
  [{ latency: '1s', rate: 5 }, 'exactly one of these options: latency'],
  [{ latency: '1s', match: 'x' }, '`latency` cannot be combined with `match`'],
  [{ rate: 5, jitter: '1s' }, '`rate` cannot be combined with `jitter`'],
  [{ rate: 0 }, 'rate: '],
  [{ latency: 'soon' }, 'must be a time'],
  [{ lose: 'response', match: '(' }, 'must be a valid regular expression'],
  [{ status: 503, http: 'orders' }, 'must be a method and a path'],
  [{ reset: true, from: 'web' }, 'from: web is not one of db, test'],
])('a scenario with the link %j is refused', (fields, message) => {
  const layout = { nodes: ['db'], servers: ['db'], services: new Map([['db', ['db']]]), ports: [] };
  const target = { createLayout: () => layout, faults: BUILT_IN_FAULTS, workloads: [] };
  const source = JSON.stringify({ name: 'a', steps: [{ link: 'db', ...fields }] });
  expect(() => readScenarioFile('a.yml', target, null, source)).toThrow(message);
});

async function eventually(claim: () => boolean): Promise<void> {
  expect(await poll(async () => claim() || null, { everyMs: 2, budgetMs: 25_000 })).toBe(true);
}
