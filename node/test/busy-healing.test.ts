/** Healing on a simulated member while the others never pause their writes, so that no roots are equal. */
import { startHosts } from '../../sim/cluster.ts';
import { distantWorld } from '../../test/support/distant-world.ts';

const WRITE_EVERY_MS = 25;
const KEYS = 20;

it.each(['p2p', 'http'])(
  'a member that lost its whole store heals over %s',
  (lung) => {
    const world = distantWorld(1, 60);
    world.decideDelivery = (_from, _to, used) => (used === 'p2p' && lung === 'http' ? 'drop' : 'pass');
    const [a, b, c] = startHosts(world, 1, 3);
    if (a === undefined || b === undefined || c === undefined) throw new RangeError('three hosts are needed');
    const write = (n: number): void => {
      (n % 2 === 0 ? a : b).write([{ key: `k${n % KEYS}`, value: '1' }], () => {});
      world.runTo(world.now + WRITE_EVERY_MS);
    };
    world.runTo(10_000);
    const empty = c.createBackup();
    // Simulated members sign no admissions, so this is the only trace of c.
    c.write([{ key: 'old', value: '1' }], () => {});
    for (let n = 0; n < 100; n += 1) write(n);
    c.kill();
    c.restore(empty);

    c.start({ atMs: c.getWallClockMs(), members: null });
    expect(c.core.isHealing).toBe(true);
    for (let n = 0; n < 60_000 / WRITE_EVERY_MS && c.core.isHealing; n += 1) write(n);

    expect([c.core.isHealing, c.core.state.countKeys()]).toEqual([false, KEYS + 1]);
  },
  120_000,
);
