/** Gives simulated members a version vector with too many holes to send. */
import { SESSION_DEFAULTS } from '../../node/protocol/sync/options.ts';
import type { Host } from '../../sim/host.ts';
import type { World } from '../../sim/world.ts';

const KEYS = 10_000;
const BATCH = 100;

/** Writes the keys `k0`, `k1` and so on while `away` are down, and overwrites every second one. */
export function lengthenVectors(world: World, writer: Host | undefined, away: readonly Host[]): void {
  for (const host of away) host.kill();
  for (let from = 0; from < KEYS; from += BATCH) {
    const entries = Array.from({ length: BATCH }, (_, i) => ({ key: `k${from + i}`, value: '1' }));
    for (const some of [entries, entries.filter((_, i) => i % 2 === 0)]) writer?.write(some, () => {});
    world.runTo(world.now + 60);
  }
  for (const host of away) host.start();
  world.runTo(world.now + 15_000);
  for (const { core } of away)
    expect(core.state.vector.rangeCount).toBeGreaterThan(SESSION_DEFAULTS.maxVectorRanges);
}
