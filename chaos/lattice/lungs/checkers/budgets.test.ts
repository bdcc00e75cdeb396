import { judge } from '../../../../test/support/lab/judge.ts';
import { header } from '../../../../test/support/lab/story.ts';
import { budgets } from './budgets.ts';
import type { Op } from '../../../core/history/op.ts';
import { LAB } from '../../../core/history/events.ts';

const FAILOVER = { what: 'a cut off → sync_mode HTTP', budgetMs: 1_500 };
const RECOVERY = { what: 'healed → all on P2P, new writes everywhere', budgetMs: 2_000 };

function verdictOf(backend: string, times: readonly (number | null)[], more: object = {}, ...others: Op[]) {
  const measured = times.map((ms) => LAB.measured.op({ from: 0, round: 0, ms, ...FAILOVER, ...more }));
  return judge(budgets, [header(backend), ...measured.map((op) => ({ ...op, time: 0 })), ...others]).verdict;
}

it.each([
  ['simulated', 1_500, 'pass'],
  ['simulated', 1_501, 'fail'],
  ['containers', 8_000, 'pass'],
  ['containers', 8_001, 'fail'],
  ['processes', 15_000, 'fail'],
  ['processes', null, 'fail'],
])('on %s, a failover of %s ms is a %s', (backend, ms, verdict) => {
  expect(verdictOf(backend, [ms])).toBe(verdict);
});

it('gives the recovery of real nodes more time, but not ten times its budget', () => {
  expect([15_000, 20_000].map((ms) => verdictOf('containers', [ms], RECOVERY))).toEqual(['pass', 'fail']);
});

it.each([
  [20, 1, 'pass'],
  [20, 2, 'fail'],
  [19, 0, 'unknown'],
  [1, 1, 'unknown'],
])('with strict timing, %i samples with %i misses give %s', (count, misses, verdict) => {
  const times = Array.from({ length: count }, (_, i) => (i < misses ? 1_501 : 1_500));
  expect(verdictOf('containers', times, { isStrict: true })).toBe(verdict);
});

it('passes nothing that was not measured', () => {
  const open = { ...LAB.unmeasured.op({ from: 0, why: 'it was so before', round: 0, ...FAILOVER }), time: 0 };
  expect(verdictOf('containers', [])).toBe('unknown');
  expect(verdictOf('containers', [1_000], {}, open)).toBe('unknown');
  expect(verdictOf('containers', [9_000], {}, open)).toBe('fail');
});
