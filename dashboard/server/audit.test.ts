/** The room's checks, on a stand-in for the ledger in which each test plants a bug. */
import type { Ledger, Transfer } from '../../chaos/lattice/ledger/sites.ts';
import { auditLedger } from './audit.ts';
import { ISSUED } from './payers.ts';
import { Tally } from './tally.ts';

const PAID = { id: 'north.1', from: 'Aurora', to: 'Zeca', amount: 5 };

interface Planted {
  readonly recorded?: readonly Transfer[];
  /** by site: what it reports to have moved from Aurora to Zeca */
  readonly moved?: readonly number[];
  readonly share?: number;
  readonly exitCode?: number;
  readonly also?: (tally: Tally) => void;
}

it.each<[string, Planted, object]>([
  ['passes a sound ledger', {}, { verdict: 'pass', compared: { settled: 1 } }],
  [
    "counts a visitor's transfer",
    { recorded: [PAID, { ...PAID, id: 'north.curl' }], moved: [10, 10] },
    { verdict: 'pass' },
  ],
  [
    'takes a timeout of a repeated id for no outcome',
    { also: (tally) => tally.record(PAID, 'unknown') },
    { verdict: 'pass' },
  ],
  ['finds a lost transfer', { recorded: [] }, { verdict: 'fail', compared: { lost: ['north.1'] } }],
  [
    'finds a transfer that was applied twice',
    { moved: [10, 10] },
    { verdict: 'fail', compared: { wrongBalances: ['Aurora', 'Zeca'] } },
  ],
  ['finds a share below zero', { share: -1 }, { verdict: 'fail', tally: { lowest: -1 } }],
  [
    'finds an id with two outcomes',
    { also: (tally) => tally.record(PAID, 'no-funds') },
    { verdict: 'fail', tally: { twoOutcomes: 1 } },
  ],
  ['fails if money was spent twice', { also: (tally) => tally.spentTwice() }, { verdict: 'fail' }],
  ['fails if the replay finds a violation', { exitCode: 1 }, { verdict: 'fail' }],
  ['does not pass while the sites differ', { moved: [5, 0] }, { verdict: 'inconclusive' }],
  [
    'does not pass while an id is pending',
    { also: (tally) => tally.record({ ...PAID, id: 'north.2' }, 'pending') },
    { verdict: 'inconclusive', tally: { pending: 1 } },
  ],
])('%s', async (_, planted, expected) => {
  const tally = new Tally();
  tally.record(PAID, 'settled');
  planted.also?.(tally);
  expect(await auditLedger(standIn(planted), { tally, whileQuiet: (work) => work() }, 0)).toMatchObject(
    expected,
  );
});

function standIn({ recorded = [PAID], moved = [5, 5], share = 0, exitCode = 0 }: Planted): Ledger {
  const payload = JSON.stringify({ operations: recorded.map((one) => ({ ...one, outcome: 'settled' })) });
  const report = (amount: number) => ({
    sites: [{ name: 'north', sequence: 1 }],
    accounts: Object.entries(ISSUED).map(([name, issued]) => ({
      name,
      balance: issued + ({ Aurora: -amount, Zeca: amount }[name] ?? 0),
      shares: { north: share },
    })),
  });
  return {
    processes: moved.map((amount) => ({ report: async () => report(amount) })),
    export: async () => JSON.stringify({ site: 'north', sequence: 1, values: [{ payload }] }),
    run: async () => ({ exitCode, output: '' }),
  } as unknown as Ledger;
}
