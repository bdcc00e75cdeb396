/**
 * Implements `npm run sim -- liars`, which simulates clusters with malicious members. Each seed is one trial
 * (malicious-member-trial.ts).
 *
 * An odd seed has one malicious member among five, and an even seed has two among seven. In most seeds, the malicious
 * members falsify all kinds of message at random. In every fifth seed, they use a single lie, which is one of the named
 * kinds of misbehaviour in lies/table.ts.
 */
import { LIE_NAMES, type LieName } from './lies/table.ts';
import { runMaliciousMemberTrial, type MaliciousMemberTrial } from './malicious-member-trial.ts';
import type { SimVerdict } from './run.ts';

const MAX_PRINTED_VIOLATIONS_PER_SEED = 3;
/** This many seeds take about a minute. */
const SEEDS_PER_PROGRESS_MESSAGE = 100;

/**
 * Runs the trials of consecutive seeds, and prints the trials that fail.
 *
 * @param options `from` is the first seed, and `seeds` is the number of seeds.
 */
export function runLiarsCommand(options: { readonly from: number; readonly seeds: number }): SimVerdict {
  const { from: firstSeed, seeds: seedCount } = options;
  const startedAt = performance.now();
  let failedCount = 0;

  for (let seed = firstSeed; seed < firstSeed + seedCount; seed += 1) {
    const finishedCount = seed - firstSeed;
    if (finishedCount > 0 && finishedCount % SEEDS_PER_PROGRESS_MESSAGE === 0) {
      console.error(`${finishedCount} of ${seedCount} seeds, ${failedCount} failed`);
    }

    const trial = createTrial(seed);
    const violations = runMaliciousMemberTrial(trial);
    if (violations.length > 0) {
      failedCount += 1;
      printFailure(trial, violations);
    }
  }

  const elapsedSeconds = (performance.now() - startedAt) / 1_000;
  console.log(`${seedCount - failedCount} passed, ${failedCount} failed; ${elapsedSeconds.toFixed(1)} s`);
  // The verdict `safety` means that a safety property was violated.
  return failedCount > 0 ? 'safety' : 'pass';
}

function createTrial(seed: number): MaliciousMemberTrial {
  const lie = selectLie(seed);
  const isOddSeed = seed % 2 === 1;
  return isOddSeed
    ? { seed, nodeCount: 5, maliciousCount: 1, lie }
    : { seed, nodeCount: 7, maliciousCount: 2, lie };
}

/**
 * Every fifth seed takes a lie from the table. Seeds 10 and 15 share one lie, seeds 20 and 25 the next, and so on. Each
 * lie thus runs with an even and an odd seed, and so with both cluster sizes. All other seeds use `anything`, which
 * falsifies messages at random.
 */
function selectLie(seed: number): LieName {
  const tableIndex = Math.floor(seed / 10) % LIE_NAMES.length;
  const lieFromTable = seed % 5 === 0 ? LIE_NAMES[tableIndex] : undefined;
  return lieFromTable ?? 'anything';
}

function printFailure(trial: MaliciousMemberTrial, violations: readonly string[]): void {
  const summary = violations.slice(0, MAX_PRINTED_VIOLATIONS_PER_SEED).join('; ');
  console.log(
    `seed ${trial.seed}: FAIL, ${trial.maliciousCount} of ${trial.nodeCount} members are malicious ` +
      `(${trial.lie}): ${summary}`,
  );
  console.log(`  replay: npm run sim -- liars --seeds 1 --from ${trial.seed}`);
}
