/** A member floods one key with valid records that do not know of each other, different ones on each node. */
import { MAX_SIBLINGS } from '../node/protocol/state/merge.ts';
import { testIdentity, testRecord } from '../test/support/records.ts';
import { haveEqualRoots, startHosts } from './cluster.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

it('a flood of siblings leaves all nodes equal, with few of them, and the key can be written', () => {
  const world = new World({ ...WORLD_DEFAULTS, seed: 11 });
  const hosts = startHosts(world, 11, 3);
  world.runTo(3_000);
  const liars = [7, 8].map(testIdentity);
  for (let round = 0; round < 8; round += 1) {
    for (const [number, host] of hosts.entries()) {
      const stamp = { wallMs: host.getWallClockMs(), counter: round };
      const records = Array.from({ length: 100 }, (_, n) => {
        const sequence = 1 + number * 100_000 + round * 100 + n;
        return liars.map((author) => testRecord({ author, key: 'k', value: `${sequence}`, sequence, stamp }));
      });
      host.injectRecords(records.flat());
    }
    world.runTo(world.now + 100);
  }
  const areFew = (): boolean =>
    hosts.every(({ core }) => core.state.getLiveRecords('k').length <= MAX_SIBLINGS);
  expect(world.runUntil(() => haveEqualRoots(hosts) && areFew(), world.now + 30_000)).toBe(true);
  expect(hosts.some(({ events }) => events.some(({ event }) => event.type === 'crowded'))).toBe(true);
  hosts[1]?.write([{ key: 'k', value: '"honest"' }], () => {});
  world.runTo(world.now + 2_000);
  expect(hosts.map((host) => host.core.state.getLiveRecords('k').map(({ value }) => value))).toEqual(
    hosts.map(() => ['"honest"']),
  );
});
