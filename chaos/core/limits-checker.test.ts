import { limitsChecker } from './limits-checker.ts';
import { judge } from '../test/support/judge.ts';
import type { Op } from './history/op.ts';
import { LAB_EVENTS } from './history/events.ts';

const STEADY: Op = { ...LAB_EVENTS.mark.createOp('steady'), time: 1_000 };
const LIMIT: Op = {
  ...LAB_EVENTS.limit.createOp({ what: 'equal roots', limitMs: 15_000, seen: 'two roots' }),
  time: 16_000,
};

describe('hard limits', () => {
  it('hold where nobody waited in vain', () => {
    expect(judge(limitsChecker, [STEADY]).verdict).toBe('pass');
  });

  it('fail with what was waited for, when it was given up, and what was seen instead', () => {
    const { verdict, violations } = judge(limitsChecker, [STEADY, LIMIT]);
    expect(verdict).toBe('fail');
    expect(violations).toEqual([
      { text: 'timed out after 15 s waiting for equal roots; two roots', at: 16_000, node: null },
    ]);
  });

  it('fail before the steady state, too', () => {
    expect(judge(limitsChecker, [LIMIT]).verdict).toBe('fail');
  });

  it('are unknown where nothing began', () => {
    expect(judge(limitsChecker, []).verdict).toBe('unknown');
  });
});
