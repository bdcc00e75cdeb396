import { connect } from 'node:net';
import { appFor, type ApiOptions } from '../../../test/support/api-server.ts';
import { useClosables } from '../../../test/support/closables.ts';
import { NodeHealingError, StorageFailedError } from '../../errors.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { call, eventually } from '../../test/support/http-client.ts';
import type { CallOptions } from '../../test/support/http-client.ts';
import { CALLS, type ApiCall } from './calls.ts';
import { buildOpenApiDocument, listPossibleStatuses } from './document.ts';
import { Problem } from '../schemas.ts';
import { HttpServer } from '../server/server.ts';
import { computeSaltedHash } from '../auth/tokens.ts';

const KEY = '/api/lattice/state/k';
const BIG = 'x'.repeat(1_100_000);

/** How to provoke one status of a call. The rest of the request is valid. */
interface Way {
  readonly options?: ApiOptions;
  readonly query?: string;
  readonly more?: CallOptions;
  /** prepares the lattice before the call */
  readonly given?: (lattice: FakeLattice) => void;
  /** sends the same call first, with this query and these headers */
  readonly before?: { readonly query: string; readonly headers: Readonly<Record<string, string>> };
}

const ROOT = new FakeLattice().root();
const put = { value: 1 };
const certificates = { certificates: ['AAAA'] };
const tombstone = testRecord({ author: testIdentity(1), value: null });
const tombstones = { tombstones: [Buffer.from(tombstone.bytes).toString('base64')] };
const restore = { merkle_root: ROOT, peer_id: '12D3KooWFakeNode', timestamp: 1, delete_others: false };
const gap = { gap: '0'.repeat(32), reason: 'new disk' };
const entry = { key: 'k', value: 1 };
const group = { writes: [entry] };
const prefix = { prefix: 'k' };
const batch = { entries: [{ key: 'a', value: 1 }] };

/** A token that allows nothing. */
const USELESS_TOKEN = `aethel_00000001_${'s'.repeat(43)}`;
const USELESS = {
  salt: '',
  hash: computeSaltedHash('', USELESS_TOKEN),
  rights: { read: [], write: [], operate: false },
};

const ONCE = { 'Idempotency-Key': '"once"' };
const present = (lattice: FakeLattice): void => {
  void lattice.write([{ key: 'k', value: '1' }], null, null);
};

/** The statuses that every write can end with. */
const WRITES: Readonly<Record<number, Way>> = {
  202: {
    given: (lattice) => {
      present(lattice);
      lattice.shortfall = { need: 2, reason: 'members' };
    },
  },
  401: { options: { apiToken: 'secret' } },
  422: { given: present, before: { query: '?w=1', headers: ONCE }, more: { headers: ONCE } },
  403: { more: { headers: { Origin: 'https://evil.example' } } },
  500: {
    given: (lattice) => {
      lattice.failure = new TypeError('a bug');
    },
  },
  503: {
    given: (lattice) => {
      lattice.outcome = { ok: false, reason: 'members', reachable: 1, need: 2 };
    },
  },
  504: {
    query: '?w=2&timeout_ms=10',
    given: (lattice) => {
      lattice.outcome = { ok: false, reason: 'acks', acks: 1, need: 2 };
    },
  },
  507: {
    given: (lattice) => {
      lattice.failure = new StorageFailedError({ code: 'ENOSPC', detail: '' });
    },
  },
};
const INTERNAL: Readonly<Record<number, Way>> = {
  500: {
    given: (lattice) => {
      lattice.broken = new TypeError('a bug');
    },
  },
};
const READS: Readonly<Record<number, Way>> = {
  ...INTERNAL,
  503: {
    given: (lattice) => {
      lattice.broken = new NodeHealingError('healing');
    },
  },
  507: {
    given: (lattice) => {
      lattice.broken = new StorageFailedError({ code: 'ENOSPC', detail: '' });
    },
  },
};
const MISMATCH: Way = { given: present, more: { headers: { 'If-Match': '"other"' } } };

/** Every read but that of probes and of the API's description. */
const GUARDED_READS: Readonly<Record<number, Way>> = {
  401: { options: { apiToken: 'secret', statusNeedsToken: true } },
  403: {
    options: { apiTokens: new Map([['00000001', USELESS]]), statusNeedsToken: true },
    more: { headers: { Authorization: `Bearer ${USELESS_TOKEN}` } },
  },
  421: { more: { headers: { Host: 'evil.test' } } },
};

/** By method and path as documented, then by status. `always` has what holds for every call. */
const WAYS: Readonly<Record<string, Readonly<Record<number, Way>>>> = {
  'get /health': { 200: {} },
  'get /ready': {
    200: {},
    503: {
      given: (lattice) => {
        lattice.reasons = ['no lung'];
      },
    },
    ...INTERNAL,
  },
  'get /api/lattice/p2p/status': { 200: {}, ...GUARDED_READS, ...INTERNAL },
  'get /api/lattice/p2p/identity': { 200: {}, ...GUARDED_READS, ...INTERNAL },
  'get /api/lattice/nodes': { 200: {}, ...GUARDED_READS, ...INTERNAL },
  'get /api/lattice/state': {
    200: {},
    304: { more: { headers: { 'If-None-Match': `"${ROOT}"` } } },
    ...GUARDED_READS,
    ...READS,
  },
  'post /api/lattice/state': {
    200: { more: { body: batch } },
    404: { more: { body: { entries: [{ key: 'none', delete: true }] } } },
    413: { more: { body: BIG } },
    415: { more: { body: batch, headers: { 'Content-Type': 'text/plain' } } },
    ...withBody(WRITES, batch),
  },
  'get /api/lattice/state/{key}': {
    200: { given: present, query: '?proof=1' },
    304: { given: present, more: { headers: { 'If-None-Match': '*' } } },
    404: {},
    412: MISMATCH,
    ...GUARDED_READS,
    ...READS,
  },
  'put /api/lattice/state/{key}': {
    200: { given: present, more: { body: put } },
    201: { more: { body: put } },
    412: { ...MISMATCH, more: { ...MISMATCH.more, body: put } },
    413: { more: { body: BIG } },
    415: { more: { body: put, headers: { 'Content-Encoding': 'gzip' } } },
    ...withBody(WRITES, put),
  },
  'delete /api/lattice/state/{key}': { 200: { given: present }, 404: {}, 412: MISMATCH, ...WRITES },
  'get /api/lattice/entry': Object.fromEntries(
    Object.entries({
      200: { given: present },
      304: { given: present, more: { headers: { 'If-None-Match': '*' } } },
      404: {},
      412: MISMATCH,
      ...GUARDED_READS,
      ...READS,
    }).map(([status, way]) => [status, { ...way, query: '?key=k' }]),
  ),
  'post /api/lattice/entry': {
    404: { more: { body: { key: 'none', delete: true } } },
    413: { more: { body: BIG } },
    415: { more: { body: entry, headers: { 'Content-Type': 'text/plain' } } },
    ...withBody({ 200: { given: present }, 201: {}, 412: MISMATCH, ...WRITES }, entry),
  },
  'post /api/lattice/write-group': {
    200: { more: { body: group } },
    401: { more: { body: group }, options: { apiToken: 'secret' } },
    403: { more: { body: group, headers: { Origin: 'https://evil.example' } } },
    413: { more: { body: BIG } },
    415: { more: { body: group, headers: { 'Content-Type': 'text/plain' } } },
  },
  'post /api/lattice/delete-prefix': {
    413: { more: { body: BIG } },
    415: { more: { body: prefix, headers: { 'Content-Type': 'text/plain' } } },
    ...withBody({ 200: { given: present }, ...WRITES }, prefix),
  },
  'post /api/lattice/sync/switch': {
    200: { query: '?mode=auto' },
    401: { query: '?mode=auto', options: { apiToken: 'secret' } },
    403: { query: '?mode=auto', more: { headers: { Origin: 'https://evil.example' } } },
    500: {
      query: '?mode=auto',
      given: (lattice) => {
        lattice.broken = new TypeError('a bug');
      },
    },
  },
  'post /api/lattice/members': {
    200: { more: { body: certificates } },
    401: { more: { body: certificates }, options: { apiToken: 'secret' } },
    403: { more: { body: certificates, headers: { Origin: 'https://evil.example' } } },
    413: { more: { body: BIG } },
    415: { more: { body: certificates, headers: { 'Content-Type': 'text/plain' } } },
    500: {
      more: { body: certificates },
      given: (lattice) => {
        lattice.broken = new TypeError('a bug');
      },
    },
  },
  'post /api/lattice/members/leave': {
    200: {},
    401: { options: { apiToken: 'secret' } },
    403: { more: { headers: { Origin: 'https://evil.example' } } },
    503: {
      given: (lattice) => {
        lattice.stays = 'Nobody else is there.';
      },
    },
    ...INTERNAL,
  },
  'post /api/lattice/restores': {
    200: { more: { body: restore } },
    401: { more: { body: restore }, options: { apiToken: 'secret' } },
    403: { more: { body: restore, headers: { Origin: 'https://evil.example' } } },
    413: { more: { body: BIG } },
    415: { more: { body: restore, headers: { 'Content-Type': 'text/plain' } } },
  },
  'post /api/lattice/tombstones': {
    200: { more: { body: tombstones } },
    401: { more: { body: tombstones }, options: { apiToken: 'secret' } },
    403: { more: { body: tombstones, headers: { Origin: 'https://evil.example' } } },
    413: { more: { body: BIG } },
    415: { more: { body: tombstones, headers: { 'Content-Type': 'text/plain' } } },
  },
  'post /api/lattice/audit/gaps': {
    200: { more: { body: gap } },
    401: { more: { body: gap }, options: { apiToken: 'secret' } },
    403: { more: { body: gap, headers: { Origin: 'https://evil.example' } } },
    413: { more: { body: BIG } },
    415: { more: { body: gap, headers: { 'Content-Type': 'text/plain' } } },
  },
  'get /api/lattice/backup': {
    200: {},
    403: { more: { headers: { Origin: 'https://evil.example' } } },
    ...GUARDED_READS,
    ...INTERNAL,
    503: {
      given: (lattice) => {
        lattice.broken = new NodeHealingError('healing');
      },
    },
  },
  'get /api/lattice/log': { 200: { given: present }, 404: {}, ...GUARDED_READS, ...INTERNAL },
  'get /api/lattice/events': {
    200: {},
    503: { options: { pools: { eventStreams: { capacity: 0 } } } },
    ...GUARDED_READS,
    ...INTERNAL,
  },
  'get /api/lattice/watch': {
    200: {},
    503: { options: { pools: { watchers: { capacity: 0 } } } },
    ...GUARDED_READS,
    ...INTERNAL,
  },
  'get /metrics': { 200: {}, ...GUARDED_READS, ...INTERNAL },
  'get /openapi.json': { 200: {} },
  'get /docs': { 200: {} },
  'get /problems': { 200: {} },
  'get /problems/{name}': { 200: {}, 404: { query: '-at-all' } },
};

/** Their answers do not end. */
const STREAMS: readonly string[] = ['/api/lattice/events', '/api/lattice/watch'];

const always = [400, 408, 414, 417, 431];
/** Also answered while the node starts. */
const EARLY: readonly string[] = ['get /health', 'get /ready'];

const servers = useClosables<HttpServer>();

describe.each(CALLS.map((one) => [`${one.method} ${one.path}`, one] as const))('%s', (name, one) => {
  it('documents exactly the statuses that it can answer with', () => {
    const known = [...Object.keys(WAYS[name] ?? {}).map(Number), ...always];
    if (!EARLY.includes(name)) known.push(503);
    expect(listPossibleStatuses(one)).toEqual([...new Set(known)].sort((a, b) => a - b));
  });

  it.each(Object.entries(WAYS[name] ?? {}))('is answered %s', async (status, way) => {
    const lattice = new FakeLattice();
    const port = await start(lattice, way.options);
    way.given?.(lattice);
    if (STREAMS.includes(one.path) && status === '200') {
      expect(await firstLine(port, requestText(one))).toMatch(/^HTTP\/1\.1 200 /);
      return;
    }
    const method = one.method.toUpperCase();
    if (way.before !== undefined) {
      const { query, headers } = way.before;
      expect((await call(port, method, pathOf(one) + query, { ...way.more, headers })).status).toBeLessThan(
        300,
      );
    }
    const answer = await call(port, method, pathOf(one) + (way.query ?? ''), way.more);
    expect(`${answer.status} ${answer.text}`).toMatch(new RegExp(`^${status} `));
    if (Number(status) >= 400 && name !== 'get /ready') {
      expect(Problem.parse(JSON.parse(answer.text)).status).toBe(Number(status));
    }
  });

  it('is answered while the node starts', async () => {
    const server = newServer();
    const port = await server.listen();
    const answer = await call(port, one.method.toUpperCase(), pathOf(one));
    expect(answer.status).toBe(name === 'get /health' ? 200 : 503);
    if (EARLY.includes(name)) return;
    expect(Problem.parse(JSON.parse(answer.text)).type).toBe('urn:aethel:problem:starting');
    expect(answer.headers['retry-after']).toBe('1');
  });

  it('is answered 400, 417, 431, 414 and 408 before its path is looked at', async () => {
    const port = await start(new FakeLattice());
    const method = one.method.toUpperCase();
    const body = one.body === undefined ? {} : { body: '{' };
    expect((await call(port, method, `${pathOf(one)}?unknown=1`, body)).status).toBe(400);
    expect((await call(port, method, pathOf(one), { headers: { Expect: 'tea' } })).status).toBe(417);
    const long = { headers: { 'X-Long': 'x'.repeat(20_000) } };
    expect((await call(port, method, pathOf(one), long)).status).toBe(431);
    expect((await call(port, method, `${pathOf(one)}?${'x'.repeat(20_000)}`)).status).toBe(414);
    const unfinished = requestText(one).slice(0, -2);
    const impatient = await start(new FakeLattice(), { requestTimeoutMs: 300 });
    expect(await firstLine(impatient, unfinished)).toMatch(/^HTTP\/1\.1 408 /);
  });
});

it('is a complete OpenAPI 3.1 document: every response has a description, every reference resolves', () => {
  const document = buildOpenApiDocument() as {
    readonly openapi: string;
    readonly components: { readonly schemas: object };
    readonly paths: Record<string, Record<string, { responses: Record<string, { description: string }> }>>;
  };
  expect(document.openapi).toBe('3.1.0');
  const operations = Object.values(document.paths).flatMap((path) => Object.values(path));
  expect(operations).toHaveLength(CALLS.length);
  for (const { responses } of operations) {
    expect(Object.keys(responses)).not.toContain('default');
    for (const { description } of Object.values(responses)) expect(description).not.toBe('');
  }
  const references = Array.from(JSON.stringify(document).matchAll(/"\$ref":"([^"]*)"/g), ([, to]) => to);
  const names = Object.keys(document.components.schemas).map((name) => `#/components/schemas/${name}`);
  expect(new Set(references)).toEqual(new Set(names));
});

function withBody(ways: Readonly<Record<number, Way>>, body: unknown): Readonly<Record<number, Way>> {
  return Object.fromEntries(
    Object.entries(ways).map(([status, way]) => [status, { ...way, more: { ...way.more, body } }]),
  );
}

async function start(lattice: FakeLattice, options: ApiOptions = {}): Promise<number> {
  const renderMetrics = async (): Promise<string> => {
    if (lattice.broken !== null) throw lattice.broken;
    return '';
  };
  const server = newServer(options);
  server.attachApp(appFor(server, { api: lattice, renderMetrics }, options));
  return await server.listen();
}

/** By default, no request times out, however slow this machine is. */
function newServer(options: ApiOptions = {}): HttpServer {
  const server = new HttpServer({ host: '127.0.0.1', port: 0, requestTimeoutMs: 60_000, ...options });
  servers.push(server);
  return server;
}

function pathOf({ path }: ApiCall): string {
  return path.replace('/api/lattice/state/{key}', KEY).replace('{name}', 'not-found');
}

function requestText(one: ApiCall): string {
  return `${one.method.toUpperCase()} ${pathOf(one)} HTTP/1.1\r\nHost: x\r\n\r\n`;
}

async function firstLine(port: number, text: string): Promise<string> {
  const socket = connect(port, '127.0.0.1');
  let got = '';
  socket.on('data', (chunk) => {
    got += String(chunk);
  });
  socket.on('error', () => undefined);
  socket.write(text);
  await eventually(() => got.includes('\r\n'));
  socket.destroy();
  return got.split('\r\n', 1)[0] ?? '';
}
