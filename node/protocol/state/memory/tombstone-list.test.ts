import fc from 'fast-check';
import type { RecordId } from '../../ids.ts';
import { TombstoneList } from './tombstone-list.ts';

const idOf = (slot: number): RecordId => slot.toString(16).padStart(64, 'a') as RecordId;

it('behaves like a sorted map', () => {
  const step = fc.tuple(fc.constantFrom('add', 'add', 'remove', 'sweep'), fc.nat(200), fc.nat(80));
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const list = new TombstoneList();
      const model = new Map<number, number>();
      const remove = (slot: number): void => {
        list.remove(slot);
        model.delete(slot);
      };
      for (const [kind, from, count] of steps) {
        const slots = Array.from({ length: count }, (_, n) => from + 2 * n);
        if (kind === 'remove') slots.forEach(remove);
        else if (kind === 'add') {
          for (const slot of slots) list.add(slot, from, idOf(slot));
          for (const slot of slots) model.set(slot, from);
        } else {
          for (const at of list.places()) if (list.slotAt(at) < 2 * from) remove(list.slotAt(at));
          expect(Math.min(...model.keys())).toBeGreaterThanOrEqual(2 * from);
          list.trim();
        }
        const entries = Array.from(list.places(), (at) => [
          list.slotAt(at),
          list.wallMsAt(at),
          list.idAt(at),
        ]);
        const sorted = [...model].sort(([a], [b]) => a - b);
        expect(entries.join()).toBe(sorted.map(([slot, wallMs]) => [slot, wallMs, idOf(slot)]).join());
        expect(list.count).toBe(model.size);
      }
    }),
  );
});

it('takes at most 61 bytes for an entry, and gives them back', () => {
  const list = new TombstoneList();
  for (let slot = 0; slot < 10_000; slot += 1) list.add(slot, 0, idOf(slot));
  expect(list.heldBytes).toBeLessThan(610_000);
  for (let slot = 0; slot < 10_000; slot += 1) list.remove(slot);
  expect(list.heldBytes).toBeLessThan(1_000);
});

it('does not grow while entries come and go behind one that stays', () => {
  const list = new TombstoneList();
  list.add(0, 0, idOf(0));
  for (let slot = 1; slot < 10_000; slot += 1) {
    list.add(slot, 0, idOf(slot));
    list.remove(slot);
  }
  expect(list.heldBytes).toBeLessThan(1_000);
});
