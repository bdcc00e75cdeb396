import type { HistoryLine } from '../../core/history/line.ts';
import { noFailedWrites } from './no-failed-writes.ts';
import { judge } from '../../../test/support/lab/judge.ts';

const WRITES: readonly HistoryLine[] = Array.from({ length: 20 }, (_, i) => i + 1).flatMap(
  (op): readonly HistoryLine[] => [
    { type: 'invoke', f: 'write', at: op, op, node: 'a', key: `k${op}`, value: `v${op}` },
    { type: 'ok', f: 'write', at: op + 1, op, node: 'a', acks: 1 },
  ],
);

describe('writes that may not fail', () => {
  it('pass when all succeed, and prove nothing when they are few', () => {
    expect(judge(noFailedWrites, WRITES).verdict).toBe('pass');
    expect(judge(noFailedWrites, WRITES.slice(0, 10)).verdict).toBe('unknown');
  });

  it.each(['fail', 'info'] as const)('fail the run when one ends as %s, with its node and reason', (type) => {
    const lines: readonly HistoryLine[] = [
      ...WRITES,
      { type: 'invoke', f: 'batch', at: 50, op: 50, node: 'b', entries: [['k', 'v']] },
      { type, at: 60, op: 50, node: 'b', reason: '503 no lung' },
    ];
    const { verdict, violations } = judge(noFailedWrites, lines);
    expect(verdict).toBe('fail');
    expect(violations).toEqual([{ text: 'a write on b failed: 503 no lung', at: 60, node: 'b' }]);
  });

  it('are no reads', () => {
    const read: readonly HistoryLine[] = [
      { type: 'invoke', f: 'read', at: 50, op: 50, node: 'b', key: 'k' },
      { type: 'fail', at: 60, op: 50, node: 'b', reason: 'no answer' },
    ];
    expect(judge(noFailedWrites, [...WRITES, ...read]).verdict).toBe('pass');
  });
});
