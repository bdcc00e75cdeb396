import fc from 'fast-check';
import { testIdentity, testRecord } from '../../../test/support/records.ts';
import type { RecordId } from '../ids.ts';
import { compareStamps } from './clock.ts';
import { Deadlines } from './deadlines.ts';
import { expiryOf, expiryStampAfter, withExpiry, withoutExpiry } from './expiry.ts';
import { KeptRecord, keptForm } from './kept-record.ts';

const author = testIdentity(1);

it('has the form that PROTOCOL.md gives', () => {
  const bits = withExpiry('1', 0x01_9b_00_00_00_ff).slice(1).replaceAll(' ', '0').replaceAll('\t', '1');
  expect(BigInt(`0b${bits}`).toString(16)).toBe('45019b000000ff');
  expect(bits).toHaveLength(56);
});

it('keeps any value and any time, also in the stored form', () => {
  fc.assert(
    fc.property(fc.json(), fc.integer({ min: 0, max: 2 ** 48 - 1 }), (json, atMs) => {
      const value = withExpiry(json, atMs);
      expect([withoutExpiry(value), expiryOf(value), expiryOf(json)]).toEqual([json, atMs, null]);
      expect(new KeptRecord(keptForm(testRecord({ author, value }))).expiresAt).toBe(atMs);
    }),
  );
});

it.each(['1 ', `1${' '.repeat(56)}`, `${withExpiry('1', 5)} `, withExpiry('1', 5).slice(0, -1)])(
  'takes other blanks for no time: %j',
  (value) => {
    expect([expiryOf(value), withoutExpiry(value)]).toEqual([null, value]);
    expect(new KeptRecord(keptForm(testRecord({ author, value }))).expiresAt).toBeNull();
  },
);

it.each([0, 65_534, 65_535])('stamps the tombstone above a record with the counter %d', (counter) => {
  const stamp = { wallMs: 7, counter };
  expect(compareStamps(expiryStampAfter(stamp), stamp)).toBeGreaterThan(0);
});

it('returns the deadlines that are due and were not removed, earliest first', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(40), fc.option(fc.nat(100))), { size: 'large' }), (changes) => {
      const deadlines = new Deadlines();
      const model = new Map<number, number>();
      for (const [n, atMs] of changes) {
        const id = String(n) as RecordId;
        deadlines.remove(id);
        model.delete(n);
        if (atMs === null) continue;
        deadlines.add({ id, atMs });
        model.set(n, atMs);
      }
      const taken: number[] = [];
      for (let due = deadlines.takeDue(70); due !== null; due = deadlines.takeDue(70)) taken.push(due.atMs);
      expect(taken).toEqual([...model.values()].filter((atMs) => atMs <= 70).toSorted((a, b) => a - b));
      expect(deadlines.count).toBe(model.size - taken.length);
    }),
  );
});
