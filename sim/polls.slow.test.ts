/** What the second lung asks while writes flow. */
import type { LungName } from '../node/protocol/events.ts';
import { distantWorld } from '../test/support/distant-world.ts';
import { areAllInMode, startHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const NODES = 5;
const WRITE_EVERY_MS = 40;
const WRITES = 100;
const LOOK_EVERY_MS = 5;

type IsCut = (from: number, to: number, lung: LungName) => boolean;

const withoutP2p: IsCut = (_from, _to, lung) => lung === 'p2p';
const oneWithoutP2p: IsCut = (from, to, lung) => lung === 'p2p' && from * to === 0;

describe('while writes flow', () => {
  it('a node without P2P is polled less often than records are pushed, and writes arrive at once', () => {
    const { polls, asks, longestMs } = flow(cutCluster(oneWithoutP2p));
    expect(polls).toBeLessThan(asks);
    expect(longestMs).toBeLessThanOrEqual(20);
  });

  it('no session starts for a root that is only out of date', () => {
    const pushes = WRITES * (NODES - 1);
    expect(flow(cutCluster(withoutP2p)).asks).toBeLessThan(1.02 * pushes);
  });

  it.each([
    ['HTTP', withoutP2p],
    ['gossip', () => false],
  ])('repair does not fetch what %s is about to deliver, on a slow network', (_lung, isCut) => {
    const { repairs, routine } = sessionsDuring(cutCluster(isCut, undefined, 1, 60), 5);
    expect(repairs).toBe(0);
    expect(routine).toBeLessThanOrEqual(2 * NODES);
  });

  it('a dead member causes no sessions between the others', () => {
    const { world, hosts } = cutCluster(
      (from, to, lung) => lung === 'p2p' || from * to === 0,
      undefined,
      1,
      60,
    );
    const others = { world, hosts: hosts.slice(1) };
    flow(others);
    expect(sessionsDuring(others, 1).repairs).toBe(0);
  });

  it('200 writes a second share their pushes, and still arrive within 250 ms', () => {
    const cluster = cutCluster(withoutP2p);
    // The write rate is measured over one second, which two flows fill.
    flow(cluster, 5);
    flow(cluster, 5);

    const { asks, longestMs } = flow(cluster, 5);

    expect(asks).toBeLessThan(0.6 * WRITES * (NODES - 1));
    expect(longestMs).toBeLessThan(250);
  });

  it('records that no author can push are relayed without the longer gap between polls', () => {
    // Two members in the middle stand between the two ends.
    const side = (host: number): number => Math.min(host, 3);
    const chain = cutCluster((from, to, lung) => lung === 'p2p' || Math.abs(side(from) - side(to)) > 1);
    expect(flow(chain).longestMs).toBeLessThan(700);
  });

  it('a member that nobody can dial fetches the writes of the others without that gap', () => {
    expect(flow(cutCluster(withoutP2p, (host) => host === 0)).longestMs).toBeLessThan(300);
  });

  it('HTTP takes over in time for a node that P2P no longer reaches, although it can still send', () => {
    const cluster = cutCluster(() => false);
    flow(cluster);
    cluster.world.decideDelivery = (_from, to, lung) => (lung === 'p2p' && to === 0 ? 'drop' : 'pass');
    expect(flow(cluster).longestMs).toBeLessThan(1_000);
  });

  it.each([0, 1, 2, 3])('a node that loses HTTP too says NONE within 1.5 s (seed %i)', (seed) => {
    const cluster = cutCluster(withoutP2p, undefined, seed);
    const { world, hosts } = cluster;
    flow(cluster);
    world.decideDelivery = () => 'drop';
    expect(world.runUntil(() => areAllInMode(hosts, 'NONE'), world.now + 1_500)).toBe(true);
  });
});

interface Cluster {
  readonly world: World;
  readonly hosts: readonly Host[];
}

/** Cuts, and waits until all have noticed. */
function cutCluster(
  isCut: IsCut,
  isDeaf: World['isFirewalled'] = () => false,
  seed = 1,
  delayMs = 0,
): Cluster {
  const world = delayMs > 0 ? distantWorld(seed, delayMs) : new World({ ...WORLD_DEFAULTS, seed });
  const hosts = startHosts(world, seed, NODES);
  world.runTo(3_000);
  world.decideDelivery = (from, to, lung) => (isCut(from, to, lung) ? 'drop' : 'pass');
  world.isFirewalled = isDeaf;
  world.runTo(9_000);
  return { world, hosts };
}

function sessionsDuring(cluster: Cluster, flows: number) {
  const since = cluster.world.now;
  for (let n = 0; n < flows; n += 1) flow(cluster);
  const events = cluster.hosts.flatMap((host) => host.events);
  const count = (type: string): number =>
    events.filter(({ at, event }) => at > since && event.type === type).length;
  return { repairs: count('divergence'), routine: count('reconciliation') - count('divergence') };
}

/** Writes to the nodes in turn. @returns the requests meanwhile, and the longest time until all had a write */
function flow({ world, hosts }: Cluster, everyMs = WRITE_EVERY_MS) {
  const { poll, ask } = structuredClone(world.traffic.counts);
  const unseen = new Map<string, number>();
  let longestMs = 0;
  for (let ms = 0; ms < WRITES * everyMs; ms += LOOK_EVERY_MS) {
    if (ms % everyMs === 0) {
      const key = `k${world.now}`;
      hosts[(ms / everyMs) % hosts.length]?.write([{ key, value: '1' }], () => undefined);
      unseen.set(key, world.now);
    }
    world.runTo(world.now + LOOK_EVERY_MS);
    for (const [key, writtenAt] of unseen) {
      longestMs = Math.max(longestMs, world.now - writtenAt);
      if (hosts.every((host) => host.core.state.hasValue(key))) unseen.delete(key);
    }
  }
  const { counts } = world.traffic;
  return { polls: counts.poll.messages - poll.messages, asks: counts.ask.messages - ask.messages, longestMs };
}
