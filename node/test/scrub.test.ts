/** The scrub over a real store with real damage. The test moves the clock. */
import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { toStoredForm } from '../protocol/state/stored-form.ts';
import { RecordBodies } from '../protocol/state/memory/record-bodies.ts';
import { Replica, REPLICA_DEFAULTS } from '../protocol/state/replica.ts';
import { Step } from '../protocol/step.ts';
import { UPKEEP_DEFAULTS } from '../protocol/upkeep/options.ts';
import { Scrub } from '../protocol/upkeep/scrub.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { useDirectory } from '../../chaos/test/support/directory.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';

const NOW = 1_767_225_600_000;
const TICK_MS = 500;
const { scrubBytesPerSecond, maxScrubBytesPerTick, scrubPauseMs } = UPKEEP_DEFAULTS;

describe('the scrub', () => {
  let storage: LmdbStorage;
  let dir: string;
  useDirectory((directory) => {
    dir = join(directory, 'state');
  });
  afterEach(() => storage.close());

  it('finds a flipped bit, reports it once, and lets a member’s copy repair it', async () => {
    const { add, commit, run, replica, bodies } = await make();
    const records = add(100, 20_000);
    await commit();
    expect(run(20_000)).toEqual([]);
    overwrite('value 7 ', (at) => [at, Buffer.from('w')]);
    expect(run(3 * scrubPauseMs)).toEqual([{ type: 'damaged', values: 1, unrepaired: 1 }]);
    expect(bodies.listLostIds()).toEqual([records[7]?.id]);
    for (const record of records) replica.merge(record, NOW);
    await commit();
    expect([run(3 * scrubPauseMs), bodies.lostCount]).toEqual([[], 0]);
    expect([...storage.load().records]).toHaveLength(100);
  });

  it('finds damage of a value that is still in memory, and takes no unwritten value for damage', async () => {
    const { add, commit, run, replica, bodies } = await make(Infinity);
    const records = add(3, 20_000);
    expect(run(scrubPauseMs / 2)).toEqual([]);
    await commit();
    const { heldBytes } = bodies;
    overwrite('value 1 ', (at) => [at, Buffer.from('w')]);
    expect(run(3 * scrubPauseMs)).toEqual([{ type: 'damaged', values: 1, unrepaired: 1 }]);
    for (const record of records) replica.merge(record, NOW);
    await commit();
    expect([...storage.load().records]).toHaveLength(3);
    expect(bodies.heldBytes).toBe(heldBytes);
  });

  it('takes a value for lost whose commit takes longer than a pause, until the store has it', async () => {
    const { add, commit, run, bodies } = await make();
    add(1, 20_000);
    expect([run(2 * scrubPauseMs).length, bodies.lostCount]).toEqual([1, 1]);
    await commit();
    expect([run(2 * scrubPauseMs).length, bodies.lostCount]).toEqual([0, 0]);
  });

  it('reports a zeroed page of LMDB’s tree once, and asks for no repair, which would fail', async () => {
    const { add, commit, run, bodies } = await make();
    add(100, 1_200);
    await commit();
    add(1, 1_200, 'newest');
    await commit();
    overwrite('value 50 ', (at) => [at - (at % 4_096), Buffer.alloc(4_096)]);
    const found = () =>
      run(scrubPauseMs).reduce((sum, event) => sum + (event.type === 'damaged' ? event.values : 0), 0);
    const first = found();
    // A page holds two or three of them, and the failed reads must not spoil the others.
    expect([2, 3]).toContain(first);
    expect([found(), bodies.unreachableCount, bodies.lostCount]).toEqual([0, first, 0]);
    add(1, 10);
    await commit();
  });

  it('keeps to its rate, and does not catch up after a long stall', async () => {
    const { add, commit, run, work } = await make();
    add(200, 20_000);
    await commit();
    work.reads = 0;
    run(10_000);
    expect(work.reads * 20_000).toBeGreaterThan(9 * scrubBytesPerSecond);
    expect(work.reads * 20_000).toBeLessThan(10 * scrubBytesPerSecond);
    work.reads = 0;
    run(3_600_000, 3_600_000);
    expect(work.reads).toBeLessThanOrEqual(Math.ceil(maxScrubBytesPerTick / 20_000));
  });

  it('looks at no key without large values, and at few in a tick with one', async () => {
    const { add, commit, run, work } = await make();
    add(1_500, 10);
    await commit();
    run(2 * scrubPauseMs);
    expect(work).toEqual({ reads: 0, keys: 0 });
    add(1, 20_000);
    await commit();
    run(2 * TICK_MS);
    expect(work.keys).toBeLessThanOrEqual(1_024);
    run(scrubPauseMs / 2);
    expect(work.keys).toBe(1_501);
  });

  it('finds every damaged value in one pass while other keys are added', async () => {
    const { add, commit, run, bodies } = await make();
    add(40, 20_000, 'old');
    await commit();
    add(1, 20_000);
    overwrite('old ', (at) => [at, Buffer.from('w')]);
    for (let tick = 0; tick < 20; tick += 1) {
      add(30, 10);
      run(TICK_MS);
    }
    expect(bodies.lostCount).toBe(40);
  });

  async function make(maxCachedBytes = 0) {
    storage = await LmdbStorage.open(dir);
    const work = { reads: 0, keys: 0 };
    const read = (serial: number): Uint8Array | null => {
      work.reads += 1;
      return storage.read(serial);
    };
    const bodies = new RecordBodies({ read }, { largeRecordThresholdBytes: 1_024, maxCachedBytes });
    const self = testIdentity(1);
    const author = testIdentity(2);
    const replica = new Replica(
      { self: self.id, sign: (bytes) => self.sign(bytes), bodies },
      REPLICA_DEFAULTS,
    );
    const records: Replica['largeRecords'] = {
      get hasLargeRecords() {
        return replica.largeRecords.hasLargeRecords;
      },
      scanLargeRecords: (from) => {
        const key = replica.largeRecords.scanLargeRecords(from);
        if (key !== null) work.keys += 1;
        return key;
      },
    };
    const step = new Step();
    const scrub = new Scrub({ step, records, bodies }, UPKEEP_DEFAULTS);
    let count = 0;
    const add = (length: number, bytes: number, text = 'value') =>
      Array.from({ length }, () => {
        const value = JSON.stringify(`${text} ${count} `.padEnd(bytes, 'v'));
        count += 1;
        const record = testRecord({ author, key: `k${count}`, value, sequence: count });
        replica.merge(record, NOW);
        return record;
      });
    const commit = async (): Promise<void> => {
      const { put = [], remove = [] } = replica.drainChanges() ?? {};
      const meta = { sequence: 1, wallMs: 1, counter: 0, metadata: null };
      await storage.write({
        put: put.map(({ serial, record }) => ({ serial, bytes: toStoredForm(record) })),
        remove,
        meta,
      });
    };
    let nowMs = 0;
    /** Ticks for so long. @returns the events */
    const run = (ms: number, tickMs = TICK_MS) =>
      Array.from({ length: ms / tickMs }, () => {
        nowMs += tickMs;
        step.begin({ wallMs: NOW, monotonicMs: nowMs });
        scrub.advance();
        return step.end().flatMap((effect) => (effect.type === 'emit' ? [effect.event] : []));
      }).flat();
    return { add, commit, run, replica, bodies, work };
  }

  /** Changes the open store's file at each copy of this text. @param how returns a position and its new bytes */
  function overwrite(text: string, how: (at: number) => readonly [number, Buffer]): void {
    const content = readFileSync(storage.file);
    expect(content.includes(text)).toBe(true);
    const file = openSync(storage.file, 'r+');
    for (let at = content.indexOf(text); at >= 0; at = content.indexOf(text, at + 1)) {
      const [position, bytes] = how(at);
      writeSync(file, bytes, 0, bytes.length, position);
    }
    closeSync(file);
  }
});
