import * as fc from 'fast-check';
import { testCommits, testIdentity, testRecord } from '../../test/support/records.ts';
import { ByteReader, ByteWriter, CodecError } from './codec.ts';
import {
  estimateRecordListBytes,
  RecordListSizeEstimator,
  readRecords,
  writeRecords,
} from './record-list.ts';
import {
  decodeRecord,
  getSignedStatement,
  RECORD_TIMESTAMP_OFFSET,
  verifyRecord,
  type SignedRecord,
} from './state/record.ts';
import { volume } from '../../chaos/test/support/volume.ts';

const BYTES_MAX = 1_048_576;
const ada = testIdentity(1);
const bob = testIdentity(2);
const commits = [...testCommits(ada, [1, 2, 3, 16, 40]), ...testCommits(bob, [5, 5, 33])];
const old = Array.from({ length: 3 }, (_, i) =>
  testRecord({ author: ada, key: `old${i}`, sequence: 900 + i }),
);
const all: readonly SignedRecord[] = [...commits.flat(), ...old];

/** Some records, mostly neighbours, in any order. */
const lists = fc
  .array(fc.tuple(fc.nat(all.length - 1), fc.integer({ min: 1, max: 20 }), fc.integer({ min: 1, max: 3 })), {
    maxLength: 8,
  })
  .map((runs) =>
    runs.flatMap(([from, length, step]) => all.slice(from, from + length).filter((_, i) => i % step === 0)),
  );

describe('records in a message', () => {
  it('are read back byte by byte, with what their authors signed', async () => {
    await fc.assert(
      fc.property(lists, (records) => {
        const read = readAll(written(records));
        expect(read.map(({ bytes }) => bytes)).toEqual(records.map(({ bytes }) => bytes));
        for (const record of read) {
          const { signedStatement: _known, ...alone } = record;
          expect(Buffer.compare(getSignedStatement(record).message, getSignedStatement(alone).message)).toBe(
            0,
          );
          expect(verifyRecord(record)).toBe(record);
        }
        expect(written(read)).toEqual(written(records));
      }),
      { numRuns: volume(20, 100) },
    );
  });

  it('have one encoding, whatever the bytes', async () => {
    const bytes = written([...(commits[3] ?? []), ...(commits[6] ?? []).slice(1, 3), ...old]);
    const mangled = fc
      .tuple(fc.nat(bytes.length), fc.nat(40), fc.uint8Array({ maxLength: 40 }))
      .map(([at, drop, insert]) => Buffer.concat([bytes.subarray(0, at), insert, bytes.subarray(at + drop)]));
    await fc.assert(
      fc.property(mangled, (input) => {
        let read: readonly SignedRecord[];
        try {
          read = readAll(input);
        } catch (error) {
          expect(error).toBeInstanceOf(CodecError);
          return;
        }
        expect(Buffer.compare(written(read), input)).toBe(0);
      }),
      { numRuns: 1000 },
    );
  });

  it('take no more room than was counted, and hardly less', async () => {
    await fc.assert(
      fc.property(lists, (records) => {
        const list = new RecordListSizeEstimator();
        const counted = records.reduce((sum, record) => sum + list.add(record), 0);
        const length = written(records).length;
        expect(counted + 8).toBeGreaterThanOrEqual(length);
        expect(counted - length).toBeLessThanOrEqual(20 + records.length * (8 + 6 * 32));
      }),
    );
  });

  it('are counted as they are in a message, not as they are alone', () => {
    const commit = commits[4] ?? [];
    const alone = commit.reduce((sum, { bytes }) => sum + bytes.length, 0);
    expect(estimateRecordListBytes(commit)).toBeGreaterThanOrEqual(written(commit).length - 8);
    expect(estimateRecordListBytes(commit)).toBeLessThan(alone / 2);
  });

  it('are limited in number, however small they are', () => {
    const [record] = all;
    const list = new RecordListSizeEstimator();
    const added = Array.from({ length: 10_001 }, () => (record === undefined ? 0 : list.add(record)));
    expect(added.indexOf(Infinity)).toBe(10_000);
    expect(() => readAll(new ByteWriter(8).writeVarint(32_769).finish())).toThrow('message of 32769 records');
  });

  it('are refused if their commit ends after the greatest sequence', () => {
    const [pair = []] = commits.slice(1);
    // Count, leaves and author stand before the first sequence, which takes one byte here.
    const bytes = written(pair);
    const from = (first: number): Uint8Array =>
      Buffer.concat([
        bytes.subarray(0, 34),
        new ByteWriter(8).writeVarint(first).finish(),
        bytes.subarray(35),
      ]);
    const [lowest, greatest] = readAll(from(Number.MAX_SAFE_INTEGER - 1));
    expect(greatest?.dot.sequence).toBe(Number.MAX_SAFE_INTEGER);
    expect(() => readAll(from(Number.MAX_SAFE_INTEGER))).toThrow('ends after sequence');

    const alone = Buffer.from(lowest?.bytes ?? []);
    alone.writeBigUInt64BE(BigInt(Number.MAX_SAFE_INTEGER), RECORD_TIMESTAMP_OFFSET - 8);
    expect(() => decodeRecord(alone)).toThrow('ends after sequence');
  });

  it('need no hashes when the whole commit is there', () => {
    const [whole = []] = commits.slice(3);
    const bodies = whole.reduce((sum, { bytes }) => sum + bytes.length - 100 - 4 * 32 - 42, 0);
    expect(written(whole).length).toBeLessThanOrEqual(bodies + 3 * whole.length + 32 + 32 + 64 + 5);
  });
});

function written(records: readonly SignedRecord[]): Uint8Array {
  const writer = new ByteWriter(BYTES_MAX);
  writeRecords(writer, records);
  return writer.finish();
}

function readAll(bytes: Uint8Array): readonly SignedRecord[] {
  const reader = new ByteReader(bytes);
  const records = readRecords(reader, BYTES_MAX);
  reader.expectEnd();
  return records;
}
