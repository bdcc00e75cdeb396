/**
 * The calls of an adapter with the names and values that Jepsen's checkers expect. A checker takes one workload:
 *
 *   registers    :read, :write and :cas with [key value] tuples, for jepsen.independent
 *   register-a   the same for this key alone and without tuples, for Knossos's cas-register
 *   set          :add of integers and one final :read, for jepsen.checker/set
 *   bank         :transfer and :read of all balances, for jepsen.tests.bank
 */
import { CallTracker, opsOf } from '../../core/history/call.ts';
import type { Call } from '../../core/history/call.ts';
import { FAULT_EVENT } from '../../core/history/events.ts';
import type { Op } from '../../core/history/op.ts';
import { COMMON_ACCOUNT, isOnRegister, operationOf, READBACK } from './adapter-lines.ts';
import type { Operation } from './adapter-lines.ts';

/** As in Jepsen, each action of the nemesis has two lines: for its beginning and for its end. */
const NEMESIS = new Map(
  Object.entries({ begun: 'start', complete: 'start', lifting: 'stop', lifted: 'stop' }),
);

/** @returns by name, the workloads that this history has */
export function jepsenWorkloadsOf(history: readonly Op[]): ReadonlyMap<string, readonly Op[]> {
  const pairing = new CallTracker();
  const calls = [...history.flatMap((op) => pairing.add(op) ?? []), ...pairing.close()];
  const all = calls.flatMap((call) => {
    const operation = operationOf(call);
    return operation === null ? [] : { ...operation, call };
  });
  /** @param change returns the `f`, the value, and the value of an `ok` if that differs */
  const as = (some: typeof all, change: (one: Operation) => readonly [string, unknown, unknown?]): Call[] =>
    some.map((one) => {
      const [f, input, output = input] = change(one);
      return { ...one.call, f, input, output: one.outcome === 'ok' ? output : input };
    });
  const onRegisters = (some: typeof all, wrap: (key: string, value: unknown) => unknown): Call[] =>
    as(some, ({ f, key, value, from }) =>
      f === 'read'
        ? [f, wrap(key, null), wrap(key, value)]
        : [f, wrap(key, f === 'cas' ? [from, value] : value)],
    );
  const registers = all.filter(isOnRegister);
  // An update also writes its key for the last time, and `no-lost-writes` judges it like a new key.
  const adds = all.filter(({ f }) => f === 'add' || f === 'update');
  const bank = all.filter(({ f }) => f === 'transfer' || f === 'balances');
  // The checker may take the accounts from the first read, which shows only those that exist by then.
  const zeros = Object.fromEntries(
    bank.flatMap(({ balances = {} }) => Object.keys(balances)).map((one) => [one, 0]),
  );
  const freeProcess = calls.reduce((next, { process }) => Math.max(next, process + 1), 0);
  const workloads: (readonly [string, readonly Call[]])[] = [
    ['registers', onRegisters(registers, (key, value) => [key, value])],
    ...Array.from(
      Map.groupBy(registers, ({ key }) => key),
      ([key, some]) => [key, onRegisters(some, (_, value) => value)] as const,
    ),
    ['set', [...as(adds, ({ key }) => ['add', numberOf(key)]), ...finalRead(adds, history, freeProcess)]],
    [
      'bank',
      as(bank, ({ f, key, balances }) =>
        f === 'transfer'
          ? [f, { from: COMMON_ACCOUNT, to: key, amount: 1 }]
          : ['read', null, new Map(Object.entries({ ...zeros, ...balances }))],
      ),
    ],
  ];
  const faults = history.filter(FAULT_EVENT.is).flatMap((op) => {
    const f = NEMESIS.get(op.value.phase);
    return f === undefined ? [] : { ...op, f, value: op.value.spec };
  });
  return new Map(
    workloads.flatMap(([name, some]) =>
      some.length === 0 ? [] : [[name, [...some.flatMap(opsOf), ...faults]]],
    ),
  );
}

/** What any node shows, as for `no-lost-writes`. It fails if an acknowledged key may be on a silent node. */
function finalRead(adds: readonly Operation[], history: readonly Op[], process: number): readonly Call[] {
  const finals = history.filter(READBACK.is);
  if (finals.length === 0) return [];
  const shown = new Set(finals.flatMap(({ value }) => value.shown));
  const missing = finals.map(({ value }) => new Set(value.missing));
  const isKnown = ({ key, outcome }: Operation): boolean =>
    outcome !== 'ok' || shown.has(key) || missing.every((keys) => keys.has(key));
  const at = Math.max(...finals.map(({ time }) => time));
  const read = { process, f: 'read', node: '', input: null, invokedAt: at, endedAt: at };
  if (!adds.every(isKnown)) return [{ ...read, outcome: 'fail', output: null }];
  return [{ ...read, outcome: 'ok', output: new Set(Array.from(shown, numberOf)) }];
}

/** Jepsen's report of a set needs integers. */
function numberOf(key: string): number {
  return Number(key.replace('key-', ''));
}
