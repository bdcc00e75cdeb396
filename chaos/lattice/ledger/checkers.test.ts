import { faultFacts } from '../../../test/support/lab/fault-facts.ts';
import { CheckerSet } from '../../core/checker.ts';
import { split } from '../../core/grudges.ts';
import { LEDGER_CHECKERS } from './checkers.ts';
import { TWO_SITES } from './sites.ts';
import type { Op } from '../../core/history/op.ts';
import { opsOf } from '../../core/history/call.ts';
import { FAULT } from '../../core/history/events.ts';
import { LEDGER, PAY, completionOf } from './ops.ts';
import type { Payment } from './ops.ts';

const NODES = ['node1', 'node2', 'node3', 'node4'];
const SITES = ['north', 'south'];
const CUT = { kind: 'partition', grudges: split(NODES, Object.values(TWO_SITES)), how: 'drop' } as const;

const payment = (at: number, id: string, more: Partial<Payment> = {}): Payment => ({
  invokedAt: at - 10,
  endedAt: at,
  site: id.split('.')[0] ?? '',
  id,
  from: 'ana',
  to: 'bia',
  amount: 10,
  outcome: 'settled',
  entry: at,
  ...more,
});
const balances = (site: string, ana: number, more: object = {}): Op => ({
  ...LEDGER.balances.op({
    site,
    status: 'serving',
    accounts: [
      ['ana', ana, 0],
      ['bia', 100 - ana, 0],
    ],
    isFinal: true,
    ...more,
  }),
  time: 30_000,
});

/** Both sites pay in a cut from 1 s to 8 s. */
const PAID = [
  ...SITES.flatMap((site) => [payment(3_000, `${site}.1`), payment(6_000, `${site}.2`)]),
  payment(9_000, 'north.3', { amount: 999, outcome: 'no-funds', entry: undefined }),
  payment(10_000, 'north.4', { amount: 60, purpose: 'whole-balance' }),
];

function verdicts(paid: readonly Payment[], extra: readonly (Op | Payment)[] = [], ana = 0) {
  const finals = SITES.flatMap((site) =>
    paid.map((one) => ({ ...one, endedAt: 20_000, site, purpose: 'final' as const })),
  );
  const phases = [
    ['begun', 1_000],
    ['complete', 1_000],
    ['lifting', 8_000],
    ['lifted', 8_000],
    ['gone', 8_000],
  ] as const;
  const lines: readonly (Op | Payment)[] = [
    {
      ...LEDGER.genesis.op({
        issued: [
          ['ana', 100],
          ['bia', 0],
        ],
        witnesses: Object.entries(TWO_SITES),
      }),
      time: 0,
    },
    ...phases.map(([phase, at]) => ({ ...FAULT.op({ id: 0, phase, ...faultFacts(CUT) }), time: at })),
    ...paid,
    payment(11_000, 'north.1', { site: 'south', entry: 3_000 }),
    payment(11_000, 'north.1', { amount: 11, outcome: 'id-reused' }),
    ...finals,
    ...SITES.map((site) => balances(site, ana)),
    ...extra,
  ];
  const checkers = new CheckerSet(LEDGER_CHECKERS, NODES);
  for (const op of lines.flatMap((one) => ('process' in one ? one : opsOfPayment(one)))) checkers.add(op);
  return checkers
    .verdicts()
    .flatMap(({ checker, verdict }) => (verdict === 'pass' ? [] : `${checker} ${verdict}`));
}

function opsOfPayment({ invokedAt, endedAt, outcome, entry, ...input }: Payment): readonly Op[] {
  const call = { process: 0, f: PAY.f, node: '', input, output: { outcome, entry }, invokedAt, endedAt };
  return opsOf({ ...call, outcome: completionOf(outcome) });
}

it('passes a sound history', () => {
  expect(verdicts(PAID)).toEqual([]);
});

it('passes nothing without payments', () => {
  expect(new CheckerSet(LEDGER_CHECKERS, NODES).verdicts().map(({ verdict }) => verdict)).toEqual(
    Array(4).fill('unknown'),
  );
});

it.each([
  [
    'a negative share',
    'no-overdraft',
    balances('north', 0, { isFinal: undefined, accounts: [['ana', 100, -1]] }),
  ],
  ['a second settlement of an id', 'one-outcome', payment(12_000, 'north.1')],
  ['a rejection that is settled later', 'one-outcome', payment(12_000, 'north.3', { amount: 999 })],
  [
    'a refusal of the content that was settled',
    'one-outcome',
    payment(12_000, 'north.2', { outcome: 'id-reused' }),
  ],
  [
    'money from nowhere',
    'money-kept',
    balances('north', 0, { isFinal: undefined, accounts: [['ana', 101, 0]] }),
  ],
  ['a balance that the transfers do not explain', 'money-kept', balances('south', 10)],
  [
    'a transfer that stays pending',
    'payments-go-on',
    payment(20_000, 'north.9', { outcome: 'pending', purpose: 'final' }),
  ],
  [
    'a refused whole balance',
    'payments-go-on',
    payment(12_000, 'south.9', { outcome: 'no-funds', purpose: 'whole-balance' }),
  ],
  ['a fork without a lost disk', 'payments-go-on', balances('north', 0, { status: 'forked' })],
])('finds %s', (_what, checker, line) => {
  expect(verdicts(PAID, [line])).toEqual([`${checker} fail`]);
});

it('finds an overdraft that no report shows', () => {
  const repaid = payment(15_000, 'south.8', { from: 'bia', to: 'ana' });
  expect(verdicts([...PAID, payment(12_000, 'south.7'), repaid])).toEqual(['no-overdraft fail']);
});

it('sees no overdraft where a credit without an answer may have covered it', () => {
  const credit = payment(11_500, 'south.8', { from: 'bia', to: 'ana', outcome: 'pending' });
  expect(verdicts(PAID, [credit, payment(12_000, 'south.7')])).not.toContain('no-overdraft fail');
  expect(verdicts(PAID, [payment(12_000, 'south.7')])).toContain('no-overdraft fail');
});

it('finds a settled transfer that the sites have forgotten', () => {
  expect(verdicts(PAID, [payment(12_000, 'south.8', { from: 'bia', to: 'ana' })])).toEqual([
    'money-kept fail',
  ]);
});

it('finds the rejection of a payer who had the money at that site', () => {
  const issued = [
    ['ana', 100],
    ['bia', 0],
    ['caio', 1_000],
  ] as const;
  const rejected = payment(12_000, 'south.8', { from: 'caio', outcome: 'no-funds' });
  const genesis = { ...LEDGER.genesis.op({ issued, witnesses: Object.entries(TWO_SITES) }), time: 0 };
  expect(verdicts(PAID, [genesis])).not.toContain('payments-go-on fail');
  expect(verdicts(PAID, [genesis, rejected])).toContain('payments-go-on fail');
});

it('finds a side that stops paying in a cut', () => {
  expect(
    verdicts(
      PAID.filter(({ id }) => id !== 'south.2'),
      [],
      10,
    ),
  ).toEqual(['payments-go-on fail']);
});
