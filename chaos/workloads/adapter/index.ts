/** The checkers of a target file, by the names of its claims. */
import type { Operation } from './adapter-lines.ts';
import { requireCoverage } from '../../core/checker.ts';
import type { Checker, Finding } from '../../core/checker.ts';
import { createOutcomeLane } from '../../core/lane.ts';
import { conservation, linearizableBank } from './bank.ts';
import { succeededLate } from './conditions.ts';
import { convergence, noLostWrites } from './finals.ts';
import { observing } from './observed.ts';
import type { Observed } from './observed.ts';
import { linearizable, monotonicReads, noStaleReads } from './registers.ts';

/** Other kinds of call fail by design, such as a swap. */
export const ADAPTER_LANES = ['adapter.add', 'adapter.read', 'adapter.probe'].map(createOutcomeLane);

/** These need an adapter with `transfer` and `balances`. */
export const OF_BANK: readonly Checker[] = [
  ofReads('conservation', 'the accounts add up to the same sum in every read on every node', conservation, [
    'balances',
    'transfer',
  ]),
  ofReads('linearizable-bank', 'transfers and reads of all balances are linearizable', linearizableBank, [
    'balances',
    'transfer',
  ]),
];

/** These need an adapter. */
export const OF_DATA: readonly Checker[] = [
  { name: 'no-lost-writes', claim: 'no acknowledged write is lost', begin: observing(noLostWrites) },
  ofReads('no-stale-reads', 'no read misses a write that was acknowledged before it', noStaleReads, [
    'read',
    'write',
  ]),
  ofReads('monotonic-reads', 'no node shows an older value after a newer one', monotonicReads, [
    'read',
    'write',
  ]),
  ofReads('linearizable', 'reads and writes of each key are linearizable', linearizable, [
    'read',
    'write',
    'cas',
  ]),
  { name: 'convergence', claim: 'all nodes end with the same data', begin: observing(convergence) },
  ...OF_BANK,
];

/** @param kinds each must succeed after the last fault */
function ofReads(
  name: string,
  claim: string,
  check: (observed: Observed) => Finding,
  kinds: readonly Operation['f'][],
): Checker {
  const begin = observing((observed) => requireCoverage(check(observed), ...succeededLate(observed, kinds)));
  return { name, claim, begin };
}
