import * as fc from 'fast-check';
import { testCommits, testIdentity } from '../../../test/support/records.ts';
import { ByteReader, ByteWriter } from '../codec.ts';
import { readRecords, writeRecords } from '../record-list.ts';
import { toStoredForm } from './stored-form.ts';
import { decodeRecord, trustStoredRecord, type SignedRecord } from './record.ts';
import { Replica, REPLICA_DEFAULTS } from './replica.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);
const eve = testIdentity(3);
const AUTHORS = [ada, bob];
const BYTES_MAX = 1_048_576;

describe('a record out of a message', () => {
  it('is in the form that the store keeps', () => {
    const writer = replicaOf(bob);
    writer.write([{ key: 'large', value: `"${'x'.repeat(9_000)}"` }], null, 1_000);
    const large = writer.drainChanges()?.put.map(({ record }) => record) ?? [];
    for (const record of received([...testCommits(ada, [1, 3, 16]).flat(), ...large])) {
      const { storedForm, ...alone } = record;
      expect(Buffer.from(toStoredForm(alone)).equals(storedForm ?? Buffer.alloc(0))).toBe(true);
    }
  });

  it('merges as any other record', async () => {
    const writes = fc.array(
      fc.record({
        author: fc.nat(AUTHORS.length - 1),
        key: fc.constantFrom('a', 'b', 'c', 'd', 'ключ', '\0aethel/f'),
        value: fc.option(fc.constantFrom('1', '"ü"', '[]')),
        // An author whose clock is ahead is refused.
        wallMs: fc.constantFrom(1_000, 1_000, 2_000, 900_000),
        isHeard: fc.boolean(),
      }),
      { maxLength: 30 },
    );
    await fc.assert(
      fc.property(writes, fc.integer({ min: 1 }), (script, step) => {
        const writers = AUTHORS.map(replicaOf);
        const records = script.flatMap(({ author, key, value, wallMs, isHeard }) => {
          const result = writers[author]?.write([{ key, value }], null, wallMs);
          if (result?.ok !== true) return [];
          const written = writers[author]?.drainChanges()?.put.map(({ record }) => record) ?? [];
          if (isHeard) for (const one of written) writers[1 - author]?.merge(trustStoredRecord(one), wallMs);
          return written;
        });
        // In another order, and some of them twice.
        const sent = [...records, ...records.slice(0, 5)].map((_, i, all) => all[(i * step) % all.length]);
        const list = sent.filter((record) => record !== undefined);
        const plain = replicaOf(eve);
        const fresh = replicaOf(eve);
        const outcomes = (replica: Replica, some: readonly SignedRecord[]) =>
          some.map((record) => replica.merge(trustStoredRecord(record), 1_500));
        const alone = list.map(({ bytes }) => decodeRecord(bytes));
        expect(outcomes(fresh, received(list))).toEqual(outcomes(plain, alone));
        expect(seenOf(fresh)).toEqual(seenOf(plain));
      }),
      { numRuns: 100 },
    );
  });
});

/** As `readRecords` gives them. */
function received(records: readonly SignedRecord[]): readonly SignedRecord[] {
  const writer = new ByteWriter(BYTES_MAX);
  writeRecords(writer, records);
  return readRecords(new ByteReader(writer.finish()), BYTES_MAX);
}

function replicaOf(author: ReturnType<typeof testIdentity>): Replica {
  const sign = (bytes: Uint8Array): Uint8Array => author.sign(bytes);
  return new Replica({ self: author.id, sign }, REPLICA_DEFAULTS);
}

/** All that follows from the records, and what the store is told. */
function seenOf(replica: Replica) {
  const changes = replica.drainChanges();
  return {
    root: replica.getRoot(),
    size: replica.countKeys(),
    reserved: replica.reservedKeys.drainChanged(),
    records: replica.countRecords(),
    tombstones: replica.tombstoneCount,
    vector: [...replica.vector.iterateDots(null)],
    live: [...replica.iterateKeys()].map((key) => replica.getLiveRecords(key).map(({ id }) => id)),
    put: changes?.put.map(({ serial, record }) => [
      serial,
      Buffer.from(toStoredForm(record)).toString('hex'),
    ]),
    remove: changes?.remove,
    before: [...(changes?.before ?? [])].map(([key, live]) => [key, live.map(({ id }) => id)]),
    clock: [changes?.wallMs, changes?.counter, changes?.sequence],
    found: replica.trie.listRecordIds('', 1_000).map((id) => replica.findRecord(id)?.key),
  };
}
