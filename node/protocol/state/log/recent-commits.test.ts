import * as fc from 'fast-check';
import { testCommits, testIdentity } from '../../../../test/support/records.ts';
import { ByteReader, ByteWriter } from '../../codec.ts';
import { readRecords, writeRecords } from '../../record-list.ts';
import { areContradictory, extractClaimFromStatement } from './contradiction.ts';
import type { Incident } from '../incidents.ts';
import { MAX_RECENT_AUTHORS, MAX_RECENT_COMMITS } from '../options.ts';
import { trustStoredRecord, type SignedRecord } from '../record.ts';
import { Replica, REPLICA_DEFAULTS } from '../replica.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const eve = testIdentity(3);
const NOW = 10_000;
const BYTES_MAX = 1_000_000;

it('accuses the author of two commits with one sequence, although the first record was replaced', () => {
  const replica = newReplica();
  receive(replica, testCommits(eve, [1], 'paid').flat());
  replica.write([{ key: 'paid1', value: '0' }], null, NOW);

  const incidents = receive(replica, testCommits(eve, [1], 'unpaid').flat());

  expect(incidents).toMatchObject([{ type: 'equivocation', author: eve.id, sequence: 1 }]);
  expect(incidents.map(isProven)).toEqual([true]);
});

it.each([false, true])('accuses although the shared sequence is never sent (reversed: %s)', (isReversed) => {
  const records = [
    ...testCommits(eve, [3], 'a').flat().slice(0, 1),
    ...testCommits(eve, [2, 3], 'b').flat().slice(-1),
  ];

  const incidents = receive(newReplica(), isReversed ? records.toReversed() : records);

  expect(incidents).toMatchObject([{ author: eve.id, sequence: 3 }]);
  expect(incidents.map(isProven)).toEqual([true]);
});

it('accuses once for a sequence, however many commits use it and however often they come', () => {
  const records = Array.from({ length: 20 }, (_, n) => testCommits(eve, [1], `${n}-`)).flat(2);

  expect(receive(newReplica(), [...records, ...records])).toHaveLength(1);
});

it('accuses no honest author, in whatever order and parts its commits come', async () => {
  const records = [bob, eve].flatMap((author) => testCommits(author, [1, 4, 2, 1, 7], author.id).flat());
  await fc.assert(
    fc.property(fc.array(fc.shuffledSubarray(records), { maxLength: 4 }), (messages) => {
      const replica = newReplica();
      expect(messages.flatMap((message) => receive(replica, message))).toEqual([]);
    }),
    { numRuns: 50 },
  );
});

it.each([
  ['own commits', MAX_RECENT_COMMITS - 1, 1],
  ['own commits', MAX_RECENT_COMMITS, 0],
  ['commits of another author', 2 * MAX_RECENT_COMMITS, 1],
  ['other authors', MAX_RECENT_AUTHORS - 1, 1],
  ['other authors', MAX_RECENT_AUTHORS, 0],
] as const)('has a bounded memory: with %s in between (%i), it accuses %i times', (what, count, times) => {
  const sizes = Array.from({ length: count }, () => 1);
  const [first = [], ...own] = testCommits(eve, [2, ...sizes]);
  const between = {
    'own commits': () => own,
    'commits of another author': () => testCommits(bob, sizes, 'bob'),
    'other authors': () => sizes.flatMap((_, n) => testCommits(testIdentity(10 + n), [1], `${n}-`)),
  }[what]();
  const second = testCommits(eve, [2], 'other').flat();

  const incidents = receive(newReplica(), [...first.slice(0, 1), ...between.flat(), ...second.slice(1)]);

  expect(incidents).toHaveLength(times);
});

function newReplica(): Replica {
  return new Replica({ self: ada.id, sign: (bytes) => ada.sign(bytes) }, REPLICA_DEFAULTS);
}

/** Sends the records in one message. */
function receive(replica: Replica, records: readonly SignedRecord[]): readonly Incident[] {
  const writer = new ByteWriter(BYTES_MAX);
  writeRecords(writer, records);
  for (const record of readRecords(new ByteReader(writer.finish()), BYTES_MAX))
    replica.merge(trustStoredRecord(record), NOW);
  return replica.drainIncidents();
}

function isProven(incident: Incident): boolean {
  if (incident.type !== 'equivocation') return false;
  const [one, other] = incident.evidence.map((hex) => extractClaimFromStatement(Buffer.from(hex, 'hex')));
  return Boolean(one && other && areContradictory(one, other));
}
