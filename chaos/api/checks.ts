/**
 * The checks, for any test runner. Each rejects with an AssertionError that has the counterexample, the seed and the
 * path of the report. A run that proves nothing gives an InconclusiveError instead.
 */
import { AssertionError } from 'node:assert';
import { InconclusiveError } from './inconclusive.ts';
import type { Lab, LabNode } from './lab.ts';
import { describe } from './protocol.ts';
import type { Fields } from './types.ts';

/** Finishes the lab. All claims hold, all faults are proven, and no node has ended by itself. */
export async function assertPasses(lab: Lab): Promise<void> {
  const outcome = await lab.finish();
  const { reasons, doubts } = outcome;
  const verdict = outcome.verdict === 'pass' && doubts.length > 0 ? 'inconclusive' : outcome.verdict;
  const message = describe(
    [`verdict: ${verdict}`, ...indented(reasons.length > 0 ? reasons : doubts)],
    outcome,
  );
  if (verdict === 'fail') throw new AssertionError({ message });
  if (verdict !== 'pass') throw new InconclusiveError(message);
}

/** Finishes the lab. @param claim one that the target or `claims` makes, such as `linearizable` */
export async function assertHolds(lab: Lab, claim: string): Promise<void> {
  const outcome = await lab.finish();
  const { checks, doubts } = outcome;
  const check = checks.find(({ name }) => name === claim);
  if (check?.verdict === 'fail') {
    const lines = [`${claim} is broken: ${check.detail}`, ...indented(check.counterexamples)];
    throw new AssertionError({ message: describe(lines, outcome) });
  }
  if (check?.verdict === 'pass' && doubts.length === 0) return;
  const names = checks.map(({ name }) => name).join(', ');
  const missing = check?.detail ?? `add it with .claims(); this lab has checked ${names}`;
  const why = doubts.length > 0 ? doubts : [missing];
  throw new InconclusiveError(describe([`${claim} is not proven`, ...indented(why)], outcome));
}

/** Finishes the lab. Every acknowledged write is there in the end. */
export function assertLosesNoWrites(lab: Lab): Promise<void> {
  return assertHolds(lab, 'no-lost-writes');
}

/** Finishes the lab. All nodes show the same data in the end. */
export function assertConverges(lab: Lab): Promise<void> {
  return assertHolds(lab, 'convergence');
}

/**
 * Waits until the status of this node has these fields; see `LabNode.status`. A failure finishes the lab, so that there
 * is a report.
 */
export async function assertReachesStatus(node: LabNode, wanted: Fields, limitMs = 30_000): Promise<void> {
  const last = await node.status({ waitFor: wanted, limitMs });
  const shown = last && Object.fromEntries(Object.keys(wanted).map((field) => [field, last[field]]));
  if (shown !== null && Object.keys(wanted).every((field) => shown[field] === wanted[field])) return;
  const reported = shown === null ? 'nothing' : JSON.stringify(shown);
  const line = `${node.name} did not reach ${JSON.stringify(wanted)} within ${limitMs} ms; it reports ${reported}`;
  const message = describe([line], await node.lab.finish());
  throw last === null ? new InconclusiveError(message) : new AssertionError({ message });
}

function indented(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}
