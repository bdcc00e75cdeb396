/**
 * Coverage conditions that several checkers share. A coverage condition is something that must have happened in a run
 * for a pass to be meaningful. If it has not happened, the checker's verdict is `unknown` instead of `pass`.
 */
import type { CoverageCondition } from '../../core/checker.ts';
import { isRead } from './operations.ts';
import type { AdapterOperation } from './operations.ts';
import type { Observations } from './observations.ts';

/** Returns whether a successful write has overlapped in time with another successful operation. */
export function hasOverlappingWrite(operations: readonly AdapterOperation[]): boolean {
  const successfulOperations = operations.filter((operation) => operation.outcome === 'ok');
  const operationsByStart = successfulOperations.toSorted((a, b) => a.invokedAt - b.invokedAt);

  let latestOperationEnd = -Infinity;
  let latestWriteEnd = -Infinity;
  for (const operation of operationsByStart) {
    // A read must overlap an earlier write, whereas a write may overlap any earlier operation.
    const relevantEnd = isRead(operation) ? latestWriteEnd : latestOperationEnd;
    if (operation.invokedAt < relevantEnd) return true;

    latestOperationEnd = Math.max(latestOperationEnd, operation.endedAt);
    if (!isRead(operation)) latestWriteEnd = Math.max(latestWriteEnd, operation.endedAt);
  }
  return false;
}

/**
 * Creates one condition for each kind of operation that the clients have tried: such an operation must have succeeded
 * after the last fault was healed. Earlier operations cannot reveal the damage of that fault.
 *
 * @param requiredKinds The kinds of operation to consider. The default is all kinds.
 */
export function createSuccessAfterFaultConditions(
  observations: Observations,
  requiredKinds?: readonly AdapterOperation['f'][],
): readonly CoverageCondition[] {
  const lastHealedAt = observations.lastHealedAt ?? -Infinity;
  // The field `f` is the kind of an operation, such as `read` or `write`.
  const operationsByKind = Map.groupBy(observations.operations, (operation) => operation.f);

  const conditions: CoverageCondition[] = [];
  for (const [kind, operations] of operationsByKind) {
    if (requiredKinds !== undefined && !requiredKinds.includes(kind)) continue;

    const hasSucceeded = operations.some(
      ({ outcome, invokedAt }) => outcome === 'ok' && invokedAt >= lastHealedAt,
    );
    conditions.push([hasSucceeded, `no ${kind} request succeeded after the last fault`]);
  }
  return conditions;
}
