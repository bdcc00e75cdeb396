import { connect, type Socket } from 'node:net';
import * as fc from 'fast-check';
import { encodeListingCursor, decodeListingCursor } from '../request/cursor.ts';
import { apiServer, type ApiOptions } from '../../../test/support/api-server.ts';
import { FakeLattice } from '../../../test/support/fake-lattice.ts';
import { call, eventually } from '../../test/support/http-client.ts';
import { EntriesResponse, KeysResponse, Problem } from '../schemas.ts';
import type { HttpServer } from '../server/server.ts';
import { volume } from '../../../chaos/test/support/volume.ts';
import { POSIX_TCP, needs } from '../../../chaos/test/support/requirements.ts';

const ODD = [
  'a%41',
  'a5',
  'aA',
  'b',
  'a b',
  'a+',
  'é',
  '🔑',
  '..',
  '.',
  '%',
  'a&b',
  'a#',
  '\u0000',
  '%zz',
  '=',
];

const servers: HttpServer[] = [];
const sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets.splice(0)) socket.destroy();
  await Promise.all(servers.splice(0).map((server) => server.close()));
});

describe('a cursor', () => {
  const key = fc.oneof(fc.constantFrom(...ODD), fc.string({ unit: 'grapheme', minLength: 1, maxLength: 40 }));

  it('decodes to its key and needs no encoding in a URL', async () => {
    await fc.assert(
      fc.property(key, (one) => {
        const cursor = encodeListingCursor(one);
        expect(decodeListingCursor(cursor)).toBe(one);
        expect(encodeURIComponent(cursor)).toBe(cursor);
      }),
    );
  });

  it.each([
    '',
    'a',
    'k1.',
    'k1.Y',
    'k1.YQ=',
    'k1.YQ==',
    'k1.Y Q',
    'k1.YR',
    'k2.YQ',
    'k1._w',
    'k1.YQ%',
    ODD[0],
  ])('cannot be %j', (text) => {
    expect(decodeListingCursor(String(text))).toBeNull();
  });

  it('is refused with advice when it is invalid', async () => {
    const { port } = await start(new FakeLattice());
    for (const cursor of ['a', 'k1.Y', `k1.${'A'.repeat(2000)}`, 'k1.YQ%3D']) {
      const answer = await call(port, 'GET', `/api/lattice/state?entries=1&cursor=${cursor}`);
      expect(answer.status).toBe(400);
      expect(Problem.parse(JSON.parse(answer.text)).detail).toMatch(/cursor/);
    }
  });

  it('shows every key exactly once to a client that copies it into the URL unencoded', async () => {
    const lattice = new FakeLattice();
    const { port } = await start(lattice);
    const keys = fc.uniqueArray(key, { maxLength: 12 });
    await fc.assert(
      fc.property(keys, fc.integer({ min: 1, max: 13 }), async (all, limit) => {
        lattice.clear();
        for (const one of all) await lattice.write([{ key: one, value: '1' }], null, null);
        const seen = await listed(port, limit);
        expect(seen).toEqual(all.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))));
      }),
      { numRuns: volume(40, 150) },
    );
  });

  it('shows every lasting key exactly once, whatever is written and deleted between two pages', async () => {
    const lattice = new FakeLattice();
    const { port } = await start(lattice);
    const passing = fc.array(fc.tuple(fc.boolean(), key), { maxLength: 30 });
    await fc.assert(
      fc.property(passing, fc.integer({ min: 1, max: 5 }), async (changes, limit) => {
        lattice.clear();
        for (const one of ODD) await lattice.write([{ key: one, value: '1' }], null, null);
        const left = [...changes];
        const seen = await listed(port, limit, async () => {
          for (const [isWrite, one] of left.splice(0, 2)) {
            if (!ODD.includes(one))
              await lattice.write([{ key: one, value: isWrite ? '2' : null }], null, null);
          }
        });
        expect(new Set(seen).size).toBe(seen.length);
        expect(seen.filter((one) => ODD.includes(one)).toSorted()).toEqual(ODD.toSorted());
      }),
      { numRuns: volume(20, 60) },
    );
  });
});

describe('a range', () => {
  const ALL = ['a', 'a/1', 'a/2', 'a/é', 'b', 'c', '🔑'];

  async function asked(query: string): Promise<{ status: number; body: Record<string, unknown> }> {
    const lattice = new FakeLattice();
    for (const one of ALL) await lattice.write([{ key: one, value: '1' }], null, null);
    const { port } = await start(lattice);
    const answer = await call(port, 'GET', `/api/lattice/state?entries=1&${query}`);
    return { status: answer.status, body: JSON.parse(answer.text) as Record<string, unknown> };
  }

  it.each([
    ['keys=1', ALL],
    ['keys=1&prefix=a', ['a', 'a/1', 'a/2', 'a/é']],
    ['keys=1&prefix=a/', ['a/1', 'a/2', 'a/é']],
    ['keys=1&prefix=', ALL],
    ['keys=1&start=a/2&end=c', ['a/2', 'a/é', 'b']],
    ['keys=1&start=a/11', ['a/2', 'a/é', 'b', 'c', '🔑']],
    ['keys=1&end=b&reverse=1', ['a/é', 'a/2', 'a/1', 'a']],
    ['keys=1&prefix=a/&end=a/2', ['a/1']],
    ['keys=1&after=b&reverse=1&prefix=a/', ['a/é', 'a/2', 'a/1']],
    ['keys=1&prefix=x', []],
  ])('%s lists its keys', async (query, keys) => {
    const { body } = await asked(query);
    expect(KeysResponse.parse(body)).toMatchObject({ keys, count: keys.length, next_cursor: null });
  });

  it('is read page by page in both directions', async () => {
    const lattice = new FakeLattice();
    for (const one of ALL) await lattice.write([{ key: one, value: '1' }], null, null);
    const { port } = await start(lattice);
    expect(await listed(port, 2, undefined, '&start=a/1')).toEqual(ALL.slice(1));
    expect(await listed(port, 2, undefined, '&reverse=1&end=c')).toEqual(ALL.slice(0, 5).toReversed());
  });

  it('is counted', async () => {
    const { body } = await asked('count=1&prefix=a');
    expect(KeysResponse.parse(body)).toMatchObject({ count: 4, next_cursor: null });
    expect(body).not.toHaveProperty('keys');
  });

  it.each([
    ['start=b&end=b', /start must be less than end/],
    ['start=b&end=a&reverse=1', /start must be less than end/],
    ['count=1&limit=5', /count=1 cannot be combined/],
    ['count=1&keys=1', /count=1 cannot be combined/],
    ['prefix=%ED%A0%80', /percent-encoded/],
    [`prefix=${'x'.repeat(513)}`, /prefix: is longer than 512 bytes/],
    ['reverse=yes', /reverse: must be 0 or 1/],
  ])('%s is refused', async (query, detail) => {
    const { status, body } = await asked(query);
    expect(status).toBe(400);
    expect(Problem.parse(body).detail).toMatch(detail);
  });

  it('requires entries=1', async () => {
    const { port } = await start(new FakeLattice());
    const answer = await call(port, 'GET', '/api/lattice/state?prefix=a');
    expect([answer.status, answer.text]).toEqual([400, expect.stringContaining('prefix requires entries=1')]);
  });
});

describe('listings of large values', () => {
  /** more than the two sockets of a connection hold */
  const LARGE = 12_000_000;
  const KEYS = Array.from({ length: 200 }, (_, i) => `k${String(i).padStart(3, '0')}`);
  const VALUE = JSON.stringify('x'.repeat(60_000));

  it('come in pages of at most 1 MiB, with nothing missing', async () => {
    const lattice = filled();
    const { port } = await start(lattice);
    const bytes: number[] = [];
    expect(
      await listed(port, 1000, async (length) => {
        bytes.push(length);
      }),
    ).toEqual(KEYS);
    expect(bytes).toHaveLength(12);
    expect(Math.max(...bytes)).toBeLessThan(1_060_000);
  });

  it('show an entry larger than a page on a page of its own', async () => {
    const lattice = filled();
    const { port } = await start(lattice, { maxPageBytes: 1000 });
    const page = EntriesResponse.parse(await json(port, '/api/lattice/state?entries=1'));
    expect([page.count, page.next_cursor]).toEqual([1, encodeListingCursor('k000')]);
  });

  it('are built a few at a time, however many clients ask and however slowly they read', async () => {
    const lattice = filled();
    const pages = { capacity: 3 * LARGE, maxStallMs: 60_000 };
    const { port } = await start(lattice, { maxPageBytes: LARGE, pools: { pages } });
    const slow = Array.from({ length: 12 }, () => asking(port));
    await eventually(() => lattice.built === 3);
    // When a reader takes its page, the next one gets its turn.
    slow[0]?.resume();
    await eventually(() => lattice.built === 4);
    for (const socket of slow) socket.resume();
    await eventually(() => lattice.built === 12);
  });

  it('count until their readers have them, also where the kernel takes a whole page', async () => {
    const lattice = filled();
    const { port } = await start(lattice, {
      pools: { pages: { capacity: 2_200_000, maxStallMs: 60_000, maxWaitMs: 300 } },
    });
    for (let i = 0; i < 13; i += 1) {
      const socket = asking(port);
      // Its page or its 503 has begun to arrive.
      await eventually(() => socket.read(0) === null && socket.readableLength > 0);
    }
    // Eight connections are kept, and two pages fit the budget.
    expect(lattice.built).toBeLessThanOrEqual(10);
  });

  it('reach any number of readers who keep their connections', async () => {
    const lattice = filled();
    const { port } = await start(lattice, { pools: { pages: { capacity: 2_200_000, maxStallMs: 60_000 } } });
    const readers = Array.from({ length: 12 }, () => asking(port).resume());
    await eventually(() => readers.every(({ bytesRead }) => bytesRead > 1_000_000));
    await eventually(() => readers.filter(({ closed }) => closed).length >= 4);
  });

  it('disconnect readers that stop reading once others wait', async () => {
    const lattice = filled();
    const { port } = await start(lattice, {
      maxPageBytes: LARGE,
      pools: { pages: { capacity: 2 * LARGE, maxStallMs: 100 } },
    });
    for (let i = 0; i < 4; i += 1) asking(port);
    expect(await listed(port, 1000)).toEqual(KEYS);
  });

  needs(POSIX_TCP).it('are refused with 503 when their turn does not come in time', async () => {
    const lattice = filled();
    const pages = { capacity: LARGE, maxStallMs: 60_000, maxWaitMs: 50 };
    const { port } = await start(lattice, { maxPageBytes: LARGE, pools: { pages } });
    asking(port);
    await eventually(() => lattice.built === 1);
    const answer = await call(port, 'GET', '/api/lattice/state?entries=1');
    expect([answer.status, answer.headers['retry-after']]).toEqual([503, '1']);
    expect(Problem.parse(JSON.parse(answer.text)).type).toBe('urn:aethel:problem:unavailable');
  });

  it('release their memory when the reader disconnects', async () => {
    const lattice = filled();
    const { port } = await start(lattice, {
      maxPageBytes: LARGE,
      pools: { pages: { capacity: LARGE, maxStallMs: 60_000 } },
    });
    for (let i = 1; i <= 5; i += 1) {
      const socket = asking(port);
      await eventually(() => lattice.built === i);
      socket.destroy();
    }
    expect(await listed(port, 1000)).toEqual(KEYS);
  });

  function filled(): CountingLattice {
    const lattice = new CountingLattice();
    const { peerId: author } = lattice.getStatus();
    for (const key of KEYS)
      lattice.values.set(key, { key, value: VALUE, version: 'v', author, timestamp: 1, siblings: [] });
    return lattice;
  }
});

class CountingLattice extends FakeLattice {
  built = 0;

  override async listEntries(
    ...given: Parameters<FakeLattice['listEntries']>
  ): ReturnType<FakeLattice['listEntries']> {
    this.built += 1;
    return super.listEntries(...given);
  }
}

async function start(lattice: FakeLattice, options: ApiOptions = {}): Promise<HttpServer> {
  const server = apiServer({ api: lattice }, { drainMs: 50, ...options });
  servers.push(server);
  await server.listen();
  return server;
}

/** Reads all keys page by page, as a client does that knows nothing of percent encoding. */
async function listed(
  port: number,
  limit: number,
  between: (bytes: number) => Promise<void> = async () => undefined,
  range = '',
): Promise<readonly string[]> {
  const keys: string[] = [];
  let more = '';
  for (;;) {
    const answer = await call(port, 'GET', `/api/lattice/state?entries=1&limit=${limit}${range}${more}`);
    const page = EntriesResponse.parse(JSON.parse(answer.text));
    keys.push(...page.entries.map((entry) => entry.key));
    if (page.entries.length > 0) await between(answer.text.length);
    if (page.next_cursor === null) return keys;
    more = `&cursor=${page.next_cursor}`;
  }
}

/** Asks for a page and reads no more than a socket buffers, until it is resumed. */
function asking(port: number): Socket {
  const socket = connect(port, '127.0.0.1');
  sockets.push(socket);
  socket.on('error', () => undefined);
  socket.pause();
  socket.write('GET /api/lattice/state?entries=1 HTTP/1.1\r\nHost: x\r\n\r\n');
  return socket;
}

async function json(port: number, path: string): Promise<unknown> {
  return JSON.parse((await call(port, 'GET', path)).text) as unknown;
}
