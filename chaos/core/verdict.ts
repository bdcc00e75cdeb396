/** Defines the overall result of a run, of a gate (a list of runs) or of a demo, and the exit code for each result. */
import { z } from 'zod';

/**
 * The possible results:
 *
 * - `pass`: every checker passed, and there is evidence that every fault took effect.
 * - `fail`: a checker found a violation of its claim.
 * - `inconclusive`: the evidence for a fault is missing, or the run tested too little.
 * - `unsupported`: this machine or this backend cannot run the scenario.
 * - `error`: the lab itself failed.
 * - `interrupted`: the run was stopped before its end, for example with Ctrl-C.
 */
export const Verdict = z.enum(['pass', 'fail', 'inconclusive', 'unsupported', 'error', 'interrupted']);
export type Verdict = z.infer<typeof Verdict>;

/** The exit code of the process for each verdict. Only `pass` counts as a success. */
export const EXIT_CODES: Readonly<Record<Verdict, number>> = {
  pass: 0,
  fail: 1,
  inconclusive: 2,
  unsupported: 2,
  error: 3,
  interrupted: 130,
};
