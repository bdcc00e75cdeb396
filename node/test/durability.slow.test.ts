/** P1: an acknowledged write survives SIGKILL at any instant. Longer: `ROUNDS=200 SEED=7 npm test -- durability`. */
import { dirname } from 'node:path';
import { getCanonicalBytes, toStoredForm, StoredFormReader } from '../protocol/state/stored-form.ts';
import { decodeRecord, signRecord } from '../protocol/state/record.ts';
import { loadOrCreateIdentity } from '../storage/identity.ts';
import { LmdbStorage } from '../storage/lmdb-storage.ts';
import { killRounds } from './kill-rounds.ts';
import { integerFromEnv, itInFull, volume } from '../../chaos/test/support/volume.ts';

const ROUNDS = integerFromEnv('ROUNDS', volume(4, 20));
/** Another one each day, and the same one all day: what failed can be run again. */
const SEED = integerFromEnv('SEED', Math.floor(Date.now() / 86_400_000));
/** A planted bug needs a store with acknowledged writes. The first reply may be a refusal. */
const ONE_FULL_ROUND = { rounds: 1, repliesMin: 40, seed: SEED };

describe('a node that is killed', () => {
  it(
    `has every acknowledged write, whole batches and nothing that was not sent, ${ROUNDS} kills long (seed ${SEED})`,
    async () => {
      const report = await killRounds({ rounds: ROUNDS, seed: SEED });
      expect(report.violations).toEqual([]);
      expect(report.kills).toBe(ROUNDS);
      expect(report.acknowledged).toBeGreaterThan(ROUNDS);
      // The kills must have met writes between accept and reply, or the test has seen nothing.
      expect(report.interrupted).toBeGreaterThan(0);
    },
    60_000 + ROUNDS * 10_000,
  );

  it('fails this test when it loses one acknowledged write', async () => {
    const loseOne = async (storeDir: string, certain: readonly string[]): Promise<void> => {
      const storage = await LmdbStorage.open(storeDir);
      const { meta, records } = storage.load();
      const serials = new Map(
        Array.from(records, ({ serial, bytes }) => [new StoredFormReader(bytes).key, serial]),
      );
      const lost = serials.get(certain[0] ?? '');
      if (meta === null || lost === undefined) throw new Error('no acknowledged write after a round');
      await storage.write({ put: [], remove: [lost], meta });
      await storage.close();
    };
    const report = await killRounds({ ...ONE_FULL_ROUND, whileDead: loseOne });
    expect(report.violations).toEqual([expect.stringMatching(/holds null, acknowledged was \d+/)]);
  }, 60_000);

  itInFull(
    'fails this test when it uses a sequence twice',
    async () => {
      const useTwice = async (storeDir: string): Promise<void> => {
        const identity = await loadOrCreateIdentity(dirname(storeDir));
        const storage = await LmdbStorage.open(storeDir);
        const { meta, records } = storage.load();
        const [first] = records;
        if (meta === null || first === undefined) throw new Error('an empty store after a round');
        const twin = signRecord({ ...decodeRecord(getCanonicalBytes(first.bytes)), value: '-1' }, (bytes) =>
          identity.sign(bytes),
        );
        await storage.write({ put: [{ serial: first.serial, bytes: toStoredForm(twin) }], remove: [], meta });
        await storage.close();
      };
      const report = await killRounds({ ...ONE_FULL_ROUND, whileDead: useTwice });
      expect(report.violations.join('\n')).toMatch(/sequence \d+ is used twice/);
    },
    60_000,
  );
});
