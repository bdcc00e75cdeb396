import type { AdapterOperation } from './operations.ts';
import { opsOfAdapter } from '../../test/support/adapter-history.ts';
import { faultFacts } from '../../test/support/fault-facts.ts';
import { formatHistoryAsEdn } from '../../report/jepsen.ts';
import { toJepsenWorkloads } from './jepsen.ts';
import type { Op } from '../../core/history/op.ts';
import { FAULT_EVENT } from '../../core/history/events.ts';
import { READBACK_EVENT } from './operations.ts';

const REGISTERS = [
  ...call(1, 2, { f: 'write', key: 'x', value: 'v1' }, { outcome: 'info', reason: 'no "answer"' }),
  ...call(3, 5, { f: 'read', key: 'x' }, { outcome: 'ok', value: 'v1' }),
  ...call(4, 6, { f: 'cas', key: 'y', from: 'v0', value: 'v2' }, { outcome: 'fail', isMismatch: true }),
  ...call(7, 7.5, { f: 'read', key: 'y' }, { outcome: 'ok', value: null }),
  {
    ...FAULT_EVENT.createOp({ id: 0, phase: 'begun', ...faultFacts({ kind: 'kill', nodes: ['n'] }, []) }),
    time: 2.5,
  },
];
const ADDS = [1, 3].flatMap((at) => call(at, at + 1, { f: 'add', key: `key-${at}` }, { outcome: 'ok' }));

describe("a history in Jepsen's format", () => {
  it('has one op per line in the order of time', () => {
    expect(jepsenHistoryOf(REGISTERS, 'registers').join('\n')).toBe(
      String.raw`{:index 0, :time 1000000, :type :invoke, :process 0, :f :write, :value ["x" "v1"], :node "n"}
{:index 1, :time 2000000, :type :info, :process 0, :f :write, :value ["x" "v1"], :node "n", :error "no \"answer\""}
{:index 2, :time 2500000, :type :info, :process :nemesis, :f :start, :value {:kind "kill", :nodes ["n"]}}
{:index 3, :time 3000000, :type :invoke, :process 1, :f :read, :value ["x" nil], :node "n"}
{:index 4, :time 4000000, :type :invoke, :process 2, :f :cas, :value ["y" ["v0" "v2"]], :node "n"}
{:index 5, :time 5000000, :type :ok, :process 1, :f :read, :value ["x" "v1"], :node "n"}
{:index 6, :time 6000000, :type :fail, :process 2, :f :cas, :value ["y" ["v0" "v2"]], :node "n", :error "mismatch"}
{:index 7, :time 7000000, :type :invoke, :process 1, :f :read, :value ["y" nil], :node "n"}
{:index 8, :time 7500000, :type :ok, :process 1, :f :read, :value ["y" nil], :node "n"}`,
    );
  });

  it('has no tuples for one register', () => {
    expect(jepsenHistoryOf(REGISTERS, 'x').at(-1)).toContain(':type :ok, :process 1, :f :read, :value "v1",');
  });

  it.each([
    [
      'what any node shows',
      { shown: ['key-3'], missing: [] },
      ':type :ok, :process 2, :f :read, :value #{1 3}}',
    ],
    [
      'a key that all nodes miss',
      { shown: [], missing: ['key-3'] },
      ':type :ok, :process 2, :f :read, :value #{1}}',
    ],
    ['a failure if a node gave no answer', { shown: [], missing: [] }, ':type :fail, :process 2, :f :read'],
  ])('ends the set with a read that reveals %s', (_, second, end) => {
    const finals = [{ shown: ['key-1'], missing: ['key-3'] }, second].map((final, i) => ({
      ...READBACK_EVENT.createOp({ registers: null, ...final }, `n${i}`),
      time: 9,
    }));
    const lines = jepsenHistoryOf([...ADDS, ...finals], 'set');
    expect(lines[0]).toContain(':f :add, :value 1,');
    expect(lines.at(-1)).toContain(end);
  });

  it('shows all accounts in every read of the bank', () => {
    const bank = [
      ...call(1, 2, { f: 'balances', key: '' }, { outcome: 'ok', balances: {} }),
      ...call(3, 4, { f: 'transfer', key: 'a' }, { outcome: 'ok' }),
      ...call(5, 6, { f: 'balances', key: '' }, { outcome: 'ok', balances: { bank: -1, a: 1 } }),
    ];
    const [, first, transfer, , , last] = jepsenHistoryOf(bank, 'bank');
    expect(first).toContain(':f :read, :value {"bank" 0, "a" 0}');
    expect(transfer).toContain(':f :transfer, :value {:from "bank", :to "a", :amount 1}');
    expect(last).toContain(':f :read, :value {"bank" -1, "a" 1}');
  });

  it('has only the workloads that the run has', () => {
    expect([...toJepsenWorkloads(REGISTERS).keys()]).toEqual(['registers', 'x', 'y']);
    expect(toJepsenWorkloads([]).size).toBe(0);
  });
});

function jepsenHistoryOf(history: readonly Op[], workload: string): readonly string[] {
  return formatHistoryAsEdn(toJepsenWorkloads(history).get(workload) ?? []);
}

function call(
  from: number,
  to: number,
  given: Pick<AdapterOperation, 'f' | 'key'> & Partial<AdapterOperation>,
  answer: Pick<AdapterOperation, 'outcome'> & Partial<AdapterOperation>,
) {
  const process = { 1: 0, 4: 2 }[from] ?? 1;
  return opsOfAdapter({ node: 'n', value: null, invokedAt: from, endedAt: to, ...given, ...answer }, process);
}
