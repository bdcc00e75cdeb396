/** Whom `w=` counts: silence in waking time, kept over restarts, whatever clocks say. */
import { toNodeId, type NodeId } from '../ids.ts';
import { MAX_KNOWN_MEMBERS } from './options.ts';
import { MemberTable, type MemberTableOptions } from './members.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const options: MemberTableOptions = {
  absenceMs: 10 * MINUTE_MS,
  stoppedMs: 30_000,
  graceMs: 7 * DAY_MS,
  admission: 'open',
};
const ada = memberNumber(65_000);
const ben = memberNumber(65_001);

describe('members', () => {
  it('count from the moment in which they are met, and the store must know before anybody is told', () => {
    const node = awake(options);
    node.members.markSeen(ada, 5);
    expect(node.members.countedMemberCount).toBe(1);
    expect(node.members.drainNeedsPersisting()).toBe(true);
    expect(node.members.drainNeedsPersisting()).toBe(false);
    node.members.markSeen(ada, 6);
    expect(node.members.drainNeedsPersisting()).toBe(false);
  });

  it('are stored anew when a long silence ends, but not for every heartbeat', () => {
    const node = awake(options);
    const edition = (): number => node.members.getStorableState().membersRevision;
    node.members.markSeen(ada, 5);
    const met = edition();
    node.pass(5 * MINUTE_MS, () => node.members.markSeen(ada, 6));
    expect(edition()).toBe(met);
    node.pass(5 * MINUTE_MS);
    const silent = edition();
    expect(silent).toBeGreaterThan(met);
    node.members.markSeen(ada, 7);
    expect(edition()).toBeGreaterThan(silent);
  });

  it('stop counting after the absence time, not before, and count again when they are heard', () => {
    const node = awake(options);
    node.members.markSeen(ada, 5);
    node.pass(DAY_MS, () => node.members.markSeen(ada, 6));
    node.members.markSeen(ben, 5);
    node.members.drainChanges();
    node.pass(options.absenceMs - 2_000, () => node.members.markSeen(ben, 6));
    expect(node.members.countedMemberCount).toBe(2);
    const toldBefore = node.told;
    node.pass(4_000, () => node.members.markSeen(ben, 6));
    expect(node.members.drainChanges()).toEqual([{ id: ada, counts: false, reason: 'silent' }]);
    expect(node.told).toBeGreaterThan(toldBefore);
    node.members.markSeen(ada, 7);
    expect(node.members.drainNeedsPersisting()).toBe(true);
    expect(node.members.drainChanges()).toEqual([{ id: ada, counts: true, reason: 'met' }]);
    expect(node.members.countedMemberCount).toBe(2);
  });

  it('stop counting half a minute after they signed that they stop, at a node that has reached a majority', () => {
    const node = awake(options);
    for (const id of [ada, ben]) node.members.markSeen(id, 5);
    node.members.setStopped(new Map([[ada, 'stopped']]));
    node.isSettled = false;
    node.pass(5 * MINUTE_MS, () => node.members.markSeen(ben, 6));
    expect(node.members.countedMemberCount).toBe(2);
    node.isSettled = true;
    node.members.markSeen(ada, 6);
    node.pass(29_000, () => node.members.markSeen(ben, 6));
    expect(node.members.countedMemberCount).toBe(2);
    node.pass(3_000, () => node.members.markSeen(ben, 6));
    expect(node.members.drainChanges().at(-1)).toEqual({ id: ada, counts: false, reason: 'resting' });
    // A restart changes nothing, whether a majority is there or not.
    const again = restarted(node.stored(), options);
    again.members.setStopped(new Map([[ada, 'stopped']]));
    again.isSettled = false;
    again.pass(2_000, () => again.members.markSeen(ben, 6));
    expect(again.members.countedMemberCount).toBe(1);
    again.members.markSeen(ada, 7);
    expect(again.members.countedMemberCount).toBe(2);
  });

  it('are as absent after a restart as before it, to within what a restart may forget', () => {
    let node = awake(options);
    node.members.markSeen(ada, 5);
    for (let i = 0; i < 20; i += 1) {
      node.pass(2 * MINUTE_MS);
      node = restarted(node.stored(), options);
    }
    expect(node.members.countedMemberCount).toBe(0);
    node = restarted(node.stored(), options);
    expect(node.members.countedMemberCount).toBe(0);
  });

  it('are written down once a minute at most while somebody is silent, and not at all while all are heard', () => {
    const node = awake({ ...options, absenceMs: 7 * DAY_MS });
    node.members.markSeen(ada, 5);
    node.members.markSeen(ben, 5);
    node.members.drainNeedsPersisting();
    node.pass(HOUR_MS, () => [ada, ben].forEach((id) => node.members.markSeen(id, 6)));
    expect(node.told).toBe(0);
    node.pass(HOUR_MS, () => node.members.markSeen(ben, 6));
    expect(node.told).toBeGreaterThan(50);
    expect(node.told).toBeLessThanOrEqual(60);
  });

  it('are not absent because the node was frozen, or off, or its clock was set', () => {
    let node = awake(options);
    node.members.markSeen(ada, 5);
    node.now += 30 * DAY_MS;
    node.pass(1_000);
    expect(node.members.countedMemberCount).toBe(1);
    node = restarted(node.stored(), options);
    node.members.markSeen(ben, 5 + 300 * DAY_MS);
    node.pass(1_000);
    expect(node.members.countedMemberCount).toBe(2);
  });

  it('hold back tombstones by the grace time, however short the absence time is', () => {
    const node = awake(options);
    node.members.markSeen(ada, 5);
    node.pass(2 * HOUR_MS);
    expect(node.members.countedMemberCount).toBe(0);
    expect([...node.members.listMembersInGracePeriod()]).toEqual([ada]);
    node.pass(7 * DAY_MS);
    expect([...node.members.listMembersInGracePeriod()]).toEqual([]);
  });

  it('are remembered up to a limit, which no member that counts has to make room for', () => {
    const members = new MemberTable(options);
    const known = Array.from({ length: MAX_KNOWN_MEMBERS }, (_, i) => ({
      id: memberNumber(i),
      silentMs: i === 7 ? DAY_MS : 0,
      lastSeenAtMs: 1,
    }));
    members.load(known);
    members.advanceRunningTime(0);
    members.markSeen(ada, 5);
    expect(members.size).toBe(MAX_KNOWN_MEMBERS);
    expect(members.countedMemberCount).toBe(MAX_KNOWN_MEMBERS);
    members.markSeen(ben, 5);
    expect([...members.listKnownMembers()].map(({ id }) => id)).not.toContain(ben);
  });
});

interface Awake {
  readonly members: MemberTable;
  now: number;
  isSettled: boolean;
  /** how often the store had to be told */
  told: number;
  /** what the store was told last */
  stored(): ReturnType<MemberTable['listKnownMembers']>;
  /** time in steps of half a second, as heartbeats make them */
  pass(ms: number, each?: () => unknown): void;
}

function awake(of: MemberTableOptions, members = new MemberTable(of)): Awake {
  members.advanceRunningTime(0);
  let kept = [...members.listKnownMembers()];
  const note = (node: Awake): void => {
    if (!members.drainNeedsPersisting()) return;
    node.told += 1;
    kept = [...members.listKnownMembers()];
  };
  return {
    members,
    now: 0,
    isSettled: false,
    told: 0,
    *stored() {
      note(this);
      yield* kept;
    },
    pass(ms, each) {
      for (const end = this.now + ms; this.now < end;) {
        this.now += 500;
        members.advanceRunningTime(this.now);
        each?.();
        members.checkSilentMembers(this.isSettled);
        note(this);
      }
    },
  };
}

function restarted(kept: ReturnType<MemberTable['listKnownMembers']>, of: MemberTableOptions): Awake {
  const members = new MemberTable(of);
  members.load(kept);
  return awake(of, members);
}

function memberNumber(i: number): NodeId {
  return toNodeId(Buffer.alloc(32, Buffer.from([1, i >> 8, i & 0xff, 0])));
}
