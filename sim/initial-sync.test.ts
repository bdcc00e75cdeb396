/** When a node says that it has caught up after its start. */
import assert from 'node:assert/strict';
import { startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const KEYS = Array.from({ length: 600 }, (_, n) => `k${n}`);

it('a new cluster is ready at once, or after a wait if one of its nodes never starts', () => {
  const whole = trio();
  expect(whole.catchUp(whole.a)).toBeLessThan(1_000);
  const { a, c, catchUp } = trio();
  c.kill();
  expect(catchUp(a)).toBeGreaterThanOrEqual(9_900);
});

describe.each([
  { lung: 'p2p', isBusy: false },
  { lung: 'p2p', isBusy: true },
  { lung: 'http', isBusy: false },
  { lung: 'http', isBusy: true },
])('over $lung (steady overwrites: $isBusy)', ({ lung, isBusy }) => {
  function running(): ReturnType<typeof trio> {
    const nodes = trio();
    const { world, writeAll, a, b } = nodes;
    world.decideDelivery = (_from, _to, used) => (used === lung ? 'pass' : 'drop');
    world.runTo(3_000);
    a.write([{ key: 'hot', value: '0' }], () => {});
    writeAll('1');
    const catchUp = (host: Host): number => {
      for (let n = 0; isBusy && n < 1_000; n += 1)
        world.scheduleAfter(10 * n, () =>
          (n % 2 === 0 ? a : b).write([{ key: 'hot', value: `${n}` }], () => {}),
        );
      return nodes.catchUp(host);
    };
    return { ...nodes, catchUp };
  }

  it.each(['2', null])('a returning member first learns that the keys are now %s', (value) => {
    const { c, writeAll, catchUp } = running();
    c.kill();
    writeAll(value);
    c.start();
    expect(catchUp(c)).toBeLessThan(3_000);
    expect(valuesAt(c)).toEqual([value]);
  });

  it('a restored member first drops the keys whose tombstones were collected', () => {
    const { world, a, c, writeAll, catchUp } = running();
    const copy = c.createBackup();
    writeAll(null);
    world.runTo(world.now + 25_000);
    expect(a.core.state.tombstoneCount).toBe(0);
    c.kill();
    c.restore(copy);
    c.start();
    catchUp(c);
    expect(valuesAt(c)).toEqual([null]);
  });
});

it('a member that restarts alone has not caught up, however long it waits', () => {
  const { world, a, b, c, catchUp } = trio();
  world.runTo(3_000);
  for (const host of [a, b, c]) host.kill();
  a.start();
  world.runTo(60_000);
  expect(a.core.initialSync).toBe('alone');
  b.start();
  expect(catchUp(a)).toBeLessThan(3_000);
});

function trio() {
  const world = new World({ ...WORLD_DEFAULTS, seed: 1 });
  const [a, b, c] = startHosts(world, 1, 3);
  assert(a !== undefined && b !== undefined && c !== undefined);
  const writeAll = (value: string | null): void => {
    for (const key of KEYS) a.write([{ key, value }], () => {});
    world.runTo(world.now + 2_000);
  };
  /** @returns the virtual ms that it took */
  const catchUp = (host: Host): number => {
    const from = world.now;
    while (host.core.initialSync !== 'done' && world.now < from + 15_000) world.runTo(world.now + 1);
    expect(host.core.initialSync).toBe('done');
    return world.now - from;
  };
  return { world, a, b, c, writeAll, catchUp };
}

function valuesAt({ core }: Host): readonly (string | null)[] {
  return [...new Set(KEYS.map((key) => core.state.get(key)?.winner.value ?? null))];
}
