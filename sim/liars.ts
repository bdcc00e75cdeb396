/**
 * `npm run sim -- liars`: seeds of clusters in which members lie. Odd seeds have one liar among five members, even ones
 * two among seven. In most seeds the liars lie in every message. In every fifth seed they repeat one lie from
 * lies/table.ts.
 */
import { LIE_NAMES } from './lies/table.ts';
import { playTrial, type LiarsTrial } from './liars-trial.ts';
import type { SimVerdict } from './run.ts';

const TOLD_PER_SEED = 3;
/** About a minute. */
const PROGRESS_EVERY = 100;

/** Plays `seeds` seeds, and prints those that fail. */
export function liars(options: { readonly from: number; readonly seeds: number }): SimVerdict {
  const startedAt = performance.now();
  let failed = 0;
  for (let seed = options.from; seed < options.from + options.seeds; seed += 1) {
    const done = seed - options.from;
    if (done > 0 && done % PROGRESS_EVERY === 0)
      console.error(`${done} of ${options.seeds} seeds, ${failed} failed`);
    const trial = trialOf(seed);
    const wrong = playTrial(trial);
    if (wrong.length === 0) continue;
    failed += 1;
    const { liars: count, nodes, lie } = trial;
    const told = wrong.slice(0, TOLD_PER_SEED).join('; ');
    console.log(`seed ${seed}: FAIL, ${count} of ${nodes} lie (${lie}): ${told}`);
    console.log(`  replay: npm run sim -- liars --seeds 1 --from ${seed}`);
  }
  const tookS = (performance.now() - startedAt) / 1_000;
  console.log(`${options.seeds - failed} passed, ${failed} failed; ${tookS.toFixed(1)} s`);
  return failed > 0 ? 'safety' : 'pass';
}

/** Seeds 10 and 15 have the same lie, so each lie meets both kinds of cluster. */
function trialOf(seed: number): LiarsTrial {
  const lie = (seed % 5 === 0 && LIE_NAMES[Math.floor(seed / 10) % LIE_NAMES.length]) || 'anything';
  return seed % 2 === 1 ? { seed, nodes: 5, liars: 1, lie } : { seed, nodes: 7, liars: 2, lie };
}
