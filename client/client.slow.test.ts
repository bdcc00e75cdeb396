/** The client and real nodes, one of which is killed. */
import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { throwAwayCa } from '../chaos/test/support/throw-away-ca.ts';
import { volume } from '../chaos/test/support/volume.ts';
import { environment, freePort, NodeProcess, until } from '../test/support/node-process.ts';
import { talk } from '../test/support/talk.ts';
import { LatticeClient, LatticeError, type Change, type Json } from './index.ts';
import { needs, OPENSSL, SIGNALS } from '../chaos/test/support/requirements.ts';

const BUDGET_MS = 60_000;
const TOKEN = '8c1f0b7e5d2a49638fb4c6e07a915d3c';

describe('the client', () => {
  const nodes: NodeProcess[] = [];
  let endpoints: readonly string[];
  let lattice: LatticeClient;

  beforeAll(async () => {
    const ports = [await freePort(), await freePort(), await freePort()];
    endpoints = ports.map((port) => `http://127.0.0.1:${port}`);
    for (const [i, port] of ports.entries()) {
      const node = new NodeProcess();
      nodes.push(node);
      const peers = endpoints.filter((_, other) => other !== i).join(',');
      const closed = { AETHEL_API_TOKEN: TOKEN, AETHEL_API_READS: 'token' };
      node.start(environment(port, { AETHEL_LATTICE_NODES: peers, ...closed }));
    }
    for (const url of endpoints)
      await until(async () => ((await talk(`${url}/ready`)).status === 200 ? true : null), nodes, BUDGET_MS);
    lattice = new LatticeClient({ endpoints, token: async () => TOKEN });
  }, 2 * BUDGET_MS);

  afterAll(async () => {
    await Promise.all(nodes.map(async (node) => node.close()));
  });

  it('reads what it wrote, and tells a key without a value', async () => {
    const written = await lattice.put('a/ä b', { n: 1 });
    expect(await lattice.get('a/ä b')).toMatchObject({
      value: { n: 1 },
      version: written.version,
      siblings: [],
    });
    expect(await lattice.delete('a/ä b')).toMatchObject({ confirmed: true });
    expect(await lattice.get('a/ä b')).toBeNull();
    expect(await lattice.delete('a/ä b')).toBeNull();
  });

  it('writes only if the condition holds, and says why it does not', async () => {
    const { version } = await lattice.put('once', 1, { ifNoneMatch: '*' });
    await lattice.put('once', 2, { ifMatch: version });
    const refused = lattice.put('once', 3, { ifMatch: version });
    await expect(refused).rejects.toMatchObject({
      status: 412,
      type: 'urn:aethel:problem:precondition-failed',
    });
    await expect(new LatticeClient({ endpoints, token: 'wrong' }).get('once')).rejects.toThrow(LatticeError);
  });

  it(
    'writes a value that expires, and watches it go',
    async () => {
      const seen: Change[] = [];
      for await (const change of lattice.watch({ prefix: 'brief' })) {
        if (change.type === 'live') await lattice.batch([{ key: 'brief', value: 1, ttl_ms: 3_000 }]);
        if (change.type === 'put' || change.type === 'delete') seen.push(change);
        if (change.type === 'delete') break;
      }
      expect(seen).toMatchObject([
        { type: 'put', value: 1, expires_at: expect.any(Number) },
        { type: 'delete', key: 'brief', expired: true },
      ]);
      expect(await lattice.get('brief')).toBeNull();
      await lattice.put('brief', 2, { ttlMs: 3_600_000 });
      expect(await lattice.get('brief')).toMatchObject({ value: 2, expires_at: expect.any(Number) });
    },
    BUDGET_MS,
  );

  it('returns every value as it was written, or refuses to write it', async () => {
    const values = [
      -0,
      2 ** 70,
      5e-324,
      '\ud800',
      JSON.parse('{"__proto__":[-0]}') as Json,
      { '\\': 1 },
      { '\n': 1 },
    ];
    for (const value of values) {
      await lattice.put('exact', value);
      expect((await lattice.get('exact'))?.value).toEqual(value);
    }
    await expect(lattice.put('exact', { total: Number.NaN })).rejects.toThrow('entry.value.total is NaN');
    await expect(lattice.batch([{ key: 'exact', value: [Infinity] }])).rejects.toThrow('is Infinity');
    await expect(lattice.put('\ud800', 1)).rejects.toThrow('lone surrogate');
    await expect(lattice.get('\ud800')).rejects.toThrow('lone surrogate');
  });

  it(
    'deletes each key of a prefix once while another call deletes them too',
    async () => {
      const client = new LatticeClient({ endpoints: endpoints[0] ?? '', token: TOKEN });
      for (const part of ['a', 'b', 'c'])
        await client.batch(Array.from({ length: 700 }, (_, n) => ({ key: `gone/${part}${n}`, value: n })));
      await client.put('gone', 'stays');
      const [one, other] = await Promise.all([client.deletePrefix('gone/'), client.deletePrefix('gone/')]);
      expect(one + other).toBe(2_100);
      expect(await client.count({ prefix: 'gone' })).toBe(1);
      expect(await client.deletePrefix('gone/', { w: 2 })).toBe(0);
      await expect(client.deletePrefix('')).rejects.toMatchObject({ status: 400 });
    },
    BUDGET_MS,
  );

  it(
    'reads the refusal of a huge upload',
    async () => {
      const init = {
        method: 'PUT',
        headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${TOKEN}` },
        body: Buffer.alloc(20_000_000, ' '),
      };
      for (let round = 0; round < 20; round += 1) {
        const response = await fetch(`${endpoints[0]}/api/lattice/state/huge`, init);
        expect(await response.json()).toMatchObject({ status: 413 });
      }
    },
    BUDGET_MS,
  );

  needs(OPENSSL).it(
    'names a certificate that it does not trust, and knows that nothing was written',
    async () => {
      const server = createServer(throwAwayCa(['IP:127.0.0.1']).server).listen(0, '127.0.0.1');
      await once(server, 'listening');
      const untrusted = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
      const error = { name: 'LatticeError', message: expect.stringContaining('certificate') };
      try {
        const alone = new LatticeClient({ endpoints: untrusted, callMs: 5_000 });
        await expect(alone.get('tls')).rejects.toMatchObject(error);
        await expect(alone.put('tls', 1)).rejects.toMatchObject(error);
        expect((await alone.watch().next()).value).toMatchObject({ type: 'stale', error });
        const withoutTls = endpoints[0]?.replace('http', 'https') ?? '';
        const client = new LatticeClient({ endpoints: [untrusted, withoutTls, ...endpoints], token: TOKEN });
        expect(await client.put('tls', 1, { ifNoneMatch: '*' })).toMatchObject({ key: 'tls' });
      } finally {
        server.close();
      }
    },
    BUDGET_MS,
  );

  it(
    'ends a watch that never connects, with the cause',
    async () => {
      const client = new LatticeClient({ endpoints: `http://127.0.0.1:${await freePort()}`, callMs: 1_000 });
      await expect(
        Readable.from(client.watch({ signal: AbortSignal.timeout(10_000) })).toArray(),
      ).rejects.toThrow('ECONNREFUSED');
    },
    BUDGET_MS,
  );

  it('lists and counts ranges of any size', async () => {
    const keys = Array.from({ length: 250 }, (_, n) => `list/${String(n).padStart(3, '0')}`);
    await lattice.batch(keys.map((key) => ({ key, value: key })));
    const listed: string[] = [];
    for await (const { key, value } of lattice.list({ prefix: 'list/' })) {
      expect(value).toBe(key);
      listed.push(key);
    }
    expect(listed).toEqual(keys);
    const reversed: string[] = [];
    for await (const key of lattice.keys({ prefix: 'list/', end: 'list/100', reverse: true }))
      reversed.push(key);
    expect(reversed).toEqual(keys.slice(0, 100).toReversed());
    expect(await lattice.count({ start: 'list/200', end: 'list0' })).toBe(50);
  });

  needs(SIGNALS).it(
    'leaves a frozen node, which does not apply the abandoned write when it wakes up',
    async () => {
      const frozen = endpoints[2] ?? '';
      const other = endpoints[1] ?? '';
      const atFrozen = new LatticeClient({ endpoints: frozen, token: TOKEN });
      const hasty = new LatticeClient({ endpoints: [frozen, other], token: TOKEN, tryMs: 2_000 });
      await hasty.put('frozen', 'warm');
      nodes[2]?.kill('SIGSTOP');
      try {
        await hasty.put('frozen', 'old');
        await hasty.put('frozen', 'new');
      } finally {
        nodes[2]?.kill('SIGCONT');
      }
      await lattice.put('thawed', 1, { w: 'all', timeoutMs: 30_000 });
      const read = async () => {
        const entry = await atFrozen.get('frozen');
        return [entry, ...(entry?.siblings ?? [])].some((one) => one?.value === 'new') ? entry : null;
      };
      expect(await until(read, nodes, BUDGET_MS)).toMatchObject({ value: 'new' });
    },
    2 * BUDGET_MS,
  );

  it(
    'misses no change when a watch from now breaks before its first one',
    async () => {
      let connections = 0;
      const breaking: typeof fetch = async (url, init) => {
        const response = await fetch(url, init);
        if ((connections += 1) > 1) return response;
        const reader = response.body?.getReader();
        // The node's heartbeat would bring a cursor too, but only after 15 s.
        const first = await reader?.read();
        await reader?.cancel();
        await lattice.put('gap/1', 1);
        const text = new TextDecoder().decode(first?.value as Uint8Array);
        return new Response(text.includes('still here') ? '' : text, { headers: response.headers });
      };
      const client = new LatticeClient({ endpoints, token: TOKEN, fetch: breaking });
      const watch = client.watch({ prefix: 'gap/', from: 'now', signal: AbortSignal.timeout(BUDGET_MS / 2) });
      expect((await watch.next()).value).toMatchObject({ type: 'put', key: 'gap/1' });
      await watch.return();
    },
    BUDGET_MS,
  );

  it(
    'loses nothing when the node that it writes to and watches is killed',
    async () => {
      const stop = new AbortController();
      const watched = new Map<string, unknown>();
      const watching = (async () => {
        for await (const change of lattice.watch({ prefix: 'kill/', signal: stop.signal }))
          apply(change, watched);
      })();
      const keys = Array.from({ length: volume(60, 400) }, (_, n) => `kill/${n}`);
      for (const [n, key] of keys.entries()) {
        if (n === keys.length / 2) nodes[0]?.kill('SIGKILL');
        await lattice.put(key, n, { w: 'majority', timeoutMs: 30_000 });
      }
      const isThere = async (): Promise<true | null> => (watched.size === keys.length ? true : null);
      await until(isThere, nodes, BUDGET_MS);
      expect([...watched].sort(([, a], [, b]) => Number(a) - Number(b))).toEqual(
        keys.map((key, n) => [key, n]),
      );
      stop.abort();
      await watching;
    },
    3 * BUDGET_MS,
  );
});

function apply(change: Change, values: Map<string, unknown>): void {
  if (change.type === 'snapshot') values.clear();
  else if (change.type === 'put') values.set(change.key, change.value);
  else if (change.type === 'delete') values.delete(change.key);
}
