/** Healing on a simulated member while the others never pause their writes, so that no roots are equal (ADR 78). */
import { Loss } from '../../node/protocol/state/loss.ts';
import { VersionVector } from '../../node/protocol/state/version-vector.ts';
import { Healing } from '../../node/runtime/healing.ts';
import { startHosts } from '../../sim/cluster.ts';
import { distantWorld } from '../support/distant-world.ts';
import { HandClock } from '../support/hand-clock.ts';

const WRITE_EVERY_MS = 25;
const KEYS = 20;

it.each(['p2p', 'http'])(
  'a member that lost its whole store heals over %s',
  async (lung) => {
    const world = distantWorld(1, 60);
    world.rule = (_from, _to, used) => (used === 'p2p' && lung === 'http' ? 'drop' : 'pass');
    const [a, b, c] = startHosts(world, 1, 3);
    if (a === undefined || b === undefined || c === undefined) throw new RangeError('three hosts are needed');
    const clock = new HandClock();
    const write = (n: number): void => {
      (n % 2 === 0 ? a : b).write([{ key: `k${n % KEYS}`, value: '1' }], () => {});
      world.runTo(world.now + WRITE_EVERY_MS);
      clock.pass(WRITE_EVERY_MS);
    };
    world.runTo(10_000);
    const empty = c.backup();
    a.write([{ key: 'old', value: '1' }], () => {});
    for (let n = 0; n < 100; n += 1) write(n);
    c.kill();
    c.restore(empty);
    const loss = new Loss({ seen: null, sound: new VersionVector(), records: null, dots: [] });
    let observed = c.events.length;
    c.start(loss);
    const healing = new Healing(
      {
        state: c.core.state,
        peers: () => c.core.peers(),
        others: () => 2,
        settled: () => true,
        mend: async () => undefined,
        healed() {},
        clock,
        logger: { error() {}, warn() {}, info() {}, debug() {} },
      },
      { loss, faults: [] },
    );
    healing.start();

    for (let n = 0; n < 60_000 / WRITE_EVERY_MS && healing.reason !== null; n += 1) {
      write(n);
      for (const { event } of c.events.slice(observed)) healing.observe(event);
      observed = c.events.length;
      await Promise.resolve();
    }

    expect([healing.reason, c.core.state.size()]).toEqual([null, KEYS + 1]);
  },
  120_000,
);
