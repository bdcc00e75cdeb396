import { testIdentity, testRecord } from '../../../test/support/records.ts';
import { MAX_SIBLINGS } from '../state/merge.ts';
import { trustStoredRecord } from '../state/record.ts';
import { Replica, REPLICA_DEFAULTS } from '../state/replica.ts';
import { Step } from '../step.ts';
import { SiblingLimiter } from './sibling-limiter.ts';

describe('a crowded key', () => {
  it('is settled by one node after a random moment, and the others leave it at that', () => {
    const fast = nodeOf(1, 0.1);
    const slow = nodeOf(2, 0.9);
    for (const node of [fast, slow]) node.crowd();
    expect(fast.settleAt(40)).toHaveLength(0);
    const [settled] = fast.settleAt(60);
    expect(settled?.value).toBe(String(MAX_SIBLINGS));
    fast.replica.seal();
    if (settled !== undefined) slow.replica.merge(trustStoredRecord(settled), 1_000);
    expect(slow.settleAt(500)).toHaveLength(0);
    expect(slow.replica.getRoot()).toBe(fast.replica.getRoot());
  });

  it('is left to others by a node that takes no writes', () => {
    const node = nodeOf(1, 0, false);
    node.crowd();
    expect(node.settleAt(1_000)).toHaveLength(0);
  });
});

function nodeOf(n: number, random: number, mayWrite = true) {
  const self = testIdentity(n);
  const replica = new Replica({ self: self.id, sign: (bytes) => self.sign(bytes) }, REPLICA_DEFAULTS);
  const step = new Step();
  const siblingLimiter = new SiblingLimiter({ step, replica, rng: () => random, canWrite: () => mayWrite });
  return {
    replica,
    crowd: () => {
      step.begin({ wallMs: 1_000, monotonicMs: 0 });
      for (let sequence = 1; sequence <= MAX_SIBLINGS + 1; sequence += 1) {
        const stamp = { wallMs: 1_000, counter: sequence % (MAX_SIBLINGS + 1) };
        replica.merge(
          testRecord({ author: testIdentity(9), value: `${stamp.counter}`, sequence, stamp }),
          1_000,
        );
        siblingLimiter.track('key', replica.getLiveRecords('key').length);
      }
    },
    settleAt: (monotonicMs: number) => {
      step.begin({ wallMs: 1_000, monotonicMs });
      return siblingLimiter.resolveDueConflicts();
    },
  };
}
