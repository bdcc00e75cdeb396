import * as fc from 'fast-check';
import { BACKED_UP, readBackup, SIGNER, testBackup } from '../../test/support/backup.ts';
import { testRecord } from '../../../test/support/records.ts';
import { CodecError } from '../codec.ts';
import { MerkleTrie } from '../state/memory/merkle-trie.ts';
import { writeStateNote } from '../state/proof/state-note.ts';
import { VersionVector } from '../state/version-vector.ts';
import { BackupReader, BackupWriter, type BackupPart } from './format.ts';
import { scanBackup } from './scan.ts';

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

describe('the proof of deletes', () => {
  const tombstone = testRecord({ author: SIGNER, key: 'deleted', value: null });
  const root = new MerkleTrie().getRoot();
  const original = new BackupWriter();
  const vector = VersionVector.fromRange(SIGNER.id, 1, 9);
  const file = Buffer.concat([
    original.begin(),
    original.encodeCollectedTombstones([tombstone]),
    original.encodeHistory({ vector, newestForgottenWallMs: 7 }, root, SIGNER),
    original.end(writeStateNote({ size: 0, root, timestamp: 1, log: null }, SIGNER)),
  ]);

  it('is outside the root', () => {
    const content = readBackup(file);
    expect([content.keyCount, content.remove(tombstone, 'collected')]).toEqual([0, true]);
    expect([content.history?.newestForgottenWallMs, content.history?.vector.equals(vector)]).toEqual([
      7,
      true,
    ]);
  });

  it.each<[string, (part: BackupPart) => readonly BackupPart[]]>([
    ['its tombstones', (part) => (part.type === 'collected' ? [] : [part])],
    ['its history', (part) => (part.type === 'history' ? [] : [part])],
    ['both', (part) => (part.type === 'history' || part.type === 'collected' ? [] : [part])],
    [
      'the signed history',
      (part) => [part.type === 'history' ? { ...part, body: Buffer.from(part.body).fill(1, 0, 1) } : part],
    ],
  ])('is refused without %s, even if the checksum is right', (_missing, change) => {
    const writer = new BackupWriter();
    const parts = [...new BackupReader().push(file)].flatMap(change);
    expect(() => readBackup(Buffer.concat(parts.map((part) => writer.copy(part))))).toThrow(
      'proof of deletes',
    );
  });

  it('is found in a damaged file, and is not mistaken for live records', () => {
    expect([...scanBackup(file.subarray(3))].map(({ type }) => type)).toEqual(['collected', 'end']);
  });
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
