/** Liars sign records with any context. The proofs of an honest node must stay valid, and say what it serves. */
import * as fc from 'fast-check';
import { testIdentity, testRecord } from '../../../../test/support/records.ts';
import { volume } from '../../../../chaos/test/support/volume.ts';
import { createProofDocument, signRoot, verifyProofDocument } from './proof-document.ts';
import type { VerifiedRecord } from '../record.ts';
import { Replica, REPLICA_DEFAULTS } from '../replica.ts';

const ada = testIdentity(1);
const liars = [testIdentity(2), testIdentity(3), testIdentity(4), testIdentity(5)] as const;
const KEY = 'key';
const NOW = 10_000;

type Step = readonly ['merge' | 'concede' | 'revive', VerifiedRecord] | readonly ['collect' | 'write'];

it('proves a key whose collected tombstone has returned beside a record that replaces it', () => {
  const [eve, mallory, oscar] = liars;
  const value = testRecord({ author: eve });
  const tombstone = testRecord({ author: mallory, value: null, context: [value.dot], stamp: at(2_000) });
  const unclosed = testRecord({ author: oscar, context: [tombstone.dot], stamp: at(3_000) });

  const replica = playAndProve([['merge', tombstone], ['collect'], ['merge', unclosed], ['merge', value]]);

  expect(replica.getLiveRecords(KEY).map(({ id }) => id)).toEqual([unclosed.id, tombstone.id]);
});

it('proves a key after any records, claims and collections', async () => {
  const dots = liars
    .map(({ id }) => id)
    .toSorted()
    .map((author) => ({ author, sequence: 1 }));
  const records = liars.map((author) =>
    fc
      .record({
        value: fc.constantFrom('1', null),
        context: fc.subarray(dots.filter((dot) => dot.author !== author.id)),
        stamp: fc.constantFrom(1_000, 2_000, 3_000, 4_000).map(at),
      })
      .map((fields) => testRecord({ author, ...fields })),
  );
  const scripts = fc.tuple(...records).chain((all) => {
    const step = fc.oneof(
      { weight: 12, arbitrary: fc.tuple(fc.constant('merge'), fc.constantFrom(...all)) },
      { weight: 4, arbitrary: fc.tuple(fc.constantFrom('concede', 'revive'), fc.constantFrom(...all)) },
      { weight: 4, arbitrary: fc.tuple(fc.constant('collect')) },
      { weight: 1, arbitrary: fc.tuple(fc.constant('write')) },
    );
    return fc.array(step, { maxLength: 20, size: 'max' });
  });

  await fc.assert(
    fc.property(scripts, (script) => {
      playAndProve(script);
    }),
    { numRuns: volume(50, 1_000) },
  );
});

/** Checks the proof after each step. */
function playAndProve(script: readonly Step[]): Replica {
  const replica = new Replica({ self: ada.id, sign: (bytes) => ada.sign(bytes) }, REPLICA_DEFAULTS);
  for (const [action, record] of script) {
    if (action === 'merge') replica.merge(record, NOW);
    else if (action === 'concede') replica.replacementChecker.handleReplacementClaim(record.id);
    else if (action === 'revive') replica.replacementChecker.revive(record);
    else if (action === 'collect') replica.collectTombstones(replica.lastSerial, Infinity, liars.length);
    else replica.write([{ key: KEY, value: '2' }], null, NOW);
    replica.drainChanges();
    const verdict = verifyProofDocument(
      createProofDocument(replica, KEY, signRoot(replica.getRoot(), NOW, ada)),
      ada.id,
    );
    expect(verdict.ok ? verdict.winner?.id : verdict.reason).toBe(replica.get(KEY)?.winner.id);
  }
  return replica;
}

function at(wallMs: number) {
  return { wallMs, counter: 0 };
}
