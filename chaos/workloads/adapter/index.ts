/**
 * Lists the checkers for the data of a system that the lab accesses through an adapter. An adapter is a user's module
 * with functions such as `read` and `write`. A target file enables a checker by listing its name under `claims`.
 *
 * This folder contains the lab's built-in workload for key-value stores and databases. Read ./adapter-types.ts for the
 * adapter's interface, ./clients.ts for the clients, and ./operations.ts for what they record. The checks themselves
 * are in ./final-state.ts, ./registers.ts and ./bank.ts.
 */
import type { AdapterOperation } from './operations.ts';
import { requireCoverage } from '../../core/checker.ts';
import type { Checker, Finding } from '../../core/checker.ts';
import { createOutcomeLane } from '../../core/lane.ts';
import { checkConservation, checkLinearizableBank } from './bank.ts';
import { createSuccessAfterFaultConditions } from './coverage-conditions.ts';
import { checkConvergence, checkNoLostWrites } from './final-state.ts';
import { deferCheck } from './observations.ts';
import type { Observations } from './observations.ts';
import { checkLinearizableRegisters, checkMonotonicReads, checkNoStaleReads } from './registers.ts';

/**
 * A lane is a strip in the report's timeline that shows the outcomes of a node's calls. Only these kinds of call have
 * one. Other kinds may fail by design, such as a compare-and-swap that expects an outdated value.
 */
export const ADAPTER_LANES = ['adapter.add', 'adapter.read', 'adapter.probe'].map(createOutcomeLane);

/** The checkers that need an adapter with the functions `transfer` and `balances`. */
export const BANK_CHECKERS: readonly Checker[] = [
  createReadChecker({
    name: 'conservation',
    claim: 'the accounts add up to the same sum in every read on every node',
    check: checkConservation,
    requiredKinds: ['balances', 'transfer'],
  }),
  createReadChecker({
    name: 'linearizable-bank',
    claim: 'transfers and reads of all balances are linearizable',
    check: checkLinearizableBank,
    requiredKinds: ['balances', 'transfer'],
  }),
];

/**
 * All checkers that need an adapter. `deferCheck` makes a checker run its check once, on the observations of the whole
 * run.
 */
export const DATA_CHECKERS: readonly Checker[] = [
  { name: 'no-lost-writes', claim: 'no acknowledged write is lost', begin: deferCheck(checkNoLostWrites) },
  createReadChecker({
    name: 'no-stale-reads',
    claim: 'no read misses a write that was acknowledged before it',
    check: checkNoStaleReads,
    requiredKinds: ['read', 'write'],
  }),
  createReadChecker({
    name: 'monotonic-reads',
    claim: 'no node shows an older value after a newer one',
    check: checkMonotonicReads,
    requiredKinds: ['read', 'write'],
  }),
  createReadChecker({
    name: 'linearizable',
    claim: 'reads and writes of each key are linearizable',
    check: checkLinearizableRegisters,
    requiredKinds: ['read', 'write', 'cas'],
  }),
  { name: 'convergence', claim: 'all nodes end with the same data', begin: deferCheck(checkConvergence) },
  ...BANK_CHECKERS,
];

interface ReadCheckerDefinition {
  readonly name: string;
  readonly claim: string;
  readonly check: (observations: Observations) => Finding;
  /**
   * The kinds of operation that the check relies on (`f` is an operation's kind). The checker passes only if each kind
   * that the clients used has also succeeded after the last fault.
   */
  readonly requiredKinds: readonly AdapterOperation['f'][];
}

/** Creates a checker for the values that the clients have read during the run. */
function createReadChecker({ name, claim, check, requiredKinds }: ReadCheckerDefinition): Checker {
  const checkWithCoverage = (observations: Observations): Finding => {
    const finding = check(observations);
    // `requireCoverage` changes a pass to `unknown` if one of the conditions is not met.
    return requireCoverage(finding, ...createSuccessAfterFaultConditions(observations, requiredKinds));
  };
  return { name, claim, begin: deferCheck(checkWithCoverage) };
}
