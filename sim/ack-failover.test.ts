/** A write with `w=` changes the lung as soon as P2P is suspect, although a question is under way there. */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { startHosts } from './cluster.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

/** A resting member is suspect after 700 ms, and dead after 1,000. */
const LIMIT_MS = 750;

it.each([1, 2, 3, 4, 5, 6, 7, 8])(
  'is acknowledged over HTTP before P2P is declared dead, seed %i',
  (seed) => {
    const world = new World({ ...WORLD_DEFAULTS, seed });
    const [writer] = startHosts(world, seed, 3);
    world.runTo(12_000 + 53 * seed);
    world.decideDelivery = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');
    const outcomes: WriteOutcome[] = [];

    writer?.write([{ key: 'k', value: '1' }], (outcome) => outcomes.push(outcome), {
      need: 2,
      timeoutMs: 5_000,
    });
    world.runTo(world.now + LIMIT_MS);

    expect(outcomes).toMatchObject([{ ok: true }]);
  },
);
