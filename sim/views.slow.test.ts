/** A lattice with bounded views keeps the promises of a small one (ADR 67). */
import { MAX_RING_NEIGHBOURS } from '../node/protocol/contact/neighbours.ts';
import { createSuspectsEntry } from '../node/protocol/members/suspects.ts';
import type { Policy } from '../node/protocol/defaults.ts';
import { signRecord } from '../node/protocol/state/record.ts';
import { areAllInMode, writeAndWaitForReplication, haveEqualRoots } from './cluster.ts';
import type { Host } from './host.ts';
import {
  areConvergedAndConnected,
  CLUSTER_SETTLE_MS,
  measureTimeUntil,
  partitionNetwork,
  startLargeCluster,
  writeAndWait,
  type LargeCluster,
} from './large-cluster.ts';
import { computeRingCosts } from './scale-rings.ts';
import { runChurnBenchmark, runPartitionBenchmark, measureViewCosts } from './scale-views.ts';

const NODES = 30;
const MAJORITY = 16;

describe('a lattice with bounded views', () => {
  it('costs a node as much among 90 members as among 30', () => {
    for (const found of [measureViewCosts(30), measureViewCosts(90)]) {
      expect(found.areWritesReplicated).toBe(true);
      expect(found.maxLinkCount).toBeLessThanOrEqual(MAX_RING_NEIGHBOURS);
      expect(found.maxPeerCount).toBeLessThanOrEqual(MAX_RING_NEIGHBOURS);
      expect(found.copiesPerNode).toBeLessThan(1.8);
      expect(found.majorityWrite.ackCount).toBe(found.nodeCount / 2 + 1);
      expect(found.majorityWrite.requestCount).toBe(0);
      expect(found.failureDetectionMs).toBeLessThan(12_000);
      // The tables above 1,000 nodes rest on this.
      const computed = computeRingCosts(found.nodeCount);
      expect(computed.links).toBe(found.maxLinkCount);
      expect(Math.abs(computed.copies - found.copiesPerNode)).toBeLessThan(0.3);
      expect(found.meanHops / computed.hops).toBeGreaterThan(0.7);
      expect(found.meanHops / computed.hops).toBeLessThan(1.4);
    }
  });

  it('links all with all up to 16 members, and again after it has shrunk', () => {
    const { world, hosts, startSpareHost } = calm(16, { admission: 'key' }, 1);
    expect(hosts.map(({ p2p }) => p2p.linkCount)).toEqual(Array(16).fill(15));
    const newcomer = startSpareHost();
    world.runTo(world.now + CLUSTER_SETTLE_MS);
    expect(Math.max(...hosts.map(({ p2p }) => p2p.linkCount))).toBeLessThanOrEqual(MAX_RING_NEIGHBOURS);
    newcomer.leave();
    world.runTo(world.now + 2_000);
    const others = hosts.slice(0, 16);
    expect(
      measureTimeUntil(world, () => others.every(({ p2p }) => p2p.linkCount === 15), 5_000),
    ).not.toBeNull();
  });

  it('writes no rumour while nothing happens, and keeps counting members that it never hears', () => {
    const { world, hosts } = calm();
    world.runTo(world.now + 45_000);
    expect(hosts.map(({ core }) => [core.state.countRecords(), core.getMembersReport().counted])).toEqual(
      Array(NODES).fill([0, NODES]),
    );
  });

  it('serves a member without P2P over HTTP within the budgets, and nobody suspects it', () => {
    const { world, hosts, first, last } = calm();
    world.decideDelivery = (from, to, lung) => (lung === 'p2p' && (from === 0 || to === 0) ? 'drop' : 'pass');
    expect(measureTimeUntil(world, () => first.core.getModeReport().mode === 'HTTP', 1_500)).not.toBeNull();
    for (const order of [hosts, hosts.toReversed()])
      expect(writeAndWaitForReplication(world, order, world.now + 1_000)).toBe(true);
    for (const host of [first, last])
      expect(writeAndWait(world, host, 'all').outcome).toMatchObject({ ok: true, acks: NODES });
    world.runTo(world.now + 15_000);
    expect(areConvergedAndConnected(hosts)).toBe(true);
    expect(first.core.state.countRecords()).toBe(4);
    world.decideDelivery = () => 'pass';
    expect(measureTimeUntil(world, () => areAllInMode(hosts, 'P2P'), 2_000)).not.toBeNull();
  });

  it.each(['p2p', 'http'] as const)('gathers a majority while %s is cut everywhere', (cut) => {
    const { world, hosts, first } = calm();
    world.decideDelivery = (_from, _to, lung) => (lung === cut ? 'drop' : 'pass');
    world.runTo(world.now + 5_000);
    expect(writeAndWait(world, first, 'majority').outcome).toMatchObject({ ok: true, acks: MAJORITY });
    expect(writeAndWaitForReplication(world, hosts, world.now + 2_000)).toBe(true);
  });

  it('stops asking passive members when the mesh carries again, although writes go on', () => {
    const { world, hosts, first } = calm();
    const writeFor = (seconds: number): number => {
      const before = world.traffic.counts.ask.messages;
      for (let second = 0; second < seconds; second += 1) {
        expect(writeAndWait(world, first, 'majority').outcome).toMatchObject({ ok: true });
        world.runTo(world.now + 1_000);
      }
      return world.traffic.counts.ask.messages - before;
    };
    world.decideDelivery = (_from, _to, lung) => (lung === 'p2p' ? 'drop' : 'pass');
    expect(writeFor(3)).toBeGreaterThan(MAJORITY);
    world.decideDelivery = () => 'pass';
    writeFor(8);
    expect(areAllInMode(hosts, 'P2P')).toBe(true);
    expect(writeFor(2)).toBe(0);
  });

  it('gives a majority to one side of a cut only, at once and after the rumours', () => {
    const { world, hosts, first, last } = calm();
    partitionNetwork(world, (host) => Number(host < 14));
    expect(writeAndWait(world, first, 'majority').outcome).toMatchObject({
      ok: false,
      reason: 'acks',
      need: MAJORITY,
    });
    expect(
      measureTimeUntil(
        world,
        () => areConvergedAndConnected(hosts.slice(0, 14)) && areConvergedAndConnected(hosts.slice(14)),
        40_000,
      ),
    ).not.toBeNull();
    expect(writeAndWait(world, first, 'majority').outcome).toEqual({
      ok: false,
      reason: 'members',
      reachable: 14,
      need: MAJORITY,
    });
    expect(writeAndWait(world, last, 'majority').outcome).toMatchObject({ ok: true, acks: MAJORITY });
  });

  it('keeps a dead member down while it is visited', () => {
    const { world, hosts, first } = calm(17);
    const living = hosts.slice(1);
    first.kill();
    expect(measureTimeUntil(world, () => areConvergedAndConnected(living), 15_000)).not.toBeNull();
    const isVisited = ({ core }: Host): boolean =>
      core.getMembersReport().activeView?.includes(first.id) === false &&
      core.getPeerReports().some(({ id }) => id === first.id);
    expect(measureTimeUntil(world, () => living.some(isVisited), 300_000, 500)).not.toBeNull();
    expect(living.map(({ core }) => core.getMembersReport().reachable)).toEqual(Array(16).fill(16));
  });

  it('joins two members that are cut off together, although they are not neighbours', () => {
    const { world, hosts, first } = calm();
    const far = hosts.find((host) => host !== first && !isNeighbour(first, host));
    partitionNetwork(world, (host) => Number(host === first.number || host === far?.number));
    expect(far !== undefined && writeAndWaitForReplication(world, [first, far], world.now + 40_000)).toBe(
      true,
    );
  });

  it('hears no accusation from a member that was cut off alone', () => {
    const { world, hosts, first } = calm();
    const heal = partitionNetwork(world, (host) => Number(host === 0));
    world.runTo(world.now + 40_000);
    expect(first.core.getMembersReport().reachable).toBe(1);
    heal();
    expect(measureTimeUntil(world, () => areConvergedAndConnected(hosts), 10_000)).not.toBeNull();
    expect(first.core.state.vector.authorCount).toBeLessThanOrEqual(MAX_RING_NEIGHBOURS + 1);
  });

  it('keeps counting the other side of a long cut', () => {
    const { world, hosts } = calm(NODES, { graceMs: 30_000 });
    const heal = partitionNetwork(world, (host) => Number(host < 14));
    world.runTo(world.now + 90_000);
    expect(hosts.map(({ core }) => core.getMembersReport().counted)).toEqual(Array(NODES).fill(NODES));
    heal();
    expect(measureTimeUntil(world, () => areConvergedAndConnected(hosts), 10_000)).not.toBeNull();
  });

  it('tells a newcomer of a member that died long ago, although its last write was overwritten', () => {
    const { world, hosts, first, last, startSpareHost } = calm(20, { admission: 'key' }, 1);
    for (const host of [first, last]) {
      host.write([{ key: 'key', value: `${host.number}` }], () => undefined);
      world.runTo(world.now + 500);
    }
    first.kill();
    world.runTo(world.now + 35_000);
    const newcomer = startSpareHost();
    world.runTo(world.now + 35_000);
    expect(hosts.slice(1).map(({ core }) => core.getMembersReport().counted)).toEqual(Array(20).fill(21));
    expect(newcomer.core.getMembersReport().absent.map(({ id }) => id)).toEqual([first.id]);
  });

  it('collects a tombstone by its age, everywhere at once, but not while a member is down', () => {
    const { world, hosts, first, last } = calm(NODES, {
      largeClusterCollectAfterMs: 20_000,
      minAllOnlineMs: 5_000,
    });
    const tombstones = (): readonly number[] => hosts.slice(1).map(({ core }) => core.state.tombstoneCount);
    last.write([{ key: 'key', value: '1' }], () => undefined);
    world.runTo(world.now + 500);
    first.kill();
    last.write([{ key: 'key', value: null }], () => undefined);
    world.runTo(world.now + 30_000);
    expect(tombstones()).toEqual(Array(NODES - 1).fill(1));
    first.start();
    expect(
      measureTimeUntil(
        world,
        () => tombstones().every((count) => count === 0) && haveEqualRoots(hosts),
        20_000,
      ),
    ).not.toBeNull();
    expect(first.core.state.get('key')).toBeNull();
  });

  it('heals a partition into three, and survives churn', () => {
    const quietly = (): void => undefined;
    expect([
      ...runPartitionBenchmark(NODES, quietly).failures,
      ...runChurnBenchmark(NODES, quietly, 2).failures,
    ]).toEqual([]);
  });
});

describe('a liar in a lattice with bounded views', () => {
  it('can neither forge nor void the acknowledgements of others', () => {
    const { world, hosts, first } = calm();
    const liar = hosts.find((host) => isNeighbour(first, host));
    const signatures = hosts.map(({ id }) => ({ member: id, signature: new Uint8Array(64) }));
    const relayed: number[] = [];
    const step = liar?.step.bind(liar);
    if (liar === undefined || step === undefined) throw new Error('no neighbour');
    liar.step = (input) => {
      if (input.type === 'gossip' && input.awaited) {
        relayed.push(input.awaited.number);
        first.step({ type: 'relayed', peer: liar.id, ...input.awaited, signatures });
      }
      step(input);
    };
    const acknowledged = (): number => hosts.filter(({ core }) => core.state.countKeys() === 1).length;
    const { outcome } = writeAndWait(world, first, 'majority');
    expect(relayed).toHaveLength(1);
    expect(outcome).toMatchObject({ ok: true, acks: MAJORITY });
    expect(acknowledged()).toBeGreaterThanOrEqual(MAJORITY);
    expect(world.traffic.counts.ask.messages).toBe(0);
  });

  it.each([
    ['alone', 1],
    ['with a second one', 2],
  ])('makes nobody take a living member for down, %s', (_how, count) => {
    const { world, hosts, first, last } = calm();
    for (let round = 0; round < 15; round += 1) {
      const suspects = new Map([[last.id, incarnationOf(last, first)]]);
      for (const liar of hosts.slice(0, count)) {
        const { key, value } = createSuspectsEntry(liar.id, suspects);
        const dot = { author: liar.id, sequence: liar.getWallClockMs() * 1_000 };
        const stamp = { wallMs: liar.getWallClockMs(), counter: 0 };
        liar.p2p.publish(
          [signRecord({ key, value, dot, context: [], stamp }, (bytes) => liar.sign(bytes))],
          null,
        );
      }
      world.runTo(world.now + 1_000);
      expect(hosts.map(({ core }) => core.getMembersReport().reachable)).toEqual(Array(NODES).fill(NODES));
    }
    expect(incarnationOf(last, first)).toBeGreaterThan(0);
  });
});

function calm(
  nodes = NODES,
  policy: Partial<Policy> = {},
  spare = 0,
): LargeCluster & { first: Host; last: Host } {
  const lattice = startLargeCluster(7, nodes, policy, spare);
  lattice.world.runTo(CLUSTER_SETTLE_MS);
  const first = lattice.hosts[0];
  const last = lattice.hosts.at(-1);
  if (first === undefined || last === undefined) throw new RangeError('no hosts');
  expect(areConvergedAndConnected(lattice.hosts)).toBe(true);
  return { ...lattice, first, last };
}

function incarnationOf(member: Host, { core }: Host): number {
  return core.state.getLiveRecords(createSuspectsEntry(member.id, new Map()).key)[0]?.dot.sequence ?? 0;
}

function isNeighbour(host: Host, other: Host): boolean {
  return host.core.getMembersReport().activeView?.includes(other.id) ?? false;
}
