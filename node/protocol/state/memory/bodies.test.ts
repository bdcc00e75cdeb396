import fc from 'fast-check';
import { runToEnd } from '../../cooperative-task.ts';
import { keptForm, KeptRecord } from '../kept-record.ts';
import { contextOf } from '../context.ts';
import { mergeKey } from '../merge.ts';
import type { SignedRecord } from '../record.ts';
import { testIdentity, testRecord } from '../../../../test/support/records.ts';
import { volume } from '../../../../chaos/test/support/volume.ts';
import { Bodies, isWhole, type BodyReader } from './bodies.ts';
import { RecordStore } from './record-store.ts';

const SECRET = Uint8Array.of(1, 2, 3);
const AUTHOR = testIdentity(1);
const OPTIONS = { packedBytesMax: 400, youngBytesMax: 3_000 };

describe('a record store with the bodies of large records elsewhere', () => {
  it('answers as one that holds everything, however late the disk is', () => {
    const step = fc.record({
      key: fc.constantFrom('a', 'b', 'c', 'd'),
      kind: fc.constantFrom('write', 'write', 'conflict', 'remove', 'flush', 'restart'),
      size: fc.constantFrom(0, 100, 600, 2_000),
    });
    fc.assert(
      fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
        const disk = new LazyDisk();
        const whole = new RecordStore(SECRET);
        let store = storeOn(disk);
        const remove = (id: SignedRecord['id']): void => {
          const serial = whole.remove(id);
          expect(store.remove(id)).toBe(serial);
          if (serial !== null) disk.remove(serial);
        };
        for (const [at, { key, kind, size }] of steps.entries()) {
          const live = whole.live(key);
          if (kind === 'remove') for (const { id } of live) remove(id);
          else if (kind === 'flush') disk.flush();
          else if (kind === 'restart') store = restarted(disk);
          else {
            const record = recordOf({ key, at: at + 1, size, seen: kind === 'write' ? live : [] });
            for (const one of [whole, store]) one.put(at, record);
            disk.put(at, record);
            for (const { id } of mergeKey(live, record).removed) remove(id);
          }
          expect(store.live(key)).toEqual(whole.live(key));
        }
        expect(store.count).toBe(whole.count);
        for (const { serial, read } of whole.heads()) {
          const record = read();
          expect(store.record(record.id)).toEqual(record);
          expect(store.holds(record)).toBe(true);
          expect(store.serialOf(record.id)).toBe(serial);
          expect(store.ofDot(record.dot)).toEqual([record]);
        }
      }),
      { numRuns: volume(60, 400) },
    );
  });

  it('holds little of large records once the disk has them, and everything before', () => {
    const disk = new LazyDisk();
    const bodies = new Bodies(disk, OPTIONS);
    const store = new RecordStore(SECRET, null, bodies);
    for (let at = 0; at < 100; at += 1) {
      const record = recordOf({ key: `k${at}`, at: at + 1, size: 2_000, seen: [] });
      store.put(at, record);
      disk.put(at, record);
    }
    expect(bodies.heldBytes).toBeGreaterThan(200_000);
    disk.flush();
    store.put(100, recordOf({ key: 'last', at: 101, size: 2_000, seen: [] }));
    expect(bodies.heldBytes).toBeLessThanOrEqual(OPTIONS.youngBytesMax);
    expect(store.memory().liveBytes).toBeLessThan(101 * 100);
    expect(store.live('k0')[0]?.value).toHaveLength(2_002);
  });

  it('lets go of the others when the store has lost one', () => {
    const disk = new LazyDisk();
    const bodies = new Bodies(disk, OPTIONS);
    for (let at = 0; at < 100; at += 1) {
      const record = recordOf({ key: `k${at}`, at: at + 1, size: 2_000, seen: [] });
      if (at > 0) disk.put(at, record);
      disk.flush();
      bodies.add(at, record);
    }
    expect(bodies.heldBytes).toBeLessThan(2 * OPTIONS.youngBytesMax);
  });

  it('knows a record whose bytes are lost, and neither shows nor gives it', () => {
    const disk = new LazyDisk();
    const record = recordOf({ key: 'k', at: 1, size: 2_000, seen: [] });
    const other = recordOf({ key: 'k', at: 2, size: 2_000, seen: [] });
    disk.put(0, record);
    disk.flush();
    const store = restarted(disk);
    // Something else lies under its serial.
    disk.put(0, other);
    disk.flush();
    const [live] = store.live('k');
    expect(live).toMatchObject({ id: record.id, dot: record.dot, stamp: record.stamp, value: '' });
    expect(live === undefined || isWhole(live)).toBe(false);
    expect([store.has(record.id), store.holds(record)]).toEqual([true, true]);
    expect(store.record(record.id)).toBeNull();
    expect(store.remove(record.id)).toBe(0);
    expect(store.count).toBe(0);
  });

  it('shows a record again once somebody returns its bytes', () => {
    const disk = new LazyDisk();
    const record = recordOf({ key: 'k', at: 1, size: 2_000, seen: [] });
    disk.put(7, record);
    disk.flush();
    const bodies = new Bodies(disk, OPTIONS);
    const store = new RecordStore(SECRET, null, bodies);
    store.load(7, new KeptRecord(keptForm(record)));
    runToEnd(store.loaded());
    disk.remove(7);
    disk.flush();
    expect([bodies.heal(7, record), bodies.lost()]).toEqual([false, []]);
    expect(store.live('k')[0]?.value).toBe('');
    expect(bodies.lost()).toEqual([record.id]);
    expect([bodies.heal(7, record), bodies.lost()]).toEqual([true, []]);
    expect(store.live('k')).toEqual([record]);
  });

  it('offers every record that was found lost for repair, without a second read', () => {
    const bodies = new Bodies(new LazyDisk(), OPTIONS);
    const records = Array.from({ length: 300 }, (_, at) =>
      recordOf({ key: `k${at}`, at: at + 1, size: 500, seen: [] }),
    );
    for (const [serial, { id }] of records.entries()) bodies.read(serial, id);
    bodies.remove(0);
    expect([bodies.lostCount, bodies.lost(280, 2)]).toEqual([299, [records[281]?.id, records[282]?.id]]);
    expect(records.filter((record, serial) => bodies.heal(serial, record))).toHaveLength(299);
    expect(bodies.lost()).toEqual([]);
  });
});

/** A disk that has what was put only after `flush`. */
class LazyDisk implements BodyReader {
  readonly #kept = new Map<number, Uint8Array>();
  #waiting: (() => void)[] = [];

  put(serial: number, record: SignedRecord): void {
    this.#waiting.push(() => this.#kept.set(serial, keptForm(record)));
  }

  remove(serial: number): void {
    this.#waiting.push(() => this.#kept.delete(serial));
  }

  flush(): void {
    for (const change of this.#waiting.splice(0)) change();
  }

  read(serial: number): Uint8Array | null {
    return this.#kept.get(serial) ?? null;
  }

  records(): readonly (readonly [number, Uint8Array])[] {
    return [...this.#kept].sort(([a], [b]) => a - b);
  }
}

function storeOn(disk: LazyDisk): RecordStore {
  return new RecordStore(SECRET, null, new Bodies(disk, OPTIONS));
}

function restarted(disk: LazyDisk): RecordStore {
  disk.flush();
  const store = storeOn(disk);
  for (const [serial, bytes] of disk.records()) {
    const kept = new KeptRecord(bytes);
    store.load(serial, kept);
  }
  for (const { serial, record } of runToEnd(store.loaded())) store.put(serial, record);
  return store;
}

function recordOf(write: {
  readonly key: string;
  readonly at: number;
  readonly size: number;
  readonly seen: readonly SignedRecord[];
}): SignedRecord {
  const { key, at, size, seen } = write;
  return testRecord({
    author: AUTHOR,
    key,
    value: JSON.stringify('v'.repeat(size)),
    sequence: at,
    context: contextOf(seen),
    stamp: { wallMs: at, counter: 0 },
  });
}
