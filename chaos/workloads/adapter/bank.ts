/**
 * The checkers of the bank workload, which tests the transactions of a database.
 *
 * All accounts start at 0. Each node has its own account, and its clients (./clients.ts) move one unit at a time from a
 * common account into that account. They also read all balances at once. All transfers therefore compete for the common
 * account, and a read shows how many transfers of each node have taken effect.
 */
import { createFinding, requireCoverage, createUnknownFinding } from '../../core/checker.ts';
import type { Finding, Violation } from '../../core/checker.ts';
import { COMMON_ACCOUNT } from './operations.ts';
import type { AdapterOperation } from './operations.ts';
import type { Observations } from './observations.ts';
import { hasOverlappingWrite } from './coverage-conditions.ts';
import { searchLinearization } from './linearizability.ts';
import type { LinearizationResult, TimedOperation } from './linearizability.ts';

/** A pass needs at least this many reads that show a non-zero balance, because fewer would prove little. */
const MIN_NON_ZERO_READS = 10;

/**
 * The field `f` is the kind of operation. A `transfer` moves one unit into the account `key`. The kind `balances` is a
 * read, whose result is in the field `balances`.
 */
export type BankOperation = TimedOperation & Pick<AdapterOperation, 'f' | 'key' | 'balances'>;

/** Checks that no money is created or destroyed, which means that the balances of every read add up to 0. */
export function checkConservation(observations: Observations): Finding {
  const operations = listBankOperations(observations);

  const violations: Violation[] = [];
  for (const { balances, node, invokedAt } of operations) {
    const sum = sumBalances(balances);
    if (sum === 0) continue;
    violations.push({
      what:
        `the balances that ${node} returned add up to ${sum} instead of 0, so the read saw only ` +
        'part of a transfer. Check that transfers and reads are atomic',
      at: invokedAt,
      node,
    });
  }
  return createBankFinding(operations, violations);
}

/** Checks that the transfers and reads are linearizable. ./linearizability.ts explains what that means. */
export function checkLinearizableBank(observations: Observations): Finding {
  const operations = listBankOperations(observations);
  const searchResult = searchBankLinearization(operations);
  if (searchResult.status === 'undecided')
    return createUnknownFinding(
      `the search for a valid order of the transfers from ${COMMON_ACCOUNT} gave up after ` +
        `${searchResult.visitedStateCount} states. Try a shorter scenario`,
    );
  if (searchResult.status !== 'impossible') return createBankFinding(operations, []);

  const { f: kind, node, invokedAt } = searchResult.blockingOperation;
  // `value` is the state at the end of the longest valid order.
  const balances = searchResult.value ?? '';
  const message =
    `no sequential order of the operations explains the result of the ${kind} request on ` +
    `${node}. The longest valid order ends with the balances ${balances}`;
  return createBankFinding(operations, [{ what: message, at: invokedAt, node }]);
}

/**
 * Searches for a sequential order of the bank's operations that explains all reads. The search's state is the
 * comma-separated list of the nodes' balances.
 *
 * Two rules keep the search small:
 * - Transfers to the same account are interchangeable, so the search tries only the one that ends first.
 * - The nodes' balances never fall. The search therefore skips a transfer that would raise a balance above the value in
 *   a read that has yet to be ordered.
 */
export function searchBankLinearization<T extends BankOperation>(
  history: readonly T[],
): LinearizationResult<T> {
  // A transfer with an unknown outcome (`info`) may have taken effect.
  const operations = history.filter(
    ({ f: kind, outcome }) => outcome === 'ok' || (outcome === 'info' && kind === 'transfer'),
  );
  const accounts = listNodeAccounts(operations);
  const getReadBalances = (read: T): readonly number[] =>
    accounts.map((account) => read.balances?.[account] ?? 0);
  const initialState = accounts.map(() => 0).join();

  // The callback gets the operations that may come next, sorted by their end times. It returns the transitions to try.
  // A transition is a pair of an operation and the state after that operation.
  return searchLinearization(operations, initialState, (state, candidates) => {
    // A read that matches the state changes nothing, so it can be ordered right away.
    const reads = candidates.filter((operation) => operation.f === 'balances');
    const matchingRead = reads.find(
      (read) => getReadBalances(read).join() === state && sumBalances(read.balances) === 0,
    );
    if (matchingRead !== undefined) return [[matchingRead, state]];

    const balances = (state ?? '').split(',').map(Number);
    const transitions: (readonly [T, string])[] = [];
    accounts.forEach((account, index) => {
      const transfer = candidates.find(
        (operation) => operation.f === 'transfer' && operation.key === account,
      );
      if (transfer === undefined) return;

      const raisedBalance = (balances[index] ?? 0) + 1;
      const contradictsRead = reads.some((read) => (getReadBalances(read)[index] ?? 0) < raisedBalance);
      // A transfer with an unknown outcome may never have happened, so it is tried only if a read may come next.
      const canWait = transfer.outcome === 'info' && reads.length === 0;
      if (contradictsRead || canWait) return;

      transitions.push([transfer, balances.with(index, raisedBalance).join()]);
    });
    return transitions;
  });
}

function listBankOperations(observations: Observations): readonly AdapterOperation[] {
  return observations.operations.filter(({ f: kind }) => kind === 'transfer' || kind === 'balances');
}

/** Returns the sorted names of all accounts that the operations mention, except for the common account. */
function listNodeAccounts(operations: readonly BankOperation[]): readonly string[] {
  const mentionedAccounts = operations.flatMap(({ f: kind, key, balances = {} }) =>
    kind === 'transfer' ? [key] : Object.keys(balances),
  );
  const accounts = new Set(mentionedAccounts);
  accounts.delete(COMMON_ACCOUNT);
  return [...accounts].toSorted();
}

function sumBalances(balances: AdapterOperation['balances'] = {}): number {
  return Object.values(balances).reduce((sum, balance) => sum + balance, 0);
}

/** Creates a finding that is `unknown` instead of `pass` if the operations have tested too little. */
function createBankFinding(
  operations: readonly AdapterOperation[],
  violations: readonly Violation[],
): Finding {
  const nonZeroReads = operations.filter(({ balances = {} }) =>
    Object.values(balances).some((balance) => balance !== 0),
  );
  const readCount = nonZeroReads.length;
  return requireCoverage(
    createFinding(violations, `checked ${readCount} reads with a non-zero balance`),
    [
      readCount >= MIN_NON_ZERO_READS,
      `only ${readCount} reads returned a non-zero balance, but at least ` +
        `${MIN_NON_ZERO_READS} are needed. Make the scenario longer`,
    ],
    [hasOverlappingWrite(operations), 'no write overlapped another operation, so concurrency was not tested'],
  );
}
