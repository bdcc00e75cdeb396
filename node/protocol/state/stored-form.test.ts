import { getCanonicalBytes, DIGEST_BYTES, toStoredForm, StoredFormReader } from './stored-form.ts';
import { computeKeyPath } from './merkle.ts';
import { decodeRecord } from './record.ts';
import { testIdentity, testRecord } from '../../../test/support/records.ts';

const ada = testIdentity(1);
const bob = testIdentity(2);

describe('kept record', () => {
  it('reads back as the same record', () => {
    const context = [ada, bob]
      .map(({ id }, at) => ({ author: id, sequence: 2 ** (40 * at + 1) }))
      .sort((a, b) => (a.author < b.author ? -1 : 1));
    const records = [
      testRecord({ author: ada }),
      testRecord({ author: bob, key: '𝒳é\0', value: '"𝒳é\\u0000"', sequence: 2 ** 33 + 1 }),
      testRecord({ author: bob, value: null, sequence: Number.MAX_SAFE_INTEGER, context }),
      testRecord({
        author: ada,
        sequence: 4,
        stamp: { wallMs: 2 ** 48 - 1, counter: 65_535 },
        context: [{ author: bob.id, sequence: 1 }],
      }),
    ];
    for (const record of records) {
      const form = toStoredForm(record);
      const kept = new StoredFormReader(form);
      const { dot, stamp, id, isTombstone } = kept;
      expect({ dot, stamp, id, isTombstone }).toEqual({
        dot: record.dot,
        stamp: record.stamp,
        id: record.id,
        isTombstone: record.value === null,
      });
      expect(kept.bytes.toString('hex', 0, 2 * DIGEST_BYTES)).toBe(computeKeyPath(record.key) + record.id);
      expect(decodeRecord(getCanonicalBytes(form))).toEqual(decodeRecord(record.bytes));
    }
  });
});
