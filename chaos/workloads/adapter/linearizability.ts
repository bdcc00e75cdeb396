/**
 * Decides whether a history of concurrent operations is linearizable. That is the case if the operations can be put
 * into one sequential order that respects real time, and in which every read returns the latest value. The checkers in
 * ./registers.ts and ./bank.ts use this file.
 *
 * The algorithm is the depth-first search of Wing and Gong, with Lowe's cache of visited states.
 *
 * @see Herlihy, Wing: Linearizability, TOPLAS 1990
 * @see Lowe: Testing for linearizability, CCPE 2017
 */

export interface TimedOperation {
  readonly invokedAt: number;
  readonly endedAt: number;
  /** `info` means that the outcome is unknown: the operation may take effect any time after its start, or never. */
  readonly outcome: 'ok' | 'fail' | 'info';
}

/** An operation on a register, which is a single key. */
export interface RegisterOperation extends TimedOperation {
  /** The kind of operation: `read`, `write` or `cas` (compare-and-swap). */
  readonly f: string;
  /** The value that was written or read. Null means that the register has no value, as is the case initially. */
  readonly value: string | null;
  /** The value that a compare-and-swap expects. */
  readonly from?: string | undefined;
  /** Whether a compare-and-swap failed because the register did not have the expected value. */
  readonly isMismatch?: boolean | undefined;
}

/** An operation that can come next, and the value of the object after that operation. */
type Transition<Operation> = readonly [operation: Operation, newValue: string | null];

/**
 * The sequential specification of an object whose whole state is one string.
 *
 * @param value The object's current value.
 * @param candidates The operations that real time allows to come next, ordered by their end times.
 * @returns The transitions that are worth trying, the most promising first.
 */
type SequentialModel<Operation> = (
  value: string | null,
  candidates: readonly Operation[],
) => readonly Transition<Operation>[];

/** The result of a search. `undecided` means that the search has reached its limit of states. */
export type LinearizationResult<Operation> =
  | { readonly status: 'linearizable' | 'undecided'; readonly visitedStateCount: number }
  | {
      readonly status: 'impossible';
      readonly visitedStateCount: number;
      /** The operation that could not be appended to the longest valid order. */
      readonly blockingOperation: Operation;
      /** The object's value at the end of the longest valid order. */
      readonly value: string | null;
    };

/** In a measurement, two million states took about four seconds and 300 MB. */
const DEFAULT_MAX_STATES = 2_000_000;

/**
 * A prefix of a sequential order. The indexes refer to the operations sorted by their start times. The prefix contains
 * all operations before `nextIndex`, except for those in `pendingIndexes`.
 */
interface SearchState {
  /** The object's value after the prefix. */
  readonly value: string | null;
  readonly nextIndex: number;
  readonly pendingIndexes: readonly number[];
}

/**
 * Searches for a linearization of the operations on one register. Two rules keep the search small:
 *
 * - A read or a failed compare-and-swap that is consistent with the current value is ordered immediately, because it
 *   changes nothing.
 * - A write is *unobserved* if its outcome is unknown and nobody has seen its value. Such a write may as well not have
 *   happened, so it is tried only where it could explain a failed compare-and-swap.
 */
export function searchRegisterLinearization<Operation extends RegisterOperation>(
  history: readonly Operation[],
  maxStates = DEFAULT_MAX_STATES,
): LinearizationResult<Operation> {
  const operations = history.filter(mayHaveChangedOrObservedValue);
  // The only failed operations that remain are compare-and-swaps that found an unexpected value.
  const isFailedCas = (operation: Operation): boolean => operation.outcome === 'fail';

  // A read observes the value that it returns. A compare-and-swap may observe the value that it expects (`from`).
  const observedValues = new Set(
    operations.map(({ f: kind, value, from }) => (kind === 'read' ? value : from)),
  );
  const isUnobservedWrite = ({ outcome, value }: Operation): boolean =>
    outcome === 'info' && !observedValues.has(value);

  const listTransitions: SequentialModel<Operation> = (value, candidates) => {
    const consistentObservation = candidates.find((operation) => {
      if (isFailedCas(operation)) return operation.from !== value;
      return operation.f === 'read' && operation.value === value;
    });
    if (consistentObservation !== undefined) return [[consistentObservation, value]];

    const possibleWrites = candidates.filter(
      (operation) => !isFailedCas(operation) && canWrite(operation, value),
    );
    const writesToTry = possibleWrites.filter((write) => !isUnobservedWrite(write));
    if (candidates.some(isFailedCas)) {
      // Unobserved writes of the same kind are interchangeable, so one of each kind suffices.
      for (const kind of ['cas', 'write']) {
        const unobservedWrite = possibleWrites.find((write) => isUnobservedWrite(write) && write.f === kind);
        if (unobservedWrite !== undefined) writesToTry.push(unobservedWrite);
      }
    }
    return writesToTry.map((write) => [write, write.value]);
  };

  // Without a failed compare-and-swap, unobserved writes explain nothing, and are left out.
  const relevantOperations = operations.some(isFailedCas)
    ? operations
    : operations.filter((operation) => !isUnobservedWrite(operation));
  return searchLinearization(relevantOperations, null, listTransitions, maxStates);
}

/**
 * Searches for a linearization of the operations on any object that has a sequential model.
 *
 * @param history The operations. The caller must leave out those that have neither changed nor observed anything.
 * @param maxStates The result is `undecided` if the search would have to visit more states.
 */
export function searchLinearization<Operation extends TimedOperation>(
  history: readonly Operation[],
  initialValue: string | null,
  listTransitions: SequentialModel<Operation>,
  maxStates = DEFAULT_MAX_STATES,
): LinearizationResult<Operation> {
  const operations = history.toSorted((a, b) => a.invokedAt - b.invokedAt);
  const getOperation = (index: number): Operation => operations[index] as Operation;

  // An operation with an unknown outcome never ends, so the order may place it arbitrarily late, or omit it.
  const endTimes = operations.map(({ outcome, endedAt }) => (outcome === 'info' ? Infinity : endedAt));
  const getEndTime = (index: number): number => endTimes[index] ?? Infinity;
  const compareByEndTime = (a: number, b: number): number =>
    getEndTime(a) === getEndTime(b) ? a - b : getEndTime(a) - getEndTime(b);

  const visitedKeys = new Set<string>();
  const stack: SearchState[] = [{ value: initialValue, nextIndex: 0, pendingIndexes: [] }];
  // The state that has advanced furthest in time. It explains the failure if no order exists.
  let furthest = { blockingIndex: 0, value: initialValue, endTime: -Infinity };

  while (stack.length > 0) {
    const state = stack.pop() as SearchState;
    const { value } = state;

    // Collect the candidates for the next place in the order. An operation is a candidate only if it began before the
    // earliest end among the operations that are not in the prefix yet.
    const candidateIndexes = [...state.pendingIndexes];
    let { nextIndex } = state;
    let earliestEndTime = Math.min(...candidateIndexes.map(getEndTime));
    while (nextIndex < operations.length && getOperation(nextIndex).invokedAt <= earliestEndTime) {
      candidateIndexes.push(nextIndex);
      earliestEndTime = Math.min(earliestEndTime, getEndTime(nextIndex));
      nextIndex += 1;
    }

    // The order is complete if all operations that remain have an unknown outcome.
    if (earliestEndTime === Infinity) return { status: 'linearizable', visitedStateCount: visitedKeys.size };

    if (earliestEndTime > furthest.endTime) {
      const blockingIndex = candidateIndexes.find((index) => getEndTime(index) === earliestEndTime) ?? 0;
      furthest = { blockingIndex, value, endTime: earliestEndTime };
    }

    // The transitions are pushed in reverse, so that the most promising transition is popped first.
    const candidates = candidateIndexes.toSorted(compareByEndTime).map(getOperation);
    for (const [operation, newValue] of listTransitions(value, candidates).toReversed()) {
      const pendingIndexes = candidateIndexes.filter((index) => getOperation(index) !== operation);
      const nextState = { value: newValue, nextIndex, pendingIndexes };
      const stateKey = formatStateKey(nextState);
      if (visitedKeys.has(stateKey)) continue;
      if (visitedKeys.size >= maxStates) return { status: 'undecided', visitedStateCount: visitedKeys.size };

      visitedKeys.add(stateKey);
      stack.push(nextState);
    }
  }

  return {
    status: 'impossible',
    visitedStateCount: visitedKeys.size,
    blockingOperation: getOperation(furthest.blockingIndex),
    value: furthest.value,
  };
}

function formatStateKey({ value, nextIndex, pendingIndexes }: SearchState): string {
  // The `=` distinguishes the empty string from null.
  const valueKey = value === null ? '' : `=${value}`;
  return `${nextIndex} ${pendingIndexes.join()} ${valueKey}`;
}

function mayHaveChangedOrObservedValue({ f: kind, outcome, isMismatch = false }: RegisterOperation): boolean {
  if (outcome === 'ok') return true;
  // A compare-and-swap that failed with a mismatch has observed that the value was not the expected one.
  if (outcome === 'fail') return isMismatch;
  // With an unknown outcome, a write may have taken effect, but a read has returned nothing.
  return kind !== 'read';
}

/** Returns whether the operation can write to a register that has this value. */
function canWrite({ f: kind, from: expectedValue }: RegisterOperation, currentValue: string | null): boolean {
  return kind === 'write' || (kind === 'cas' && expectedValue === currentValue);
}
