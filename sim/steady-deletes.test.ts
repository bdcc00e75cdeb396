/** A queue or a session store writes and deletes without a pause, so its members never see equal roots. */
import { distantWorld } from '../test/support/distant-world.ts';
import { lengthenVectors } from '../test/support/long-vector.ts';
import { itInFull } from '../chaos/test/support/volume.ts';
import { haveEqualRoots, startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import type { World } from './world.ts';

const ROUNDS = 1_000;
const ROUND_MS = 60;

itInFull(
  'collects tombstones while writes go on',
  () => {
    const { world, hosts } = steady();
    churn(world, hosts);
    for (const { core } of hosts) expect(core.state.tombstoneCount).toBeLessThan((ROUNDS * hosts.length) / 2);
    expect(world.runUntil(() => haveEqualRoots(hosts), world.now + 10_000)).toBe(true);
    expect(hosts.map(({ core }) => core.state.countKeys())).toEqual([3, 3, 3]);
  },
  120_000,
);

itInFull(
  'keeps them for a member that is away',
  () => {
    const { world, hosts } = steady();
    const [away, ...others] = hosts;
    away?.kill();
    churn(world, others);
    for (const { core } of others) expect(core.state.tombstoneCount).toBeGreaterThan(1.99 * ROUNDS);
  },
  120_000,
);

itInFull.each([
  { missedMs: 0, withinMs: 25_000 },
  { missedMs: 3_000, withinMs: 60_000 },
])(
  'collects them where not all members are neighbours, and one has missed $missedMs ms of overwrites',
  ({ missedMs, withinMs }) => {
    const { world, hosts } = steady(10);
    const [first, second] = hosts;
    overwrite(world, hosts);
    first?.write([{ key: 'cold', value: '1' }], () => {});
    if (missedMs > 0) {
      second?.kill();
      world.scheduleAfter(missedMs, () => second?.start());
    }
    world.runTo(world.now + 10_000);
    first?.write([{ key: 'cold', value: null }], () => {});
    const isGone = (): boolean => hosts.every(({ core }) => core.state.getLiveRecords('cold').length === 0);
    expect(world.pollUntil(isGone, world.now + withinMs, 1_000)).toBe(true);
  },
  120_000,
);

itInFull(
  'collects them although the version vectors of two members are too long to send',
  () => {
    const { world, hosts } = steady();
    const [first] = hosts;
    // A single such member would collect by the vectors of the others, and they would follow it.
    lengthenVectors(world, first, hosts.slice(1));
    overwrite(world, hosts);
    world.runTo(world.now + 3_000);
    first?.write([{ key: 'k1', value: null }], () => {});
    const isGone = (): boolean => hosts.every(({ core }) => core.state.getLiveRecords('k1').length === 0);
    expect(world.pollUntil(isGone, world.now + 120_000, 1_000)).toBe(true);
  },
  120_000,
);

/** From now on, the hosts overwrite a key each, in turn. */
function overwrite(world: World, hosts: readonly Host[], n = 0): void {
  hosts[n]?.write([{ key: `hot/${n}`, value: '1' }], () => {});
  world.scheduleAfter(ROUND_MS / 2, () => overwrite(world, hosts, (n + 1) % hosts.length));
}

function steady(nodes = 3): { readonly world: World; readonly hosts: readonly Host[] } {
  // A write is still under way when the next one is made.
  const world = distantWorld(23, ROUND_MS);
  const hosts = startHosts(world, 23, nodes);
  world.runTo(10_000);
  return { world, hosts };
}

/** In each round, every host writes a new key and deletes its previous one. */
function churn(world: World, hosts: readonly Host[]): void {
  for (let round = 0; round < ROUNDS; round += 1) {
    for (const [at, host] of hosts.entries()) {
      const deletes = round === 0 ? [] : [{ key: `${at}/${round - 1}`, value: null }];
      host.write([{ key: `${at}/${round}`, value: '1' }, ...deletes], () => {});
    }
    world.runTo(world.now + ROUND_MS);
  }
}
