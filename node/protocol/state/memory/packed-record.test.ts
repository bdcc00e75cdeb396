import { hash } from 'node:crypto';
import { testIdentity, testRecord } from '../../../../test/support/records.ts';
import { toNodeId } from '../../ids.ts';
import { OriginTable } from './origin-table.ts';
import { matchesPackedRecord, packRecord, computeMaxPackedBytes, unpackRecord } from './packed-record.ts';
import { SealStore } from './seal-store.ts';

it('keeps contexts of invented authors in their records, not in the table of origins', () => {
  const shared = { origins: new OriginTable(), seals: new SealStore(), readBody: () => null };
  const author = testIdentity(1);
  for (let n = 1; n <= 20; n += 1) {
    const context = Array.from({ length: 255 }, (_, i) => toNodeId(hash('sha256', `${n} ${i}`, 'buffer')))
      .toSorted()
      .map((invented) => ({ author: invented, sequence: Number.MAX_SAFE_INTEGER - n }));
    const record = testRecord({ author, sequence: n, context });
    const packed = Buffer.alloc(computeMaxPackedBytes(record.bytes.length));
    const end = packRecord(n, { bytes: Buffer.from(record.bytes), offset: 0, id: null }, shared, packed);
    expect(unpackRecord(packed, 0, end, shared).record).toMatchObject({ id: record.id, context });
    expect(matchesPackedRecord(record, packed, 0, end, shared)).toBe(true);
  }
  expect(() => shared.origins.getOrigin(4_096)).toThrow('no origin');
});
