/**
 * Judges the bank. All accounts start at 0. Clients move one unit at a time from the common account to that of their
 * node, and read all balances at once. So all transfers compete for one account, and a read shows how many transfers
 * of each node have happened.
 */
import { createFinding, requireCoverage, createUnknownFinding } from '../../core/checker.ts';
import type { Finding, Violation } from '../../core/checker.ts';
import { COMMON_ACCOUNT } from './adapter-lines.ts';
import type { Operation } from './adapter-lines.ts';
import type { Observed } from './observed.ts';
import { overlap } from './conditions.ts';
import { search } from './linearizability.ts';
import type { Decision, Timed } from './linearizability.ts';

/** With fewer reads that show a non-zero balance, a pass would prove little. */
const READS_MIN = 10;

export type BankOperation = Timed & Pick<Operation, 'f' | 'key' | 'balances'>;

/** The balances of every read add up to 0. */
export function conservation(observed: Observed): Finding {
  const operations = bankOf(observed);
  const violations = operations.flatMap(({ balances, node, invokedAt: at }) => {
    const sum = sumOf(balances);
    return sum === 0 ? [] : { what: `the balances that ${node} showed add up to ${sum}, not to 0`, at, node };
  });
  return ifEnough(operations, violations);
}

export function linearizableBank(observed: Observed): Finding {
  const operations = bankOf(observed);
  const decision = decideBank(operations);
  if (decision.is === 'undecided')
    return createUnknownFinding(`${COMMON_ACCOUNT}: no decision after ${decision.states} states`);
  if (decision.is !== 'impossible') return ifEnough(operations, []);
  const { f, node, invokedAt: at } = decision.stuck;
  const what = `no order fits the ${f} on ${node}; the longest order ends with the balances ${decision.value ?? ''}`;
  return ifEnough(operations, [{ what, at, node }]);
}

/**
 * Transfers commute, and those to one account are interchangeable. So the search tries one for each account, the one
 * that ends first. It skips any that would raise a balance above what an open read shows, because balances never fall.
 */
export function decideBank<One extends BankOperation>(history: readonly One[]): Decision<One> {
  const operations = history.filter(
    ({ f, outcome }) => outcome === 'ok' || (outcome === 'info' && f === 'transfer'),
  );
  const named = operations.flatMap(({ f, key, balances = {} }) =>
    f === 'transfer' ? key : Object.keys(balances),
  );
  const accounts = [...new Set(named)].filter((account) => account !== COMMON_ACCOUNT).toSorted();
  const shownBy = ({ balances }: One): readonly number[] => accounts.map((name) => balances?.[name] ?? 0);
  return search(operations, accounts.map(() => 0).join(), (value, open) => {
    const reads = open.filter(({ f }) => f === 'balances');
    const fitting = reads.find((read) => shownBy(read).join() === value && sumOf(read.balances) === 0);
    if (fitting !== undefined) return [[fitting, value]];
    const held = (value ?? '').split(',').map(Number);
    return accounts.flatMap((account, i) => {
      const raised = (held[i] ?? 0) + 1;
      const first = open.find(({ f, key }) => f === 'transfer' && key === account);
      if (first === undefined || reads.some((read) => (shownBy(read)[i] ?? 0) < raised)) return [];
      // A transfer with an unknown outcome can wait until a read needs it.
      if (first.outcome === 'info' && reads.length === 0) return [];
      return [[first, held.with(i, raised).join()] as const];
    });
  });
}

function bankOf(observed: Observed): readonly Operation[] {
  return observed.operations.filter(({ f }) => f === 'transfer' || f === 'balances');
}

function sumOf(balances: Operation['balances'] = {}): number {
  return Object.values(balances).reduce((sum, balance) => sum + balance, 0);
}

function ifEnough(operations: readonly Operation[], violations: readonly Violation[]): Finding {
  const count = operations.filter(({ balances = {} }) => Object.values(balances).some(Boolean)).length;
  return requireCoverage(
    createFinding(violations, `${count} reads with a value`),
    [count >= READS_MIN, `only ${count} reads with a value`],
    [overlap(operations), 'no write overlapped another operation'],
  );
}
