/** A user's workloads, checks and faults in whole runs, against a shop in memory with one planted bug at a time. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { newDirectory } from '../../test/support/directory.ts';
import { fakeCluster, fakeTarget } from '../../test/support/fake-target.ts';
import { sampleResults } from '../../test/support/sample-results.ts';
import { COMMON_TARGET_SCHEMA } from '../../compose/schema.ts';
import {
  collectDefaultClaims,
  mergeStatedClaims,
  readScenarioFile,
  toScenario,
} from '../../core/scenario/file.ts';
import type { Target } from '../../core/target.ts';
import { reevaluateRun } from '../../pack/reevaluation.ts';
import { runAndReport } from '../../report/reporting.ts';
import { createRecoveryWorkload } from '../../compose/recovery-workload.ts';
import { createLocalInvoker, createOutline } from './host.ts';
import { addUserExtensions } from './index.ts';
import { createNodeHandle, importUserModule } from './module.ts';
import type { UserFunctions } from './module.ts';
import type { CallContext, Extensions, Item, Workload } from './types.ts';

const OUTAGE = [{ outage: 'db', after: '100ms', for: '200ms' }];
const SHORT = { 'all-processed': '300ms', 'calls-end': '300ms' };

/** While its queue is away, the bug shows. */
function shopWith(bug: string) {
  const shop = { isAway: false, orders: [] as Item[] };
  const submit = async ({ id }: CallContext): Promise<Response | false> => {
    const mishap = shop.isAway ? bug : '';
    if (mishap === 'refuses') return false;
    if (mishap === 'answers 503 and forgets') return new Response('busy', { status: 503 });
    if (mishap === 'hangs') await new Promise(() => undefined);
    if (mishap === 'retries') shop.orders.push(id);
    const processed = { 'drops the job': 0, 'ships twice': 2 }[mishap] ?? 1;
    if (mishap !== 'forgets') shop.orders.push({ id, processed });
    return new Response('{}', { status: 201 });
  };
  const orders: Workload = { every: 10, submit, list: () => [...shop.orders, 'older'] };
  const outage = {
    inject: () => {
      shop.isAway = true;
      return shop.isAway;
    },
    heal: () => {
      shop.isAway = false;
      return shop.isAway;
    },
    isActive: () => shop.isAway,
  };
  return { shop, orders, outage, all: { workloads: { orders }, faults: { outage } } };
}

describe('the claims about items', () => {
  it.each([
    ['is sound', []],
    ['refuses', []],
    ['answers 503 and forgets', []],
    ['forgets', ['no-lost-items']],
    ['retries', ['no-duplicates']],
    ['ships twice', ['no-duplicates']],
    ['drops the job', ['all-processed']],
  ])('of a shop that %s break: %j', async (bug, failed) => {
    expect(await played(shopWith(bug).all)).toMatchObject({
      verdict: failed.length > 0 ? 'fail' : 'pass',
      failed,
    });
  });

  it('quote the evidence of a duplicate, without its secrets', async () => {
    const { shop, orders, outage } = shopWith('ships twice');
    const evidence = 'parcels A and B, at /track?t=hunter2222';
    const list = (): Item[] =>
      shop.orders.map((item) => (typeof item === 'string' ? item : { ...item, evidence }));

    const { checks } = await played({ workloads: { orders: { ...orders, list } }, faults: { outage } });

    const duplicates = checks.find(({ checker }) => checker === 'no-duplicates')?.violations;
    expect(duplicates?.[0]?.what).toMatch(
      /was processed 2 times: parcels A and B, at \/track\?t=\[redacted\]$/,
    );
  });

  it('say what a list without counts cannot show', async () => {
    const { shop, orders, outage } = shopWith('');
    const list = (): Item[] => shop.orders.map((one) => (one as { id: string }).id);
    const { checks } = await played({ workloads: { orders: { ...orders, list } }, faults: { outage } });
    expect(checks.map(({ detail }) => detail).join()).toMatch(
      /processed twice would go unnoticed.*counts as processed/,
    );
  });

  it('wait for an item that is processed late', async () => {
    const { shop, orders, outage } = shopWith('drops the job');
    let looks = 0;
    const list = (): Item[] => {
      if (!shop.orders.some(isWaiting)) return shop.orders;
      looks += 1;
      return looks > 2 ? shop.orders.map((one) => (one as { id: string }).id) : shop.orders;
    };
    const claims = { 'all-processed': '1m' };
    expect(
      await played({ workloads: { orders: { ...orders, list } }, faults: { outage } }, claims),
    ).toMatchObject({ verdict: 'pass' });
    expect(looks).toBe(3);
  });

  it.each([
    ['works off a backlog for longer than the limit', 0, []],
    ['works off a backlog, but abandons its last item', 1, ['all-processed']],
  ])('of a worker that %s', async (_behaviour, abandonedCount, failed) => {
    const { shop, orders, outage } = shopWith('drops the job');
    // Each listing lets the worker process a third of its backlog.
    const list = (): Item[] => {
      const backlog = shop.orders.filter(isWaiting).slice(abandonedCount);
      for (const item of backlog.slice(0, Math.ceil(backlog.length / 3)))
        Object.assign(item, { processed: 1 });
      return shop.orders;
    };

    const result = await played({ workloads: { orders: { ...orders, list } }, faults: { outage } });

    expect(result.failed).toEqual(failed);
  });

  it.each([
    ['other ids', () => ['other'], 'none of the ids'],
    ['another shape', () => [{ ref: 'a' }], 'must return an array of ids or of { id, processed }'],
  ])('are not judged if list returns %s', async (_what, list, reason) => {
    const { orders, outage } = shopWith('');
    const { verdict, reasons } = await played({
      workloads: { orders: { ...orders, list: list as () => [] } },
      faults: { outage },
    });
    expect([verdict, reasons[0]]).toEqual(['inconclusive', expect.stringContaining(reason)]);
  });
});

describe('the claims about calls', () => {
  it('catch a call that never ends, though the others go on', async () => {
    const { shop, outage } = shopWith('');
    const ask = async ({ client }: CallContext) =>
      client === 0 && shop.isAway && new Promise(() => undefined);
    const calls = { ask: (context: CallContext) => ask(context).then(() => 'ok') };
    const { failed } = await played(
      { workloads: { pages: { every: 10, calls } }, faults: { outage } },
      { 'calls-end': '300ms' },
      OUTAGE,
      {},
    );
    expect(failed).toEqual(['calls-end']);
  });

  it.each([
    ['serves new calls', false, ['calls-end']],
    ['stays blocked', true, ['calls-end', 'limits', 'recovery']],
  ])(
    'tell whether a system that blocks all clients %s',
    async (_behaviour, staysBlocked, expectedFailures) => {
      const { shop, outage } = shopWith('');
      let hasBlocked = false;
      const request = async (): Promise<string> => {
        hasBlocked ||= shop.isAway;
        if (shop.isAway || (staysBlocked && hasBlocked)) await new Promise(() => undefined);
        return 'ok';
      };

      const extensions = { workloads: { pages: { every: 10, calls: { request } } }, faults: { outage } };
      const { failed } = await played(extensions, { 'calls-end': '300ms', recovery: '3s' }, OUTAGE, {});

      expect(failed.toSorted()).toEqual(expectedFailures);
    },
  );

  it.each([
    ['answers 503 and forgets', { 'error-rate': '0.1%' }, ['error-rate']],
    ['answers 503 and forgets', { 'error-rate': '99%' }, []],
    ['is sound', { 'error-rate': '0%', latency: '1m', 'latency-p99': '1m' }, []],
  ])('of a shop that %s, with %j, break: %j', async (bug, claims, failed) => {
    expect((await played(shopWith(bug).all, claims)).failed).toEqual(failed);
  });

  it('limit the time of a call', async () => {
    const { all } = shopWith('');
    const workloads = { ...all.workloads, slow: { calls: { report: () => delay(30) } } };
    const { failed } = await played({ ...all, workloads }, { latency: '20ms', 'latency-p99': '20ms' });
    expect(failed).toEqual(['latency', 'latency-p99']);
  });

  it.each([
    ['drains', 'pass'],
    ['drops its calls', 'fail'],
    ['has only calls that are over at once', 'inconclusive'],
  ])('of a node that %s at a graceful stop: %s', async (manner, verdict) => {
    const cluster = clusterOf();
    const stopped = Promise.withResolvers<void>();
    const node = cluster.nodes[0] as { stop: unknown; kill(): Promise<number> };
    node.stop = () => node.kill().then(() => stopped.resolve());
    let calls = 0;
    const report = async (): Promise<void> => {
      if ((calls += 1) !== 2 || verdict === 'inconclusive') return;
      await stopped.promise.then(() => delay(5));
      if (manner === 'drops its calls') throw new Error('socket hang up');
    };
    const steps = [{ stop: 'db', after: '200ms', for: '100ms' }];
    const workloads = { pages: { every: 10, calls: { report } } };
    expect(await played({ workloads }, { 'graceful-stop': true }, steps, {}, cluster)).toMatchObject({
      verdict,
    });
  });
});

describe('a workload', () => {
  it('has as many calls open as it has clients, and no more', async () => {
    let open = 0;
    let most = 0;
    const work = async (): Promise<void> => {
      most = Math.max(most, (open += 1));
      await delay(20);
      open -= 1;
    };
    await played(
      { ...shopWith('').all, workloads: { many: { clients: 7, every: 0, calls: { work } } } },
      {},
      OUTAGE,
      {},
    );
    expect(most).toBe(7);
  });

  it('whose calls never succeed is inconclusive, with the cause of their error', async () => {
    const fails = (): never => {
      throw new Error('fetch failed', { cause: new Error('ECONNREFUSED') });
    };
    const { verdict, reasons } = await played(
      { ...shopWith('').all, workloads: { w: { calls: { fails } } } },
      {},
      OUTAGE,
      {},
    );
    expect([verdict, reasons[0]]).toEqual([
      'inconclusive',
      expect.stringContaining('w.fails: fetch failed: ECONNREFUSED'),
    ]);
  });

  it('is drawn on the timeline, and judged again alike', async () => {
    const { directory } = await played(
      { ...shopWith('forgets').all, checks: { mine: () => false } },
      { mine: 0 },
    );
    expect((await reevaluateRun(directory, null)).differences).toEqual([]);
    expect(readFileSync(path.join(directory, 'report.html'), 'utf8')).toMatch(/>submit</);
  });

  it('may stand in a module', async () => {
    const file = path.join(newDirectory(), 'lab.cjs');
    writeFileSync(file, 'module.exports = { workloads: { w: { calls: { a() {} } } } };');
    expect((await importUserModule(file)).extensions?.outline.workloads).toEqual({
      w: { calls: { a: 'function' } },
    });
    writeFileSync(`${file}.cjs`, 'module.exports = { workloads: { w: {} }, check: { a() {} } };');
    await expect(importUserModule(`${file}.cjs`)).rejects.toThrow('Remove these exports: check');
  });

  it.each([
    [{ workloads: { w: { submit: () => 1 } } }, 'workloads.w: needs both submit and list'],
    [{ workloads: { w: {} } }, 'needs calls'],
    [{ workloads: { w: { clients: 0, calls: { a: () => 1 } } } }, 'workloads.w.clients'],
    [{ checks: { 'My check': () => 1 } }, 'a-z'],
    [{ checks: { 'stays-up': () => 1 } }, 'the name stays-up is reserved'],
    [{ faults: { kill: shopWith('').outage } }, 'the name kill is reserved'],
    [{ faults: { mine: { inject: () => 1 } } }, 'faults.mine.isActive: must be a function'],
  ])('is refused before anything starts: %j', (extensions, message) => {
    expect(() => addUserExtensions(COMMON_TARGET_SCHEMA, [hosted(extensions as Extensions)])).toThrow(
      message,
    );
  });
});

describe('a check', () => {
  it('gets the calls, and is repeated until it holds', async () => {
    const { shop, all } = shopWith('');
    let tries = 0;
    const checks: Extensions['checks'] = {
      stock: ({ calls }) => {
        tries += 1;
        return tries > 1 && calls.filter(({ outcome }) => outcome === 'ok').length === shop.orders.length;
      },
    };
    const { verdict, checks: results } = await played({ ...all, checks });
    expect([verdict, results.find(({ checker }) => checker === 'stock')?.detail]).toEqual([
      'pass',
      'passed on attempt 2',
    ]);
  });

  it.each([
    ['throws', () => Promise.reject(new TypeError('3 are missing')), '3 are missing'],
    ['returns false', () => false, 'the function returned false'],
    ['returns null', () => null, 'the check returned null'],
    ['returns a failed command', () => ({ exitCode: 1, output: 'no' }), 'exit code 1: no'],
  ])('that %s is a failure', async (_what, stock, reason) => {
    const { verdict, reasons } = await played({ ...shopWith('').all, checks: { stock } }, { stock: '100ms' });
    expect([verdict, reasons]).toEqual(['fail', expect.arrayContaining([reason])]);
  });
});

it.each([
  ['is never active', { isActive: () => false }],
  ['is always active', { isActive: () => true }],
  ['cannot be healed', { heal: () => Promise.reject(new Error('no such command')) }],
  ['throws', { inject: () => Promise.reject(new Error('no such command')) }],
])(
  'a fault that %s proves nothing',
  async (_what, change) => {
    const { all, outage } = shopWith('refuses');
    expect((await played({ ...all, faults: { outage: { ...outage, ...change } } })).verdict).toBe(
      'inconclusive',
    );
  },
  30_000,
);

function isWaiting(item: Item): boolean {
  return typeof item !== 'string' && item.processed === 0;
}

function hosted(extensions: Extensions): UserFunctions {
  const createInvoker: UserFunctions['createInvoker'] = (cluster) =>
    createLocalInvoker(extensions, (name) => createNodeHandle(cluster, name));
  return { source: 'test', outline: createOutline(extensions), createInvoker };
}

function clusterOf() {
  const cluster = fakeCluster(fakeTarget(() => undefined));
  Object.assign(cluster.nodes[0] ?? {}, { endpoint: () => ({ host: 'localhost', port: 1 }) });
  return Object.assign(cluster, { runId: 'run' });
}

async function played(
  extensions: Extensions,
  claims = {},
  steps: readonly object[] = OUTAGE,
  usual: object = SHORT,
  cluster = clusterOf(),
) {
  const layout = () => ({ nodes: ['db'], servers: ['db'], services: new Map(), ports: [] });
  // The recovery needs no cool-down here.
  const recovery = createRecoveryWorkload({ roundMs: 20 });
  const open: typeof recovery.open = (...all) =>
    Object.assign(recovery.open(...all) ?? {}, { coolDown: undefined });
  const plain = { ...COMMON_TARGET_SCHEMA, createLayout: layout, workloads: [{ ...recovery, open }] };
  const schema = { ...plain, ...addUserExtensions(plain, [hosted(extensions)], 3_000) };
  const file = readScenarioFile(
    'test',
    schema,
    null,
    JSON.stringify({ name: 'test', steps, claims: { ...usual, ...claims } }),
  );
  const scenario = toScenario(file, mergeStatedClaims([collectDefaultClaims(schema), file]));
  const target: Target = {
    ...schema,
    name: 'shop',
    properties: [],
    gate: [],
    parse: () => scenario,
    open: async () => ({ cluster, images: [] }),
    describeEnvironment: async () => ({ ...sampleResults().environment, engine: 'Docker' }),
  };
  const { results, directory } = await runAndReport({
    target,
    scenario,
    backend: 'containers',
    nodes: null,
    rounds: 1,
    durationMs: null,
    seed: 1,
    resultsDirectory: newDirectory(),
    signal: new AbortController().signal,
    reportProgress: () => undefined,
  });
  const failed = results.checks.flatMap(({ checker, verdict }) => (verdict === 'fail' ? checker : []));
  return { ...results, directory, failed };
}
