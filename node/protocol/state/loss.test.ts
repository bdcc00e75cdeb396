import { Loss } from './loss.ts';
import { contextOf } from './context.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { VersionVector } from './version-vector.ts';

const author = testIdentity(1);
const NOW = 10_000;
const record = (sequence: number, more: { key?: string; replaces?: number } = {}) =>
  testRecord({
    author,
    sequence,
    key: more.key ?? `key-${sequence}`,
    stamp: { wallMs: 1_000 + sequence, counter: 0 },
    context: more.replaces === undefined ? [] : [{ author: author.id, sequence: more.replaces }],
  });

describe('a loss', () => {
  it('is repaired by the lost record, and by no other', () => {
    const { replica, loss } = damaged({ seen: [1, 2, 3], sound: [1, 3], records: 1 });
    expect(loss.isMadeGoodIn(replica)).toBe(false);
    replica.merge(record(9), NOW);
    expect(loss.isMadeGoodIn(replica)).toBe(false);
    replica.merge(record(2), NOW);
    expect(loss.isMadeGoodIn(replica)).toBe(true);
  });

  it('is repaired by a record that replaces the lost one', () => {
    const { replica, loss } = damaged({ seen: [1, 2], sound: [1], records: 1 });
    replica.merge(record(7, { key: 'key-2', replaces: 2 }), NOW);
    expect(loss.isMadeGoodIn(replica)).toBe(true);
  });

  it('is not repaired by an old record of a key that is sound', () => {
    const { replica, loss } = damaged({ seen: [1, 2, 3], sound: [3], records: 1 });
    const key = 'sound';
    replica.merge(record(9, { key, replaces: 8 }), NOW, true);
    expect(replica.merge(record(1, { key }), NOW, true)).toBe('covered');
    expect(loss.isMadeGoodIn(replica)).toBe(false);
  });

  it.each([
    { what: 'a sound record', replaces: 3, records: 1 },
    { what: 'the successor of a sound record', replaces: 8, records: 1 },
    { what: 'one of two lost records', replaces: 2, records: 2 },
  ])('is not repaired by a write over $what whose key had another author before', ({ replaces, records }) => {
    const { replica, loss } = damaged({ seen: [1, 2, 3], sound: [3], records });
    const former = { author: testIdentity(3).id, sequence: 1 };
    loss.seen?.add(former);
    const context = contextOf([{ ...record(replaces), context: [former] }]);
    const key = replaces === 2 ? 'key-2' : 'key-3';
    replica.merge(testRecord({ author, sequence: 9, key, context, stamp: record(9).stamp }), NOW, true);
    expect(loss.isMadeGoodIn(replica)).toBe(false);
  });

  it('is not repaired by a write that conflicts with a sound record', () => {
    const { replica, loss } = damaged({ seen: [1, 2, 3], sound: [3], records: 1 });
    replica.merge(record(9, { key: 'key-3', replaces: 1 }), NOW, true);
    expect(loss.isMadeGoodIn(replica)).toBe(false);
  });

  it('with a known dot is repaired by any record that names it', () => {
    const { replica, loss } = damaged({ seen: [1, 2], sound: [1], records: 1, lost: [2] });
    const other = testRecord({ author: testIdentity(3), key: 'key-2', context: [record(2).dot] });
    replica.merge(testRecord({ author, sequence: 9, key: 'key-2', context: contextOf([other]) }), NOW, true);
    expect(loss.isMadeGoodIn(replica)).toBe(true);
  });

  it('of several records is repaired only by all of them', () => {
    const { replica, loss } = damaged({ seen: [1, 2, 3], sound: [1], records: 2 });
    replica.merge(record(2), NOW);
    expect(loss.isMadeGoodIn(replica)).toBe(false);
    replica.merge(record(3), NOW);
    expect(loss.isMadeGoodIn(replica)).toBe(true);
  });

  it('with a known dot is not repaired by another record', () => {
    const { replica, loss } = damaged({ seen: [1, 2, 3], sound: [1], records: 1, lost: [2] });
    replica.merge(record(3), NOW);
    expect(loss.isMadeGoodIn(replica)).toBe(false);
  });

  it('of unknown extent needs a member that vouches for the state', () => {
    const { replica, loss } = damaged({ seen: [1, 2], sound: [1], records: null });
    replica.merge(record(2), NOW);
    expect(loss.isMadeGoodIn(replica)).toBe(false);
    expect(loss.unseenBy(replica, null).count).toBe(0);
  });

  it('is vouched for only by a member that has seen everything that is missing', () => {
    const { replica, loss } = damaged({ seen: [1, 2, 3], sound: [1], records: 2 });
    expect(loss.unseenBy(replica, vectorOf([1, 2])).count).toBeGreaterThan(0);
    expect(loss.unseenBy(replica, vectorOf([2, 3])).count).toBe(0);
    expect(loss.unseenBy(replica, null).count).toBeGreaterThan(0);
  });
});

function damaged(facts: {
  seen: readonly number[];
  sound: readonly number[];
  records: number | null;
  lost?: readonly number[];
}) {
  const replica = new Replica(
    { self: testIdentity(2).id, sign: (bytes) => testIdentity(2).sign(bytes) },
    REPLICA_DEFAULTS,
  );
  for (const sequence of facts.sound) replica.merge(record(sequence), NOW);
  const dots = (facts.lost ?? []).map((sequence) => ({ author: author.id, sequence }));
  const { records } = facts;
  const loss = new Loss({ seen: vectorOf(facts.seen), sound: vectorOf(facts.sound), records, dots });
  return { replica, loss };
}

function vectorOf(sequences: readonly number[]): VersionVector {
  const vector = new VersionVector();
  for (const sequence of sequences) vector.add({ author: author.id, sequence });
  return vector;
}
