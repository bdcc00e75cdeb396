/**
 * Fuzzes the borders of a node: its codecs, backups, its HTTP API, its members' messages. Bounded and seeded; stops at
 * the first failure, and prints its seed and input.
 *
 *     npm run test:fuzz [-- --seconds 60] [--seed N]
 *
 * An attempt's seed makes its whole input: `--seed` of a failure tries that input first.
 */
import { parseArgs } from 'node:util';
import { rngOf } from '../../sim/rng.ts';
import { backups } from './backups.ts';
import { codecs } from './codecs.ts';
import type { Failure, Fuzzer } from './fuzzer.ts';
import { requests, sealed } from './http.ts';

const { values } = parseArgs({ options: { seconds: { type: 'string' }, seed: { type: 'string' } } });
const seconds = Number(values.seconds ?? 60);
/** The day, when none is given: another one in each night's run, and the same one all day. */
const seed = Number(values.seed ?? Math.floor(Date.now() / 86_400_000) * 1_000_000_000);
if (!(seconds > 0) || !Number.isSafeInteger(seed)) throw new RangeError('--seconds and --seed are numbers');

const FUZZERS = [codecs, backups, requests, sealed];

for (const open of FUZZERS) {
  const fuzzer = await open();
  try {
    if (!(await holds(fuzzer))) process.exitCode = 1;
  } finally {
    await fuzzer.close?.();
  }
}

/** An attempt that throws is a failure with a seed like any other. */
function brokenOff(error: unknown): Failure {
  return { what: String(error), input: 'made by the seed' };
}

async function holds({ claim, attempt }: Fuzzer): Promise<boolean> {
  const until = performance.now() + (seconds * 1000) / FUZZERS.length;
  let tried = 0;
  for (; performance.now() < until; tried += 1) {
    const failure = await attempt(rngOf(seed + tried)).catch(brokenOff);
    if (failure === null) continue;
    console.log(
      `FAIL  ${claim}\n      ${failure.what}\n      --seed ${seed + tried}, input: ${failure.input}`,
    );
    return false;
  }
  console.log(`ok    ${claim}: ${tried.toLocaleString('en')} inputs from seed ${seed}`);
  return true;
}
