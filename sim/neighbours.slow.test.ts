/** A cluster in which all are linked, and each node watches a few: nothing that a small one promises is lost. */
import type { WriteOutcome } from '../node/protocol/inputs-effects.ts';
import { MAX_RING_NEIGHBOURS } from '../node/protocol/contact/neighbours.ts';
import { POLICY_DEFAULTS } from '../node/protocol/defaults.ts';
import { areAllInMode, writeAndWaitForReplication, haveEqualRoots, startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { World, WORLD_DEFAULTS, type DeliveryRule } from './world.ts';
import { volume } from '../chaos/test/support/volume.ts';

const NODES = 30;
const VICTIM = 0;

describe('thirty nodes, all linked', () => {
  it('send heartbeats to a few each, and hear of everyone in time', () => {
    const { world, hosts } = steady();
    const before = world.traffic.counts.beat.messages;
    world.runTo(world.now + 10_000);
    const perSecond = (world.traffic.counts.beat.messages - before) / NODES / 10;
    expect(perSecond).toBeLessThanOrEqual(((MAX_RING_NEIGHBOURS + 1) * 1_000) / POLICY_DEFAULTS.beatMs);
    for (const host of hosts) {
      const states = host.core.getPeerReports().map(({ p2p, http }) => `${p2p.state} ${http.state}`);
      expect(states).toEqual(Array(NODES - 1).fill('alive alive'));
    }
  });

  it('fail over to HTTP within 1.5 s of a silent cut of one, and no other node switches', () => {
    const { world, hosts, victim } = steady();
    world.decideDelivery = cut(VICTIM, 'p2p');
    expect(world.runUntil(() => modeOf(victim) === 'HTTP', world.now + 1_500)).toBe(true);
    world.runTo(world.now + 5_000);
    expect(hosts.slice(1).every((host) => modeOf(host) === 'P2P')).toBe(true);
  });

  it.each(volume([300], [0, 300, 700, 1_500]))(
    'bring a write made %i ms after the cut to all within a second, both ways',
    (afterMs) => {
      for (const reverse of [false, true]) {
        const { world, hosts } = steady();
        world.decideDelivery = cut(VICTIM, 'p2p');
        world.runTo(world.now + afterMs);
        expect(
          writeAndWaitForReplication(world, reverse ? hosts.toReversed() : hosts, world.now + 1_000),
        ).toBe(true);
      }
    },
  );

  it('are back in P2P with equal roots within 2 s of the heal', () => {
    for (const cutMs of [700, 20_000]) {
      const { world, hosts } = steady();
      world.decideDelivery = cut(VICTIM, 'p2p');
      world.runTo(world.now + cutMs);
      world.decideDelivery = () => 'pass';
      const healedAt = world.now;
      expect(world.runUntil(() => areAllInMode(hosts, 'P2P'), healedAt + 2_000)).toBe(true);
      expect(writeAndWaitForReplication(world, hosts, healedAt + 2_000)).toBe(true);
    }
  });

  it('say NONE within 1.3 s where both lungs are cut', () => {
    const { world, victim } = steady();
    world.decideDelivery = cut(VICTIM, null);
    expect(world.runUntil(() => modeOf(victim) === 'NONE', world.now + 1_300)).toBe(true);
  });

  it('stay connected in each half of a split, and are alike again after the heal', () => {
    const { world, hosts } = steady();
    const isLeft = (host: number): boolean => host < NODES / 2;
    world.decideDelivery = (from, to) => (isLeft(from) === isLeft(to) ? 'pass' : 'drop');
    world.runTo(world.now + 5_000);
    const halves = [hosts.slice(0, NODES / 2), hosts.slice(NODES / 2)];
    for (const half of halves) expect(writeAndWaitForReplication(world, half, world.now + 1_000)).toBe(true);
    expect(areAllInMode(hosts, 'P2P')).toBe(true);
    world.decideDelivery = () => 'pass';
    expect(world.runUntil(() => haveEqualRoots(hosts), world.now + 3_000)).toBe(true);
  });

  it('carry writes over HTTP alone', () => {
    const { world, hosts } = steady();
    world.decideDelivery = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');
    expect(world.runUntil(() => areAllInMode(hosts, 'HTTP'), world.now + 1_500)).toBe(true);
    world.runTo(world.now + 2_000);
    const before = world.traffic.counts.poll.messages;
    world.runTo(world.now + 10_000);
    const perSecond = (world.traffic.counts.poll.messages - before) / NODES / 10;
    expect(perSecond).toBeLessThanOrEqual(2 * MAX_RING_NEIGHBOURS);
    expect(writeAndWaitForReplication(world, hosts, world.now + 1_000)).toBe(true);
  });

  it('acknowledge for all, one of them over HTTP although its writer does not watch it', () => {
    const { world, hosts, victim } = steady();
    world.decideDelivery = cut(VICTIM, 'p2p');
    world.runTo(world.now + 3_000);
    const outcomes: WriteOutcome[] = [];
    for (const host of hosts.slice(1))
      host.write([{ key: `all/${host.number}`, value: '1' }], (outcome) => outcomes.push(outcome), {
        need: 'all',
        timeoutMs: 8_000,
      });
    expect(world.runUntil(() => outcomes.length === NODES - 1, world.now + 9_000)).toBe(true);
    expect(outcomes.filter(({ ok }) => !ok)).toEqual([]);
    expect(victim.core.state.countKeys()).toBe(NODES - 1);
  });

  it('collect tombstones, though each hears of most others only in turn', () => {
    const { world, hosts } = steady();
    const [first] = hosts;
    first?.write([{ key: 'k', value: '1' }], () => {});
    world.runTo(world.now + 1_000);
    first?.write([{ key: 'k', value: null }], () => {});
    expect(
      world.runUntil(() => hosts.every((host) => host.core.state.countRecords() === 0), world.now + 40_000),
    ).toBe(true);
  });
});

function steady(): { world: World; hosts: readonly Host[]; victim: Host } {
  const world = new World({ ...WORLD_DEFAULTS, seed: 11 });
  const hosts = startHosts(world, 11, NODES);
  const victim = hosts[VICTIM];
  if (victim === undefined) throw new Error('a cluster has hosts');
  world.runTo(4_000);
  return { world, hosts, victim };
}

function cut(victim: number, only: 'p2p' | null): DeliveryRule {
  return (from, to, lung) =>
    (only === null || lung === only) && (from === victim || to === victim) ? 'drop' : 'pass';
}

function modeOf(host: Host): string {
  return host.core.getModeReport().mode;
}
