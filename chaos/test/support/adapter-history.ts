/** Histories of a target file's clients, for tests of its checkers. */
import { COMMON_TARGET_SCHEMA } from '../../compose/schema.ts';
import type { CheckerResult } from '../../core/checker.ts';
import { MISMATCH_ERROR, READBACK_EVENT } from '../../workloads/adapter/operations.ts';
import { CheckerSet } from '../../core/checker.ts';
import type { AdapterOperation, Readback } from '../../workloads/adapter/operations.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import type { Op } from '../../core/history/op.ts';
import { toOps } from '../../core/history/call.ts';
import { Secrets } from '../../core/util/secrets.ts';
import { HistoryReducer } from '../../report/shared/history.ts';

/**
 * Evaluates a history, and expects the same verdicts from its shared form.
 *
 * @param happened each operation stands for its two lines
 */
export function checked(
  claims: RunClaims,
  happened: readonly (Op | AdapterOperation | Readback)[],
): readonly CheckerResult[] {
  const ops = happened.flatMap(opsOfAdapter);
  const results = evaluate(claims, ops);

  const reducer = new HistoryReducer([], new Secrets());
  const sharedResults = evaluate(
    claims,
    ops.map((op) => reducer.reduce(op)),
  );
  expect(sharedResults.map(({ verdict }) => verdict)).toEqual(results.map(({ verdict }) => verdict));
  return results;
}

function evaluate(claims: RunClaims, ops: readonly Op[]): readonly CheckerResult[] {
  const checking = new CheckerSet(
    COMMON_TARGET_SCHEMA.workloads.flatMap((one) => one.createCheckers(claims)),
    [],
  );
  for (const op of ops) checking.add(op);
  return checking.evaluate();
}

export function opsOfAdapter(one: Op | AdapterOperation | Readback, process: number): readonly Op[] {
  if ('process' in one) return [one];
  if ('shown' in one) {
    const { node, at, ...shown } = one;
    return [{ ...READBACK_EVENT.createOp(shown, node), time: at }];
  }
  const { f, key, value, from, balances, outcome, isMismatch, reason } = one;
  const output = outcome === 'ok' ? { value, balances } : null;
  const input = { key, value: f === 'read' ? null : value, from };
  return toOps({
    ...one,
    process,
    f: `adapter.${f}`,
    input,
    output,
    error: isMismatch ? MISMATCH_ERROR : reason,
  });
}
