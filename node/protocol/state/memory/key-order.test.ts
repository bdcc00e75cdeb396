import * as fc from 'fast-check';
import { ALL_KEYS } from '../key-range.ts';
import { KeyOrder } from './key-order.ts';

it('stays sorted while keys with shared prefixes and zeros come and go', async () => {
  const part = fc.constantFrom('\0', 'a', 'b', 'é', 'a long shared part/');
  const ends = fc.array(fc.string({ unit: part, maxLength: 5 }), { maxLength: 200, size: 'max' });
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.string({ unit: part }), ends, fc.nat(5))), (rounds) => {
      const { keys, add, remove, list } = make();
      for (const [prefix, added, every] of rounds) {
        for (const end of added) add(prefix + end);
        for (const cell of keys.keys()) if (cell % every === 0) remove(cell);
        expect(list()).toEqual([...keys.values()].toSorted((a, b) => a.compare(b)).map(String));
      }
    }),
  );
});

it('reads each new key a few times, however long the shared prefix is', () => {
  const { reads, add, list } = make();
  const keyAt = (n: number): string => 'p'.repeat(400) + ((n * 7_919) % 10_000).toString().padStart(4, '0');
  for (let n = 0; n < 8_000; n++) add(keyAt(n));
  list();
  expect(reads.count / 8_000).toBeLessThan(4);
  reads.count = 0;
  for (let n = 8_000; n < 10_000; n++) add(keyAt(n));
  list();
  expect(reads.count / 2_000).toBeLessThan(16);
});

function make() {
  const keys = new Map<number, Buffer>();
  const reads = { count: 0 };
  const order = new KeyOrder({
    listCells: () => Uint32Array.from(keys.keys()),
    getKeyBytes: (cell) => {
      const buffer = keys.get(cell);
      if (buffer === undefined) throw new Error(`cell ${cell} has no key`);
      reads.count += 1;
      return { buffer, start: 0, end: buffer.length };
    },
    onCellReleased: () => undefined,
  });
  let last = 0;
  const add = (key: string): void => {
    keys.set(++last, Buffer.from(key));
    order.add(last);
  };
  const remove = (cell: number): void => {
    keys.delete(cell);
    order.remove(cell);
  };
  const list = () => Array.from(order.iterateRange(ALL_KEYS, false), (cell) => String(keys.get(cell)));
  return { keys, reads, add, remove, list };
}
