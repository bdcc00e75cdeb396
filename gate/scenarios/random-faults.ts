/**
 * Defines a scenario that injects random faults under a heavy write load. The user chooses the duration, and the run's
 * seed determines the faults.
 */
import { generateRandomSteps, defineScenario } from 'aethel-chaos/plugin';
import { LATTICE_FAULTS } from '../faults/index.ts';

export const randomFaultsScenario = defineScenario({
  name: 'random',
  isRandom: true,
  description: 'injects random faults, chosen by the seed, for --duration, with all workloads at once',
  settings: {
    // The pace of the test clients at each node. The workload `facts` writes one new key at a time, and the workload
    // `bulk` writes batches of `size` new keys. With five nodes, a run of twenty minutes creates tens of thousands of
    // keys.
    clients: {
      facts: { writeEveryMs: 500, readEveryMs: 100 },
      bulk: { everyMs: 1_000, size: 2 },
    },
  },
  // These are the ports that a network fault may affect. `p2p` is listed twice so that it is picked twice as often.
  planSteps: (context) => generateRandomSteps(context, LATTICE_FAULTS, ['p2p', 'p2p', 'http']),
});
