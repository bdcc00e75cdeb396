/** Groups of writes, each of which must end as it would in a request of its own. */
import { apiServer, type ApiOptions } from '../../../test/support/api-server.ts';
import { useClosables } from '../../../test/support/closables.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { NodeStoppingError } from '../../errors.ts';
import { call, type Answer, type CallOptions } from '../../test/support/http-client.ts';
import { computeSaltedHash } from '../auth/tokens.ts';
import type { HttpServer } from '../server/server.ts';
import { ENTRY_PATH, WRITE_GROUP_PATH } from './write-groups.ts';

interface Write {
  readonly key: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly [field: string]: unknown;
}

interface ResultLine {
  readonly index: number;
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

const servers = useClosables<HttpServer>();
const put = (key: string, headers: Write['headers'] = {}): Write => ({ key, value: 1, headers });

it.each<[string, number, Write]>([
  ['is valid', 201, put('k', { 'aethel-session': 'new' })],
  ['deletes an absent key', 404, { key: 'k', delete: true }],
  ['has a condition that fails', 412, put('k', { 'if-match': '"other"' })],
  ['has missed its deadline', 408, put('k', { 'aethel-deadline': '1' })],
])(
  'responds to a write that %s as to a single write, and stores its neighbour',
  async (_what, status, write) => {
    const single = await sendAlone(await start(new FakeLattice()), write);
    const lattice = new FakeLattice();
    const [result, neighbour] = parseResults(
      await sendGroup(await start(lattice), [write, put('neighbour')]),
    );

    expect([single.status, result?.status, neighbour?.status]).toEqual([status, status, 201]);
    expect(JSON.parse(result?.body ?? '')).toMatchObject(pickStableFields(single.text));
    expect(result?.headers['ETag']).toBe(single.headers.etag);
    expect('Aethel-Session' in (result?.headers ?? {})).toBe('aethel-session' in single.headers);
    expect([...lattice.values.keys()]).toEqual(status === 201 ? ['k', 'neighbour'] : ['neighbour']);
  },
);

it('checks the rights of the token for each key', async () => {
  const token = `aethel_00000001_${'s'.repeat(43)}`;
  const rights = { read: [], write: ['own/'], operate: false };
  const apiTokens = new Map([['00000001', { salt: '', hash: computeSaltedHash('', token), rights }]]);
  const lattice = new FakeLattice();
  const port = await start(lattice, { apiTokens });

  const headers = { Authorization: `Bearer ${token}` };
  expect((await sendGroup(port, [put('own/a'), put('other/a')], headers)).status).toBe(403);
  expect(listStatuses(await sendGroup(port, [put('own/b')], headers))).toEqual([201]);
  expect([...lattice.values.keys()]).toEqual(['own/b']);
});

it('recognises a retry inside and outside a group, and applies the query to each write', async () => {
  const lattice = new FakeLattice();
  const port = await start(lattice);
  const first = put('a', { 'idempotency-key': 'first' });
  const second = put('b', { 'idempotency-key': 'second' });

  const original = await sendAlone(port, first, '?w=2');
  const results = parseResults(
    await call(port, 'POST', `${WRITE_GROUP_PATH}?w=2`, { body: { writes: [first, second] } }),
  );
  const retry = await sendAlone(port, second, '?w=2');

  expect(results[0]).toMatchObject({ body: original.text, headers: { 'Idempotency-Replayed': 'true' } });
  expect(retry).toMatchObject({ text: results[1]?.body, headers: { 'idempotency-replayed': 'true' } });
  expect(lattice.demands).toMatchObject([{ need: 2 }, { need: 2 }]);
});

it('reports to each write that the node is cut off and reaches no majority', async () => {
  const lattice = Object.assign(new FakeLattice(), { isCutOff: () => true });
  lattice.shortfall = { need: 2, reason: 'members' };
  const response = await sendGroup(await start(lattice), [
    put('a'),
    put('b', { 'aethel-require': 'contact' }),
  ]);

  const headers = { 'Aethel-Cut-Off': 'true' };
  expect(parseResults(response)).toMatchObject([
    { status: 202, headers },
    { status: 503, headers },
  ]);
});

it('counts each write against the limit on requests until it has ended', async () => {
  const port = await start(new FakeLattice(), { pools: { requests: { capacity: 3, ownerShare: 1 } } });
  const writes = [put('a'), put('b'), put('c')];
  expect(listStatuses(await sendGroup(port, writes))).toEqual([201, 201, 503]);
  expect(listStatuses(await sendGroup(port, writes))).toEqual([200, 200, 503]);
});

it('admits a group while large writes have no room', async () => {
  const full = { capacity: 0, maxQueueLength: 0 };
  const port = await start(new FakeLattice(), { pools: { uploads: full, largeWrites: full } });
  const writes = Array.from({ length: 100 }, (_, index) => put(`a key with the number ${index}`));
  expect(listStatuses(await sendGroup(port, writes))).toEqual(writes.map(() => 201));
});

it('closes the connection if the node is stopping', async () => {
  const lattice = new FakeLattice();
  lattice.failure = new NodeStoppingError({ mayBeWritten: false });
  const response = await sendGroup(await start(lattice), [put('a')], { Connection: 'keep-alive' });
  expect([listStatuses(response), response.headers.connection]).toEqual([[503], 'close']);
});

it.each<[string, readonly Write[], CallOptions['headers']]>([
  ['has a condition of its own', [put('a')], { 'If-None-Match': '*' }],
  ['gives a write another token', [put('a'), put('b', { authorization: 'Bearer other' })], {}],
  ['has too many writes', Array.from({ length: 101 }, (_, index) => put(`k${index}`)), {}],
  ['has a key twice', [put('a'), put('a')], {}],
  ['has a reserved key', [put('a'), put('\0aethel/b')], {}],
  ['has a write with a malformed header', [put('a'), put('b', { 'aethel-condition': 'nobody' })], {}],
])('writes nothing of a group that %s', async (_what, writes, headers) => {
  const lattice = new FakeLattice();
  expect((await sendGroup(await start(lattice), writes, headers)).status).toBe(400);
  expect(lattice.values.size).toBe(0);
});

function start(api: FakeLattice, options?: ApiOptions): Promise<number> {
  const server = apiServer({ api }, options);
  servers.push(server);
  return server.listen();
}

function sendAlone(port: number, { headers = {}, ...body }: Write, query = ''): Promise<Answer> {
  return call(port, 'POST', ENTRY_PATH + query, { headers, body });
}

function sendGroup(
  port: number,
  writes: readonly Write[],
  headers: CallOptions['headers'] = {},
): Promise<Answer> {
  return call(port, 'POST', WRITE_GROUP_PATH, { headers, body: { writes } });
}

function parseResults({ text }: Answer): readonly ResultLine[] {
  const lines = text.trimEnd().split('\n');
  return lines.map((line) => JSON.parse(line) as ResultLine).toSorted((a, b) => a.index - b.index);
}

function listStatuses(response: Answer): readonly number[] {
  return parseResults(response).map(({ status }) => status);
}

function pickStableFields(text: string): object {
  const { now: _now, ...fields } = JSON.parse(text) as Record<string, unknown>;
  return fields;
}
