/** The clients, an adapter made of probes, and the judges together, against small servers with planted faults. */
import { once } from 'node:events';
import http from 'node:http';
import net from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate as tick } from 'node:timers/promises';
import { poll } from '../../core/util/poll.ts';
import { createSeededRandom } from '../../core/util/random.ts';
import type { Adapter } from './adapter-types.ts';
import { createProbeAdapter, AdapterProbes } from '../../compose/adapter.ts';
import { AdapterClients } from './clients.ts';
import type { ServerNode } from './clients.ts';
import type { Readback } from './operations.ts';
import { History } from '../../core/history/history.ts';
import { computeFaultFacts } from '../../core/fault-kind.ts';
import { FAULT_EVENT } from '../../core/history/events.ts';
import { BUILT_IN_FAULTS } from '../../faults/index.ts';
import { Secrets } from '../../core/util/secrets.ts';
import { checked } from '../../test/support/adapter-history.ts';
import { sendProbe, Probe } from '../../compose/probe.ts';
import type { Op } from '../../core/history/op.ts';

const ADAPTER = createProbeAdapter(
  AdapterProbes.parse({
    read: { http: 'GET /{{key}}', value: '^200 (.*)', decode: 'base64', missing: '^404' },
    write: { http: 'PUT /{{key}}', body: '{{value|base64}}', refused: '^409' },
  }),
);
const CLAIMS = {
  'no-lost-writes': true,
  'no-stale-reads': true,
  linearizable: true,
  convergence: true,
} as const;
const READS = { linearizable: true, 'no-stale-reads': true, 'monotonic-reads': true } as const;
const NEVER = new AbortController().signal;

type Manner = 'honest' | 'answers from a cache' | 'acknowledges and forgets' | 'stores and hangs up';

async function serving(server: net.Server, name = 'a'): Promise<ServerNode> {
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const { port } = server.address() as net.AddressInfo;
  const exec = (): never => {
    throw new Error('no container');
  };
  return { name, isUp: true, endpoint: () => ({ host: '127.0.0.1', port }), exec, listens: exec };
}

function storeOf(values: Map<string, string>, manner: Manner): http.Server {
  const cache = new Map<string, string>();
  let writes = 0;
  const answer = async (
    { method, url = '' }: http.IncomingMessage,
    body: Promise<string>,
    response: http.ServerResponse,
  ) => {
    if (method === 'GET') {
      const value = (manner === 'answers from a cache' ? cache.get(url) : undefined) ?? values.get(url);
      if (value !== undefined) cache.set(url, value);
      return response.writeHead(value === undefined ? 404 : 200).end(value);
    }
    const isOdd = (writes += 1) % 3 === 0;
    if (!isOdd || manner !== 'acknowledges and forgets') values.set(url, await body);
    return isOdd && manner === 'stores and hangs up' ? response.destroy() : response.end();
  };
  return http.createServer((request, response) => {
    void answer(
      request,
      text(request).catch(() => ''),
      response,
    );
  });
}

/** Running clients, and the history that they write. */
function started(adapter: Adapter, servers: readonly ServerNode[], everyMs: number, seed = 1) {
  const lines: (Op | Readback)[] = [];
  const history = new History(null);
  history.addListener((op) => lines.push(op));
  const clients = new AdapterClients({
    target: { adapter, clients: { every: everyMs, timeout: 20_000 } },
    servers,
    variables: {},
    random: createSeededRandom(seed),
    history,
    secrets: new Secrets(),
  });
  clients.start();
  return { clients, lines, history };
}

async function brokenBy(manner: Manner): Promise<readonly string[]> {
  const values = new Map<string, string>();
  const listeners = [storeOf(values, 'honest'), storeOf(values, manner)];
  const servers = await Promise.all(listeners.map((listener, i) => serving(listener, `node-${i}`)));
  const { clients, lines } = started(ADAPTER, servers, 5);
  const isEnough = (): boolean =>
    lines.filter((line) => 'f' in line && line.f === 'adapter.read').length > 240;
  await poll(async () => (isEnough() ? true : null), { everyMs: 20, budgetMs: 20_000 });
  await clients.stop();
  for (const server of servers) lines.push(await clients.readFinalState(server, ADAPTER, NEVER));
  for (const listener of listeners) listener.close();
  return checked(CLAIMS, lines).flatMap(({ checker, verdict }) =>
    verdict === 'pass' || checker === 'recovery' ? [] : `${checker} ${verdict}`,
  );
}

describe('two nodes, of which one', () => {
  it.each(['honest', 'stores and hangs up'] as const)('is "%s", break no claim', async (manner) => {
    expect(await brokenBy(manner)).toEqual([]);
  });

  it('answers from a cache, are caught', async () => {
    expect(await brokenBy('answers from a cache')).toEqual([
      'no-stale-reads fail',
      'linearizable fail',
      'convergence fail',
    ]);
  });

  it('acknowledges what it forgets, are caught', async () => {
    expect(await brokenBy('acknowledges and forgets')).toContain('no-lost-writes fail');
  });
});

describe('a single node', () => {
  /** A store whose requests take a moment, with one defect. */
  function storeWith(defect: string): Adapter {
    const values = new Map<string, string>();
    const first = new Map<string, string>();
    const set = (key: string, value: string): boolean => {
      if (!first.has(key)) first.set(key, value);
      return values.set(key, value).has(key);
    };
    return {
      read: async ({ key }) => {
        if (key.startsWith('key') && defect === 'undoes updates') return first.get(key) ?? null;
        if (key.startsWith('key') && defect === 'lists destroyed values') return 'garbage';
        return tick(values.get(key) ?? null);
      },
      write: ({ key }, value) => tick(set(key, value)),
      list: async () => [...values.keys()],
      cas: async ({ key }, from, value) => {
        if (defect === 'never swaps') throw new Error('500');
        const fits = values.get(key) === from || defect === 'never compares';
        if (!fits || defect === 'always sees a mismatch') return tick('mismatch' as const);
        if (defect === 'compares and swaps in two steps') await tick();
        return tick(set(key, value));
      },
    };
  }

  it.each([
    ['is sound', 'linearizable', 'pass'],
    ['is sound', 'no-lost-writes', 'pass'],
    ['never compares', 'linearizable', 'fail'],
    ['compares and swaps in two steps', 'linearizable', 'fail'],
    ['always sees a mismatch', 'linearizable', 'fail'],
    ['never swaps', 'linearizable', 'unknown'],
    ['undoes updates', 'no-lost-writes', 'fail'],
    ['lists destroyed values', 'no-lost-writes', 'fail'],
  ])('that %s gets for %s: %s', async (defect, checker, verdict) => {
    const store = storeWith(defect);
    const node = { name: 'a', isUp: true } as ServerNode;
    const { clients, lines } = started(store, [node], 0.5);
    await poll(async () => (lines.length > 1_600 ? true : null), { everyMs: 20, budgetMs: 25_000 });
    await clients.stop();
    const checks = checked(CLAIMS, [...lines, await clients.readFinalState(node, store, NEVER)]);
    expect(checks.find((check) => check.checker === checker)?.verdict).toBe(verdict);
  });
});

describe('a node that forgets everything when it is killed', () => {
  it('is caught by each claim about reads, whichever request comes first', async () => {
    const verdicts = Array.from({ length: 30 }, async (_, seed) => {
      const values = new Map<string, string>();
      const node = { name: 'a', isUp: true } as ServerNode;
      const store: Adapter = {
        read: ({ key }) => tick(values.get(key) ?? null),
        write: ({ key }, value) => tick(values.set(key, value).has(key)),
      };
      const { clients, lines, history } = started(store, [node], 2, seed);
      const untilLines = (count: number) =>
        poll(async () => lines.length > count || null, { everyMs: 5, budgetMs: 25_000 });
      await untilLines(400);
      clients.expectFault(['a']);
      values.clear();
      const facts = computeFaultFacts(BUILT_IN_FAULTS, { kind: 'kill', nodes: ['a'] }, ['a']);
      history.add(FAULT_EVENT.createOp({ id: 0, phase: 'lifted', ...facts }));
      await untilLines(800);
      await clients.stop();
      // Without the final reads of the new keys, which would catch it by themselves.
      return checked(READS, lines)
        .filter(({ checker }) => checker in READS)
        .map(({ verdict }) => verdict);
    });
    expect(new Set((await Promise.all(verdicts)).flat())).toEqual(new Set(['fail']));
  });
});

it.each([
  ['overwrites', true, null],
  [
    'ignores a second write',
    false,
    'a key kept its first value after a second write, before any fault was injected',
  ],
])('a store that %s is known before any fault', async (_what, overwrites, problem) => {
  const values = new Map<string, string>();
  const store: Adapter = {
    read: async ({ key }) => values.get(key) ?? null,
    write: async ({ key }, value) => (values.has(key) && !overwrites) || values.set(key, value).has(key),
  };
  const { clients } = started(store, [{ name: 'a', isUp: true } as ServerNode], 1);
  await poll(async () => clients.findStartupProblem() === null || null, { everyMs: 5, budgetMs: 20_000 });
  await clients.stop();
  expect(await clients.findOverwriteProblem(store)).toBe(problem);
});

it.each([
  ['takes updates', true, /^ok/],
  ['refuses them', false, /^(fail ?){5}/],
])('the first fault waits until it is known that a store %s', async (_what, takes, outcomes) => {
  const seen = Array.from({ length: 30 }, async (_, seed) => {
    const keys = new Set<string>();
    const write: Adapter['write'] = async ({ key }) => (keys.has(key) ? takes : keys.add(key).has(key));
    const node = { name: 'a', isUp: true } as ServerNode;
    const { clients, lines } = started({ read: async () => null, write }, [node], 1, seed);
    await poll(async () => clients.findStartupProblem() === null || null, { everyMs: 1, budgetMs: 20_000 });
    const ended = lines.flatMap((op) =>
      'f' in op && op.f === 'adapter.update' && op.type !== 'invoke' ? op.type : [],
    );
    await clients.stop();
    return ended.join(' ');
  });
  for (const each of await Promise.all(seen)) expect(each).toMatch(outcomes);
});

describe('the final reads', () => {
  type Ending = (key: string, value: string | null, node: string) => string | null;

  /** Two nodes with one honest store, until `ending` changes what they show. */
  async function endedWith(ending: Ending, { areKeysAnswered = true } = {}) {
    const values = new Map<string, string>();
    const honest: Adapter = {
      read: async ({ key }) => values.get(key) ?? null,
      write: async ({ key }, value) => {
        values.set(key, value);
        if (key.startsWith('key') && !areKeysAnswered) throw new Error('no answer');
        return true;
      },
    };
    const ended: Adapter = {
      ...honest,
      read: async (call) => ending(call.key, await honest.read(call), call.node.name),
    };
    const servers = ['a', 'b'].map((name) => ({ name, isUp: true }) as ServerNode);
    const { clients, lines } = started(honest, servers, 1);
    await poll(async () => (lines.length > 200 ? true : null), { everyMs: 5, budgetMs: 20_000 });
    await clients.stop();
    const finals = await Promise.all(servers.map((server) => clients.readFinalState(server, ended, NEVER)));
    const failed = checked(CLAIMS, [...lines, ...finals]).filter(({ verdict }) => verdict === 'fail');
    return { isSettled: clients.haveNodesConverged(finals), broken: failed.map(({ checker }) => checker) };
  }

  it('are settled if nothing is wrong', async () => {
    expect(await endedWith((_key, value) => value)).toEqual({ isSettled: true, broken: [] });
  });

  it('tell wrong values apart', async () => {
    const garbled: Ending = (key, value, node) => (key.startsWith('key') ? `garbage-${node}` : value);
    expect(await endedWith(garbled, { areKeysAnswered: false })).toEqual({
      isSettled: false,
      broken: ['convergence'],
    });
  });

  it('wait for registers that no node shows', async () => {
    expect(await endedWith((key, value) => (key.startsWith('key') ? value : null))).toEqual({
      isSettled: false,
      broken: ['no-lost-writes', 'no-stale-reads', 'linearizable'],
    });
  });

  it('count as reads of the new keys', async () => {
    const { broken } = await endedWith((key, value) => (key.startsWith('key') ? null : value));
    expect(broken).toEqual(['no-lost-writes', 'no-stale-reads', 'linearizable']);
  });
});

describe('a probe', () => {
  it('reads over TCP until its answer is complete, and gives up at its signal', async () => {
    const server = net.createServer((socket) =>
      socket.on('data', (bytes) => socket.write(`+${String(bytes)}`)).on('error', () => undefined),
    );
    const node = await serving(server);
    const probe = { tcp: '{{node}} {{body|length}}\n', body: 'é{{key}}' };
    expect(await sendProbe(node, Probe.parse({ ...probe, until: '\n' }), { key: 'k' }, NEVER)).toBe('+a 3\n');
    await expect(sendProbe(node, Probe.parse(probe), {}, AbortSignal.timeout(50))).rejects.toThrow('aborted');
    server.close();
  });

  it.each([
    ['the default of ok', { refused: 'READONLY' }],
    ['an ok that it overlaps', { ok: 'OK', refused: '^0 ' }],
  ])('recognises a refusal beside %s', async (_name, patterns) => {
    const command = ['{{value}}'];
    const adapter = createProbeAdapter(
      AdapterProbes.parse({ read: { command, value: '', missing: '' }, write: { command, ...patterns } }),
    );
    const exec: ServerNode['exec'] = async ([output = '']) => ({ exitCode: 0, output });
    const call = { node: { name: 'a', exec } as ServerNode, key: 'k', variables: {}, signal: NEVER };
    expect(await adapter.write(call, 'OK')).toBe(true);
    expect(await adapter.write(call, 'READONLY')).toBe(false);
  });

  it.each(['GET', 'DELETE', 'POST'])('sends its body with %s', async (method) => {
    const server = http.createServer((request, response) => request.pipe(response));
    const probe = Probe.parse({ http: `${method} /`, body: 'é' });
    expect(await sendProbe(await serving(server), probe, {}, NEVER)).toBe('200 é');
    server.close();
  });

  it('counts a write as refused only if it was certainly not done', async () => {
    const server = http.createServer(({ url = '' }, response) =>
      response.writeHead(Number(url.slice(1))).end(),
    );
    const call = { node: await serving(server), variables: {}, signal: NEVER };
    expect(await ADAPTER.write({ ...call, key: '409' }, 'v')).toBe(false);
    await expect(ADAPTER.write({ ...call, key: '503' }, 'v')).rejects.toThrow('503');
    await expect(ADAPTER.read({ ...call, key: '503' })).rejects.toThrow('503');
    await once(server.close(), 'close');
    expect(await ADAPTER.write({ ...call, key: '200' }, 'v')).toBe(false);
  });
});
