import type { WriteEntry } from '../protocol/border.ts';
import { DiskReserve } from './disk-reserve.ts';

const MIB = 1_048_576;
const PUT = [{ key: 'k', value: 'x'.repeat(600_000) }];

it.each([
  ['a write beyond the reserve', { room: 32, used: 100, live: 100 }, PUT, true],
  ['a write into the reserve', { room: 31, used: 100, live: 100 }, PUT, false],
  ['the same write after deletes', { room: 31, used: 100, live: 90 }, PUT, true],
  ['a large value that may not fit in free pages', { room: 5, used: 100, live: 50 }, PUT, false],
  ['a small value that does', { room: 5, used: 100, live: 50 }, [{ key: 'k', value: '1' }], true],
  ['a delete in the reserve', { room: 1, used: 100, live: 100 }, deletes(1), true],
  ['more deletes than a commit has room for', { room: 20, used: 100, live: 100 }, deletes(1_000), false],
  ['a write to a small store', { room: 0, used: 1, live: 1 }, PUT, true],
  ['a write to a large store', { room: 2_300, used: 1e6, live: 1e6 }, PUT, true],
  [
    'a write that leaves no room for its lists of free pages',
    { room: 2_000, used: 1e6, live: 1e6 },
    PUT,
    false,
  ],
])('decides about %s', async (_, mebibytes, entries, isAccepted) => {
  expect(await accepts(reserveOf(mebibytes), entries)).toBe(isAccepted);
});

it('counts writes until they are answered', async () => {
  const reserve = reserveOf({ room: 32, used: 100, live: 100 });
  const first = accepts(reserve, PUT);
  const second = accepts(reserve, PUT);
  expect([await first, await second, await accepts(reserve, PUT)]).toEqual([true, false, true]);
});

function reserveOf({ room, used, live }: { room: number; used: number; live: number }): DiskReserve {
  return new DiskReserve({
    space: () => ({ roomBytes: room * MIB, usedBytes: used * MIB, liveBytes: live * MIB, leafBytes: 0 }),
    hasKey: () => true,
    clock: { monotonicMs: () => 0 },
  });
}

function accepts(reserve: DiskReserve, entries: readonly WriteEntry[]): Promise<boolean> {
  return reserve.guard(entries, () => Promise.resolve(true)).catch(() => false);
}

function deletes(count: number): WriteEntry[] {
  return Array.from({ length: count }, (_, n) => ({ key: `k${n}`, value: null }));
}
