import * as fc from 'fast-check';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { ByteReader, ByteWriter } from '../codec.ts';
import type { RecordId } from '../ids.ts';
import { readRecords, writeRecords } from '../record-list.ts';
import { compareTimestamps } from './clock.ts';
import { DeadlineHeap } from './deadline-heap.ts';
import { computeExpiryTimestamp } from './expiry.ts';
import { StoredFormReader, toStoredForm } from './stored-form.ts';

const author = testIdentity(1);

it('keeps any value and any time in a message and in the stored form', async () => {
  const time = fc.option(fc.integer({ min: 0, max: 2 ** 48 - 1 }), { nil: undefined });
  await fc.assert(
    fc.property(fc.json(), time, (value, expiresAt) => {
      const record = testRecord({ author, value, expiresAt });
      const message = new ByteWriter(2 ** 20);
      writeRecords(message, [record]);
      expect(readRecords(new ByteReader(message.finish()), 2 ** 20)).toMatchObject([
        { value, expiresAt, id: record.id },
      ]);
      expect(new StoredFormReader(toStoredForm(record)).expiresAt).toBe(expiresAt);
    }),
  );
});

it.each([0, 65_534, 65_535])('stamps the tombstone above a record with the counter %d', (counter) => {
  const stamp = { wallMs: 7, counter };
  expect(compareTimestamps(computeExpiryTimestamp(stamp), stamp)).toBeGreaterThan(0);
});

it('returns the deadlines that are due and were not removed, earliest first', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(40), fc.option(fc.nat(100))), { size: 'large' }), (changes) => {
      const deadlines = new DeadlineHeap();
      const model = new Map<number, number>();
      for (const [n, expiresAtMs] of changes) {
        const id = String(n) as RecordId;
        deadlines.remove(id);
        model.delete(n);
        if (expiresAtMs === null) continue;
        deadlines.add({ id, expiresAtMs });
        model.set(n, expiresAtMs);
      }
      const taken: number[] = [];
      for (let due = deadlines.popEarliestDue(70); due !== null; due = deadlines.popEarliestDue(70))
        taken.push(due.expiresAtMs);
      expect(taken).toEqual([...model.values()].filter((atMs) => atMs <= 70).toSorted((a, b) => a - b));
      expect(deadlines.count).toBe(model.size - taken.length);
    }),
  );
});
