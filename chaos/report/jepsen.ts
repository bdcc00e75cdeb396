/**
 * The history of a target's run as Jepsen's history.edn, so that other checkers can confirm a verdict. A checker takes
 * one workload at a time:
 *
 *   registers    :read, :write and :cas with [key value] tuples, for jepsen.independent
 *   register-a   the same for this key alone and without tuples, for Knossos's cas-register
 *   set          :add of integers and one final :read, for jepsen.checker/set
 *   bank         :transfer and :read of all balances, for jepsen.tests.bank
 */
import { UsageError } from '../core/util/usage-error.ts';
import { COMMON_ACCOUNT, isOnRegister } from '../workloads/adapter/adapter-lines.ts';
import type { Operation, Readback } from '../workloads/adapter/adapter-lines.ts';
import { Operations } from '../workloads/adapter/adapter-operations.ts';
import type { HistoryLine, LineOf } from '../core/history/line.ts';

/** `f` becomes a keyword. `result` is the value of an `:ok`, if that differs. */
interface Call {
  readonly f: string;
  readonly value: unknown;
  readonly result?: unknown;
}
type Timed = Call &
  Pick<Operation, 'invokedAt' | 'endedAt' | 'outcome' | 'reason'> & { readonly node?: string };

/** As in Jepsen, each action of the nemesis has two lines: for its beginning and for its end. */
const NEMESIS: Partial<Record<LineOf<'fault'>['phase'], string>> = {
  begun: 'start',
  complete: 'start',
  lifting: 'stop',
  lifted: 'stop',
};

/** @returns one op map per line. @throws UsageError if the history has no such workload */
export function jepsenHistoryOf(lines: readonly HistoryLine[], workload: string): readonly string[] {
  const reader = new Operations();
  const operations = [...lines.flatMap((line) => reader.take(line) ?? []), ...reader.unended()];
  const workloads = workloadsOf(
    operations,
    lines.filter((line) => line.type === 'readback'),
  );
  const calls = workloads.get(workload);
  if (calls === undefined)
    throw new UsageError(
      workloads.size === 0
        ? 'only a run of a --target with an adapter has a history that fits the checkers of Jepsen'
        : `this run has no workload ${workload}, only ${[...workloads.keys()].join(', ')}`,
    );
  const faults = lines.flatMap((line) => {
    const f = line.type === 'fault' ? NEMESIS[line.phase] : undefined;
    return line.type === 'fault' && f !== undefined
      ? { at: line.at, type: 'info', process: Symbol('nemesis'), f, value: line.spec }
      : [];
  });
  return [...eventsOf(calls), ...faults]
    .toSorted((a, b) => a.at - b.at)
    .map(({ at, type, process, f, ...rest }, index) =>
      edn({ index, time: Math.round(at * 1e6), type: Symbol(type), process, f: Symbol(f), ...rest }),
    );
}

function workloadsOf(
  operations: readonly Operation[],
  finals: readonly Readback[],
): Map<string, readonly Timed[]> {
  const as = (some: readonly Operation[], call: (one: Operation) => Call): readonly Timed[] =>
    some.map((one) => ({ ...one, ...call(one) }));
  const registers = operations.filter(isOnRegister);
  // An update also writes its key for the last time, and `no-lost-writes` judges it like a new key.
  const adds = operations.filter(({ f }) => f === 'add' || f === 'update');
  const bank = operations.filter(({ f }) => f === 'transfer' || f === 'balances');
  // The checker may take the accounts from the first read, which shows only those that exist by then.
  const accounts = bank.flatMap(({ balances = {} }) => Object.keys(balances));
  const zeros = Object.fromEntries(accounts.map((account) => [account, 0]));
  const all: (readonly [string, readonly Timed[]])[] = [
    ['registers', as(registers, (one) => onRegister(one, (value) => [one.key, value]))],
    ...Array.from(
      Map.groupBy(registers, ({ key }) => key),
      ([key, some]) => [key, as(some, (one) => onRegister(one, (value) => value))] as const,
    ),
    ['set', [...as(adds, ({ key }) => ({ f: 'add', value: numberOf(key) })), ...finalRead(adds, finals)]],
    [
      'bank',
      as(bank, ({ f, key, balances }) =>
        f === 'transfer'
          ? { f, value: { from: COMMON_ACCOUNT, to: key, amount: 1 } }
          : { f: 'read', value: null, result: new Map(Object.entries({ ...zeros, ...balances })) },
      ),
    ],
  ];
  return new Map(all.filter(([, calls]) => calls.length > 0));
}

function onRegister({ f, value, from }: Operation, wrap: (value: unknown) => unknown): Call {
  if (f === 'read') return { f, value: wrap(null), result: wrap(value) };
  return { f, value: wrap(f === 'cas' ? [from, value] : value) };
}

/** What any node shows, as for `no-lost-writes`. It fails if an acknowledged key may be on a silent node. */
function finalRead(adds: readonly Operation[], finals: readonly Readback[]): readonly Timed[] {
  if (finals.length === 0) return [];
  const shown = new Set(finals.flatMap((final) => final.shown));
  const missing = finals.map((final) => new Set(final.missing));
  const isKnown = ({ key, outcome }: Operation): boolean =>
    outcome !== 'ok' || shown.has(key) || missing.every((keys) => keys.has(key));
  const at = Math.max(...finals.map((final) => final.at));
  const outcome = adds.every(isKnown) ? 'ok' : 'fail';
  const result = new Set(Array.from(shown, numberOf));
  return [{ f: 'read', value: null, result, invokedAt: at, endedAt: at, outcome }];
}

/** Jepsen's report of a set needs integers. */
function numberOf(key: string): number {
  return Number(key.replace('key-', ''));
}

/** A process has one call open at a time. After `:info` that call stays open, so the process gets no other. */
function eventsOf(calls: readonly Timed[]) {
  const processes: { node: string | undefined; freeAt: number }[] = [];
  const invocations = [];
  const completions = [];
  for (const call of calls.toSorted((a, b) => a.invokedAt - b.invokedAt)) {
    const { f, value, result = value, node, invokedAt, endedAt, outcome, reason } = call;
    const free = processes.findIndex((one) => one.node === node && one.freeAt < invokedAt);
    const process = free === -1 ? processes.length : free;
    processes[process] = { node, freeAt: outcome === 'info' ? Infinity : endedAt };
    invocations.push({ at: invokedAt, type: 'invoke', process, f, value, node });
    const end = outcome === 'ok' ? { value: result, node } : { value, node, error: reason };
    if (endedAt < Infinity) completions.push({ at: endedAt, type: outcome, process, f, ...end });
  }
  // The lab's checker takes calls that touch in time as concurrent. With this order, others do too.
  return [...invocations, ...completions];
}

/** A symbol becomes a keyword, and so does the name of an object's field where EDN allows it. */
function edn(value: unknown): string {
  if (value === null) return 'nil';
  if (typeof value === 'symbol') return `:${value.description}`;
  if (typeof value !== 'object') return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(edn).join(' ')}]`;
  if (value instanceof Set) return `#{${Array.from(value, edn).join(' ')}}`;
  const entries: readonly (readonly unknown[])[] =
    value instanceof Map
      ? [...value]
      : Object.entries(value).map(([name, one]) => [/^[a-z][\w-]*$/i.test(name) ? Symbol(name) : name, one]);
  return `{${entries.flatMap((entry) => (entry[1] === undefined ? [] : entry.map(edn).join(' '))).join(', ')}}`;
}
