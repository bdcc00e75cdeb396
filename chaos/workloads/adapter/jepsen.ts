/**
 * Converts the operations of the lab's built-in clients into histories that Jepsen can check. Jepsen is a testing
 * library for distributed systems. Each of its checkers expects the history of one workload:
 *
 * - `registers` has :read, :write and :cas (compare-and-set) operations with [key value] tuples, for
 *   jepsen.independent.
 * - Each register also gets a workload of its own, such as `register-a`, with plain values instead of tuples. This is
 *   the form for Knossos, Jepsen's linearizability checker.
 * - `set` has :add operations with integers and one final :read, for jepsen.checker/set.
 * - `bank` has :transfer operations and :read operations of all balances, for jepsen.tests.bank.
 *
 * As in Jepsen, the field `f` names the kind of an operation, and `process` is the number of its client.
 */
import { CallTracker, toOps } from '../../core/history/call.ts';
import type { Call } from '../../core/history/call.ts';
import { FAULT_EVENT } from '../../core/history/events.ts';
import type { Op } from '../../core/history/op.ts';
import { COMMON_ACCOUNT, isRegisterOperation, toAdapterOperation, READBACK_EVENT } from './operations.ts';
import type { AdapterOperation } from './operations.ts';

/**
 * Maps the phases of a fault to the operations of Jepsen's nemesis (its fault injector). Jepsen records `start` and
 * `stop` twice each: when the action begins, and when it ends.
 */
const NEMESIS_ACTIONS_BY_PHASE = new Map(
  Object.entries({ begun: 'start', complete: 'start', lifting: 'stop', lifted: 'stop' }),
);

/** An operation together with the call from which it was derived. */
type OperationWithCall = AdapterOperation & { readonly call: Call };

/** Returns the history of each workload by its name. Workloads without operations are omitted. */
export function toJepsenWorkloads(history: readonly Op[]): ReadonlyMap<string, readonly Op[]> {
  const tracker = new CallTracker();
  const completedCalls = history.flatMap((op) => tracker.add(op) ?? []);
  const unfinishedCalls = tracker.close();
  const calls = [...completedCalls, ...unfinishedCalls];
  const operations = calls.flatMap((call) => {
    const operation = toAdapterOperation(call);
    return operation === null ? [] : [{ ...operation, call }];
  });

  const unusedProcess = calls.reduce((nextProcess, call) => Math.max(nextProcess, call.process + 1), 0);
  const workloads: readonly (readonly [name: string, calls: readonly Call[]])[] = [
    ...createRegisterWorkloads(operations),
    ['set', createSetCalls(operations, history, unusedProcess)],
    ['bank', createBankCalls(operations)],
  ];

  const nemesisOps = createNemesisOps(history);
  const historiesByName = new Map<string, readonly Op[]>();
  for (const [name, workloadCalls] of workloads) {
    if (workloadCalls.length > 0) historiesByName.set(name, [...workloadCalls.flatMap(toOps), ...nemesisOps]);
  }
  return historiesByName;
}

/** Creates one workload with all registers (the keys that clients share), and one workload for each register. */
function createRegisterWorkloads(
  operations: readonly OperationWithCall[],
): readonly (readonly [name: string, calls: readonly Call[]])[] {
  const registerOperations = operations.filter(isRegisterOperation);
  const combinedCalls = registerOperations.map((operation) =>
    toRegisterCall(operation, (value) => [operation.key, value]),
  );

  const operationsByKey = Map.groupBy(registerOperations, (operation) => operation.key);
  const singleKeyWorkloads = Array.from(operationsByKey, ([key, keyOperations]) => {
    const calls = keyOperations.map((operation) => toRegisterCall(operation, (value) => value));
    return [key, calls] as const;
  });
  return [['registers', combinedCalls], ...singleKeyWorkloads];
}

/** @param wrapValue Converts a value into the form that the workload uses, such as a [key value] tuple. */
function toRegisterCall(operation: OperationWithCall, wrapValue: (value: unknown) => unknown): Call {
  const { f: kind, value, from: expectedValue } = operation;
  if (kind === 'read') return toJepsenCall(operation, kind, wrapValue(null), wrapValue(value));
  if (kind === 'cas') return toJepsenCall(operation, kind, wrapValue([expectedValue, value]));
  return toJepsenCall(operation, kind, wrapValue(value));
}

/** @param readerProcess The client number for the final read, which no real client may have. */
function createSetCalls(
  operations: readonly OperationWithCall[],
  history: readonly Op[],
  readerProcess: number,
): readonly Call[] {
  // An `add` writes a new key, and an `update` overwrites a key for the last time. In both cases, the value must still
  // exist at the end of the run, so both count as additions to the set.
  const additions = operations.filter(({ f: kind }) => kind === 'add' || kind === 'update');
  const calls = additions.map((addition) => toJepsenCall(addition, 'add', parseKeyNumber(addition.key)));

  const finalRead = createFinalRead(additions, history, readerProcess);
  return finalRead === null ? calls : [...calls, finalRead];
}

/**
 * Creates the set's final read from the readbacks. A readback is the data that one node returned at the end of the run.
 * Returns null if there are no readbacks.
 *
 * The read returns every key that any node has. It is marked as failed if an acknowledged key was not found and some
 * node did not respond, because that node might have the key.
 */
function createFinalRead(
  additions: readonly AdapterOperation[],
  history: readonly Op[],
  process: number,
): Call | null {
  const readbacks = history.filter(READBACK_EVENT.is);
  if (readbacks.length === 0) return null;

  // A readback lists a key in `shown` if the node has it, in `missing` if not, and nowhere if the node did not respond.
  const presentKeys = new Set(readbacks.flatMap((readback) => readback.value.shown));
  const missingKeysPerNode = readbacks.map((readback) => new Set(readback.value.missing));
  const isKeyAccountedFor = (key: string): boolean =>
    presentKeys.has(key) || missingKeysPerNode.every((missingKeys) => missingKeys.has(key));
  const hasUnreadKey = additions.some(({ key, outcome }) => outcome === 'ok' && !isKeyAccountedFor(key));

  const readAt = Math.max(...readbacks.map((readback) => readback.time));
  const read = { process, f: 'read', node: '', input: null, invokedAt: readAt, endedAt: readAt };
  if (hasUnreadKey) return { ...read, outcome: 'fail', output: null };
  return { ...read, outcome: 'ok', output: new Set(Array.from(presentKeys, parseKeyNumber)) };
}

function createBankCalls(operations: readonly OperationWithCall[]): readonly Call[] {
  const bankOperations = operations.filter(({ f: kind }) => kind === 'transfer' || kind === 'balances');

  // Every read lists all accounts, with 0 for those that do not exist yet, because Jepsen's checker may take the set of
  // accounts from the first read.
  const accounts = bankOperations.flatMap(({ balances = {} }) => Object.keys(balances));
  const zeroBalances = Object.fromEntries(accounts.map((account) => [account, 0]));

  return bankOperations.map((operation) => {
    // Every transfer of the built-in clients moves 1 from the same account to the account that `key` names.
    if (operation.f === 'transfer')
      return toJepsenCall(operation, operation.f, { from: COMMON_ACCOUNT, to: operation.key, amount: 1 });

    const balances = new Map(Object.entries({ ...zeroBalances, ...operation.balances }));
    return toJepsenCall(operation, 'read', null, balances);
  });
}

function createNemesisOps(history: readonly Op[]): readonly Op[] {
  return history.filter(FAULT_EVENT.is).flatMap((op) => {
    const action = NEMESIS_ACTIONS_BY_PHASE.get(op.value.phase);
    return action === undefined ? [] : [{ ...op, f: action, value: op.value.spec }];
  });
}

/**
 * Returns the operation's call with the name and the values that Jepsen expects. In Jepsen, the completion of a call
 * repeats its input, unless the call has succeeded and returned something.
 */
function toJepsenCall(
  operation: OperationWithCall,
  name: string,
  input: unknown,
  successOutput: unknown = input,
): Call {
  return { ...operation.call, f: name, input, output: operation.outcome === 'ok' ? successOutput : input };
}

/** Converts a key such as `key-17` into 17, because Jepsen's report of a set needs integers. */
function parseKeyNumber(key: string): number {
  return Number(key.replace('key-', ''));
}
