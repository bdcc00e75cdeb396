import { setImmediate } from 'node:timers/promises';
import { testIdentity } from '../../test/support/records.ts';
import type { WriteEntry } from '../protocol/inputs-effects.ts';
import { getAuditEndKey } from '../protocol/members/audit-end.ts';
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
  ['more deletes than a flush has room for', { room: 20, used: 100, live: 100 }, deletes(1_000), false],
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

describe('members’ records', () => {
  const large = { key: 'k', value: '1', bytes: new Uint8Array(600_000) };
  const small = { key: 'k', value: '1', bytes: new Uint8Array(200) };

  it('count until they are durable', async () => {
    const reserve = reserveOf({ room: 32, used: 100, live: 100 });
    const durable = Promise.withResolvers<boolean>();
    reserve.setDriver({ waitForFlush: () => durable.promise, waitForScheduledFlush: () => durable.promise });
    expect(reserve.tryReserve(large)).toBe(true);
    await setImmediate();
    expect([reserve.tryReserve(large), await accepts(reserve, PUT)]).toEqual([false, false]);
    durable.resolve(true);
    await setImmediate();
    expect(reserve.tryReserve(large)).toBe(true);
  });

  it('are not refused near the limit because earlier ones wait for a deferred flush', async () => {
    const reserve = reserveOf({ room: 32, used: 100, live: 100 });
    let flush = Promise.withResolvers<boolean>();
    const waitForFlush = (): boolean => {
      flush.resolve(true);
      flush = Promise.withResolvers();
      return true;
    };
    reserve.setDriver({ waitForFlush, waitForScheduledFlush: () => flush.promise });
    for (let step = 0; step < 200; step += 1) {
      expect(reserve.tryReserve(small)).toBe(true);
      await setImmediate();
    }
  });

  it('may use the reserve under reserved keys', () => {
    const reserve = reserveOf({ room: 5, used: 100, live: 100 });
    const reserved = { ...small, key: getAuditEndKey(testIdentity(1).id) };
    expect([reserve.tryReserve(small), reserve.tryReserve(reserved)]).toEqual([false, true]);
  });

  it('are requested again when a sixteenth of the store fits, not when one record does', () => {
    const disk = { room: 31, used: 100, live: 100 };
    const reserve = reserveOf(disk);
    reserve.tryReserve(large);
    const roomy = [31, 36, 38].map((room) => {
      disk.room = room;
      return reserve.hasHeadroom();
    });
    expect(roomy).toEqual([false, false, true]);
  });

  it.each([
    ['small', small, true],
    ['large', large, false],
  ])(
    'that are %s are requested again for scattered free pages only if they fit in one',
    (_, record, hasHeadroom) => {
      const disk = { room: 8, used: 100, live: 100 };
      const reserve = reserveOf(disk);
      expect(reserve.tryReserve(record)).toBe(false);
      disk.live = 50;
      expect(reserve.hasHeadroom()).toBe(hasHeadroom);
    },
  );
});

function reserveOf(disk: { room: number; used: number; live: number }): DiskReserve {
  return new DiskReserve({
    describeHowToFreeSpace: () => 'Delete keys.',
    measureSpace: () => ({
      roomBytes: disk.room * MIB,
      usedBytes: disk.used * MIB,
      liveBytes: disk.live * MIB,
      leafBytes: 0,
    }),
    hasKey: () => true,
    clock: { getMonotonicMs: () => 0 },
  });
}

function accepts(reserve: DiskReserve, entries: readonly WriteEntry[]): Promise<boolean> {
  return reserve.writeIfSpaceAllows(entries, () => Promise.resolve(true)).catch(() => false);
}

function deletes(count: number): WriteEntry[] {
  return Array.from({ length: count }, (_, n) => ({ key: `k${n}`, value: null }));
}
