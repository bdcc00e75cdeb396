import { hash } from 'node:crypto';
import { testIdentity, testRecord } from '../../../../test/support/records.ts';
import { nodeIdOf } from '../../ids.ts';
import { OriginTable } from './origin-table.ts';
import { isPacked, pack, packedBytesMax, unpack } from './packed-record.ts';
import { Seals } from './seals.ts';

it('keeps contexts of invented authors in their records, not in the table of origins', () => {
  const shared = { origins: new OriginTable(), seals: new Seals(), bodyOf: () => null };
  const author = testIdentity(1);
  for (let n = 1; n <= 20; n += 1) {
    const context = Array.from({ length: 255 }, (_, i) => nodeIdOf(hash('sha256', `${n} ${i}`, 'buffer')))
      .toSorted()
      .map((invented) => ({ author: invented, sequence: Number.MAX_SAFE_INTEGER - n }));
    const record = testRecord({ author, sequence: n, context });
    const packed = Buffer.alloc(packedBytesMax(record.bytes.length));
    const end = pack(n, { bytes: Buffer.from(record.bytes), from: 0, id: null }, shared, packed);
    expect(unpack(packed, 0, end, shared).record).toMatchObject({ id: record.id, context });
    expect(isPacked(record, packed, 0, end, shared)).toBe(true);
  }
  expect(() => shared.origins.originOf(4_096)).toThrow('no origin');
});
