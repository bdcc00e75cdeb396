import * as fc from 'fast-check';
import { BACKED_UP, readBackup, SIGNER, testBackup } from '../../test/support/backup.ts';
import { CodecError } from '../codec.ts';
import { BackupReader, BackupWriter } from './format.ts';

const FILE = testBackup();

it('says what counts in the end, however the file is cut into pieces', () => {
  for (const piece of [1, 7, 100, FILE.length]) {
    const content = readBackup(FILE, piece);
    expect(content.note).toMatchObject({ peerId: SIGNER.id, size: 9 });
    expect(BACKED_UP.filter((record) => content.remove(record))).toEqual(BACKED_UP.slice(1));
    expect(content.keyCount).toBe(0);
  }
});

it('finds every changed byte, and every cut', () => {
  for (let at = 0; at < FILE.length; at += 1) {
    const changed = Buffer.from(FILE);
    changed[at] = (changed[at] ?? 0) ^ 1;
    expect(() => readForm(changed)).toThrow(CodecError);
    expect(() => readForm(FILE.subarray(0, at))).toThrow(CodecError);
  }
  expect(() => readBackup(Buffer.concat([FILE, Buffer.of(0)]))).toThrow('after the backup');
});

/** Without a look at the signatures of records. */
function readForm(bytes: Uint8Array): void {
  const reader = new BackupReader();
  // The reader parses only as far as its parts are consumed.
  Array.from(reader.push(bytes));
  reader.end();
}

it('believes no file whose checksum is right, if the root or a record was signed by nobody', () => {
  expect(() => readBackup(testBackup(BACKED_UP.slice(0, 9)))).toThrow('was signed');
  const [record] = BACKED_UP.slice(-1);
  if (record === undefined) throw new Error('no record');
  const writer = new BackupWriter();
  const forged = { ...record, bytes: Uint8Array.from(record.bytes).fill(7, -8) };
  const file = Buffer.concat([writer.begin(), writer.encodeRecords([forged])]);
  expect(() => readBackup(file)).toThrow('wrong signature');
});

it('refuses anything else with a CodecError', async () => {
  const mangled = fc.tuple(
    fc.nat(FILE.length),
    fc.nat(60),
    fc.uint8Array({ maxLength: 40 }),
    fc.integer({ min: 1, max: 900 }),
  );
  await fc.assert(
    fc.property(mangled, ([at, drop, insert, piece]) => {
      const bytes = Buffer.concat([FILE.subarray(0, at), insert, FILE.subarray(at + drop)]);
      if (!bytes.equals(FILE)) expect(() => readBackup(bytes, piece)).toThrow(CodecError);
    }),
    { numRuns: 100 },
  );
});
