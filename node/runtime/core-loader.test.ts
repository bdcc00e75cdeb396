import { MemoryStorage } from '../test/support/memory-storage.ts';
import type { Clock } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import { CORE_DEFAULTS } from '../protocol/defaults.ts';
import { toStoredForm } from '../protocol/state/stored-form.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { loadCore } from './core-loader.ts';

const RECORDS = 3_000;
const ada = testIdentity(1);

describe('a restore', () => {
  it('loads all records, and lets the event loop continue meanwhile', async () => {
    const storage = await storageWith(RECORDS);
    let turns = 0;
    const yieldToEventLoop = async (): Promise<void> => {
      turns += 1;
    };
    const { core } = await loadCore({ storage, createCore, clock: clockOf(25), yieldToEventLoop });
    expect(turns).toBeGreaterThan(5);
    const { meta, records } = storage.load();
    const atOnce = createCore();
    atOnce.load(
      meta,
      Array.from(records, ({ serial }) => ({ serial, bytes: toStoredForm(recordOf(serial)) })),
      0,
    );
    expect(core.state.countRecords()).toBe(RECORDS);
    expect(core.state.getRoot()).toBe(atOnce.state.getRoot());
  });

  it('does not pause for a store that loads at once', async () => {
    const yieldToEventLoop = async (): Promise<void> => expect('a turn').toBe('none');
    const storage = await storageWith(RECORDS);
    await loadCore({ storage, createCore, clock: clockOf(0), yieldToEventLoop });
  });
});

async function storageWith(count: number): Promise<MemoryStorage> {
  const storage = new MemoryStorage();
  const put = Array.from({ length: count }, (_, n) => ({
    serial: n + 1,
    bytes: toStoredForm(recordOf(n + 1)),
  }));
  await storage.write({
    put,
    remove: [],
    meta: { sequence: count, wallMs: 0, counter: 0, metadata: null },
  });
  return storage;
}

function recordOf(n: number) {
  return testRecord({ author: ada, key: `k${n}`, sequence: n });
}

function createCore(): Core {
  return new Core({ self: ada.id, sign: (bytes) => ada.sign(bytes), rng: () => 0.5 }, CORE_DEFAULTS);
}

/** Every look at it takes so long. */
function clockOf(stepMs: number): Clock {
  let now = 0;
  return {
    getWallMs: () => 0,
    getMonotonicMs: () => {
      now += stepMs;
      return now;
    },
    setTimer: () => () => undefined,
  };
}
