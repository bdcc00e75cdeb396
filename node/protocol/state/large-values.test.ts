/** A replica whose large values lie in the store: what it holds of them, and what it does when they are lost. */
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { runToEnd } from '../cooperative-task.ts';
import { toStoredForm } from './stored-form.ts';
import { RecordBodies } from './memory/record-bodies.ts';
import { MAX_SIBLINGS } from './merge.ts';
import type { QuotaOptions } from './quotas.ts';
import { trustStoredRecord } from './record.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';

const NOW = 1_767_225_600_000;
const AHEAD = NOW + 3_600_000;
const LARGE = JSON.stringify('v'.repeat(60_000));
const MIB = 1_048_576;
const KEYS = Array.from({ length: 50 }, (_, n) => `k${n}`);

describe('a replica with large values', () => {
  it('holds no body of the values that it replaces', () => {
    const { replica, write, commit } = make();
    write(KEYS, LARGE);
    commit();
    write(KEYS, null);
    const before = (replica.drainChanges()?.before ?? []).flatMap(([, live]) => live);
    expect(before.map(({ value, bytes }) => (value?.length ?? 0) + bytes.length)).toEqual(KEYS.map(() => 0));
  });

  it('reads no value to replace it, to delete it, or to list its key', () => {
    const { replica, write, merge, read } = make();
    for (const key of KEYS) merge(key, 2);
    for (const author of [2, 3]) merge('conflict', author);
    merge('newest', 2);
    read.clear();
    expect([write(KEYS.slice(0, 20), null).ok, write(KEYS.slice(20), '1').ok]).toEqual([true, true]);
    expect(replica.hasValue('conflict')).toBe(true);
    expect([...read]).toEqual([]);
  });

  it.each([500, 900, 1_100])('counts values of %d bytes as the members do that receive them', (length) => {
    const author = make();
    const member = make();
    author.write(KEYS, JSON.stringify('v'.repeat(length)));
    for (const { record } of author.replica.drainChanges()?.put ?? [])
      member.replica.merge(trustStoredRecord(record), NOW);
    const here = author.replica.quotas;
    const there = member.replica.quotas;
    expect([there.memory, there.store]).toEqual([here.memory, here.store]);
  });

  it('counts a long key once towards its store, and no more after a delete', () => {
    const { replica, write } = make();
    const key = 'k'.repeat(500);
    write([key], LARGE);
    expect(replica.quotas.store.bytes).toBeLessThan(LARGE.length + key.length + 200);
    write([key], null);
    expect(replica.largeRecords.hasLargeRecords).toBe(false);
  });

  it('reports at its start that an author has signed one sequence three times', () => {
    const { replica, disk } = make();
    for (const counter of [1, 2, 3])
      disk.set(
        counter,
        toStoredForm(testRecord({ author: testIdentity(2), value: LARGE, stamp: { wallMs: NOW, counter } })),
      );
    runToEnd(
      replica.load(
        null,
        Array.from(disk, ([serial, bytes]) => ({ serial, bytes })),
        null,
        NOW,
      ),
    );
    expect(replica.drainIncidents()).toMatchObject([{ type: 'equivocation' }]);
  });

  it('shows the current value to a writer whose precondition fails', () => {
    const { replica, merge } = make();
    for (const key of ['k', 'newest']) merge(key, 2);
    const refused = replica.write([{ key: 'k', value: '1' }], { ifNoneMatch: '*' }, NOW);
    expect(refused).toMatchObject({ reason: 'precondition', winner: { value: LARGE } });
  });

  it('counts the replaced value when its store is full', () => {
    const { write, commit } = make({ maxStoreBytes: 2.5 * LARGE.length });
    const taken = ['a', 'b', 'c', 'a'].map((key) => {
      commit();
      return write([key], LARGE).ok;
    });
    expect(taken).toEqual([true, true, false, true]);
  });

  it('reports all records of the conflicts that a batch ends, but only 1 MiB of their values', () => {
    const { write, merge } = make();
    for (const key of KEYS) for (const author of [2, 3]) merge(key, author);
    const result = write(KEYS, null);
    const replaced = result.ok ? result.written.flatMap((one) => one.replaced) : [];
    expect(replaced).toHaveLength(2 * KEYS.length);
    expect(replaced.filter(({ value }) => value === LARGE)).toHaveLength(Math.floor(MIB / LARGE.length));
  });

  it('gives new stamps to 2 MiB at a time, and reads no other value', () => {
    const { replica, write, commit, read } = make();
    write(KEYS, LARGE, AHEAD);
    commit();
    // The next large value makes the replica let go of those that the store has.
    write(['other'], LARGE, AHEAD);
    commit();
    replica.resetClock(NOW);
    read.clear();
    const first = replica.correctTimestamps(NOW, 1_000);
    expect(first).toHaveLength(Math.ceil((2 * MIB) / LARGE.length));
    expect(KEYS.filter((_, at) => read.has(at + 1))).toEqual(first.map(({ key }) => key));
    expect(first.length + replica.correctTimestamps(NOW, 1_000).length).toBe(KEYS.length + 1);
  });

  it('gives new stamps to the others when one value is lost', () => {
    const { replica, write, commit, disk } = make();
    for (const key of ['lost', 'whole']) {
      write([key], LARGE, AHEAD);
      commit();
    }
    disk.delete(1);
    replica.resetClock(NOW);
    expect(replica.correctTimestamps(NOW, 1).map(({ key }) => key)).toEqual(['whole']);
    expect(replica.correctTimestamps(NOW, 1)).toEqual([]);
  });

  it('removes a value from the store that is repaired and replaced in one step', () => {
    const { replica, merge, write, commit, disk } = make();
    const record = testRecord({ author: testIdentity(2), key: 'k', value: LARGE });
    replica.merge(record, NOW);
    commit();
    merge('other', 3);
    disk.set(1, disk.get(2) ?? new Uint8Array());
    expect(replica.get('k')?.winner.value).toBe('');
    expect(replica.merge(record, NOW)).toBe('known');
    write(['k'], '1', NOW);
    commit();
    expect([...disk.keys()]).toEqual([2, 3]);
  });

  it('leaves a crowd to other nodes when the value of its winner is lost', () => {
    const { replica, merge, disk } = make();
    for (let n = 0; n <= MAX_SIBLINGS; n += 1) merge('k', 2 + n);
    merge('other', 2);
    disk.clear();
    expect(replica.resolveConflict('k', NOW)).toBeNull();
  });
});

function make(quotas: QuotaOptions = {}) {
  const identity = testIdentity(1);
  const disk = new Map<number, Uint8Array>();
  /** the serials that were read */
  const read = new Set<number>();
  const reader = {
    read: (serial: number) => {
      read.add(serial);
      return disk.get(serial) ?? null;
    },
  };
  const bodies = new RecordBodies(reader, { largeRecordThresholdBytes: 1_024, maxCachedBytes: 0 });
  const replica = new Replica(
    { self: identity.id, sign: (bytes) => identity.sign(bytes), bodies },
    { ...REPLICA_DEFAULTS, ...quotas },
  );
  const commit = (): void => {
    const { put = [], remove = [] } = replica.drainChanges() ?? {};
    for (const { serial, record } of put) disk.set(serial, toStoredForm(record));
    for (const serial of remove) disk.delete(serial);
  };
  const write = (keys: readonly string[], value: string | null, wallMs = NOW) =>
    replica.write(
      keys.map((key) => ({ key, value })),
      null,
      wallMs,
    );
  let sequence = 0;
  const merge = (key: string, by: number): void => {
    sequence += 1;
    const stamp = { wallMs: NOW, counter: 0 };
    replica.merge(testRecord({ author: testIdentity(by), key, value: LARGE, sequence, stamp }), NOW);
    commit();
  };
  return { replica, disk, read, commit, write, merge };
}
