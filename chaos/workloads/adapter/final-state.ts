/**
 * Checks the final state of the system under test. When all faults are healed and the built-in clients have stopped,
 * the lab reads all keys from each node. The checkers here compare these readbacks with the clients' writes, and with
 * each other.
 *
 * There are two groups of keys. A key written by `add` or `update` has one known final value. A register is a key that
 * all clients overwrite concurrently, so several final values may be correct.
 *
 * A write's outcome is `ok` (acknowledged), `fail` (refused) or `info` (unknown).
 */
import { createFinding, requireCoverage } from '../../core/checker.ts';
import type { Finding, Violation } from '../../core/checker.ts';
import { isRegisterOperation, isWrite } from './operations.ts';
import type { AdapterOperation, Readback } from './operations.ts';
import type { Observations } from './observations.ts';

/** A pass needs at least this many acknowledged writes, because fewer would prove little. */
const MIN_ACKNOWLEDGED_WRITES = 10;

/** Where the value of an `add` or an `update` was found at the end of the run. */
interface WritePresence {
  readonly write: AdapterOperation;
  /** The number of nodes that returned the written value. */
  readonly presentNodeCount: number;
  /** The nodes that responded, but without the written value. */
  readonly missingNodes: readonly string[];
}

/** A register for which no node has returned an acceptable final value. `write` is its last acknowledged write. */
interface UnconfirmedRegisterWrite {
  readonly write: AdapterOperation;
  /** False if some node did not respond, because that node might have an acceptable value. */
  readonly isLost: boolean;
}

/**
 * Checks that no acknowledged write is lost, and that no refused write has taken effect. A write is lost if every node
 * responds to the read of its key, and none returns its value. A register may have the value of a later write instead.
 */
export function checkNoLostWrites(observations: Observations): Finding {
  const nodeCount = observations.readbacks.length;
  const acknowledgedWrites = locateWrites(observations, ['ok']);
  const unconfirmedRegisterWrites = listUnconfirmedRegisterWrites(
    observations.operations,
    observations.readbacks,
  );

  const lostKeys = acknowledgedWrites
    .filter(({ missingNodes }) => nodeCount > 0 && missingNodes.length === nodeCount)
    .map(({ write }) => createWriteViolation(write, describeLostKey(write)));
  const lostRegisters = unconfirmedRegisterWrites
    .filter(({ isLost }) => isLost)
    .map(({ write }) => createWriteViolation(write, describeLostRegister(write)));
  const appliedRefusals = locateWrites(observations, ['fail'])
    .filter(({ presentNodeCount }) => presentNodeCount > 0)
    .map(({ write }) =>
      createWriteViolation(
        write,
        `${write.node} refused to write ${write.key}, but the value was stored anyway. If that response does not ` +
          'guarantee that nothing was written, the adapter must not treat it as a refusal',
      ),
    );

  const acknowledgedCount = acknowledgedWrites.length;
  const finding = createFinding(
    [...lostKeys, ...lostRegisters, ...appliedRefusals],
    `checked ${acknowledgedCount} acknowledged keys on ${nodeCount} nodes`,
    { acknowledged: acknowledgedCount, lost: lostKeys.length + lostRegisters.length },
  );

  // A write is unconfirmed if no node has returned it. Unless the write is known to be lost, some node did not respond,
  // so the check cannot tell whether the write has survived.
  const unconfirmedKeys = acknowledgedWrites.filter(({ presentNodeCount }) => presentNodeCount === 0);
  const unconfirmedCount = unconfirmedKeys.length + unconfirmedRegisterWrites.length;

  const lastHealedAt = observations.lastHealedAt ?? Infinity;
  const hasUpdateBeforeLastHeal = acknowledgedWrites.some(
    // The field `f` of an operation is its kind.
    ({ write }) => write.f === 'update' && write.endedAt < lastHealedAt,
  );

  // `requireCoverage` turns a pass into `unknown` if one of the conditions is false, and then reports its message.
  return requireCoverage(
    finding,
    [unconfirmedCount === 0, `${unconfirmedCount} keys could not be read at the end of the run`],
    [
      acknowledgedCount >= MIN_ACKNOWLEDGED_WRITES,
      `only ${acknowledgedCount} acknowledged keys were read at the end of the ` +
        `run, but at least ${MIN_ACKNOWLEDGED_WRITES} are needed`,
    ],
    [
      hasUpdateBeforeLastHeal,
      'no update was acknowledged before the last fault ended, so the faults could not have lost one',
    ],
  );
}

/**
 * Finds the registers that had an acknowledged write, but for which no node has returned an acceptable final value.
 *
 * A value is acceptable if some client has written it, unless that write was superseded. An acknowledged write is
 * superseded if the same node has acknowledged a write that began after it ended. Writes on different nodes are not
 * compared, because a store without consensus may keep either of them.
 */
export function listUnconfirmedRegisterWrites(
  operations: readonly AdapterOperation[],
  readbacks: readonly Readback[],
): readonly UnconfirmedRegisterWrite[] {
  const registerWrites = operations.filter(isRegisterOperation).filter(isWrite);
  const writesByKey = Map.groupBy(registerWrites, (write) => write.key);

  const unconfirmedWrites: UnconfirmedRegisterWrite[] = [];
  for (const [key, writes] of writesByKey) {
    const acknowledgedWrites = writes.filter((write) => write.outcome === 'ok');
    const lastAcknowledgedWrite = acknowledgedWrites.at(-1);
    if (lastAcknowledgedWrite === undefined) continue;

    const isSuperseded = (write: AdapterOperation): boolean =>
      write.outcome === 'ok' &&
      acknowledgedWrites.some((other) => other.node === write.node && other.invokedAt > write.endedAt);

    // A value is undefined if the node did not respond.
    const finalValues = readbacks.map((readback) => readback.registers?.[key]);
    const hasAcceptableValue = writes.some(
      (write) => finalValues.includes(write.value) && !isSuperseded(write),
    );
    if (hasAcceptableValue) continue;

    const haveAllNodesResponded = finalValues.length > 0 && !finalValues.includes(undefined);
    unconfirmedWrites.push({ write: lastAcknowledgedWrite, isLost: haveAllNodesResponded });
  }
  return unconfirmedWrites;
}

/**
 * Checks that all nodes end with the same value for each key, whether or not that value is correct. This includes the
 * keys of writes whose outcome is unknown.
 */
export function checkConvergence(observations: Observations): Finding {
  const readbacks = observations.readbacks;
  const nodeCount = readbacks.length;
  const writes = locateWrites(observations, ['ok', 'info']);
  const acknowledgedCount = writes.filter(({ write }) => write.outcome === 'ok').length;

  const keyViolations = writes.flatMap((presence) => findKeyDivergence(presence, readbacks) ?? []);
  const violations = [...keyViolations, ...listRegisterDivergences(readbacks)];
  const finding = createFinding(
    violations,
    `compared ${acknowledgedCount} acknowledged keys on ${nodeCount} nodes`,
  );

  const partlyReadKeys = writes.filter(
    ({ presentNodeCount, missingNodes }) => presentNodeCount + missingNodes.length < nodeCount,
  );
  const readbacksWithoutRegisters = readbacks.filter((readback) => readback.registers === null);
  const unreadCount = partlyReadKeys.length + readbacksWithoutRegisters.length;
  // Without any readback, no write has been checked.
  const checkedCount = nodeCount === 0 ? 0 : acknowledgedCount;
  return requireCoverage(
    finding,
    [unreadCount === 0, `${unreadCount} keys could not be read at the end of the run`],
    [
      checkedCount >= MIN_ACKNOWLEDGED_WRITES,
      `only ${checkedCount} acknowledged keys were read at the end of the run, ` +
        `but at least ${MIN_ACKNOWLEDGED_WRITES} are needed`,
    ],
  );
}

/** Returns a violation if the nodes disagree about the key of this write, and null if they agree. */
function findKeyDivergence(
  { write, presentNodeCount, missingNodes }: WritePresence,
  readbacks: readonly Readback[],
): Violation | null {
  const { key, endedAt } = write;
  // The nodes agree if none of them lacks the written value.
  const [node] = missingNodes;
  if (node === undefined) return null;
  if (presentNodeCount > 0)
    return {
      what: `${key} is missing on ${node} at the end of the run, but other nodes have it`,
      at: endedAt,
      node,
    };

  // No node has the written value. The nodes still agree if they all have no value, or all have the same wrong value. A
  // readback's `wrong` maps each key with a wrong value to the hash of that value.
  const findWrongValueHash = (nodeName: string): string | undefined =>
    readbacks.find((readback) => readback.node === nodeName)?.wrong?.[key];
  const differingNode = missingNodes.find(
    (otherNode) => findWrongValueHash(otherNode) !== findWrongValueHash(node),
  );
  if (differingNode === undefined) return null;
  return {
    what: `${key} differs between ${node} and ${differingNode} at the end of the run`,
    at: endedAt,
    node,
  };
}

/** Compares the registers of each node with those of the first node that has returned its registers. */
function listRegisterDivergences(readbacks: readonly Readback[]): readonly Violation[] {
  const [reference, ...otherReadbacks] = readbacks.filter((readback) => readback.registers !== null);
  if (reference === undefined) return [];

  const violations: Violation[] = [];
  for (const { node, at: readAt, registers } of otherReadbacks) {
    for (const [key, value] of Object.entries(registers ?? {})) {
      if (value === reference.registers?.[key]) continue;
      violations.push({
        what: `${key} differs between ${node} and ${reference.node} at the end of the run`,
        at: readAt,
        node,
      });
    }
  }
  return violations;
}

/** Looks up each `add` and `update` that has one of these outcomes in the readbacks of all nodes. */
function locateWrites(
  observations: Observations,
  outcomes: readonly AdapterOperation['outcome'][],
): readonly WritePresence[] {
  const nodeStates = observations.readbacks.map(({ node, shown, missing }) => ({
    node,
    presentKeys: new Set(shown),
    missingKeys: new Set(missing),
  }));
  const writes = observations.operations.filter(
    ({ f: kind, outcome }) => (kind === 'add' || kind === 'update') && outcomes.includes(outcome),
  );

  return writes.map((write) => ({
    write,
    presentNodeCount: nodeStates.filter((state) => state.presentKeys.has(write.key)).length,
    missingNodes: nodeStates.filter((state) => state.missingKeys.has(write.key)).map((state) => state.node),
  }));
}

function describeLostKey({ f: kind, key, node }: AdapterOperation): string {
  if (kind === 'add')
    return `${node} acknowledged the write of ${key}, but no node has that key at the end of the run`;
  return `${node} acknowledged an update of ${key}, but no node has the new value at the end of the run`;
}

function describeLostRegister({ key, value, node }: AdapterOperation): string {
  return (
    `${node} acknowledged the write of ${value ?? ''} to ${key}, but no node ` +
    'has that value or a newer one at the end of the run'
  );
}

function createWriteViolation(write: AdapterOperation, message: string): Violation {
  return { what: message, at: write.endedAt, node: write.node };
}
