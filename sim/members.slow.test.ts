/** Members admit each other (ADR 35): in the end one list, the same on all nodes, whatever happened at the start. */
import { CORE_DEFAULTS } from '../node/protocol/defaults.ts';
import type { CoreOptions } from '../node/protocol/defaults.ts';
import { signCertificate, type MemberAction } from '../node/protocol/members/certificate.ts';
import { testIdentity } from '../test/support/records.ts';
import { haveEqualRoots, createHosts } from './cluster.ts';
import type { Host } from './host.ts';
import { createTopology } from './topology.ts';
import { World, WORLD_DEFAULTS } from './world.ts';

const BUDGET_MS = 5_000;
const options: CoreOptions = {
  ...CORE_DEFAULTS,
  policy: { ...CORE_DEFAULTS.policy, admission: 'key' },
};

describe('nodes on an empty state', () => {
  it.each([2, 3, 5, 12])('%d that start at the same moment are all on one list', (nodes) => {
    const { world, hosts } = worldOf(nodes);
    for (const host of hosts) host.start();
    expect(world.runUntil(() => areOne(hosts, nodes), BUDGET_MS)).toBe(true);
    expect(hosts.map(({ core }) => core.state.countKeys())).toEqual(hosts.map(() => 0));
  });

  it('that began as two clusters are one after they have met', () => {
    const { world, hosts } = worldOf(6);
    world.decideDelivery = (from, to) => (from % 2 === to % 2 ? 'pass' : 'drop');
    for (const host of hosts) host.start();
    world.runTo(BUDGET_MS);
    expect(hosts.map(({ core }) => core.getMembersReport().admitted)).toEqual([3, 3, 3, 3, 3, 3]);
    world.decideDelivery = () => 'pass';
    expect(world.runUntil(() => areOne(hosts, 6), 4 * BUDGET_MS)).toBe(true);
  });

  it('do not admit one whose clock is wrong, before it is right', () => {
    const { world, hosts } = worldOf(4);
    const [, , , wrong] = hosts;
    if (wrong === undefined) throw new Error('four hosts');
    wrong.clockOffsetMs = 600_000;
    for (const host of hosts) host.start();
    world.runTo(BUDGET_MS);
    expect(hosts.map(({ core }) => core.getClockReport().isSane)).toEqual([true, true, true, false]);
    expect(hosts.slice(0, 3).map(({ core }) => core.getMembersReport().counted)).toEqual([3, 3, 3]);
    wrong.clockOffsetMs = 0;
    expect(world.runUntil(() => areOne(hosts, 4), 10 * BUDGET_MS)).toBe(true);
  });
});

describe('a member that was away', () => {
  it('keeps counting, also over restarts', () => {
    const { world, hosts } = worldOf(5);
    for (const host of hosts) host.start();
    world.runUntil(() => areOne(hosts, 5), BUDGET_MS);
    const [one, two, ...away] = hosts;
    if (one === undefined || two === undefined) throw new Error('five hosts');
    for (const host of away) host.kill();
    world.runTo(world.now + 10_000);
    expect(one.core.getMembersReport()).toMatchObject({ admitted: 5, counted: 5, majority: 3 });
    one.kill();
    one.start();
    // A simulated link is up from the start and counts as heard.
    world.runTo(world.now + 25_000);
    for (const { core } of [one, two])
      expect(core.getMembersReport()).toMatchObject({ admitted: 5, counted: 5, majority: 3 });
    for (const host of away) host.start();
    expect(world.runUntil(() => areOne(hosts, 5), world.now + BUDGET_MS)).toBe(true);
  });
});

describe('members that are connected only through other members', () => {
  it('collect their tombstones', () => {
    const { world, hosts, closedHost } = startWithThreeClosedSites();
    const countTombstones = (): number[] => hosts.map(({ core }) => core.state.tombstoneCount);

    closedHost.write([{ key: 'k', value: '1' }], () => {});
    closedHost.write([{ key: 'k', value: null }], () => {});
    world.runTo(world.now + 2_000);
    expect(countTombstones()).toEqual([1, 1, 1, 1, 1]);

    world.runTo(world.now + 300_000);
    expect(countTombstones()).toEqual([0, 0, 0, 0, 0]);
  });

  /** Starts five members, of which the last three cannot reach each other. `closedHost` is the last member. */
  function startWithThreeClosedSites() {
    const { world, hosts } = worldOf(5);
    const closedHost = hosts.at(-1);
    if (closedHost === undefined) throw new Error('five hosts');

    for (const host of hosts) host.start();
    world.runUntil(() => areOne(hosts, 5), BUDGET_MS);
    world.decideDelivery = (from, to) => (from >= 2 && to >= 2 ? 'drop' : 'pass');
    return { world, hosts, closedHost };
  }
});

const MINUTE_MS = 60_000;

function five(): { readonly world: World; readonly hosts: readonly Host[] } {
  const { world, hosts } = worldOf(5);
  for (const host of hosts) host.start();
  expect(world.runUntil(() => areOne(hosts, 5), BUDGET_MS)).toBe(true);
  return { world, hosts };
}

function majorities(hosts: readonly Host[]): readonly number[] {
  return hosts.map(({ core }) => core.getMembersReport().majority);
}

describe('a member that the operator revokes', () => {
  const operator = testIdentity(50);
  const withOperator = { ...options, policy: { ...options.policy, operator: operator.id } };

  function four(): { readonly world: World; readonly hosts: readonly [Host, Host, Host, Host] } {
    const { world, hosts } = worldOf(4, withOperator);
    for (const host of hosts) host.start();
    says(hosts[0], 'admit', hosts);
    expect(world.runUntil(() => areOne(hosts, 4), BUDGET_MS)).toBe(true);
    return { world, hosts: hosts as unknown as readonly [Host, Host, Host, Host] };
  }
  function says(at: Host | undefined, word: MemberAction, about: readonly Host[]): void {
    const records = about.map(({ id }, i) =>
      signCertificate(operator, id, word, at?.getWallClockMs() ?? 0, i),
    );
    at?.receive(() => at.step({ type: 'certified', records }));
  }
  const having = (hosts: readonly Host[], key: string): readonly boolean[] =>
    hosts.map(({ core }) => core.state.getLiveRecords(key).length > 0);

  it('brings in nothing, even if it has not heard of it and goes on writing', () => {
    const { world, hosts } = four();
    const [one, two, three, revoked] = hosts;
    world.decideDelivery = (from, to) => (from < 3 === to < 3 ? 'pass' : 'drop');
    says(one, 'revoke', [revoked]);
    revoked.write([{ key: 'late', value: '1' }], () => undefined);
    world.runTo(world.now + BUDGET_MS);
    world.decideDelivery = () => 'pass';
    world.runTo(world.now + MINUTE_MS);
    expect(having(hosts, 'late')).toEqual([false, false, false, true]);
    expect(areOne([one, two, three], 3)).toBe(true);
  });

  it('keeps what a member took before that one heard of it', () => {
    const { world, hosts } = four();
    const [one, two, unaware, revoked] = hosts;
    world.decideDelivery = (from, to) => (from < 2 === to < 2 ? 'pass' : 'drop');
    says(one, 'revoke', [revoked]);
    revoked.write([{ key: 'late', value: '1' }], () => undefined);
    world.runTo(world.now + BUDGET_MS);
    expect(having(hosts, 'late')).toEqual([false, false, true, true]);
    world.decideDelivery = () => 'pass';
    expect(world.runUntil(() => areOne([one, two, unaware], 3), world.now + BUDGET_MS)).toBe(true);
    expect(having(hosts, 'late')).toEqual([true, true, true, true]);
    // It has a moment left, in which it hears of it.
    world.runTo(world.now + BUDGET_MS);
    revoked.write([{ key: 'later', value: '1' }], () => undefined);
    world.runTo(world.now + BUDGET_MS);
    expect(having([one, two, unaware], 'later')).toEqual([false, false, false]);
  });
});

describe('members that were killed', () => {
  it('do not count any more for nodes that are told to forget them, and count again when they are back', () => {
    const { world, hosts } = five();
    const staying = hosts.slice(0, 2);
    const killed = hosts.slice(2);
    for (const host of killed) host.kill();
    world.runTo(world.now + MINUTE_MS);
    expect(majorities(staying)).toEqual([3, 3]);
    for (const host of staying)
      host.submitMemberVerdict({ action: 'forget', nodeIds: killed.map(({ id }) => id) });
    world.runTo(world.now + BUDGET_MS);
    expect(majorities(staying)).toEqual([2, 2]);
    for (const host of killed) host.start();
    expect(world.runUntil(() => areOne(hosts, 5), world.now + BUDGET_MS)).toBe(true);
  });
});

describe('members that leave', () => {
  it('are off the list at once, their certificates go, and they may come back', () => {
    const { world, hosts } = five();
    const [leaving, ...staying] = hosts;
    leaving?.leave();
    const isGone = (): boolean => staying.every(({ core }) => core.getMembersReport().admitted === 4);
    expect(world.runUntil(isGone, world.now + BUDGET_MS)).toBe(true);
    expect(staying.map(({ core }) => core.getMembersReport().counted)).toEqual([4, 4, 4, 4]);
    const certified = (): readonly string[] =>
      staying.flatMap(({ core }) =>
        core.state.listEntriesAfter(null, 100, true).flatMap(({ winner }) => {
          const [, , kind, member] = winner.key.split('/');
          return kind === 'member' && member === leaving?.id ? [winner.key] : [];
        }),
      );
    expect(world.runUntil(() => certified().length === 0, world.now + BUDGET_MS)).toBe(true);
    leaving?.start();
    expect(world.runUntil(() => areOne(hosts, 5), world.now + BUDGET_MS)).toBe(true);
  });
});

function worldOf(
  nodes: number,
  core: CoreOptions = options,
): { readonly world: World; readonly hosts: readonly Host[] } {
  const world = new World({ ...WORLD_DEFAULTS, seed: 7 });
  const hosts = createHosts(world, {
    seed: 7,
    hosts: Array.from({ length: nodes }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
    topology: createTopology(7, nodes, null),
    wire: false,
    core,
    plantedBugs: {},
    observer: null,
    keepsEvents: false,
  });
  return { world, hosts };
}

/** All are on the list of each, all count, and all have the same certificates. */
function areOne(hosts: readonly Host[], nodes: number): boolean {
  const isComplete = hosts.every(({ core }) => {
    const { admitted, counted } = core.getMembersReport();
    return admitted === nodes && counted === nodes;
  });
  return isComplete && haveEqualRoots(hosts);
}
