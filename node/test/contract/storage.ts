/**
 * What every store promises (node/ports.ts, `Storage`). Each implementation runs through this suite with a small world
 * that can restart it and damage what it kept.
 */
import { poll } from '../../../chaos/core/util/poll.ts';
import type { Storage, StoreBatch, StoreFault } from '../../ports.ts';
import { StorageCorruptError, StorageFailedError } from '../../errors.ts';

export interface StorageWorld {
  /** Opens the store over what earlier ones left. */
  open(): Promise<Storage>;
  /** Flips one bit of the value kept under this serial, behind a closed store's back. */
  damage(serial: number, bytes: Uint8Array): Promise<void>;
  /** Takes the value out of a closed store, so that nothing is left of it. */
  lose(serial: number): Promise<void>;
  dispose(): Promise<void>;
}

export function describeStorage(name: string, makeWorld: () => Promise<StorageWorld>): void {
  describe(name, () => {
    let world: StorageWorld;
    let storage: Storage;
    beforeEach(async () => {
      world = await makeWorld();
      storage = await world.open();
    });
    afterEach(async () => {
      await storage.close();
      await world.dispose();
    });
    const reopen = async (): Promise<void> => {
      await storage.close();
      storage = await world.open();
    };

    it('starts with nothing', () => {
      expect(dump(storage)).toEqual({ meta: null, records: [] });
    });

    it('gives back after a restart what was written, in serial order', async () => {
      await storage.write(batch(1, { 7: 'seven', 300: 'three hundred', 0: 'zero' }));
      await storage.write(batch(2, { 65_536: 'big', 8: '' }));
      await reopen();
      expect(dump(storage)).toEqual({
        meta: { sequence: 2, wallMs: 1002, counter: 0, metadata: null },
        records: [
          [0, 'zero'],
          [7, 'seven'],
          [8, ''],
          [300, 'three hundred'],
          [65_536, 'big'],
        ],
      });
    });

    it('replaces and removes', async () => {
      await storage.write(batch(1, { 1: 'one', 2: 'two', 3: 'three' }));
      await storage.write(batch(2, { 1: 'uno' }, [2, 999]));
      await reopen();
      expect(dump(storage).records).toEqual([
        [1, 'uno'],
        [3, 'three'],
      ]);
    });

    it('reads one record after the other while others are written, each once it is there', async () => {
      const texts = Array.from({ length: 40 }, (_, serial) => `${serial} `.repeat(5_000));
      const read = (serial: number): string | null => {
        const bytes = storage.read(serial);
        return bytes === null ? null : Buffer.from(bytes).toString('utf8');
      };
      for (const [serial, text] of texts.entries()) {
        await storage.write(batch(serial, { [serial]: text }));
        for (const known of [0, serial >> 1, serial]) expect([null, texts[known]]).toContain(read(known));
      }
      expect(await poll(async () => read(39), { everyMs: 5, budgetMs: 5_000 })).toBe(texts[39]);
      expect(texts.map((_, serial) => read(serial))).toEqual(texts);
      expect(read(40)).toBeNull();
      await storage.write(batch(41, {}, [3]));
      const isGone = async (): Promise<true | null> => (read(3) === null ? true : null);
      expect(await poll(isGone, { everyMs: 5, budgetMs: 5_000 })).toBe(true);
    });

    it('keeps the meta of a batch that changes no record', async () => {
      await storage.write(batch(41, {}));
      await reopen();
      expect(dump(storage)).toEqual({
        meta: { sequence: 41, wallMs: 1041, counter: 0, metadata: null },
        records: [],
      });
    });

    it('finishes concurrent batches in call order, and the last one wins', async () => {
      const finished: number[] = [];
      const numbers = Array.from({ length: 200 }, (_, i) => i + 1);
      await Promise.all(
        numbers.map(async (n) => {
          await storage.write(batch(n, { [n]: `n${n}`, 0: `last ${n}` }, n > 1 ? [n - 1] : []));
          finished.push(n);
        }),
      );
      expect(finished).toEqual(numbers);
      await reopen();
      expect(dump(storage)).toEqual({
        meta: { sequence: 200, wallMs: 1200, counter: 0, metadata: null },
        records: [
          [0, 'last 200'],
          [200, 'n200'],
        ],
      });
    });

    it('keeps values of any bytes and sizes', async () => {
      const values = [
        new Uint8Array(0),
        Uint8Array.from({ length: 256 }, (_, i) => i),
        new Uint8Array(200_000).fill(255),
      ];
      await storage.write({
        put: values.map((bytes, serial) => ({ serial, bytes })),
        remove: [],
        meta: { sequence: 1, wallMs: 1, counter: 65_535, metadata: null },
      });
      await reopen();
      const kept = Array.from(storage.load().records, ({ bytes }) => Uint8Array.from(bytes));
      expect(kept).toEqual(values);
    });

    it('keeps what the caller gave, even when the caller reuses its buffer', async () => {
      const bytes = Buffer.from('first');
      const done = storage.write({
        put: [{ serial: 1, bytes }],
        remove: [],
        meta: { sequence: 1, wallMs: 1, counter: 0, metadata: null },
      });
      await done;
      bytes.fill(0);
      await reopen();
      expect(dump(storage).records).toEqual([[1, 'first']]);
    });

    it('finishes what was called before it closes, and refuses what is called after', async () => {
      const before = storage.write(batch(1, { 1: 'one' }));
      const closing = storage.close();
      const after = storage.write(batch(2, { 2: 'two' }));
      await expect(after).rejects.toMatchObject({ constructor: StorageFailedError, code: 'CLOSED' });
      await before;
      await closing;
      expect(() => storage.load()).toThrow(expect.objectContaining({ code: 'CLOSED' }));
      await storage.close();
      await reopen();
      expect(dump(storage).records).toEqual([[1, 'one']]);
    });

    it('names the serial whose bytes are not what was written', async () => {
      const value = 'a value that is long enough to be found in a file';
      await storage.write(batch(1, { 4: 'fine', 5: value, 6: 'fine too' }));
      await storage.close();
      await world.damage(5, Buffer.from(value));
      storage = await world.open();
      expect(() => dump(storage)).toThrow(
        expect.objectContaining({ constructor: StorageCorruptError, serial: 5 }),
      );
    });

    it('keeps its metadata, tells none from empty, and has none after the restart of a new store', async () => {
      const samples = [null, new Uint8Array(0), Uint8Array.from({ length: 5_000 }, (_, i) => i % 251)];
      for (const metadata of samples) {
        await storage.write({
          put: [],
          remove: [],
          meta: { sequence: 1, wallMs: 1, counter: 0, metadata },
        });
        await reopen();
        expect(storage.load().meta?.metadata).toEqual(metadata);
      }
    });

    it('appends metadata that follows, and replaces all with metadata that does not', async () => {
      const store = (text: string, more: { readonly appendOffset?: number } = {}): Promise<void> => {
        const meta = { sequence: 1, wallMs: 1, counter: 0, metadata: Buffer.from(text), ...more };
        return storage.write({ put: [], remove: [], meta });
      };
      const stored = async (): Promise<string> => {
        await reopen();
        return Buffer.from(storage.load().meta?.metadata ?? []).toString();
      };
      await store('one');
      await store(' two', { appendOffset: 3 });
      expect(await stored()).toBe('one two');
      await store(' three', { appendOffset: 7 });
      expect(await stored()).toBe('one two three');
      await store(' four', { appendOffset: 13 });
      await store('new');
      await store('er', { appendOffset: 3 });
      expect(await stored()).toBe('newer');
    });

    describe('of which a record is damaged and another one lost', () => {
      const value = 'a value that is long enough to be found in a file';
      beforeEach(async () => {
        await storage.write(batch(1, { 4: 'fine', 5: value, 6: 'fine too', 7: 'gone' }));
        await storage.close();
        await world.damage(5, Buffer.from(value));
        await world.lose(7);
        storage = await world.open();
      });

      it('reads what is sound and nothing else', () => {
        expect([4, 5, 6, 7].map((serial) => storage.read(serial)?.length ?? null)).toEqual([
          4,
          null,
          8,
          null,
        ]);
      });

      it('loads the sound records and reports the others', () => {
        const { records, faults } = survey(storage);
        expect(records).toEqual([
          [4, 'fine'],
          [6, 'fine too'],
        ]);
        expect(faults.map(({ serial }) => serial)).toEqual([5, null]);
        expect(Buffer.from(faults[0]?.bytes ?? [])).toHaveLength(value.length);
        expect(faults[1]?.detail).toMatch(/expected 4 records, found 3/);
      });

      it('reports them at every start, until they are dropped', async () => {
        survey(storage);
        await reopen();
        expect(survey(storage).faults.map(({ serial }) => serial)).toEqual([5, null]);
        await storage.dropDamaged(batch(2, {}).meta);
        await storage.write(batch(3, { 8: 'new', 9: 'newer' }, [6]));
        await reopen();
        expect(survey(storage)).toEqual({
          faults: [],
          records: [
            [4, 'fine'],
            [8, 'new'],
            [9, 'newer'],
          ],
        });
        expect(storage.load().meta?.sequence).toBe(3);
      });
    });

    it('misses a lost record even when all of them are', async () => {
      await storage.write(batch(1, { 4: 'only' }));
      await storage.close();
      await world.lose(4);
      storage = await world.open();
      expect(() => dump(storage)).toThrow(
        expect.objectContaining({ constructor: StorageCorruptError, serial: null }),
      );
    });
  });
}

/** @param n also the sequence of the batch's meta */
function batch(n: number, put: Readonly<Record<number, string>>, remove: readonly number[] = []): StoreBatch {
  return {
    put: Object.entries(put).map(([serial, text]) => ({ serial: Number(serial), bytes: Buffer.from(text) })),
    remove,
    meta: { sequence: n, wallMs: 1000 + n, counter: 0, metadata: null },
  };
}

function dump(storage: Storage): {
  readonly meta: unknown;
  readonly records: readonly [number, string][];
} {
  const { meta, records } = storage.load();
  return {
    meta,
    records: Array.from(records, ({ serial, bytes }): [number, string] => [
      serial,
      Buffer.from(bytes).toString('utf8'),
    ]),
  };
}

function survey(storage: Storage): {
  readonly records: readonly [number, string][];
  readonly faults: readonly StoreFault[];
} {
  const faults: StoreFault[] = [];
  const { records } = storage.load((fault) => faults.push(fault));
  const sound = Array.from(records, ({ serial, bytes }): [number, string] => [
    serial,
    Buffer.from(bytes).toString('utf8'),
  ]);
  return { records: sound, faults };
}
