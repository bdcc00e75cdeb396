/** What tokens with limited rights may do with the whole API. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { apiServer, type ApiOptions } from '../../../test/support/api-server.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { call } from '../../test/support/http-client.ts';
import type { HttpServer } from '../server/server.ts';
import { computeSaltedHash, type Rights } from './tokens.ts';

const SECRET = 's'.repeat(43);
const BEARER = { Authorization: `Bearer aethel_00000001_${SECRET}` };
const STATE = '/api/lattice/state';
const ENTRY = '/api/lattice/entry';
const DELETE_PREFIX = '/api/lattice/delete-prefix';
const value = { value: 1 };
const ignore = (): void => undefined;
const servers: HttpServer[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

const LIMITED: Rights = { read: ['shared/', 'own/'], write: ['own/'], operate: false };
const OPERATOR: Rights = { read: [], write: [], operate: true };

describe('a token with limited rights', () => {
  it.each<[string, Rights, string, string, unknown, number]>([
    ['writes its keys', LIMITED, 'PUT', `${STATE}/own%2Fa`, value, 201],
    ['writes no other key', LIMITED, 'PUT', `${STATE}/shared%2Fa`, value, 403],
    ['posts its keys', LIMITED, 'POST', ENTRY, { key: 'own/a', value: 1 }, 201],
    ['posts no other key', LIMITED, 'POST', ENTRY, { key: 'shared/a', delete: true }, 403],
    ['queries its keys', LIMITED, 'GET', `${ENTRY}?key=own/none`, undefined, 404],
    ['queries no other key', LIMITED, 'GET', `${ENTRY}?key=other/a`, undefined, 403],
    ['deletes its prefix', LIMITED, 'POST', DELETE_PREFIX, { prefix: 'own/' }, 200],
    ['deletes no wider prefix', LIMITED, 'POST', DELETE_PREFIX, { prefix: 'own' }, 403],
    ['gets no signatures', LIMITED, 'PUT', `${STATE}/own%2Fa?signatures=1`, value, 403],
    [
      'gets signatures if it may read all keys',
      { ...LIMITED, read: [''] },
      'PUT',
      `${STATE}/own%2Fa?signatures=1`,
      value,
      201,
    ],
    ['deletes no other key', LIMITED, 'DELETE', `${STATE}/shared%2Fa`, undefined, 403],
    ['writes its keys in a batch', LIMITED, 'POST', STATE, { entries: [{ key: 'own/a', value: 1 }] }, 200],
    [
      'writes nothing of a batch with another key',
      LIMITED,
      'POST',
      STATE,
      {
        entries: [
          { key: 'own/a', value: 1 },
          { key: 'a', value: 1 },
        ],
      },
      403,
    ],
    ['reads the keys that it may write', LIMITED, 'GET', `${STATE}/own%2Fa`, undefined, 404],
    ['reads the keys that it may only read', LIMITED, 'GET', `${STATE}/shared%2Fa?proof=1`, undefined, 404],
    ['reads no other key', LIMITED, 'GET', `${STATE}/a`, undefined, 403],
    ['reads no other key with broken encoding', LIMITED, 'GET', `${STATE}/%ff`, undefined, 400],
    ['reads the root', LIMITED, 'GET', `${STATE}?wait=0`, undefined, 200],
    ['lists nothing', LIMITED, 'GET', `${STATE}?entries=1`, undefined, 403],
    ['lists nothing by another spelling', LIMITED, 'GET', `${STATE}?wait=0&%65ntries=1`, undefined, 403],
    ['lists its keys', LIMITED, 'GET', `${STATE}?entries=1&prefix=own%2Fa`, undefined, 200],
    ['lists no other keys', LIMITED, 'GET', `${STATE}?entries=1&prefix=own`, undefined, 403],
    ['lists no keys as an operator', OPERATOR, 'GET', `${STATE}?entries=1&prefix=own%2F`, undefined, 403],
    ['watches no other keys', LIMITED, 'GET', '/api/lattice/watch?prefix=a', undefined, 403],
    ['watches its keys', LIMITED, 'HEAD', '/api/lattice/watch?prefix=own%2F', undefined, 200],
    ['follows no events', LIMITED, 'GET', '/api/lattice/events', undefined, 403],
    ['reads the status', LIMITED, 'GET', '/api/lattice/p2p/status', undefined, 200],
    ['reads metrics', LIMITED, 'GET', '/metrics', undefined, 200],
    ['does not operate', LIMITED, 'POST', '/api/lattice/sync/switch?mode=auto', undefined, 403],
    ['operates', OPERATOR, 'POST', '/api/lattice/sync/switch?mode=auto', undefined, 200],
    ['reads the status as an operator', OPERATOR, 'GET', '/api/lattice/p2p/status', undefined, 200],
    ['reads no keys as an operator', OPERATOR, 'GET', `${STATE}/own%2Fa`, undefined, 403],
    ['writes no keys as an operator', OPERATOR, 'PUT', `${STATE}/own%2Fa`, value, 403],
  ])('%s', async (_name, rights, method, path, body, status) => {
    const { port, lattice } = await start(rights, {});
    const answer = await call(port, method, path, { body, headers: BEARER });
    expect(`${answer.status} ${answer.text}`).toMatch(new RegExp(`^${status} `));
    if (status === 403) expect(lattice.values.size).toBe(0);
  });
});

it.each(['/api/lattice/watch#&prefix=own/', 'http://x&prefix=own%2F@localhost/api/lattice/watch'])(
  'takes no prefix from outside the query: %s',
  async (target) => {
    const { port } = await start(LIMITED, {});
    expect((await open(port, target)).status).toBe('403');
  },
);

describe('a reload', () => {
  const ALL: Rights = { read: [''], write: [''], operate: false };
  const head = (line: string, more = ''): string =>
    `${line} HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${BEARER.Authorization}\r\n${more}\r\n`;
  const UPLOAD = 'Expect: 100-continue\r\nContent-Type: application/json\r\nContent-Length: 11\r\n';
  const OPEN = [
    ['a watch', head('GET /api/lattice/watch')],
    ['a watch with a request behind it', head('GET /api/lattice/watch') + head('GET /health')],
    ['a stream of events', head('GET /api/lattice/events')],
    ['an upload', head(`PUT ${STATE}/k`, UPLOAD)],
  ] as const;

  describe.each([
    ['revokes', null],
    ['narrows', LIMITED],
  ])('that %s a token', (_change, rights) => {
    it.each(OPEN)('ends %s', async (_what, request) => {
      const { socket, reload } = await begin(request);
      await once(socket, 'data');
      reload(rights);
      await once(socket, 'close');
      expect(socket.destroyed).toBe(true);
    });
  });

  it('ends a long poll without an answer', async () => {
    const { socket, reload, lattice } = await begin(head(`GET ${STATE}?wait=30`));
    await new Promise((parked) => {
      lattice.waitForChange = () => new Promise(() => parked(null));
    });
    reload(null);
    await once(socket.resume(), 'close');
    expect(socket.bytesRead).toBe(0);
  });

  it('leaves alone what is still allowed', async () => {
    const { socket, reload } = await begin(head(`PUT ${STATE}/k`, UPLOAD));
    await once(socket, 'data');
    reload({ ...ALL, operate: true });
    socket.write('{"value":1}');
    expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 201/);
  });

  async function begin(request: string) {
    const token = { salt: '', hash: computeSaltedHash('', `aethel_00000001_${SECRET}`), rights: ALL };
    const apiTokens = new Map([['00000001', token]]);
    const { port, server, lattice } = await start(ALL, { apiTokens });
    const socket = connect(port, '127.0.0.1').on('error', ignore);
    sockets.push(socket);
    socket.write(request);
    const reload = (rights: Rights | null): void => {
      if (rights === null) apiTokens.clear();
      else apiTokens.set('00000001', { ...token, rights });
      server.recheckAccess();
    };
    return { socket, reload, lattice };
  }
});

it('cuts a backup off when its token is revoked', async () => {
  const hash = computeSaltedHash('', `aethel_00000001_${SECRET}`);
  const apiTokens = new Map([['00000001', { salt: '', hash, rights: OPERATOR }]]);
  const { port, lattice, server } = await start(OPERATOR, { apiTokens, readsNeedToken: false });
  const { promise: revoked, resolve } = Promise.withResolvers<void>();
  lattice.streamBackup = async function* () {
    yield Buffer.from('before');
    await revoked;
    yield Buffer.from('after');
  };
  const response = await fetch(`http://127.0.0.1:${port}/api/lattice/backup`, { headers: BEARER });
  apiTokens.clear();
  server.recheckAccess();
  resolve();
  await expect(response.text()).rejects.toThrow('terminated');
});

it('gives up on a backup that nobody reads, so that the next one can run', async () => {
  const { port, lattice } = await start(OPERATOR, { readsNeedToken: false, streamHeartbeatMs: 10 });
  const { promise: ended, resolve } = Promise.withResolvers<void>();
  lattice.streamBackup = async function* () {
    try {
      for (let n = 0; n < 1_000; n += 1) yield Buffer.alloc(1_048_576);
    } finally {
      resolve();
    }
  };
  expect((await open(port, '/api/lattice/backup')).status).toBe('200');
  await ended;
  expect((await call(port, 'HEAD', '/api/lattice/backup', { headers: BEARER })).status).toBe(200);
});

it('tells everybody whether it is ready, and clients with a token why not', async () => {
  const { port, lattice } = await start(LIMITED, {});
  expect(JSON.parse((await call(port, 'GET', '/ready')).text)).toEqual({
    status: 'ready',
    reasons: [],
    warnings: [],
  });
  lattice.reasons = ['no lung reaches a member'];
  const open = await call(port, 'GET', '/ready');
  expect(open.status).toBe(503);
  expect(open.text).not.toContain('no lung');
  expect((await call(port, 'GET', '/ready', { headers: BEARER })).text).toContain('no lung');
});

it.each(['/ready', '/api/lattice/p2p/status'])('quotes no key in %s without a token', async (path) => {
  const { port, lattice } = await start(LIMITED, {});
  lattice.reasons = ['lost the key "bills/7"'];
  lattice.told = ['refused the key "bills/8"'];

  const anonymous = await call(port, 'GET', path);
  expect(anonymous.text).toContain('fake (the details need an API token)');
  expect(anonymous.text).not.toContain('bills/');
  expect((await call(port, 'GET', path, { headers: BEARER })).text).toMatch(
    /bills\/7.*bills\/8|bills\/8.*bills\/7/,
  );
});

it('has a switch of its own for metrics', async () => {
  const open = await start(LIMITED, { metricsNeedToken: false });
  expect((await call(open.port, 'GET', '/metrics')).status).toBe(200);
  expect((await call(open.port, 'GET', STATE)).status).toBe(401);
  const closed = await start(LIMITED, { readsNeedToken: false, metricsNeedToken: true });
  expect((await call(closed.port, 'GET', '/metrics')).status).toBe(401);
  expect((await call(closed.port, 'GET', STATE)).status).toBe(200);
});

/** Sends the target as it is, and stops reading after the first bytes of the answer. */
async function open(
  port: number,
  target: string,
): Promise<{ readonly status: string; readonly socket: Socket }> {
  const socket = connect(port, '127.0.0.1').on('error', ignore);
  sockets.push(socket);
  socket.write(
    `GET ${target} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer aethel_00000001_${SECRET}\r\n\r\n`,
  );
  await once(socket, 'readable');
  return { status: String(socket.read(12)).slice(9), socket };
}

async function start(
  rights: Rights,
  options: ApiOptions,
): Promise<{ readonly port: number; readonly lattice: FakeLattice; readonly server: HttpServer }> {
  const lattice = new FakeLattice();
  const hash = computeSaltedHash('', `aethel_00000001_${SECRET}`);
  const apiTokens = new Map([['00000001', { salt: '', hash, rights }]]);
  const server = apiServer({ api: lattice }, { apiTokens, readsNeedToken: true, ...options });
  servers.push(server);
  return { port: await server.listen(), lattice, server };
}
