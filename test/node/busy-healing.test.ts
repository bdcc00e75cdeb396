/** Healing on a simulated member while the others never pause their writes, so that no roots are equal. */
import { Loss } from '../../node/protocol/state/loss.ts';
import { VersionVector } from '../../node/protocol/state/version-vector.ts';
import { ANSWER_DEFAULTS } from '../../node/protocol/sync/options.ts';
import { StoreRepair } from '../../node/runtime/store-repair.ts';
import { startHosts } from '../../sim/cluster.ts';
import type { Host } from '../../sim/host.ts';
import { distantWorld } from '../support/distant-world.ts';
import { HandClock } from '../support/hand-clock.ts';
import { lengthenVectors } from '../support/long-vector.ts';
import { itInFull } from '../support/volume.ts';

const WRITE_EVERY_MS = 25;
const KEYS = 20;

afterEach(() => import.meta.jest.restoreAllMocks());

it.each(['p2p', 'http'])(
  'a member that lost its whole store heals over %s',
  async (lung) => {
    const world = distantWorld(1, 60);
    world.rule = (_from, _to, used) => (used === 'p2p' && lung === 'http' ? 'drop' : 'pass');
    const [a, b, c] = startHosts(world, 1, 3);
    if (a === undefined || b === undefined || c === undefined) throw new RangeError('three hosts are needed');
    const write = (n: number): void => {
      (n % 2 === 0 ? a : b).write([{ key: `k${n % KEYS}`, value: '1' }], () => {});
      world.runTo(world.now + WRITE_EVERY_MS);
    };
    world.runTo(10_000);
    const empty = c.backup();
    a.write([{ key: 'old', value: '1' }], () => {});
    for (let n = 0; n < 100; n += 1) write(n);
    c.kill();
    c.restore(empty);

    const reason = await heal(c, write);

    expect([reason, c.core.state.size()]).toEqual([null, KEYS + 1]);
  },
  120_000,
);

itInFull(
  'a member that gets neither gossip nor deltas has a hot key when it has healed',
  async () => {
    const world = distantWorld(1, 60);
    const [a, b, c] = startHosts(world, 1, 3);
    if (a === undefined || b === undefined || c === undefined) throw new RangeError('three hosts are needed');
    const write = (n: number): void => {
      a.write([{ key: 'hot', value: '1' }], () => {});
      if (n % KEYS === 0) b.write([{ key: `new/${world.now}`, value: '1' }], () => {});
      world.runTo(world.now + WRITE_EVERY_MS);
    };
    world.runTo(10_000);
    lengthenVectors(world, a, [c]);
    const withoutHotKey = c.backup();
    for (let n = 0; n < 100; n += 1) write(n);
    c.kill();
    c.restore(withoutHotKey);
    world.rule = (from, to, lung) => (lung === 'p2p' && [from, to].includes(c.number) ? 'drop' : 'pass');
    world.isDeaf = (host) => host === c.number;

    const reason = await heal(c, write);

    expect([reason, c.core.state.hasValue('hot')]).toEqual([null, true]);
  },
  120_000,
);

itInFull.each(['with', 'without'])(
  'a member with a long vector heals %s gossip although more than a page is written during each comparison',
  async (gossip) => {
    const world = distantWorld(1, 100);
    const [a, b, c] = startHosts(world, 1, 3);
    if (a === undefined || b === undefined || c === undefined) throw new RangeError('three hosts are needed');
    const write = (n: number): void => {
      for (const host of [a, b])
        host.write(
          [
            { key: `warm/${host.number}/${n % 100}`, value: '1' },
            { key: `hot/${host.number}`, value: '1' },
          ],
          () => {},
        );
      world.runTo(world.now + WRITE_EVERY_MS);
    };
    world.runTo(10_000);
    lengthenVectors(world, a, [c]);
    c.kill();
    for (let n = 0; n < 10; n += 1) write(n);
    // Small pages stand in for a heavy load.
    import.meta.jest.replaceProperty(ANSWER_DEFAULTS, 'recordsMax', 30);
    if (gossip === 'without') {
      world.rule = (from, to, lung) => (lung === 'p2p' && [from, to].includes(c.number) ? 'drop' : 'pass');
      world.isDeaf = (host) => host === c.number;
    }

    expect(await heal(c, write)).toBeNull();
  },
  120_000,
);

/**
 * Starts a host that does not know what it has lost, and writes until it has healed, for a minute at most.
 *
 * @returns why it is still healing, or null
 */
async function heal(host: Host, write: (n: number) => void): Promise<string | null> {
  const clock = new HandClock();
  const loss = new Loss({ seen: null, sound: new VersionVector(), records: null, dots: [] });
  let observed = host.events.length;
  host.start(loss);
  const storeRepair = new StoreRepair(
    {
      state: host.core.state,
      peers: () => host.core.peers(),
      others: () => 2,
      settled: () => true,
      clearDamage: async () => undefined,
      healed() {},
      clock,
      logger: { error() {}, warn() {}, info() {}, debug() {} },
    },
    { loss, faults: [] },
  );
  storeRepair.start();

  for (let n = 0; n < 60_000 / WRITE_EVERY_MS && storeRepair.reason !== null; n += 1) {
    write(n);
    clock.pass(WRITE_EVERY_MS);
    for (const { event } of host.events.slice(observed)) storeRepair.observe(event);
    observed = host.events.length;
    await Promise.resolve();
  }
  return storeRepair.reason;
}
