import * as fc from 'fast-check';
import type { ReadEntry } from '../ports.ts';
import type { NodeId } from '../protocol/ids.ts';
import { compareUtf8Bytes, mergeSortedKeys, collectEntryPage } from './page.ts';

const key = fc.string({ unit: 'grapheme', minLength: 1, maxLength: 4 });

describe('a page', () => {
  it('reads no value after the first one that does not fit', () => {
    const looked: string[] = [];
    const keys = Array.from({ length: 1000 }, (_, i) => `k${1000 + i}`);
    const page = collectEntryPage(keys, { limit: 1000, maxBytes: 1_000_000 }, (one) => {
      looked.push(one);
      return entry(one, 'x'.repeat(60_000));
    });
    expect(page.entries).toHaveLength(16);
    expect(page.next).toBe('k1015');
    expect(looked).toEqual(keys.slice(0, 17));
  });

  it('counts siblings, and shows one entry however large it is', () => {
    const large = { ...entry('a', '1'), siblings: [sibling('x'.repeat(500)), sibling(null)] };
    const page = collectEntryPage(['a', 'b'], { limit: 10, maxBytes: 100 }, (one) =>
      one === 'a' ? large : entry(one, '1'),
    );
    expect([page.entries, page.next]).toEqual([[large], 'a']);
  });

  it('visits every key that has a value exactly once, whatever the limits', async () => {
    const some = fc.uniqueArray(fc.tuple(key, fc.option(fc.nat(50))), { selector: ([one]) => one });
    await fc.assert(
      fc.property(
        some,
        fc.integer({ min: 1, max: 5 }),
        fc.integer({ min: 1, max: 120 }),
        (all, limit, maxBytes) => {
          const values = new Map(all);
          const keys = [...values.keys()].toSorted(compareUtf8Bytes);
          const seen: string[] = [];
          let after: string | null = null;
          do {
            const left = keys.filter((one) => after === null || compareUtf8Bytes(one, after) > 0);
            const page = collectEntryPage(left, { limit, maxBytes }, (one) => {
              const length = values.get(one) ?? null;
              return length === null ? null : entry(one, 'x'.repeat(length));
            });
            seen.push(...page.entries.map((one) => one.key));
            after = page.next;
          } while (after !== null);
          expect(seen).toEqual(keys.filter((one) => values.get(one) !== null));
        },
      ),
    );
  });
});

it('merges two sorted sequences', async () => {
  const keys = fc.uniqueArray(key).map((some) => some.toSorted(compareUtf8Bytes));
  await fc.assert(
    fc.property(keys, keys, (some, others) => {
      const wanted = [...new Set([...some, ...others])].toSorted(compareUtf8Bytes);
      expect([...mergeSortedKeys(some, others)]).toEqual(wanted);
    }),
  );
});

function entry(name: string, value: string): ReadEntry {
  return { key: name, value, version: 'v', author: 'a' as NodeId, timestamp: 1, siblings: [] };
}

function sibling(value: string | null): ReadEntry['siblings'][number] {
  return { value, version: 's', author: 'a' as NodeId, timestamp: 1 };
}

it('orders keys by their UTF-8 bytes', async () => {
  const unit = fc.constantFrom('\0', 'a', 'é', '\ud7ff', '\ue000', '\uffff', '😀', '😁', '\u{10ffff}');
  const text = fc.string({ unit, maxLength: 3 });
  await fc.assert(
    fc.property(
      text,
      text,
      (a, b) => Math.sign(compareUtf8Bytes(a, b)) === Buffer.from(a).compare(Buffer.from(b)),
    ),
    { numRuns: 1_000 },
  );
});
