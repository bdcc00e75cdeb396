import { MAX_PRUNED_PER_STEP } from '../node/protocol/sync/options.ts';
import { itInFull } from '../chaos/test/support/volume.ts';
import { haveEqualRoots, startHosts } from './cluster.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const KEYS = 4 * MAX_PRUNED_PER_STEP;

itInFull(
  'drops in several steps the tombstones that were collected while it was away',
  () => {
    const { world, hosts, other: away } = afterMassDelete();
    away.kill();
    world.runTo(world.now + 20_000);
    away.start();
    const counts = new Set<number>();
    world.runUntil(() => counts.add(away.core.state.tombstoneCount).has(0), world.now + 10_000);
    expect([...counts]).toEqual([4, 3, 2, 1, 0].map((steps) => steps * MAX_PRUNED_PER_STEP));
    expect(haveEqualRoots(hosts)).toBe(true);
  },
  120_000,
);

itInFull(
  'sends no tombstones while members collect them at different speeds',
  () => {
    const { world, hosts, other: slow } = afterMassDelete();
    const step = slow.step.bind(slow);
    slow.step = (input) => {
      const before = slow.core.state.tombstoneCount;
      step(input);
      if (slow.core.state.tombstoneCount < before) slow.stall(700);
    };
    const { ask, answer } = world.traffic.counts;
    const bytesBefore = ask.bytes + answer.bytes;
    world.runTo(world.now + 20_000);
    expect(hosts.map(({ core }) => core.state.tombstoneCount)).toEqual([0, 0]);
    expect(ask.bytes + answer.bytes - bytesBefore).toBeLessThan(5_000);
  },
  120_000,
);

/** Two hosts. The first has written and deleted all keys. */
function afterMassDelete() {
  const world = new World({ ...WORLD_DEFAULTS, seed: 23 });
  const hosts = startHosts(world, 23, 2);
  const [writer, other] = hosts;
  if (writer === undefined || other === undefined) throw new RangeError('two hosts were started');
  world.runTo(10_000);
  for (const value of ['1', null]) {
    for (let first = 0; first < KEYS; first += 500)
      writer.write(
        Array.from({ length: 500 }, (_, n) => ({ key: `k${first + n}`, value })),
        () => {},
      );
    world.runTo(world.now + 3_000);
  }
  return { world, hosts, other };
}
