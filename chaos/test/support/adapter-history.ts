/** Histories of a target file's clients, for tests of its checkers. */
import { ANY_TARGET } from '../../compose/schema.ts';
import type { CheckerResult } from '../../core/checker.ts';
import { MISMATCH, READBACK } from '../../workloads/adapter/adapter-lines.ts';
import { CheckerSet } from '../../core/checker.ts';
import type { Operation, Readback } from '../../workloads/adapter/adapter-lines.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import type { Op } from '../../core/history/op.ts';
import { opsOf } from '../../core/history/call.ts';

/** @param happened each operation stands for its two lines */
export function checked(
  claims: RunClaims,
  happened: readonly (Op | Operation | Readback)[],
): readonly CheckerResult[] {
  const checking = new CheckerSet(
    ANY_TARGET.workloads.flatMap((one) => one.createCheckers(claims)),
    [],
  );
  for (const [i, one] of happened.entries()) for (const op of opsOfAdapter(one, i)) checking.add(op);
  return checking.evaluate();
}

export function opsOfAdapter(one: Op | Operation | Readback, process: number): readonly Op[] {
  if ('process' in one) return [one];
  if ('shown' in one) {
    const { node, at, ...shown } = one;
    return [{ ...READBACK.op(shown, node), time: at }];
  }
  const { f, key, value, from, balances, outcome, isMismatch, reason } = one;
  const output = outcome === 'ok' ? { value, balances } : null;
  const input = { key, value: f === 'read' ? null : value, from };
  return opsOf({ ...one, process, f: `adapter.${f}`, input, output, error: isMismatch ? MISMATCH : reason });
}
