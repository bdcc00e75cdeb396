import * as fc from 'fast-check';
import type { RecordId } from '../../ids.ts';
import { TombstoneList } from './tombstone-list.ts';

const idOf = (serial: number): RecordId => serial.toString(16).padStart(64, 'a') as RecordId;

it('behaves like a sorted map', async () => {
  const step = fc.tuple(fc.constantFrom('add', 'add', 'remove', 'sweep'), fc.nat(200), fc.nat(80));
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const list = new TombstoneList();
      const model = new Map<number, number>();
      const remove = (serial: number): void => {
        list.remove(serial);
        model.delete(serial);
      };
      for (const [kind, from, count] of steps) {
        const serials = Array.from({ length: count }, (_, n) => from + 2 * n);
        if (kind === 'remove') serials.forEach(remove);
        else if (kind === 'add') {
          for (const serial of serials) list.add(serial, from, idOf(serial));
          for (const serial of serials) model.set(serial, from);
        } else {
          for (const at of list.iterateOffsets())
            if (list.getSerial(at) < 2 * from) remove(list.getSerial(at));
          expect(Math.min(...model.keys())).toBeGreaterThanOrEqual(2 * from);
          list.trim();
        }
        const entries = Array.from(list.iterateOffsets(), (at) => [
          list.getSerial(at),
          list.getWallMs(at),
          list.getId(at),
        ]);
        const sorted = [...model].sort(([a], [b]) => a - b);
        expect(entries.join()).toBe(sorted.map(([serial, wallMs]) => [serial, wallMs, idOf(serial)]).join());
        expect(list.count).toBe(model.size);
      }
    }),
  );
});

it('takes at most 61 bytes for an entry, and gives them back', () => {
  const list = new TombstoneList();
  for (let serial = 0; serial < 10_000; serial += 1) list.add(serial, 0, idOf(serial));
  expect(list.heldBytes).toBeLessThan(610_000);
  for (let serial = 0; serial < 10_000; serial += 1) list.remove(serial);
  expect(list.heldBytes).toBeLessThan(1_000);
});

it('does not grow while entries come and go behind one that stays', () => {
  const list = new TombstoneList();
  list.add(0, 0, idOf(0));
  for (let serial = 1; serial < 10_000; serial += 1) {
    list.add(serial, 0, idOf(serial));
    list.remove(serial);
  }
  expect(list.heldBytes).toBeLessThan(1_000);
});
