/**
 * Fuzzes the borders of a node. A seed makes one whole input, and a failure names it. To try that input first, or to
 * give each fuzzer more time: `SEED=7 FUZZ_SECONDS=60 npm test -- node/test/fuzz`.
 */
import { createSeededRng } from '../../../sim/rng.ts';
import { integerFromEnv } from '../../../chaos/test/support/volume.ts';
import { backups } from './backups.ts';
import { codecs } from './codecs.ts';
import type { Fuzzer } from './fuzzer.ts';
import { requests, sealed } from './http.ts';

const DURATION_MS = integerFromEnv('FUZZ_SECONDS', 15) * 1000;
/** Another one each day, and the same one all day. */
const SEED = integerFromEnv('SEED', Math.floor(Date.now() / 86_400_000) * 1_000_000_000);

it.each<[string, () => Fuzzer | Promise<Fuzzer>]>([
  ['a decoder takes only what an encoder writes, and refuses all else with a CodecError', codecs],
  ['a changed backup is refused with a CodecError', backups],
  ['a request is answered without a 5xx, and changes nothing when it is refused', requests],
  ['a changed encrypted message is answered 401, and a forged record is not merged', sealed],
])(
  '%s',
  async (_, open) => {
    const fuzzer = await open();
    const failure = await firstFailure(fuzzer);
    await fuzzer.close?.();
    expect(failure).toBeNull();
  },
  DURATION_MS + 60_000,
);

async function firstFailure({ attempt }: Fuzzer): Promise<object | null> {
  const untilMs = performance.now() + DURATION_MS;
  for (let seed = SEED; seed === SEED || performance.now() < untilMs; seed += 1) {
    const failure = await attempt(createSeededRng(seed)).catch((error: unknown) => ({ what: String(error) }));
    if (failure !== null) return { seed, ...failure };
  }
  return null;
}
