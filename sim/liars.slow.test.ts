import { runMaliciousMemberTrial } from './malicious-member-trial.ts';

// These seeds failed while members believed what others said was replaced.
const SEEDS = [
  [5, 1, [5, 7]],
  [7, 2, [2, 4]],
] as const;

it.each(SEEDS)(
  'of %i members %i lie: nothing acknowledged is lost or comes back, and the honest ones converge',
  (nodeCount, maliciousCount, seeds) => {
    for (const seed of seeds)
      expect({
        seed,
        wrong: runMaliciousMemberTrial({ seed, nodeCount, maliciousCount, lie: 'anything' }),
      }).toEqual({
        seed,
        wrong: [],
      });
  },
  60_000,
);

it.each(['forges-path', 'miscounts', 'reorders', 'withholds', 'omits', 'replays'] as const)(
  'the lie %s does no harm while links are cut and members die or go back to a backup',
  (lie) => {
    expect(runMaliciousMemberTrial({ seed: 1, nodeCount: 5, maliciousCount: 1, lie })).toEqual([]);
    expect(runMaliciousMemberTrial({ seed: 2, nodeCount: 7, maliciousCount: 2, lie })).toEqual([]);
  },
  60_000,
);
