import { playTrial } from './liars-trial.ts';

// These seeds failed while members believed what others said was replaced.
const SEEDS = [
  [5, 1, [5, 7]],
  [7, 2, [2, 4]],
] as const;

it.each(SEEDS)(
  'of %i members %i lie: nothing acknowledged is lost or comes back, and the honest ones converge',
  (nodes, liars, seeds) => {
    for (const seed of seeds)
      expect({ seed, wrong: playTrial({ seed, nodes, liars, lie: 'anything' }) }).toEqual({
        seed,
        wrong: [],
      });
  },
  60_000,
);

it.each(['forges-path', 'miscounts', 'reorders', 'withholds', 'omits', 'replays'] as const)(
  'the lie %s does no harm while links are cut and members die or go back to a backup',
  (lie) => {
    expect(playTrial({ seed: 1, nodes: 5, liars: 1, lie })).toEqual([]);
    expect(playTrial({ seed: 2, nodes: 7, liars: 2, lie })).toEqual([]);
  },
  60_000,
);
