/** Random faults drawn from a seed, for any duration, under many writes. */
import { drawRandomSteps, defineScenario } from 'aethel-chaos/plugin';
import { LATTICE_FAULTS } from '../faults/index.ts';

export const random = defineScenario({
  name: 'random',
  isRandom: true,
  says: 'injects random faults, chosen by the seed, for --duration, with all workloads at once',
  settings: {
    /** 10 bulk entries and 25 single writes a second on five nodes: 40,000 keys in twenty minutes */
    clients: {
      facts: { writeEveryMs: 500, readEveryMs: 100 },
      bulk: { everyMs: 1_000, size: 2 },
    },
  },
  steps: (context) => drawRandomSteps(context, LATTICE_FAULTS, ['p2p', 'p2p', 'http']),
});
