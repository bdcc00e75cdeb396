import { staysUpChecker } from './stays-up-checker.ts';
import { judge } from '../test/support/judge.ts';
import type { Op } from './history/op.ts';
import { LAB_EVENTS } from './history/events.ts';

const STEADY: Op = { ...LAB_EVENTS.mark.createOp('steady'), time: 1_000 };

describe('a node that ends by itself', () => {
  it('is none where nodes ended only by faults', () => {
    expect(judge(staysUpChecker, [STEADY]).verdict).toBe('pass');
  });

  it('fails the run, with when it was, how it ended and what it said last', () => {
    const died: Op = {
      ...LAB_EVENTS.died.createOp({ exitCode: 134, said: 'malloc()' }, 'node2'),
      time: 9_000,
    };
    const { verdict, violations } = judge(staysUpChecker, [STEADY, died]);
    expect(verdict).toBe('fail');
    expect(violations).toEqual([
      {
        text: 'node2 exited unexpectedly with code 134. Its log ends with: malloc()',
        at: 9_000,
        node: 'node2',
      },
    ]);
  });

  it('fails it before the steady state, too, and says so where it was a signal', () => {
    const died: Op = { ...LAB_EVENTS.died.createOp({ exitCode: null, said: '' }, 'node1'), time: 100 };
    expect(judge(staysUpChecker, [died]).violations[0]?.text).toContain('by a signal');
  });
});
