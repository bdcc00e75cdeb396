/** Concurrent writes that share a request, against the node's HTTP API. */
import type { HttpServer } from '../node/http/server/server.ts';
import { apiServer } from '../test/support/api-server.ts';
import { useClosables } from '../test/support/closables.ts';
import { FakeLattice } from '../test/support/fake-lattice.ts';
import { LatticeClient, UnknownOutcomeError, type ClientOptions, type WriteResult } from './index.ts';

/** Stands between the client and the node, as a proxy would. */
type Intercept = (route: string, forward: () => Promise<Response>, init?: RequestInit) => Promise<Response>;

/** Holds back the writes under `slow/` until their release, and ignores deadlines, which a busy machine misses. */
class SlowLattice extends FakeLattice {
  readonly slowWriteArrival = Promise.withResolvers<void>();
  readonly slowWriteRelease = Promise.withResolvers<void>();

  override async write(...args: Parameters<FakeLattice['write']>): ReturnType<FakeLattice['write']> {
    const [entries, precondition, acks] = args;
    if (entries[0]?.key.startsWith('slow/')) {
      this.slowWriteArrival.resolve();
      await this.slowWriteRelease.promise;
    }
    return super.write(entries, precondition, acks);
  }
}

const KEYS = ['a', 'b', 'c'];
const servers = useClosables<HttpServer>();

it('sends a single write on its own, and gives each of several writes its own result', async () => {
  const { client, routes, lattice } = await connect();
  await client.put('taken', 1);
  const results = await Promise.allSettled([
    client.put('first', 1),
    client.put('taken', 2, { ifNoneMatch: '*' }),
    client.delete('absent'),
    client.put('last', { zero: -0, text: 'ä\n"\ud800' }),
  ]);

  expect(routes).toEqual(['entry', 'entry', 'write-group']);
  expect(results).toMatchObject([
    { value: { key: 'first' } },
    { reason: { status: 412 } },
    { value: null },
    { value: { key: 'last', confirmed: true, version: lattice.values.get('last')?.version } },
  ]);
  expect((await client.get('last'))?.value).toEqual({ zero: -0, text: 'ä\n"\ud800' });
});

it('fails only the invalid write of a group, and goes on sending groups', async () => {
  const { client, routes, lattice } = await connect();
  const results = await Promise.allSettled([putAll(client, KEYS), client.put('..', 1)]);
  expect(results).toMatchObject([
    { status: 'fulfilled' },
    { reason: { type: 'urn:aethel:problem:invalid-key' } },
  ]);
  expect(lattice.demands).toHaveLength(KEYS.length);

  await putAll(client, KEYS);
  expect(routes.filter((route) => route !== 'entry')).toHaveLength(2);
});

it.each(['b', '..'])(
  'lets no write overtake a grouped write of its key, beside the key %s',
  async (neighbour) => {
    const { client, routes } = await connect();
    const writes = [client.put('first', 0), client.put('a', 1), client.put(neighbour, 0), client.put('a', 2)];
    await Promise.allSettled([...writes, client.put('c', 0)]);

    expect((await client.get('a'))?.value).toBe(2);
    expect(routes.filter((route) => route === 'write-group')).toHaveLength(1);
  },
);

it('requires a grouped write of the node that later reads its key', async () => {
  const { client, lattice } = await connect();
  await putAll(client, KEYS);
  lattice.hasSpan = () => false;
  await expect(client.get('c')).rejects.toMatchObject({ type: 'urn:aethel:problem:behind-session' });
});

it('keeps writes with different tokens or acknowledgements apart', async () => {
  let token = 'secret';
  const { client, lattice } = await connect({ token: () => token });
  const writes = [client.put('first', 1), client.put('a', 1), client.put('b', 1, { w: 2 })];
  token = 'wrong';
  const results = await Promise.allSettled([...writes, client.put('c', 1)]);

  expect(results).toMatchObject([{ value: {} }, { value: {} }, { value: {} }, { reason: { status: 401 } }]);
  expect(lattice.demands.filter((demand) => demand?.need === 2)).toHaveLength(1);
});

it.each([
  ['many writes', 251, 'x', 3],
  ['long writes', 51, '€'.repeat(3_000), 2],
])('splits %s into groups that a node accepts', async (_what, writeCount, value, groupCount) => {
  const { client, routes } = await connect();
  await Promise.all(Array.from({ length: writeCount }, (_, index) => client.put(`k${index}`, value)));
  expect(routes).toEqual(['entry', ...Array.from({ length: groupCount }, () => 'write-group')]);
});

it('ends a write while its neighbour is still running, and aborts only the write of a signal', async () => {
  const { client, lattice, routes } = await connect();
  const controller = new AbortController();
  const first = client.put('first', 1);
  const aborted = client.put('slow/aborted', 1, { signal: controller.signal });
  const slow = client.put('slow/kept', 2);
  await Promise.all([first, client.put('quick', 1), lattice.slowWriteArrival.promise]);

  controller.abort();
  lattice.slowWriteRelease.resolve();
  await expect(aborted).rejects.toThrow(UnknownOutcomeError);
  expect(await slow).toMatchObject({ confirmed: true });
  expect(routes).toEqual(['entry', 'write-group']);
});

it('ends the request of a group when only an aborted write is left, so that the program can exit', async () => {
  const controller = new AbortController();
  let groupSignal: AbortSignal | null | undefined;
  const { client, lattice } = await connect({}, (route, forward, init) => {
    if (route === 'write-group') {
      groupSignal = init?.signal;
      controller.abort();
    }
    return forward();
  });

  const [first, aborted, quick] = await Promise.allSettled([
    client.put('first', 1),
    client.put('slow/aborted', 1, { signal: controller.signal }),
    client.put('quick', 1),
  ]);
  const hasRequestEnded = groupSignal?.aborted;
  lattice.slowWriteRelease.resolve();

  expect([first.status, aborted.status, quick.status]).toEqual(['fulfilled', 'rejected', 'fulfilled']);
  expect(hasRequestEnded).toBe(true);
});

it('does not send a write that is aborted while it waits for its group', async () => {
  const controller = new AbortController();
  // The first write reaches `fetch` while its neighbours are being queued.
  const { client, lattice } = await connect({}, (_route, forward) => {
    queueMicrotask(() => controller.abort());
    return forward();
  });
  const aborted = Promise.all([
    putAll(client, KEYS),
    client.put('aborted', 1, { signal: controller.signal }),
  ]);
  await expect(aborted).rejects.toThrow(UnknownOutcomeError);
  expect(lattice.values.has('aborted')).toBe(false);
});

it.each<[string, (response: Response) => Promise<Response>]>([
  ['is lost', () => Promise.reject(new TypeError('other side closed'))],
  ['ends early', async (response) => new Response((await response.text()).slice(0, -5), response)],
  ['is replaced by a gateway’s timeout', async () => new Response('', { status: 504 })],
])('applies each write once if the response to its group %s', async (_what, damage) => {
  const { client, lattice } = await connect({}, async (route, forward) => {
    const response = await forward();
    return route === 'write-group' ? damage(response) : response;
  });
  const results = await putAll(client, KEYS);

  expect(results.map(({ version }) => version)).toEqual(KEYS.map((key) => lattice.values.get(key)?.version));
  expect(lattice.demands).toHaveLength(KEYS.length);
});

it.each([
  ['an older node', () => Response.json({ type: 'urn:aethel:problem:unknown-route' }, { status: 404 })],
  ['a proxy', () => new Response('Forbidden', { status: 403 })],
])('sends the writes one by one after %s has refused a group', async (_who, refuse) => {
  const { client, routes } = await connect({}, async (route, forward) =>
    route === 'entry' ? forward() : refuse(),
  );
  expect(await putAll(client, KEYS)).toMatchObject(KEYS.map((key) => ({ key, confirmed: true })));
  await putAll(client, KEYS);
  expect(routes.filter((route) => route !== 'entry')).toEqual(['write-group']);
});

it('sends no groups to a node that does not announce them', async () => {
  const { client, routes } = await connect(
    {},
    async (_route, forward) => new Response(await (await forward()).text()),
  );
  await client.put('k', 1);
  await putAll(client, KEYS);
  expect(routes).not.toContain('write-group');
});

it('sends no groups if they are turned off', async () => {
  const { client, routes } = await connect({ groupWrites: false });
  await putAll(client, KEYS);
  expect(routes).not.toContain('write-group');
});

/** Returns a client that has learned of groups with a first write, and the routes of its later requests. */
async function connect(
  options: Partial<ClientOptions> = {},
  intercept: Intercept = (_route, forward) => forward(),
): Promise<{
  readonly client: LatticeClient;
  readonly lattice: SlowLattice;
  readonly routes: readonly string[];
}> {
  const lattice = new SlowLattice();
  const server = apiServer({ api: lattice }, { apiToken: 'secret' });
  servers.push(server);

  const routes: string[] = [];
  let isConnected = false;
  const client = new LatticeClient({
    endpoints: `http://127.0.0.1:${await server.listen()}`,
    token: 'secret',
    fetch: (url, init) => {
      if (!isConnected) return fetch(url, init);
      const route = new URL(url as string).pathname.replace('/api/lattice/', '');
      routes.push(route);
      return intercept(route, () => fetch(url, init), init);
    },
    ...options,
  });

  await client.put('greeting', 1);
  isConnected = true;
  lattice.demands.length = 0;
  return { client, lattice, routes };
}

function putAll(client: LatticeClient, keys: readonly string[]): Promise<readonly WriteResult[]> {
  return Promise.all(keys.map((key) => client.put(key, 1)));
}
