/** What a member that lies can make grow: each limit, and that honest members go on behind it. */
import { hash } from 'node:crypto';
import { toNodeId } from '../ids.ts';
import { runToEnd } from '../cooperative-task.ts';
import { toStoredForm } from './stored-form.ts';
import type { Timestamp } from './clock.ts';
import { CollectedTombstones } from './collected-tombstones.ts';
import { decodeMetadata, encodeMetadata } from './metadata.ts';
import { SIBLING_REFUSAL_THRESHOLD, MAX_SIBLINGS } from './merge.ts';
import { trustStoredRecord, type Dot } from './record.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';
import { getReservedPrefix } from './reserved.ts';
import { TombstoneIndex } from './tombstone-index.ts';
import { testIdentity, testRecord } from '../../../test/support/records.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const eve = testIdentity(3);

describe('an author that signs many records under one dot', () => {
  it('keeps the same few of many records under one dot, whatever came first, and stays fast', () => {
    const records = Array.from({ length: 1_000 }, (_, n) =>
      testRecord({ author: bob, key: `k${n}`, sequence: 7 }),
    );
    const one = replicaOf(ada);
    const other = replicaOf(ada);
    for (const record of records) one.merge(record, 1_000);
    for (const record of records.toReversed()) other.merge(record, 1_000);
    expect(one.countRecords()).toBe(8);
    expect(other.getRoot()).toBe(one.getRoot());
    expect(one.drainIncidents()).toHaveLength(1);
  });

  it('accuses it once, also if it replaces each twin before it sends the next', () => {
    const replica = replicaOf(ada);
    replica.merge(testRecord({ author: bob, key: 'a' }), 5_000);
    const later = { context: [{ author: bob.id, sequence: 1 }], stamp: { wallMs: 2_000, counter: 0 } };
    for (let n = 2; n < 10; n += 1) {
      replica.merge(testRecord({ author: bob, key: `b${n}` }), 5_000);
      replica.merge(testRecord({ author: bob, key: `b${n}`, sequence: n, ...later }), 5_000);
    }
    expect(replica.drainIncidents()).toHaveLength(1);
  });

  it('accuses nobody again at a start', () => {
    const replica = replicaOf(ada);
    for (const key of ['a', 'b']) replica.merge(testRecord({ author: bob, key, sequence: 7 }), 1_000);
    const stored = (replica.drainChanges()?.put ?? []).map(({ serial, record }) => ({
      serial,
      bytes: toStoredForm(record),
    }));
    const loaded = replicaOf(ada);
    runToEnd(loaded.load(null, stored, null, 0));
    expect(loaded.countRecords()).toBe(2);
    expect(loaded.drainIncidents()).toEqual([]);
  });
});

describe('a key that a liar crowds', () => {
  it('can be written and deleted, whoever a context names', () => {
    const invented = Array.from({ length: 255 }, (_, n) => ({ author: testIdentity(n + 1).id, sequence: 9 }));
    const context = invented.toSorted((a, b) => (a.author < b.author ? -1 : 1));
    const replica = replicaOf(ada);
    const liar = testIdentity(256);
    replica.merge(testRecord({ author: liar, key: 'k', context }), 1_000);
    for (const value of ['1', '2', null, '3']) {
      expect(replica.write([{ key: 'k', value }], null, 2_000).ok).toBe(true);
      expect(replica.getLiveRecords('k')).toMatchObject([{ value }]);
    }
  });

  it('takes no more than a few dozen siblings, which one write ends', () => {
    const replica = replicaOf(ada);
    const outcomes = Array.from({ length: 2_000 }, (_, n) =>
      replica.merge(testRecord({ author: bob, key: 'k', value: `${n}`, sequence: n + 1 }), 1_000),
    );
    expect(outcomes.filter((outcome) => outcome === 'crowded')).toHaveLength(
      2_000 - SIBLING_REFUSAL_THRESHOLD,
    );
    const winner = replica.get('k')?.winner;
    expect(replica.resolveConflict('k', 1_000)?.value).toBe(winner?.value);
    expect(replica.getLiveRecords('k')).toHaveLength(1);
    expect(replica.drainIncidents()).toEqual([
      { type: 'crowded', key: 'k', siblings: SIBLING_REFUSAL_THRESHOLD - 1 },
    ]);
    expect(replica.resolveConflict('k', 1_000)).toBeNull();
  });

  it('keeps the same siblings on every node if it is reserved, and no other node writes it', () => {
    const key = `${getReservedPrefix(bob.id)}x`;
    const siblings = Array.from({ length: 40 }, (_, n) => testRecord({ author: bob, key, sequence: n + 1 }));
    const one = replicaOf(ada);
    const other = replicaOf(eve);
    for (const sibling of siblings) one.merge(sibling, 1_000);
    for (const sibling of siblings.toReversed()) other.merge(sibling, 1_000);
    expect(one.getLiveRecords(key)).toHaveLength(MAX_SIBLINGS);
    expect(one.resolveConflict(key, 1_000)).toBeNull();
    expect(other.getRoot()).toBe(one.getRoot());
  });

  it('keeps that limit of a reserved key when it loads a store', () => {
    const key = `${getReservedPrefix(bob.id)}x`;
    const stored = Array.from({ length: SIBLING_REFUSAL_THRESHOLD }, (_, n) => ({
      serial: n + 1,
      bytes: toStoredForm(testRecord({ author: bob, key, sequence: n + 1 })),
    }));
    const replica = replicaOf(ada);
    runToEnd(replica.load(null, stored, null, 0));
    expect(replica.getLiveRecords(key)).toHaveLength(MAX_SIBLINGS);
  });

  it('keeps that limit of a reserved key when a collected tombstone returns', () => {
    const key = `${getReservedPrefix(bob.id)}x`;
    const value = testRecord({ author: bob, key, stamp: at(10) });
    const replica = replicaOf(ada);
    const deletion = { value: null, sequence: 2, context: [value.dot], stamp: at(900) };
    replica.merge(testRecord({ author: bob, key, ...deletion }), 1_000);
    replica.collectTombstones(replica.lastSerial, Infinity, 1);
    for (let n = 0; n < MAX_SIBLINGS; n += 1)
      replica.merge(testRecord({ author: bob, key, sequence: 10 + n, stamp: at(100) }), 1_000);
    expect(replica.merge(value, 1_000)).toBe('covered');
    expect(replica.getLiveRecords(key)).toHaveLength(MAX_SIBLINGS);
  });

  it('is settled, even if all stamps are 0 and the contexts are too long to join', () => {
    const replica = replicaOf(ada);
    for (let n = 1; n <= SIBLING_REFUSAL_THRESHOLD; n += 1) {
      const context = n === 1 ? inventedContext() : [];
      replica.merge(testRecord({ author: bob, key: 'k', sequence: n, context, stamp: at(0) }), 1_000);
    }
    replica.resolveConflict('k', 1_000);
    expect(replica.getLiveRecords('k')).toHaveLength(1);
  });

  it('takes a write that replaces siblings, however many there are', () => {
    const replica = replicaOf(ada);
    const other = replicaOf(eve);
    for (let n = 1; n <= 60; n += 1) {
      const sibling = testRecord({ author: bob, key: 'k', value: `${n}`, sequence: n });
      for (const each of [replica, other]) each.merge(sibling, 1_000);
    }
    const written = other.write([{ key: 'k', value: '"new"' }], null, 2_000);
    other.seal();
    const [record] = written.ok ? written.records : [];
    expect(record && replica.merge(trustStoredRecord(record), 2_000)).toBe('fresh');
    expect(replica.getLiveRecords('k')).toMatchObject([{ value: '"new"' }]);
  });
});

describe('tombstones', () => {
  it('are forgotten by their bytes too, once they are collected', () => {
    const collected = new CollectedTombstones(Uint8Array.of(1), 11);
    for (let n = 1; n <= 8; n += 1)
      collected.add(
        n,
        testRecord({ author: bob, key: `k${n}`, value: null, sequence: n, context: inventedContext() }),
      );
    expect(collected.forgetOldest()).toEqual([1]);
  });

  it('are forgotten a few at a time, oldest first, except one that was collected again meanwhile', () => {
    const collected = new CollectedTombstones(Uint8Array.of(1), 80);
    const tombstone = (n: number) => testRecord({ author: bob, key: `k${n}`, value: null, sequence: n });
    for (let n = 1; n <= 81; n += 1) collected.add(n, tombstone(n));
    expect(collected.forgetOldest()).toEqual([1, 2, 3, 4]);
    for (const n of [5, 6]) collected.remove(tombstone(n).id);
    collected.add(82, tombstone(5));
    expect([collected.forgetOldest(), collected.forgetOldest(), collected.forgetOldest()]).toEqual([
      [7, 8, 9, 10],
      [11],
      [],
    ]);
  });

  it('of one key are forgotten beyond a limit, on disk too, and what they deleted stays away', () => {
    const replica = replicaOf(ada);
    const other = replicaOf(testIdentity(4));
    const value = testRecord({ author: eve, key: 'k', stamp: at(10) });
    const gone = { key: 'k', value: null };
    const deletion = testRecord({ author: eve, ...gone, sequence: 2, context: [value.dot], stamp: at(20) });
    const lies = Array.from({ length: 600 }, (_, n) =>
      testRecord({ author: bob, ...gone, sequence: n + 1, stamp: at(100 + n) }),
    );
    const stored = new Set<number>();
    for (const record of [value, deletion, ...lies]) {
      replica.merge(record, 5_000);
      replica.collectTombstones(replica.lastSerial, Infinity, 1);
      const changes = replica.drainChanges();
      for (const { serial } of changes?.put ?? []) stored.add(serial);
      for (const serial of changes?.remove ?? []) stored.delete(serial);
    }
    expect([replica.replacementChecker.listRecordsToReplace('k', []).length, stored.size]).toEqual([
      256, 256,
    ]);
    expect(replica.merge(value, 5_000)).toBe('covered');

    // A member that was away still has the forgotten tombstone. It collects it, and the roots agree.
    other.merge(deletion, 5_000);
    expect(replica.merge(deletion, 5_000)).toBe('covered');
    other.replacementChecker.handleReplacementClaim(deletion.id);
    expect(other.getRoot()).toBe(replica.getRoot());
  });

  it('that conflict with a value are not read again until their key changes', () => {
    const tombstones = new TombstoneIndex();
    tombstones.add(1, testRecord({ author: bob, value: null }));
    const limits = { stableSerial: 9, beforeMs: Infinity, maxCount: 9 };
    tombstones.hold(1);
    expect(tombstones.collect(limits, 1, () => 1)).toBe(0);

    const replica = replicaOf(ada);
    const value = testRecord({ author: eve });
    replica.merge(value, 5_000);
    replica.merge(testRecord({ author: bob, value: null }), 5_000);
    expect(replica.collectTombstones(replica.lastSerial, Infinity, 9)).toBe(0);
    const deletion = { value: null, sequence: 2, context: [value.dot], stamp: at(3_000) };
    replica.merge(testRecord({ author: eve, ...deletion }), 5_000);
    // Only the first tombstone is old enough to start the collection of both.
    expect(replica.collectTombstones(replica.lastSerial, 2_000, 9)).toBe(2);
  });

  it('that return to the state are in the version vector again, by which a backup finds them', () => {
    const replica = replicaOf(ada);
    const value = testRecord({ author: bob });
    const deletion = testRecord({
      author: bob,
      value: null,
      sequence: 2,
      context: [value.dot],
      stamp: at(2_000),
    });
    replica.merge(deletion, 5_000);
    replica.collectTombstones(replica.lastSerial, Infinity, 1);
    replica.vector.add({ author: bob.id, sequence: 9 });
    replica.vector.forgetOldestRanges(bob.id, 1, () => true);
    expect(replica.vector.has(deletion.dot)).toBe(false);
    expect(replica.merge(value, 5_000)).toBe('covered');
    expect(replica.vector.has(deletion.dot)).toBe(true);
  });

  it('that were never forgotten do not refuse a record with stamp 0', () => {
    const replica = replicaOf(ada);
    const first = testRecord({ author: bob, key: 'a' });
    replica.merge(first, 5_000);
    replica.merge(
      testRecord({ author: bob, key: 'a', sequence: 2, context: [first.dot], stamp: at(2_000) }),
      5_000,
    );
    expect(replica.merge(testRecord({ author: bob, key: 'b', stamp: at(0) }), 5_000)).toBe('fresh');
  });
});

it('lets a write win against a stamp that was too far ahead a moment ago', () => {
  const replica = replicaOf(ada);
  replica.merge(testRecord({ author: bob, key: 'k', value: '"old"', stamp: at(100_000) }), 100_000);
  replica.resetClock(38_000);
  replica.write([{ key: 'k', value: '"new"' }], null, 43_000);
  expect(replica.getLiveRecords('k')).toMatchObject([{ value: '"new"' }]);
});

describe('claims about a node’s own sequence', () => {
  const NOW = 1_800_000_000_000;

  it('cannot push it ahead of the clock after the first minute, in a vector or in a context', () => {
    const replica = replicaOf(ada);
    runToEnd(replica.load(null, [], null, NOW - REPLICA_DEFAULTS.maxTimestampLeadMs));
    replica.observeOwnSequence(NOW * 1_000, NOW);
    let sequence = 0;
    for (let n = 0; n < 10; n += 1) {
      replica.write([{ key: 'k', value: '1' }], null, NOW + n);
      sequence = replica.drainChanges()?.sequence ?? 0;
      const claim = { author: ada.id, sequence: sequence + 1_000_000 };
      const stamp = { wallMs: NOW + 50_000, counter: 0 };
      replica.observeOwnSequence(claim.sequence, NOW + n);
      replica.merge(
        testRecord({ author: eve, key: `e${n}`, sequence: n + 1, context: [claim], stamp }),
        NOW + n,
      );
    }
    expect(sequence).toBe(NOW * 1_000 + 10);
  });

  it('count after a restore, if the clock was half a minute ahead before', () => {
    const replica = replicaOf(ada);
    runToEnd(replica.load(null, [], null, NOW));
    expect(replica.observeOwnSequence((NOW + 30_000) * 1_000, NOW + 1_000)).toBe(true);
  });

  it('do not break the rewrite of a record whose stamp was ahead', () => {
    const replica = replicaOf(ada);
    const ahead = NOW + 3_600_000;
    replica.write([{ key: 'k', value: '1' }], null, ahead);
    replica.seal();
    const context = [{ author: ada.id, sequence: Number.MAX_SAFE_INTEGER }];
    replica.merge(testRecord({ author: eve, key: 'k', context, stamp: { wallMs: NOW, counter: 0 } }), ahead);
    replica.resetClock(NOW);
    expect(replica.correctTimestamps(NOW, 10)).toMatchObject([{ key: 'k', value: '1' }]);
  });
});

describe('a node that saw thousands of invented authors', () => {
  it('writes next to nothing of them with each commit, and knows them again after a start', () => {
    const replica = replicaOf(ada);
    for (let n = 1; n <= 500; n += 1)
      replica.merge(testRecord({ author: testIdentity(n), key: `k${n}`, sequence: 1 }), 1_000);
    // Of this one, a record was replaced.
    replica.merge(
      testRecord({ author: eve, key: 'k3', sequence: 2, context: [{ author: eve.id, sequence: 1 }] }),
      1_000,
    );
    const metadata = encodeMetadata({ ...replica.getMetadataToStore(replica.vector), members: [] });
    expect(metadata.length).toBeLessThan(200);
    const stored = (replica.drainChanges()?.put ?? []).map(({ serial, record }) => ({
      serial,
      bytes: toStoredForm(record),
    }));
    const loaded = replicaOf(ada);
    runToEnd(loaded.load(null, stored, decodeMetadata(metadata), 0));
    expect(loaded.vector.equals(replica.vector)).toBe(true);
  });

  it('still knows after a start what honest authors had replaced', () => {
    const replica = replicaOf(ada);
    const honest = Array.from({ length: 50 }, (_, n) => testIdentity(n + 1).id);
    for (const author of honest.slice(0, 49)) replica.vector.add({ author, sequence: 1 });
    const invented = (n: number) => toNodeId(hash('sha256', `${n}`, 'buffer'));
    for (let n = 0; n < 5_000; n += 1) replica.vector.add({ author: invented(n), sequence: 1 });
    // A liar that leaves a hole behind each record.
    for (let n = 1; n < 30_000; n += 1) replica.vector.add({ author: invented(0), sequence: 2 * n });
    // A member that came after all of them.
    const [late = ada.id] = honest.slice(49);
    replica.vector.add({ author: late, sequence: 1 });
    const members = [{ id: late, silentMs: 0, lastSeenAtMs: 0 }];
    const { vector } = decodeMetadata(
      encodeMetadata({
        lastCommitHash: new Uint8Array(32),
        newestForgottenWallMs: 0,
        vector: replica.vector,
        members,
      }),
    );
    expect(honest.filter((author) => !vector.has({ author, sequence: 1 }))).toEqual([]);
    expect(vector.isSubsetOf(replica.vector)).toBe(true);
  });
});

function at(wallMs: number): Timestamp {
  return { wallMs, counter: 0 };
}

/** As long as a context may be. */
function inventedContext(): readonly Dot[] {
  const authors = Array.from({ length: 256 }, (_, n) => toNodeId(hash('sha256', `${n}`, 'buffer')));
  return authors.toSorted().map((author) => ({ author, sequence: 1 }));
}

function replicaOf(identity: typeof ada): Replica {
  return new Replica({ self: identity.id, sign: (bytes) => identity.sign(bytes) }, REPLICA_DEFAULTS);
}
