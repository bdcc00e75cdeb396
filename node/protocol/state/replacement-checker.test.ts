import { runToEnd } from '../cooperative-task.ts';
import { toStoredForm } from './stored-form.ts';
import type { StoredRecord } from './write.ts';
import { trustStoredRecord } from './record.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';
import { testIdentity, testRecord } from '../../../test/support/records.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const NOW = 5_000;
const at = (wallMs: number) => ({ wallMs, counter: 0 });
const value = testRecord({ author: ada, sequence: 1, stamp: at(1_000) });
const deletion = testRecord({
  author: ada,
  value: null,
  sequence: 2,
  context: [value.dot],
  stamp: at(2_000),
});

describe('what shows that a record was replaced', () => {
  it('is a collected tombstone, which lives again for whoever still has the value, also after a restart', () => {
    const replica = collected(replicaOf());
    const root = replica.getRoot();
    const loaded = replicaOf();
    runToEnd(loaded.load(null, storedBy(replica), null, NOW));
    expect(loaded.getRoot()).toBe(root);
    for (const one of [replica, loaded]) {
      expect(one.merge(value, NOW)).toBe('covered');
      expect(one.replacementChecker.drainRevived().map(({ id }) => id)).toEqual([deletion.id]);
      expect(one.get(value.key)?.winner.id).toBe(deletion.id);
      expect(one.getRoot()).not.toBe(root);
    }
  });

  it('is not revived for equal roots beside a record that replaces it', () => {
    const replica = replicaOf();
    const tombstone = testRecord({ author: bob, value: null, context: [value.dot], stamp: at(2_000) });
    replica.merge(tombstone, NOW);
    replica.replacementChecker.handleReplacementClaim(tombstone.id);
    // Bob has forgotten his tombstone, and then written the key twice.
    const context = [{ author: bob.id, sequence: 2 }];
    const later = testRecord({ author: bob, sequence: 3, context, stamp: at(3_000) });
    replica.merge(later, NOW);
    replica.replacementChecker.revive(tombstone);
    expect(replica.getLiveRecords(value.key).map(({ id }) => id)).toEqual([later.id]);
  });

  it('is kept until the value is dropped, if a wrong clock gave the tombstone the lower stamp', () => {
    const early = testRecord({ author: ada, value: null, sequence: 2, context: [value.dot], stamp: at(500) });
    const replica = replicaOf();
    for (const record of [value, early]) replica.merge(record, NOW);
    const conceded = [early, value, early].map(({ id }) =>
      replica.replacementChecker.handleReplacementClaim(id),
    );
    expect(conceded).toEqual([false, true, true]);
  });

  it('is no dot in the version vector: what was lost comes back', () => {
    const replica = replicaOf();
    const vector = replicaOf();
    vector.merge(value, NOW);
    runToEnd(
      replica.load(
        null,
        [],
        { vector: vector.vector, lastCommitHash: new Uint8Array(32), newestForgottenWallMs: 0 },
        NOW,
      ),
    );
    expect(replica.vector.has(value.dot)).toBe(true);
    expect(replica.merge(value, NOW)).toBe('fresh');
  });

  it('is not known for a value whose tombstone was forgotten: it stays away', () => {
    const replica = replicaOf();
    const vector = replicaOf();
    vector.merge(value, NOW);
    runToEnd(
      replica.load(
        null,
        [],
        { vector: vector.vector, lastCommitHash: new Uint8Array(32), newestForgottenWallMs: NOW },
        NOW,
      ),
    );
    expect(replica.merge(value, NOW)).toBe('covered');
    const later = testRecord({ author: ada, sequence: 3, stamp: at(NOW + 1) });
    expect(replica.merge(later, NOW)).toBe('fresh');
  });

  it('is no member’s word: a value stays, a tombstone is collected', () => {
    const replica = replicaOf();
    replica.merge(value, NOW);
    expect(replica.replacementChecker.handleReplacementClaim(value.id)).toBe(false);
    expect(replica.get(value.key)?.winner.id).toBe(value.id);
    replica.merge(deletion, NOW);
    expect(replica.replacementChecker.handleReplacementClaim(deletion.id)).toBe(true);
    expect(replica.get(value.key)).toBeNull();
    expect(replica.merge(value, NOW)).toBe('covered');
  });

  it('is forgotten, oldest first, when there is too much of it', () => {
    const replica = replicaOf(8);
    const values = Array.from({ length: 9 }, (_, n) =>
      testRecord({ author: ada, key: `k${n}`, sequence: 2 * n + 1, stamp: at(1_000 + 2 * n) }),
    );
    for (const one of values) {
      const { key, dot, stamp } = one;
      const context = [dot];
      const gone = {
        author: ada,
        key,
        value: null,
        context,
        sequence: dot.sequence + 1,
        stamp: at(stamp.wallMs + 1),
      };
      replica.merge(one, NOW);
      replica.merge(testRecord(gone), NOW);
      expect(replica.collectTombstones(replica.lastSerial, Infinity, 1)).toBe(1);
    }
    for (const one of values) expect(replica.merge(one, NOW)).toBe('covered');
    // Of the two that were forgotten, only the vector tells.
    expect(replica.replacementChecker.drainRevived()).toHaveLength(7);
  });

  it('is in the context of a later write, which takes the place of the tombstone', () => {
    const replica = collected(replicaOf());
    replica.drainChanges();
    const written = replica.write([{ key: value.key, value: '2' }], null, NOW);
    const [again] = written.ok ? written.records : [];
    expect(again?.context).toEqual([deletion.dot]);
    expect(replica.drainChanges()?.remove).toHaveLength(1);
    expect(replica.merge(value, NOW)).toBe('covered');
    expect(replica.replacementChecker.drainRevived()).toEqual([]);
  });
});

describe('a value that arrives after a tombstone with a later timestamp was collected', () => {
  const lateDeletion = testRecord({
    author: ada,
    value: null,
    sequence: 2,
    context: [value.dot],
    stamp: at(200_000),
  });

  it.each([
    ['loses if it replaces the deleted value', [value.dot], 199_000, null],
    ['loses if it is older than any skew explains', [], 2_000, null],
    ['wins if it may have been written after the delete', [], 199_000, '"new"'],
  ])('%s', (_title, context, wallMs, winner) => {
    const replica = replicaOf();
    for (const record of [value, lateDeletion]) replica.merge(record, 300_000);
    replica.collectTombstones(replica.lastSerial, Infinity, 1);

    replica.merge(
      testRecord({ author: testIdentity(3), value: '"new"', context, stamp: at(wallMs) }),
      300_000,
    );

    expect(replica.get(value.key)?.winner.value).toBe(winner);
  });
});

/** A deleted value, whose tombstone is forgotten, comes back with an old backup. */
describe('a value that others say was deleted, without a proof', () => {
  it.each([
    ['PUT', '"kept"'],
    ['DELETE', null],
  ])('is settled by one %s on the node that has it', (_method, decision) => {
    const others = collected(replicaOf(0));
    const backup = replicaOf(undefined, testIdentity(3));
    backup.merge(value, NOW);
    expect(others.merge(value, NOW)).toBe('covered');
    expect(others.replacementChecker.drainRevived()).toEqual([]);
    const written = backup.write([{ key: value.key, value: decision }], null, NOW);
    backup.seal();
    const [record] = written.ok ? written.records : [];
    expect(record && others.merge(trustStoredRecord(record), NOW)).toBe('fresh');
    expect(others.getRoot()).toBe(backup.getRoot());
    expect(others.get(value.key)?.winner.value).toBe(decision);
  });
});

function replicaOf(maxCollectedTombstones?: number, author = bob): Replica {
  const sign = (bytes: Uint8Array): Uint8Array => author.sign(bytes);
  const modules = { self: author.id, sign };
  return new Replica(
    maxCollectedTombstones === undefined ? modules : { ...modules, maxCollectedTombstones },
    REPLICA_DEFAULTS,
  );
}

function collected(replica: Replica): Replica {
  replica.merge(value, NOW);
  replica.merge(deletion, NOW);
  expect(replica.collectTombstones(replica.lastSerial, Infinity, 1)).toBe(1);
  expect(replica.get(value.key)).toBeNull();
  return replica;
}

function storedBy(replica: Replica): readonly { readonly serial: number; readonly bytes: Uint8Array }[] {
  const put: readonly StoredRecord[] = replica.drainChanges()?.put ?? [];
  return put.map(({ serial, record }) => ({ serial, bytes: toStoredForm(record) }));
}
