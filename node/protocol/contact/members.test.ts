/** Whom a majority counts, and their silence in waking time, kept over restarts, whatever clocks say. */
import { toNodeId, type NodeId } from '../ids.ts';
import { MAX_KNOWN_MEMBERS } from './options.ts';
import { MemberTable, type MemberTableOptions } from './members.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
const options: MemberTableOptions = {
  graceMs: 7 * DAY_MS,
  admission: 'open',
};
const ada = memberNumber(65_000);
const ben = memberNumber(65_001);

describe('members', () => {
  it('count from the moment in which they are met, and the store must know before anybody is told', () => {
    const node = awake(options);
    node.members.markSeen(ada, 5);
    expect(node.members.size).toBe(1);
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

  it('count however long they are silent, also after a restart, until they are dismissed', () => {
    let node = awake({ ...options, graceMs: MINUTE_MS });
    for (const id of [ada, ben]) node.members.markSeen(id, 5);
    node.pass(HOUR_MS);
    node = restarted(node.stored(), options);
    node.pass(HOUR_MS);
    expect(node.members.listIds()).toEqual([ada, ben]);
    node.members.dismiss(ada);
    expect(node.members.drainChanges()).toEqual([{ id: ada, counts: false, reason: 'dismissed' }]);
    expect([...node.stored()].map(({ id }) => id)).toEqual([ben]);
  });

  it('are as silent after a restart as before it, to within what a restart may forget', () => {
    const impatient = { ...options, graceMs: 10 * MINUTE_MS };
    let node = awake(impatient);
    node.members.markSeen(ada, 5);
    for (let i = 0; i < 20; i += 1) {
      node.pass(2 * MINUTE_MS);
      node = restarted(node.stored(), impatient);
    }
    expect([...node.members.listMembersInGracePeriod()]).toEqual([]);
  });

  it('are written down once a minute at most while somebody is silent, and not at all while all are heard', () => {
    const node = awake(options);
    node.members.markSeen(ada, 5);
    node.members.markSeen(ben, 5);
    node.members.drainNeedsPersisting();
    node.pass(HOUR_MS, () => [ada, ben].forEach((id) => node.members.markSeen(id, 6)));
    expect(node.told).toBe(0);
    node.pass(HOUR_MS, () => node.members.markSeen(ben, 6));
    expect(node.told).toBeGreaterThan(50);
    expect(node.told).toBeLessThanOrEqual(60);
  });

  it('are not silent because the node was frozen, or off, or its clock was set', () => {
    let node = awake(options);
    node.members.markSeen(ada, 5);
    node.now += 30 * DAY_MS;
    node.pass(1_000);
    expect([...node.members.listMembersInGracePeriod()]).toEqual([ada]);
    node = restarted(node.stored(), options);
    node.members.markSeen(ben, 5 + 300 * DAY_MS);
    node.pass(1_000);
    expect([...node.members.listMembersInGracePeriod()]).toEqual([ada, ben]);
  });

  it('hold back tombstones by the grace time', () => {
    const node = awake(options);
    node.members.markSeen(ada, 5);
    node.pass(2 * HOUR_MS);
    expect([...node.members.listMembersInGracePeriod()]).toEqual([ada]);
    node.pass(7 * DAY_MS);
    expect([...node.members.listMembersInGracePeriod()]).toEqual([]);
  });

  it('are remembered up to a limit, and no member has to make room for a new one', () => {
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
    expect(members.has(ada)).toBe(false);
  });
});

interface Awake {
  readonly members: MemberTable;
  now: number;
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
        members.updateSilence(() => false);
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
