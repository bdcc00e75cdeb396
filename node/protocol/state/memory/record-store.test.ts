import { runToEnd } from '../../cooperative-task.ts';
import * as fc from 'fast-check';
import { countCalls } from '../../../test/support/count-calls.ts';
import { toStoredForm, StoredFormReader } from '../stored-form.ts';
import { ALL_KEYS, createRangeAfterKey, createPrefixRange, type KeyRange } from '../key-range.ts';
import { computeContext } from '../context.ts';
import { mergeKey } from '../merge.ts';

import { decodeRecord, signRecord, type SignedRecord, type VerifiedRecord } from '../record.ts';
import { FingerprintMap } from './fingerprint-map.ts';
import { RecordIndex } from './record-index.ts';
import { RecordStore } from './record-store.ts';
import { testIdentity, testRecord } from '../../../../test/support/records.ts';
import { itInFull, volume } from '../../../../chaos/test/support/volume.ts';

const AUTHORS = [1, 2, 3].map(testIdentity);
const SECRET = Uint8Array.of(1, 2, 3);
/** Keys whose bytes order differs from their UTF-16 order, prefixes of one another, NULs, and shared beginnings. */
const KEYS = [
  'a',
  'a\0',
  'a\0\0',
  'a\0\0\0\0',
  'ab',
  'b',
  'é',
  '￿',
  '𝒳',
  'key-000',
  'key-001',
  'x'.repeat(512),
];

describe('record store', () => {
  it.each([0, 1_800_000_000_000, 2 ** 48 - 1])('keeps the expiry time %d', (expiresAt) => {
    const store = new RecordStore(SECRET);
    const author = testIdentity(1);
    const record = testRecord({ author, expiresAt });
    store.put(1, record);
    expect(Array.from(store.iterateSummaries(), ({ read }) => read())).toEqual([record]);
    expect(store.hasRecord(record)).toBe(true);
    expect(store.hasRecord(testRecord({ author, expiresAt: 5 }))).toBe(false);
  });

  it('caches no record that lies in shared memory', () => {
    const store = new RecordStore(SECRET);
    for (const [at, key] of ['a', 'b'].entries()) {
      const author = testIdentity(1);
      const dot = { author: author.id, sequence: at + 1 };
      const fields = { key, value: '1', dot, context: [], stamp: { wallMs: 1, counter: 0 } };
      const record = signRecord(fields, (bytes) => author.sign(bytes));
      const storedForm = Buffer.from(toStoredForm(record));
      store.put(at + 1, { ...record, storedForm, bytes: storedForm.subarray(-record.bytes.length) });
      store.getLiveRecords('another');
      store.getLiveRecords(key);
    }
    expect(store.getLiveRecords('a')[0]?.bytes.buffer.byteLength).toBeLessThan(1_000);
  });

  it.each([2, 3])('caches no shared memory for a conflict of %i records', (count) => {
    const store = new RecordStore(SECRET);
    const records = AUTHORS.slice(0, count).map((author) => testRecord({ author, key: 'a' }));
    for (const [at, record] of records.entries()) {
      const storedForm = Buffer.from(toStoredForm(record));
      store.put(at + 1, { ...record, storedForm, bytes: storedForm.subarray(-record.bytes.length) });
    }
    store.put(9, testRecord({ author: testIdentity(9), key: 'b' }));
    const live = store.getLiveRecords('a');
    for (const { bytes } of live) expect(bytes.buffer.byteLength).toBeLessThan(1_000);
    expect(new Set(live)).toEqual(new Set(records));
  });

  it('searches the index once for a key that exists', () => {
    const store = new RecordStore(SECRET);
    store.put(1, testRecord({ author: testIdentity(1), key: 'a' }));
    store.hasKey('another');
    const askTwice = (): boolean => store.hasKey('a') && store.hasValue('a');
    expect(countCalls(FingerprintMap.prototype, 'first', askTwice)).toBe(1);
  });

  it('answers as a map of plain objects does, whatever comes and goes', async () => {
    await fc.assert(
      fc.property(fc.array(step(), { maxLength: 120 }), (steps) => {
        const store = new RecordStore(SECRET);
        const model = new Model();
        for (const [at, { key, author, kind, size }] of steps.entries()) {
          const live = model.live(key);
          if (kind === 'list') {
            const range = [
              createRangeAfterKey(key),
              { from: null, to: Buffer.from(key) },
              createPrefixRange(key),
            ][at % 3];
            expect([...store.iterateKeys(range, size < 2)]).toEqual(model.keysIn(range, size < 2));
          } else if (kind === 'remove') {
            for (const { id } of live) expect(store.remove(id)).toBe(model.remove(id));
          } else {
            const record = nextRecord(author, key, kind === 'replace' ? live : [], at + 1, size);
            const { removed } = mergeKey(live, record);
            const only = live.length === 1 && size % 2 === 0 ? removed[0] : undefined;
            model.put(at, record);
            if (only === undefined) store.put(at, record);
            for (const { id } of removed)
              expect(only ? store.replace(only, { serial: at, record }) : store.remove(id)).toBe(
                model.remove(id),
              );
          }
          expect(store.getLiveRecords(key)).toEqual(model.live(key));
        }
        expectSame(store, model);
      }),
      { numRuns: volume(40, 150) },
    );
  });

  it('loads the same as putting one by one, without further records of a key', async () => {
    const written = fc.record({
      key: fc.constantFrom(...KEYS),
      author: fc.nat(1),
      sequence: fc.integer({ min: 1, max: 9 }),
    });
    await fc.assert(
      fc.property(fc.array(written, { maxLength: 60 }), (writes) => {
        const records = writes.map(({ key, author, sequence }, at) =>
          testRecord({
            author: AUTHORS[author] ?? testIdentity(9),
            key,
            value: `${at}`,
            sequence,
            stamp: { wallMs: at, counter: 0 },
          }),
        );
        const stored = records.map((record, serial) => ({ serial, record }));
        const isFirst = stored.map(
          ({ record }, at) => records.findIndex(({ key }) => key === record.key) === at,
        );
        const model = new Model();
        for (const { serial, record } of stored.filter((_, at) => isFirst[at])) model.put(serial, record);

        const store = new RecordStore(SECRET);
        for (const { serial, record } of stored)
          store.load(serial, new StoredFormReader(toStoredForm(record)));
        const left = [...runToEnd(store.finishLoading())];
        expect(left.map(({ serial }) => serial)).toEqual(
          stored.flatMap(({ serial }, at) => (isFirst[at] ? [] : [serial])),
        );
        for (const { record, serial } of left) expect(record).toEqual(records[serial]);
        expect(store.count).toBe([...model.entries()].length);
        expect([...store.iterateKeys()]).toEqual(model.keysIn());
        for (const { serial, record } of left) {
          store.put(serial, record);
          model.put(serial, record);
        }
        for (const { record } of model.entries())
          expect(store.getLiveRecords(record.key)).toEqual(model.live(record.key));
        for (const { id } of records) expect(store.remove(id)).toBe(model.remove(id));
        expect(store.getMemoryUse()).toMatchObject({ recordCount: 0, liveBytes: 0 });
      }),
      { numRuns: volume(60, 300) },
    );
  });

  it('returns an equal record to the one that was put', () => {
    const context = AUTHORS.map(({ id }, at) => ({ author: id, sequence: 2 ** (17 * at + 2) })).sort((a, b) =>
      a.author < b.author ? -1 : 1,
    );
    const stamp = { wallMs: 2 ** 48 - 1, counter: 65_535 };
    const [author] = AUTHORS;
    if (author === undefined) return;
    const records = [
      testRecord({ author, sequence: Number.MAX_SAFE_INTEGER, context, stamp }),
      testRecord({ author, key: 'gone', value: null, sequence: 2 ** 32 }),
      testRecord({ author, key: '𝒳é\0', value: '"𝒳é\\u0000"', sequence: 3 }),
      testRecord({ author, key: 'k'.repeat(512), value: JSON.stringify('v'.repeat(65_534)), sequence: 4 }),
    ];
    const store = new RecordStore(SECRET);
    for (const [serial, record] of records.entries()) store.put(Number.MAX_SAFE_INTEGER - serial, record);
    for (const [serial, record] of records.entries()) {
      expect(store.findRecord(record.id)).toStrictEqual(record);
      expect(store.findRecord(record.id)).toStrictEqual(decodeRecord(record.bytes));
      expect(store.findSerial(record.id)).toBe(Number.MAX_SAFE_INTEGER - serial);
    }
  });

  it('returns all records of one dot, on one key or on several', () => {
    const store = new RecordStore(SECRET);
    const [author, other] = AUTHORS;
    if (author === undefined || other === undefined) return;
    const twins = ['a', 'a', 'b'].map((key, at) =>
      testRecord({ author, key, value: `${at}`, sequence: 2 ** 40 }),
    );
    for (const [serial, record] of twins.entries()) store.put(serial, record);
    store.put(9, testRecord({ author: other, key: 'a', sequence: 2 ** 40 }));
    const idsOf = (): readonly string[] =>
      store
        .getRecordsByDot({ author: author.id, sequence: 2 ** 40 })
        .map(({ id }) => id)
        .sort();
    expect(idsOf()).toEqual(twins.map(({ id }) => id).sort());
    for (const [serial, { id }] of twins.slice(0, 2).entries()) expect(store.remove(id)).toBe(serial);
    expect(idsOf()).toEqual(twins.slice(2).map(({ id }) => id));
    expect(store.getRecordsByDot({ author: author.id, sequence: 2 ** 40 + 1 })).toEqual([]);
    expect(store.getRecordsByDot({ author: author.id, sequence: 2 ** 8 })).toEqual([]);
  });

  it('does not confuse a lone surrogate with its replacement character', () => {
    const store = new RecordStore(SECRET);
    const record = nextRecord(0, 'a\ufffd', [], 1, 1);
    store.put(1, record);
    expect(store.getLiveRecords('a\ud800')).toEqual([]);
    expect(store.getLiveRecords('a\ufffd')).toEqual([record]);
  });

  it('recognises a record by its bytes, and the same fact with another signature', () => {
    const store = new RecordStore(SECRET);
    const held = testRecord({ author: testIdentity(1), value: `"${'x'.repeat(2_000)}"` });
    const bytes = Uint8Array.from(held.bytes);
    bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
    const absent = testRecord({ author: testIdentity(1), key: 'other' });
    expect(store.hasRecord(held)).toBe(false);
    store.put(1, held);
    expect([held, { ...held, bytes }, absent].map((record) => store.hasRecord(record))).toEqual([
      true,
      true,
      false,
    ]);
  });

  it('returns an object that exists already only when it equals the stored record', () => {
    const flipped = (record: SignedRecord): SignedRecord => {
      const bytes = Uint8Array.from(record.bytes);
      bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
      return { ...record, bytes };
    };
    const author = testIdentity(1);
    const context = [{ author: testIdentity(2).id, sequence: 3 }];
    const held = testRecord({ author, key: 'é', value: '"x"', sequence: 7, context });
    const other = { author, key: 'é', value: '"x"', sequence: 7, context };
    const impostors = [
      testRecord({ ...other, key: 'e' }),
      testRecord({ ...other, value: '"y"' }),
      testRecord({ ...other, value: null }),
      testRecord({ ...other, context: [] }),
      testRecord({ ...other, context: [{ author: testIdentity(2).id, sequence: 4 }] }),
      testRecord({ ...other, stamp: { wallMs: 1001, counter: 0 } }),
      testRecord({ ...other, stamp: { wallMs: 1000, counter: 1 } }),
      testRecord({ ...other, sequence: 8 }),
      testRecord({ ...other, author: testIdentity(3) }),
      flipped(held),
    ];
    const twin = structuredClone(held) as SignedRecord;
    for (const sharedRecords of [twin, ...impostors]) {
      const store = new RecordStore(SECRET, () => sharedRecords);
      store.put(1, held);
      // What was put last is shown as it is; this is put after it.
      const next = testRecord({ author: testIdentity(4), key: 'next' });
      store.put(2, next);
      const shown = store.findRecord(held.id);
      expect(shown).toEqual(held);
      expect(shown === sharedRecords).toBe(sharedRecords === twin);
    }
  });

  it('wastes at most a twelfth and one and a half slabs, through any churn', () => {
    const slabBytes = 1_048_576;
    const store = new RecordStore(SECRET);
    const model = new Model();
    const values = [10, 100, 3_000, 40_000];
    const random = generator(7);
    for (let serial = 1; serial <= 3_000; serial++) {
      // Waves: the store fills up, then all but a few of it goes.
      const isEbb = serial % 1_000 > 750;
      const usualRemovals = serial % 3 === 0 ? 1 : 0;
      const gone = [...model.ids()].slice(0, isEbb ? 4 : usualRemovals);
      for (const id of gone) expect(store.remove(id)).toBe(model.remove(id));
      const size = values[Math.floor(random() ** 4 * values.length)] ?? 10;
      const record = nextRecord(serial % 3, `key-${serial}`, [], serial, size);
      store.put(serial, record);
      model.put(serial, record);
      const { heldBytes, liveBytes } = store.getMemoryUse();
      expect(heldBytes).toBeLessThanOrEqual((12 / 11) * liveBytes + 1.5 * slabBytes);
    }
    expectSame(store, model);
    for (const id of model.ids()) store.remove(id);
    expect(store.getMemoryUse()).toMatchObject({ recordCount: 0, liveBytes: 0 });
    expect(store.getMemoryUse().heldBytes).toBeLessThanOrEqual(slabBytes);
  });

  it('finds each record after it was moved, even when records share a dot or a key', async () => {
    const step = fc.record({
      key: fc.constantFrom(...KEYS),
      sequence: fc.integer({ min: 1, max: 3 }),
      size: fc.constantFrom(1, 300, 1_500),
      gone: fc.nat(),
    });
    await fc.assert(
      fc.property(fc.array(step, { minLength: 40, maxLength: 120 }), (steps) => {
        const store = new RecordStore(SECRET);
        const model = new Model();
        for (const [serial, { key, sequence, size, gone }] of steps.entries()) {
          const value = JSON.stringify(`${serial}`.padEnd(size));
          const stamp = { wallMs: 1_000 + serial, counter: 0 };
          const record = testRecord({ author: testIdentity(1), key, value, sequence, stamp });
          store.put(serial, record);
          model.put(serial, record);
          const ids = [...model.ids()];
          const id = ids[gone % ids.length];
          if (ids.length > 20 && id !== undefined) expect(store.remove(id)).toBe(model.remove(id));
        }
        for (const { serial, record } of model.entries()) {
          expect(store.findRecord(record.id)).toEqual(record);
          expect(store.findSerial(record.id)).toBe(serial);
          expect(store.getLiveRecords(record.key)).toEqual(model.live(record.key));
        }
        for (const id of model.ids()) expect(store.remove(id)).not.toBeNull();
        expect(store.getMemoryUse()).toMatchObject({ recordCount: 0, liveBytes: 0 });
      }),
      { numRuns: volume(8, 25) },
    );
  });

  it('finds and removes records whose ids have the same fingerprint', () => {
    const ofId = import.meta.jest.spyOn(RecordIndex.prototype, 'computeIdFingerprint');
    ofId.mockImplementation((id) => (id < '8' ? 7 : 2 ** 32 - 1));
    try {
      const store = new RecordStore(SECRET);
      const records = KEYS.flatMap((key, at) =>
        [0, 1].map((author) => nextRecord(author, key, [], at + 1, 1)),
      );
      for (const [serial, record] of records.entries()) store.put(serial, record);
      for (const { id } of records) expect(store.findRecord(id)?.id).toBe(id);
      for (const { id } of records) if (id < '8') store.remove(id);
      expect(records.map(({ id }) => store.has(id))).toEqual(records.map(({ id }) => id >= '8'));
    } finally {
      ofId.mockRestore();
    }
  });

  itInFull('lists in order while keys come and go between the pages, few or many', () => {
    const store = new RecordStore(SECRET);
    const model = new Model();
    const random = generator(11);
    const add = (serial: number): void => {
      const record = nextRecord(0, `${Math.floor(random() * 36 ** 4).toString(36)}/${serial}`, [], serial, 1);
      store.put(serial, record);
      model.put(serial, record);
    };
    let serial = 0;
    for (const [more, fewer] of [
      [3000, 0],
      [50, 60],
      [0, 300],
      [2500, 0],
      [10, 2000],
      [0, 0],
    ] as const) {
      for (let i = 0; i < more; i++) add((serial += 1));
      for (const id of [...model.ids()].slice(0, fewer)) expect(store.remove(id)).toBe(model.remove(id));
      expect([...store.iterateKeys()]).toEqual(model.keysIn());
      expect([...store.iterateKeys(createRangeAfterKey('h'))]).toEqual(
        model.keysIn(createRangeAfterKey('h')),
      );
    }
    expectSame(store, model);
  });
});

/** What the store does, in the plainest way. */
class Model {
  readonly #records = new Map<string, { readonly serial: number; readonly record: SignedRecord }>();

  put(serial: number, record: SignedRecord): void {
    this.#records.set(record.id, { serial, record });
  }

  remove(id: string): number | null {
    const serial = this.#records.get(id)?.serial ?? null;
    this.#records.delete(id);
    return serial;
  }

  live(key: string): readonly SignedRecord[] {
    const records = [...this.#records.values()].map(({ record }) => record);
    return records.filter((record) => record.key === key).sort((a, b) => b.stamp.wallMs - a.stamp.wallMs);
  }

  keysIn({ from, to }: KeyRange = ALL_KEYS, isReverse = false): readonly string[] {
    const keys = new Set([...this.#records.values()].map(({ record }) => record.key));
    const inOrder = [...keys].map((key) => Buffer.from(key)).sort((a, b) => a.compare(b));
    if (isReverse) inOrder.reverse();
    return inOrder
      .filter((key) => (from === null || key.compare(from) >= 0) && (to === null || key.compare(to) < 0))
      .map(String);
  }

  *ids(): Generator<SignedRecord['id']> {
    for (const { record } of this.#records.values()) yield record.id;
  }

  *entries(): Generator<{ readonly serial: number; readonly record: SignedRecord }> {
    yield* this.#records.values();
  }
}

function expectSame(store: RecordStore, model: Model): void {
  let count = 0;
  for (const { serial, record } of model.entries()) {
    expect(store.findRecord(record.id)).toEqual(record);
    expect(store.findSerial(record.id)).toBe(serial);
    expect(store.getRecordsByDot(record.dot)).toEqual([record]);
    expect(store.hasValue(record.key)).toBe(store.getLiveRecords(record.key)[0]?.value !== null);
    count += 1;
  }
  const keys = model.keysIn();
  expect([store.count, store.keyCount]).toEqual([count, keys.length]);
  expect([...store.iterateKeys()]).toEqual(keys);
}

function nextRecord(
  author: number,
  key: string,
  seen: readonly SignedRecord[],
  at: number,
  size: number,
): VerifiedRecord {
  const by = AUTHORS[author] ?? testIdentity(9);
  const value = JSON.stringify('v'.repeat(size));
  return testRecord({
    author: by,
    key,
    value,
    sequence: at,
    context: computeContext(seen),
    stamp: { wallMs: at, counter: 0 },
  });
}

function step() {
  return fc.record({
    key: fc.constantFrom(...KEYS),
    author: fc.nat(2),
    kind: fc.constantFrom('replace', 'replace', 'conflict', 'remove', 'list'),
    size: fc.constantFrom(0, 1, 2, 3, 500),
  });
}

/** Numbers from 0 to 1, the same for the same seed. */
function generator(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}
