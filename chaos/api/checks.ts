/**
 * Assertions about a lab (a running system into which a test injects faults). They work with any test runner, and
 * jest.ts wraps them as jest matchers.
 *
 * A failed assertion rejects with an AssertionError whose message contains the counterexample, the random seed and the
 * path of the report. If the run proves nothing either way, the assertion rejects with an InconclusiveError instead.
 */
import { AssertionError } from 'node:assert';
import { InconclusiveError } from './inconclusive-error.ts';
import type { Lab, LabNode } from './lab.ts';
import { formatFailureMessage } from './protocol.ts';
import type { StatusFields } from './types.ts';

/**
 * Finishes the lab, and asserts that the run has passed. A run passes if all its claims are true, every fault has
 * verifiably taken effect, and no node has exited unexpectedly. A claim is a property that the system must have, such
 * as "no acknowledged write is lost".
 *
 * @example
 * await lab.run([{ kill: 'db', for: '2s' }]);
 * await assertPasses(lab);
 */
export async function assertPasses(lab: Lab): Promise<void> {
  const result = await lab.finish();
  const { reasons, doubts } = result;

  // `reasons` explains a verdict other than `pass`. `doubts` explains why even passed checks prove nothing, for example
  // because the effect of a fault was not verified.
  const isUnprovenPass = result.verdict === 'pass' && doubts.length > 0;
  const verdict = isUnprovenPass ? 'inconclusive' : result.verdict;
  const explanations = reasons.length > 0 ? reasons : doubts;
  const message = formatFailureMessage([`verdict: ${verdict}`, ...indentLines(explanations)], result);

  if (verdict === 'fail') throw new AssertionError({ message });
  if (verdict !== 'pass') throw new InconclusiveError(message);
}

/**
 * Finishes the lab, and asserts that one claim is true.
 *
 * @param claim The name of a claim, such as `linearizable`. The target must make this claim, or the test must add it
 *   with the builder's method `claims`.
 * @example
 * await assertHolds(lab, 'no-duplicates');
 */
export async function assertHolds(lab: Lab, claim: string): Promise<void> {
  const result = await lab.finish();
  const { checks, doubts } = result;
  const claimCheck = checks.find((check) => check.name === claim);

  if (claimCheck?.verdict === 'fail') {
    const lines = [`${claim} is violated: ${claimCheck.detail}`, ...indentLines(claimCheck.counterexamples)];
    throw new AssertionError({ message: formatFailureMessage(lines, result) });
  }
  if (claimCheck?.verdict === 'pass' && doubts.length === 0) return;

  // The claim is not proven: the run cannot be trusted, the check has no verdict, or the claim was never checked.
  const checkedClaims = checks.map((check) => check.name).join(', ');
  const checkProblem =
    claimCheck?.detail ??
    `this claim was not checked; add it with .claims() before start(). The checked claims are: ${checkedClaims}`;
  const explanations = doubts.length > 0 ? doubts : [checkProblem];
  throw new InconclusiveError(
    formatFailureMessage(
      [`${claim} could not be verified, so the test is inconclusive`, ...indentLines(explanations)],
      result,
    ),
  );
}

/**
 * Finishes the lab, and asserts that every acknowledged write is still stored at the end of the run.
 *
 * @example
 * await lab.kill('leader');
 * await assertLosesNoWrites(lab);
 */
export function assertLosesNoWrites(lab: Lab): Promise<void> {
  return assertHolds(lab, 'no-lost-writes');
}

/**
 * Finishes the lab, and asserts that all nodes return the same data at the end of the run.
 *
 * @example
 * await lab.partition('minority');
 * await assertConverges(lab);
 */
export function assertConverges(lab: Lab): Promise<void> {
  return assertHolds(lab, 'convergence');
}

/**
 * Waits until the node's status has the expected field values (see `LabNode.status`). If that does not happen within
 * the timeout, the assertion finishes the lab, so that the failure has a report.
 *
 * @example
 * await assertReachesStatus(lab.node('node-1'), { role: 'leader' }, 5_000);
 */
export async function assertReachesStatus(
  node: LabNode,
  expectedFields: StatusFields,
  timeoutMs = 30_000,
): Promise<void> {
  const lastStatus = await node.status({ waitFor: expectedFields, limitMs: timeoutMs });
  const fieldNames = Object.keys(expectedFields);
  // The status is null if the node does not respond.
  const actualFields = lastStatus === null ? null : pickFields(lastStatus, fieldNames);

  const hasReachedStatus =
    actualFields !== null && fieldNames.every((name) => actualFields[name] === expectedFields[name]);
  if (hasReachedStatus) return;

  const expectedText = JSON.stringify(expectedFields);
  const actualText = actualFields === null ? 'nothing' : JSON.stringify(actualFields);
  const summary = `${node.name} did not reach ${expectedText} within ${timeoutMs} ms; it reports ${actualText}`;
  const result = await node.lab.finish();
  const message = formatFailureMessage([summary], result);

  // A node that does not respond may or may not have the expected status.
  if (lastStatus === null) throw new InconclusiveError(message);
  throw new AssertionError({ message });
}

function pickFields(
  status: Readonly<Record<string, unknown>>,
  fieldNames: readonly string[],
): Record<string, unknown> {
  return Object.fromEntries(fieldNames.map((name) => [name, status[name]]));
}

function indentLines(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}
