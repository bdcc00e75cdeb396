import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { keptForm } from '../state/kept-record.ts';
import { Bodies } from '../state/memory/bodies.ts';
import { trustStored } from '../state/record.ts';
import { Replica, REPLICA_DEFAULTS } from '../state/replica.ts';
import { VersionVector } from '../state/version-vector.ts';
import { answer } from './answer.ts';
import { Delta, Exchanged, WHOLE_SHARE } from './delta.ts';
import { NO_TRANSFER_LIMITS } from './transfer-limits.ts';
import { ANSWER_DEFAULTS, SESSION_DEFAULTS } from './options.ts';
import { recordsOf } from './messages.ts';
import { Session } from './session.ts';
import { Stability } from './stability.ts';

const NOW = 1_767_225_600_000;
const LARGE = JSON.stringify('v'.repeat(5_000));

it.each([
  ['only', 1, 100],
  ['first', 1, 1],
  ['second', 2, 1],
  ['last', 3, 2],
])(
  'keeps a tombstone unstable until an unreadable value of the %s page arrives',
  (_page, lost, recordsMax) => {
    const { ours, theirs, disk } = withConflictAt(lost);
    const settled = new Exchanged();
    const stability = new Stability();
    const pull = (): void => {
      const delta = new Delta(SESSION_DEFAULTS, settled, NO_TRANSFER_LIMITS, WHOLE_SHARE);
      const options = { ...ANSWER_DEFAULTS, recordsMax };
      for (let asked = delta.next(ours); asked !== null; asked = delta.next(ours)) {
        const reply = answer(asked, { refused: 0, covered: [] }, new VersionVector(), theirs, options);
        for (const record of recordsOf(reply)) ours.merge(trustStored(record), NOW);
        expect(delta.onReply(reply)).toBeNull();
        stability.onDifferentRoots(ours, settled, 0);
      }
      // The next heartbeat states the whole vector.
      settled.onVector(theirs.vector.clone(), theirs.root());
      stability.onDifferentRoots(ours, settled, 0);
    };
    const bytes = disk.get(lost) ?? new Uint8Array();

    disk.delete(lost);
    pull();
    expect([ours.recordCount(), stability.serial]).toEqual([theirs.recordCount() - 1, 0]);

    disk.set(lost, bytes);
    pull();
    expect(ours.root()).toBe(theirs.root());
    expect(stability.serial).toBeGreaterThan(0);
  },
);

it('still sends records to a peer that cannot read a value', () => {
  const { ours, theirs, disk } = withConflictAt(1);
  disk.delete(1);
  ours.merge(testRecord({ author: testIdentity(5), key: 'new', value: '1' }), NOW);
  const roots = { local: ours.root(), remote: theirs.root() };
  const start = { peer: testIdentity(2).id, lung: 'http', at: 0, roots, isStuck: false } as const;
  const session = new Session(
    { ...start, exchanged: new Exchanged(), limits: NO_TRANSFER_LIMITS, share: WHOLE_SHARE },
    SESSION_DEFAULTS,
  );
  for (let asked = session.next(ours); asked !== null; asked = session.next(ours)) {
    for (const record of recordsOf(asked)) theirs.merge(trustStored(record), NOW);
    const reply = answer(asked, { refused: 0, covered: [] }, new VersionVector(), theirs, ANSWER_DEFAULTS);
    for (const record of recordsOf(reply)) ours.merge(trustStored(record), NOW);
    expect(session.onReply(reply, ours)).toBeNull();
  }
  expect(theirs.get('new')?.winner.value).toBe('1');
});

/** They have four large values. Both have a tombstone that conflicts with the value in this serial. */
function withConflictAt(conflict: number) {
  const disk = new Map<number, Uint8Array>();
  const reader = { read: (serial: number) => disk.get(serial) ?? null };
  const ours = replicaOf(1, new Bodies(null));
  const theirs = replicaOf(2, new Bodies(reader, { packedBytesMax: 1_024, youngBytesMax: 0 }));
  for (const sequence of [1, 2, 3, 4]) {
    theirs.merge(testRecord({ author: testIdentity(3), key: `k${sequence}`, value: LARGE, sequence }), NOW);
    for (const { serial, record } of theirs.drainChanges()?.put ?? []) disk.set(serial, keptForm(record));
  }
  const tombstone = testRecord({ author: testIdentity(4), key: `k${conflict}`, value: null });
  for (const replica of [ours, theirs]) replica.merge(tombstone, NOW);
  return { ours, theirs, disk };
}

function replicaOf(n: number, bodies: Bodies): Replica {
  const identity = testIdentity(n);
  return new Replica({ self: identity.id, sign: (bytes) => identity.sign(bytes), bodies }, REPLICA_DEFAULTS);
}
