import { checked } from '../../test/support/adapter-history.ts';
import { faultFacts } from '../../test/support/fault-facts.ts';
import type { AdapterOperation, Readback } from './operations.ts';
import type { RunClaims } from '../../core/history/properties.ts';
import type { Op } from '../../core/history/op.ts';
import { LAB_EVENTS, FAULT_EVENT } from '../../core/history/events.ts';

type Line = Op | AdapterOperation | Readback;

const ALL: RunClaims = {
  'no-lost-writes': true,
  'no-stale-reads': true,
  'monotonic-reads': true,
  linearizable: true,
  convergence: true,
  availability: 500,
  recovery: 500,
};
const KEYS = Array.from({ length: 20 }, (_, i) => `key-${i}`);

function operation(
  f: AdapterOperation['f'],
  key: string,
  value: string | null,
  at: number,
  more = {},
): AdapterOperation {
  return {
    f,
    node: 'a',
    key,
    value,
    invokedAt: at,
    endedAt: at + 10,
    outcome: 'ok',
    ...more,
  };
}

function final(node: string, more: Partial<Readback> = {}): Line {
  return { node, at: 3_000, shown: KEYS, missing: [], registers: { r: 'v19' }, ...more };
}

function healed(at: number): Line {
  return {
    ...FAULT_EVENT.createOp({ id: 0, phase: 'lifted', ...faultFacts({ kind: 'kill', nodes: ['b'] }) }),
    time: at,
  };
}

function measured(what: 'gap' | 'recovery', ms: number | null): Line {
  const said =
    what === 'gap'
      ? 'longest time without a successful write or probe'
      : 'fault 0 healed → all nodes are ready and serve as before';
  return {
    ...LAB_EVENTS.measured.createOp({ from: 1_000, what: said, ms, budgetMs: null, round: 0 }),
    time: 2_000,
  };
}

/** Every 100 ms, a key's last value, a new value of the register, and a read of it. The first write overlaps a read. */
function honest({ more = [] as readonly Line[], finals = [final('a'), final('b')] }): readonly Line[] {
  return [
    ...KEYS.flatMap((key, i) => [
      operation(i % 2 === 0 ? 'add' : 'update', key, key, 100 * i),
      operation('write', 'r', `v${i}`, 100 * i + 20),
      operation('read', 'r', `v${i}`, 100 * i + 40),
    ]),
    operation('read', 'r', null, 15),
    healed(1_000),
    measured('recovery', 200),
    measured('gap', 100),
    ...more,
    ...finals,
  ];
}

function not(verdict: string, lines: readonly Line[]): Record<string, string> {
  const others = checked(ALL, lines).filter((check) => check.verdict !== verdict);
  return Object.fromEntries(others.map((check) => [check.checker, check.verdict]));
}

it('passes every claim of an honest history', () => {
  expect(checked(ALL, honest({}))).toHaveLength(7);
  expect(not('pass', honest({}))).toEqual({});
});

/** A final read that misses an acknowledged key is a stale read. */
const UNREAD = { 'no-stale-reads': 'fail', linearizable: 'fail' } as const;
const WITHOUT_FIRST = { shown: KEYS.slice(1), missing: KEYS.slice(0, 1) };
const STALE = { 'no-stale-reads': 'fail', linearizable: 'fail' };

it.each([
  [
    'a key that no node has',
    { finals: [final('a', WITHOUT_FIRST), final('b', WITHOUT_FIRST)] },
    { 'no-lost-writes': 'fail', ...UNREAD },
  ],
  [
    'a key that one node lacks',
    { finals: [final('a'), final('b', WITHOUT_FIRST)] },
    { convergence: 'fail', ...UNREAD },
  ],
  [
    'registers that differ',
    { finals: [final('a'), final('b', { registers: { r: 'v1' } })] },
    { convergence: 'fail' },
  ],
  [
    'a key that one node lacks and the other does not tell of',
    { finals: [final('a', { shown: KEYS.slice(1) }), final('b', WITHOUT_FIRST)] },
    { 'no-lost-writes': 'unknown', convergence: 'unknown', ...UNREAD },
  ],
  ['no final reads', { finals: [] }, { 'no-lost-writes': 'unknown', convergence: 'unknown' }],
  ['a stale read on another node', { more: [operation('read', 'r', 'v3', 460, { node: 'b' })] }, STALE],
  [
    'a read that goes back',
    { more: [operation('read', 'r', 'v3', 460)] },
    { ...STALE, 'monotonic-reads': 'fail' },
  ],
  [
    'a value that nobody wrote',
    { more: [operation('read', 'r', 'other', 460)] },
    { ...STALE, 'monotonic-reads': 'unknown' },
  ],
  [
    'a refused value that is read',
    { more: [operation('write', 'r', 'no', 450, { outcome: 'fail' }), operation('read', 'r', 'no', 470)] },
    STALE,
  ],
  [
    'an unanswered write that arrives late, which is allowed',
    {
      more: [operation('write', 'r', 'late', 5, { outcome: 'info' }), operation('read', 'r', 'late', 1_470)],
    },
    {},
  ],
  ['a long outage', { more: [measured('gap', 600)] }, { availability: 'fail' }],
  [
    'an unanswered write that one node shows for ever',
    {
      more: [
        operation('write', 'r', 'own', 45, { outcome: 'info' }),
        ...[60, 1_470].map((at) => operation('read', 'r', 'own', at, { node: 'b' })),
      ],
    },
    STALE,
  ],
  [
    'an unanswered key that only one node keeps',
    {
      more: [operation('add', 'k', 'k', 45, { outcome: 'info' })],
      finals: [final('a', { shown: [...KEYS, 'k'] }), final('b', { missing: ['k'] })],
    },
    { convergence: 'fail' },
  ],
  ['a slow recovery', { more: [measured('recovery', 600)] }, { recovery: 'fail' }],
  ['no recovery', { more: [measured('recovery', null)] }, { recovery: 'fail' }],
  [
    'a refused key that is there',
    {
      more: [operation('add', 'k', 'k', 45, { outcome: 'fail' })],
      finals: [final('a', { shown: [...KEYS, 'k'] })],
    },
    { 'no-lost-writes': 'fail' },
  ],
])('judges %s', (_name, planted, verdicts) => {
  expect(not('pass', honest(planted))).toEqual(verdicts);
});

describe('the final value of a key', () => {
  const wrong = (value: string) => ({ ...WITHOUT_FIRST, wrong: { 'key-0': value } });
  const holding = (r: string | null) => ({ registers: { r } });
  const LOST = { 'no-lost-writes': 'fail' };

  it.each([
    ['wrong and missing', wrong('x'), WITHOUT_FIRST, { ...LOST, ...UNREAD, convergence: 'fail' }],
    ['wrong in two ways', wrong('x'), wrong('y'), { ...LOST, ...UNREAD, convergence: 'fail' }],
    ['wrong in the same way', wrong('x'), wrong('x'), { ...LOST, ...UNREAD }],
    ['gone from a register', holding(null), holding(null), LOST],
    ['one that nobody wrote', holding('x'), holding('x'), LOST],
    ['one that its writer has replaced', holding('v18'), holding('v18'), LOST],
    ['gone from one node only', holding(null), holding('v19'), { convergence: 'fail' }],
    [
      'gone from one node and unread on the other',
      holding(null),
      { registers: null },
      { 'no-lost-writes': 'unknown', convergence: 'unknown' },
    ],
  ])('is judged if it is %s', (_name, a, b, verdicts) => {
    expect(not('pass', honest({ finals: [final('a', a), final('b', b)] }))).toEqual(verdicts);
  });

  it.each([
    ['an earlier write on another node', [operation('write', 'r', 'w', 5, { node: 'b' })], 'w'],
    ['an earlier write without an answer', [operation('write', 'r', 'w', 5, { outcome: 'info' })], 'w'],
    ['the write before an unanswered one', [operation('write', 'r', 'w', 1_980, { outcome: 'info' })], 'v19'],
    ['the write before a refused one', [operation('write', 'r', 'w', 1_980, { outcome: 'fail' })], 'v19'],
  ])('may be that of %s', (_name, more, value) => {
    expect(not('pass', honest({ more, finals: [final('a', holding(value))] }))).toEqual({});
  });
});

describe('the reads of one node, after overlapping writes of A and B', () => {
  const write = (value: string, more = {}): AdapterOperation => operation('write', 'q', value, 0, more);
  const reads = (values: string, more = {}): AdapterOperation[] =>
    values.split('').map((value, i) => operation('read', 'q', value, 100 + 20 * i, more));

  it.each([
    ['pass', 'show them in either order', {}, reads('BBAA')],
    ['fail', 'return to a value', {}, reads('ABA')],
    ['pass', 'overlap, so that they have no order', {}, reads('ABAB', { endedAt: 500 })],
    ['pass', 'differ from those of another node', {}, [...reads('AB'), ...reads('BA', { node: 'b' })]],
    ['unknown', 'return to a write that was still under way', { endedAt: 130 }, reads('ABA')],
    ['unknown', 'return to a write without an answer', { outcome: 'info' }, reads('ABA')],
    ['fail', 'go on to return to the acknowledged one', { outcome: 'info' }, reads('ABAB')],
    ['unknown', 'return to a value that was written twice', {}, [write('A'), ...reads('ABA')]],
  ])('get "%s" if they %s', (verdict, _name, ofA, seen) => {
    const checks = checked(ALL, honest({ more: [write('A', ofA), write('B'), ...seen] }));
    expect(checks.find(({ checker }) => checker === 'monotonic-reads')?.verdict).toBe(verdict);
  });
});

it.each([
  ['pass', 1_000],
  ['unknown', 1_990],
])('says %s about reads that succeed until 1,950 ms, if a fault ends at %d ms', (verdict, liftedAt) => {
  const names = ['no-stale-reads', 'monotonic-reads', 'linearizable', 'conservation', 'linearizable-bank'];
  const claims = Object.fromEntries(names.map((name) => [name, true as const]));
  const more = [
    operation('transfer', 'own', null, 35),
    operation('transfer', 'own', null, 1_980),
    ...KEYS.map((_, i) => operation('balances', '', null, 100 * i + 40, { balances: { bank: -1, own: 1 } })),
    operation('read', 'r', null, 1_995, { outcome: 'fail' }),
    operation('balances', '', null, 1_995, { outcome: 'fail' }),
    healed(liftedAt),
  ];
  const checks = checked(claims, honest({ more })).filter(({ checker }) => names.includes(checker));
  expect(checks.map((check) => check.verdict)).toEqual(names.map(() => verdict));
});

it('passes no claim when nothing was seen', () => {
  expect(not('unknown', [])).toEqual({});
});

describe('a run is inconclusive', () => {
  const swap = (from: string, at: number, more = {}): AdapterOperation =>
    operation('cas', 'r', `w${at}`, at, { from, ...more });
  const taken = swap('v12', 1_260);
  const refused = swap('v1', 1_360, { outcome: 'fail' });
  const NEVER = { linearizable: 'unknown', recovery: 'unknown' };

  it.each([
    ['not if one swap succeeds and one is rightly refused', [taken, refused], {}],
    ['if no swap succeeds', [refused], NEVER],
    ['if swaps succeed only before the fault', [swap('v2', 260), refused], NEVER],
    ['if no swap is refused', [taken], { linearizable: 'unknown' }],
    ['if only a fitting swap is refused', [taken, { ...refused, from: 'v13' }], { linearizable: 'unknown' }],
  ])('%s', (_name, more, verdicts) => {
    expect(not('pass', honest({ more }))).toEqual(verdicts);
  });

  it.each([
    ['no operations overlap', ({ value }: AdapterOperation) => value === null, 'linearizable'],
    [
      'nothing was updated in time',
      (one: AdapterOperation) => one.f === 'update' && one.endedAt < 1_000,
      'no-lost-writes',
    ],
  ])('if %s', (_name, isLeftOut, checker) => {
    const lines = honest({}).filter((line) => !('outcome' in line) || !isLeftOut(line));
    expect(not('pass', lines)).toEqual({ [checker]: 'unknown' });
  });
});

it('says how stale a read was', () => {
  const checks = checked(ALL, honest({ more: [operation('read', 'r', 'v3', 460, { node: 'b' })] }));
  const [violation] = checks.find(({ checker }) => checker === 'no-stale-reads')?.violations ?? [];
  expect(violation?.what ?? '').toBe(
    'r: b returned v3, although the newer value v4 was acknowledged 30 ms before the read began',
  );
});
