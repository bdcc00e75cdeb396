import { MemoryStorage } from '../../test/support/memory-storage.ts';
import type { Clock, Storage } from '../ports.ts';
import { Core } from '../protocol/core.ts';
import { CORE_DEFAULTS } from '../protocol/defaults.ts';
import { keptForm } from '../protocol/state/kept-record.ts';
import { testIdentity, testRecord } from '../../test/support/records.ts';
import { MetadataLog } from '../protocol/state/metadata-log.ts';
import { encodeMetadata } from '../protocol/state/metadata.ts';
import { VersionVector } from '../protocol/state/version-vector.ts';
import { restore } from './restore.ts';

const RECORDS = 3_000;
const ada = testIdentity(1);
const options = { stateDir: '/nowhere', isAlone: true };

describe('a restore', () => {
  it('loads all records, and lets the event loop continue meanwhile', async () => {
    const storage = await storageWith(RECORDS);
    let turns = 0;
    const turn = async (): Promise<void> => void (turns += 1);
    const { core } = await restore({ storage, newCore, clock: clockOf(25), turn }, options);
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

  it('keeps its known members, and drops its version vector, when the store lost a record', async () => {
    const storage = new MemoryStorage();
    const vector = new VersionVector();
    vector.add(recordOf(1).dot);
    const members = [{ id: testIdentity(2).id, silentMs: 7, heardAtMs: 8 }];
    const metadata = encodeMetadata({ head: new Uint8Array(32), forgottenMs: 0, vector, members });
    const meta = { sequence: 1, wallMs: 0, counter: 0, metadata };
    await storage.write({ put: [{ serial: 1, bytes: keptForm(recordOf(1)) }], remove: [], meta });
    const { core } = await restoreDamaged(storage);
    expect(core.state.vector.count).toBe(0);
    expect(core.members()).toMatchObject({ counted: 2, absent: [{ silentMs: 7, heardAtMs: 8 }] });
  });

  it.each([
    ['trusts its version vector if all addenda are there', [0, 1, 2], 3],
    ['does not trust its version vector if the store lost an addendum', [0, 2], undefined],
  ])('of a damaged store %s', async (_, kept, seen) => {
    const log = new MetadataLog();
    const vector = new VersionVector();
    const members = Array.from({ length: 40 }, (_one, n) => ({
      id: testIdentity(n + 2).id,
      silentMs: 0,
      heardAtMs: 0,
    }));
    const pieces = [1, 2, 3].map((n) => {
      vector.add(recordOf(n).dot);
      const dots = { vector: vector.clone(), needed: vector.clone() };
      return log.next({ head: new Uint8Array(32), forgottenMs: 0, ...dots, members, membersEdition: 0 })
        .metadata;
    });
    const storage = new MemoryStorage();
    const metadata = Buffer.concat(pieces.filter((_piece, n) => kept.includes(n)));
    await storage.write({ put: [], remove: [], meta: { sequence: 3, wallMs: 0, counter: 0, metadata } });
    const { loss } = await restoreDamaged(storage);
    expect(loss).not.toBeNull();
    expect(loss?.seen?.count).toBe(seen);
  });

  it('does not pause for a store that loads at once', async () => {
    const turn = async (): Promise<void> => expect('a turn').toBe('none');
    const storage = await storageWith(RECORDS);
    await restore({ storage, newCore, clock: clockOf(0), turn }, options);
  });
});

/** As if the store had lost its only record. */
function restoreDamaged(storage: MemoryStorage): ReturnType<typeof restore> {
  const damaged: Storage = {
    load: (fault) => {
      fault?.({ serial: 1, records: 1, detail: 'a flipped bit', bytes: null });
      return { meta: storage.load().meta, records: [] };
    },
    read: (serial) => storage.read(serial),
    write: (batch) => storage.write(batch),
    clearDamage: () => storage.clearDamage(),
    close: () => storage.close(),
  };
  const modules = { storage: damaged, newCore, clock: clockOf(0), turn: async () => undefined };
  return restore(modules, { ...options, isAlone: false });
}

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
  return { wallMs: () => 0, monotonicMs: () => (now += stepMs), after: () => () => undefined };
}
