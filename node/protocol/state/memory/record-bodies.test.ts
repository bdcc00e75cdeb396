import * as fc from 'fast-check';
import { runToEnd } from '../../cooperative-task.ts';
import { toStoredForm, StoredFormReader } from '../stored-form.ts';
import { computeContext } from '../context.ts';
import { mergeKey } from '../merge.ts';
import type { SignedRecord } from '../record.ts';
import { testIdentity, testRecord } from '../../../../test/support/records.ts';
import { volume } from '../../../../chaos/test/support/volume.ts';
import { RecordBodies, isBodyAvailable, type BodyReader } from './record-bodies.ts';
import { RecordStore } from './record-store.ts';

const SECRET = Uint8Array.of(1, 2, 3);
const AUTHOR = testIdentity(1);
const OPTIONS = { largeRecordThresholdBytes: 400, maxCachedBytes: 3_000 };

describe('a record store with the bodies of large records elsewhere', () => {
  it('answers as one that holds everything, however late the disk is', async () => {
    const step = fc.record({
      key: fc.constantFrom('a', 'b', 'c', 'd'),
      kind: fc.constantFrom('write', 'write', 'conflict', 'remove', 'flush', 'restart'),
      size: fc.constantFrom(0, 100, 600, 2_000),
    });
    await fc.assert(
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
          const live = whole.getLiveRecords(key);
          if (kind === 'remove') for (const { id } of live) remove(id);
          else if (kind === 'flush') disk.flush();
          else if (kind === 'restart') store = restarted(disk);
          else {
            const record = recordOf({ key, at: at + 1, size, seen: kind === 'write' ? live : [] });
            for (const one of [whole, store]) one.put(at, record);
            disk.put(at, record);
            for (const { id } of mergeKey(live, record).removed) remove(id);
          }
          expect(store.getLiveRecords(key)).toEqual(whole.getLiveRecords(key));
        }
        expect(store.count).toBe(whole.count);
        for (const { serial, read } of whole.iterateSummaries()) {
          const record = read();
          expect(store.findRecord(record.id)).toEqual(record);
          expect(store.hasRecord(record)).toBe(true);
          expect(store.findSerial(record.id)).toBe(serial);
          expect(store.getRecordsByDot(record.dot)).toEqual([record]);
        }
      }),
      { numRuns: volume(60, 400) },
    );
  });

  it('holds little of large records once the disk has them, and everything before', () => {
    const disk = new LazyDisk();
    const bodies = new RecordBodies(disk, OPTIONS);
    const store = new RecordStore(SECRET, null, bodies);
    for (let at = 0; at < 100; at += 1) {
      const record = recordOf({ key: `k${at}`, at: at + 1, size: 2_000, seen: [] });
      store.put(at, record);
      disk.put(at, record);
    }
    expect(bodies.heldBytes).toBeGreaterThan(200_000);
    disk.flush();
    store.put(100, recordOf({ key: 'last', at: 101, size: 2_000, seen: [] }));
    expect(bodies.heldBytes).toBeLessThanOrEqual(OPTIONS.maxCachedBytes);
    expect(store.getMemoryUse().liveBytes).toBeLessThan(101 * 100);
    expect(store.getLiveRecords('k0')[0]?.value).toHaveLength(2_002);
  });

  it('lets go of the others when the store has lost one', () => {
    const disk = new LazyDisk();
    const bodies = new RecordBodies(disk, OPTIONS);
    for (let at = 0; at < 100; at += 1) {
      const record = recordOf({ key: `k${at}`, at: at + 1, size: 2_000, seen: [] });
      if (at > 0) disk.put(at, record);
      disk.flush();
      bodies.add(at, record);
    }
    expect(bodies.heldBytes).toBeLessThan(2 * OPTIONS.maxCachedBytes);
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
    const [live] = store.getLiveRecords('k');
    expect(live).toMatchObject({ id: record.id, dot: record.dot, stamp: record.stamp, value: '' });
    expect(live === undefined || isBodyAvailable(live)).toBe(false);
    expect([store.has(record.id), store.hasRecord(record)]).toEqual([true, true]);
    expect(store.findRecord(record.id)).toBeNull();
    expect(store.remove(record.id)).toBe(0);
    expect(store.count).toBe(0);
  });

  it('shows a record again once somebody returns its bytes', () => {
    const disk = new LazyDisk();
    const record = recordOf({ key: 'k', at: 1, size: 2_000, seen: [] });
    disk.put(7, record);
    disk.flush();
    const bodies = new RecordBodies(disk, OPTIONS);
    const store = new RecordStore(SECRET, null, bodies);
    store.load(7, new StoredFormReader(toStoredForm(record)));
    runToEnd(store.finishLoading());
    disk.remove(7);
    disk.flush();
    expect([bodies.restoreIfLost(7, record), bodies.listLostIds()]).toEqual([false, []]);
    expect(store.getLiveRecords('k')[0]?.value).toBe('');
    expect(bodies.listLostIds()).toEqual([record.id]);
    expect([bodies.restoreIfLost(7, record), bodies.listLostIds()]).toEqual([true, []]);
    expect(store.getLiveRecords('k')).toEqual([record]);
  });

  it('offers every record that was found lost for repair, without a second read', () => {
    const bodies = new RecordBodies(new LazyDisk(), OPTIONS);
    const records = Array.from({ length: 300 }, (_, at) =>
      recordOf({ key: `k${at}`, at: at + 1, size: 500, seen: [] }),
    );
    for (const [serial, { id }] of records.entries()) bodies.read(serial, id);
    bodies.remove(0);
    expect([bodies.lostCount, bodies.listLostIds(280, 2)]).toEqual([
      299,
      [records[281]?.id, records[282]?.id],
    ]);
    expect(records.filter((record, serial) => bodies.restoreIfLost(serial, record))).toHaveLength(299);
    expect(bodies.listLostIds()).toEqual([]);
  });
});

/** A disk that has what was put only after `flush`. */
class LazyDisk implements BodyReader {
  readonly #kept = new Map<number, Uint8Array>();
  #waiting: (() => void)[] = [];

  put(serial: number, record: SignedRecord): void {
    this.#waiting.push(() => this.#kept.set(serial, toStoredForm(record)));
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
  return new RecordStore(SECRET, null, new RecordBodies(disk, OPTIONS));
}

function restarted(disk: LazyDisk): RecordStore {
  disk.flush();
  const store = storeOn(disk);
  for (const [serial, bytes] of disk.records()) {
    const kept = new StoredFormReader(bytes);
    store.load(serial, kept);
  }
  for (const { serial, record } of runToEnd(store.finishLoading())) store.put(serial, record);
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
    context: computeContext(seen),
    stamp: { wallMs: at, counter: 0 },
  });
}
