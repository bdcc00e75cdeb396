/** The verdicts of runs, gates and demos, and their exit codes. */
import { z } from 'zod';

/**
 * pass: every claim held, and every fault is proven · fail: a claim is broken · inconclusive: a fault is not proven, or
 * too little was seen · unsupported: this machine or this backend cannot play the scenario · error: the lab itself
 * failed
 */
export const Verdict = z.enum(['pass', 'fail', 'inconclusive', 'unsupported', 'error', 'interrupted']);
export type Verdict = z.infer<typeof Verdict>;

/** Only `pass` is green. */
export const EXIT_CODES: Readonly<Record<Verdict, number>> = {
  pass: 0,
  fail: 1,
  inconclusive: 2,
  unsupported: 2,
  error: 3,
  interrupted: 130,
};
