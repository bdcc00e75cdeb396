/**
 * Loads a cluster until its write rate stops rising. V8 compiles the code of our nodes while it runs, and for a minute
 * or more a write costs them up to twice as much as later.
 */
import { median } from '../suite.ts';
import type { Contender } from './contender.ts';
import { oneNode, spread } from './measures.ts';
import type { Sample } from './metrics.ts';

/** A turn has 4 s of load, so the warm-up has between 48 s and 3 min. */
const TURNS_MIN = 12;
const TURNS_MAX = 45;
/** A smaller rise is lost in the noise of a shared machine. */
const RISE_MIN = 1.05;

type Warmth = 'rising' | 'steady' | 'out of time';

/** @returns the rates of the first turn */
export async function warmUp(contender: Contender, progress: (line: string) => void): Promise<Sample> {
  const rates: number[] = [];
  let cold: Sample | undefined;
  while (warmthOf(rates) === 'rising') {
    const turn = { ...(await oneNode(contender)), ...(await spread(contender)) };
    cold ??= { oneNodeCold: turn.oneNode, spreadCold: turn.spread };
    const rate = (turn.oneNode + turn.spread) / 2;
    rates.push(rate);
    progress(`warming up ${contender.name}, turn ${rates.length}: ${Math.round(rate)} writes/s`);
  }
  console.log(`${contender.name}: warm-up ${warmthOf(rates)} after ${rates.length} turns`);
  return cold ?? {};
}

/**
 * Compares the last third of the turns with the third before it. Medians ignore single outliers, and the thirds grow
 * with the run, so a slow rise still shows.
 *
 * @param rates of all turns so far, oldest first
 */
export function warmthOf(rates: readonly number[]): Warmth {
  if (rates.length < TURNS_MIN) return 'rising';
  const third = Math.floor(rates.length / 3);
  if (median(rates.slice(-third)) < RISE_MIN * median(rates.slice(-2 * third, -third))) return 'steady';
  return rates.length < TURNS_MAX ? 'rising' : 'out of time';
}
