import { MemoryStorage } from '../test/support/memory-storage.ts';
import type { Clock } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import { CORE_DEFAULTS } from '../protocol/defaults.ts';
import { keptForm } from '../protocol/state/kept-record.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { restore } from './restore.ts';

const RECORDS = 3_000;
const ada = testIdentity(1);

describe('a restore', () => {
  it('loads all records, and lets the event loop continue meanwhile', async () => {
    const storage = await storageWith(RECORDS);
    let turns = 0;
    const turn = async (): Promise<void> => {
      turns += 1;
    };
    const { core } = await restore({ storage, newCore, clock: clockOf(25), turn });
    expect(turns).toBeGreaterThan(5);
    const { meta, records } = storage.load();
    const atOnce = newCore();
    atOnce.load(
      meta,
      Array.from(records, ({ serial }) => ({ serial, bytes: keptForm(recordOf(serial)) })),
      0,
    );
    expect(core.state.recordCount()).toBe(RECORDS);
    expect(core.state.root()).toBe(atOnce.state.root());
  });

  it('does not pause for a store that loads at once', async () => {
    const turn = async (): Promise<void> => expect('a turn').toBe('none');
    const storage = await storageWith(RECORDS);
    await restore({ storage, newCore, clock: clockOf(0), turn });
  });
});

async function storageWith(count: number): Promise<MemoryStorage> {
  const storage = new MemoryStorage();
  const put = Array.from({ length: count }, (_, n) => ({ serial: n + 1, bytes: keptForm(recordOf(n + 1)) }));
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

function newCore(): Core {
  return new Core({ self: ada.id, sign: (bytes) => ada.sign(bytes), rng: () => 0.5 }, CORE_DEFAULTS);
}

/** Every look at it takes so long. */
function clockOf(stepMs: number): Clock {
  let now = 0;
  return {
    wallMs: () => 0,
    monotonicMs: () => {
      now += stepMs;
      return now;
    },
    after: () => () => undefined,
  };
}
