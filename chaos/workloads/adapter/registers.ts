/**
 * Checks the operations on registers. A register is a key that the chaos lab's clients (./clients.ts) concurrently
 * read, write and compare-and-swap (`cas`).
 *
 * Every written value is unique, so the value of a read identifies one write. That write is the read's *source*. A
 * checker reports a violation only if the operations' times leave no doubt.
 *
 * An operation's field `f` is its kind, such as `read`, `write` or `cas`. Its outcome is `ok` (acknowledged), `fail`
 * (it certainly had no effect) or `info` (its effect is unknown).
 */
import { createFinding, requireCoverage, createUnknownFinding } from '../../core/checker.ts';
import type { CoverageCondition, Finding, Violation } from '../../core/checker.ts';
import { isRegisterOperation } from './operations.ts';
import type { AdapterOperation } from './operations.ts';
import type { Observations } from './observations.ts';
import { hasOverlappingWrite } from './coverage-conditions.ts';
import { searchRegisterLinearization } from './linearizability.ts';

/** A pass needs at least this many reads that returned a value, because fewer would prove little. */
const MIN_READS_WITH_VALUE = 10;

/** The operations on one register. All lists are ordered by start time. */
interface RegisterHistory {
  readonly key: string;
  readonly operations: readonly AdapterOperation[];
  /** Only the successful reads. */
  readonly reads: readonly AdapterOperation[];
  /** All writes and compare-and-swaps, whatever their outcome. */
  readonly writes: readonly AdapterOperation[];
  /** For each value, the operation that wrote it. */
  readonly sourceByValue: ReadonlyMap<string | null, AdapterOperation>;
}

/** A read that may have returned an older value than an earlier read on the same node. */
interface ReadRegression {
  readonly read: AdapterOperation;
  readonly message: string;
  /** False if the history also allows an innocent explanation. */
  readonly isCertain: boolean;
}

/**
 * Checks that each register is linearizable: its operations fit one sequential order, in which each operation takes
 * effect at some moment between its start and its end.
 */
export function checkLinearizableRegisters(observations: Observations): Finding {
  const registers = groupByRegister(observations);
  const searches = registers.map(({ key, operations }) => ({
    key,
    result: searchRegisterLinearization(operations),
  }));

  const violations: Violation[] = [];
  for (const { key, result } of searches) {
    if (result.status === 'impossible')
      violations.push(createOrderViolation(key, result.blockingOperation, result.value));
  }
  violations.push(...listStaleFinalReads(observations));

  const undecidedSearch = searches.find(({ result }) => result.status === 'undecided');
  if (violations.length === 0 && undecidedSearch !== undefined) {
    const { key, result } = undecidedSearch;
    return createUnknownFinding(
      `the search for a valid order of the operations on ${key} gave up after ` +
        `${result.visitedStateCount} states. Try a shorter scenario`,
    );
  }

  const operationCount = registers.reduce((sum, register) => sum + register.operations.length, 0);
  const hasOverlap = registers.some((register) => hasOverlappingWrite(register.operations));
  const usesCas = registers.some((register) => register.writes.some((write) => write.f === 'cas'));
  // `requireCoverage` turns a pass into `unknown` if one of the conditions is false, and then reports its message.
  return requireCoverage(
    createFinding(violations, `checked ${operationCount} operations on ${registers.length} keys`),
    createEnoughReadsCondition(registers),
    [hasOverlap, 'no write overlapped another operation, so concurrency was not tested'],
    [
      !usesCas || registers.some(hasRefusedOutdatedCas),
      'no compare-and-swap with an outdated expected value was refused',
    ],
  );
}

/**
 * Describes why a register has no linearization.
 *
 * @param operation The operation that could not be appended to the longest valid order.
 * @param registerValue The register's value at the end of that order.
 */
function createOrderViolation(
  key: string,
  operation: AdapterOperation,
  registerValue: string | null,
): Violation {
  const { f: kind, value, node, isMismatch } = operation;
  const lastValue = formatValue(registerValue);
  const operationValue = formatValue(value);
  const message =
    isMismatch === true
      ? `${key}: ${node} refused a compare-and-swap as a mismatch, but the key had the expected value ${lastValue}`
      : `${key}: no sequential order of the operations explains the ${kind} of ${operationValue} on ` +
        `${node}. The longest valid order ends with the value ${lastValue}`;
  return createViolation(message, operation);
}

/**
 * Lists the acknowledged writes that a node did not return at the end of the run.
 *
 * Besides the registers, the clients write ordinary keys with the operations `add` and `update`. After all writes have
 * ended, the lab reads those keys from each node. The results are the `readbacks`.
 */
function listStaleFinalReads({ operations, readbacks }: Observations): readonly Violation[] {
  const acknowledgedWrites = operations.filter(
    ({ f: kind, outcome }) => (kind === 'add' || kind === 'update') && outcome === 'ok',
  );
  const acknowledgedKeys = new Set(acknowledgedWrites.map((write) => write.key));

  return readbacks.flatMap(({ missing: missingKeys, node, at: readAt }) => {
    const staleKeys = missingKeys.filter((key) => acknowledgedKeys.has(key));
    return staleKeys.map((key) => ({
      what: `at the end of the run, ${node} does not return the acknowledged write of ${key}`,
      at: readAt,
      node,
    }));
  });
}

/**
 * Returns whether a node has refused a compare-and-swap whose expected value had certainly been overwritten. Only nodes
 * that have acknowledged some write count, because a read-only node refuses everything.
 */
function hasRefusedOutdatedCas({ writes, sourceByValue }: RegisterHistory): boolean {
  const acknowledgedWrites = writes.filter((write) => write.outcome === 'ok');
  const writableNodes = new Set(acknowledgedWrites.map((write) => write.node));

  return writes.some(({ from: expectedValue, outcome, node, invokedAt }) => {
    if (outcome !== 'fail' || expectedValue === undefined || !writableNodes.has(node)) return false;

    const expectedSource = sourceByValue.get(expectedValue);
    if (expectedSource === undefined) return false;
    return acknowledgedWrites.some(
      (write) => isCertainlyBefore(expectedSource, write) && write.endedAt < invokedAt,
    );
  });
}

/**
 * Checks that no read is stale. A read is stale if its value had been overwritten, and the overwrite had been
 * acknowledged before the read began.
 */
export function checkNoStaleReads(observations: Observations): Finding {
  const registers = groupByRegister(observations);
  const violations = [...registers.flatMap(listStaleReads), ...listStaleFinalReads(observations)];
  return requireCoverage(
    createFinding(violations, `checked ${countReadsWithValue(registers)} reads that returned a value`),
    createEnoughReadsCondition(registers),
  );
}

function listStaleReads({ key, reads, writes, sourceByValue }: RegisterHistory): readonly Violation[] {
  const acknowledgedWrites = writes.filter((write) => write.outcome === 'ok');

  const violations: Violation[] = [];
  for (const read of reads) {
    const readDescription = `${key}: ${read.node} returned ${formatValue(read.value)}`;

    // The source is null for the register's initial state, and undefined for a value that no client has written.
    const source = read.value === null ? null : sourceByValue.get(read.value);
    const hasPossibleSource = source === null || (source !== undefined && canBeSourceOfRead(source, read));
    if (!hasPossibleSource) {
      violations.push(
        createViolation(
          `${readDescription}, but no client had written that value, or its write was refused`,
          read,
        ),
      );
      continue;
    }

    const missedWrite = acknowledgedWrites.find(
      (write) => write.endedAt < read.invokedAt && isCertainlyBefore(source, write),
    );
    if (missedWrite === undefined) continue;

    const missedValue = formatValue(missedWrite.value);
    const ageMs = Math.round(read.invokedAt - missedWrite.endedAt);
    const message =
      `${readDescription}, although the newer value ${missedValue} was ` +
      `acknowledged ${ageMs} ms before the read began`;
    violations.push(createViolation(message, read));
  }
  return violations;
}

/** A read cannot have seen a write that was refused, or that began only after the read had ended. */
function canBeSourceOfRead(write: AdapterOperation, read: AdapterOperation): boolean {
  return write.outcome !== 'fail' && write.invokedAt <= read.endedAt;
}

/**
 * Checks that a node never returns an older value after a newer value. If the history leaves that open for some read,
 * the verdict is `unknown` instead of `pass`.
 */
export function checkMonotonicReads(observations: Observations): Finding {
  const registers = groupByRegister(observations);
  const regressions = registers.flatMap((register) => {
    const readsByNode = Map.groupBy(register.reads, (read) => read.node);
    const registerRegressions = [...readsByNode.values()].flatMap((reads) =>
      listRegressions(reads, register),
    );
    return registerRegressions.toSorted((a, b) => a.read.invokedAt - b.read.invokedAt);
  });

  const certainRegressions = regressions.filter((regression) => regression.isCertain);
  const violations = certainRegressions.map(({ message, read }) => createViolation(message, read));
  const [firstRegression] = regressions;
  if (violations.length === 0 && firstRegression !== undefined)
    return createUnknownFinding(firstRegression.message);

  return requireCoverage(
    createFinding(violations, `checked ${countReadsWithValue(registers)} reads that returned a value`),
    createEnoughReadsCondition(registers),
  );
}

/**
 * Compares each read of one node with the reads that had ended before it began. A read regresses in two cases:
 *
 * - Case 1: The value A was written before the value B, but the node returns B and then A.
 * - Case 2: The node returns A, then B, and then A again. This is wrong even if the two writes overlapped, because each
 *   write takes effect only once.
 *
 * @param reads The reads of one node, ordered by start time.
 */
function listRegressions(
  reads: readonly AdapterOperation[],
  { key, writes, sourceByValue }: RegisterHistory,
): readonly ReadRegression[] {
  const writesByValue = Map.groupBy(writes, (write) => write.value);
  const findUniqueSource = ({ value }: AdapterOperation): AdapterOperation | undefined =>
    writesByValue.get(value)?.length === 1 ? sourceByValue.get(value) : undefined;

  // The next four variables summarise the reads that ended before the current read began. `addEndedRead` updates them.

  /** For each value, the time at which the first read of that value ended. */
  const firstReadEndByValue = new Map<string | null, number>();
  /** Among the sources of the ended reads, the write that began last. */
  let newestSource: AdapterOperation | undefined;
  /** The read that ended last. */
  let lastRead: AdapterOperation | undefined;
  /** The most recent read whose value differs from the value of `lastRead`. */
  let lastReadOfPreviousValue: AdapterOperation | undefined;

  const addEndedRead = (endedRead: AdapterOperation): void => {
    const source = findUniqueSource(endedRead);
    if (source !== undefined && source.invokedAt > (newestSource?.invokedAt ?? -Infinity))
      newestSource = source;
    if (!firstReadEndByValue.has(endedRead.value))
      firstReadEndByValue.set(endedRead.value, endedRead.endedAt);
    if (lastRead?.value !== endedRead.value) lastReadOfPreviousValue = lastRead;
    lastRead = endedRead;
  };

  const findRegression = (read: AdapterOperation): ReadRegression | null => {
    const readDescription = `${key}: ${read.node} returned ${formatValue(read.value)}`;
    const createCertainRegression = (newerValue: string | null): ReadRegression => {
      const message = `${readDescription} after it had already returned the newer value ${formatValue(newerValue)}`;
      return { read, message, isCertain: true };
    };

    // The source is null for the register's initial state.
    const source = read.value === null ? null : findUniqueSource(read);
    if (source === undefined)
      return {
        read,
        message: `${readDescription}, which cannot be traced to exactly one write`,
        isCertain: false,
      };

    // Case 1: the node has already returned the value of a later write.
    if (newestSource !== undefined && isCertainlyBefore(source, newestSource))
      return createCertainRegression(newestSource.value);

    // Case 2: look for the sequence A, B, A, in which `read` is the second A. The read of B must have begun after the
    // first read of A had ended.
    const readOfOtherValue = lastRead?.value === read.value ? lastReadOfPreviousValue : lastRead;
    const firstReadEnd = firstReadEndByValue.get(read.value) ?? Infinity;
    if (readOfOtherValue === undefined || readOfOtherValue.invokedAt <= firstReadEnd) return null;

    // The sequence is legitimate if A was written twice. An adapter or a proxy may resend a write for as long as that
    // write has no response.
    const writesOfValue = writesByValue.get(read.value) ?? [];
    const mayHaveBeenResent = writesOfValue.some(
      (write) => write.outcome === 'info' || write.endedAt >= readOfOtherValue.invokedAt,
    );
    if (!mayHaveBeenResent) return createCertainRegression(readOfOtherValue.value);

    const value = formatValue(read.value);
    const message =
      `${key}: ${read.node} went back to the earlier value ${value}. This may be ` +
      'correct, because the write of that value may have been sent twice';
    return { read, message, isCertain: false };
  };

  const regressions: ReadRegression[] = [];
  // The reads that have not been passed to `addEndedRead` yet. They are sorted in reverse, so that `pop` yields the
  // read that ends first.
  const unendedReads = reads.toSorted((a, b) => b.endedAt - a.endedAt);
  const getNextEndTime = (): number => unendedReads.at(-1)?.endedAt ?? Infinity;
  for (const read of reads) {
    while (getNextEndTime() < read.invokedAt) addEndedRead(unendedReads.pop() as AdapterOperation);

    const regression = findRegression(read);
    if (regression !== null) regressions.push(regression);
  }
  return regressions;
}

function groupByRegister(observations: Observations): readonly RegisterHistory[] {
  const registerOperations = observations.operations.filter(isRegisterOperation);
  const operationsByStart = registerOperations.toSorted((a, b) => a.invokedAt - b.invokedAt);
  const operationsByKey = Map.groupBy(operationsByStart, (operation) => operation.key);

  return Array.from(operationsByKey, ([key, operations]) => {
    const writes = operations.filter((operation) => operation.f !== 'read');
    const reads = operations.filter((operation) => operation.f === 'read' && operation.outcome === 'ok');

    const readsByValue = Map.groupBy(reads, (read) => read.value);
    const sourceByValue = new Map<string | null, AdapterOperation>();
    for (const write of writes)
      sourceByValue.set(write.value, resolveUnknownOutcome(write, readsByValue.get(write.value) ?? []));

    return { key, operations, reads, writes, sourceByValue };
  });
}

/**
 * Settles a write whose outcome is unknown. A read of its value proves that the write had succeeded by the end of that
 * read. If no read saw the value, the write gets the end time Infinity, so that it never counts as earlier than another
 * operation. Writes with a known outcome are returned unchanged.
 */
function resolveUnknownOutcome(
  write: AdapterOperation,
  readsOfValue: readonly AdapterOperation[],
): AdapterOperation {
  if (write.outcome !== 'info') return write;

  const firstReadEnd = readsOfValue.reduce((earliest, read) => Math.min(earliest, read.endedAt), Infinity);
  return { ...write, outcome: 'ok', endedAt: firstReadEnd };
}

/**
 * Returns whether the first write had succeeded before the second write began.
 *
 * @param first Null stands for the register's initial state, which precedes every write.
 */
function isCertainlyBefore(first: AdapterOperation | null, second: AdapterOperation): boolean {
  return first === null || (first.outcome === 'ok' && first.endedAt < second.invokedAt);
}

function countReadsWithValue(registers: readonly RegisterHistory[]): number {
  const reads = registers.flatMap((register) => register.reads);
  return reads.filter((read) => read.value !== null).length;
}

function createEnoughReadsCondition(registers: readonly RegisterHistory[]): CoverageCondition {
  const readCount = countReadsWithValue(registers);
  return [
    readCount >= MIN_READS_WITH_VALUE,
    `only ${readCount} reads returned a value, but at least ` +
      `${MIN_READS_WITH_VALUE} are needed. Make the scenario longer`,
  ];
}

function createViolation(message: string, { invokedAt, node }: AdapterOperation): Violation {
  return { what: message, at: invokedAt, node };
}

function formatValue(value: string | null): string {
  return value ?? '∅';
}
