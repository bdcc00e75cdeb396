import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { toStoredForm } from '../state/stored-form.ts';
import { RecordBodies } from '../state/memory/record-bodies.ts';
import { trustStoredRecord } from '../state/record.ts';
import { Replica, REPLICA_DEFAULTS } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { createSyncResponse } from './responder.ts';
import { Delta, ExchangedDots, SOLE_SESSION_SHARE } from './delta.ts';
import { NO_TRANSFER_LIMITS } from './transfer-limits.ts';
import { RESPONDER_DEFAULTS, SESSION_DEFAULTS } from './options.ts';
import { getMessageRecords } from './messages.ts';
import { Session } from './session.ts';
import { StabilityTracker } from './stability.ts';

const NOW = 1_767_225_600_000;
const LARGE = JSON.stringify('v'.repeat(5_000));

it.each([
  ['only', 1, 100],
  ['first', 1, 1],
  ['second', 2, 1],
  ['last', 3, 2],
])(
  'keeps a tombstone unstable until an unreadable value of the %s page arrives',
  (_page, lost, maxRecords) => {
    const { ours, theirs, disk } = withConflictAt(lost);
    const settled = new ExchangedDots();
    const stability = new StabilityTracker();
    const pull = (): void => {
      const delta = new Delta(SESSION_DEFAULTS, settled, NO_TRANSFER_LIMITS, SOLE_SESSION_SHARE);
      const options = { ...RESPONDER_DEFAULTS, maxRecords };
      for (let asked = delta.createNextRequest(ours); asked !== null; asked = delta.createNextRequest(ours)) {
        const reply = createSyncResponse(
          asked,
          { refused: 0, covered: [] },
          new VersionVector(),
          theirs,
          options,
        );
        for (const record of getMessageRecords(reply)) ours.merge(trustStoredRecord(record), NOW);
        expect(delta.onResponse(reply)).toBeNull();
        stability.onDifferentRoots(ours, settled, 0);
      }
      // The next heartbeat states the whole vector.
      settled.onPeerVector(theirs.vector.clone(), theirs.getRoot());
      stability.onDifferentRoots(ours, settled, 0);
    };
    const bytes = disk.get(lost) ?? new Uint8Array();

    disk.delete(lost);
    pull();
    expect([ours.countRecords(), stability.stableSerial]).toEqual([theirs.countRecords() - 1, 0]);

    disk.set(lost, bytes);
    pull();
    expect(ours.getRoot()).toBe(theirs.getRoot());
    expect(stability.stableSerial).toBeGreaterThan(0);
  },
);

it('still sends records to a peer that cannot read a value', () => {
  const { ours, theirs, disk } = withConflictAt(1);
  disk.delete(1);
  ours.merge(testRecord({ author: testIdentity(5), key: 'new', value: '1' }), NOW);
  const roots = { local: ours.getRoot(), remote: theirs.getRoot() };
  const start = { peer: testIdentity(2).id, lung: 'http', startedAt: 0, roots, isStuck: false } as const;
  const session = new Session(
    { ...start, exchangedDots: new ExchangedDots(), limits: NO_TRANSFER_LIMITS, share: SOLE_SESSION_SHARE },
    SESSION_DEFAULTS,
  );
  for (let asked = session.createNextRequest(ours); asked !== null; asked = session.createNextRequest(ours)) {
    for (const record of getMessageRecords(asked)) theirs.merge(trustStoredRecord(record), NOW);
    const reply = createSyncResponse(
      asked,
      { refused: 0, covered: [] },
      new VersionVector(),
      theirs,
      RESPONDER_DEFAULTS,
    );
    for (const record of getMessageRecords(reply)) ours.merge(trustStoredRecord(record), NOW);
    expect(session.onResponse(reply, ours)).toBeNull();
  }
  expect(theirs.get('new')?.winner.value).toBe('1');
});

/** They have four large values. Both have a tombstone that conflicts with the value in this serial. */
function withConflictAt(conflict: number) {
  const disk = new Map<number, Uint8Array>();
  const reader = { read: (serial: number) => disk.get(serial) ?? null };
  const ours = replicaOf(1, new RecordBodies(null));
  const theirs = replicaOf(
    2,
    new RecordBodies(reader, { largeRecordThresholdBytes: 1_024, maxCachedBytes: 0 }),
  );
  for (const sequence of [1, 2, 3, 4]) {
    theirs.merge(testRecord({ author: testIdentity(3), key: `k${sequence}`, value: LARGE, sequence }), NOW);
    for (const { serial, record } of theirs.drainChanges()?.put ?? []) disk.set(serial, toStoredForm(record));
  }
  const tombstone = testRecord({ author: testIdentity(4), key: `k${conflict}`, value: null });
  for (const replica of [ours, theirs]) replica.merge(tombstone, NOW);
  return { ours, theirs, disk };
}

function replicaOf(n: number, bodies: RecordBodies): Replica {
  const identity = testIdentity(n);
  return new Replica({ self: identity.id, sign: (bytes) => identity.sign(bytes), bodies }, REPLICA_DEFAULTS);
}
