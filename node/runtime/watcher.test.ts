/** Watchers of a real core and driver, whose store is slow and sometimes refuses a flush. */
import * as fc from 'fast-check';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { volume } from '../../chaos/test/support/volume.ts';
import type { Clock, BatchWriter, KeyWatchEvent } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import { CORE_DEFAULTS } from '../protocol/defaults.ts';
import { toStoredForm } from '../protocol/state/stored-form.ts';
import { getReservedPrefix } from '../protocol/state/reserved.ts';
import { ChangeLog, type ChangeLogOptions } from './change-log.ts';
import { Driver, DRIVER_DEFAULTS } from './driver.ts';
import { RangeReader } from './range-reader.ts';
import { Watcher } from './watcher.ts';

const KEYS = ['a', 'a/1', 'a/2', 'a/é', 'a/𝒳', 'b', 'b/1', 'z'];
const NOW = 1_767_225_600_000;
/** Their timers would go on for ever, and slow down all tests after these. */
const worlds: World[] = [];
afterEach(() => {
  for (const world of worlds.splice(0)) world.isOver = true;
});
/** More than any test needs. */
const PIECE = 100_000;
const LARGE = JSON.stringify('é'.repeat(30_000));

describe('a watcher', () => {
  it('that reconnects at random ends with exactly the state of the node, and each key only moves forward', async () => {
    const key = fc.constantFrom(...KEYS);
    const step = fc.oneof(
      {
        weight: 4,
        arbitrary: fc.record({ type: fc.constant('write' as const), key, isDelete: fc.boolean() }),
      },
      { weight: 2, arbitrary: fc.record({ type: fc.constant('merge' as const), key, author: fc.nat(2) }) },
      { weight: 3, arbitrary: fc.record({ type: fc.constant('wait' as const), turns: fc.nat(6) }) },
      {
        weight: 4,
        arbitrary: fc.record({ type: fc.constant('read' as const), bytes: fc.nat(60), lost: fc.nat(4) }),
      },
      { weight: 1, arbitrary: fc.record({ type: fc.constant('refuse' as const) }) },
    );
    const bytesMax = fc.constantFrom(600, 2_000, PIECE);
    const prefix = fc.constantFrom('', 'a', 'a/', 'b');
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), bytesMax, prefix, async (steps, logBytes, under) => {
        const world = new World({ maxBytes: logBytes, retentionMs: 1_000 });
        const reader = new Reader(world, under);
        for (const one of steps) {
          if (one.type === 'write') world.write(one.key, one.isDelete);
          else if (one.type === 'merge') world.merge(one.key, one.author);
          else if (one.type === 'refuse') world.refusals += 1;
          else if (one.type === 'read') reader.read(one.bytes, one.lost);
          else for (let turns = one.turns; turns > 0; turns -= 1) await turn();
        }
        await world.settle();
        reader.readAll();
        expect(reader.values).toEqual(world.values(under));
        reader.watcher?.close();
        world.isOver = true;
      }),
      { numRuns: volume(150, 1_500) },
    );
  });

  it('is told every write that was answered before the next one began', async () => {
    const world = new World();
    const watcher = world.watch('', 'now');
    for (let n = 0; n < 20; n += 1) await world.driver.write([{ key: 'k', value: String(n) }], null);
    const values = watcher.takeEvents(PIECE).map((one) => (one.type === 'put' ? one.entry.value : one.type));
    expect(values).toEqual(Array.from({ length: 20 }, (_, n) => String(n)));
    watcher.close();
  });

  it('sees nothing that is not on disk', async () => {
    const world = new World();
    await world.driver.write([{ key: 'k', value: '1' }], null);
    const watcher = world.watch('', null);
    world.refusals = 1;
    const refused = world.driver.write([{ key: 'k', value: '2' }], null).catch(() => 'refused');
    expect(await refused).toBe('refused');
    expect(watcher.takeEvents(PIECE)).toMatchObject([
      { type: 'snapshot' },
      { type: 'put', entry: { value: '1' } },
      { type: 'live' },
    ]);
    expect(watcher.takeEvents(PIECE)).toEqual([]);
    // The flush is tried again.
    await world.settle();
    expect(watcher.takeEvents(PIECE)).toMatchObject([{ type: 'put', entry: { value: '2' } }]);
    watcher.close();
  });

  it.each([
    ['only in memory', false],
    ['only in the database', true],
  ])('sees a large value that is %s until its delete is on disk', async (_, isStored) => {
    const world = new World();
    world.isStoring = isStored;
    await world.writeLarge('é');
    world.refusals = 1;
    await expect(world.driver.write([{ key: 'é', value: null }], null)).rejects.toThrow('full');
    const watcher = world.watch('é', null);
    expect(watcher.takeEvents(PIECE)[1]).toMatchObject({ type: 'put', entry: { value: LARGE } });
    await world.settle();
    expect(watcher.takeEvents(PIECE)).toMatchObject([{ type: 'delete', key: 'é' }]);
  });

  it('waits for the end of a flush that has already removed a large value of its snapshot', async () => {
    const world = new World();
    await world.writeLarge('k');
    let wakes = 0;
    const watcher = world.watch('k', null, () => {
      wakes += 1;
      return wakes;
    });
    let during: readonly KeyWatchEvent[] = [];
    world.stored = () => {
      during = watcher.takeEvents(PIECE);
      return during;
    };
    await world.driver.write([{ key: 'k', value: '1' }], null);
    expect(during).toMatchObject([{ type: 'snapshot' }]);
    expect(wakes).toBeGreaterThan(0);
    expect(watcher.takeEvents(PIECE)).toMatchObject([
      { type: 'put', entry: { value: '1' } },
      { type: 'live' },
    ]);
  });

  it('gets a snapshot when its cursor is too old, of another node, of another prefix, or too late', async () => {
    const world = new World({ maxBytes: 2_000, retentionMs: 1_000 });
    const first = world.watch('a', 'now');
    const { cursor } = first;
    const startsWith = (prefix: string, from: string): string | undefined => {
      const watcher = world.watch(prefix, from);
      const [told] = watcher.takeEvents(PIECE);
      watcher.close();
      return told?.type;
    };
    expect(startsWith('a', cursor)).toBeUndefined();
    expect(startsWith('b', cursor)).toBe('snapshot');
    expect(startsWith('a', new World().watch('a', 'now').cursor)).toBe('snapshot');
    expect(startsWith('a', 'w1.nonsense')).toBe('snapshot');
    for (let n = 0; n < 20; n += 1) await world.driver.write([{ key: 'b', value: String(n) }], null);
    expect(startsWith('a', cursor)).toBe('snapshot');
    first.takeEvents(PIECE);
    first.close();
    await world.driver.write([{ key: 'b', value: '"soon"' }], null);
    expect(startsWith('a', first.cursor)).toBeUndefined();
    world.clockMs += 1_001;
    await world.driver.write([{ key: 'b', value: '"late"' }], null);
    expect(startsWith('a', first.cursor)).toBe('snapshot');
  });

  it('is not told of the keys of the cluster', async () => {
    const world = new World();
    const watcher = world.watch('', null);
    const author = testIdentity(2);
    const stamp = { wallMs: NOW, counter: 0 };
    const record = testRecord({ author, key: `${getReservedPrefix(author.id)}fact`, stamp });
    expect(watcher.takeEvents(PIECE)).toHaveLength(2);
    world.driver.dispatch({ type: 'gossip', peer: author.id, records: [record] });
    await world.driver.write([{ key: 'k', value: '1' }], null);
    expect(world.core.state.findRecord(record.id)).not.toBeNull();
    expect(watcher.takeEvents(PIECE)).toMatchObject([{ type: 'put', entry: { key: 'k' } }]);
    expect(world.watch('', null).takeEvents(PIECE)).toMatchObject([
      { type: 'snapshot' },
      { type: 'put', entry: { key: 'k' } },
      { type: 'live' },
    ]);
    watcher.close();
  });
});

/** Applies what it is told, as a client does. */
class Reader {
  readonly values = new Map<string, string | null>();
  watcher: Watcher | null = null;
  readonly #world: World;
  readonly #prefix: string;
  #cursor: string | null = null;
  /** how many flushes had changed each key when it was last told */
  readonly #seen = new Map<string, number>();

  constructor(world: World, prefix: string) {
    this.#world = world;
    this.#prefix = prefix;
  }

  /** Reads a piece; if `lost`, the connection breaks, and so many of its last events do not arrive. */
  read(bytes: number, lost: number): void {
    this.watcher ??= this.#world.watch(this.#prefix, this.#cursor);
    const told = this.watcher.takeEvents(bytes);
    for (const one of told.slice(0, told.length - lost)) this.#take(one);
    if (lost === 0) return;
    this.watcher.close();
    this.watcher = null;
  }

  readAll(): void {
    for (;;) {
      this.watcher ??= this.#world.watch(this.#prefix, this.#cursor);
      const told = this.watcher.takeEvents(50);
      if (told.length === 0) return;
      for (const one of told) this.#take(one);
    }
  }

  #take(one: KeyWatchEvent): void {
    this.#cursor = one.cursor;
    if (one.type === 'snapshot') this.values.clear();
    else if (one.type === 'delete') this.#set(one.key, null);
    else if (one.type === 'put') this.#set(one.entry.key, one.entry.version);
  }

  #set(key: string, version: string | null): void {
    expect(key.startsWith(this.#prefix)).toBe(true);
    if (version === null) this.values.delete(key);
    else this.values.set(key, version);
    const at = this.#world.history(key).indexOf(version, this.#seen.get(key) ?? 0);
    expect(at).toBeGreaterThanOrEqual(0);
    this.#seen.set(key, at);
  }
}

class World {
  readonly core: Core;
  readonly driver: Driver;
  readonly changes: ChangeLog;
  readonly #listing: RangeReader;
  clockMs = 0;
  isOver = false;
  /** so many of the next flushes fail */
  refusals = 0;
  /** false: flushes are durable, but cannot be read yet */
  isStoring = true;
  /** called when a flush can be read, before it is reported */
  stored = (): unknown => undefined;
  #sequence = 0;
  readonly #history = new Map<string, (string | null)[]>();

  constructor(options?: ChangeLogOptions) {
    worlds.push(this);
    const identity = testIdentity(1);
    const disk = new Map<number, Uint8Array>();
    const bodies = { read: (serial: number) => disk.get(serial) ?? null };
    this.core = new Core(
      {
        self: identity.id,
        sign: (bytes) => identity.sign(bytes),
        rng: () => 0.5,
        bodies,
      },
      CORE_DEFAULTS,
    );
    this.core.load(null, [], 0);
    const clock: Clock = {
      getWallMs: () => NOW,
      getMonotonicMs: () => this.clockMs,
      // Short waits of the group commit; what the core sets is never due.
      setTimer: (ms, run) => {
        if (ms > DRIVER_DEFAULTS.groupCommit.retryDelayMs || this.isOver) return () => undefined;
        const soon = setImmediate(run);
        return () => clearImmediate(soon);
      },
    };
    const batchWriter: BatchWriter = {
      writeRecords: async ({ put, remove }) => {
        await turn();
        if (this.refusals > 0) {
          this.refusals -= 1;
          throw new Error('full');
        }
        if (this.isStoring) for (const [serial, record] of put) disk.set(serial, toStoredForm(record));
        for (const serial of remove) disk.delete(serial);
        this.stored();
      },
    };
    const quiet = { error() {}, warn() {}, info() {}, debug() {} };
    this.driver = new Driver(
      {
        core: this.core,
        batchWriter,
        clock,
        logger: quiet,
        emit: () => undefined,
        lungs: {},
        onDurable: (group) => {
          for (const key of group.listChangedKeys())
            this.history(key).push(this.driver.readDurableKey(key).version);
          this.changes.onDurable(group);
        },
      },
      DRIVER_DEFAULTS,
    );
    const readDurableKey = (key: string): ReturnType<Driver['readDurableKey']> =>
      this.driver.readDurableKey(key);
    this.changes = new ChangeLog({ clock, readDurableKey }, options);
    this.#listing = new RangeReader(this);
  }

  watch(prefix: string, cursor: string | null, wake = (): unknown => undefined): Watcher {
    return new Watcher({ changeLog: this.changes, rangeReader: this.#listing }, prefix, cursor, wake);
  }

  /** Writes a large value, and then enough others to push it out of memory if the store can return it. */
  async writeLarge(key: string): Promise<void> {
    await this.driver.write([{ key, value: LARGE }], null);
    const others = Array.from({ length: 40 }, (_, n) => ({ key: `other${n}`, value: LARGE }));
    await this.driver.write(others, null);
  }

  write(key: string, isDelete: boolean): void {
    this.#sequence += 1;
    const value = isDelete ? null : String(this.#sequence);
    // It may be refused: the store fails, or there is nothing to delete.
    this.driver.write([{ key, value }], null).catch(() => undefined);
  }

  /** A write of another node that did not know of the others. */
  merge(key: string, author: number): void {
    this.#sequence += 1;
    const by = testIdentity(2 + author);
    const stamp = { wallMs: NOW - 50 + this.#sequence, counter: 0 };
    const value = this.#sequence % 4 === 0 ? null : String(this.#sequence);
    const record = testRecord({ author: by, key, value, sequence: this.#sequence, stamp });
    this.driver.dispatch({ type: 'gossip', peer: by.id, records: [record] });
  }

  /** Versions of a key after each flush that changed it. */
  history(key: string): (string | null)[] {
    const known = this.#history.get(key) ?? [null];
    this.#history.set(key, known);
    return known;
  }

  values(prefix: string): ReadonlyMap<string, string> {
    const keys = KEYS.filter((key) => key.startsWith(prefix) && this.core.state.hasValue(key));
    return new Map(keys.map((key) => [key, this.core.state.getKeyVersion(key) ?? '']));
  }

  async settle(): Promise<void> {
    for (;;) {
      await turn();
      if ((await this.driver.waitForFlush()) && this.driver.listUnflushedKeys().length === 0) return;
    }
  }
}

async function turn(): Promise<void> {
  await new Promise(setImmediate);
}
